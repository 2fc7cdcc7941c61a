#include "guard/write_sequencer.h"

#include "common/base/planted.h"

namespace holdfast::fence {

std::uint64_t Gate::Highest(const std::string& lock) const {
  const auto stored = stored_.find(lock);
  const auto busy = busy_.find(lock);
  return std::max(stored == stored_.end() ? 0 : stored->second,
                  busy == busy_.end() ? 0 : busy->second.next);
}

bool Gate::Enter(Ticket ticket, const Fence& fence, BootTime now) {
  const std::uint64_t stored = stored_[fence.lock];
  const auto [lock, was_idle] = busy_.try_emplace(fence.lock);
  Busy& busy = lock->second;
  if (stored == 0 && now < inherited_until_) {
    unburdened_.insert(fence.lock);
  }
  if (was_idle && !unburdened_.contains(fence.lock)) {
    busy.quiet_at = inherited_until_;
  }
  if (fence.token == stored) {
    ++busy.running;
    ++running_;
    return true;
  }
  if (std::exchange(busy.next, fence.token) < fence.token) {
    decisions_.overtaken.insert(decisions_.overtaken.end(), busy.waiting.begin(),
                                busy.waiting.end());
    busy.waiting.clear();
  }
  busy.waiting.push_back(ticket);
  busy.wanted_since = std::min(busy.wanted_since, now);
  Review(lock, now);
  return false;
}

void Gate::Leave(const std::string& lock, BootTime quiet_at, BootTime now) {
  const auto found = busy_.find(lock);
  --found->second.running;
  --running_;
  if (!Planted(Bug::kGateForgetsSilence)) {
    found->second.quiet_at = std::max(found->second.quiet_at, quiet_at);
    quiet_at_ = std::max(quiet_at_, quiet_at);
  }
  Review(found, now);
}

void Gate::Stored(const Fence& fence, BootTime now) {
  const auto lock = busy_.try_emplace(fence.lock).first;
  stored_[fence.lock] = std::max(stored_[fence.lock], fence.token);
  lock->second.storing = false;
  Review(lock, now);
}

void Gate::Advance(BootTime now) {
  if (now >= inherited_until_) {
    unburdened_.clear();
  }
  for (auto lock = busy_.begin(); lock != busy_.end();) {
    Review(lock++, now);
  }
}

void Gate::Review(Locks::iterator lock, BootTime now) {
  Busy& busy = lock->second;
  if (busy.wanted_since == BootTime::max()) {
    // What it has inherited it gets again when it is used.
    if (busy.running == 0 && (busy.quiet_at <= now || (busy.quiet_at == inherited_until_ &&
                                                       !unburdened_.contains(lock->first)))) {
      busy_.erase(lock);
    }
    return;
  }
  std::uint64_t& stored = stored_[lock->first];
  // Stored only when the older writes are over, so after a restart an equal token need not wait.
  if (stored != busy.next && !busy.storing && busy.quiet_at <= now &&
      (busy.running == 0 || Planted(Bug::kGateLetsNewerOvertake))) {
    busy.storing = true;
    decisions_.to_store.push_back({busy.next, lock->first});
    stored = Planted(Bug::kGatePassesBeforeStored) ? busy.next : stored;
  }
  if (stored == busy.next) {
    busy.running += busy.waiting.size();
    running_ += busy.waiting.size();
    decisions_.passed.insert(decisions_.passed.end(), busy.waiting.begin(), busy.waiting.end());
    busy.waiting.clear();
    busy.wanted_since = BootTime::max();
  }
}

BootTime Gate::WantedSince(const std::string& lock) const {
  const auto busy = busy_.find(lock);
  return busy == busy_.end() ? BootTime::max() : busy->second.wanted_since;
}

}  // namespace holdfast::fence
