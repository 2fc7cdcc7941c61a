// The table of central pools, with the bookkeeping that spans them: how many keys have state, and
// which pool is swept next. CentralQuota makes the decisions and changes buckets only through this
// class.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "service/core/central/bucket_table.h"
#include "service/core/central/limit_meter.h"
#include "service/core/namespaces/namespaces.h"

namespace holdfast::core {

struct CentralPool {
  std::uint64_t number = 0;  // Pools are numbered in log order.
  NamespaceId name_space = 0;
  std::string name;
  bool on_demand = false;  // The pool disappears when it has no buckets.
  LimitMeter meter;
  BucketTable buckets;
  Timestamp changed_at{};  // When a bucket last changed.
  Timestamp swept_at{};    // When the last sweep ended.
  // When to look for full buckets. It may be too early. A pool with nothing to remove has none.
  std::optional<Timestamp> sweep_at;
};

class CentralPools {
 public:
  // The name refers to that of the pool.
  using ByName =
      absl::btree_map<std::pair<NamespaceId, std::string_view>, std::unique_ptr<CentralPool>>;

  explicit CentralPools(Namespaces& namespaces) : namespaces_(namespaces) {}

  const ByName& by_name() const { return pools_; }
  // Returns the number of buckets that have state, in all pools.
  std::uint64_t keys() const { return keys_; }
  // Returns whether there is room for another pool of this kind.
  bool HasRoom(bool on_demand) const;

  // Returns null if there is no such pool.
  CentralPool* Find(NamespaceId id, std::string_view name) const;
  CentralPool& Create(NamespaceId id, const std::string& name, const LimitSpec& spec,
                      bool on_demand, Timestamp now);
  // Changes the definition. The buckets keep what they have spent.
  void Change(CentralPool& pool, const LimitSpec& spec, bool on_demand, Timestamp now);
  void Erase(CentralPool& pool);

  // Moves the pool to the time of a request, and forgets its buckets if a new window has begun.
  void Advance(CentralPool& pool, Timestamp now, WallTime wall);
  // Stores the state of a bucket, or removes it if the bucket is full. Call Advance() first.
  void SetBucket(CentralPool& pool, const KeyDigest& key, FineTokens full_at, Timestamp now);
  void EvictAnyBucket(CentralPool& pool);

  // Removes full buckets and empty on-demand pools. It visits at most `keys_max` keys, and returns
  // how many it has visited.
  std::size_t Sweep(Timestamp now, std::size_t keys_max);
  // Frees the memory of at most `keys_max` keys that were forgotten all at once. This does not
  // change the replicated state.
  void FreeForgottenKeys(std::size_t keys_max);

  void Save(Saver& saver) const;
  void Load(ArchiveReader& reader);
  std::string FindInconsistency() const;

 private:
  CentralPool& Insert(std::unique_ptr<CentralPool> pool);
  void ForgetBuckets(CentralPool& pool);
  // Returns when the pool may next have something to remove.
  static std::optional<Timestamp> NextSweepTime(const CentralPool& pool, Timestamp now);
  void ScheduleSweep(CentralPool& pool, std::optional<Timestamp> at);
  std::size_t SweepPool(CentralPool& pool, Timestamp now, std::size_t keys_max);

  Namespaces& namespaces_;
  ByName pools_;
  absl::btree_map<std::pair<Timestamp, std::uint64_t>, CentralPool*> by_sweep_time_;
  std::uint64_t last_number_ = 0;
  std::uint64_t keys_ = 0;
  std::size_t on_demand_pools_ = 0;
  // The keys of deleted pools and of ended windows. Freeing millions at once would stall a batch.
  std::vector<BucketTable::Buckets> forgotten_;
};

}  // namespace holdfast::core
