#include "common/base/time_text.h"

#include <chrono>
#include <cstdlib>
#include <ctime>

#include <fmt/format.h>

namespace holdfast {

std::string FormatRfc3339Seconds(WallTime time) {
  const std::time_t seconds =
      std::chrono::floor<std::chrono::seconds>(time.time_since_epoch()).count();
  std::tm parts{};
  gmtime_r(&seconds, &parts);  // It cannot fail: 64 bits of nanoseconds span only 584 years.
  return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", parts.tm_year + 1900, parts.tm_mon + 1,
                     parts.tm_mday, parts.tm_hour, parts.tm_min, parts.tm_sec);
}

std::string FormatRfc3339(WallTime time) {
  const std::int64_t millis =
      std::chrono::floor<std::chrono::milliseconds>(time.time_since_epoch()).count();
  std::string text = FormatRfc3339Seconds(time);
  text.insert(text.size() - 1, fmt::format(".{:03}", (millis % 1000 + 1000) % 1000));
  return text;
}

std::string FormatFileTime(WallTime time) {
  std::string text = FormatRfc3339(time);
  std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
  return text;
}

std::optional<WallTime> ParseFileTime(const std::string& text) {
  constexpr int kLastYear = 2261 - 1900;  // Later times overflow.
  std::tm parts{};
  const char* rest = strptime(text.c_str(), "%Y%m%dT%H%M%S.", &parts);
  if (rest == nullptr || parts.tm_year < 70 || parts.tm_year > kLastYear) {
    return std::nullopt;
  }
  const WallTime time(Seconds(timegm(&parts)) + Millis(std::strtol(rest, nullptr, 10) % 1000));
  return FormatFileTime(time) == text ? std::optional(time) : std::nullopt;
}

std::string DescribeRoughly(Duration time) {
  const std::int64_t minutes = std::chrono::ceil<std::chrono::minutes>(time).count();
  return minutes / 60 >= 48 ? fmt::format("{} days", minutes / 60 / 24)
         : minutes >= 120   ? fmt::format("{} hours", minutes / 60)
                            : fmt::format("{} minute{}", minutes, minutes == 1 ? "" : "s");
}

}  // namespace holdfast
