// Values as people write them in options and settings: durations with a unit, sizes with a unit.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "common/base/time.h"

namespace holdfast {

// "200ms", "10s", "1m30s", "0.5h"; "0" needs no unit. Not negative. Blanks and capital letters are
// taken as meant, and so are "min" and "days".
std::optional<Duration> ParseDuration(std::string_view text);
// In the largest unit that gives a whole number.
std::string FormatDuration(Duration value);

// "1048576", "1024KiB", "1MiB", "1GiB".
std::optional<std::uint64_t> ParseBytes(std::string_view text);
std::string FormatBytes(std::uint64_t value);

std::optional<std::uint64_t> ParseCount(std::string_view text);

}  // namespace holdfast
