// Planted bugs: switches that break one rule each, so that a test can show that its checker goes
// red. They exist only where HOLDFAST_PLANTED_BUGS is defined (test presets); in a release build
// Planted() is constant false.
#pragma once

namespace holdfast {

enum class Bug {
  kNone,
  kStateTimeCatchesUp,     // a stall is added to state time afterwards
  kStateTimeKeepsAnchor,   // the first batch of an epoch counts the time since the previous epoch's
                           // last batch
  kStateTimeTruncates,     // time below a millisecond is lost in each batch
  kStateTimeBeforeSeal,    // the stamp is taken before the batch is sealed
  kDeadlineFromReceipt,    // client deadline counted from the reply
  kDeadlineFromFirstSend,  // client deadline counted from the first send of a retried request
  kOldLeaseReleases,       // a release does not compare the lease id
  kTokenPerResource,       // tokens rise per resource only
  kExpiredRenews,          // a renewal revives a lease that is over
  kWakesDetached,          // a detached waiter is granted
  kForgetsRefusals,        // refusals are not remembered under their request id
  kGraceUnbounded,         // every epoch start adds the whole grace again
  kLateCancelEndsLease,    // a cancel ends a confirmed lease
  kSnapshotForgetsRequests,    // request ids are missing from the snapshot
  kAcksBeforeSync,             // the journal answers before fdatasync
  kTrustsPageCache,            // recovery does not rewrite the tail
  kAppendWithoutEpochGuard,    // a deposed leader can still append
  kRetriesWithNewBytes,        // an append whose outcome is unknown is sealed anew
  kForgetsFragments,           // a deposed leader keeps the position within an unfinished batch
  kForgetsRequestsAtFailover,  // request ids that are decided are gone when an epoch starts
  kWakesAll,                   // a hand-over answers every waiter
  kPolicyFromNode,             // a rule depends on how the node that applies it is configured
  kTrimsBeyondStandby,         // the log is trimmed without a look at standbys that are behind
  kIgnoresWatchGap,            // an entry is taken although the one before it is missing
  kAppliesIncomplete,          // the beginning of an unfinished batch counts for the next one
  kForgetsTheLog,              // a log that went back is taken for the log
  kRenewalRefills,             // a renewal fills the buckets
  kTakesAfterClockRead,        // a bucket takes tokens after its last look at the clock
  kGrowthBringsTokens,         // a balance grows with its burst
  kLeasesFromReceipt,          // an agent's leases count from the answer to their renewal
  kShrinksUnacknowledged,      // a smaller lease is offered to others before its agent took it
  kReceiptMakesTokens,         // an agent gives back more than was cut
  kAgentEndsWithoutDrift,    // an agent's leases are free when they end by the coordinator's clock
  kReserveEndsWithLease,     // a reserve is free with the leases of an agent that is out of reach
  kChangeRefillsPool,        // a pool that is changed has all its tokens again
  kForgetsLeasesAtFailover,  // what agents are leased is free when an epoch starts
  kStaleLeaveAccepted,       // a stale leave request ends a later incarnation of its agent
  kTransferKeepsBurst,       // an agent gives tokens back, and not the burst that they lay in
  kKeepsOldEntry,            // an item that moves within an index stays at its old place, too
  kDecidesOnCommitted,       // a request does not see those before it in its turn
  kHalfTransaction,          // the actions of a transaction whose conditions hold take effect alone
  kTokenStoredSeparately,    // the token of a transaction is stored with the next commit
  kStockBackAfterTimeout,    // the units of an order are put back when its transaction is silent
  kNewKeyAtRetry,            // after silence an operation is begun again under another key
  kTokenIsOnlyGuard,         // a transaction does not ask whether its operation is still pending
  kBlindExpiry,              // an operation that was seen pending is failed without a condition
  kRefusedCopyFails,         // one copy that was refused is told as the failure of its operation
  kMarksBeforeDelivery,      // an event is marked as sent before it is acknowledged
  kSoldOutAfterOneRead,      // one round of reads is taken for the stock of one moment
  kMirrorAppliesTwice,       // another region applies an event without a look at the last one
  kEventsOvertake,           // an event goes out although the one before it is not marked
  kCancelRefundsAgain,       // a cancellation also refunds what a return has already refunded
  kEpochFromBackup,          // a restore counts its epoch on from that of the backup
  kExpiryIgnoresPause,       // reservations expire after a restore without an operator's consent
  kCountIgnoresReceipts,     // a count applies its difference although the stock was corrected
  kRestoredOperationRuns,    // The reconciler resumes an operation that was pending in a backup.
  kPauseCoversNewCarts,      // A reservation from after a restore waits for the operator too.
  kRemovalIgnoresOrders,     // An item is removed although a reservation has had it.
  kReceiptIgnoresRemoval,    // A receipt adds units to an item that was removed after the plan.
  kDiscountRoundedPerReturn,   // Each return rounds its own share of a discount.
  kRefundExceedsPayment,       // A refund does not count the amounts that were refunded before.
  kDestinationsShareMark,      // An event counts as sent to all destinations once one has it.
  kDestinationWaitsForOthers,  // A destination gets an event only after all had the one before.
  kKeyGuardIgnored,            // a key is changed although it is not as it was seen
  kKeyChangeDecidedTwice,      // a change of keys that is sent again is decided again
  kStaleReadConfirmsHolder,    // a leader that may be deposed says who holds a key
  kOutdatedChangePublishes,    // a change of keys that is not applied publishes its messages
  kAllottedTokenReused,        // a token without a lease is not counted
  kLeaseVersionIgnored,       // a Lease object is written although it has changed since it was read
  kLeaseTakenFromHolder,      // a candidate takes a Lease object whose lease is still running
  kRestoredLeaseRenews,       // a Lease object from a backup can be renewed
  kRedlockTrustsItsMajority,  // validity is not checked again when the token is there
  kRedlockCountsYoungMasters,  // a master that has just started has a vote
  kGuardLetsNewerOvertake,     // a newer token is passed on while an older write is in flight
  kGuardForgetsUnanswered,     // a write without an answer counts as over
  kGuardPassesBeforeStored,    // a newer token is passed on before it is durable
  kPromotedEarly,              // a domain is taken before its owner's validity has ended
  kServedPastValidity,         // a region answers for a domain until it hears that it is gone
  kValidityFromRetry,          // a renewal that is found done counts from its latest attempt
  kTokensAboveCeiling,         // a log grants in a domain without a look at its ceiling
  kNewLogSkipsBlock,           // a region's new log grants while leases of its lost one still run
  kNewLogIgnoresCeilings,      // a region's new log grants below the tokens of its lost one
  kGateTwoSkipped,             // a region serves what has passed gate one, whatever it promised
  kFailsafeWithOneMissing,     // all promises but one will do
  kPromotionBlocksNothing,     // an advisory namespace grants at once after a promotion
  kReleasedBeforeDrained,      // a domain is released while promises run in it
  kSafeAfterExpired,           // a late answer to a keepalive revives the session of an agent
  kDeadProcessKeepsLock,       // an agent keeps what a process had whose connection has closed
  kGraceFromReceipt,           // an agent's deadline and grace count from the answer to a keepalive
  kPromisesBeyondSession,      // an agent renews for longer than the service has promised to it
  kOldIncarnationBelieved,     // gossip takes the last word about a member, whatever its age
  kRecoveryKeepsSessions,      // a session from a backup can be kept alive after a restore
  kRecoveryKeepsQuotaLeases,   // quota agents from a backup keep their leases after a restore
  kRecoveryForgetsAliases,     // a restored region uses the aliases of its backup
  kAgentIgnoresHoldMax,        // an agent renews a lock beyond the hold_max of its namespace
  kDeleteEndsLockDelay,        // a namespace can be deleted while a lock-delay runs in it
  kTakeResent,                 // an agent sends a take again after its response was lost
  kRefundWithoutPermission,    // a pool without allow_refund accepts refunds
  kClockJumpReopensWindow,     // a clock that steps back into an earlier window starts new counts
  kPartialTake,                // a refused take is paid by those of its pools that have the tokens
  kKeyEvictedAtLimit,          // a pool at its key limit forgets a key to make room for a new one
  kLimitChangeRefills,         // a change of a central pool fills its buckets
  kLocalEvictionUncounted,     // an agent evicts a local bucket that is not full, without counting
  kLateOfferRevivesPool,       // an agent applies a late offer for a pool that it has returned
  kPotRefillsAtFullRate,       // the pot refills at the whole rate, including what is leased
  kPotRefillsDuringBlock,      // the pot refills while a recovery blocks its namespace
  kResizeForgivesDebt,         // a new size of a lease ends the debt of its bucket
  kProclaimSkipsIndex,         // a new value does not reach the index of elections
  kRecordStoredSeparately,     // a stream record is committed after the item that it describes
  kUnchangedItemIsRecorded,    // a write that changes nothing adds a stream record
  kExpiryIsNotRecorded,        // an item that expires adds no stream record
  kSequenceNumberReused,       // after a restart, a stream ignores the numbers that it has used
  kTrimmedRecordsSkipped,      // an iterator passes over trimmed records without an error
  kClosedShardGetsRecords,     // records still go to a shard that was closed
  kIndexKeyLacksAttribute,     // the last attribute of an index's sort key is not in its entries
  kHeldLockStaysUnsorted,      // a lock that is in use does not reach the order of names
  kPackedRequestsGoFirst,      // packed request ids are forgotten before older ones that are not
  kFormerLeaderProclaims,      // a proclamation does not compare the lease ID
  kHandOverDropsValue,         // a candidate that had to wait is elected without its value
  kTrustsFirstEndpoint,        // a node creates a log in the first etcd that responds
  kUncheckedRestorePasses,  // a node that cannot check for a restored etcd assumes there was none
  kStandbyKeepsDemand,      // a standby does not pass an agent's demand on to the leader
  kDroppedWaiterGivesUp,    // a waiter that lost its place fails although it has time left
  kKeepsUnreadyConnection,  // a client stays connected to a node that cannot serve it
  kStaleReleaseFreesLease,  // a former leader's release frees its successor's Lease object
  kFormerHolderRecordsRun,  // a run is recorded with a lease that has ended
  kRunForgottenEarly,       // the record of a run lasts for half of its time
  kMoveSkipsLastRuns,       // a move does not copy what was recorded just before the release
  kMoveKeepsForgottenRun,   // a record that is forgotten during a move stays in the copy
  kPeriodChangesOnTheHour,  // a period begins at the moment when schedulers start their jobs
  kExtentsNotSynced,        // a snapshot can become durable before the names of its extents
  kDamagedExtentReused,     // a new snapshot refers to an existing extent without checking it
  kExtentRemovedInUse,      // only the newest snapshot keeps its extents from being removed
  kKeepsPermit,             // founding a cluster does not use up the permit
  kSilenceIsEmpty,          // a machine that does not respond counts as empty for founding
  kReusesMemberId,          // a wiped machine starts as the etcd member that it was before
  kJoinsFromAnyAddress,     // an empty machine joins without checking that its address is its own
  kIgnoresRecovery,         // a machine keeps serving a cluster that a recovery has replaced
  kRemovalIgnoresQuorum,    // a healthy member is removed although the others lack a quorum
  kDefragmentsBesideFault,  // a member is defragmented while another one is down
  kReaderOvertakesWriter,   // a new shared request that fits is granted ahead of attached waiters
  kQueueStallsWhenHeadLeaves,  // the waiters behind one that gives up are not served
  kSlotReusedDuringDelay,      // a shared hold that expires frees its slot before its lock-delay
  kReaderFenceIsOwnToken,      // every shared hold starts a generation of its own
  kIgnoresOtherLimits,         // a shared request is compared only with its own limit
  kRestoredReaderRenews,       // a recovery leaves the restored shared holds renewable
  kRestoreKeepsGeneration,     // a grant after a recovery joins the restored generation
  kAgentDropsShare,            // an agent sends a shared request on as an exclusive one
  kPlanForgetsUsage,           // a key starts a new count when it gets a plan
  kPlanRemovalForgetsUsage,    // a key starts a new count when it loses its plan
  kOverrideIsStored,           // the limit of one request stays in force for its pool
  kOverageNotCounted,          // a pool in shadow mode stops counting at the limit
  kPreviousKeysTakeRoom,       // the keys of the previous window count against the key limit
  kShareIgnored,               // a namespace creates on-demand pools beyond its share
  kLateRefundCreditsNow,       // a refund that names an earlier window credits the current one
  kTurnNotReserved,            // a request is given a turn, but its bucket does not pay
  kTurnPaidEarly,              // each bucket of a group pays as of its own turn, not the group's
  kLeaderKeepsNoCopy,          // the leader stores no snapshots, and trims behind the standbys'
  kTrimsBehindTwoCopies,       // two snapshots are enough for a trim, whatever the cluster's size
  kTrimIgnoresNewNode,         // a delayed trim still applies after another node has registered
  kBelievesDamagedMember,      // a value with a wrong checksum is not read from another member
  kPromotesWithoutCopy,        // a learner becomes a voter before its machine has the state
  kRemovalIgnoresCopies,       // a member is removed although too few others have the state
  kCloneRunsMember,            // a voter runs although another machine is at its address
  kMoveRemovesFirst,           // a healthy member leaves before its successor votes
  kMarkerIgnoresVolumes,       // a marker lets any empty volumes found a cluster
  kPermitIgnoresVolumes,       // a late permit founds a cluster on other volumes
  kStopsWithoutNotice,         // a machine stops without first telling the others that it will
  kRevocationForgotten,        // a repeated declaration brings a revoked token back
  kLeaderTrustsStandby,  // the leader takes requests from a node whose identities are outdated
  kReconnectStorm,       // all clients use one node, and discard their connections on any failure
  kOutageShiftsPeriod,   // a call belongs to the period in which the service first responds
  kCalendarDayInUtc,     // a calendar period ignores its time zone
  kTakeoverUsesNextPeriod,     // the check under the lock asks about the current period
  kCallerOutwaitsRecord,       // a periodic caller waits for ever
  kPeriodsOverlap,             // a key's new period ignores the dates of its closed ones
  kPlanChangeMovesUsage,       // a new first day gives other dates to a period that has usage
  kShortPeriodNotProrated,     // the short period before a new first day has the whole limit
  kRefundChangesClosedPeriod,  // a late refund lowers the usage of a closed period
  kDowngradeKeepsDebt,         // a smaller token bucket owes all that a larger one has spent
  kTurnsFillMaxDebt,           // reserved turns leave no room for a charge
  kNeverReturns,               // a displaced holder stays on the node to which it has moved
  kLateCountIgnoresSales,      // a count does not subtract the sales since it arrived
  kLateCountIgnoresDelivery,   // a late count overwrites a receipt that came after it
  kLateReceiptIgnoresCount,    // late units are added although a count has included them
  kExpiryIgnoresClaims,        // an expiry overtakes a stored confirmation
  kCartRequestsOvertake,       // a request for a reservation overtakes an accepted one
  kEventLacksKeyHash,          // nothing in an event stays the same when its order is repeated
  kSoldOutFromMemory,          // an item that was sold out is refused without a look at its stock
  kChainNamesUnfinished,       // an event follows an operation whose outcome is unknown
  kFloorFromOperatorOnly,      // a restore takes the token floor that the operator has typed
  kRisesAboveDownNode,         // the feature level rises without regard to nodes that are down
  kQuorumYieldsToRecovery,     // A quorum yields to a recovery that did not know of it.
  kRegionsFromFolder,          // A command takes the list of regions from its folder.
  kSyncTrustsSource,           // `identity sync` copies from a source that is behind.
  kCopyOmitsRevocations,       // A new region does not learn which tokens were revoked.
  kIgnoresClaim,               // A command changes a cluster that another one is changing.
  kNewCaOutlastsDeparture,     // A machine that leaves during `replace-ca` keeps its new key.
  kFoundsListedRegion,         // Only the folder says whether a region has run before.
};

#ifdef HOLDFAST_PLANTED_BUGS
Bug& PlantedBugInThread();
inline bool Planted(Bug bug) {
  return PlantedBugInThread() == bug;
}

// What kPolicyFromNode lets the state depend on: a number of the node that runs in this thread.
int& PlantedNode();

// Plants one bug in the calling thread for the life of this object.
class PlantBug {
 public:
  explicit PlantBug(Bug bug) : previous_(PlantedBugInThread()) { PlantedBugInThread() = bug; }
  ~PlantBug() { PlantedBugInThread() = previous_; }
  PlantBug(const PlantBug&) = delete;
  PlantBug& operator=(const PlantBug&) = delete;

 private:
  Bug previous_;
};
#else
constexpr bool Planted(Bug) {
  return false;
}
#endif

}  // namespace holdfast
