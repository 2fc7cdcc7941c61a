// Implements the parsers of booleans, integers and durations.
#include "service/api/json/parse.h"

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <string>

#include "common/base/text.h"

namespace holdfast::api {
namespace {

constexpr std::int64_t kDurationSecondsMax = 315'576'000'000;  // 10,000 years
constexpr std::size_t kFractionDigitsMax = 9;
constexpr std::string_view kBadFraction = "Invalid duration format, failed to parse nano seconds";
constexpr std::string_view kOutOfRange = "Duration value exceeds limits";

template <typename Integer>
std::optional<Integer> ParseDecimal(std::string_view text) {
  if (text.starts_with('+') && !text.starts_with("+-")) {
    text.remove_prefix(1);
  }
  Integer number = 0;
  const char* end = text.data() + text.size();
  const auto [stop, error] = std::from_chars(text.data(), end, number);
  return error == std::errc() && stop == end ? std::optional(number) : std::nullopt;
}

std::string_view WithoutOuterSpaces(std::string_view text) {
  text.remove_prefix(std::min(text.size(), text.find_first_not_of(' ')));
  return text.substr(0, text.find_last_not_of(' ') + 1);
}

// Parses the digits after the decimal point.
ParsedDuration ParseFraction(std::string_view digits) {
  const std::size_t first = digits.find_first_not_of('0');
  if (first == std::string_view::npos) {
    return {};
  }
  const auto number = ParseDecimal<std::int32_t>(WithoutOuterSpaces(digits.substr(first)));
  if (number && (*number < 0 || *number > 1'000'000'000)) {
    return {.error = kOutOfRange};
  }
  if (!number || !std::ranges::all_of(digits, [](char c) { return c >= '0' && c <= '9'; })) {
    return {.error = kBadFraction};
  }
  if (digits.size() > kFractionDigitsMax) {
    return {.error = kOutOfRange};
  }
  std::int32_t nanos = *number;
  for (std::size_t count = digits.size(); count < kFractionDigitsMax; ++count) {
    nanos *= 10;
  }
  return {.nanos = nanos};
}

}  // namespace

std::optional<bool> ParseBoolText(std::string_view text) {
  const std::string word = Lower(text);
  if (word == "true" || word == "t" || word == "yes" || word == "y" || word == "1") {
    return true;
  }
  if (word == "false" || word == "f" || word == "no" || word == "n" || word == "0") {
    return false;
  }
  return std::nullopt;
}

std::optional<std::int64_t> ParseSignedText(std::string_view text) {
  return ParseDecimal<std::int64_t>(text);
}

std::optional<std::uint64_t> ParseUnsignedText(std::string_view text) {
  return ParseDecimal<std::uint64_t>(text);
}

ParsedDuration ParseDurationText(std::string_view text) {
  if (!text.ends_with('s')) {
    return {.error = "Illegal duration format; duration must end with 's'"};
  }
  text.remove_suffix(1);
  const bool negative = text.starts_with('-');
  text.remove_prefix(negative ? 1 : 0);
  const std::size_t point = text.rfind('.');
  const auto seconds = ParseUnsignedText(WithoutOuterSpaces(text.substr(0, point)));
  if (!seconds) {
    return {.error = "Invalid duration format, failed to parse seconds"};
  }
  ParsedDuration duration =
      point == std::string_view::npos ? ParsedDuration() : ParseFraction(text.substr(point + 1));
  if (!duration.error.empty()) {
    return duration;
  }
  // Seconds near 2^64 wrap around to a small value, which released servers accept.
  duration.seconds = static_cast<std::int64_t>(negative ? 0 - *seconds : *seconds);
  duration.nanos = negative ? -duration.nanos : duration.nanos;
  if (duration.seconds > kDurationSecondsMax || duration.seconds < -kDurationSecondsMax) {
    return {.error = kOutOfRange};
  }
  return duration;
}

}  // namespace holdfast::api
