// The first thing that DynamoDB checks of a request: each member by itself. All faults come in one
// message, `2 validation errors detected: <a>; <b>`.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::dynamodb {

// The name of a table or an index.
inline constexpr std::size_t kNameMin = 3;
inline constexpr std::size_t kNameMax = 255;
inline constexpr std::string_view kNamePattern = "[a-zA-Z0-9_.-]+";
// Whether kNamePattern allows the character.
inline bool IsOfName(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

// The name of a key attribute or of the time-to-live attribute.
inline constexpr std::size_t kAttributeNameMax = 255;

class Constraints {
 public:
  // `at`: the member as DynamoDB names it here, such as "tableName" or "transactItems".
  void NotNull(std::string_view at);
  void Enum(std::string_view value, std::string_view at,
            std::initializer_list<std::string_view> allowed);
  void Length(std::string_view shown, std::string_view at, std::size_t length, std::size_t low,
              std::size_t high);
  // As some operations say it: without the value.
  void Length(std::string_view at, std::size_t length, std::size_t low, std::size_t high);
  void Range(std::int64_t value, std::string_view at, std::optional<std::int64_t> low,
             std::optional<std::int64_t> high);
  void Pattern(std::string_view value, std::string_view at, std::string_view pattern);

  // Of a table or an index: 3 to 255 of a-z A-Z 0-9 _ - and a point.
  void Name(std::string_view value, std::string_view at);

  // Of a map whose keys are such names, or whose values are lists of limited length.
  void MapKeys(std::string_view shown, std::string_view at);
  void MapValues(std::string_view shown, std::string_view at, std::size_t low, std::size_t high);

  // kInvalidArgument with the whole message, if there was any.
  Status Check() const;

 private:
  void Add(std::string_view shown, std::string_view at, std::string_view constraint);
  void AddMember(std::string_view shown, std::string_view at, std::string_view must);
  std::vector<std::string> faults_;
};

}  // namespace holdfast::dynamodb
