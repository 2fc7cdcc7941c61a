// The metrics of a quota agent. docs/reference/metrics.md lists them.
#include <algorithm>
#include <array>

#include "agent/quota/agent.h"
#include "common/metrics/metric_families.h"

namespace holdfast::agent {
namespace {

using metrics::MetricFamilies;
using Type = MetricFamilies::Type;

// Indexed by bucket::Verdict.
constexpr std::array<const char*, client::DecisionCounter::kVerdicts> kResults{
    "paid", "paid_by_reserve", "empty", "no_lease", "above_burst", "above_pool"};

// Only the first pools that were used get a label, to bound the number of series.
constexpr std::size_t kPoolsShown = 1'000;

struct Row {
  std::string pool;
  client::DecisionCounter::Counts counts;
  MilliTokens balance = 0;
  MilliTokens rate = 0;
  MilliTokens burst = 0;
};

double Tokens(MilliTokens tokens) {
  return static_cast<double>(tokens) / kOneToken;
}

void AddPools(MetricFamilies& families, const std::vector<Row>& rows) {
  families.Open("holdfast_agent_requests_total", Type::Counter,
                "Rate limit decisions, by pool and result.");
  for (const Row& row : rows) {
    for (std::size_t i = 0; i < kResults.size(); ++i) {
      families.Add({{"pool", row.pool}, {"result", kResults[i]}},
                   static_cast<double>(row.counts.requests[i]));
    }
  }
  const auto each = [&](const char* name, Type type, const char* help, const auto& value_of) {
    families.Open(name, type, help);
    for (const Row& row : rows) {
      families.Add({{"pool", row.pool}}, value_of(row));
    }
  };
  each("holdfast_agent_let_through_total", Type::Counter,
       "Requests that would have been rejected, but were admitted because the pool is in shadow "
       "mode.",
       [](const Row& row) { return static_cast<double>(row.counts.let_through); });
  each("holdfast_agent_reserve_spent_tokens_total", Type::Counter,
       "Tokens that were spent from the agent's reserve.",
       [](const Row& row) { return Tokens(row.counts.reserve); });
  each("holdfast_agent_balance_tokens", Type::Gauge, "Tokens that are in the agent's bucket now.",
       [](const Row& row) { return Tokens(row.balance); });
  each("holdfast_agent_rate_tokens", Type::Gauge,
       "The rate of the agent's lease, in tokens per second.",
       [](const Row& row) { return Tokens(row.rate); });
  each("holdfast_agent_burst_tokens", Type::Gauge, "The burst of the agent's lease, in tokens.",
       [](const Row& row) { return Tokens(row.burst); });
}

}  // namespace

std::string Agent::Metrics() const {
  SystemClock clock;
  std::vector<Row> rows;
  leases_->ForEachPool([&](const std::string& name, const client::LeasedPool& pool) {
    if (pool.number < kPoolsShown) {
      rows.push_back({name, pool.decisions.counts(), pool.bucket.TryTake(0, clock).left,
                      pool.rate.load(std::memory_order_relaxed),
                      pool.burst.load(std::memory_order_relaxed)});
    }
  });
  MetricFamilies families;
  AddPools(families, rows);
  families.Gauge("holdfast_agent_pools", "Pools for which this agent has received requests.",
                 leases_->pools());
  const Duration left = leases_->validity().LeasesUntil() - clock.Now();
  families.Gauge("holdfast_agent_lease_left_seconds",
                 "How long the agent can keep admitting requests without reaching the service. It "
                 "is 0 if the agent has no leases.",
                 static_cast<double>(std::max(left, Duration{}).count()) * 1e-9);
  families.Open("holdfast_agent_renewals_total", Type::Counter,
                "Lease renewals that were sent to the service. The outcome is \"answered\", or "
                "\"unknown\" if no response arrived.");
  const client::QuotaLeases::Renewals renewals = leases_->renewals();
  families.Add({{"outcome", "answered"}}, static_cast<double>(renewals.answered));
  families.Add({{"outcome", "unknown"}}, static_cast<double>(renewals.failed));
  return families.Text();
}

}  // namespace holdfast::agent
