#include "service/quota/meter.h"

#include <algorithm>

#include "common/metrics/metric_families.h"

namespace holdfast::quota {
namespace {

double Tokens(MilliTokens tokens) {
  return static_cast<double>(tokens) / kOneToken;
}

// What counts of a lease (Q3): the larger of what is acknowledged and what is offered.
QuotaSize Counted(const core::PoolLeaseView& lease) {
  return {std::max(lease.lease.size.rate, lease.offered.size.rate),
          std::max(lease.lease.size.burst, lease.offered.size.burst) +
              std::max(lease.lease.reserve, lease.offered.reserve)};
}

std::int64_t Difference(MilliTokens a, MilliTokens b) {
  return static_cast<std::int64_t>(a) - static_cast<std::int64_t>(b);
}

}  // namespace

void Meter::See(const std::string& name_space, const core::PoolView& pool, Timestamp now) {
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
  Seen seen{.leased = {}, .free = pool.free, .leases = pool.leases.size(), .offered = {}};
  for (const core::PoolLeaseView& lease : pool.leases) {
    const QuotaSize counted = Counted(lease);
    seen.leased.rate += counted.rate;
    seen.leased.burst += counted.burst;
    const auto waited = offered.find(lease.agent);
    if (!lease.acknowledged) {
      seen.offered.emplace(lease.agent, waited == offered.end() ? now : waited->second);
    } else if (waited != offered.end()) {
      taken_after_.Record(now - waited->second);
    }
  }
  slack_ = std::min({slack_, Difference(pool.in_force.rate, seen.leased.rate),
                     Difference(pool.in_force.burst, seen.leased.burst + pool.pot)});
  leased_.rate += seen.leased.rate;
  leased_.burst += seen.leased.burst;
  free_.rate += seen.free.rate;
  free_.burst += seen.free.burst;
  leases_ += seen.leases;
  pools_.emplace(key, std::move(seen));
}

void Meter::Remove(const Key& key) {
  const auto found = pools_.find(key);
  const Seen& seen = found->second;
  leased_.rate -= seen.leased.rate;
  leased_.burst -= seen.leased.burst;
  free_.rate -= seen.free.rate;
  free_.burst -= seen.free.burst;
  leases_ -= seen.leases;
  pools_.erase(found);
}

void Meter::CountOffers(std::size_t offers) {
  const std::lock_guard lock(mutex_);
  offers_ += offers;
}

void Meter::ForgetPools() {
  const std::lock_guard lock(mutex_);
  pools_.clear();
  leased_ = {};
  free_ = {};
  leases_ = 0;
}

std::string Meter::Text(std::size_t fast_clocks) const {
  metrics::MetricFamilies families;
  const std::lock_guard lock(mutex_);
  families.Gauge("holdfast_quota_pools", "Pools that agents use; 0 on a node that does not lead.",
                 pools_.size());
  families.Gauge("holdfast_quota_leases", "Leases of these pools.", leases_);
  const auto shares = [&](const char* name, const char* help, MilliTokens leased,
                          MilliTokens free) {
    families.Open(name, metrics::MetricFamilies::Type::Gauge, help);
    families.Add({{"share", "leased"}}, Tokens(leased));
    families.Add({{"share", "free"}}, Tokens(free));
  };
  shares("holdfast_quota_rate_tokens", "Rates of these pools, for a second.", leased_.rate,
         free_.rate);
  shares("holdfast_quota_burst_tokens", "Bursts and reserves of these pools.", leased_.burst,
         free_.burst);
  families.Counter("holdfast_quota_offers_total", "Other sizes that agents were offered.", offers_);
  families.Histogram("holdfast_quota_offer_taken_seconds", "From an offer until its receipt.",
                     taken_after_.Read());
  families.Gauge("holdfast_quota_slack_tokens",
                 "0, or less if more was leased of a pool than is in force: that must not be.",
                 static_cast<double>(slack_) / kOneToken);
  families.Gauge("holdfast_quota_fast_clocks",
                 "Agents whose clock runs faster than what their refills are reckoned low by.",
                 fast_clocks);
  return families.Text();
}

}  // namespace holdfast::quota
