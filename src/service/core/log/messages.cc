#include "service/core/log/messages.h"

#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {

Status Check(const EpochStart& command) {
  return CheckRange(command.grace, Duration{}, Seconds(60), "failover_grace");
}

Status Check(const SetFeatureLevel& command) {
  if (command.level > kFeatureLevelMax) {
    return Error{ErrorCode::kUnsupported,
                 "this build supports feature levels up to " + std::to_string(kFeatureLevelMax) +
                     "; upgrade to a newer release",
                 "level", "1 to " + std::to_string(kFeatureLevelMax)};
  }
  return CheckRange(command.level, 0, kFeatureLevelMax, "level");
}

Status Check(const RecoverState& command) {
  return First({CheckTokenRange(command.token_floor, "token_floor"),
                CheckRange(command.block, Duration{}, kGrantsBlockedMax, "block")});
}

Status Check(const StepDown& query) {
  return First({CheckLength(query.principal, kPrincipalBytesMax, "principal"),
                CheckText(query.reason, kReasonBytesMax, "reason")});
}

Status Check(const GetCounts& /*query*/) {
  return {};
}

}  // namespace holdfast::core
