#include "tools/demo/regions/region_record.h"

#include <algorithm>
#include <utility>

#include "tools/demo/regions/region_fixture.h"

namespace holdfast::cli {
namespace {

const char* RegionName(int region) {
  return region < 0 ? "" : kDemoRegions[static_cast<std::size_t>(region)];
}

}  // namespace

void ExchangeRecord::Submit(Trade trade) {
  const std::lock_guard lock(mutex_);
  std::uint64_t& highest = highest_[trade.asset];
  trade.accepted = trade.token >= highest;
  highest = std::max(highest, trade.token);
  history_.trades.push_back(std::move(trade));
}

void ExchangeRecord::Add(const Sounding& sounding) {
  const std::lock_guard lock(mutex_);
  history_.soundings.push_back(sounding);
}

void ExchangeRecord::Mark(Duration at, std::string what) {
  const std::lock_guard lock(mutex_);
  history_.marks.emplace_back(at, std::move(what));
}

ExchangeHistory ExchangeRecord::History() const {
  const std::lock_guard lock(mutex_);
  return history_;
}

std::uint64_t ExchangeHistory::TradesOfTwoLeaders() const {
  std::uint64_t count = 0;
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

std::uint64_t ExchangeHistory::Count(bool accepted, Duration since) const {
  return static_cast<std::uint64_t>(
      std::count_if(trades.begin(), trades.end(),
                    [&](const Trade& one) { return one.accepted == accepted && one.at >= since; }));
}

const Trade* ExchangeHistory::Leader(std::size_t asset, Duration since) const {
  const auto found = std::find_if(trades.rbegin(), trades.rend(), [&](const Trade& trade) {
    return trade.accepted && trade.asset == asset && trade.at >= since;
  });
  return found == trades.rend() ? nullptr : &*found;
}

std::optional<Duration> ExchangeHistory::FirstServed(std::size_t domain, int by,
                                                     Duration since) const {
  const auto found = std::find_if(soundings.begin(), soundings.end(), [&](const Sounding& one) {
    return one.domain == domain && one.served_by == by && one.at + one.took >= since;
  });
  return found == soundings.end() ? std::nullopt : std::optional(found->at + found->took);
}

std::optional<Duration> ExchangeHistory::MedianLatency(int region, std::size_t domain,
                                                       Duration since) const {
  std::vector<Duration> took;
  for (const Sounding& one : soundings) {
    if (one.region == region && one.domain == domain && one.served_by >= 0 && one.at >= since) {
      took.push_back(one.took);
    }
  }
  std::sort(took.begin(), took.end());
  return took.empty() ? std::nullopt : std::optional(took[took.size() / 2]);
}

Object ExchangeHistory::ToObject() const {
  std::vector<Object> leaderships;
  std::map<std::size_t, std::string> present;
  for (const Trade& trade : trades) {
    if (trade.accepted && std::exchange(present[trade.asset], trade.lease) != trade.lease) {
      leaderships.push_back({{"from_ms", ToMillis(trade.at)},
                             {"asset", kAssets[trade.asset].name},
                             {"trader_in", RegionName(trade.region)},
                             {"fencing_token", Token(trade.token)}});
    }
  }
  std::vector<Object> locks;
  locks.reserve(soundings.size());
  for (const Sounding& one : soundings) {
    locks.push_back({{"at_ms", ToMillis(one.at)},
                     {"client_in", RegionName(one.region)},
                     {"domain", kDemoDomains[one.domain]},
                     {"served_by", RegionName(one.served_by)},
                     {"took_us", static_cast<std::int64_t>(one.took.count() / 1000)}});
  }
  return {{"trades_accepted", Count(true)},
          {"trades_refused", Count(false)},
          {"trades_of_two_leaders", TradesOfTwoLeaders()},
          {"leaderships", std::move(leaderships)},
          {"locks", std::move(locks)}};
}

}  // namespace holdfast::cli
