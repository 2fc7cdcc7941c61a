// The rules by which earlier releases applied a logged command.
//
// A log must replay as it was written, so these rules stay for ever. They never apply to a client
// of this program below kFeatureLevelMin, because every leader raises the level first. Apart from
// stored encodings and Machine::Admit, no other code of the core may compare a feature level.
//
// To change the effect of an existing command, add a rule that ends at kFeatureLevelMax, keep the
// former effect under FollowsOldRule, and record a log for it in tests/old_logs.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <utility>

#include "service/core/limits.h"

namespace holdfast::core {

enum class OldRule : std::uint8_t {
  // RecoverState leaves what the log knows of the global tier.
  kRecoveryKeepsTopology,
  // A namespace can be deleted, or become an alias, while a lock-delay runs in it.
  kDeleteIgnoresLockDelay,
  // Any principal can renew under the ID of a quota agent.
  kAgentIdHasNoOwner,
  // A leased pool does not refill while it is idle.
  kIdlePoolsNeverRefill,
  // A cancelled request is remembered without its cause.
  kCancelHidesCause,
  // A waiter that was dropped is remembered as cancelled, so its retry does not learn the cause.
  kDroppedWaiterLooksCancelled,
  // The counts of a window are dropped when it ends.
  kNoPreviousWindow,
  // Usage above the limit is not counted.
  kOverageIsNotCounted,
  // A new namespace may use all pools, keys and plans of the service.
  kNamespaceHasWholeShare,
  // The service has room for the keys of only one past window.
  kRoomForOnePastWindow,
  // A pool gets no ledger when it is created or changed, and so has no closed periods.
  kNewPoolHasNoLedger,
  // Existing pools keep their current and previous window. They get ledgers when this rule ends.
  kPoolsKeepWindows,
  // Lowering a pool's limit leaves its keys with a debt that the new limit must repay.
  kPoolDowngradeKeepsDebt,
  // The same holds for lowering a key's plan.
  kPlanDowngradeKeepsDebt,
  // Reserved turns count against the largest debt, so that charges can be dropped.
  kTurnsDropCharges,
  // The last success of a job is forgotten when its record expires.
  kExpiredRunIsForgotten,
  // The records of runs end with their domain's epoch, so no move can take them along.
  kRunsEndWithEpoch,
};

struct OldRuleSpan {
  OldRule rule;
  const char* name;
  std::uint32_t ends_at;  // The first feature level without the rule.
  const char* ended_by;   // The release that introduced that level.
};

// The rows are in the order of the enum.
inline constexpr auto kOldRules = std::to_array<OldRuleSpan>({
    {OldRule::kRecoveryKeepsTopology, "RecoveryKeepsTopology", 4, "0.1.0 (98848d7)"},
    {OldRule::kDeleteIgnoresLockDelay, "DeleteIgnoresLockDelay", 5, "0.2.0"},
    {OldRule::kAgentIdHasNoOwner, "AgentIdHasNoOwner", 5, "0.2.0"},
    {OldRule::kIdlePoolsNeverRefill, "IdlePoolsNeverRefill", 5, "0.2.0"},
    {OldRule::kCancelHidesCause, "CancelHidesCause", 6, "0.3.0"},
    {OldRule::kDroppedWaiterLooksCancelled, "DroppedWaiterLooksCancelled", 6, "0.3.0"},
    {OldRule::kNoPreviousWindow, "NoPreviousWindow", 6, "0.3.0"},
    {OldRule::kOverageIsNotCounted, "OverageIsNotCounted", 6, "0.3.0"},
    {OldRule::kNamespaceHasWholeShare, "NamespaceHasWholeShare", 7, "0.4.0"},
    {OldRule::kRoomForOnePastWindow, "RoomForOnePastWindow", 7, "0.4.0"},
    {OldRule::kNewPoolHasNoLedger, "NewPoolHasNoLedger", 7, "0.4.0"},
    {OldRule::kPoolsKeepWindows, "PoolsKeepWindows", 7, "0.4.0"},
    {OldRule::kPoolDowngradeKeepsDebt, "PoolDowngradeKeepsDebt", 7, "0.4.0"},
    {OldRule::kPlanDowngradeKeepsDebt, "PlanDowngradeKeepsDebt", 7, "0.4.0"},
    {OldRule::kTurnsDropCharges, "TurnsDropCharges", 7, "0.4.0"},
    {OldRule::kExpiredRunIsForgotten, "ExpiredRunIsForgotten", 7, "0.4.0"},
    {OldRule::kRunsEndWithEpoch, "RunsEndWithEpoch", 8, "0.5.0"},
});
static_assert(std::ranges::all_of(kOldRules, [](const OldRuleSpan& span) {
  return &span == &kOldRules.at(std::to_underlying(span.rule)) && span.ends_at <= kFeatureLevelMax;
}));

#ifdef HOLDFAST_PLANTED_BUGS
// Inverts one rule in the calling thread for the life of this object, so that a test can show that
// a recorded log depends on the rule.
class FlipOldRule {
 public:
  explicit FlipOldRule(OldRule rule) : previous_(std::exchange(Flipped(), rule)) {}
  ~FlipOldRule() { Flipped() = previous_; }
  FlipOldRule(const FlipOldRule&) = delete;
  FlipOldRule& operator=(const FlipOldRule&) = delete;

  static bool IsFlipped(OldRule rule) { return Flipped() == rule; }

 private:
  static std::optional<OldRule>& Flipped() {
    static thread_local std::optional<OldRule> flipped;
    return flipped;
  }

  std::optional<OldRule> previous_;
};
#endif

// Returns whether a log at this feature level is applied by the rule.
//
// Central pools pass the present level, and the other parts that at the start of the batch. Old
// batches mix SetFeatureLevel with other commands, so a caller must never change which it passes.
inline bool FollowsOldRule(OldRule rule, std::uint32_t level) {
  const bool follows = level < kOldRules.at(std::to_underlying(rule)).ends_at;
#ifdef HOLDFAST_PLANTED_BUGS
  return follows != FlipOldRule::IsFlipped(rule);
#else
  return follows;
#endif
}

}  // namespace holdfast::core
