// JSON for the DynamoDB protocol: requests as a small tree, bounded in depth, and answers written
// straight into a string.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::dynamodb {

struct Json;
using JsonArray = std::vector<Json>;
struct JsonMember;

struct JsonNumber {
  std::string text;  // as it was sent
};
struct JsonObject {
  std::vector<JsonMember>
      members;  // in the order in which they came; of equal names the last counts

  const Json* Find(std::string_view name) const;
};

struct Json {
  std::variant<std::nullptr_t, bool, JsonNumber, std::string, JsonArray, JsonObject> data;

  template <typename T>
  const T* As() const {
    return std::get_if<T>(&data);
  }
};
struct JsonMember {
  std::string name;
  Json value;
};

// Three times as deep as any valid request, which has 32 levels of values and two of JSON for each:
// DynamoDB has a message of its own for values that are nested too deeply.
constexpr int kJsonDepthMax = 250;

// kInvalidArgument: not JSON, not UTF-8, or nested too deeply.
Result<Json> ParseJson(std::string_view text);

// Writes one value. Commas come by themselves.
class JsonWriter {
 public:
  void BeginObject();
  void EndObject();
  void BeginArray();
  void EndArray();
  void Name(std::string_view name);
  void Text(std::string_view text);
  void Base64(std::string_view bytes);
  void Integer(std::int64_t number);
  void Halves(std::int64_t halves);         // 3 is written 1.5
  void Seconds(std::int64_t milliseconds);  // 1700000000.123
  void Bool(bool value);
  void Null();
  void Raw(std::string_view json);

  std::string Take() { return std::move(out_); }

 private:
  void Separate();
  std::string out_;
  bool first_ = true;
};

// As it was read.
void WriteJson(const Json& json, JsonWriter& out);

}  // namespace holdfast::dynamodb
