// Converts values to and from DynamoDB's JSON, such as {"N":"1"}. An item is an object of such
// values.
#pragma once

#include <cstddef>
#include <limits>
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

inline constexpr std::size_t kNoSizeLimit = std::numeric_limits<std::size_t>::max();
inline constexpr std::string_view kItemTooLarge = "Item size has exceeded the maximum allowed size";
// The limit for all ExpressionAttributeValues of a request, and for all ExpressionAttributeNames.
inline constexpr std::size_t kSubstitutionBytesMax = std::size_t{2} << 20U;

// Errors are kInvalidArgument with the message of DynamoDB's ValidationException. Members of the
// wrong JSON type count as absent, so call CheckValueTypes first to report them. Decoding stops
// with kItemTooLarge as soon as the size exceeds `bytes_max`, or the members need more memory than
// any item does.
Result<values::Value> ValueFromJson(const Json& json, MessageStyle style = MessageStyle::kCurrent,
                                    std::size_t bytes_max = kNoSizeLimit);
Result<values::Map> ItemFromJson(const JsonObject& json,
                                 MessageStyle style = MessageStyle::kCurrent,
                                 std::size_t bytes_max = kNoSizeLimit);
// The error for an oversized key depends on the table. A key that is larger than any item is
// therefore returned incomplete, with enough of it for the store to find the same error.
Result<values::Map> KeyFromJson(const JsonObject& json, MessageStyle style);
// Reads ExpressionAttributeValues up to kSubstitutionBytesMax. It does not check the placeholders.
Result<values::Map> PlaceholderValuesFromJson(const JsonObject& json, MessageStyle style);

void WriteValue(const values::Value& value, JsonWriter& out);
void WriteItem(const values::Map& item, JsonWriter& out);

// Accepts only padded Base64 whose unused bits are zero. The error message is that of a
// SerializationException.
Status CheckBase64(std::string_view text);

}  // namespace holdfast::dynamodb
