// Counts decisions without ever blocking the thread that serves a request.
#include "client/library/decision_counter.h"

namespace holdfast::client {

using bucket::Verdict;

void DecisionCounter::Count(MilliTokens cost, const bucket::Decision& decision) {
  requests_[static_cast<std::size_t>(decision.verdict)].fetch_add(1, std::memory_order_relaxed);
  if (decision.verdict == Verdict::kPaid) {
    return;
  }
  if (decision.verdict == Verdict::kPaidByReserve) {
    reserve_.fetch_add(cost, std::memory_order_relaxed);
    return;
  }
  if (decision.admitted) {
    let_through_.fetch_add(1, std::memory_order_relaxed);
  }
  // Do not wait for the mutex. Its holder is most likely recording a refusal that is just as
  // recent.
  if (const std::unique_lock lock(mutex_, std::try_to_lock); lock.owns_lock()) {
    last_refusal_ = PoolRefusal{decision.verdict, cost, decision.left, decision.at};
  }
}

DecisionCounter::Counts DecisionCounter::counts() const {
  Counts counts;
  for (std::size_t i = 0; i < kVerdicts; ++i) {
    counts.requests[i] = requests_[i].load(std::memory_order_relaxed);
  }
  counts.let_through = let_through_.load(std::memory_order_relaxed);
  counts.reserve = reserve_.load(std::memory_order_relaxed);
  return counts;
}

std::optional<PoolRefusal> DecisionCounter::last_refusal() const {
  const std::lock_guard lock(mutex_);
  return last_refusal_;
}

}  // namespace holdfast::client
