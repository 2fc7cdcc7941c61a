#include "tools/demo/regions/region_record.h"

#include <algorithm>
#include <utility>

#include "tools/demo/regions/region_fixture.h"

namespace holdfast::demo {

void RegionRecord::SubmitTrade(Trade trade) {
  const std::lock_guard lock(mutex_);
  std::uint64_t& highest = highest_tokens_[trade.asset];
  trade.accepted = trade.token >= highest;
  highest = std::max(highest, trade.token);
  history_.trades.push_back(std::move(trade));
}

void RegionRecord::AddProbe(const Probe& probe) {
  const std::lock_guard lock(mutex_);
  history_.probes.push_back(probe);
}

void RegionRecord::AddEvent(Duration at, std::string text) {
  const std::lock_guard lock(mutex_);
  history_.events.emplace_back(at, std::move(text));
}

RegionHistory RegionRecord::CopyHistory() const {
  const std::lock_guard lock(mutex_);
  return history_;
}

std::uint64_t RegionHistory::CountTradesOfTwoLeaders() const {
  std::uint64_t count = 0;
  // For each asset, these are the leases of its leaders in the order of their first accepted trade.
  std::map<std::size_t, std::vector<std::string>> leaderships;
  for (const Trade& trade : trades) {
    std::vector<std::string>& seen = leaderships[trade.asset];
    if (trade.accepted && std::find(seen.begin(), seen.end(), trade.lease) == seen.end()) {
      seen.push_back(trade.lease);
    }
    count += trade.accepted && trade.lease != seen.back() ? 1 : 0;
  }
  return count;
}

std::uint64_t RegionHistory::CountTrades(bool accepted, Duration since) const {
  return static_cast<std::uint64_t>(
      std::count_if(trades.begin(), trades.end(),
                    [&](const Trade& one) { return one.accepted == accepted && one.at >= since; }));
}

const Trade* RegionHistory::FindLastAcceptedTrade(std::size_t asset, Duration since) const {
  const auto found = std::find_if(trades.rbegin(), trades.rend(), [&](const Trade& trade) {
    return trade.accepted && trade.asset == asset && trade.at >= since;
  });
  return found == trades.rend() ? nullptr : &*found;
}

std::optional<Duration> RegionHistory::FindFirstServed(std::size_t domain, int by,
                                                       Duration since) const {
  const auto found = std::find_if(probes.begin(), probes.end(), [&](const Probe& one) {
    return one.domain == domain && one.served_by == by && one.at + one.latency >= since;
  });
  return found == probes.end() ? std::nullopt : std::optional(found->at + found->latency);
}

std::optional<Duration> RegionHistory::MedianLatency(int region, std::size_t domain,
                                                     Duration since) const {
  std::vector<Duration> latencies;
  for (const Probe& one : probes) {
    if (one.region == region && one.domain == domain && one.served_by >= 0 && one.at >= since) {
      latencies.push_back(one.latency);
    }
  }
  std::sort(latencies.begin(), latencies.end());
  return latencies.empty() ? std::nullopt : std::optional(latencies[latencies.size() / 2]);
}

cli::Object RegionHistory::ToObject() const {
  std::vector<cli::Object> leaderships;
  std::map<std::size_t, std::string> current_leases;
  for (const Trade& trade : trades) {
    if (trade.accepted && std::exchange(current_leases[trade.asset], trade.lease) != trade.lease) {
      leaderships.push_back({{"from_ms", ToMillis(trade.at)},
                             {"asset", kAssets[trade.asset].name},
                             {"trader_in", RegionName(trade.region)},
                             {"fencing_token", cli::Token(trade.token)}});
    }
  }
  std::vector<cli::Object> locks;
  locks.reserve(probes.size());
  for (const Probe& one : probes) {
    locks.push_back({{"at_ms", ToMillis(one.at)},
                     {"client_in", RegionName(one.region)},
                     {"domain", kDemoDomains[one.domain]},
                     {"served_by", one.served_by < 0 ? "" : RegionName(one.served_by)},
                     {"took_us", static_cast<std::int64_t>(one.latency.count() / 1000)}});
  }
  return {{"trades_accepted", CountTrades(true)},
          {"trades_refused", CountTrades(false)},
          {"trades_of_two_leaders", CountTradesOfTwoLeaders()},
          {"leaderships", std::move(leaderships)},
          {"locks", std::move(locks)}};
}

}  // namespace holdfast::demo
