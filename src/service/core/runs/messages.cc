// Validates the commands about runs without the state.
#include "service/core/runs/messages.h"

#include <algorithm>

#include "common/base/lock_name.h"
#include "common/base/planted.h"
#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr Duration kRunPeriodMax = 366 * Seconds(86'400);
constexpr std::size_t kTimeZoneBytesMax = 64;

Status CheckRunKey(const std::string& key, Duration remember) {
  if (key.empty()) {
    return InvalidArgument("key", "1 to 256 bytes",
                           "a run needs a period, or a key that is not empty");
  }
  if (remember == Duration{}) {
    return InvalidArgument("remember", "1s to 3650d",
                           "a key needs remember, which says how long its success is remembered");
  }
  return First({CheckText(key, kRunKeyBytesMax, "key"),
                CheckRange(remember, Seconds(1), kRunRememberMax, "remember")});
}

Status CheckRunPeriod(const CheckRun& command) {
  if (command.remember != Duration{}) {
    return InvalidArgument(
        "remember", "absent with a period",
        "remember applies only to a key, because a period says how long it lasts");
  }
  if (command.period % Seconds(1) != Duration{}) {
    return InvalidArgument("period", "whole seconds", "period has a fraction of a second");
  }
  return First({CheckRange(command.period, Seconds(1), kRunPeriodMax, "period"),
                CheckText(command.key, kRunKeyBytesMax, "key")});
}

Status CheckCall(const CheckRun& command) {
  const CallPeriod& call = *command.call;
  if (command.HasCalendar() == (command.period != Duration{}) || !command.key.empty()) {
    return InvalidArgument("period", "a period or a calendar",
                           "a periodic run needs either a period or a calendar");
  }
  if (command.HasCalendar() == call.time_zone.empty()) {
    return InvalidArgument("time_zone", "given together with a calendar",
                           "a day, week or month of the calendar and a time zone need each other");
  }
  return First({CheckRange(call.elapsed, Duration{}, kRunRememberMax, "elapsed"),
                command.HasCalendar() ? CheckText(call.time_zone, kTimeZoneBytesMax, "time_zone")
                                      : CheckRunPeriod(command)});
}

}  // namespace

Duration LeadOfPeriod(Duration period) {
  return Planted(Bug::kPeriodChangesOnTheHour) ? Duration{} : std::min(kPeriodLead, period / 2);
}

WallTime StartOfPeriod(WallTime time, Duration period) {
  const Duration lead = LeadOfPeriod(period);
  const Duration early =
      std::clamp(time.time_since_epoch(), Duration{}, Duration::max() - lead) + lead;
  return WallTime(early - early % period);
}

Error NoRecordError(const std::string& resource, const std::string& key) {
  return {ErrorCode::kNotFound,
          AbbreviatedLockName(resource) + " has no record of a run with the key " + key,
          "key",
          {}};
}

Status Check(const CheckRun& command) {
  if (command.call.has_value()) {
    return First({ValidateLockName(command.resource), CheckCall(command)});
  }
  return First({ValidateLockName(command.resource), command.period == Duration{}
                                                        ? CheckRunKey(command.key, command.remember)
                                                        : CheckRunPeriod(command)});
}

Status Check(const RecordRun& command) {
  return First({ValidateLockName(command.resource), CheckRunKey(command.key, command.remember)});
}

Status Check(const ForgetRun& command) {
  if (command.key.empty()) {
    return InvalidArgument("key", "1 to 256 bytes", "the key of the run is empty");
  }
  return First({ValidateLockName(command.resource), CheckText(command.key, kRunKeyBytesMax, "key"),
                CheckText(command.reason, kReasonBytesMax, "reason")});
}

Status Check(const ListRuns& query) {
  const std::size_t digits = query.from.find_first_not_of("0123456789");
  if (!query.from.empty() && (digits == std::string::npos || query.from[digits] != '@')) {
    return InvalidArgument("page_token", "next_page_token of the previous page",
                           "page_token was not issued by this service");
  }
  const Result<std::string> prefix = ParseLockPrefix(query.prefix);
  return First({prefix.ok() ? Status() : Status(prefix.error()),
                CheckRange(query.page_size, 0, kListPageMax, "page_size"),
                CheckText(query.from, 2 * kLockNameBytesMax, "page_token")});
}

Status CheckCopiedRun(const CopiedRun& record) {
  return First({ValidateNamespace(record.name_space), ValidateLockName(record.resource),
                CheckRange(record.principal.size(), 0, kPrincipalBytesMax, "principal"),
                CheckRange(record.run.key.size(), 1, kRunKeyBytesMax, "key"),
                CheckTokenRange(record.run.token, "fencing_token"),
                CheckRange(record.remaining, Duration{}, kRunRememberMax, "remaining")});
}

}  // namespace holdfast::core
