// Values as bytes: as items are stored, and as keys, whose bytes sort as DynamoDB sorts the values.
// Both formats: docs/formats/values.md.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "dynamodb/values/value.h"

namespace holdfast::values {

// Canonical: equal items have equal bytes.
// `size`: its SizeOf, if the caller has it.
std::string Encode(const Map& item, std::size_t size = 0);
void AppendEncoded(const Value& value, std::string& out);
// Nothing: these are not the bytes of an item. Never reads past the end, and what a damaged count
// claims costs no memory.
std::optional<Map> Decode(std::string_view bytes);

// Of a string, number or binary. Sorts as the values do, also when more bytes follow: no encoding
// is the beginning of another one.
void AppendOrdered(const Value& value, std::string& out);
// Of a string or binary: what the ordered bytes of all those begin with that begin with it, and of
// no others.
void AppendOrderedPrefix(const Value& value, std::string& out);
// Takes a value of that type off the front. Nothing, and `bytes` as they were: there is none.
std::optional<Value> TakeOrdered(std::string_view& bytes, Type type);

}  // namespace holdfast::values
