// Encodes items for storage, and key attributes as bytes that sort in DynamoDB's order. Both
// formats are specified in docs/internals/formats/values.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dynamodb/values/value.h"

namespace holdfast::values {

// Returns the canonical encoding: equal items have equal bytes. `size` is SizeOf(item) if the
// caller knows it, and is only used to reserve memory.
std::string Encode(const Map& item, std::size_t size = 0);
// Appends the canonical encoding of a single value.
void AppendEncoded(const Value& value, std::string& out);
// Returns nullopt if `bytes` is not an encoded item. It is safe on corrupt input: it never reads
// past the end, and a wrong count does not allocate memory.
std::optional<Map> Decode(std::string_view bytes);

// Appends the key encoding of a string, number or binary. The bytes sort like the values, even when
// more bytes follow, because no encoding is a prefix of another.
void AppendOrdered(const Value& value, std::string& out);
// Appends the bytes that the key encodings of exactly those values begin with that have `value` as
// a prefix. `value` must be a string or binary.
void AppendOrderedPrefix(const Value& value, std::string& out);

}  // namespace holdfast::values
