#include "dynamodb/protocol/constraints.h"

#include <algorithm>

#include <fmt/format.h>

namespace holdfast::dynamodb {
namespace {

std::string LengthLimit(std::size_t length, std::size_t low, std::size_t high) {
  return length < low ? fmt::format("have length greater than or equal to {}", low)
                      : fmt::format("have length less than or equal to {}", high);
}

}  // namespace

void Constraints::Add(std::string_view shown, std::string_view at, std::string_view constraint) {
  faults_.push_back(fmt::format("Value {}{}at '{}' failed to satisfy constraint: {}", shown,
                                shown.empty() ? "" : " ", at, constraint));
}

void Constraints::AddMember(std::string_view shown, std::string_view at, std::string_view must) {
  Add(shown, at, fmt::format("Member must {}", must));
}

void Constraints::NotNull(std::string_view at) {
  AddMember("null", at, "not be null");
}

void Constraints::Enum(std::string_view value, std::string_view at,
                       std::initializer_list<std::string_view> allowed) {
  if (std::find(allowed.begin(), allowed.end(), value) == allowed.end()) {
    AddMember(fmt::format("'{}'", value), at,
              fmt::format("satisfy enum value set: [{}]", fmt::join(allowed, ", ")));
  }
}

void Constraints::Length(std::string_view shown, std::string_view at, std::size_t length,
                         std::size_t low, std::size_t high) {
  if (length < low || length > high) {
    AddMember(fmt::format("'{}'", shown), at, LengthLimit(length, low, high));
  }
}

void Constraints::Length(std::string_view at, std::size_t length, std::size_t low,
                         std::size_t high) {
  if (length < low || length > high) {
    AddMember({}, at, LengthLimit(length, low, high));
  }
}

void Constraints::Range(std::int64_t value, std::string_view at, std::optional<std::int64_t> low,
                        std::optional<std::int64_t> high) {
  if (low.has_value() && value < *low) {
    AddMember(fmt::format("'{}'", value), at,
              fmt::format("have value greater than or equal to {}", *low));
  } else if (high.has_value() && value > *high) {
    AddMember(fmt::format("'{}'", value), at,
              fmt::format("have value less than or equal to {}", *high));
  }
}

void Constraints::Pattern(std::string_view value, std::string_view at, std::string_view pattern) {
  AddMember(fmt::format("'{}'", value), at,
            fmt::format("satisfy regular expression pattern: {}", pattern));
}

void Constraints::Name(std::string_view value, std::string_view at) {
  if (!std::all_of(value.begin(), value.end(), IsOfName)) {
    Pattern(value, at, kNamePattern);
  }
  Length(value, at, value.size(), kNameMin, kNameMax);
}

void Constraints::MapKeys(std::string_view shown, std::string_view at) {
  Add(fmt::format("'{}'", shown), at,
      fmt::format(
          "Map keys must satisfy constraint: [Member must have length less than or equal to "
          "{}, Member must have length greater than or equal to {}, Member must satisfy "
          "regular expression pattern: {}]",
          kNameMax, kNameMin, kNamePattern));
}

void Constraints::MapValues(std::string_view shown, std::string_view at, std::size_t low,
                            std::size_t high) {
  Add(fmt::format("'{}'", shown), at,
      fmt::format("Map value must satisfy constraint: [Member must have length less than or equal "
                  "to {}, Member must have length greater than or equal to {}]",
                  high, low));
}

Status Constraints::Check() const {
  if (faults_.empty()) {
    return {};
  }
  return InvalidArgument("request", "the API of DynamoDB",
                         fmt::format("{} validation error{} detected: {}", faults_.size(),
                                     faults_.size() == 1 ? "" : "s", fmt::join(faults_, "; ")));
}

}  // namespace holdfast::dynamodb
