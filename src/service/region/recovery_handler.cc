// The steps of `holdfast region recover`, after the global tier or this region has lost state.
#include "service/region/recovery_handler.h"

#include <string>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "service/region/alarms.h"
#include "service/region/takeover_decision.h"

namespace holdfast::region {

std::optional<core::Steered> RecoveryHandler::Run(const core::SteerRegions& command, TierTxn& txn,
                                                  BootTime now) {
  HF_CHECK(command.verb == core::SteerVerb::kRecover, "SteeringHandler handles other commands");
  switch (membership_.state()) {
    case MembershipState::kTierLostState:
      return rebuilder_.Run(command.without, txn, now);
    case MembershipState::kNameTaken:
      return ReclaimName(txn, now);
    case MembershipState::kRemoved:
      membership_.PlanJoin(tier_.latest(), restorer_.has_record(), txn);
      return std::nullopt;
    case MembershipState::kMember:
      if (!renewer_.IsRenewed(now) || !membership_.last_error().empty()) {
        return std::nullopt;  // The tier may have changed since its last response.
      }
      return Finish(/*confirm_aliases=*/command.force, now);
    case MembershipState::kUnknown:
    case MembershipState::kNotJoined:
    case MembershipState::kTierUnusable:
    case MembershipState::kDeposed:
      break;
  }
  return core::Steered::Refused(membership_.DescribeProblem());
}

// This log replaces the one that had the region's name. As in a promotion, it first waits until the
// old log's validity has ended, and then begins a new epoch of each domain.
std::optional<core::Steered> RecoveryHandler::ReclaimName(TierTxn& txn, BootTime now) const {
  const std::string& own_name = local_.name();
  if (tier_.IsRenewing(own_name, now)) {
    return core::Steered::Refused(
        "another cluster is active under the region name " + own_name +
        ": stop it permanently, or give this cluster another global.region");
  }
  if (tier_.RegionUnchangedFor(own_name, now) < OwnerExpiryTime(tier_.validity())) {
    return core::Steered::Pending("waiting for the previous cluster's ownership to expire");
  }
  RegionRecord& own = txn.EditRegion(own_name);
  own.region.had_earlier_log = true;
  for (const auto& [name, stored] : tier_.latest().domains) {
    if (stored.record.IsHeldBy(own_name)) {
      BeginEpochAfterLoss(txn.EditDomain(name), own.region.ceiling);
      txn.RecordMove(name, core::move_cause::kRecovery, own_name);
    }
  }
  return std::nullopt;
}

// Aliases that have to wait do not hold up the response. Their alarms last until they are restored.
core::Steered RecoveryHandler::Finish(bool confirm_aliases, BootTime now) {
  if (confirm_aliases) {
    restorer_.Confirm();
  }
  if (restorer_.HasWorkDue(now)) {
    renewer_.RenewNow(now);
    return core::Steered::Pending("the aliases are being restored");
  }
  std::string message = "region " + local_.name() + " is active, and the global tier is healthy";
  AlarmList alarms;
  AddAliasAlarms(restorer_, now, alarms);
  if (!alarms.empty()) {
    message += "; " + alarms.front().message;
  }
  if (alarms.size() > 1) {
    message += fmt::format("; `holdfast region status` lists {} more names", alarms.size() - 1);
  }
  return core::Steered::Done(std::move(message));
}

}  // namespace holdfast::region
