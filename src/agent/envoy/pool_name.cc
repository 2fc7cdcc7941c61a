// Parses, escapes and expands the templates of pool names.
#include "agent/envoy/pool_name.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "common/base/check.h"
#include "service/core/central/limit_spec.h"
#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::envoy {
namespace {

bool IsPlain(char c) {
  return (c >= 'a' && c <= 'z') || (c >= '0' && c <= '9') || c == '.' || c == '_' || c == '-';
}

void AppendEscaped(std::string_view value, std::string& out) {
  if (value.empty()) {
    out += ':';  // A pool name cannot have an empty segment.
  }
  const bool is_dot_segment = value == "." || value == "..";
  for (const char c : value) {
    if (IsPlain(c) && !is_dot_segment) {
      out += c;
    } else {
      absl::StrAppend(&out, ":", absl::Hex(static_cast<unsigned char>(c), absl::kZeroPad2));
    }
  }
}

}  // namespace

Result<PoolName> PoolName::ParseKey(std::string_view text, const std::vector<std::string>& keys) {
  PoolName name;
  std::string_view left = text;
  while (!left.empty()) {
    const std::size_t open = std::min(left.find('{'), left.size());
    name.AddText(left.substr(0, open));
    left.remove_prefix(open);
    if (left.empty()) {
      break;
    }
    const std::size_t close = left.find('}');
    const std::string_view key =
        left.substr(1, close == std::string_view::npos ? close : close - 1);
    const auto found = std::find(keys.rbegin(), keys.rend(), key);
    if (close == std::string_view::npos || found == keys.rend()) {
      return InvalidArgument(
          "pool", "{KEY} with a key of this descriptor",
          core::Quoted(key) + " is not a key of this descriptor or of its parents");
    }
    name.AddValue(static_cast<std::size_t>(keys.rend() - found) - 1, key);
    left.remove_prefix(close + 1);
  }
  return name;
}

Result<PoolName> PoolName::Parse(std::string_view text, const std::vector<std::string>& keys) {
  Result<PoolName> name = ParseKey(text, keys);
  if (!name.ok()) {
    return name;
  }
  std::string example;  // The name with a harmless value in each placeholder, for validation.
  for (const Placeholder& placeholder : name->placeholders_) {
    example += placeholder.before + "x";
  }
  example += name->end_;
  if (text.starts_with('{')) {
    return InvalidArgument("pool", "a letter or digit first, such as tenants/" + std::string(text),
                           "a pool name cannot begin with a placeholder");
  }
  if (const Status valid = core::ValidateResource(example); !valid.ok()) {
    return InvalidArgument("pool", valid.error().limit,
                           core::Quoted(text) + " is not a valid pool name");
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
  placeholders_.push_back({std::exchange(end_, {}), entry, std::string(key)});
}

std::string PoolName::Expand(const std::vector<Entry>& entries) const {
  std::string name;
  for (const Placeholder& placeholder : placeholders_) {
    HF_CHECK(placeholder.entry < entries.size(), "the descriptor is shorter than its rule");
    name += placeholder.before;
    AppendEscaped(entries[placeholder.entry].value, name);
  }
  name += end_;
  return name.size() <= core::kResourceBytesMax ? name : std::string();
}

std::string PoolName::ExpandKey(const std::vector<Entry>& entries) const {
  std::string key;
  for (const Placeholder& placeholder : placeholders_) {
    HF_CHECK(placeholder.entry < entries.size(), "the descriptor is shorter than its rule");
    const std::string_view value = entries[placeholder.entry].value;
    key += placeholder.before;
    if (placeholders_.size() > 1) {
      absl::StrAppend(&key, value.size(), ":");
    }
    key += value;
  }
  key += end_;
  // An empty key would mean that the request has none.
  return key.empty() && !IsFixed() ? "(empty)" : core::NormalizeLimitKey(key);
}

std::string PoolName::ToString() const {
  std::string shown;
  for (const Placeholder& placeholder : placeholders_) {
    shown += placeholder.before + "{" + placeholder.key + "}";
  }
  return shown + end_;
}

}  // namespace holdfast::envoy
