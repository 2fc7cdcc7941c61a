// Counts the decisions of central pools, for the metrics and for `holdfast quota top`. Keys appear
// only in a small sketch of the busiest ones, and never in a metric. The class is thread-safe.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "service/core/command.h"
#include "service/core/event.h"
#include "service/observe/hot_resources.h"

namespace holdfast::metrics {
class MetricFamilies;
}  // namespace holdfast::metrics

namespace holdfast::observe {

class CentralUsage {
 public:
  // Further pools are counted together under an empty name, to bound the number of series.
  static constexpr std::size_t kPoolsLabelledMax = 1000;

  // The requests per second of a pool or a key, over about the last 15 to 30 seconds.
  struct Rates {
    std::string name;
    double requests = 0;
    double refused = 0;
  };

  // The requests of a pool by their result, since the process was started.
  struct Decisions {
    std::uint64_t paid = 0;
    std::uint64_t empty = 0;
    std::uint64_t key_limit = 0;
    std::uint64_t invalid = 0;
  };

  void OnApplied(const core::Batch& batch, const core::Applied& applied);

  Decisions DecisionsOf(const std::string& name_space, const std::string& pool) const;
  // These return the busiest first. Pools and keys with little traffic may be missing.
  std::vector<Rates> BusiestPools(std::string_view name_space) const;
  std::vector<Rates> BusiestKeys(std::string_view name_space, std::string_view pool,
                                 std::size_t limit) const;
  // Returns the number of buckets that have state.
  std::uint64_t keys() const;
  // Leaves out the pools for whose namespace and name `may_see` returns false.
  using PoolFilter = std::function<bool(const std::string&, const std::string&)>;
  void AddMetrics(metrics::MetricFamilies& families, const PoolFilter& may_see) const;

 private:
  static constexpr std::array kResults{"paid", "empty", "key_limit", "invalid"};
  struct PoolCounts {
    std::array<std::uint64_t, kResults.size()> requests{};
    std::uint64_t let_through = 0;
    double charged = 0;  // The remaining counts are in tokens.
    double capped = 0;
    std::uint64_t refunds = 0;
  };

  PoolCounts& CountsOf(const std::string& name_space, const std::string& pool);
  void Count(const std::string& name_space, const core::TakeLine& line,
             const core::TakeResult& result);

  mutable std::mutex mutex_;
  // The keys of `counts_` are a namespace and a pool.
  std::map<std::pair<std::string, std::string>, PoolCounts> counts_;
  // Each request counts as an operation, and a refused one also as a wait.
  HotResources busy_pools_{HotResources::kPlacesMax};
  HotResources busy_keys_{HotResources::kPlacesMax};  // By the pool's name, a space, and the key.
  std::uint64_t keys_ = 0;
  // These are members only to reuse their memory.
  std::pair<std::string, std::string> lookup_;
  std::string pool_and_key_;
};

}  // namespace holdfast::observe
