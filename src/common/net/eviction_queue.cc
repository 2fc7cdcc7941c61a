// Keeps the order and the memory of the evictable connections, and chooses which one goes.
#include "common/net/eviction_queue.h"

#include <algorithm>
#include <utility>

namespace holdfast::net {
namespace {

std::size_t BytesIfLarge(std::size_t bytes) {
  return bytes >= EvictionQueue::kLargeBytes ? bytes : 0;
}

}  // namespace

EvictionQueue::Entry::Entry(std::shared_ptr<EvictionQueue> queue, BootTime now,
                            std::function<void()> on_evicted)
    : queue_(std::move(queue)), added_at_(now), on_evicted_(std::move(on_evicted)) {
  const std::scoped_lock lock(queue_->mutex_);
  position_ = queue_->entries_.insert(queue_->entries_.end(), this);
}

EvictionQueue::Entry::~Entry() {
  const std::scoped_lock lock(queue_->mutex_);
  if (is_evicted_) {
    --queue_->evicted_;
  } else {
    queue_->Remove(*this);
  }
}

void EvictionQueue::Entry::SetBytes(std::size_t bytes) {
  const std::scoped_lock lock(queue_->mutex_);
  if (!is_evicted_) {
    queue_->Recount(*this, bytes);
    queue_->EvictUntilWithinLimit();
  }
}

void EvictionQueue::Entry::MoveToBack() {
  const std::scoped_lock lock(queue_->mutex_);
  if (!is_evicted_) {
    queue_->entries_.splice(queue_->entries_.end(), queue_->entries_, position_);
  }
}

std::unique_ptr<EvictionQueue::Entry> EvictionQueue::Add(BootTime now, std::size_t bytes,
                                                         std::function<void()> on_evicted) {
  std::unique_ptr<Entry> entry(new Entry(shared_from_this(), now, std::move(on_evicted)));
  entry->SetBytes(bytes);
  return entry;
}

bool EvictionQueue::CanEvict(BootTime now) const {
  const std::scoped_lock lock(mutex_);
  return IsFirstPastGrace(now);
}

void EvictionQueue::Evict(std::size_t count, BootTime now) {
  const std::scoped_lock lock(mutex_);
  for (; count > 0 && IsFirstPastGrace(now); --count) {
    EvictEntry(*entries_.front());
  }
}

bool EvictionQueue::IsNearlyFull() const {
  const std::scoped_lock lock(mutex_);
  return bytes_ >= max_bytes_ - max_bytes_ / 8;
}

EvictionQueue::Counts EvictionQueue::counts() const {
  const std::scoped_lock lock(mutex_);
  return {.queued = entries_.size(), .evicted = evicted_};
}

bool EvictionQueue::IsFirstPastGrace(BootTime now) const {
  return !entries_.empty() && now - entries_.front()->added_at_ >= kGracePeriod;
}

void EvictionQueue::Recount(Entry& entry, std::size_t bytes) {
  bytes_ += bytes - entry.bytes_;
  large_bytes_ += BytesIfLarge(bytes) - BytesIfLarge(entry.bytes_);
  entry.bytes_ = bytes;
}

void EvictionQueue::Remove(Entry& entry) {
  Recount(entry, 0);
  entries_.erase(entry.position_);
}

void EvictionQueue::EvictEntry(Entry& entry) {
  Remove(entry);
  ++evicted_;
  entry.is_evicted_ = true;
  entry.on_evicted_();
}

void EvictionQueue::EvictUntilWithinLimit() {
  while (bytes_ > max_bytes_) {
    const bool needs_large = large_bytes_ > max_bytes_ / 2;
    EvictEntry(**std::ranges::find_if(entries_, [needs_large](const Entry* entry) {
      return !needs_large || entry->bytes_ >= kLargeBytes;
    }));
  }
}

}  // namespace holdfast::net
