// The leases of all locks, with their timers and the lock-delays that follow them.
//
// A lease is a row, and is named by its slot. This class begins, extends and ends leases, and keeps
// the counts, events and indexes in step. It never decides who gets a lock, and never looks at a
// queue. After a call that ends a lease or a lock-delay, the caller must hand the lock over.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/container/btree_set.h"
#include "service/core/context.h"
#include "service/core/locks/resources.h"
#include "service/core/sessions/sessions.h"

namespace holdfast::core {

// What a lease is begun from: an acquire that is granted at once, or a waiter.
struct Claim {
  Id128 lease_id{};
  Slot tenant = kNoSlot;
  Slot session = kNoSlot;
  Duration ttl{};
  const std::string* owner = nullptr;
  const std::vector<MetadataEntry>* metadata = nullptr;
  const std::string* value = nullptr;
  std::optional<Share> share = {};
  bool provisional = false;
};

struct LeaseEnd {
  Timestamp at{};
  Cause cause = Cause::kNone;
};

class Holds {
 public:
  // The arguments must outlive this object.
  Holds(Namespaces& namespaces, Sessions& sessions, Resources& resources)
      : namespaces_(namespaces), sessions_(sessions), resources_(resources) {}

  [[gnu::always_inline]] const Lease& operator[](Slot lease) const { return leases_[lease]; }
  const Slab<Lease>& slab() const { return leases_; }
  std::size_t size() const { return leases_.size(); }
  std::size_t shared_size() const { return shared_by_id_.size(); }

  // These return a lease of the resource, or kNoSlot. The lease may be past its end.
  Slot Find(Slot resource, const Id128& lease_id) const;
  Slot FindByToken(const Resource& resource, Token token) const;
  Slot FindOfSession(Slot resource, Slot session) const;
  static Slot Oldest(const Resource& resource);
  // Calls `visit` with each lease of the resource whose token is above `after`, the oldest first,
  // until it returns false. It must not begin or end a lease.
  template <typename Visit>
  void ForEachOf(const Resource& resource, Token after, const Visit& visit) const;

  // Whether a hold with this share, or an exclusive one, may begin now (H1, H2, H6). Both a new
  // request and a hand-over are decided by this.
  bool Fits(const Resource& resource, const std::optional<Share>& share) const;
  // The claim must fit, and the token must be new.
  Slot Begin(Context& context, Slot resource, const Claim& claim, Token token, Cause cause);
  // Frees the slot of the lease. With `may_delay`, a lock-delay follows if the cause requires it.
  void End(Context& context, Slot slot, const LeaseEnd& end, bool may_delay);
  // Ends the resource's lock-delays that are over at `at`, and returns whether there were any.
  bool EndDelays(Context& context, Slot slot, Timestamp at);

  // Confirms a provisional lease, and extends one that is not on a session. It must be renewable.
  void Renew(Context& context, Slot slot);
  // Makes a lease without a session end `ttl` from now, even if that is earlier than before.
  void Retime(Context& context, Slot slot, Duration ttl);
  // The lease is renewed no more, and ends when its promise does.
  void Revoke(Context& context, Slot slot, const std::string& reason);
  // Ends the lease at once, without a lock-delay.
  void Break(Context& context, Slot slot, const std::string& reason);
  void Proclaim(Context& context, Slot slot, const std::string& value);
  // Makes the hold limit count from an earlier grant.
  void Backdate(Slot slot, Timestamp granted_at) { leases_[slot].granted_at = granted_at; }
  // Handles the timer of a lease. Returns true if the lease is over, and the caller must end it.
  bool OnTimer(Context& context, Slot slot);

  // Returns when and why the lease ends if nothing renews it.
  LeaseEnd EndOf(const EpochFloors& floors, const Lease& lease) const;
  bool IsOver(const EpochFloors& floors, const Lease& lease, Timestamp at) const {
    return EndOf(floors, lease).at < at || OnEndedSession(lease);
  }
  // Whether its session is marked as over, and its holds have not been drained yet.
  bool OnEndedSession(const Lease& lease) const {
    return lease.session != kNoSlot && sessions_.At(lease.session).ended != Cause::kNone;
  }
  // Returns the end of the lock-delay after this end, unless there is none or it is over at `at`.
  std::optional<Timestamp> DelayAfter(const Lease& lease, const LeaseEnd& end, Timestamp at) const;
  // Returns the end of the resource's last lock-delay that has begun.
  static std::optional<Timestamp> DelayedUntil(const Resource& resource);

  Granted GrantOf(const Context& context, const Lease& lease) const;
  HolderView View(const EpochFloors& floors, const Lease& lease, Timestamp as_of) const;

  // The following indexes are for the searches of operators. They are not stored in snapshots.
  //
  // All leases, linked through Lease::by_age in the order of both their grants and their tokens.
  const SlotList& by_age() const { return by_age_; }
  // The resources whose lease has a value.
  const ResourcesByName& elections() const { return elections_; }
  // The resources that have a lock-delay.
  const absl::btree_set<Slot>& delayed() const { return delayed_; }

 private:
  friend class HoldsSnapshot;

  // Whether its end is not simply that of its session.
  static bool HasOwnEnd(const Lease& lease) {
    return lease.session == kNoSlot || lease.frozen || lease.provisional;
  }
  static Timestamp OwnEnd(const EpochFloors& floors, const Lease& lease) {
    return floors.Effective(lease.deadline, lease.renewed_at, lease.promise);
  }
  // Counts and indexes a lease that is in its resource.
  void Register(Slot slot);
  void Unregister(Slot slot);
  void RegisterDelay(Timers& timers, Slot resource, Timestamp until, Token token);
  void StartTimer(Context& context, Slot slot, Timestamp at);
  void CancelTimer(Context& context, Lease& lease);
  void Freeze(Context& context, Slot slot);
  Event& Emit(Context& context, const Lease& lease, EventKind kind, Cause cause) const;
  // Returns nothing for an exclusive lease.
  std::optional<SharedHold> SharedHoldOf(const Lease& lease) const;

  Namespaces& namespaces_;
  Sessions& sessions_;
  Resources& resources_;
  Slab<Lease> leases_;
  SlotIndex shared_by_id_;  // An exclusive lease is found through its resource instead.
  SlotList by_age_;
  ResourcesByName elections_;
  absl::btree_set<Slot> delayed_;
};

template <typename Visit>
void Holds::ForEachOf(const Resource& resource, Token after, const Visit& visit) const {
  if (resource.lease != kNoSlot && leases_[resource.lease].token > after) {
    visit(resource.lease);
  }
  if (resource.shared != nullptr) {
    const SharedHolds::Holders& holders = resource.shared->current();
    for (auto at = holders.upper_bound(after); at != holders.end(); ++at) {
      if (!visit(at->second.lease)) {
        return;
      }
    }
  }
}

}  // namespace holdfast::core
