// The replicated state of global quota: the pools, what each agent has leased from them, and the
// tokens that no agent holds (the "pot"). A pool has a rate R and a burst B that several regions
// share.
//
// This class enforces the conservation invariant (I11): the leased rates add up to at most R, the
// leased bursts and reserves to at most B, and tokens appear only at the rate R. It does not decide
// who should get how much. The coordinator (service/quota) proposes sizes, and this class limits
// them to what is free.
//
//   quota.cc              pools, and creating offers
//   acknowledge_offer.cc  acknowledging offers, and the accounting of leases and the pot
//   agents.cc             renewal, expiry and departure of agents
//   snapshot.cc           saving, loading and the consistency check
//
// The class is not thread-safe. Machine drives it.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "service/core/central/central_pools.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/quota/messages.h"
#include "service/core/recovery/recovery.h"
#include "service/core/slab.h"

namespace holdfast::core {

class Quota final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = QuotaMessages::kFirstLevel;

  // A name cannot be both a leased pool and one of `central_pools`.
  Quota(Namespaces& namespaces, Recovery& recovery, const CentralPools& central_pools)
      : namespaces_(namespaces), recovery_(recovery), central_pools_(central_pools) {}

  // Returns whether a leased pool has this name. A dropped one counts until its last lease ends.
  bool HasPool(NamespaceId id, const std::string& name) const {
    return FindPool(id, name) != kNoSlot;
  }
  // Fails if the namespace belongs to a domain.
  Status CheckLocal(NamespaceId id) const;

  // Each Run applies one journaled command. messages.h describes the commands.
  PoolSet Run(Context& context, const Origin& from, const SetPool& command);
  PoolDropped Run(Context& context, const Origin& from, const DropPool& command);
  QuotaOffered Run(Context& context, const Origin& from, const OfferQuota& command);
  // A renewal succeeds if the agent's leases had not expired at the time of the previous batch.
  Outcome Run(Context& context, const Origin& from, const RenewQuota& command);
  Done Run(Context& context, const Origin& from, const LeaveQuota& command);
  // Rejects pools in a namespace that belongs to a domain. When another region takes over a domain,
  // it would not know what is leased, and the pool could exceed its limit (I11).
  Status Admit(NamespaceId id, const SetPool& command) const;
  // Rejects a request if another principal has renewed under the same agent id.
  Status Admit(const Look& look, const std::string& principal, const RenewQuota& command) const;
  Status Admit(const Look& look, const std::string& principal, const LeaveQuota& command) const;

  PoolView Answer(const Look& look, const DescribePool& query) const;
  PoolUsageView Answer(const Look& look, const ReadPoolUsage& query) const;
  PoolsView Answer(const Look& look, const ListPools& query) const;
  // Returns how long this renewal can wait before the agent's leases expire.
  Duration TimeLeft(const Look& look, const RenewQuota& command) const;

  void OnEpochStart(Context& context) override;
  void AddPromises(Promises& promises) const override;
  // Adds only what the pools allow now, without looking at their leases.
  void AddPromisesOfSpecs(Promises& promises) const;
  // Empties the pots and makes every agent restart with leases of size 0, since an agent may hold
  // other sizes than the restored state knows. Its old leases stay counted until its last renewal
  // expires.
  void OnRecovery(Context& context) override;
  bool OnTimer(Context& context, const Timer& timer) override;
  // Frees the leases of agents that have expired or left, within the budget of the batch. It also
  // starts the refill of the pots, once the feature level allows that.
  void Drain(Context& context) override;
  bool HasToDrain() const override { return !agents_to_free_.empty(); }

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  // These save and load what snapshots include from kStrictRulesLevel on: the owners of agent ids,
  // and how far each pot has been refilled.
  void SaveOwners(Saver& saver) const;
  void LoadOwners(ArchiveReader& reader);
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  static constexpr auto kAgentTimer = PartKind<TimerKind>(QuotaMessages::kPart, 0);

  // Pools and agents get a `number` in log order. Anything that must be ordered uses these numbers,
  // because slots can differ between nodes.
  //
  // A Lease is one agent's share of one pool.
  struct Lease {
    Slot agent = kNoSlot;
    std::uint64_t epoch = 0;  // Identifies the latest offer.
    QuotaLease acknowledged;  // The size that the agent acknowledged last.
    // The size of the pending offer, which the agent has not acknowledged yet.
    std::optional<QuotaLease> offered;
    MilliTokens credit = 0;  // The tokens that come with the pending offer.
  };
  struct Pool {
    std::uint64_t number = 0;
    NamespaceId name_space = 0;
    std::string name;
    PoolSpec spec;
    bool dropped = false;
    // The tokens that no agent holds.
    MilliTokens pot = 0;
    // The pot has been refilled up to this time. During a recovery's block it is the block's end.
    Timestamp refilled_to{};
    std::uint64_t refill_carry = 0;  // What rounding has left of the refill, in 10^-12 MilliTokens.
    QuotaLease counted;              // The sum of CountedSize() over all leases.
    std::vector<Lease> leases;
  };
  struct Agent {
    std::uint64_t number = 0;
    NamespaceId name_space = 0;
    std::string id;
    std::string region;
    // The principal of the last renewal. Only admission may use it, because snapshots omit it and
    // so nodes can disagree.
    std::string last_principal;
    std::string owner;  // The replicated copy of that principal, from kStrictRulesLevel on.
    // The number of the agent's current incarnation.
    std::uint64_t start = 0;
    // The lease duration: the shortest that any of its pools specifies, or 0 before the first
    // offer.
    Duration lease_duration{};
    // When the leases expire, including the margin for clock drift (Q2).
    Timestamp expires_at{};
    // When the agent's timer fires. This may be earlier than `expires_at`.
    Timestamp timer_at{};
    // The agent has expired or left. Its leases are free or are being freed.
    bool ended = false;
    bool reserves_ended = false;  // Its reserves are freed too.
    // The number of the last pool that FreeNextLease() has handled.
    std::uint64_t freed_to = 0;
    // The pools in which the agent has a lease, by pool number.
    absl::btree_map<std::uint64_t, Slot> pools;
    // The numbers of the pools that have a pending offer for the agent.
    absl::btree_set<std::uint64_t> pending_offers;
  };
  struct Pot {
    MilliTokens tokens = 0;
    std::uint64_t carry = 0;
  };
  using Key = std::pair<NamespaceId, std::string>;

  // Returns what a lease occupies: the larger of its acknowledged and its offered size (Q3).
  static QuotaLease CountedSize(const Lease& lease);
  // Returns the limit for all bursts and reserves together.
  static MilliTokens BurstLimit(const PoolSpec& spec);
  static QuotaSize FreeCapacity(const Pool& pool);
  // Returns the pool's limit, or what is leased if that is still more.
  static QuotaSize EffectiveLimit(const Pool& pool);

  Slot FindPool(NamespaceId id, const std::string& name) const;
  Status CheckOwner(NamespaceId id, const std::string& principal, const std::string& agent) const;
  static void AddPromise(const Pool& pool, Duration lease_duration, Promises& promises);
  // Returns whether a recent recovery forbids leases in this namespace to grow.
  bool IsBlocked(const Context& context, NamespaceId id) const;
  Slot FindAgent(NamespaceId id, const std::string& name) const;
  Lease* FindLease(Pool& pool, Slot agent) const;

  // Every change of a lease goes through this method, which keeps the pool's sums and pot correct.
  void UpdateLease(Pool& pool, Lease& lease, const QuotaLease& acknowledged,
                   const std::optional<QuotaLease>& offered);
  void AddToPot(Pool& pool, MilliTokens tokens);
  // Returns the pot with its refill up to `now` (Q5).
  Pot PotAt(const Pool& pool, Timestamp now) const;
  // Brings the pot up to date. Call it before anything changes a pool's limit, leases or pot.
  void RefillPot(Pool& pool, Timestamp now);
  // Lets the pot refill from now on, or from the end of its namespace's block.
  void StartRefill(Pool& pool, Timestamp now);
  void CreateOffer(Slot pool, Slot agent, const QuotaLease& lease, MilliTokens credit);
  QuotaOffer PendingOffer(const Pool& pool, const Lease& lease) const;
  // Returns the target with its growth limited to what is free.
  static QuotaLease LimitToFreeCapacity(const Pool& pool, const QuotaLease& current,
                                        const QuotaTarget& target, bool may_grow);
  void RemoveLease(Slot pool, Slot agent);

  void BeginIncarnation(Context& context, Slot agent, const RenewQuota& command);
  void AcknowledgeOffer(Slot agent_slot, const QuotaReceipt& receipt, Timestamp now);
  void ExtendLeases(Context& context, Slot agent);
  void SetTimer(Timers& timers, Slot agent, Timestamp at);
  // Returns false if the agent has no lease left to free.
  bool FreeNextLease(Context& context, Slot agent);
  void EraseAgent(Context& context, Slot agent);
  void EmitFreedEvent(Context& context, const Pool& pool, const Agent& agent) const;
  PoolView MakeView(const Look& look, const Pool& pool) const;

  void LoadPool(ArchiveReader& reader);
  void LoadLease(ArchiveReader& reader, Slot pool);
  void LoadAgent(ArchiveReader& reader, Timers& timers);
  std::string FindInconsistency(const Pool& pool) const;

  Namespaces& namespaces_;
  Recovery& recovery_;
  const CentralPools& central_pools_;
  Slab<Pool> pools_;
  absl::btree_map<Key, Slot> pool_by_name_;
  Slab<Agent> agents_;
  absl::btree_map<Key, Slot> agent_by_id_;
  absl::btree_map<std::uint64_t, Slot> agent_by_number_;
  // The agents whose leases still have to be freed.
  absl::btree_set<std::uint64_t> agents_to_free_;
  bool pots_refill_ = false;  // They do once OldRule::kIdlePoolsNeverRefill has ended.
  std::uint64_t last_pool_ = 0;
  std::uint64_t last_agent_ = 0;
  // Shared by all offers, since an agent applies only rising epochs.
  std::uint64_t last_epoch_ = 0;
};

}  // namespace holdfast::core
