// Locks and elections: leases on resources, fair queues of waiters, tokens. Not thread-safe; driven
// by Machine.
//
// Each verb's precondition, effect and outcomes: docs/reference/semantics.md. The files: locks.cc
// begins and ends leases and hands over; acquire.cc takes requests in and out of the queue;
// changes.cc has the verbs of holders and administrators; reads.cc answers queries; snapshot.cc
// saves, loads and checks.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/context.h"
#include "service/core/locks/history.h"
#include "service/core/locks/indexes.h"
#include "service/core/locks/name_order.h"
#include "service/core/locks/resource.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/requests/requests.h"
#include "service/core/sessions/sessions.h"
#include "service/core/slot_index.h"
#include "service/core/view.h"

namespace holdfast::core {

// Returns a refusal that names the limit which was reached, and its value.
Refused RefusalAtLimit(RefusalCode code, const char* limit, std::uint64_t value);

struct Batch;

class Locks final : public Part {
 public:
  static constexpr std::uint32_t kFirstLevel = LockMessages::kFirstLevel;

  Locks(Namespaces& namespaces, Sessions& sessions, Requests& requests, const Recovery& recovery)
      : namespaces_(namespaces), sessions_(sessions), requests_(requests), recovery_(recovery) {}

  Outcome Run(Context& context, const Origin& from, const Acquire& command);
  // Valid if the deadline had not passed at the previous batch.
  Outcome Run(Context& context, const Origin& from, const Renew& command);
  Released Run(Context& context, const Origin& from, const Release& command);
  Cancelled Run(Context& context, const Origin& from, const Cancel& command);
  Broken Run(Context& context, const Origin& from, const Break& command);
  Proclaimed Run(Context& context, const Origin& from, const Proclaim& command);
  Done Run(Context& context, const Origin& from, const Detach& command);
  Done Run(Context& context, const Origin& from, const RecoverState& command);
  Status Admit(NamespaceId id, const Acquire& command) const;

  // Starts to fetch the memory that the batch will need. No result depends on it.
  void Prefetch(const Batch& batch) const;

  // Every waiter is detached.
  void OnEpochStart(Context& context) override;
  bool OnTimer(Context& context, const Timer& timer) override;
  // Ends what hangs on sessions that are over.
  void Drain(Context& context) override;
  void AddPromises(Promises& promises) const override;
  // Every waiter leaves. Leases stay: one that is renewed in time cannot have had a successor.
  void OnRecovery(Context& context) override;

  ResourceView Answer(const Look& look, const Describe& query) const;
  ListView Answer(const Look& look, const List& query) const;
  TokenView Answer(const Look& look, const CheckToken& query) const;
  LeaderView Answer(const Look& look, const Leader& query) const;
  Duration TimeLeft(const Look& look, const Renew& command) const;

  // Returns how the lease has ended, or kNone if its holder may still act with it.
  Cause WhyNotHeld(Context& context, NamespaceId id, const std::string& name,
                   const Id128& lease_id);

  // For the part Keys (as_keys.cc), which has made sure that a change is possible.
  struct Needs {
    std::size_t tokens = 0;
    std::size_t holds = 0;
  };
  KeyState ViewKey(const Look& look, const std::string& name) const;
  KeyState SettleKey(Context& context, NamespaceId id, const std::string& name);
  std::optional<Refused> WhyNotGrant(Context& context, NamespaceId id, Slot tenant,
                                     const Needs& needs);
  void GrantKey(Context& context, Slot tenant, const KeyStep& step, const std::string& owner,
                const Id128& lease_id);
  void RetimeKey(Context& context, NamespaceId id, const KeyStep& step);
  void EndKey(Context& context, NamespaceId id, const std::string& name);
  void BreakKey(Context& context, NamespaceId id, const std::string& name, const char* reason);
  KeyNamesView ListKeys(const Look& look, const ScanKeys& query) const {
    return ListKeys(look, query, names_.InUse());
  }
  // The same for a command, whose page must end at the same resource on every node.
  KeyNamesView ListKeysForCommand(const Look& look, const ScanKeys& query) const {
    return ListKeys(look, query, names_.AllOf(look.name_space));
  }
  Token DrawToken();
  Outcome Allot(Context& context, NamespaceId id, const std::string& name);
  void SaveKeyValues(Saver& saver) const;
  void LoadKeyValues(ArchiveReader& reader);

  // For the part LeaseObjects (for_kubernetes.cc), which also uses the methods for keys.
  struct Hold {
    Token token = 0;
    Id128 lease_id{};
    bool of_kubernetes = false;
    bool may_extend = false;
    std::string principal;
    std::string owner;
    WallTime since{};
    WallTime renewed{};
    Duration ttl{};
  };
  // Returns nothing if the lock is not held, or if its lease is over at the time of `look`.
  std::optional<Hold> ViewHold(const Look& look, const std::string& name) const;
  Token GrantForKubernetes(Context& context, Slot tenant, const WriteLease& command, Duration ttl);
  // The objects cannot tell which leases these are, because those of a domain that has ended are
  // removed before all of its locks are.
  void SaveKubernetesHolds(Saver& saver) const;
  void LoadKubernetesHolds(ArchiveReader& reader);

  // For the part Domains (domain_support.cc). EndAll and RevokeAll go on at the resource `next` as
  // far as the batch may, and say whether they are through.
  void SetCeiling(Token ceiling) { ceiling_ = ceiling; }
  void RaiseTokens(Token floor) { last_token_ = std::max(last_token_, floor); }
  bool EndAll(Context& context, NamespaceId id, std::string& next);
  bool RevokeAll(Context& context, NamespaceId id, const std::string& reason, std::string& next);
  // Of its leases and of those who wait.
  Duration LongestTtlIn(NamespaceId id) const;

  Token last_token() const { return last_token_; }
  bool GrantsBlocked(Timestamp now) const { return !(blocked_until_ < now); }
  Timestamp blocked_until() const { return blocked_until_; }
  std::size_t resources() const { return resources_.size(); }
  std::size_t holds() const { return holds_; }
  std::size_t waiters() const { return waiters_.size(); }

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  // Recounts everything (I1, I2, I9 as far as one state shows them); the first thing that is wrong,
  // or empty.
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  friend class Inspection;  // It only reads.

  // What a lease is begun from: an acquire that is granted at once, or a waiter.
  struct Claim {
    Id128 lease_id{};
    Slot tenant = kNoSlot;
    Slot session = kNoSlot;
    Duration ttl{};
    const std::string* owner = nullptr;
    const std::vector<MetadataEntry>* metadata = nullptr;
    const std::string* value = nullptr;
    bool of_kubernetes = false;
  };
  struct LeaseEnd {
    Timestamp at{};
    Cause cause = Cause::kNone;
  };

  Slot Find(NamespaceId id, std::string_view name) const;
  Slot FindOrAdd(NamespaceId id, const std::string& name);
  void ForgetIfIdle(Slot slot);
  const Policy& PolicyOf(const Resource& resource) const {
    return namespaces_.At(resource.name_space).policy;
  }

  // locks.cc
  LeaseEnd EndOf(const EpochFloors& floors, const Resource& resource) const;
  bool IsOver(const EpochFloors& floors, const Resource& resource, Timestamp at) const {
    return resource.held && (EndOf(floors, resource).at < at || OnEndedSession(*resource.lease));
  }
  // Until when the lock-delay after this end lasts; nothing if there is none, or if it is over at
  // `at`.
  std::optional<Timestamp> DelayAfter(const Resource& resource, const LeaseEnd& end,
                                      Timestamp at) const;
  // Whether its end is not simply that of its session.
  static bool HasOwnEnd(const Lease& lease) {
    return lease.session == kNoSlot || lease.frozen || lease.provisional;
  }
  static Timestamp OwnEnd(const EpochFloors& floors, const Lease& lease) {
    return floors.Effective(lease.deadline, lease.renewed_at, lease.promise);
  }
  // Its holder is told that it is over, while it stays until its session's promise has run out.
  bool OnRecoveredSession(const Lease& lease) const {
    return lease.session != kNoSlot &&
           recovery_.HasEndedSession(sessions_.At(lease.session).number);
  }
  // What is left of the block after a recovery.
  Duration RecoveryBlock(NamespaceId id, Timestamp now) const {
    return recovery_.IsBlocking(now) ? recovery_.Left(namespaces_.At(id).name, now).locks
                                     : Duration{};
  }
  // Marked as over, not drained yet.
  bool OnEndedSession(const Lease& lease) const {
    return lease.session != kNoSlot && sessions_.At(lease.session).ended != Cause::kNone;
  }
  // Brings one resource up to now, whether its timers were processed or not. Gives its slot,
  // kNoSlot if it was idle then and is forgotten.
  Slot Settle(Context& context, Slot slot);
  Granted Begin(Context& context, Slot slot, const Claim& claim, Cause cause);
  void End(Context& context, Slot slot, const LeaseEnd& end);
  void EndAndHandOver(Context& context, Slot slot, const LeaseEnd& end, bool delay);
  void HandOver(Context& context, Slot slot);
  void ClearDelay(Context& context, Slot slot);
  void SetLeaseTimer(Context& context, Slot slot, Timestamp at);
  void CancelLeaseTimer(Context& context, Slot slot);
  void OnLeaseTimer(Context& context, Slot slot);
  void Freeze(Context& context, Slot slot);
  void Note(Context& context, Slot slot, Cause cause, const std::string& reason);
  void Emit(Context& context, const Resource& resource, EventKind kind, Cause cause, Slot tenant,
            const std::string& owner);
  Granted GrantOf(const Context& context, const Resource& resource) const;
  bool BelowHoldLimit(Slot tenant) const;

  // acquire.cc
  Outcome Decide(Context& context, NamespaceId id, const core::Acquire& command, Slot tenant,
                 Slot record);
  Outcome Repeat(Context& context, NamespaceId id, const core::Acquire& command, Slot record);
  Outcome RepeatGrant(Context& context, const Resource& resource, const Record& record) const;
  Outcome Reattach(Context& context, Slot waiter);
  Outcome RefuseOrQueue(Context& context, const core::Acquire& command, Slot resource, Slot tenant,
                        Slot session, Slot record);
  Outcome Enqueue(Context& context, const core::Acquire& command, Slot resource, Slot tenant,
                  Slot session, Slot record);
  // Remembers the refusal under `record`, unless that is kNoSlot.
  Refused Refuse(Context& context, RefusalCode code, Slot resource, Slot record);
  bool IsWaiting(Slot resource, Slot session) const;
  // Takes a waiter out of its queue with this answer. The caller forgets the resource if it is idle
  // then; Leave does.
  void RemoveWaiter(Context& context, Slot waiter, RefusalCode refusal, Cause cause);
  void Leave(Context& context, Slot waiter, RefusalCode refusal, Cause cause);
  // Removes a waiter whose time is over, whether its timers were processed or not; true if it did.
  bool RemoveIfOver(Context& context, Slot waiter);
  void UnlinkWaiter(Context& context, Slot waiter);
  void DetachWaiter(Context& context, Slot waiter);

  // changes.cc
  Cause HowItEnded(const Resource& resource, const Id128& lease_id) const;
  NotRenewed NotCurrent(NamespaceId id, std::string_view name, const Id128& lease_id) const;
  // Returns the owner of the first attached waiter that has not given up by `free_at`.
  std::string NextOwner(const Resource& resource, Timestamp free_at) const;
  // It is renewed no more, and ends when its promise does.
  void Revoke(Context& context, Slot slot, const std::string& reason);

  // as_keys.cc. Whether a lease that its holder names by a value, not by its id, may be extended.
  bool MayExtend(const Look& look, const Resource& resource) const;
  KeyNamesView ListKeys(const Look& look, const ScanKeys& query,
                        const ResourcesByName& names) const;

  // domain_support.cc. For about how long a recovery or a domain keeps a namespace from granting so
  // many tokens.
  std::optional<Duration> BarredFor(Timestamp now, NamespaceId id, std::size_t tokens) const;
  std::optional<Refused> WhyBarred(Context& context, NamespaceId id, std::size_t tokens,
                                   Slot record);
  template <typename Act>
  bool Sweep(Context& context, NamespaceId id, std::string& next, const Act& act);

  // reads.cc
  HolderView ViewHolder(const EpochFloors& floors, const Resource& resource, Timestamp as_of) const;
  WaiterView ViewWaiter(const Waiter& waiter, Timestamp as_of) const;
  ResourceView ViewShort(const EpochFloors& floors, const Resource& resource,
                         Timestamp as_of) const;

  // snapshot.cc
  void SaveResource(ArchiveWriter saver, const Resource& resource) const;
  void SaveWaiters(ArchiveWriter saver, const Resource& resource) const;
  Slot LoadResource(ArchiveReader& reader, Timers& timers);
  void LoadLease(ArchiveReader& reader, Timers& timers, Slot slot);
  void LoadWaiters(ArchiveReader& reader, Timers& timers, Slot slot);
  void LoadHistory(ArchiveReader& reader, const std::vector<Slot>& slots);
  void LoadSessionLists(ArchiveReader& reader, const std::vector<Slot>& slots);
  std::string FindInconsistency(Slot slot, const Timers& timers, const EpochFloors& floors) const;

  Namespaces& namespaces_;
  Sessions& sessions_;
  Requests& requests_;
  const Recovery& recovery_;
  Slab<Resource> resources_;
  SlotIndex index_;  // look-up
  // It is for lists and snapshots, which sort what they need. That changes nothing in the state.
  mutable NameOrder names_{resources_};
  Slab<Waiter> waiters_;
  LockIndexes indexes_{resources_, waiters_};
  absl::btree_map<WaiterId, Slot> waiter_by_id_;
  History history_;
  Token last_token_ = 0;
  Token ceiling_ = 0;  // of the tokens in namespaces of domains (G3)
  WaiterId last_waiter_ = 0;
  std::size_t holds_ = 0;
  Timestamp blocked_until_ = Timestamp::min();
};

}  // namespace holdfast::core
