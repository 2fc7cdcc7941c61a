// Finds the limit and the state of each bucket of a group, decides them, and stores what changes.
#include "service/core/central/take_group.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "service/core/central/wait_rule.h"

namespace holdfast::core {

void TakeGroup::Add(const TakeLine& line, CentralPool* pool, bool is_over_share) {
  const KeyDigest digest = KeyDigest::Of(line.key);
  const auto known = std::ranges::find_if(buckets_, [&](const Bucket& bucket) {
    return bucket.pool == pool && bucket.digest == digest;
  });
  lines_.push_back({&line, static_cast<std::size_t>(known - buckets_.begin()), is_over_share});
  Bucket& bucket = known == buckets_.end() ? buckets_.emplace_back(pool, digest, line.key) : *known;
  bucket.change.wait = line.wait;
  if (line.is_override && pool != nullptr &&
      FindImmutableChange(pool->meter.spec(), *line.definition) == nullptr) {
    bucket.override_capacity =
        std::min(bucket.override_capacity.value_or(kMilliTokensMax), line.definition->Capacity());
  }
}

// Most requests are for a key that has a bucket. It cannot have a plan, so one lookup is enough.
void TakeGroup::Load(Bucket& bucket, Timestamp now) {
  CentralPool& pool = *bucket.pool;
  if (const std::optional<BucketState> stored = pool.buckets.Find(bucket.digest)) {
    bucket.state = *stored;
    bucket.has_state = true;
  } else if (pool.ledger != nullptr) {
    LoadAccount(bucket, now);
  } else if (PlannedKey* planned = pool.FindPlan(bucket.digest)) {
    bucket.planned = planned;
    bucket.own_meter = planned->Advance(pool.meter.spec(), now, pool.meter.wall());
    bucket.state = planned->bucket;
    bucket.has_state = true;
    bucket.override_capacity.reset();
  } else {
    bucket.state.previous = pool.previous.CountOf(bucket.digest);
  }
  bucket.change.last_turn_at = pool.last_turn_at;
  if (bucket.override_capacity.has_value()) {
    bucket.own_meter = bucket.meter();
    bucket.own_meter->SetCapacity(*bucket.override_capacity);
  }
}

void TakeGroup::LoadAccount(Bucket& bucket, Timestamp now) {
  const CentralPool& pool = *bucket.pool;
  KeyAccount* account = pool.ledger->FindAccount(bucket.digest);
  if (account == nullptr) {
    return;
  }
  const LimitMeter meter = account->Advance(pool.meter.spec(), now, pool.meter.wall());
  if (account->CanFollowPool(pool.meter.window())) {
    return;
  }
  bucket.account = account;
  bucket.own_meter = meter;
  bucket.state.full_at = account->used * kFinePerMilli;
  bucket.has_state = true;
  if (account->plan.has_value()) {
    bucket.override_capacity.reset();
  }
}

void TakeGroup::AddCost(Line& added, Bucket& bucket) {
  const TakeLine& line = *added.line;
  const LimitMeter& meter = bucket.meter();
  if (!line.window.has_value() || meter.window().empty() || *line.window == meter.window().start ||
      Planted(Bug::kLateRefundCreditsNow)) {
    return bucket.change.Add(line.action, line.cost);
  }
  if (const PeriodLedger* ledger = bucket.pool->ledger.get()) {
    added.is_credit =
        line.cost > 0 && ledger->HasClosedPeriod(bucket.digest, bucket.pool->buckets, *line.window);
    bucket.has_credit = bucket.has_credit || added.is_credit;
    return bucket.change.Add(line.action, 0);
  }
  const WindowSpan previous =
      bucket.planned != nullptr ? bucket.planned->PreviousWindow(meter) : meter.PreviousWindow();
  const bool is_previous = *line.window == previous.start;
  // A window that overlaps the current one is from before a change of the first day, which has
  // moved its count here.
  const bool is_current = !is_previous && *line.window > meter.PreviousWindow().start &&
                          *line.window < meter.window().end;
  bucket.late_refund += is_previous ? line.cost : 0;
  // A refund for another window returns nothing to this one, but needs the same permission.
  bucket.change.Add(line.action, is_current ? line.cost : 0);
}

// The keys that earlier buckets of the group would add count too.
bool TakeGroup::FindRoomForKey(Bucket& bucket) const {
  // A plain pool has one bucket, which a flood of keys in other pools must not take away.
  if (bucket.key.empty()) {
    return true;
  }
  std::uint64_t in_pool = bucket.pool->buckets.size();
  std::uint64_t added = 1;
  if (Planted(Bug::kPreviousKeysTakeRoom)) {
    in_pool += bucket.pool->previous.size();
  }
  for (const Bucket& other : buckets_) {
    added += other.is_new ? 1 : 0;
    in_pool += other.is_new && other.pool == bucket.pool ? 1 : 0;
  }
  if (in_pool >= bucket.pool->meter.spec().max_keys) {
    return false;
  }
  bucket.is_over_share = !pools_.HasShareForKeys(bucket.pool->name_space, added);
  return !bucket.is_over_share && pools_.keys() + added <= kServiceKeysMax;
}

bool TakeGroup::MayWait() const {
  WaitRule rule;
  for (const Bucket& bucket : buckets_) {
    if (bucket.pool == nullptr) {
      return true;  // The missing pool is the mistake to report.
    }
    rule.Add(bucket.meter().spec(), bucket.key);
  }
  return rule.IsMet();
}

bool TakeGroup::DecideBucket(Bucket& bucket, bool is_wait_forbidden) {
  if (bucket.pool == nullptr) {
    bucket.decision.verdict = TakeVerdict::kNoPool;
    return false;
  }
  if (is_wait_forbidden) {
    bucket.decision.verdict = TakeVerdict::kWaitForbidden;
    return false;
  }
  const LimitMeter& meter = bucket.meter();
  bucket.decision = meter.Decide(bucket.state.full_at, !bucket.key.empty(), bucket.change);
  const bool needs_state = !bucket.has_state && bucket.decision.full_at > meter.counter();
  // A check must fail for a key that the following take or charge could not store.
  const bool will_need_state =
      !bucket.has_state && bucket.change.check > 0 && bucket.decision.verdict == TakeVerdict::kOk;
  if (bucket.has_credit && bucket.decision.verdict == TakeVerdict::kOk &&
      bucket.account == nullptr && !pools_.HasRoomForAccount(bucket.pool->name_space)) {
    bucket.decision = {TakeVerdict::kKeyLimit, bucket.state.full_at};
  } else if ((!needs_state && !will_need_state) || FindRoomForKey(bucket)) {
    bucket.is_new = needs_state;
  } else if (Planted(Bug::kKeyEvictedAtLimit) && bucket.pool->buckets.size() > 0) {
    pools_.EvictAnyBucket(*bucket.pool);
  } else {
    bucket.decision = {TakeVerdict::kKeyLimit, bucket.state.full_at};
  }
  const TakeVerdict verdict = bucket.decision.verdict;
  return verdict == TakeVerdict::kOk || (meter.spec().shadow && IsWaivedInShadowMode(verdict));
}

void TakeGroup::Store(Bucket& bucket, Duration turn_after, Timestamp now) {
  if (turn_after > Duration{} && !pools_.Follows(OldRule::kTurnsDropCharges)) {
    bucket.pool->last_turn_at = std::max(bucket.pool->last_turn_at, now + turn_after);
  }
  StoreCount(bucket, turn_after, now);
  if (!bucket.has_credit || bucket.decision.verdict == TakeVerdict::kKeyLimit) {
    return;
  }
  for (const Line& line : lines_) {
    if (line.is_credit && &buckets_[line.bucket] == &bucket) {
      pools_.Credit(*bucket.pool, *line.line, now);
    }
  }
}

void TakeGroup::StoreCount(Bucket& bucket, Duration turn_after, Timestamp now) {
  const LimitMeter& meter = bucket.meter();
  const BucketState after{
      meter.PayAtTurn(bucket.decision, bucket.change, turn_after),
      bucket.state.previous - std::min(bucket.state.previous, bucket.late_refund)};
  // A read changes nothing, so it cannot keep the keys of an idle window alive.
  if ((meter.Spent(after.full_at) == meter.Spent(bucket.state.full_at) &&
       after.previous == bucket.state.previous) ||
      (turn_after > Duration{} && Planted(Bug::kTurnNotReserved))) {
    return;
  }
  bucket.state = after;
  if (bucket.planned != nullptr) {
    bucket.planned->bucket = after;
  } else if (bucket.account != nullptr) {
    pools_.SetCount(*bucket.pool, bucket.digest, *bucket.account,
                    static_cast<MilliTokens>(after.full_at / kFinePerMilli), now);
  } else {
    pools_.SetBucket(*bucket.pool, bucket.digest, bucket.key, after, now);
  }
}

void TakeGroup::Decide(Timestamp now, std::vector<TakeResult>& results) {
  for (Bucket& bucket : buckets_) {
    if (bucket.pool != nullptr) {
      Load(bucket, now);
    }
  }
  for (Line& line : lines_) {
    if (Bucket& bucket = buckets_[line.bucket]; bucket.pool != nullptr) {
      AddCost(line, bucket);
    }
  }
  const bool is_wait_forbidden = lines_.front().line->wait > Duration{} && !MayWait();
  bool admitted = true;
  Duration turn_after{};
  for (Bucket& bucket : buckets_) {
    admitted = DecideBucket(bucket, is_wait_forbidden) && admitted;
    turn_after = std::max(turn_after, bucket.decision.turn_after);
  }
  for (Bucket& bucket : buckets_) {
    if (admitted || (Planted(Bug::kPartialTake) && bucket.decision.verdict == TakeVerdict::kOk)) {
      Store(bucket, turn_after, now);
    }
  }
  for (const Line& line : lines_) {
    Bucket& bucket = buckets_[line.bucket];
    const TakeVerdict verdict = bucket.decision.verdict;
    TakeResult& result = results.emplace_back(
        bucket.pool == nullptr ? TakeResult{.verdict = verdict}
                               : bucket.pool->Describe(bucket.meter(), bucket.state.full_at,
                                                       verdict, bucket.change, now));
    result.admitted = admitted;
    result.is_over_share = line.is_over_share || bucket.is_over_share;
    result.turn_after = admitted ? turn_after : Duration{};
    // Only the first line of a bucket reports it, so that the results can be added up.
    result.capped = admitted ? std::exchange(bucket.decision.capped, 0) : 0;
  }
  buckets_.clear();
  lines_.clear();
}

}  // namespace holdfast::core
