// Locks and elections: who gets a lock, and what each command does to it. Not thread-safe; driven
// by Machine. docs/reference/semantics.md has the effect and the outcomes of each command.
//
// The state is in Resources, Holds and WaitQueues, which decide nothing. acquire.cc decides
// requests, hand_over.cc moves the queues, changes.cc has the commands of holders and
// administrators, and reads.cc answers queries.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "service/core/context.h"
#include "service/core/locks/holds.h"
#include "service/core/locks/resources.h"
#include "service/core/locks/wait_queues.h"
#include "service/core/namespaces/namespaces.h"
#include "service/core/part.h"
#include "service/core/requests/requests.h"
#include "service/core/sessions/sessions.h"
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
  // Ends what hangs on sessions that are over, and continues the hand-overs that were postponed.
  void Drain(Context& context) override;
  bool HasToDrain() const override { return queues_.FirstPostponed() != kNoSlot; }
  void OnBatchEnd(Context& context) override { context.out.shared_holds = holds_.shared_size(); }
  void AddPromises(Promises& promises) const override;
  // Every waiter leaves. Exclusive leases stay, because one that is renewed in time cannot have had
  // a successor. Shared leases are revoked, because the lost log may have granted others beside
  // them.
  void OnRecovery(Context& context) override;

  ResourceView Answer(const Look& look, const Describe& query) const;
  HoldersView Answer(const Look& look, const ListHolders& query) const;
  ListView Answer(const Look& look, const List& query) const;
  TokenView Answer(const Look& look, const CheckToken& query) const;
  LeaderView Answer(const Look& look, const Leader& query) const;
  Duration TimeLeft(const Look& look, const Renew& command) const;

  // Returns how the lease has ended, or kNone if its holder may still act with it.
  // Only an exclusive lease may, and a shared one counts as never held.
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
    return ListKeys(look, query, resources_.names().InUse());
  }
  // The same for a command, whose page must end at the same resource on every node.
  KeyNamesView ListKeysForCommand(const Look& look, const ScanKeys& query) const {
    return ListKeys(look, query, resources_.names().AllOf(look.name_space));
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
  // For a shared lock it returns the oldest hold, with an owner that names no client.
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

  // For Inspection, which only reads.
  const Resources& resources() const { return resources_; }
  const Holds& holds() const { return holds_; }
  const WaitQueues& queues() const { return queues_; }
  // Returns the state of a lock without its queue and its history.
  ResourceView ViewShort(const EpochFloors& floors, const Resource& resource,
                         Timestamp as_of) const;

  Token last_token() const { return last_token_; }
  bool GrantsBlocked(Timestamp now) const { return !(blocked_until_ < now); }
  Timestamp blocked_until() const { return blocked_until_; }

  void Save(Saver& saver) const override;
  void Load(ArchiveReader& reader, Timers& timers) override;
  // Recounts everything (I1, I2, I9 as far as one state shows them); the first thing that is wrong,
  // or empty.
  std::string FindInconsistency(const Timers& timers, const EpochFloors& floors) const override;

 private:
  // A request for a lock, with what has been looked up for it.
  struct Request {
    const Acquire& command;
    Slot tenant = kNoSlot;
    Slot record = kNoSlot;
    Slot session = kNoSlot;
    Slot resource = kNoSlot;
  };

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

  // hand_over.cc
  //
  // Brings one resource up to now, whether its timers were processed or not. Returns its slot, or
  // kNoSlot if the name has no resource afterwards.
  // Of its shared leases, only the timers and SettleLease end those that are over.
  Slot Settle(Context& context, NamespaceId id, const std::string& name);
  // The same for one lease. Returns it if it is current, and otherwise kNoSlot.
  Slot SettleLease(Context& context, NamespaceId id, const std::string& name,
                   const Id128& lease_id);
  // These end a lease and hand its lock over. After Expire, a lock-delay may come first.
  void Expire(Context& context, Slot lease);
  void EndNow(Context& context, Slot lease, Cause cause);
  // Grants the lock to the waiters whose turn it is, and forgets the resource if it is idle.
  void HandOver(Context& context, Slot slot);
  void GrantOrRefuse(Context& context, Slot waiter);
  // Whether the first attached waiter fits.
  bool CanHandOver(const Resource& resource) const;
  void ContinueHandOvers(Context& context);
  // Begins a lease with the next token, and remembers it under `record`.
  Granted Grant(Context& context, Slot resource, const Claim& claim, Cause cause, Slot record);
  bool BelowHoldLimit(Slot tenant) const;
  // Takes a waiter out of its queue with this response. The caller hands the lock over; Leave does.
  void RemoveWaiter(Context& context, Slot waiter, RefusalCode refusal, Cause cause);
  void Leave(Context& context, Slot waiter, RefusalCode refusal, Cause cause);
  // Removes a waiter whose time is over, whether its timers were processed or not; true if it did.
  bool RemoveIfOver(Context& context, Slot waiter);

  // acquire.cc
  Outcome Decide(Context& context, NamespaceId id, Request request);
  // Returns kAlreadyHeld, kAlreadyWaiting or kNone.
  RefusalCode FindConflictOnSession(const Request& request, bool is_grantable) const;
  Outcome RefuseOrQueue(Context& context, const Request& request);
  Duration TtlOf(const Request& request) const;
  Outcome Repeat(Context& context, NamespaceId id, const Acquire& command, Slot record);
  Outcome RepeatGrant(Context& context, NamespaceId id, const Acquire& command, Slot record);
  Outcome Reattach(Context& context, Slot waiter);
  // Remembers the refusal under `record`, unless that is kNoSlot.
  Refused Refuse(Context& context, RefusalCode code, Slot resource, Slot record);

  // changes.cc. Returns the owner of the first attached waiter that has not given up by `free_at`,
  // if it fits when the holder with this token has left. The token 0 stands for all holders.
  std::string NextOwner(const Resource& resource, Token token, Timestamp free_at) const;

  // reads.cc. Returns null unless the lock has an exclusive lease that is not over.
  const Lease* FindExclusive(const Look& look, const std::string& name) const;
  HoldersView ViewHolders(const Look& look, const Resource& resource, Token after,
                          std::size_t count) const;

  // as_keys.cc. Whether a lease that its holder names by a value, not by its id, may be extended.
  bool MayExtend(const Look& look, const Lease& lease) const;
  KeyNamesView ListKeys(const Look& look, const ScanKeys& query,
                        const ResourcesByName& names) const;

  // domain_support.cc. For about how long a recovery or a domain keeps a namespace from granting so
  // many tokens.
  std::optional<Duration> BarredFor(Timestamp now, NamespaceId id, std::size_t tokens) const;
  std::optional<Refused> WhyBarred(Context& context, NamespaceId id, std::size_t tokens,
                                   Slot record);
  template <typename Act>
  bool Sweep(Context& context, NamespaceId id, std::string& next, const Act& act);

  // snapshot.cc
  Slot LoadResource(ArchiveReader& reader, Timers& timers);
  void LoadSessionLists(ArchiveReader& reader, const std::vector<Slot>& slots);

  Namespaces& namespaces_;
  Sessions& sessions_;
  Requests& requests_;
  const Recovery& recovery_;
  Resources resources_{namespaces_};
  Holds holds_{namespaces_, sessions_, resources_};
  WaitQueues queues_{namespaces_, sessions_, requests_, resources_};
  Token last_token_ = 0;
  Token ceiling_ = 0;  // of the tokens in namespaces of domains (G3)
  Timestamp blocked_until_ = Timestamp::min();
  std::uint64_t policy_changes_seen_ = 0;  // It is compared with Namespaces::policy_changes().
};

}  // namespace holdfast::core
