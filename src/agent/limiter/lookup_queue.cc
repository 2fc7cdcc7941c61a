// Queues lookups in two priorities, and notices when the service stops responding to them.
#include "agent/limiter/lookup_queue.h"

#include <utility>

namespace holdfast::agent {
namespace {

constexpr Duration kTurnedAwayFor = Seconds(30);
// If no lookup has been tried for this long, the service may well be back.
constexpr Duration kSilenceForgottenAfter = Seconds(1);

}  // namespace

bool LookupQueue::Request(const std::string& name, BootTime now) {
  if (pending_.contains(name)) {
    return true;
  }
  turned_away_.EraseExpired(now);
  const bool has_priority =
      repeated_.size() < kQueuedMax && turned_away_.Find(name, now) != nullptr;
  if (!has_priority && ordinary_.size() == kQueuedMax) {
    turned_away_.Put(name, true, now + kTurnedAwayFor);
    return false;
  }
  turned_away_.Erase(name);
  (has_priority ? repeated_ : ordinary_).push_back(name);
  pending_.insert(name);
  return true;
}

std::optional<std::string> LookupQueue::Next(BootTime now) {
  std::deque<std::string>& queue = repeated_.empty() ? ordinary_ : repeated_;
  if (queue.empty() || in_flight_ == kInFlightMax) {
    return std::nullopt;
  }
  silent_since_ = SilentSince(now);
  ++in_flight_;
  std::string name = std::move(queue.front());
  queue.pop_front();
  return name;
}

void LookupQueue::OnDone(const std::string& name, bool has_responded, BootTime now) {
  HF_CHECK(in_flight_ > 0 && pending_.contains(name), "only a lookup that was started can end");
  pending_.erase(name);
  --in_flight_;
  last_done_at_ = now;
  if (has_responded) {
    silent_since_ = in_flight_ > 0 ? std::optional(now) : std::nullopt;
  }
}

BootTime LookupQueue::SilentSince(BootTime now) const {
  const bool is_forgotten = in_flight_ == 0 && now >= last_done_at_ + kSilenceForgottenAfter;
  return is_forgotten ? now : silent_since_.value_or(now);
}

}  // namespace holdfast::agent
