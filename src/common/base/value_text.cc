#include "common/base/value_text.h"

#include <algorithm>
#include <array>
#include <charconv>
#include <cmath>
#include <vector>

namespace holdfast {
namespace {

struct Unit {
  std::string_view name;
  std::uint64_t factor;
};
// Largest first: formatting takes the first that divides.
constexpr std::array<Unit, 6> kDurationUnits{{{"h", 3'600'000'000'000},
                                              {"m", 60'000'000'000},
                                              {"s", 1'000'000'000},
                                              {"ms", 1'000'000},
                                              {"us", 1'000},
                                              {"ns", 1}}};
constexpr std::array<Unit, 4> kByteUnits{
    {{"GiB", std::uint64_t{1} << 30U}, {"MiB", std::uint64_t{1} << 20U}, {"KiB", 1024}, {"", 1}}};

constexpr std::array<Unit, 4> kSmallByteUnits{
    {{"gib", std::uint64_t{1} << 30U}, {"mib", std::uint64_t{1} << 20U}, {"kib", 1024}, {"", 1}}};
// As people write them.
constexpr std::array<Unit, 14> kMoreDurationUnits{{{"sec", 1'000'000'000},
                                                   {"secs", 1'000'000'000},
                                                   {"second", 1'000'000'000},
                                                   {"seconds", 1'000'000'000},
                                                   {"min", 60'000'000'000},
                                                   {"mins", 60'000'000'000},
                                                   {"minute", 60'000'000'000},
                                                   {"minutes", 60'000'000'000},
                                                   {"hour", 3'600'000'000'000},
                                                   {"hours", 3'600'000'000'000},
                                                   {"d", 86'400'000'000'000},
                                                   {"day", 86'400'000'000'000},
                                                   {"days", 86'400'000'000'000},
                                                   {"msec", 1'000'000}}};

std::string Lowered(std::string_view text) {
  std::string lowered(text);
  for (char& c : lowered) {
    c = c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c;
  }
  return lowered;
}

bool IsDigit(char c) {
  return c >= '0' && c <= '9';
}

// "30s", "0.5h": takes one number with its unit off the front, in nanoseconds.
std::optional<std::uint64_t> TakeDuration(std::string_view& left) {
  constexpr std::size_t kFractionMax = 9;
  std::uint64_t whole = 0;
  const auto [end, error] = std::from_chars(left.data(), left.data() + left.size(), whole);
  if (error != std::errc()) {
    return std::nullopt;
  }
  left.remove_prefix(static_cast<std::size_t>(end - left.data()));
  std::uint64_t fraction = 0;
  std::uint64_t scale = 1;
  if (!left.empty() && left.front() == '.') {
    left.remove_prefix(1);
    std::size_t digits = 0;
    for (; digits < left.size() && IsDigit(left[digits]); ++digits) {
      if (digits < kFractionMax) {
        fraction = 10 * fraction + static_cast<std::uint64_t>(left[digits] - '0');
        scale *= 10;
      }
    }
    if (digits == 0) {
      return std::nullopt;
    }
    left.remove_prefix(digits);
  }
  const auto letters =
      static_cast<std::size_t>(std::find_if(left.begin(), left.end(), IsDigit) - left.begin());
  const std::string_view name = left.substr(0, letters);
  left.remove_prefix(letters);
  const auto named = [&](const Unit& unit) { return unit.name == name; };
  const auto known = std::find_if(kDurationUnits.begin(), kDurationUnits.end(), named);
  const auto more = std::find_if(kMoreDurationUnits.begin(), kMoreDurationUnits.end(), named);
  if (known == kDurationUnits.end() && more == kMoreDurationUnits.end()) {
    return std::nullopt;
  }
  const std::uint64_t factor = known != kDurationUnits.end() ? known->factor : more->factor;
  if (whole >= static_cast<std::uint64_t>(INT64_MAX) / factor) {
    return std::nullopt;
  }
  const auto part = static_cast<std::uint64_t>(std::llround(
      static_cast<double>(fraction) / static_cast<double>(scale) * static_cast<double>(factor)));
  return whole * factor + part;
}

template <std::size_t N>
std::optional<std::uint64_t> Parse(std::string_view text, const std::array<Unit, N>& units) {
  std::uint64_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  if (error != std::errc()) {
    return std::nullopt;
  }
  const std::string_view suffix = text.substr(static_cast<std::size_t>(end - text.data()));
  if (suffix.empty() && number == 0) {
    return 0;
  }
  for (const Unit& unit : units) {
    if (suffix == unit.name && number <= static_cast<std::uint64_t>(INT64_MAX) / unit.factor) {
      return number * unit.factor;
    }
  }
  return std::nullopt;
}

template <std::size_t N>
std::string Format(std::uint64_t value, const std::array<Unit, N>& units) {
  const auto unit = std::find_if(units.begin(), units.end() - 1, [&](const Unit& candidate) {
    return value % candidate.factor == 0;
  });
  return std::to_string(value / unit->factor).append(unit->name);
}

}  // namespace

std::optional<Duration> ParseDuration(std::string_view text) {
  std::string rest = Lowered(text);
  std::erase(rest, ' ');
  if (rest == "0") {
    return Duration::zero();
  }
  std::uint64_t sum = 0;
  for (std::string_view left = rest; !left.empty();) {
    const std::optional<std::uint64_t> part = TakeDuration(left);
    if (!part.has_value() || sum > static_cast<std::uint64_t>(INT64_MAX) - *part) {
      return std::nullopt;
    }
    sum += *part;
  }
  return rest.empty() ? std::nullopt : std::optional(Duration(static_cast<std::int64_t>(sum)));
}

std::string FormatDuration(Duration value) {
  return value == Duration::zero()
             ? "0s"
             : Format(static_cast<std::uint64_t>(value.count()), kDurationUnits);
}

std::optional<std::uint64_t> ParseBytes(std::string_view text) {
  std::string rest = Lowered(text);
  std::erase(rest, ' ');
  return Parse(rest, kSmallByteUnits);
}

std::string FormatBytes(std::uint64_t value) {
  return value == 0 ? "0" : Format(value, kByteUnits);
}

std::optional<std::uint64_t> ParseCount(std::string_view text) {
  return Parse(text, std::array<Unit, 1>{{{"", 1}}});
}

}  // namespace holdfast
