// Builds the rule tree and matches descriptors against it.
#include "agent/envoy/rules.h"

#include <algorithm>
#include <set>

namespace holdfast::envoy {
namespace {

// Matches a pattern in which "*" stands for any text. On a mismatch the last "*" consumes one more
// character; earlier ones never need to.
bool MatchesPattern(std::string_view pattern, std::string_view text) {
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

std::optional<Rules::NodeId> Rules::Add(NodeId parent, std::string_view key,
                                        std::string_view value) {
  const NodeId id = nodes_.size();
  if (!nodes_[parent].children.emplace(NameOf(key, value), id).second) {
    return std::nullopt;
  }
  if (value.find('*') != std::string_view::npos) {
    nodes_[parent].patterns.push_back({std::string(key), std::string(value), id});
  }
  nodes_.emplace_back();
  return id;
}

std::optional<Rules::NodeId> Rules::Next(NodeId from, const Entry& entry) const {
  const Node& node = nodes_[from];
  if (const auto exact = node.children.find(NameOf(entry.key, entry.value));
      exact != node.children.end()) {
    return exact->second;
  }
  for (const Pattern& pattern : node.patterns) {
    if (pattern.key == entry.key && MatchesPattern(pattern.value, entry.value)) {
      return pattern.id;
    }
  }
  const auto any = node.children.find(entry.key);
  return any == node.children.end() ? std::nullopt : std::optional(any->second);
}

const Rule* Rules::Find(std::string_view domain, const std::vector<Entry>& entries) const {
  const auto top = nodes_[kRoot].children.find(domain);
  if (top == nodes_[kRoot].children.end() || entries.empty()) {
    return nullptr;
  }
  NodeId id = top->second;
  for (const Entry& entry : entries) {
    const std::optional<NodeId> next = Next(id, entry);
    if (!next) {
      return nullptr;
    }
    id = *next;
  }
  return nodes_[id].rule ? &*nodes_[id].rule : nullptr;
}

std::vector<const Rule*> Rules::All() const {
  std::vector<const Rule*> all;
  for (const Node& node : nodes_) {
    if (node.rule) {
      all.push_back(&*node.rule);
    }
  }
  return all;
}

std::vector<const Rule*> Rules::FirstOfEachPool() const {
  std::set<std::string> seen;
  std::vector<const Rule*> found;
  for (const Rule* const rule : All()) {
    const std::string pool = rule->pool.ToString();
    if (rule->HasPool() && !local_limits.contains(pool) && seen.insert(pool).second) {
      found.push_back(rule);
    }
  }
  return found;
}

}  // namespace holdfast::envoy
