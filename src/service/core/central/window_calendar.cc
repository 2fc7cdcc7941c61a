// Converts between seconds and the numbers of windows.
#include "service/core/central/window_calendar.h"

#include <algorithm>
#include <chrono>

#include "common/base/check.h"

namespace holdfast::core {

namespace chrono = std::chrono;

WindowCalendar::WindowCalendar(const LimitSpec& spec, std::uint32_t start_day)
    : kind_(spec.window),
      length_(static_cast<std::int64_t>(spec.period)),
      shift_(spec.window_offset) {
  HF_CHECK(kind_ != WindowKind::kNone, "a token bucket has no windows");
  HF_CHECK(start_day == 0 || kind_ == WindowKind::kMonth, "only months have a first day");
  if (start_day != 0 || (kind_ == WindowKind::kMonth && shift_ > kPlainOffsetMax)) {
    days_ = start_day != 0 ? std::int64_t{start_day} - 1 : shift_ / kSecondsPerDay;
    shift_ %= kSecondsPerDay;
  }
}

std::int64_t WindowCalendar::WindowAt(std::int64_t second) const {
  const std::int64_t shifted = second - shift_;
  if (kind_ == WindowKind::kFixed) {
    return shifted / length_ - (shifted % length_ < 0 ? 1 : 0);
  }
  const chrono::year_month_day date(
      chrono::sys_days(chrono::floor<chrono::days>(chrono::seconds(shifted))));
  const std::int64_t year = static_cast<int>(date.year());
  if (kind_ == WindowKind::kYear) {
    return year;
  }
  const std::int64_t month = year * 12 + static_cast<unsigned>(date.month()) - 1;
  return second < StartOf(month) ? month - 1 : month;
}

std::int64_t WindowCalendar::StartOf(std::int64_t window) const {
  if (kind_ == WindowKind::kFixed) {
    return window * length_ + shift_;
  }
  const std::int64_t months = kind_ == WindowKind::kYear ? window * 12 : window;
  const chrono::year_month month = chrono::year(static_cast<int>(months / 12)) /
                                   chrono::month(static_cast<unsigned>(months % 12) + 1);
  const chrono::sys_days start = std::min<chrono::sys_days>(
      chrono::sys_days(month / 1) + chrono::days(days_), month / chrono::last);
  return chrono::seconds(start.time_since_epoch()).count() + shift_;
}

}  // namespace holdfast::core
