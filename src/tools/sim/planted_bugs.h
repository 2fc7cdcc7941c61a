// The planted bugs that simulated lives must be seen to catch, by name. Some of
// common/base/planted.h show only in other tests: what they break cannot happen here, or is not
// visible from outside.
#pragma once

#include <array>

#include "common/base/planted.h"
#include "tools/sim/run.h"

namespace holdfast::sim {

struct PlantedBug {
  const char* name;
  Bug bug;
  RunKind kind = RunKind::kClusters;
};

inline constexpr auto kPlantedBugs = std::to_array<PlantedBug>({
    {"append-without-guard", Bug::kAppendWithoutEpochGuard},
    {"retry-with-new-bytes", Bug::kRetriesWithNewBytes},
    {"fragments-forgotten", Bug::kForgetsFragments},
    {"deadline-from-receipt", Bug::kDeadlineFromReceipt},
    {"state-time-catches-up", Bug::kStateTimeCatchesUp},
    {"state-time-before-seal", Bug::kStateTimeBeforeSeal},
    {"grace-without-bound", Bug::kGraceUnbounded},
    {"late-cancel-ends-lease", Bug::kLateCancelEndsLease},
    {"refusals-forgotten", Bug::kForgetsRefusals},
    {"snapshot-forgets-requests", Bug::kSnapshotForgetsRequests},
    {"extents-not-synced", Bug::kExtentsNotSynced},
    {"damaged-extent-reused", Bug::kDamagedExtentReused},
    {"extent-removed-in-use", Bug::kExtentRemovedInUse},
    {"old-lease-releases", Bug::kOldLeaseReleases},
    {"token-per-resource", Bug::kTokenPerResource},
    {"wakes-detached", Bug::kWakesDetached},
    {"acks-before-sync", Bug::kAcksBeforeSync},
    {"trusts-page-cache", Bug::kTrustsPageCache},
    {"requests-forgotten-at-failover", Bug::kForgetsRequestsAtFailover},
    {"wakes-all", Bug::kWakesAll},
    {"policy-from-node", Bug::kPolicyFromNode},
    {"trims-beyond-standby", Bug::kTrimsBeyondStandby},
    {"watch-gap-ignored", Bug::kIgnoresWatchGap},
    {"incomplete-batch-applied", Bug::kAppliesIncomplete},
    {"expired-renewed", Bug::kExpiredRenews},
    {"log-that-went-back", Bug::kForgetsTheLog},
    {"first-endpoint-trusted", Bug::kTrustsFirstEndpoint},
    {"unchecked-restore-passes", Bug::kUncheckedRestorePasses},
    {"renewal-refills", Bug::kRenewalRefills},
    {"growth-brings-tokens", Bug::kGrowthBringsTokens},
    {"quota-reused-early", Bug::kShrinksUnacknowledged},
    {"quota-receipt-makes-tokens", Bug::kReceiptMakesTokens},
    {"quota-change-refills", Bug::kChangeRefillsPool},
    {"quota-forgotten-at-failover", Bug::kForgetsLeasesAtFailover},
    {"quota-stale-leave", Bug::kStaleLeaveAccepted},
    {"standby-keeps-demand", Bug::kStandbyKeepsDemand},
    {"key-guard-ignored", Bug::kKeyGuardIgnored},
    {"key-change-decided-twice", Bug::kKeyChangeDecidedTwice},
    {"stale-read-confirms-holder", Bug::kStaleReadConfirmsHolder},
    {"outdated-change-publishes", Bug::kOutdatedChangePublishes},
    {"allotted-token-reused", Bug::kAllottedTokenReused},
    {"take-resent", Bug::kTakeResent},
    {"refund-without-permission", Bug::kRefundWithoutPermission},
    {"clock-jump-reopens-window", Bug::kClockJumpReopensWindow},
    {"partial-take", Bug::kPartialTake},
    {"key-evicted-at-limit", Bug::kKeyEvictedAtLimit},
    {"limit-change-refills", Bug::kLimitChangeRefills},
    {"local-eviction-uncounted", Bug::kLocalEvictionUncounted},
    {"plan-forgets-usage", Bug::kPlanForgetsUsage},
    {"plan-removal-forgets-usage", Bug::kPlanRemovalForgetsUsage},
    {"override-is-stored", Bug::kOverrideIsStored},
    {"overage-not-counted", Bug::kOverageNotCounted},
    {"previous-keys-take-room", Bug::kPreviousKeysTakeRoom},
    {"late-refund-credits-now", Bug::kLateRefundCreditsNow},
    {"turn-not-reserved", Bug::kTurnNotReserved},
    {"turn-paid-early", Bug::kTurnPaidEarly},
    {"former-leader-proclaims", Bug::kFormerLeaderProclaims},
    {"hand-over-drops-value", Bug::kHandOverDropsValue},
    {"dropped-waiter-gives-up", Bug::kDroppedWaiterGivesUp},
    {"keeps-unready-connection", Bug::kKeepsUnreadyConnection},
    {"former-holder-records-run", Bug::kFormerHolderRecordsRun},
    {"run-forgotten-early", Bug::kRunForgottenEarly},
    {"period-changes-on-the-hour", Bug::kPeriodChangesOnTheHour},
    {"reader-overtakes-writer", Bug::kReaderOvertakesWriter},
    {"queue-stalls-when-head-leaves", Bug::kQueueStallsWhenHeadLeaves},
    {"slot-reused-during-delay", Bug::kSlotReusedDuringDelay},
    {"reader-fence-is-own-token", Bug::kReaderFenceIsOwnToken},
    {"other-limits-ignored", Bug::kIgnoresOtherLimits},
    {"promoted-early", Bug::kPromotedEarly, RunKind::kRegions},
    {"served-past-validity", Bug::kServedPastValidity, RunKind::kRegions},
    {"validity-from-retry", Bug::kValidityFromRetry, RunKind::kRegions},
    {"tokens-above-ceiling", Bug::kTokensAboveCeiling, RunKind::kRegions},
    {"gate-two-skipped", Bug::kGateTwoSkipped, RunKind::kRegions},
    {"failsafe-with-one-missing", Bug::kFailsafeWithOneMissing, RunKind::kRegions},
    {"promotion-blocks-nothing", Bug::kPromotionBlocksNothing, RunKind::kRegions},
    {"released-before-drained", Bug::kReleasedBeforeDrained, RunKind::kRegions},
    {"safe-after-expired", Bug::kSafeAfterExpired, RunKind::kAgents},
    {"dead-process-keeps-lock", Bug::kDeadProcessKeepsLock, RunKind::kAgents},
    {"grace-from-receipt", Bug::kGraceFromReceipt, RunKind::kAgents},
    {"promise-beyond-session", Bug::kPromisesBeyondSession, RunKind::kAgents},
    {"old-incarnation-believed", Bug::kOldIncarnationBelieved, RunKind::kAgents},
    {"agent-drops-share", Bug::kAgentDropsShare, RunKind::kAgents},
    {"recovery-keeps-sessions", Bug::kRecoveryKeepsSessions, RunKind::kMixed},
    {"recovery-keeps-quota-leases", Bug::kRecoveryKeepsQuotaLeases, RunKind::kMixed},
    {"recovery-forgets-aliases", Bug::kRecoveryForgetsAliases, RunKind::kMixed},
    {"lease-version-ignored", Bug::kLeaseVersionIgnored, RunKind::kMixed},
    {"lease-taken-from-holder", Bug::kLeaseTakenFromHolder, RunKind::kMixed},
    {"stale-release-frees-lease", Bug::kStaleReleaseFreesLease, RunKind::kMixed},
    {"restored-lease-renews", Bug::kRestoredLeaseRenews, RunKind::kMixed},
    {"restored-reader-renews", Bug::kRestoredReaderRenews, RunKind::kMixed},
    {"restore-keeps-generation", Bug::kRestoreKeepsGeneration, RunKind::kMixed},
});

}  // namespace holdfast::sim
