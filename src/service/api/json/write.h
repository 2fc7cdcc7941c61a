// Writes the values of fields. The generated code has one function for each message on top of
// these.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "common/json/writer.h"
#include "service/api/json/schema.h"

namespace google::protobuf {
class Duration;
class Timestamp;
}  // namespace google::protobuf

namespace holdfast::api {

// Returns a writer with room for a typical response.
json::JsonWriter ResponseWriter();

// These also escape angle brackets and invisible characters, and omit bytes that are not UTF-8.
void WriteJsonString(json::JsonWriter& out, std::string_view text);
void WriteJsonKey(json::JsonWriter& out, std::string_view key);

// A 64-bit integer is written as a string, because JavaScript would round it.
void WriteJsonInt64(json::JsonWriter& out, std::int64_t number);
void WriteJsonUint64(json::JsonWriter& out, std::uint64_t number);
void WriteJsonDouble(json::JsonWriter& out, double number);
// Writes the name of the value, or its number if it has none.
void WriteJsonEnum(json::JsonWriter& out, std::int32_t number, EnumSchema values);
void WriteJsonDuration(json::JsonWriter& out, const google::protobuf::Duration& duration);
void WriteJsonTimestamp(json::JsonWriter& out, const google::protobuf::Timestamp& time);

// Returns 15 significant digits, or 17 if those do not identify the number, which must be finite.
std::string DoubleText(double number);

}  // namespace holdfast::api
