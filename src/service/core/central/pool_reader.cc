// Describes central pools, and the usage of their keys.
#include "service/core/central/pool_reader.h"

#include <algorithm>
#include <utility>

namespace holdfast::core {

namespace {

using Previous = WindowHistory::Previous;

// A take that was stamped just before the end of a period may still be on its way into the log, and
// the clock of a query may be ahead of the leader's. So a period is reported as closed only later.
constexpr std::int64_t kClosingSeconds = 60;

}  // namespace

PoolReader::PoolReader(const CentralPools& pools, const CentralPool& pool, const Look& look,
                       WallTime wall)
    : pools_(pools),
      pool_(pool),
      now_(look.as_of),
      wall_(pool.TimeOf(wall, look.highest_wall)),
      meter_(pool.meter),
      history_(pool.history) {
  if (pool.ledger == nullptr) {
    shift_ = pools.AdvanceMeter(pool, meter_, history_, now_, wall_);
  } else {
    AdvanceOpenPeriod();
  }
}

void PoolReader::AdvanceOpenPeriod() {
  open_ = pool_.ledger->open;
  std::vector<WindowSpan> closed = pool_.ledger->ClosedSpans();
  shift_.has_ended = open_.HasEnded(wall_);
  if (shift_.has_ended) {
    closed.push_back(open_.span());
    open_.End();
  }
  open_.Place(WindowCalendar(meter_.spec(), 0), closed, now_, wall_);
  open_.ApplyTo(meter_, /*has_usage=*/false, now_, wall_);
}

PoolReader::Key PoolReader::ReadFromLedger(const KeyDigest& digest) const {
  const PeriodLedger& ledger = *pool_.ledger;
  const KeyAccount* stored = ledger.FindAccount(digest);
  const MilliTokens count = pool_.buckets.CountOf(digest);
  KeyAccount account = stored == nullptr ? KeyAccount{} : *stored;
  Key key{.meter = meter_};
  if (stored != nullptr && count == 0) {
    const LimitMeter own = account.Advance(meter_.spec(), now_, wall_);
    key.has_state = !account.CanFollowPool(open_.span());
    key.meter = key.has_state ? own : meter_;
  }
  ledger.AppendClosedPeriods(digest, pool_.buckets, account.closed);
  if (!key.has_state) {
    account.open = open_;
    account.used = shift_.has_ended ? 0 : count;
    key.has_state = account.used > 0;
    if (shift_.has_ended && count > 0) {
      account.closed.push_back({ledger.open.span(), ledger.open.limit(), count});
    }
  }
  key.state.full_at = account.used * kFinePerMilli;
  key.plan = account.plan;
  key.credited = account.credited;
  key.closed = std::move(account.closed);
  // The previous window is the last closed period, unless a whole window without usage followed.
  const WindowCalendar calendar(meter_.spec(), key.plan.value_or(KeyPlan{}).start_day);
  const std::int64_t start = account.open.span().start;
  const WindowSpan before{calendar.SpanOf(calendar.WindowAt(start - 1)).start, start};
  const bool may_be_lost = !ledger.closed.empty() && ledger.closed.back().lacked_room;
  if (!key.closed.empty() && key.closed.back().span.end > before.start &&
      key.closed.back().span.end <= start) {
    key.state.previous = key.closed.back().used - key.closed.back().refunded;
    key.previous_limit = key.closed.back().limit;
    key.previous_span = key.closed.back().span;
  } else if (account.open.has_predecessor() && !may_be_lost) {
    key.previous_limit = ApplyPlan(key.plan.value_or(KeyPlan{}), meter_.spec()).tokens;
    key.previous_span = before;
  }
  return key;
}

PoolReader::Key PoolReader::Read(const KeyDigest& digest) const {
  if (pool_.ledger != nullptr) {
    return ReadFromLedger(digest);
  }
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
    key.state.previous = stored.has_value() ? stored->previous : pool_.previous.CountOf(digest);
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
                 .reset_after = now.reset_after,
                 .credited = key.credited,
                 .closed = key.closed};
  std::erase_if(usage.closed, [this](const ClosedPeriod& period) {
    return std::abs(SecondOf(wall_) - period.span.end) < kClosingSeconds;
  });
  usage.maybe_billed = static_cast<std::uint32_t>(std::ranges::count_if(
      usage.closed,
      [this](const ClosedPeriod& period) { return period.span.end <= pools_.periods_since(); }));
  if (key.previous_limit.has_value() && !now.window.empty()) {
    usage.previous = {key.state.previous, *key.previous_limit,
                      key.previous_span.empty() ? key.meter.PreviousWindow() : key.previous_span};
  }
  return usage;
}

CentralPoolView PoolReader::Describe(const std::string& key) const {
  CentralPoolView view{.pool = pool_.name,
                       .exists = true,
                       .spec = meter_.spec(),
                       .on_demand = pool_.on_demand,
                       .keys = shift_.has_ended ? 0 : pool_.buckets.size(),
                       .plans = pool_.Use().plans,
                       .store_keys = pool_.store_keys,
                       .has_periods = pool_.ledger != nullptr};
  view.has_lost_periods =
      view.has_periods &&
      std::ranges::any_of(pool_.ledger->closed, &PeriodLedger::ClosedTable::lacked_room);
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
                                             const ListKeyUsage& query) const {
  const PeriodLedger* ledger = pool_.ledger.get();
  std::optional<KeyDigest> next = ledger == nullptr ? NextKeyOf(pool_.plans, after)
                                                    : ledger->NextAccount(after, query.only_plans);
  if (query.only_plans) {
    return next;
  }
  const auto consider = [&](const BucketTable& table) {
    const std::optional<KeyDigest> candidate = table.NextKey(after);
    if (candidate.has_value() && (!next.has_value() || *candidate < *next)) {
      next = candidate;
    }
  };
  if (ledger != nullptr) {
    const auto is_wanted = [&](const WindowSpan& span) {
      return query.for_closed_periods || span.end >= open_.span().start;
    };
    if (!shift_.has_ended || is_wanted(ledger->open.span())) {
      consider(pool_.buckets);
    }
    for (const PeriodLedger::ClosedTable& table : ledger->closed) {
      if (is_wanted(table.span)) {
        consider(table.counts);
      }
    }
    return next;
  }
  if (!shift_.has_ended || shift_.previous == Previous::kFromCurrent) {
    consider(pool_.buckets);
  }
  if (shift_.previous == Previous::kUnchanged) {
    consider(pool_.previous);
  }
  return next;
}

KeyUsageView PoolReader::ListUsage(const ListKeyUsage& query) const {
  const std::size_t page = query.page_size == 0 ? 100 : query.page_size;
  KeyUsageView view{.exists = true, .has_periods = pool_.ledger != nullptr};
  std::optional<KeyDigest> next = NextKey(query.after, query);
  for (; next.has_value() && view.keys.size() < page; next = NextKey(next, query)) {
    view.keys.push_back(UsageOf(*next, Read(*next)));
    view.keys.back().key = pool_.TextOf(*next);
  }
  view.more = next.has_value();
  return view;
}

}  // namespace holdfast::core
