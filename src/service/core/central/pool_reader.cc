// Describes central pools, and the usage of their keys.
#include "service/core/central/pool_reader.h"

#include <utility>

namespace holdfast::core {

using Previous = WindowHistory::Previous;

PoolReader::PoolReader(const CentralPools& pools, const CentralPool& pool, Timestamp now,
                       WallTime wall)
    : pools_(pools),
      pool_(pool),
      now_(now),
      wall_(wall),
      meter_(pool.meter),
      history_(pool.history),
      shift_(pools.AdvanceMeter(pool, meter_, history_, now, wall)) {}

PoolReader::Key PoolReader::Read(const KeyDigest& digest) const {
  if (const PlannedKey* stored = pool_.FindPlan(digest)) {
    PlannedKey planned = *stored;
    const LimitMeter meter = planned.Advance(meter_.spec(), now_, wall_);
    return {meter,
            planned.bucket,
            true,
            planned.plan,
            planned.history.previous_limit(),
            planned.former_previous};
  }
  Key key{.meter = meter_, .previous_limit = history_.previous_limit()};
  const std::optional<BucketState> stored = pool_.buckets.Find(digest);
  key.has_state = stored.has_value() && !shift_.has_ended;
  key.state.full_at = key.has_state ? stored->full_at : 0;
  if (shift_.previous == Previous::kUnchanged) {
    key.state.previous = stored.has_value() ? stored->previous : pool_.PreviousOnlyCount(digest);
  } else if (shift_.previous == Previous::kFromCurrent && stored.has_value()) {
    key.state.previous = static_cast<MilliTokens>(stored->full_at / kFinePerMilli);
  }
  return key;
}

KeyUsage PoolReader::UsageOf(const KeyDigest& digest, const Key& key) const {
  const TakeResult now = key.meter.Describe(key.state.full_at, TakeVerdict::kOk, {});
  KeyUsage usage{.digest = digest,
                 .plan = key.plan,
                 .current = {now.used, now.spec.Capacity(), now.window},
                 .reset_after = now.reset_after};
  if (key.previous_limit.has_value() && !now.window.empty()) {
    usage.previous = {
        key.state.previous, *key.previous_limit,
        key.former_previous.empty() ? key.meter.PreviousWindow() : key.former_previous};
  }
  return usage;
}

CentralPoolView PoolReader::Describe(const std::string& key) const {
  CentralPoolView view{.pool = pool_.name,
                       .exists = true,
                       .spec = meter_.spec(),
                       .on_demand = pool_.on_demand,
                       .keys = shift_.has_ended ? 0 : pool_.buckets.size(),
                       .plans = pool_.plans.size(),
                       .store_keys = pool_.store_keys};
  if (key.empty() && view.spec.per_key) {
    return view;
  }
  const KeyDigest digest = KeyDigest::Of(key);
  const Key read = Read(digest);
  // The verdict and the retry time are those of an ordinary request.
  BucketChange check;
  check.Add(TakeAction::kCheck, kOneToken);
  TakeVerdict verdict = read.meter.Decide(read.state.full_at, !key.empty(), check).verdict;
  const bool needs_room = verdict == TakeVerdict::kOk && !key.empty() && !read.has_state;
  const bool is_pool_full = view.keys >= view.spec.max_keys;
  const bool is_over_share =
      needs_room && !is_pool_full && !pools_.HasShareForKeys(pool_.name_space, 1);
  if (needs_room && (is_pool_full || is_over_share || pools_.keys() >= kServiceKeysMax)) {
    verdict = TakeVerdict::kKeyLimit;
  }
  view.bucket = pool_.Describe(read.meter, read.state.full_at, verdict, check, now_);
  view.bucket->is_over_share = is_over_share;
  view.bucket->admitted =
      verdict == TakeVerdict::kOk || (view.spec.shadow && IsWaivedInShadowMode(verdict));
  if (key.empty() != view.spec.per_key) {
    view.usage = UsageOf(digest, read);
    view.usage->key = key;
  }
  return view;
}

// A table whose counts are out of date is skipped as a whole.
std::optional<KeyDigest> PoolReader::NextKey(const std::optional<KeyDigest>& after,
                                             bool only_plans) const {
  std::optional<KeyDigest> next = NextKeyOf(pool_.plans, after);
  const auto consider = [&](const BucketTable& table) {
    const std::optional<KeyDigest> candidate = table.NextKey(after);
    if (candidate.has_value() && (!next.has_value() || *candidate < *next)) {
      next = candidate;
    }
  };
  if (!only_plans && (!shift_.has_ended || shift_.previous == Previous::kFromCurrent)) {
    consider(pool_.buckets);
  }
  if (!only_plans && shift_.previous == Previous::kUnchanged) {
    consider(pool_.previous);
  }
  return next;
}

KeyUsageView PoolReader::ListUsage(const ListKeyUsage& query) const {
  const std::size_t page = query.page_size == 0 ? 100 : query.page_size;
  KeyUsageView view{.exists = true};
  std::optional<KeyDigest> next = NextKey(query.after, query.only_plans);
  for (; next.has_value() && view.keys.size() < page; next = NextKey(next, query.only_plans)) {
    view.keys.push_back(UsageOf(*next, Read(*next)));
    view.keys.back().key = pool_.TextOf(*next);
  }
  view.more = next.has_value();
  return view;
}

}  // namespace holdfast::core
