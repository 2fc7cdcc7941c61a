// Orders the writes of each lock by their fencing tokens.
#include "guard/write_sequencer.h"

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::guard {

std::uint64_t WriteSequencer::HighestToken(const std::string& lock) const {
  const auto stored = stored_.find(lock);
  const auto state = active_.find(lock);
  return std::max(stored == stored_.end() ? 0 : stored->second,
                  state == active_.end() ? 0 : state->second.pending_token);
}

bool WriteSequencer::Submit(WriteId id, const Fence& fence, BootTime now) {
  const std::uint64_t stored = stored_[fence.lock];
  const auto [lock, was_idle] = active_.try_emplace(fence.lock);
  LockState& state = lock->second;
  HF_CHECK(fence.token > 0 && fence.token >= std::max(stored, state.pending_token),
           "the caller refuses stale tokens");
  if (stored == 0 && now < previous_run_drained_at_) {
    new_locks_.insert(fence.lock);
  }
  if (was_idle && !new_locks_.contains(fence.lock)) {
    state.drained_at = previous_run_drained_at_;
  }
  if (fence.token == stored) {
    ++state.running;
    ++running_;
    return true;
  }
  if (std::exchange(state.pending_token, fence.token) < fence.token) {
    decisions_.superseded.insert(decisions_.superseded.end(), state.waiting.begin(),
                                 state.waiting.end());
    state.waiting.clear();
  }
  state.waiting.push_back(id);
  state.contended_since = std::min(state.contended_since, now);
  Reevaluate(lock, now);
  return false;
}

void WriteSequencer::FinishWrite(const std::string& lock, BootTime drained_at, BootTime now) {
  const auto found = active_.find(lock);
  HF_CHECK(found != active_.end() && found->second.running > 0, "only a running write finishes");
  --found->second.running;
  --running_;
  if (!Planted(Bug::kGuardForgetsUnanswered)) {
    found->second.drained_at = std::max(found->second.drained_at, drained_at);
    drained_at_ = std::max(drained_at_, drained_at);
  }
  Reevaluate(found, now);
}

void WriteSequencer::Cancel(WriteId id, const std::string& lock) {
  const auto found = active_.find(lock);
  const std::size_t cancelled = found == active_.end() ? 0 : std::erase(found->second.waiting, id);
  HF_CHECK(cancelled == 1, "only a waiting write is cancelled");
}

void WriteSequencer::OnStored(const Fence& fence, BootTime now) {
  const auto lock = active_.try_emplace(fence.lock).first;
  if (!Planted(Bug::kGuardPassesBeforeStored) && !Planted(Bug::kGuardLetsNewerOvertake)) {
    HF_CHECK(lock->second.storing, "only a requested token is stored");
    HF_CHECK(lock->second.running == 0, "no write with an older token is running");
    HF_CHECK(fence.token > stored_[fence.lock], "stored tokens rise");
  }
  stored_[fence.lock] = std::max(stored_[fence.lock], fence.token);
  lock->second.storing = false;
  Reevaluate(lock, now);
}

void WriteSequencer::Advance(BootTime now) {
  if (now >= previous_run_drained_at_) {
    new_locks_.clear();
  }
  for (auto lock = active_.begin(); lock != active_.end();) {
    Reevaluate(lock++, now);
  }
}

void WriteSequencer::Reevaluate(Locks::iterator lock, BootTime now) {
  LockState& state = lock->second;
  if (state.contended_since == BootTime::max()) {
    HF_CHECK(state.waiting.empty(), "writes wait only for a contended lock");
    // The previous run's drain time need not be kept here, because Submit sets it again.
    if (state.running == 0 &&
        (state.drained_at <= now ||
         (state.drained_at == previous_run_drained_at_ && !new_locks_.contains(lock->first)))) {
      active_.erase(lock);
    }
    return;
  }
  std::uint64_t& stored = stored_[lock->first];
  // A token is stored only after the older writes have drained. So after a restart, a write with
  // the stored token does not have to wait.
  if (stored != state.pending_token && !state.storing && state.drained_at <= now &&
      (state.running == 0 || Planted(Bug::kGuardLetsNewerOvertake))) {
    state.storing = true;
    decisions_.to_store.push_back({state.pending_token, lock->first});
    stored = Planted(Bug::kGuardPassesBeforeStored) ? state.pending_token : stored;
  }
  if (stored == state.pending_token) {
    state.running += state.waiting.size();
    running_ += state.waiting.size();
    decisions_.admitted.insert(decisions_.admitted.end(), state.waiting.begin(),
                               state.waiting.end());
    state.waiting.clear();
    state.contended_since = BootTime::max();
  }
}

BootTime WriteSequencer::ContendedSince(const std::string& lock) const {
  const auto state = active_.find(lock);
  return state == active_.end() ? BootTime::max() : state->second.contended_since;
}

}  // namespace holdfast::guard
