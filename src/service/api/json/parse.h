// Parses the values that JSON carries in strings. A query string has no other kind of value.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

namespace holdfast::api {

// Accepts true, t, yes, y and 1, and their opposites, in either case.
std::optional<bool> ParseBoolText(std::string_view text);

// These accept decimal digits after an optional sign, and nothing around them.
std::optional<std::int64_t> ParseSignedText(std::string_view text);
std::optional<std::uint64_t> ParseUnsignedText(std::string_view text);

struct ParsedDuration {
  std::int64_t seconds = 0;
  std::int32_t nanos = 0;
  std::string_view error{};  // It is empty if the text is valid.
};

// Parses text such as "1.5s".
ParsedDuration ParseDurationText(std::string_view text);

}  // namespace holdfast::api
