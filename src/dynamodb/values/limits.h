// DynamoDB's limit on attribute names, and the rules by which the size of a value is counted. The
// limits for nesting and for the size of an item are in value.h.
#pragma once

#include <cstddef>
#include <string_view>

#include "dynamodb/values/value.h"

namespace holdfast::values {

// This limit applies to the keys of nested maps too.
inline constexpr std::size_t kNameBytesMax = 65'535;
inline constexpr std::string_view kNameTooLarge =
    "Attribute name is too large, must be less than 65536 bytes";

// The overhead that DynamoDB counts for a map or list, and for each of its members.
inline constexpr std::size_t kContainerBytes = 3;
inline constexpr std::size_t kMemberBytes = 1;

// Estimates the memory that the members of the value and of its nested values occupy, not counting
// their text. It can be 48 times the size that DynamoDB counts.
std::size_t MemberMemoryOf(const Value& value);
// This server's own limit for that memory. It applies to one decoded value, and to all copies of
// values in the expressions of a request. It leaves room for two lists as large as an item.
inline constexpr std::size_t kMemberMemoryMax = std::size_t{40} << 20U;

}  // namespace holdfast::values
