// Converts values to and from DynamoDB's JSON, such as {"N":"1"}. An item is an object of such
// values.
#pragma once

#include <string_view>

#include "dynamodb/protocol/json.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

// DynamoDB has two implementations of value validation, which word some errors differently.
enum class MessageStyle {
  kCurrent,
  kOlder,  // used by BatchWriteItem, Scan and transactions
};

// Errors are kInvalidArgument with the message of DynamoDB's ValidationException. Members of the
// wrong JSON type count as absent, so call CheckValueTypes first to report them.
Result<values::Value> ValueFromJson(const Json& json, MessageStyle style = MessageStyle::kCurrent);
Result<values::Map> ItemFromJson(const JsonObject& json,
                                 MessageStyle style = MessageStyle::kCurrent);

void WriteValue(const values::Value& value, JsonWriter& out);
void WriteItem(const values::Map& item, JsonWriter& out);

// Accepts only padded Base64 whose unused bits are zero. The error message is that of a
// SerializationException.
Status CheckBase64(std::string_view text);

}  // namespace holdfast::dynamodb
