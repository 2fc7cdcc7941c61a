#include "common/base/time_text.h"

#include <chrono>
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

}  // namespace holdfast
