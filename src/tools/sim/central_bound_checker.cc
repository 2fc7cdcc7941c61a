// Adds up the takes and the credits of every interval that ends with a new take.
#include "tools/sim/central_bound_checker.h"

#include <algorithm>
#include <utility>

namespace holdfast::sim {

MilliTokens CentralBoundChecker::Rate() const {
  const bool refills = spec_.window == core::WindowKind::kNone && spec_.period > 0;
  return refills ? (spec_.tokens + spec_.period - 1) / spec_.period : 0;
}

void CentralBoundChecker::OnDefinition(BootTime now, const core::LimitSpec& spec) {
  if (spec != spec_) {
    credits_.push_back({.at = now, .rate = Rate(), .capacity = spec_.Capacity()});
    spec_ = spec;
  }
}

void CentralBoundChecker::OnDecided(BootTime now, const check::LimitSetModel::Group& group,
                                    std::size_t index) {
  const core::TakeLine& line = group.lines[index];
  const core::TakeResult& result = group.results[index];
  OnDefinition(now, result.spec);
  if (spec_.window != core::WindowKind::kNone) {
    // The counts also end if nothing was spent for a whole window, whatever the clock shows.
    const std::chrono::seconds window = check::WindowEnd(spec_, group.wall);
    if (std::exchange(window_, window) < window ||
        group.now - spent_at_ >= check::ShortestWindow(spec_)) {
      OnBucketsForgotten(now);
    }
  }
  if (!result.admitted || result.verdict != core::TakeVerdict::kOk) {
    return;
  }
  if (spec_.allow_refund && line.action == core::TakeAction::kRefund) {
    credits_.push_back({.at = now, .key = line.key, .refund = line.cost});
  } else if (spec_.allow_refund && line.action == core::TakeAction::kReset) {
    credits_.push_back({.at = now, .key = line.key, .fills = true});
  } else if (line.cost > 0 &&
             std::all_of(group.lines.begin(), group.lines.end(), [](const core::TakeLine& other) {
               return other.action == core::TakeAction::kTake;
             })) {
    spent_at_ = group.now;
  }
}

bool CentralBoundChecker::Admit(const std::string& key, MilliTokens cost, BootTime requested,
                                BootTime now) {
  std::multimap<BootTime, MilliTokens>& admitted = admitted_[key];
  admitted.emplace(requested, cost);
  MilliTokens taken = 0;
  MilliTokens rate = Rate();
  MilliTokens capacity = spec_.Capacity();
  MilliTokens refunds = 0;
  std::uint64_t fills = 1;
  auto credit = credits_.rbegin();
  for (auto take = admitted.rbegin(); take != admitted.rend(); ++take) {
    for (; credit != credits_.rend() && credit->at >= take->first; ++credit) {
      if (!credit->key.has_value() || credit->key == key) {
        rate = std::max(rate, credit->rate);
        capacity = std::max(capacity, credit->capacity);
        refunds += credit->refund;
        fills += credit->fills ? 1 : 0;
      }
    }
    taken += take->second;
    // The clock of a simulated leader runs up to 1 % fast.
    const auto millis = static_cast<std::uint64_t>((now - take->first) / Millis(1)) + 1;
    if (taken > rate * millis * 101 / 100'000 + 1 + fills * capacity + refunds) {
      return false;
    }
  }
  return true;
}

}  // namespace holdfast::sim
