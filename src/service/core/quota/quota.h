// The coordinator's book of quotas: pools, what of them is leased to which agent, and the tokens
// that are with nobody. It proves conservation (I11): rates that count add up to at most R, bursts
// and reserves to at most B, and no command makes a token. Who should have how much is decided
// elsewhere; here it is cut to what is free.
//
// quota.cc has pools and offers, agents.cc the agents' side and what ends, snapshot.cc saves, loads
// and checks. Not thread-safe; driven by Machine.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/container/btree_set.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/quota/messages.h"
#include "service/core/recovery/recovery.h"
#include "service/core/slab.h"

namespace holdfast::core {

class Quota final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = QuotaMessages::kFirstLevel;

  Quota(Namespaces& namespaces, Recovery& recovery)
      : namespaces_(namespaces), recovery_(recovery) {}

  PoolSet Run(Context& context, const Origin& from, const SetPool& command);
  PoolDropped Run(Context& context, const Origin& from, const DropPool& command);
  QuotaOffered Run(Context& context, const Origin& from, const OfferQuota& command);
  // Valid if the agent had not ended at the previous batch.
  Outcome Run(Context& context, const Origin& from, const RenewQuota& command);
  Done Run(Context& context, const Origin& from, const LeaveQuota& command);
  // A promotion would forget what is leased (I11), so a namespace of a domain has no pools.
  Status Admit(NamespaceId id, const SetPool& command) const;
  // The id of an agent belongs to the principal that has renewed under it.
  Status Admit(const Look& look, const std::string& principal, const RenewQuota& command) const;
  Status Admit(const Look& look, const std::string& principal, const LeaveQuota& command) const;

  PoolView Answer(const Look& look, const DescribePool& query) const;
  PoolsView Answer(const Look& look, const ListPools& query) const;
  Duration TimeLeft(const Look& look, const RenewQuota& command) const;

  void OnEpochStart(Context& context) override;
  void AddPromises(Promises& promises) const override;
  // Empties the pots, and makes every agent start again from nothing: it may have other sizes than
  // this state knows. What it was leased counts until its last renewal has run out.
  void OnRecovery(Context& context) override;
  bool OnTimer(Context& context, const Timer& timer) override;
  // Frees what ended agents had.
  void Drain(Context& context) override;
  bool HasToDrain() const override { return !ended_.empty(); }

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  // The owners of the agents' ids, which a snapshot has from kStrictRulesLevel on.
  void SaveOwners(Saver& saver) const;
  void LoadOwners(ArchiveReader& reader);
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  static constexpr auto kAgentTimer = PartKind<TimerKind>(QuotaMessages::kPart, 0);

  // Numbers are of the log; whatever has an order has theirs, never that of slots.
  struct Lease {
    Slot agent = kNoSlot;
    std::uint64_t epoch = 0;  // of the last offer
    QuotaLease size;          // as last acknowledged
    std::optional<QuotaLease> offered;
    MilliTokens credit = 0;  // of the offer
  };
  struct Pool {
    std::uint64_t number = 0;
    NamespaceId name_space = 0;
    std::string name;
    PoolSpec spec;
    bool dropped = false;
    MilliTokens pot = 0;
    QuotaLease counted;  // of all leases: the larger of acknowledged and offered (Q3)
    std::vector<Lease> leases;
  };
  struct Agent {
    std::uint64_t number = 0;
    NamespaceId name_space = 0;
    std::string id;
    std::string region;
    // The principal of its last renewal. Only admission may use it: no snapshot has it, so nodes
    // can differ.
    std::string last_principal;
    std::string owner;  // The same as replicated state, from kStrictRulesLevel on.
    std::uint64_t start = 0;
    Duration length{};         // of its leases: the shortest that its pools ask for; 0: no pool yet
    Timestamp counts_until{};  // Q2
    Timestamp timer_at{};      // may be earlier
    bool ended = false;        // its leases are being freed, or are
    bool reserves_end = false;   // and its reserves
    std::uint64_t freed_to = 0;  // the last pool, by number, that was looked at for that
    absl::btree_map<std::uint64_t, Slot> pools;  // of its leases, by number
    absl::btree_set<std::uint64_t> open;         // numbers of pools whose offer waits for a receipt
  };
  using Key = std::pair<NamespaceId, std::string>;

  static QuotaLease Counted(const Lease& lease);
  // Of the bursts and reserves together.
  static MilliTokens BurstOf(const PoolSpec& spec);
  static QuotaSize Free(const Pool& pool);
  static QuotaSize InForce(const Pool& pool);

  Slot FindPool(NamespaceId id, const std::string& name) const;
  Status CheckLocal(NamespaceId id) const;
  Status CheckOwner(NamespaceId id, const std::string& principal, const std::string& agent) const;
  bool IsBlocked(const Context& context, NamespaceId id) const;
  Slot FindAgent(NamespaceId id, const std::string& name) const;
  Lease* FindLease(Pool& pool, Slot agent) const;

  // Everything that changes a lease goes through this: it keeps the sums and the pot.
  void Resize(Pool& pool, Lease& lease, const QuotaLease& size,
              const std::optional<QuotaLease>& offered);
  void AddTokens(Pool& pool, MilliTokens tokens);
  void Offer(Slot pool, Slot agent, const QuotaLease& lease, MilliTokens credit);
  QuotaOffer OfferOf(const Pool& pool, const Lease& lease) const;
  // The wish, with its growth cut to what is free.
  static QuotaLease Affordable(const Pool& pool, const QuotaLease& now, const QuotaWish& wish,
                               bool may_grow);
  void RemoveLease(Slot pool, Slot agent);

  void StartAnew(Context& context, Slot agent, const RenewQuota& command);
  void Acknowledge(Slot agent, const QuotaReceipt& receipt);
  void Extend(Context& context, Slot agent);
  void SetTimer(Timers& timers, Slot agent, Timestamp at);
  // False if there is nothing left to free.
  bool FreeOne(Context& context, Slot agent);
  void Forget(Context& context, Slot agent);
  void TellFreed(Context& context, const Pool& pool, const Agent& agent) const;
  PoolView View(const Look& look, const Pool& pool) const;

  void LoadPool(ArchiveReader& reader);
  void LoadLease(ArchiveReader& reader, Slot pool);
  void LoadAgent(ArchiveReader& reader, Timers& timers);
  std::string FindInconsistency(const Pool& pool) const;

  Namespaces& namespaces_;
  Recovery& recovery_;
  Slab<Pool> pools_;
  absl::btree_map<Key, Slot> pool_by_name_;
  Slab<Agent> agents_;
  absl::btree_map<Key, Slot> agent_by_id_;
  absl::btree_map<std::uint64_t, Slot> agent_by_number_;
  absl::btree_set<std::uint64_t> ended_;  // agents with something to free
  std::uint64_t last_pool_ = 0;
  std::uint64_t last_agent_ = 0;
  std::uint64_t last_epoch_ = 0;  // of all offers: an agent takes only a higher one
};

}  // namespace holdfast::core
