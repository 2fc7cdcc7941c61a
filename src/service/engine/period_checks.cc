#include "service/engine/period_checks.h"

#include <algorithm>
#include <string>
#include <variant>

#include "absl/time/civil_time.h"
#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::engine {
namespace {

// A period together with the one after it, which is how long its record lasts at least.
struct RecordSpan {
  WallTime start;
  WallTime end;
  std::string key;
};

RecordSpan SpanInCalendar(WallTime time, core::Calendar calendar, const absl::TimeZone& zone) {
  const absl::CivilDay today = absl::ToCivilDay(
      absl::UnixEpoch() + absl::FromChrono(time.time_since_epoch() + core::kPeriodLead), zone);
  // If a change of the clocks skips midnight, the day begins with that change.
  const auto midnight = [&zone](absl::CivilDay day) {
    return WallTime(absl::ToChronoNanoseconds(absl::FromCivil(day, zone) - absl::UnixEpoch()));
  };
  const auto span = [&](absl::CivilDay first, absl::CivilDay end, const char* key_format) {
    const absl::TimeZone utc = absl::UTCTimeZone();
    return RecordSpan{midnight(first), midnight(end),
                      absl::FormatTime(key_format, absl::FromCivil(first, utc), utc)};
  };
  if (calendar == core::Calendar::kDay) {
    return span(today, today + 2, "%Y-%m-%d");
  }
  if (calendar == core::Calendar::kWeek) {
    const absl::CivilDay monday = absl::PrevWeekday(today + 1, absl::Weekday::monday);
    return span(monday, monday + 14, "%G-W%V");
  }
  const absl::CivilMonth month(today);
  return span(month, month + 2, "%Y-%m");
}

}  // namespace

Status PeriodChecks::CheckTimeZone(const core::Command& command) const {
  const auto* check = std::get_if<core::CheckRun>(&command.body);
  if (check == nullptr || !check->HasCalendar()) {
    return {};
  }
  const Result<absl::TimeZone> zone = load_time_zone_(check->call->time_zone);
  return zone.ok() ? Status() : Status(zone.error());
}

void PeriodChecks::Resolve(core::Batch& batch) {
  time_left_.clear();
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    auto* check = std::get_if<core::CheckRun>(&batch.commands[i].body);
    if (check != nullptr && check->call.has_value()) {
      time_left_.emplace_back(i, Resolve(*check));
    }
  }
}

Duration PeriodChecks::Resolve(core::CheckRun& check) const {
  const core::CallPeriod call = *std::exchange(check.call, std::nullopt);
  const WallTime now = check.stamp;
  if (!Planted(Bug::kOutageShiftsPeriod)) {
    check.stamp -= call.elapsed;
  }
  RecordSpan span;
  Duration lead = core::kPeriodLead;
  if (call.calendar == core::Calendar::kNone) {
    span.start = core::StartOfPeriod(check.stamp, check.period);
    span.end = span.start + 2 * check.period;
    lead = core::LeadOfPeriod(check.period);
  } else {
    const Result<absl::TimeZone> zone =
        load_time_zone_(Planted(Bug::kCalendarDayInUtc) ? "UTC" : call.time_zone);
    HF_CHECK(zone.ok(), "the zone was loaded when the check was admitted");
    span = SpanInCalendar(check.stamp, call.calendar, *zone);
    check.key = span.key;
    check.remember = span.end - span.start;
  }
  // The margin allows for a leader with a wrong clock having accepted the record early.
  const Duration margin = (span.end - span.start) / 20;
  return std::max(span.end - lead - margin - now, Duration{});
}

void PeriodChecks::AddTimeLeft(std::vector<core::Outcome>& outcomes) const {
  for (const auto& [position, time_left] : time_left_) {
    if (auto* due = std::get_if<core::RunDue>(&outcomes.at(position))) {
      due->time_left = time_left;
    }
  }
}

}  // namespace holdfast::engine
