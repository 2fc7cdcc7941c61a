// The connections of a listener whose clients have not authenticated yet. The queue bounds their
// memory in sum, and gives their places to new connections, oldest first. A new client therefore
// never waits until silent ones time out. It does no I/O, and all methods are thread-safe.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <mutex>

#include "common/base/time.h"

namespace holdfast::net {

// It must be owned by a shared_ptr, because its entries keep it alive.
class EvictionQueue : public std::enable_shared_from_this<EvictionQueue> {
 public:
  // A connection keeps its place for at least this long, so that a burst of clients which is larger
  // than the limit does not evict itself.
  static constexpr Duration kGracePeriod = Millis(100);
  // While connections of this size have more than half of the memory, they are evicted first. A few
  // large uploads thus cannot push out all the small requests.
  static constexpr std::size_t kLargeBytes = std::size_t{128} << 10U;

  // The place of one connection. Its owner destroys it when the client has authenticated, or when
  // the connection closes.
  class Entry {
   public:
    ~Entry();
    Entry(const Entry&) = delete;
    Entry& operator=(const Entry&) = delete;

    // Reports the memory of the connection. If the sum is now too large, this evicts connections
    // regardless of their age, and possibly this one.
    void SetBytes(std::size_t bytes);
    // Makes this the last connection to be evicted, without a new grace period.
    void MoveToBack();
    // If this is true, the owner must close the connection without reading any more of it.
    bool is_evicted() const { return is_evicted_; }

   private:
    friend class EvictionQueue;
    Entry(std::shared_ptr<EvictionQueue> queue, BootTime now, std::function<void()> on_evicted);

    const std::shared_ptr<EvictionQueue> queue_;
    const BootTime added_at_;
    const std::function<void()> on_evicted_;
    std::list<Entry*>::iterator position_;
    std::size_t bytes_ = 0;
    std::atomic<bool> is_evicted_ = false;
  };

  struct Counts {
    std::size_t queued = 0;
    // These have been evicted, but their owners have not closed them yet.
    std::size_t evicted = 0;
  };

  explicit EvictionQueue(std::size_t max_bytes) : max_bytes_(max_bytes) {}

  // `on_evicted` runs at most once, on any thread, and never after the entry is destroyed. It must
  // not use the queue.
  std::unique_ptr<Entry> Add(BootTime now, std::size_t bytes, std::function<void()> on_evicted);

  // Returns whether the first connection's grace period is over.
  bool CanEvict(BootTime now) const;
  // Evicts up to `count` connections, and stops at the first one that is in its grace period.
  void Evict(std::size_t count, BootTime now);

  // If this is true, a new connection should replace an old one.
  bool IsNearlyFull() const;
  Counts counts() const;

 private:
  // The caller of these methods holds the mutex.
  bool IsFirstPastGrace(BootTime now) const;
  void Recount(Entry& entry, std::size_t bytes);
  void Remove(Entry& entry);
  void EvictEntry(Entry& entry);
  void EvictUntilWithinLimit();

  const std::size_t max_bytes_;
  mutable std::mutex mutex_;
  std::list<Entry*> entries_;
  std::size_t evicted_ = 0;
  std::size_t bytes_ = 0;
  std::size_t large_bytes_ = 0;  // The part of `bytes_` that belongs to large connections.
};

}  // namespace holdfast::net
