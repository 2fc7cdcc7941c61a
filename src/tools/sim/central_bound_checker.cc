// Adds up the takes and the credits of every interval that contains a new take.
#include "tools/sim/central_bound_checker.h"

#include <algorithm>
#include <chrono>
#include <utility>

namespace holdfast::sim {
namespace {

// A refund does so if the window that it names can overlap the current one (R12).
bool MayCreditCurrentWindow(const core::TakeLine& line, const core::TakeResult& result) {
  if (!line.window.has_value() || result.window.empty()) {
    return true;
  }
  // A calendar window is at most three days longer than the shortest.
  const bool is_fixed = result.spec.window == core::WindowKind::kFixed;
  const Duration longest = check::ShortestWindow(result.spec) + std::chrono::days(is_fixed ? 0 : 3);
  return *line.window + longest / Seconds(1) > result.window.start &&
         *line.window < result.window.end;
}

}  // namespace

CentralBoundChecker::Size CentralBoundChecker::Size::Of(const core::LimitSpec& spec) {
  const bool refills = spec.window == core::WindowKind::kNone && spec.period > 0;
  return {refills ? (spec.tokens + spec.period - 1) / spec.period : 0, spec.Capacity()};
}

void CentralBoundChecker::Key::Add(const Credit& credit) {
  credits.push_back(credit);
  std::erase_if(takes, [&](const auto& entry) {
    return entry.second.waits && entry.second.latest >= credit.at;
  });
}

void CentralBoundChecker::Key::Resize(BootTime now, Size to) {
  if (to != size) {
    // A downgrade leaves at worst an empty bucket, which a later upgrade then finds less spent
    // (R3).
    const bool is_downgrade =
        to.rate > 0 && (size.rate == 0 || to.rate <= size.rate || to.capacity < size.capacity);
    Add({.at = now, .fills = is_downgrade, .rate = std::exchange(size, to).rate});
  }
}

CentralBoundChecker::Key& CentralBoundChecker::KeyOf(const std::string& key) {
  return keys_.try_emplace(key, Key{Size::Of(spec_)}).first->second;
}

void CentralBoundChecker::OnDefinition(BootTime now, const core::LimitSpec& spec) {
  spec_ = spec;
  for (auto& [name, key] : keys_) {
    key.Resize(now, key.follows_pool ? Size::Of(spec) : key.size);
  }
}

void CentralBoundChecker::OnBucketsForgotten(BootTime now) {
  for (auto& [name, key] : keys_) {
    key.Add({.at = now, .fills = true});
  }
}

void CentralBoundChecker::OnStamp(BootTime now, WallTime stamp) {
  OnClockMoved(now, std::exchange(stamp_, stamp).value_or(stamp), stamp);
}

// A period ends once any leader's clock has shown its end, even without a request (R15).
void CentralBoundChecker::OnBatch(BootTime now, WallTime wall) {
  if (spec_.HasBillingPeriods()) {
    const WallTime highest = std::max(wall, batch_wall_.value_or(wall));
    OnClockMoved(now, std::exchange(batch_wall_, highest).value_or(highest), highest);
  }
}

void CentralBoundChecker::OnClockMoved(BootTime now, WallTime before, WallTime stamp) {
  if (spec_.window == core::WindowKind::kNone) {
    return;
  }
  const auto has_begun = [&](std::uint32_t start_day) {
    return check::WindowAt(spec_, start_day, before).end <
           check::WindowAt(spec_, start_day, stamp).end;
  };
  for (auto& [name, key] : keys_) {
    if (has_begun(0) || std::any_of(key.start_days.begin(), key.start_days.end(), has_begun)) {
      key.Add({.at = now, .fills = true});
    }
  }
}

void CentralBoundChecker::OnPlansSet(BootTime now, const core::SetKeyPlans& command) {
  OnStamp(now, command.stamp);
  for (const core::PlanChange& change : command.changes) {
    const std::optional<core::KeyPlan>& plan = change.plan;
    Key& key = KeyOf(change.key);
    key.follows_pool = !plan.has_value();
    key.Resize(now, Size::Of(plan.has_value() ? core::ApplyPlan(*plan, spec_) : spec_));
    key.start_days.insert(plan.value_or(core::KeyPlan{}).start_day);
  }
}

void CentralBoundChecker::OnDecided(BootTime now, const check::LimitSetModel::Group& group,
                                    std::size_t index) {
  const core::TakeLine& line = group.lines[index];
  const core::TakeResult& result = group.results[index];
  OnDefinition(now, result.pool_spec.value_or(result.spec));
  Key& key = KeyOf(line.key);
  key.follows_pool = !result.pool_spec.has_value();
  key.Resize(now, Size::Of(result.spec));
  OnStamp(now, group.wall);
  // The counts also end if nothing was spent for a whole window, whatever the clock shows.
  if (spec_.window != core::WindowKind::kNone &&
      group.now - spent_at_ >= check::ShortestWindow(spec_)) {
    OnBucketsForgotten(now);
  }
  if (!result.admitted) {
    return;
  }
  if (spec_.allow_refund && line.action == core::TakeAction::kRefund) {
    if (MayCreditCurrentWindow(line, result)) {
      key.Add({.at = now, .refund = line.cost});
    }
  } else if (spec_.allow_refund && line.action == core::TakeAction::kReset) {
    key.Add({.at = now, .fills = true});
  } else if (result.verdict == core::TakeVerdict::kOk && line.cost > 0 && key.start_days.empty() &&
             std::all_of(group.lines.begin(), group.lines.end(), [](const core::TakeLine& other) {
               return other.action == core::TakeAction::kTake;
             })) {
    spent_at_ = group.now;
  }
}

bool CentralBoundChecker::Key::IsWithinBound(BootTime end, Duration longest_wait) const {
  MilliTokens taken = 0;
  Size largest;
  MilliTokens refunds = 0;
  std::uint64_t fills = 1;
  auto credit = credits.rbegin();
  for (auto entry = takes.rbegin(); entry != takes.rend(); ++entry) {
    const auto& [start, take] = *entry;
    if (take.latest > end) {
      continue;
    }
    for (; credit != credits.rend() && credit->at >= start; ++credit) {
      largest.rate = std::max(largest.rate, credit->rate);
      refunds += credit->refund;
      fills += credit->fills ? 1 : 0;
    }
    taken += take.cost;
    largest = {std::max(largest.rate, take.size.rate),
               std::max(largest.capacity, take.size.capacity)};
    // The clock of a simulated leader runs up to 1 % fast, also while a caller waits.
    const Duration length = end - start + (end - start + longest_wait) / 100;
    const auto millis = static_cast<std::uint64_t>(length / Millis(1)) + 1;
    if (taken > largest.rate * millis / 1000 + 1 + fills * largest.capacity + refunds) {
      return false;
    }
  }
  return true;
}

bool CentralBoundChecker::Admit(const core::TakeLine& line, const core::TakeResult& result,
                                BootTime requested, BootTime now) {
  Key& key = KeyOf(line.key);
  const bool can_delay = result.spec.window == core::WindowKind::kNone && !result.spec.shadow;
  const Duration wait = can_delay ? result.turn_after : Duration{};
  if (wait > Duration{} && !key.credits.empty() && key.credits.back().at >= requested) {
    return true;
  }
  longest_wait_ = std::max(longest_wait_, wait);
  key.takes.emplace(requested + wait,
                    Take{now + wait, line.cost, Size::Of(result.spec), wait > Duration{}});
  // A turn that was reserved earlier can come after this one.
  std::set<BootTime> ends;
  for (const auto& [start, take] : key.takes) {
    if (take.latest >= now + wait) {
      ends.insert(take.latest);
    }
  }
  return std::all_of(ends.begin(), ends.end(),
                     [&](BootTime end) { return key.IsWithinBound(end, longest_wait_); });
}

}  // namespace holdfast::sim
