#include "service/core/recovery/messages.h"

#include <algorithm>

#include "service/core/checks.h"
#include "service/core/keys/messages.h"
#include "service/core/limits.h"

namespace holdfast::core {

BlockTimes Longer(const BlockTimes& a, const BlockTimes& b) {
  return {std::max(a.locks, b.locks), std::max(a.quota, b.quota)};
}

Status CheckBlockTimes(const BlockTimes& times) {
  // The longest lock-delay and failover grace come on top of the longest promise.
  constexpr Duration kMargin = Seconds(660);
  constexpr Duration kLongest = kGrantsBlockedMax + kMargin;
  return First({CheckRange(times.locks, Duration{},
                           IsEndless(times.locks) ? kKeyTtlEndless + kMargin : kLongest, "block"),
                CheckRange(times.quota, Duration{}, kLongest, "block")});
}

Duration BeginRecovery::Longest() const {
  Duration longest = std::max(others.locks, others.quota);
  for (const NamespaceBlock& block : namespaces) {
    longest = std::max({longest, block.times.locks, block.times.quota});
  }
  return longest;
}

Status Check(const BeginRecovery& command) {
  for (const NamespaceBlock& block : command.namespaces) {
    if (Status valid = First({ValidateNamespace(block.name), CheckBlockTimes(block.times)});
        !valid.ok()) {
      return valid;
    }
  }
  return First({CheckTokenRange(command.token_floor, "token_floor"),
                CheckRange(command.namespaces.size(), 0, kNamespacesMax, "namespaces"),
                CheckBlockTimes(command.others)});
}

Status Check(const LiftBlock& command) {
  if (command.reason.empty()) {
    return InvalidArgument("reason", "1 to " + std::to_string(kReasonBytesMax) + " bytes",
                           "lifting a block requires a reason for the audit log");
  }
  return First({command.name.empty() ? Status() : ValidateNamespace(command.name),
                CheckText(command.reason, kReasonBytesMax, "reason")});
}

Status Check(const ListBlocks& /*query*/) {
  return {};
}

}  // namespace holdfast::core
