// Values as DynamoDB writes them in JSON, {"N":"1"}, and items as objects of them.
#pragma once

#include <string_view>

#include "dynamodb/protocol/json.h"
#include "dynamodb/values/value.h"
#include "holdfast/result.h"

namespace holdfast::dynamodb {

// DynamoDB checks values in one of two layers, and they word some faults differently.
enum class Wording {
  kCurrent,
  kOlder,  // BatchWriteItem, Scan and transactions
};

// Errors are kInvalidArgument, and their message is the text that DynamoDB sends with a
// ValidationException. Members of a wrong JSON type count as absent: NoteValueTypes finds them
// first.
Result<values::Value> ValueFromJson(const Json& json, Wording wording = Wording::kCurrent);
Result<values::Map> ItemFromJson(const JsonObject& json, Wording wording = Wording::kCurrent);

void WriteValue(const values::Value& value, JsonWriter& out);
void WriteItem(const values::Map& item, JsonWriter& out);

// Padded, and without bits that mean nothing. The message is that of a SerializationException.
Status CheckBase64(std::string_view text);

}  // namespace holdfast::dynamodb
