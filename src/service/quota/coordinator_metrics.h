// The coordinator's metrics, summed over all pools in use. The class is thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "common/base/histogram.h"
#include "common/base/quota_size.h"
#include "service/core/view.h"

namespace holdfast::quota {

class CoordinatorMetrics {
 public:
  // Records the state of a pool. Call it whenever the pool has changed.
  void RecordPool(const std::string& name_space, const core::PoolView& pool, Timestamp now);
  void CountOffers(std::size_t offers);
  // Clears the pool gauges. Call it when another node is the leader and reports them.
  void ForgetPools();

  // Returns the metrics in the Prometheus text format.
  std::string Text(std::size_t fast_clocks) const;

 private:
  using Key = std::pair<std::string, std::string>;  // A namespace and a pool.
  struct PoolStats {
    QuotaSize leased;
    QuotaSize free;
    std::size_t leases = 0;
    // When each agent's pending offer was first seen.
    std::map<std::string, Timestamp> offered;
  };
  void Remove(const Key& key);

  mutable std::mutex mutex_;
  std::map<Key, PoolStats> pools_;
  // Sums over `pools_`.
  QuotaSize leased_;
  QuotaSize free_;
  std::size_t leases_ = 0;
  std::uint64_t offers_ = 0;
  std::int64_t slack_ = 0;  // The lowest limit minus leased amount ever seen, capped at 0.
  Histogram acknowledgement_latency_;
};

}  // namespace holdfast::quota
