// Keeps the central pools, schedules their sweeps, and saves them.
#include "service/core/central/central_pools.h"

#include <algorithm>
#include <iterator>

#include "common/base/check.h"
#include "service/core/central/messages.h"

namespace holdfast::core {
namespace {

// The pause between two sweeps of a pool. It grows with the pool, so that sweeping takes a small
// and constant part of the time.
Duration SweepPause(const CentralPool& pool) {
  return Seconds(1) + std::chrono::microseconds(2 * static_cast<std::int64_t>(pool.buckets.size()));
}

// Visiting a pool costs about as much as visiting this many keys.
constexpr std::size_t kKeysPerPoolVisit = 16;

}  // namespace

bool CentralPools::HasRoom(bool on_demand) const {
  return on_demand ? on_demand_pools_ < kOnDemandPoolsMax
                   : pools_.size() - on_demand_pools_ < kCentralPoolsMax;
}

CentralPool* CentralPools::Find(NamespaceId id, std::string_view name) const {
  const auto found = pools_.find({id, name});
  return found == pools_.end() ? nullptr : found->second.get();
}

CentralPool& CentralPools::Insert(std::unique_ptr<CentralPool> pool) {
  CentralPool& inserted = *pool;
  ++namespaces_.At(inserted.name_space).others;
  on_demand_pools_ += inserted.on_demand ? 1 : 0;
  keys_ += inserted.buckets.size();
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
  pool->changed_at = now;
  pool->swept_at = now;
  CentralPool& created = Insert(std::move(pool));
  ScheduleSweep(created, NextSweepTime(created, now));
  return created;
}

void CentralPools::Change(CentralPool& pool, const LimitSpec& spec, bool on_demand, Timestamp now) {
  on_demand_pools_ += on_demand ? 1 : 0;
  on_demand_pools_ -= std::exchange(pool.on_demand, on_demand) ? 1 : 0;
  pool.meter.SetSpec(spec, now);
  ScheduleSweep(pool, NextSweepTime(pool, now));
}

void CentralPools::Erase(CentralPool& pool) {
  ForgetBuckets(pool);
  ScheduleSweep(pool, std::nullopt);
  --namespaces_.At(pool.name_space).others;
  on_demand_pools_ -= pool.on_demand ? 1 : 0;
  pools_.erase(pools_.find({pool.name_space, pool.name}));
}

void CentralPools::ForgetBuckets(CentralPool& pool) {
  keys_ -= pool.buckets.size();
  if (BucketTable::Buckets buckets = pool.buckets.TakeAll(); buckets.size() > kKeysPerPoolVisit) {
    forgotten_.push_back(std::move(buckets));
  }
}

void CentralPools::FreeForgottenKeys(std::size_t keys_max) {
  while (keys_max > 0 && !forgotten_.empty()) {
    BucketTable::Buckets& buckets = forgotten_.back();
    const std::size_t count = std::min(keys_max, buckets.size());
    keys_max -= count;
    if (count == buckets.size()) {
      forgotten_.pop_back();
    } else {
      buckets.erase(std::prev(buckets.end(), static_cast<std::ptrdiff_t>(count)), buckets.end());
    }
  }
}

void CentralPools::Advance(CentralPool& pool, Timestamp now, WallTime wall) {
  if (pool.meter.Advance(now, wall)) {
    ForgetBuckets(pool);
    ScheduleSweep(pool, NextSweepTime(pool, now));
  }
}

void CentralPools::SetBucket(CentralPool& pool, const KeyDigest& key, FineTokens full_at,
                             Timestamp now) {
  const std::size_t size_before = pool.buckets.size();
  const FineTokens earliest_before = pool.buckets.earliest_full_at();
  if (full_at > pool.meter.counter()) {
    pool.buckets.Set(key, full_at);
  } else {
    pool.buckets.Erase(key);
  }
  keys_ = keys_ - size_before + pool.buckets.size();
  pool.changed_at = now;
  // Most takes only postpone the time at which a bucket is full, and leave the schedule alone.
  if (!pool.buckets.is_sweeping() && (size_before == 0 || pool.buckets.size() == 0 ||
                                      pool.buckets.earliest_full_at() < earliest_before)) {
    ScheduleSweep(pool, NextSweepTime(pool, now));
  }
}

void CentralPools::EvictAnyBucket(CentralPool& pool) {
  pool.buckets.EraseAny();
  --keys_;
}

std::optional<Timestamp> CentralPools::NextSweepTime(const CentralPool& pool, Timestamp now) {
  if (pool.buckets.is_sweeping()) {
    return now;
  }
  if (pool.buckets.size() == 0) {
    return pool.on_demand ? std::optional(pool.changed_at + SweepPause(pool)) : std::nullopt;
  }
  // Without requests a window does not advance. Its counts are dropped once they are so old that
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

// An unfinished sweep goes to the end of the queue, so that a large pool does not hold up others.
std::size_t CentralPools::SweepPool(CentralPool& pool, Timestamp now, std::size_t keys_max) {
  std::size_t visited = 0;
  if (NextSweepTime(pool, now).value_or(Timestamp::max()) <= now) {
    if (pool.meter.spec().window == WindowKind::kNone) {
      const std::size_t size_before = pool.buckets.size();
      visited = pool.buckets.Sweep(pool.meter.CounterAt(now), keys_max);
      keys_ -= size_before - pool.buckets.size();
    } else {
      ForgetBuckets(pool);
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
    saver(pool->number, pool->name_space, pool->name, pool->on_demand, pool->changed_at,
          pool->swept_at, pool->sweep_at);
    pool->meter.Save(saver);
    pool->buckets.Save(saver);
  }
}

void CentralPools::Load(ArchiveReader& reader) {
  std::uint64_t count = 0;
  reader(last_number_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    auto pool = std::make_unique<CentralPool>();
    std::optional<Timestamp> sweep_at;
    reader(pool->number, pool->name_space, pool->name, pool->on_demand, pool->changed_at,
           pool->swept_at, sweep_at);
    pool->meter.Load(reader);
    pool->buckets.Load(reader);
    if (!namespaces_.Exists(pool->name_space) || Find(pool->name_space, pool->name) != nullptr) {
      return reader.Fail();
    }
    ScheduleSweep(Insert(std::move(pool)), sweep_at);
  }
}

std::string CentralPools::FindInconsistency() const {
  std::uint64_t keys = 0;
  std::size_t on_demand = 0;
  std::size_t scheduled = 0;
  for (const auto& [name, pool] : pools_) {
    keys += pool->buckets.size();
    on_demand += pool->on_demand ? 1 : 0;
    scheduled += pool->sweep_at.has_value() ? 1 : 0;
    if (!pool->sweep_at.has_value() && (pool->on_demand || pool->buckets.size() > 0)) {
      return "the central pool " + pool->name + " would never be swept";
    }
    if (!pool->buckets.IsConsistent()) {
      return "the central pool " + pool->name + " has a bucket that is full before its next sweep";
    }
  }
  return keys == keys_ && on_demand == on_demand_pools_ && scheduled == by_sweep_time_.size()
             ? ""
             : "the counts of the central pools are wrong";
}

}  // namespace holdfast::core
