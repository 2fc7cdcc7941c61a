#include "service/engine/admission.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "service/codec/batch_codec.h"

namespace holdfast::engine {
namespace {

bool IsRenewal(const core::Command& command) {
  return core::IsRenewalLane(core::FactsOf(command).lane);
}

// Returns 0 for any command other than a take.
std::size_t TakeLinesOf(const core::Command& command) {
  const auto* take = std::get_if<core::TakeTokens>(&command.body);
  return take == nullptr ? 0 : take->lines.size();
}

}  // namespace

bool LaneRoom::Reserve(const std::string& tenant, std::size_t size) {
  if (!first_tenant_.has_value()) {
    first_tenant_ = tenant;
  }
  is_shared_ = is_shared_ || tenant != *first_tenant_;
  if (used_ + size > limit_) {
    return false;
  }
  // A tenant's first command always fits into its share, however many lines it has.
  std::size_t& own = used_by_[tenant];
  if (is_shared_ && own > 0 && own + size > limit_ / 4) {
    return false;
  }
  own += size;
  used_ += size;
  return true;
}

void LaneRoom::Release(const std::string& tenant, std::size_t size) {
  const auto own = used_by_.find(tenant);
  HF_CHECK(own != used_by_.end() && own->second >= size, "only reserved room is released");
  used_ -= size;
  own->second -= size;
  if (own->second == 0) {
    used_by_.erase(own);
  }
}

bool Admission::Add(QueuedCommand&& queued) {
  const bool is_own = queued.to.front == 0;
  if (const std::size_t lines = TakeLinesOf(queued.command); lines > 0) {
    if (!takes_room_.Reserve(queued.command.principal, lines)) {
      return false;
    }
    takes_.push_back(std::move(queued));
  } else if (IsRenewal(queued.command)) {
    if (!is_own && renewals_.size() >= limits_.renewals_max) {
      return false;
    }
    renewals_.push_back(std::move(queued));
  } else {
    if (!is_own && !others_room_.Reserve(queued.command.principal, 1)) {
      return false;
    }
    others_.push_back(std::move(queued));
    ++in_order_;
  }
  return true;
}

void Admission::MoveFirst(std::deque<QueuedCommand>& lane, std::vector<QueuedCommand>& taken) {
  const QueuedCommand& first = taken.emplace_back(std::move(lane.front()));
  lane.pop_front();
  if (&lane == &takes_) {
    takes_room_.Release(first.command.principal, TakeLinesOf(first.command));
  } else if (&lane == &others_ && first.to.front != 0) {
    others_room_.Release(first.command.principal, 1);
  }
}

std::vector<ReplyTo> Admission::Of(FrontId front) const {
  std::vector<ReplyTo> found;
  for (const std::deque<QueuedCommand>* lane : {&renewals_, &others_, &takes_}) {
    for (const QueuedCommand& queued : *lane) {
      if (queued.to.front == front) {
        found.push_back(queued.to);
      }
    }
  }
  return found;
}

std::vector<QueuedCommand> Admission::TakeAll() {
  std::vector<QueuedCommand> all;
  for (std::deque<QueuedCommand>* lane : {&renewals_, &others_, &takes_}) {
    while (!lane->empty()) {
      MoveFirst(*lane, all);
    }
  }
  return all;
}

std::vector<QueuedCommand> Admission::Take(
    std::size_t commands_max, std::size_t bytes_max,
    const std::function<Duration(const core::Command&)>& time_left) {
  if (renewals_.size() > commands_max) {
    std::vector<std::pair<Duration, QueuedCommand>> urgent;
    urgent.reserve(renewals_.size());
    for (QueuedCommand& queued : renewals_) {
      // One that has none left has no lease to lose: whoever makes up ids goes last.
      const Duration left = time_left(queued.command);
      urgent.emplace_back(left > Duration{} ? left : Duration::max(), std::move(queued));
    }
    std::stable_sort(urgent.begin(), urgent.end(),
                     [](const auto& a, const auto& b) { return a.first < b.first; });
    renewals_.clear();
    for (auto& [left, queued] : urgent) {
      renewals_.push_back(std::move(queued));
    }
  }
  std::vector<QueuedCommand> taken;
  taken.reserve(std::min(size(), commands_max));
  std::size_t bytes = 0;
  std::size_t lines = 0;
  for (std::deque<QueuedCommand>* lane : {&renewals_, &others_, &takes_}) {
    while (!lane->empty() && taken.size() < commands_max && lines < limits_.take_lines_per_batch) {
      bytes += codec::EncodedSizeBound(lane->front().command);
      if (bytes > bytes_max && !taken.empty()) {
        return taken;
      }
      lines += TakeLinesOf(lane->front().command);
      MoveFirst(*lane, taken);
    }
  }
  return taken;
}

}  // namespace holdfast::engine
