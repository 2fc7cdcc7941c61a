#include "agent/envoy/rules.h"

#include <algorithm>

namespace holdfast::envoy {
namespace {

// Where a "*" did not take enough, it takes one character more: only the last one has to.
bool Fits(std::string_view pattern, std::string_view text) {
  std::size_t at = 0;
  std::size_t star = std::string_view::npos;
  std::size_t after_star = 0;
  for (std::size_t i = 0; i < text.size();) {
    if (at < pattern.size() && pattern[at] == '*') {
      star = at++;
      after_star = i;
    } else if (at < pattern.size() && pattern[at] == text[i]) {
      ++at;
      ++i;
    } else if (star != std::string_view::npos) {
      at = star + 1;
      i = ++after_star;
    } else {
      return false;
    }
  }
  return pattern.find_first_not_of('*', at) == std::string_view::npos;
}

}  // namespace

std::string Rules::NameOf(std::string_view key, std::string_view value) {
  std::string name(key);
  if (!value.empty()) {
    name += '\0';
    name += value;
  }
  return name;
}

std::optional<Rules::Place> Rules::Add(Place above, std::string_view key, std::string_view value) {
  const Place place = steps_.size();
  if (!steps_[above].below.emplace(NameOf(key, value), place).second) {
    return std::nullopt;
  }
  if (value.find('*') != std::string_view::npos) {
    steps_[above].patterns.push_back({std::string(key), std::string(value), place});
  }
  steps_.emplace_back();
  return place;
}

std::optional<Rules::Place> Rules::Next(Place from, const Entry& entry) const {
  const Step& step = steps_[from];
  if (const auto exact = step.below.find(NameOf(entry.key, entry.value));
      exact != step.below.end()) {
    return exact->second;
  }
  for (const Pattern& pattern : step.patterns) {
    if (pattern.key == entry.key && Fits(pattern.value, entry.value)) {
      return pattern.place;
    }
  }
  const auto any = step.below.find(entry.key);
  return any == step.below.end() ? std::nullopt : std::optional(any->second);
}

const Rule* Rules::Find(std::string_view domain, const std::vector<Entry>& entries) const {
  const auto top = steps_[kTop].below.find(domain);
  if (top == steps_[kTop].below.end() || entries.empty()) {
    return nullptr;
  }
  Place place = top->second;
  for (const Entry& entry : entries) {
    const std::optional<Place> next = Next(place, entry);
    if (!next) {
      return nullptr;
    }
    place = *next;
  }
  return steps_[place].rule ? &*steps_[place].rule : nullptr;
}

std::vector<const Rule*> Rules::All() const {
  std::vector<const Rule*> all;
  for (const Step& step : steps_) {
    if (step.rule) {
      all.push_back(&*step.rule);
    }
  }
  return all;
}

}  // namespace holdfast::envoy
