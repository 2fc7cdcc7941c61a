// Keeps the central pools, schedules their sweeps, and saves them.
#include "service/core/central/central_pools.h"

#include <algorithm>
#include <array>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/central/period_upgrade.h"

namespace holdfast::core {
namespace {

// The pause between two sweeps of a pool. It grows with the pool, so that sweeping takes a small
// and constant part of the time.
Duration SweepPause(const CentralPool& pool) {
  return Seconds(1) + std::chrono::microseconds(2 * static_cast<std::int64_t>(pool.buckets.size()));
}

// Visiting a pool costs about as much as visiting this many keys.
constexpr std::size_t kKeysPerPoolVisit = 16;
// A downgrade applies to this many keys at once, and to the others within the next batches.
constexpr std::size_t kKeysDowngradedAtOnce = 1024;

constexpr std::array kCountsOfKeys{&QuotaUse::keys, &QuotaUse::previous_keys, &QuotaUse::plans,
                                   &QuotaUse::unplanned_accounts};

std::uint64_t QuotaUse::*CountOfPools(bool on_demand) {
  return on_demand ? &QuotaUse::on_demand_pools : &QuotaUse::central_pools;
}

std::uint64_t LimitOfPools(bool on_demand) {
  return on_demand ? kOnDemandPoolsMax : kCentralPoolsMax;
}

}  // namespace

bool CentralPools::HasRoom(bool on_demand) const {
  return total_.*CountOfPools(on_demand) < LimitOfPools(on_demand);
}

bool CentralPools::HasShareForPool(NamespaceId id, bool on_demand) const {
  const Namespace& owner = namespaces_.At(id);
  return !owner.ExceedsShare(owner.quota_use.*CountOfPools(on_demand) + 1, LimitOfPools(on_demand));
}

bool CentralPools::HasShareForKeys(NamespaceId id, std::uint64_t added) const {
  const Namespace& owner = namespaces_.At(id);
  return !owner.ExceedsShare(owner.quota_use.keys + added, kServiceKeysMax);
}

bool CentralPools::HasRoomForAccount(NamespaceId id) const {
  const Namespace& owner = namespaces_.At(id);
  return total_.unplanned_accounts < kPlansMax &&
         !owner.ExceedsShare(owner.quota_use.unplanned_accounts + 1, kPlansMax);
}

bool CentralPools::HasRoomForPreviousKeys(NamespaceId id, std::uint64_t added) const {
  const std::uint64_t most =
      kPreviousKeysMax * (Follows(OldRule::kRoomForOnePastWindow) ? 1 : kClosedPeriodsKept);
  const Namespace& owner = namespaces_.At(id);
  return total_.previous_keys + added <= most &&
         !owner.ExceedsShare(owner.quota_use.previous_keys + added, most);
}

void CentralPools::Recount(const CentralPool& pool, std::uint64_t QuotaUse::*count,
                           std::size_t before, std::size_t after) {
  if (before != after) {
    QuotaUse& of_namespace = namespaces_.At(pool.name_space).quota_use;
    of_namespace.*count = of_namespace.*count - before + after;
    total_.*count = total_.*count - before + after;
  }
}

void CentralPools::Recount(const CentralPool& pool, const QuotaUse& before, const QuotaUse& after) {
  for (const auto count : kCountsOfKeys) {
    Recount(pool, count, before.*count, after.*count);
  }
}

template <typename Function>
void CentralPools::Update(CentralPool& pool, Timestamp now, const Function& change) {
  const QuotaUse before = pool.Use();
  change();
  Recount(pool, before, pool.Use());
  ScheduleSweep(pool, NextSweepTime(pool, now));
}

void CentralPools::StartLedgerIfNeeded(CentralPool& pool, Timestamp now) {
  if (!Follows(OldRule::kNewPoolHasNoLedger) && pool.ledger == nullptr && pool.NeedsLedger()) {
    Update(pool, now, [&] { StartLedger(pool, now); });
  }
}

void CentralPools::StartLedgers(Timestamp now, WallTime wall) {
  for (const auto& [name, pool] : pools_) {
    StartLedgerIfNeeded(*pool, now);
    if (pool->ledger != nullptr) {
      periods_since_ = SecondOf(wall);
    }
  }
}

// A converted table has the state time of the rise. State time stands still while the service is
// down, so that estimate is late by any downtime since then. A pool in its first window has no such
// table, but keys with another first day can have a period. Their accounts have no `changed_at`.
// Both estimates err towards marking a period that was not billed.
void CentralPools::EstimatePeriodsSince(Timestamp now, WallTime wall) {
  for (const auto& [name, pool] : pools_) {
    const PeriodLedger* ledger = pool->ledger.get();
    if (ledger != nullptr && ledger->closed.empty()) {
      for (const auto& [key, account] : ledger->accounts) {
        if (account->changed_at == Timestamp{} && account->closed.size() == 1) {
          periods_since_ = std::max(periods_since_, account->closed.front().span.end);
        }
      }
    } else if (ledger != nullptr && ledger->closed.front().is_converted) {
      const PeriodLedger::ClosedTable& table = ledger->closed.front();
      periods_since_ =
          std::max({periods_since_, table.span.end, SecondOf(wall - (now - table.closed_at))});
    }
  }
}

CentralPool* CentralPools::Find(NamespaceId id, std::string_view name) const {
  const auto found = pools_.find({id, name});
  return found == pools_.end() ? nullptr : found->second.get();
}

CentralPool& CentralPools::Insert(std::unique_ptr<CentralPool> pool) {
  CentralPool& inserted = *pool;
  ++namespaces_.At(inserted.name_space).others;
  Recount(inserted, CountOfPools(inserted.on_demand), 0, 1);
  Recount(inserted, {}, inserted.Use());
  const bool is_new =
      pools_.try_emplace({inserted.name_space, inserted.name}, std::move(pool)).second;
  HF_CHECK(is_new, "a central pool is created twice");
  return inserted;
}

CentralPool& CentralPools::Create(NamespaceId id, const std::string& name, const LimitSpec& spec,
                                  bool on_demand, Timestamp now) {
  HF_CHECK(HasRoom(on_demand), "there is no room for another central pool");
  auto pool = std::make_unique<CentralPool>();
  pool->number = ++last_number_;
  pool->name_space = id;
  pool->name = name;
  pool->on_demand = on_demand;
  pool->meter = LimitMeter(spec, now);
  pool->buckets = BucketTable(spec.window);
  pool->previous = BucketTable(spec.window);
  pool->changed_at = now;
  pool->swept_at = now;
  CentralPool& created = Insert(std::move(pool));
  StartLedgerIfNeeded(created, now);
  ScheduleSweep(created, NextSweepTime(created, now));
  return created;
}

void CentralPools::Change(CentralPool& pool, const LimitSpec& spec, bool on_demand, Timestamp now) {
  Recount(pool, CountOfPools(pool.on_demand), 1, 0);
  Recount(pool, CountOfPools(on_demand), 0, 1);
  pool.on_demand = on_demand;
  // Callers that disagree about a pool on demand would cancel their debts with each request.
  const bool is_downgrade = !Follows(OldRule::kPoolDowngradeKeepsDebt) && !on_demand &&
                            IsDowngrade(pool.meter.spec(), spec) &&
                            !Planted(Bug::kDowngradeKeepsDebt);
  pool.meter.SetSpec(spec, now);
  if (is_downgrade) {
    pool.spent_max = spec.burst;
    pool.buckets.AbandonSweep();
    SweepBuckets(pool, now, kKeysDowngradedAtOnce);
  }
  StartLedgerIfNeeded(pool, now);
  ScheduleSweep(pool, NextSweepTime(pool, now));
}

void CentralPools::SetStoreKeys(CentralPool& pool, bool store_keys) {
  if (!std::exchange(pool.store_keys, store_keys) || store_keys) {
    return;
  }
  forgotten_.Add(pool.buckets.TakeTexts());
  forgotten_.Add(pool.previous.TakeTexts());
  if (pool.ledger != nullptr) {
    for (PeriodLedger::ClosedTable& table : pool.ledger->closed) {
      forgotten_.Add(table.counts.TakeTexts());
    }
    for (const auto& [changed_at, key] : pool.ledger->unplanned) {
      pool.ledger->FindAccount(key)->key.clear();
    }
  }
}

void CentralPools::Erase(CentralPool& pool) {
  ForgetBuckets(pool);
  ForgetPrevious(pool);
  while (pool.ledger != nullptr && !pool.ledger->closed.empty()) {
    ForgetOldestPeriod(pool);
  }
  Recount(pool, pool.Use(), {});
  if (pool.ledger != nullptr) {
    forgotten_.Add(std::move(pool.ledger->accounts));
  }
  forgotten_.Add(std::move(pool.plans));
  ScheduleSweep(pool, std::nullopt);
  --namespaces_.At(pool.name_space).others;
  Recount(pool, CountOfPools(pool.on_demand), 1, 0);
  pools_.erase(pools_.find({pool.name_space, pool.name}));
}

void CentralPools::ForgetBuckets(CentralPool& pool) {
  Recount(pool, &QuotaUse::keys, pool.buckets.size(), 0);
  forgotten_.Add(pool.buckets.TakeAll());
}

void CentralPools::ForgetPrevious(CentralPool& pool) {
  Recount(pool, &QuotaUse::previous_keys, pool.previous.size(), 0);
  forgotten_.Add(pool.previous.TakeAll());
}

void CentralPools::MoveBucketsToPrevious(CentralPool& pool) {
  ForgetPrevious(pool);
  if (!HasRoomForPreviousKeys(pool.name_space, pool.buckets.size())) {
    pool.history.ForgetPrevious();
    return ForgetBuckets(pool);
  }
  Recount(pool, &QuotaUse::keys, pool.buckets.size(), 0);
  Recount(pool, &QuotaUse::previous_keys, 0, pool.buckets.size());
  pool.previous = pool.buckets.TakeAll();
}

void CentralPools::ForgetOldestPeriod(CentralPool& pool) {
  std::vector<PeriodLedger::ClosedTable>& closed = pool.ledger->closed;
  Recount(pool, &QuotaUse::previous_keys, closed.front().counts.size(), 0);
  forgotten_.Add(std::move(closed.front().counts));
  closed.erase(closed.begin());
}

// Without room, the older periods go first, because they have probably been exported.
void CentralPools::ClosePeriod(CentralPool& pool, Timestamp now) {
  PeriodLedger& ledger = *pool.ledger;
  if (const std::size_t keys = pool.buckets.size(); keys > 0) {
    if (ledger.closed.size() == kClosedPeriodsKept) {
      ForgetOldestPeriod(pool);
    }
    const bool lacked_room = !HasRoomForPreviousKeys(pool.name_space, keys);
    while (!ledger.closed.empty() && !HasRoomForPreviousKeys(pool.name_space, keys)) {
      ForgetOldestPeriod(pool);
    }
    if (!HasRoomForPreviousKeys(pool.name_space, keys)) {
      ForgetBuckets(pool);
    }
    Update(pool, now, [&] {
      ledger.closed.push_back(
          {ledger.open.span(), ledger.open.limit(), now, lacked_room, pool.buckets.TakeAll()});
    });
  }
  ledger.open.End();
}

bool CentralPools::KeepsPreviousWindow(const CentralPool& pool) const {
  return !Follows(OldRule::kNoPreviousWindow) && !pool.on_demand &&
         pool.meter.spec().window != WindowKind::kNone;
}

WindowHistory::Shift CentralPools::AdvanceMeter(const CentralPool& pool, LimitMeter& meter,
                                                WindowHistory& history, Timestamp now,
                                                WallTime wall) const {
  if (!Follows(OldRule::kOverageIsNotCounted)) {
    meter.CountOverage();
  }
  return KeepsPreviousWindow(pool) ? history.Advance(meter, now, wall, pool.buckets.size() > 0)
                                   : WindowHistory::Shift{.has_ended = meter.Advance(now, wall)};
}

void CentralPools::Advance(CentralPool& pool, Timestamp now, WallTime wall) {
  if (pool.ledger != nullptr) {
    OpenPeriod& open = pool.ledger->open;
    if (!open.IsCurrent(wall)) [[unlikely]] {
      if (open.HasEnded(wall)) {
        ClosePeriod(pool, now);
      }
      open.Place(WindowCalendar(pool.meter.spec(), 0), pool.ledger->ClosedSpans(), now, wall);
    }
    return open.ApplyTo(pool.meter, pool.buckets.size() > 0, now, wall);
  }
  using Previous = WindowHistory::Previous;
  const WindowHistory::Shift shift = AdvanceMeter(pool, pool.meter, pool.history, now, wall);
  if (shift.previous == Previous::kFromCurrent) {
    MoveBucketsToPrevious(pool);
  } else if (shift.previous == Previous::kCleared) {
    ForgetPrevious(pool);
  }
  if (shift.has_ended) {
    ForgetBuckets(pool);
    ScheduleSweep(pool, NextSweepTime(pool, now));
  }
}

void CentralPools::SetBucket(CentralPool& pool, const KeyDigest& digest, std::string_view key,
                             const BucketState& state, Timestamp now) {
  const std::size_t size_before = pool.buckets.size();
  const std::size_t previous_before = pool.previous.size();
  const FineTokens earliest_before = pool.buckets.earliest_full_at();
  const std::string_view text = pool.store_keys && digest.IsHash() ? key : std::string_view();
  const bool is_full = state.full_at <= pool.meter.counter();
  if (is_full) {
    if (state.previous > 0 && pool.ledger != nullptr) {
      Update(pool, now, [&] { pool.ledger->KeepConvertedCount(digest, state.previous, text); });
    }
    pool.buckets.Erase(digest);
  } else {
    pool.buckets.Set(digest, state, text);
  }
  if (is_full && state.previous > 0 && pool.history.previous_limit().has_value()) {
    pool.previous.Set(digest, {state.previous * kFinePerMilli}, text);
  } else if (previous_before > 0 && (is_full || pool.buckets.size() > size_before)) {
    pool.previous.Erase(digest);
  }
  Recount(pool, &QuotaUse::keys, size_before, pool.buckets.size());
  Recount(pool, &QuotaUse::previous_keys, previous_before, pool.previous.size());
  pool.changed_at = now;
  // Most takes only postpone the time at which a bucket is full, and leave the schedule alone.
  if (!pool.buckets.is_sweeping() && (size_before == 0 || pool.buckets.size() == 0 ||
                                      pool.buckets.earliest_full_at() < earliest_before)) {
    ScheduleSweep(pool, NextSweepTime(pool, now));
  }
}

void CentralPools::SetPlan(CentralPool& pool, const std::string& key,
                           const std::optional<KeyPlan>& plan, Timestamp now, WallTime wall) {
  HF_CHECK(!pool.on_demand && pool.meter.spec().per_key, "the pool can have plans");
  if (pool.ledger == nullptr) {
    return SetPlanOfMeter(pool, key, plan, now, wall);
  }
  Update(pool, now, [&] {
    const KeyDigest digest = KeyDigest::Of(key);
    const LimitSpec& spec = pool.meter.spec();
    KeyAccount& account = pool.ledger->OpenAccount(digest, pool.buckets, spec, now, wall);
    account.key = key;
    if (Planted(plan.has_value() ? Bug::kPlanForgetsUsage : Bug::kPlanRemovalForgetsUsage)) {
      account.used = 0;
    }
    account.ChangePlan(plan, spec, now, wall);
    pool.ledger->Settle(digest, account, now);
  });
}

void CentralPools::SetCount(CentralPool& pool, const KeyDigest& digest, KeyAccount& account,
                            MilliTokens used, Timestamp now) {
  account.used = used;
  if (!account.plan.has_value()) {
    Update(pool, now, [&] { pool.ledger->Settle(digest, account, now); });
  }
}

void CentralPools::Credit(CentralPool& pool, const TakeLine& refund, Timestamp now) {
  Update(pool, now, [&] {
    const KeyDigest digest = KeyDigest::Of(refund.key);
    KeyAccount& account =
        pool.ledger->OpenAccount(digest, pool.buckets, pool.meter.spec(), now, pool.meter.wall());
    if (pool.store_keys) {
      account.key = refund.key;
    }
    account.Credit(refund.window.value(), refund.cost);
    pool.ledger->Settle(digest, account, now);
  });
}

void CentralPools::SetPlanOfMeter(CentralPool& pool, const std::string& key,
                                  const std::optional<KeyPlan>& plan, Timestamp now,
                                  WallTime wall) {
  const KeyDigest digest = KeyDigest::Of(key);
  PlannedKey* planned = pool.FindPlan(digest);
  if (planned == nullptr) {
    HF_CHECK(plan.has_value() && plans() < kPlansMax, "there is a plan, and room for it");
    // The key begins as one whose plan changes nothing.
    const std::optional<BucketState> stored = pool.buckets.Find(digest);
    const BucketState state = stored.value_or(BucketState{0, pool.previous.CountOf(digest)});
    if (stored.has_value() || state.previous > 0) {
      SetBucket(pool, digest, key, {}, now);
    }
    std::unique_ptr<PlannedKey>& added = pool.plans[digest];
    added =
        std::make_unique<PlannedKey>(PlannedKey{key, {}, pool.meter.state(), pool.history, state});
    planned = added.get();
    Recount(pool, &QuotaUse::plans, 0, 1);
    if (Planted(Bug::kPlanForgetsUsage)) {
      planned->bucket = {};
    }
  }
  const LimitMeter meter = planned->Advance(pool.meter.spec(), now, wall);
  if (const LimitSpec to = ApplyPlan(plan.value_or(KeyPlan{}), pool.meter.spec());
      !Follows(OldRule::kPlanDowngradeKeepsDebt) && IsDowngrade(meter.spec(), to) &&
      !Planted(Bug::kDowngradeKeepsDebt)) {
    planned->bucket.full_at =
        std::min(planned->bucket.full_at, meter.counter() + to.burst * kFinePerMilli);
  }
  if (plan.has_value()) {
    return planned->Change(*plan, pool.meter.spec(), now, wall);
  }
  const FineTokens spent = meter.Spent(planned->bucket.full_at);
  const BucketState state{pool.meter.counter() + spent, planned->bucket.previous};
  pool.plans.erase(digest);
  Recount(pool, &QuotaUse::plans, 1, 0);
  if ((spent > 0 || state.previous > 0) && !Planted(Bug::kPlanRemovalForgetsUsage)) {
    SetBucket(pool, digest, key, state, now);
  }
}

void CentralPools::EvictAnyBucket(CentralPool& pool) {
  pool.buckets.EraseAny();
  Recount(pool, &QuotaUse::keys, 1, 0);
}

std::optional<Timestamp> CentralPools::NextSweepTime(const CentralPool& pool, Timestamp now) {
  if (pool.buckets.is_sweeping()) {
    return now;
  }
  if (pool.ledger != nullptr) {
    const Duration window = pool.meter.TimeUntilFull(0, now);
    const Timestamp next =
        std::min({pool.buckets.size() > 0 ? pool.changed_at + window : Timestamp::max(),
                  pool.ledger->TableExpiry(window), pool.ledger->AccountExpiry(window)});
    return next == Timestamp::max() ? std::nullopt : std::optional(next);
  }
  if (pool.buckets.size() == 0 && pool.previous.size() > 0) {
    return pool.changed_at + 2 * pool.meter.TimeUntilFull(0, now);
  }
  if (pool.buckets.size() == 0) {
    return pool.on_demand ? std::optional(pool.changed_at + SweepPause(pool)) : std::nullopt;
  }
  // Without requests a window does not advance. Its counts end once they are so old that
  // they cannot belong to the current window.
  const Timestamp from = pool.meter.spec().window == WindowKind::kNone ? now : pool.changed_at;
  return std::max(pool.swept_at + SweepPause(pool),
                  from + pool.meter.TimeUntilFull(pool.buckets.earliest_full_at(), from));
}

void CentralPools::ScheduleSweep(CentralPool& pool, std::optional<Timestamp> at) {
  if (pool.sweep_at.has_value()) {
    by_sweep_time_.erase({*pool.sweep_at, pool.number});
  }
  pool.sweep_at = at;
  if (at.has_value()) {
    by_sweep_time_.emplace(std::pair(*at, pool.number), &pool);
  }
}

std::size_t CentralPools::Sweep(Timestamp now, std::size_t keys_max) {
  std::size_t visited = 0;
  while (visited < keys_max && !by_sweep_time_.empty() &&
         by_sweep_time_.begin()->first.first <= now) {
    visited += std::max(SweepPool(*by_sweep_time_.begin()->second, now, keys_max - visited),
                        kKeysPerPoolVisit);
  }
  return std::min(visited, keys_max);
}

// The first call keeps the counts as those of the previous window, and the second drops them.
void CentralPools::EndIdleWindow(CentralPool& pool) {
  if (!KeepsPreviousWindow(pool)) {
    ForgetBuckets(pool);
  } else if (pool.buckets.size() > 0) {
    pool.history.EndIdleWindow(pool.meter);
    MoveBucketsToPrevious(pool);
  } else {
    pool.history.ForgetPrevious();
    ForgetPrevious(pool);
  }
}

std::size_t CentralPools::SweepBuckets(CentralPool& pool, Timestamp now, std::size_t keys_max) {
  const std::size_t size_before = pool.buckets.size();
  const std::size_t visited =
      pool.buckets.Sweep(pool.meter.CounterAt(now), pool.spent_max, keys_max);
  Recount(pool, &QuotaUse::keys, size_before, pool.buckets.size());
  if (!pool.buckets.is_sweeping()) {
    pool.spent_max.reset();
  }
  return visited;
}

std::size_t CentralPools::SweepLedger(CentralPool& pool, Timestamp now, std::size_t keys_max) {
  const Duration window = pool.meter.TimeUntilFull(0, now);
  while (pool.ledger->TableExpiry(window) <= now) {
    ForgetOldestPeriod(pool);
  }
  if (pool.buckets.size() > 0 && pool.changed_at + window <= now) {
    ClosePeriod(pool, now);
  }
  const std::size_t expired = pool.ledger->ExpireAccounts(window, now, keys_max);
  Recount(pool, &QuotaUse::unplanned_accounts, expired, 0);
  return expired;
}

// An unfinished sweep goes to the end of the queue, so that a large pool does not hold up others.
std::size_t CentralPools::SweepPool(CentralPool& pool, Timestamp now, std::size_t keys_max) {
  std::size_t visited = 0;
  if (NextSweepTime(pool, now).value_or(Timestamp::max()) <= now) {
    if (pool.meter.spec().window == WindowKind::kNone) {
      visited = SweepBuckets(pool, now, keys_max);
    } else if (pool.ledger != nullptr) {
      visited = SweepLedger(pool, now, keys_max);
    } else {
      EndIdleWindow(pool);
    }
    pool.swept_at = now;
    if (pool.on_demand && pool.buckets.size() == 0) {
      Erase(pool);
      return visited;
    }
  }
  ScheduleSweep(pool, NextSweepTime(pool, now));
  return visited;
}

void CentralPools::Save(Saver& saver) const {
  saver(last_number_, static_cast<std::uint64_t>(pools_.size()));
  for (const auto& [name, pool] : pools_) {
    pool->Save(saver, *feature_level_);
  }
  if (StoresPeriodsSince(*feature_level_)) {
    saver(periods_since_);
  }
}

void CentralPools::Load(ArchiveReader& reader) {
  std::uint64_t count = 0;
  reader(last_number_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    auto pool = std::make_unique<CentralPool>();
    pool->Load(reader, *feature_level_);
    const std::optional<Timestamp> sweep_at = std::exchange(pool->sweep_at, std::nullopt);
    if (!namespaces_.Exists(pool->name_space) || Find(pool->name_space, pool->name) != nullptr) {
      return reader.Fail();
    }
    ScheduleSweep(Insert(std::move(pool)), sweep_at);
  }
  if (StoresPeriodsSince(*feature_level_)) {
    reader(periods_since_);
  }
}

std::string CentralPools::FindInconsistency() const {
  QuotaUse total;
  absl::btree_map<NamespaceId, QuotaUse> by_namespace;
  std::size_t scheduled = 0;
  for (const auto& [name, pool] : pools_) {
    for (QuotaUse* use : {&total, &by_namespace[pool->name_space]}) {
      ++(use->*CountOfPools(pool->on_demand));
      for (const auto count : kCountsOfKeys) {
        use->*count += pool->Use().*count;
      }
    }
    scheduled += pool->sweep_at.has_value() ? 1 : 0;
    if (std::string wrong = pool->FindInconsistency(); !wrong.empty()) {
      return wrong;
    }
  }
  for (auto& [id, use] : by_namespace) {
    const Namespace& owner = namespaces_.At(id);
    use.leased_pools = owner.quota_use.leased_pools;
    use.agents = owner.quota_use.agents;
    if (use != owner.quota_use) {
      return "the counts of the central pools of namespace " + owner.name + " are wrong";
    }
  }
  return total == total_ && scheduled == by_sweep_time_.size()
             ? ""
             : "the counts of the central pools are wrong";
}

}  // namespace holdfast::core
