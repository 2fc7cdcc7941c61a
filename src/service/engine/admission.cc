#include "service/engine/admission.h"

#include <algorithm>
#include <iterator>
#include <utility>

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

bool Admission::Add(QueuedCommand&& queued) {
  if (const std::size_t lines = TakeLinesOf(queued.command); lines > 0) {
    if (take_lines_ + lines > limits_.take_lines_max) {
      return false;
    }
    take_lines_ += lines;
    takes_.push_back(std::move(queued));
    return true;
  }
  const bool renewal = IsRenewal(queued.command);
  std::deque<QueuedCommand>& lane = renewal ? renewals_ : others_;
  if (queued.to.front != 0 &&
      lane.size() >= (renewal ? limits_.renewals_max : limits_.others_max)) {
    return false;
  }
  lane.push_back(std::move(queued));
  in_order_ += renewal ? 0 : 1;
  return true;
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
    std::move(lane->begin(), lane->end(), std::back_inserter(all));
    lane->clear();
  }
  take_lines_ = 0;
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
      const std::size_t its_lines = TakeLinesOf(lane->front().command);
      lines += its_lines;
      take_lines_ -= its_lines;
      taken.push_back(std::move(lane->front()));
      lane->pop_front();
    }
  }
  return taken;
}

}  // namespace holdfast::engine
