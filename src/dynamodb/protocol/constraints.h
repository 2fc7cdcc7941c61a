// DynamoDB's first validation stage, which checks each request member on its own. All violations
// are reported in one message: `2 validation errors detected: <a>; <b>`.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::dynamodb {

// The limits for the name of a table or index.
inline constexpr std::size_t kNameMin = 3;
inline constexpr std::size_t kNameMax = 255;
inline constexpr std::string_view kNamePattern = "[a-zA-Z0-9_.-]+";
// Returns whether kNamePattern allows the character.
inline bool IsNameCharacter(char c) {
  return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
         c == '-' || c == '.';
}

// The limit for the name of a key attribute, a projected attribute or the time-to-live attribute.
// In the definition of an index it counts bytes, and elsewhere characters.
inline constexpr std::size_t kAttributeNameMax = 255;

class Constraints {
 public:
  // `path` names the member as DynamoDB does in its messages, such as "tableName". `shown` is the
  // value as the message should quote it. NotNull, Pattern, MapKeys, MapValues and ListMembers
  // always record a violation; the other methods check first.
  void NotNull(std::string_view path);
  void Enum(std::string_view value, std::string_view path,
            std::initializer_list<std::string_view> allowed);
  void Length(std::string_view shown, std::string_view path, std::size_t length, std::size_t low,
              std::size_t high);
  // This form omits the value from the message, as some operations do.
  void Length(std::string_view path, std::size_t length, std::size_t low, std::size_t high);
  void Range(std::int64_t value, std::string_view path, std::optional<std::int64_t> low,
             std::optional<std::int64_t> high);
  void Pattern(std::string_view value, std::string_view path, std::string_view pattern);

  // Checks the name of a table or index: 3 to 255 characters from a-z, A-Z, 0-9, "_", "-" and ".".
  void Name(std::string_view value, std::string_view path);

  // These report a map with an invalid table name as a key, or with a list of the wrong length.
  void MapKeys(std::string_view shown, std::string_view path);
  void MapValues(std::string_view shown, std::string_view path, std::size_t low, std::size_t high);
  // Reports a list with a string of the wrong length.
  void ListMembers(std::string_view shown, std::string_view path, std::size_t low,
                   std::size_t high);

  // Returns kInvalidArgument with the combined message if any violation was recorded.
  Status Check() const;

 private:
  void Add(std::string_view shown, std::string_view path, std::string_view constraint);
  void AddMember(std::string_view shown, std::string_view path, std::string_view must);
  std::vector<std::string> violations_;  // only the first ones, if there are very many
  std::size_t count_ = 0;
};

}  // namespace holdfast::dynamodb
