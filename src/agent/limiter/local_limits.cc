// Decides requests with the arithmetic of central pools, and evicts buckets when memory is full.
#include "agent/limiter/local_limits.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::agent {
namespace {

// The slots that are revisited for each bucket that may be freed, after a limit has changed.
constexpr std::size_t kRevisitsPerRemoval = 4;
// An eviction looks at this many buckets that may be full. It needs more than one only shortly
// after a limit has been lowered.
constexpr std::size_t kEvictionCandidatesMax = 16;
constexpr Duration kTooManyLimitsRetry = Seconds(1);

}  // namespace

LocalLimits::LocalLimits(std::uint64_t keys_max, std::uint64_t seed)
    : keys_max_(keys_max), buckets_(seed) {
  HF_CHECK(keys_max >= 1 && keys_max <= LocalBuckets::kKeysMax, "the key limit is out of range");
}

void LocalLimits::SetNamed(const std::map<std::string, core::LimitSpec>& limits, Timestamp now) {
  for (const std::unique_ptr<Limit>& limit : limits_) {
    if (limit == nullptr || limit->is_retired) {
      continue;
    }
    const auto kept = limits.find(limit->name);
    if (kept == limits.end()
            ? limit->is_named
            : core::FindImmutableChange(limit->meter.spec(), kept->second) != nullptr) {
      Retire(*limit);
    }
  }
  for (const auto& [name, spec] : limits) {
    HF_CHECK(core::Check(spec).ok(), "a local limit is not valid");
    const auto found = by_name_.find(name);
    Limit& limit = found == by_name_.end() ? Create(name, spec, now) : *found->second;
    limit.is_named = true;
    ChangeSpec(limit, spec, now);
  }
  named_limits_ = limits.size();
}

bool LocalLimits::IsNamed(std::string_view name) const {
  const auto found = by_name_.find(name);
  return found != by_name_.end() && found->second->is_named;
}

LocalLimits::Limit& LocalLimits::Create(std::string_view name, const core::LimitSpec& spec,
                                        Timestamp now) {
  if (free_numbers_.empty()) {
    free_numbers_.push_back(static_cast<std::uint32_t>(limits_.size()));
    limits_.emplace_back();
  }
  const std::uint32_t number = free_numbers_.back();
  free_numbers_.pop_back();
  limits_[number] = std::make_unique<Limit>(Limit{std::string(name), {spec, now}, number});
  Limit& limit = *limits_[number];
  by_name_.emplace(limit.name, &limit);
  return limit;
}

void LocalLimits::ChangeSpec(Limit& limit, const core::LimitSpec& spec, Timestamp now) {
  const core::LimitSpec& old = limit.meter.spec();
  if (old == spec) {
    return;
  }
  if (old.tokens != spec.tokens || old.period != spec.period) {
    slots_to_revisit_ = buckets_.slots();
  }
  limit.meter.SetSpec(spec, now);
}

void LocalLimits::Retire(Limit& limit) {
  by_name_.erase(limit.name);
  limit.is_named = false;
  limit.is_retired = true;
  slots_to_revisit_ = buckets_.slots();
  EraseIfUnused(limit);
}

void LocalLimits::EraseIfUnused(Limit& limit) {
  if (limit.buckets > 0 || limit.is_named || limit.is_in_use) {
    return;
  }
  if (!limit.is_retired) {
    by_name_.erase(limit.name);
  }
  free_numbers_.push_back(limit.number);
  limits_[limit.number].reset();
}

LocalLimits::Limit* LocalLimits::FindOrDefine(const Line& line, Timestamp now) {
  const auto found = by_name_.find(line.pool);
  if (found == by_name_.end()) {
    const bool may_create =
        line.definition != nullptr && by_name_.size() - named_limits_ < core::kOnDemandPoolsMax;
    return may_create ? &Create(line.pool, *line.definition, now) : nullptr;
  }
  Limit& limit = *found->second;
  if (line.definition != nullptr && !limit.is_named &&
      core::FindImmutableChange(limit.meter.spec(), *line.definition) == nullptr) {
    ChangeSpec(limit, *line.definition, now);
  }
  return &limit;
}

void LocalLimits::Advance(Limit& limit, Time time) {
  if (limit.meter.Advance(time.now, time.wall)) {
    ++limit.generation;
  }
}

bool LocalLimits::Take(std::span<const Line> lines, Time time,
                       std::vector<core::TakeResult>& results) {
  return Decide(lines, time, /*spends=*/true, results);
}

bool LocalLimits::Check(std::span<const Line> lines, Time time,
                        std::vector<core::TakeResult>& results) {
  return Decide(lines, time, /*spends=*/false, results);
}

void LocalLimits::CollectTargets(std::span<const Line> lines, Time time) {
  targets_.clear();
  target_of_line_.clear();
  for (const Line& line : lines) {
    Limit* const limit = FindOrDefine(line, time.now);
    const core::KeyDigest key = core::KeyDigest::Of(line.key);
    const auto known = std::find_if(targets_.begin(), targets_.end(), [&](const Target& target) {
      return limit != nullptr && target.limit == limit && target.key == key;
    });
    target_of_line_.push_back(static_cast<std::size_t>(known - targets_.begin()));
    Target& target =
        known == targets_.end() ? targets_.emplace_back(Target{limit, &line, key}) : *known;
    target.change.Add(line.action, line.cost);
    if (limit != nullptr) {
      limit->is_in_use = true;
      Advance(*limit, time);
    }
  }
}

// Returns whether the bucket lets the request pass.
bool LocalLimits::DecideTarget(Target& target) {
  const core::LimitSpec* spec = target.line->definition;
  if (target.limit == nullptr) {
    target.decision.verdict =
        spec == nullptr ? core::TakeVerdict::kNoPool : core::TakeVerdict::kKeyLimit;
  } else {
    spec = &target.limit->meter.spec();
    target.index = buckets_.Find(target.limit->number, target.key);
    if (target.index.has_value()) {
      // A refused request counts as a use. Otherwise a key could escape its limit by exceeding it.
      buckets_.MarkUsed(*target.index);
      const LocalBuckets::State state = buckets_.state(*target.index);
      target.full_at = state.generation == target.limit->generation ? state.full_at : 0;
    }
    target.decision =
        target.limit->meter.Decide(target.full_at, !target.line->key.empty(), target.change);
  }
  return target.decision.verdict == core::TakeVerdict::kOk ||
         (spec != nullptr && spec->shadow && core::IsWaivedInShadowMode(target.decision.verdict));
}

bool LocalLimits::Decide(std::span<const Line> lines, Time time, bool spends,
                         std::vector<core::TakeResult>& results) {
  HF_CHECK(lines.size() <= core::kTakeGroupLinesMax, "a request has too many lines");
  // Freeing more buckets than a request can add keeps the table free of full ones.
  RemoveFullBuckets(time, lines.size() + 1);
  CollectTargets(lines, time);
  bool admitted = true;
  for (Target& target : targets_) {
    admitted = DecideTarget(target) && admitted;
  }
  results.clear();
  for (const std::size_t index : target_of_line_) {
    results.push_back(Finish(targets_[index], admitted && spends, time));
    results.back().admitted = admitted;
  }
  while (buckets_.keys() > keys_max_) {
    MakeRoom(time);
  }
  // Several targets can have the same limit, which only one of them may erase.
  for (Target& target : targets_) {
    if (target.limit != nullptr && !std::exchange(target.limit->is_in_use, false)) {
      target.limit = nullptr;
    }
  }
  for (const Target& target : targets_) {
    if (target.limit != nullptr) {
      EraseIfUnused(*target.limit);
    }
  }
  return admitted;
}

// Returns the result for one line. The first line of each bucket also stores its new state.
core::TakeResult LocalLimits::Finish(Target& target, bool spends, Time time) {
  const core::TakeVerdict verdict = target.decision.verdict;
  if (target.limit == nullptr) {
    return verdict == core::TakeVerdict::kNoPool
               ? core::TakeResult{.verdict = verdict, .spec = {}}
               : core::TakeResult{.verdict = verdict,
                                  .retry_after = kTooManyLimitsRetry,
                                  .spec = *target.line->definition};
  }
  const core::LimitMeter& meter = target.limit->meter;
  const bool changes = spends && verdict == core::TakeVerdict::kOk &&
                       target.decision.full_at != std::max(target.full_at, meter.counter());
  target.full_at = changes ? target.decision.full_at : target.full_at;
  core::TakeResult result = meter.Describe(target.full_at, verdict, target.change);
  if (changes) {
    Store(target, time.now + result.reset_after);
  }
  result.capped = spends ? std::exchange(target.decision.capped, 0) : 0;
  counts_.capped_charges += result.capped > 0 ? 1 : 0;
  return result;
}

void LocalLimits::Store(const Target& target, Timestamp full_time) {
  Limit& limit = *target.limit;
  if (target.full_at <= limit.meter.counter()) {
    HF_CHECK(target.index.has_value(), "a bucket without state is full already");
    return Remove(*target.index);
  }
  LocalBuckets::Index index = 0;
  if (target.index.has_value()) {
    index = *target.index;
    buckets_.SetFullTime(index, full_time);
  } else {
    index = buckets_.Insert(limit.number, target.key, !target.line->key.empty(), full_time);
    ++limit.buckets;
  }
  buckets_.SetState(index, {target.full_at, limit.generation});
}

// If the bucket is not full, this corrects the time at which it is expected to be.
bool LocalLimits::RemoveIfFull(LocalBuckets::Index index, Time time) {
  Limit& limit = *limits_[buckets_.limit(index)];
  Advance(limit, time);
  const LocalBuckets::State state = buckets_.state(index);
  if (limit.is_retired || state.generation != limit.generation ||
      state.full_at <= limit.meter.counter()) {
    Remove(index);
    return true;
  }
  const Duration left = limit.meter.Describe(state.full_at, core::TakeVerdict::kOk, {}).reset_after;
  buckets_.SetFullTime(index, time.now + std::max(left, Duration(1)));
  return false;
}

void LocalLimits::Remove(LocalBuckets::Index index) {
  Limit& limit = *limits_[buckets_.limit(index)];
  buckets_.Remove(index);
  --limit.buckets;
  EraseIfUnused(limit);
}

void LocalLimits::RemoveFullBuckets(Time time, std::size_t count) {
  for (std::size_t i = 0; i < count; ++i) {
    const std::optional<LocalBuckets::Index> index = buckets_.FirstFull(time.now);
    if (!index.has_value()) {
      break;
    }
    RemoveIfFull(*index, time);
  }
  for (std::size_t i = 0; i < count * kRevisitsPerRemoval && slots_to_revisit_ > 0; ++i) {
    --slots_to_revisit_;
    next_revisit_ = static_cast<LocalBuckets::Index>((next_revisit_ + 1) % buckets_.slots());
    if (buckets_.IsOccupied(next_revisit_)) {
      RemoveIfFull(next_revisit_, time);
    }
  }
}

// Removes one bucket.
void LocalLimits::MakeRoom(Time time) {
  for (std::size_t i = 0; i < kEvictionCandidatesMax; ++i) {
    const std::optional<LocalBuckets::Index> index = buckets_.FirstFull(time.now);
    if (!index.has_value()) {
      break;
    }
    if (RemoveIfFull(*index, time)) {
      return;
    }
  }
  const LocalBuckets::Index oldest = buckets_.LeastRecentlyUsed();
  if (!RemoveIfFull(oldest, time)) {
    Remove(oldest);
    counts_.evictions += Planted(Bug::kLocalEvictionUncounted) ? 0 : 1;
  }
}

}  // namespace holdfast::agent
