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
  families.Open("holdfast_agent_requests_total", Type::Counter, "Requests, by verdict.");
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
       "Unpaid requests that shadow mode admitted.",
       [](const Row& row) { return static_cast<double>(row.counts.let_through); });
  each("holdfast_agent_reserve_spent_tokens_total", Type::Counter, "Tokens spent from reserves.",
       [](const Row& row) { return Tokens(row.counts.reserve); });
  each("holdfast_agent_balance_tokens", Type::Gauge, "Tokens in the bucket.",
       [](const Row& row) { return Tokens(row.balance); });
  each("holdfast_agent_rate_tokens", Type::Gauge, "Leased rate per second.",
       [](const Row& row) { return Tokens(row.rate); });
  each("holdfast_agent_burst_tokens", Type::Gauge, "Leased burst.",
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
  families.Gauge("holdfast_agent_pools", "Pools that this agent was asked for.", leases_->pools());
  const Duration left = leases_->validity().LeasesUntil() - clock.Now();
  families.Gauge("holdfast_agent_lease_left_seconds",
                 "Time until the leases expire; 0 without leases.",
                 static_cast<double>(std::max(left, Duration{}).count()) * 1e-9);
  families.Open("holdfast_agent_renewals_total", Type::Counter,
                "Renewals that were sent; the outcome of a lost one is unknown.");
  const client::QuotaLeases::Renewals renewals = leases_->renewals();
  families.Add({{"outcome", "answered"}}, static_cast<double>(renewals.answered));
  families.Add({{"outcome", "unknown"}}, static_cast<double>(renewals.failed));
  return families.Text();
}

}  // namespace holdfast::agent
