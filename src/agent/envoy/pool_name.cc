#include "agent/envoy/pool_name.h"

#include <algorithm>
#include <utility>

#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::envoy {
namespace {

bool IsPlain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
}

void Escape(char c, std::string& out) {
  constexpr std::string_view kDigits = "0123456789abcdef";
  const auto byte = static_cast<unsigned char>(c);
  out += {':', kDigits[byte / 16], kDigits[byte % 16]};
}

void AppendEscaped(std::string_view value, std::string& out) {
  if (value.empty()) {
    out += ':';  // a name has no empty segments
  }
  const bool has_meaning = value == "." || value == "..";
  for (const char c : value) {
    if (IsPlain(c) && !has_meaning) {
      out += c;
    } else {
      Escape(c, out);
    }
  }
}

}  // namespace

Result<PoolName> PoolName::Parse(std::string_view text, const std::vector<std::string>& keys) {
  PoolName name;
  std::string example;  // with a value that is allowed everywhere
  std::string_view left = text;
  while (!left.empty()) {
    const std::size_t open = std::min(left.find('{'), left.size());
    name.AddText(left.substr(0, open));
    example += left.substr(0, open);
    left.remove_prefix(open);
    if (left.empty()) {
      break;
    }
    const std::size_t close = left.find('}');
    const std::string_view key =
        left.substr(1, close == std::string_view::npos ? close : close - 1);
    const auto found = std::find(keys.rbegin(), keys.rend(), key);
    if (close == std::string_view::npos || found == keys.rend()) {
      return InvalidArgument("pool", "{KEY} with a key of this descriptor",
                             core::Quoted(key) + " is no key on the way to this rule");
    }
    name.AddValue(static_cast<std::size_t>(keys.rend() - found) - 1, key);
    example += 'x';
    left.remove_prefix(close + 1);
  }
  if (text.starts_with('{')) {
    return InvalidArgument("pool", "a letter or digit first, such as tenants/" + std::string(text),
                           "the name of a pool cannot begin with a value");
  }
  if (const Status valid = core::ValidateResource(example); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit,
                           core::Quoted(text) + " is not the name of a pool");
  }
  return name;
}

void PoolName::AddText(std::string_view text) {
  end_ += text;
}

void PoolName::AddEscaped(std::string_view value) {
  AppendEscaped(value, end_);
}

void PoolName::AddValue(std::size_t entry, std::string_view key) {
  places_.push_back({std::exchange(end_, {}), entry, std::string(key)});
}

std::string PoolName::For(const std::vector<Entry>& entries) const {
  std::string name;
  for (const Place& place : places_) {
    name += place.before;
    AppendEscaped(entries[place.entry].value, name);
  }
  name += end_;
  return name.size() <= core::kResourceBytesMax ? name : std::string();
}

std::string PoolName::Shown() const {
  std::string shown;
  for (const Place& place : places_) {
    shown += place.before + "{" + place.key + "}";
  }
  return shown + end_;
}

}  // namespace holdfast::envoy
