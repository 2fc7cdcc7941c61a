// Validates the commands about runs without the state.
#include "service/core/runs/messages.h"

#include "service/core/checks.h"

namespace holdfast::core {
namespace {

constexpr Duration kRunPeriodMax = 366 * Seconds(86'400);
constexpr Duration kRunRememberMax = 3650 * Seconds(86'400);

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

}  // namespace

Status Check(const CheckRun& command) {
  return First({ValidateLockName(command.resource), command.period == Duration{}
                                                        ? CheckRunKey(command.key, command.remember)
                                                        : CheckRunPeriod(command)});
}

Status Check(const RecordRun& command) {
  return First({ValidateLockName(command.resource), CheckRunKey(command.key, command.remember)});
}

}  // namespace holdfast::core
