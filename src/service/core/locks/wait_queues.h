// The waiters of all locks, each in the queue of its resource, with their timers.
//
// A queue is in log order, and exists only while it has a waiter. This class never decides who gets
// a lock, and responds to nobody. After a call that may change the first attached waiter, the
// caller must hand the lock over.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "absl/container/btree_map.h"
#include "common/base/archive.h"
#include "service/core/context.h"
#include "service/core/locks/resources.h"
#include "service/core/requests/requests.h"
#include "service/core/sessions/sessions.h"

namespace holdfast::core {

class WaitQueues {
 public:
  // The arguments must outlive this object.
  WaitQueues(Namespaces& namespaces, Sessions& sessions, Requests& requests, Resources& resources)
      : namespaces_(namespaces), sessions_(sessions), requests_(requests), resources_(resources) {}

  const Waiter& operator[](Slot waiter) const { return waiters_[waiter]; }
  std::size_t size() const { return waiters_.size(); }
  // All waiters. Their IDs rise, so the first has waited longest.
  const absl::btree_map<WaiterId, Slot>& by_id() const { return by_id_; }
  // The resources that have a queue. It is not stored in snapshots.
  const absl::btree_map<QueueRank, Slot>& by_rank() const { return by_rank_; }
  WaiterId last_id() const { return last_id_; }

  // These return a waiter of the resource, or kNoSlot.
  static Slot FirstAttached(const Resource& resource) {
    const WaitQueue* queue = resource.queue.get();
    return queue == nullptr || queue->attached.empty() ? kNoSlot : queue->attached.begin()->second;
  }
  Slot FindOfSession(Slot resource, Slot session) const;

  // Gives an attached waiter its ID, and puts it at the end of its resource's queue.
  const Waiter& Add(Context& context, Waiter waiter);
  // Frees the slot of the waiter. The caller has resolved its request.
  void Remove(Context& context, Slot slot);
  // Connects the waiter to a new request, whether or not it was attached to an older one.
  void Attach(Context& context, Slot slot);
  // The waiter keeps its place for the policy's detach_grace, but is passed over. It does nothing
  // if the waiter is detached already.
  void Detach(Context& context, Slot slot);

  // Notes that the hand-over to this resource's attached waiters is to continue in a later batch.
  void Postpone(Slot resource);
  // It does nothing if the hand-over is not postponed.
  void Resume(Resource& resource);
  // Returns the resource whose hand-over was postponed at the oldest waiter, or kNoSlot.
  Slot FirstPostponed() const { return postponed_.empty() ? kNoSlot : postponed_.begin()->second; }

  void Emit(Context& context, const Waiter& waiter, EventKind kind, Cause cause) const;
  WaiterView View(const Waiter& waiter, Timestamp as_of) const;

  // These write and read the queue of one resource. Its holds must have been loaded.
  void Save(const Resource& resource, ArchiveWriter& out) const;
  void Load(Slot resource, ArchiveReader& reader, Timers& timers);
  void RestoreLastId(WaiterId id) { last_id_ = id; }
  // Appends a loaded waiter to the waits of its session. Returns false if the waiter is unknown, is
  // on another session, or is in the list already.
  bool LinkToSession(WaiterId id, Slot session);
  // Returns the first thing that is wrong, or an empty string. `all` has every resource. Slow.
  std::string FindInconsistency(const std::vector<Slot>& all, const Timers& timers) const;

 private:
  // Puts a waiter at the end of its queue, counts it, and starts its timers.
  void Register(Timers& timers, Slot slot);
  void UpdateRank(Slot resource);
  std::string CheckQueue(const Resource& resource, const Timers& timers) const;

  Namespaces& namespaces_;
  Sessions& sessions_;
  Requests& requests_;
  Resources& resources_;
  Slab<Waiter> waiters_;
  absl::btree_map<WaiterId, Slot> by_id_;
  absl::btree_map<QueueRank, Slot> by_rank_;
  absl::btree_map<WaiterId, Slot> postponed_;  // Resources by WaitQueue::postponed_at.
  WaiterId last_id_ = 0;
};

}  // namespace holdfast::core
