// Parses JSON into a small tree of bounded depth. The parser is simdjson.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "common/json/writer.h"
#include "holdfast/result.h"

namespace holdfast::json {

struct Json;
using JsonArray = std::vector<Json>;
struct JsonMember;

// A number as text, so that the caller can choose its type. The text contains "." or "e" exactly if
// the input was not written as an integer.
struct JsonNumber {
  std::string text;
};

struct JsonObject {
  std::vector<JsonMember> members;  // in input order, including duplicates
  // A reader of large texts may keep the text of an object here instead of filling `members`, and
  // read it later with a JsonScanner. ParseJson never does.
  std::string_view unparsed = {};

  // Returns the value of the last member with this name, or null if there is none.
  const Json* Find(std::string_view name) const;
};

// Any JSON value.
struct Json {
  std::variant<std::nullptr_t, bool, JsonNumber, std::string, JsonArray, JsonObject> data;

  // Returns null if the value has another type.
  template <typename T>
  const T* As() const {
    return std::get_if<T>(&data);
  }
};

struct JsonMember {
  std::string name;
  Json value;
};

// The limit is about three times the depth of any valid DynamoDB request (32 levels of values, with
// two levels of JSON each), so that values that are nested too deeply get DynamoDB's own message.
constexpr int kJsonDepthMax = 250;

// Fails with kInvalidArgument if the text is not JSON, is not UTF-8, or is nested too deeply.
Result<Json> ParseJson(std::string_view text);
// Also accepts a byte order mark, and rounds an integer of more than 64 bits to a double.
Result<Json> ParseJsonLeniently(std::string_view text);

// Writes a parsed value again, with its members in the same order.
void WriteJson(const Json& value, JsonWriter& out);

}  // namespace holdfast::json
