// Counts the lines of applied takes, and reports them.
#include "service/observe/central_usage.h"

#include <algorithm>
#include <variant>

#include "common/metrics/metric_families.h"

namespace holdfast::observe {
namespace {

// A sketch overstates the count of an entry that has replaced another. Only what it has seen since
// then is reported, so that a flood of distinct keys does not make each of them look busy.
std::vector<CentralUsage::Rates> RatesOf(const HotResourcesView& view, std::size_t prefix_bytes) {
  std::vector<CentralUsage::Rates> rates;
  for (const HotResource& entry : view.resources) {
    if (entry.acquires > 0) {
      rates.push_back({entry.resource.substr(prefix_bytes), view.PerSecond(entry.acquires),
                       view.PerSecond(entry.waits)});
    }
  }
  std::stable_sort(rates.begin(), rates.end(),
                   [](const auto& a, const auto& b) { return a.requests > b.requests; });
  return rates;
}

}  // namespace

void CentralUsage::OnApplied(const core::Batch& batch, const core::Applied& applied) {
  const std::lock_guard lock(mutex_);
  keys_ = applied.central_keys;
  busy_pools_.Advance(batch.time);
  busy_keys_.Advance(batch.time);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (const auto* taken = std::get_if<core::TokensTaken>(&applied.outcomes[i])) {
      const core::Command& command = batch.commands[i];
      const std::vector<core::TakeLine>& lines = std::get<core::TakeTokens>(command.body).lines;
      for (std::size_t line = 0; line < lines.size(); ++line) {
        Count(command.name_space, lines[line], taken->results[line]);
      }
    }
  }
}

CentralUsage::PoolCounts& CentralUsage::CountsOf(const std::string& name_space,
                                                 const std::string& pool) {
  lookup_.first = name_space;
  lookup_.second = pool;
  const auto found = counts_.find(lookup_);
  if (found != counts_.end()) {
    return found->second;
  }
  return counts_.size() < kPoolsLabelledMax ? counts_[lookup_] : counts_[{}];
}

void CentralUsage::Count(const std::string& name_space, const core::TakeLine& line,
                         const core::TakeResult& result) {
  using core::TakeAction;
  using core::TakeVerdict;
  if (result.verdict == TakeVerdict::kNoPool) {
    ++counts_[{}].requests.back();  // Callers can make up any number of names.
    return;
  }
  if (result.verdict == TakeVerdict::kOk && !result.admitted) {
    return;  // Another pool has refused the request.
  }
  PoolCounts& counts = CountsOf(name_space, line.pool);
  const bool is_refused = result.verdict != TakeVerdict::kOk;
  const bool is_request = line.action == TakeAction::kTake || line.action == TakeAction::kCheck;
  if (is_request || is_refused) {
    // The first verdicts are in the order of kResults, and all others are mistakes.
    ++counts.requests[std::min(static_cast<std::size_t>(result.verdict), kResults.size() - 1)];
    counts.let_through += is_refused && result.admitted ? 1 : 0;
    if (result.verdict >= TakeVerdict::kAboveLimit && !result.admitted) {
      return;  // The caller gets an error, which is not a refusal.
    }
    busy_pools_.Add(name_space, line.pool, true, is_refused);
    if (!line.key.empty()) {
      pool_and_key_.assign(line.pool).append(" ").append(line.key);
      busy_keys_.Add(name_space, pool_and_key_, true, is_refused);
    }
  } else if (line.action == TakeAction::kCharge) {
    counts.charged += static_cast<double>(line.cost) / kOneToken;
  } else {
    ++counts.refunds;
  }
  counts.capped += static_cast<double>(result.capped) / kOneToken;
}

CentralUsage::Decisions CentralUsage::DecisionsOf(const std::string& name_space,
                                                  const std::string& pool) const {
  const std::lock_guard lock(mutex_);
  const auto found = counts_.find({name_space, pool});
  if (found == counts_.end()) {
    return {};
  }
  const auto& [paid, empty, key_limit, invalid] = found->second.requests;
  return {paid, empty, key_limit, invalid};
}

std::vector<CentralUsage::Rates> CentralUsage::BusiestPools(std::string_view name_space) const {
  const std::lock_guard lock(mutex_);
  return RatesOf(busy_pools_.Top(HotResources::kPlacesMax,
                                 [&](std::string_view in, std::string_view /*pool*/) {
                                   return in == name_space;
                                 }),
                 0);
}

std::vector<CentralUsage::Rates> CentralUsage::BusiestKeys(std::string_view name_space,
                                                           std::string_view pool,
                                                           std::size_t limit) const {
  const std::string prefix = std::string(pool) + " ";
  const auto is_of_pool = [&](std::string_view in, std::string_view entry) {
    return in == name_space && entry.starts_with(prefix);
  };
  const std::lock_guard lock(mutex_);
  std::vector<Rates> keys =
      RatesOf(busy_keys_.Top(HotResources::kPlacesMax, is_of_pool), prefix.size());
  keys.resize(std::min(keys.size(), limit));
  return keys;
}

std::uint64_t CentralUsage::keys() const {
  const std::lock_guard lock(mutex_);
  return keys_;
}

void CentralUsage::AddMetrics(metrics::MetricFamilies& families, const PoolFilter& may_see) const {
  using Type = metrics::MetricFamilies::Type;
  std::unique_lock lock(mutex_);
  auto all_counts = counts_;
  const std::uint64_t keys = keys_;
  lock.unlock();
  std::erase_if(all_counts,
                [&](const auto& pool) { return !may_see(pool.first.first, pool.first.second); });
  // The label is not called `namespace`, because Kubernetes gives that label to every target.
  families.Open("holdfast_quota_central_requests_total", Type::Counter,
                "Decisions of central pools. The result is paid, empty, key_limit or invalid. "
                "Unknown pools, and pools beyond the first 1,000, have an empty name.");
  for (const auto& [name, counts] : all_counts) {
    for (std::size_t i = 0; i < kResults.size(); ++i) {
      families.Add({{"pool_namespace", name.first}, {"pool", name.second}, {"result", kResults[i]}},
                   static_cast<double>(counts.requests[i]));
    }
  }
  const auto add_counter = [&](const char* family, const char* help, auto PoolCounts::*count) {
    families.Open(family, Type::Counter, help);
    for (const auto& [name, counts] : all_counts) {
      families.Add({{"pool_namespace", name.first}, {"pool", name.second}},
                   static_cast<double>(counts.*count));
    }
  };
  add_counter("holdfast_quota_central_let_through_total",
              "Requests that were admitted only because their central pool is in shadow mode.",
              &PoolCounts::let_through);
  add_counter("holdfast_quota_central_charged_tokens_total",
              "Tokens that were charged to a central pool after a request.", &PoolCounts::charged);
  add_counter(
      "holdfast_quota_central_capped_tokens_total",
      "The part of these charges that is not owed, because it exceeded the pool's max_debt.",
      &PoolCounts::capped);
  add_counter("holdfast_quota_central_refunds_total", "Refunds and resets of a central pool.",
              &PoolCounts::refunds);
  families.Gauge("holdfast_quota_central_keys",
                 "Buckets of central pools that have state. Full buckets have none.", keys);
  families.Gauge("holdfast_quota_central_keys_max",
                 "The number of such buckets from which the service refuses new keys.",
                 core::kServiceKeysMax);
}

}  // namespace holdfast::observe
