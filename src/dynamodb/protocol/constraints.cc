// Formats constraint violations in DynamoDB's words.
#include "dynamodb/protocol/constraints.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

namespace holdfast::dynamodb {
namespace {

// These bound the message for a request with very many violations, or with very long values.
constexpr std::size_t kListedViolationsMax = 300;
constexpr std::size_t kQuotedBytesMax = 16'384;

// Cuts a long text at the start of a UTF-8 character.
std::string Abbreviate(std::string_view text) {
  if (text.size() <= kQuotedBytesMax) {
    return std::string(text);
  }
  std::size_t size = kQuotedBytesMax;
  while (size > 0 && (static_cast<unsigned char>(text[size]) & 0xC0U) == 0x80U) {
    --size;
  }
  return fmt::format("{}...", text.substr(0, size));
}

std::string Quote(std::string_view text) {
  return fmt::format("'{}'", Abbreviate(text));
}

std::string LengthLimit(std::size_t length, std::size_t low, std::size_t high) {
  return length < low ? fmt::format("have length greater than or equal to {}", low)
                      : fmt::format("have length less than or equal to {}", high);
}

std::string ListLengthLimits(std::size_t low, std::size_t high) {
  return fmt::format(
      "[Member must have length less than or equal to {}, Member must have length greater than or "
      "equal to {}]",
      high, low);
}

}  // namespace

void Constraints::Add(std::string_view shown, std::string_view path, std::string_view constraint) {
  if (++count_ > kListedViolationsMax) {
    return;
  }
  violations_.push_back(fmt::format("Value {}{}at '{}' failed to satisfy constraint: {}", shown,
                                    shown.empty() ? "" : " ", Abbreviate(path), constraint));
}

void Constraints::AddMember(std::string_view shown, std::string_view path, std::string_view must) {
  Add(shown, path, fmt::format("Member must {}", must));
}

void Constraints::NotNull(std::string_view path) {
  AddMember("null", path, "not be null");
}

void Constraints::Enum(std::string_view value, std::string_view path,
                       std::initializer_list<std::string_view> allowed) {
  if (std::find(allowed.begin(), allowed.end(), value) == allowed.end()) {
    AddMember(Quote(value), path,
              fmt::format("satisfy enum value set: [{}]", fmt::join(allowed, ", ")));
  }
}

void Constraints::Length(std::string_view shown, std::string_view path, std::size_t length,
                         std::size_t low, std::size_t high) {
  if (length < low || length > high) {
    AddMember(Quote(shown), path, LengthLimit(length, low, high));
  }
}

void Constraints::Length(std::string_view path, std::size_t length, std::size_t low,
                         std::size_t high) {
  if (length < low || length > high) {
    AddMember({}, path, LengthLimit(length, low, high));
  }
}

void Constraints::Range(std::int64_t value, std::string_view path, std::optional<std::int64_t> low,
                        std::optional<std::int64_t> high) {
  if (low.has_value() && value < *low) {
    AddMember(fmt::format("'{}'", value), path,
              fmt::format("have value greater than or equal to {}", *low));
  } else if (high.has_value() && value > *high) {
    AddMember(fmt::format("'{}'", value), path,
              fmt::format("have value less than or equal to {}", *high));
  }
}

void Constraints::Pattern(std::string_view value, std::string_view path, std::string_view pattern) {
  AddMember(Quote(value), path, fmt::format("satisfy regular expression pattern: {}", pattern));
}

void Constraints::Name(std::string_view value, std::string_view path) {
  if (!std::all_of(value.begin(), value.end(), IsNameCharacter)) {
    Pattern(value, path, kNamePattern);
  }
  Length(value, path, value.size(), kNameMin, kNameMax);
}

void Constraints::MapKeys(std::string_view shown, std::string_view path) {
  Add(Quote(shown), path,
      fmt::format(
          "Map keys must satisfy constraint: [Member must have length less than or equal to "
          "{}, Member must have length greater than or equal to {}, Member must satisfy "
          "regular expression pattern: {}]",
          kNameMax, kNameMin, kNamePattern));
}

void Constraints::MapValues(std::string_view shown, std::string_view path, std::size_t low,
                            std::size_t high) {
  Add(Quote(shown), path, "Map value must satisfy constraint: " + ListLengthLimits(low, high));
}

void Constraints::ListMembers(std::string_view shown, std::string_view path, std::size_t low,
                              std::size_t high) {
  AddMember(Quote(shown), path, "satisfy constraint: " + ListLengthLimits(low, high));
}

Status Constraints::Check() const {
  if (violations_.empty()) {
    return {};
  }
  return InvalidArgument("request", "the API of DynamoDB",
                         fmt::format("{} validation error{} detected: {}", count_,
                                     count_ == 1 ? "" : "s", fmt::join(violations_, "; ")));
}

}  // namespace holdfast::dynamodb
