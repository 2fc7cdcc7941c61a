// Keeps running sums over the pools, and formats them for Prometheus.
#include "service/quota/coordinator_metrics.h"

#include <algorithm>

#include "common/metrics/metric_families.h"

namespace holdfast::quota {
namespace {

double Tokens(MilliTokens tokens) {
  return static_cast<double>(tokens) / kOneToken;
}

// Returns what a lease occupies: the larger of its acknowledged and its offered size (Q3).
QuotaSize CountedSize(const core::PoolLeaseView& lease) {
  return {std::max(lease.lease.size.rate, lease.offered.size.rate),
          std::max(lease.lease.size.burst, lease.offered.size.burst) +
              std::max(lease.lease.reserve, lease.offered.reserve)};
}

std::int64_t Difference(MilliTokens a, MilliTokens b) {
  return static_cast<std::int64_t>(a) - static_cast<std::int64_t>(b);
}

}  // namespace

void CoordinatorMetrics::RecordPool(const std::string& name_space, const core::PoolView& pool,
                                    Timestamp now) {
  const std::lock_guard lock(mutex_);
  const Key key(name_space, pool.pool);
  std::map<std::string, Timestamp> offered;
  if (const auto before = pools_.find(key); before != pools_.end()) {
    offered = std::move(before->second.offered);
    Remove(key);
  }
  if (!pool.exists) {
    return;
  }
  PoolStats stats{.leased = {}, .free = pool.free, .leases = pool.leases.size(), .offered = {}};
  for (const core::PoolLeaseView& lease : pool.leases) {
    const QuotaSize counted = CountedSize(lease);
    stats.leased.rate += counted.rate;
    stats.leased.burst += counted.burst;
    const auto waited = offered.find(lease.agent);
    if (!lease.acknowledged) {
      stats.offered.emplace(lease.agent, waited == offered.end() ? now : waited->second);
    } else if (waited != offered.end()) {
      acknowledgement_latency_.Record(now - waited->second);
    }
  }
  slack_ = std::min({slack_, Difference(pool.in_force.rate, stats.leased.rate),
                     Difference(pool.in_force.burst, stats.leased.burst + pool.pot)});
  leased_.rate += stats.leased.rate;
  leased_.burst += stats.leased.burst;
  free_.rate += stats.free.rate;
  free_.burst += stats.free.burst;
  leases_ += stats.leases;
  pools_.emplace(key, std::move(stats));
}

void CoordinatorMetrics::Remove(const Key& key) {
  const auto found = pools_.find(key);
  const PoolStats& stats = found->second;
  leased_.rate -= stats.leased.rate;
  leased_.burst -= stats.leased.burst;
  free_.rate -= stats.free.rate;
  free_.burst -= stats.free.burst;
  leases_ -= stats.leases;
  pools_.erase(found);
}

void CoordinatorMetrics::CountOffers(std::size_t offers) {
  const std::lock_guard lock(mutex_);
  offers_ += offers;
}

void CoordinatorMetrics::ForgetPools() {
  const std::lock_guard lock(mutex_);
  pools_.clear();
  leased_ = {};
  free_ = {};
  leases_ = 0;
}

std::string CoordinatorMetrics::Text(std::size_t fast_clocks) const {
  metrics::MetricFamilies families;
  const std::lock_guard lock(mutex_);
  families.Gauge("holdfast_quota_pools",
                 "Pools that agents have used since this node became the leader.", pools_.size());
  families.Gauge("holdfast_quota_leases", "Leases that agents hold on these pools.", leases_);
  const auto shares = [&](const char* name, const char* help, MilliTokens leased,
                          MilliTokens free) {
    families.Open(name, metrics::MetricFamilies::Type::Gauge, help);
    families.Add({{"share", "leased"}}, Tokens(leased));
    families.Add({{"share", "free"}}, Tokens(free));
  };
  shares("holdfast_quota_rate_tokens",
         "The sum of the rates of these pools in tokens per second, split into the leased and the "
         "free share.",
         leased_.rate, free_.rate);
  shares("holdfast_quota_burst_tokens",
         "The sum of the bursts and reserves of these pools, split into the leased and the free "
         "share.",
         leased_.burst, free_.burst);
  families.Counter("holdfast_quota_offers_total", "New lease sizes that were offered to agents.",
                   offers_);
  families.Histogram("holdfast_quota_offer_taken_seconds",
                     "The time from an offer until the agent acknowledged it. It shows how fast "
                     "quota moves between agents.",
                     acknowledgement_latency_.Read());
  families.Gauge("holdfast_quota_slack_tokens",
                 "The value is 0 unless there is a bug. A negative value means that a pool was "
                 "leased beyond its limit.",
                 static_cast<double>(slack_) / kOneToken);
  families.Gauge("holdfast_quota_fast_clocks", "Agents whose clock runs more than 0.1% fast.",
                 fast_clocks);
  return families.Text();
}

}  // namespace holdfast::quota
