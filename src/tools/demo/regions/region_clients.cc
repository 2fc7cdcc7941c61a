#include "tools/demo/regions/region_clients.h"

#include <algorithm>
#include <string>
#include <utility>

namespace holdfast::demo {
namespace {

constexpr Duration kLeaseTtl = Seconds(4);
constexpr Duration kTradeInterval = Millis(20);
constexpr Duration kRequestInterval = Millis(100);
// After a freeze, an old leader keeps trading for this long before it checks its lease.
constexpr Duration kStaleTradingTime = Seconds(2);
// A trader outside of the domain's region waits this long, so that the local trader usually leads.
constexpr Duration kHeadStart = Millis(500);

client::AcquireRequest MakeAcquireRequest(std::string name_space, std::string resource,
                                          int region) {
  client::AcquireRequest request;
  request.namespace_name = std::move(name_space);
  request.resource = std::move(resource);
  request.owner = RegionName(region);
  request.ttl = kLeaseTtl;
  return request;
}

}  // namespace

Result<std::unique_ptr<client::Client>> ConnectToRegion(const RegionFixture& fixture, int region,
                                                        Duration timeout) {
  client::ClientOptions options;
  options.endpoints = fixture.endpoints(region);
  options.timeout = timeout;
  options.attempt_timeout = std::min(timeout, options.attempt_timeout);
  return client::Client::Create(options);
}

Status RegionClients::Start() {
  for (int region = 0; region < kRegionCount; ++region) {
    for (std::size_t job = 0; job < kAssets.size() + kDemoDomains.size(); ++job) {
      // The timeout is too short for the library to retry, so a refusal becomes visible at once.
      auto connected = ConnectToRegion(fixture_, region, Millis(500));
      if (!connected.ok()) {
        return connected.error();
      }
      threads_.emplace_back(
          [this, client = std::move(*connected), region, job](const std::stop_token& stop) {
            if (job < kAssets.size()) {
              RunTrader(*client, region, job, stop);
            } else {
              RunProber(*client, region, job - kAssets.size(), stop);
            }
          });
    }
  }
  return {};
}

bool RegionClients::WaitWhileFrozen(int region, const std::stop_token& stop) const {
  bool waited = false;
  for (; frozen_[static_cast<std::size_t>(region)] && !stop.stop_requested(); waited = true) {
    std::this_thread::sleep_for(kTradeInterval);
  }
  return waited;
}

void RegionClients::RunTrader(client::Client& client, int region, std::size_t asset,
                              const std::stop_token& stop) {
  std::this_thread::sleep_for(kAssets[asset].home_region == region ? Duration{} : kHeadStart);
  while (!stop.stop_requested()) {
    WaitWhileFrozen(region, stop);
    const Duration sent_at = Now();
    const auto result =
        client.Acquire(MakeAcquireRequest(kAssets[asset].name_space, kAssets[asset].name, region));
    if (result.ok() && result->granted() != nullptr) {
      TradeWhileLeader(client, region, asset, *result->granted(), sent_at, stop);
    }
    const std::optional<client::Home> home = client.LastHome();
    const bool far = home && home->region != RegionName(region);
    std::this_thread::sleep_for(result.ok() && far ? kHeadStart : kRequestInterval);
  }
}

void RegionClients::TradeWhileLeader(client::Client& client, int region, std::size_t asset,
                                     const client::Grant& grant, Duration sent_at,
                                     const std::stop_token& stop) {
  const auto trade = [&] {
    record_.SubmitTrade({Now(), asset, region, grant.fencing_token, grant.lease_id});
    std::this_thread::sleep_for(kTradeInterval);
  };
  Duration deadline = sent_at + grant.remaining;
  for (Duration renew_at = sent_at + kLeaseTtl / 4; !stop.stop_requested(); trade()) {
    if (WaitWhileFrozen(region, stop)) {
      for (const Duration until = Now() + kStaleTradingTime;
           Now() < until && !stop.stop_requested();) {
        trade();
      }
    }
    if (const Duration now = Now(); now >= renew_at && now < deadline) {
      const auto result =
          client.Renew({kAssets[asset].name_space, kAssets[asset].name, grant.lease_id});
      if (result.ok()) {
        deadline = result->renewed() != nullptr ? now + result->renewed()->remaining : now;
      }
      renew_at = Now() + (result.ok() ? kLeaseTtl / 4 : kRequestInterval);
    }
    if (Now() >= deadline) {
      return;
    }
  }
}

void RegionClients::RunProber(client::Client& client, int region, std::size_t domain,
                              const std::stop_token& stop) {
  const std::string name_space = std::string(kDemoDomains[domain]) + ".equities";
  for (int number = 0; !stop.stop_requested(); ++number) {
    WaitWhileFrozen(region, stop);
    const std::string resource = "probe/" + std::to_string(region) + "/" + std::to_string(number);
    Probe probe{.at = Now(), .region = region, .domain = domain};
    const auto result = client.Acquire(MakeAcquireRequest(name_space, resource, region));
    probe.latency = Now() - probe.at;
    if (const std::optional<client::Home> home = client.LastHome();
        home.has_value() && result.ok() && result->granted() != nullptr) {
      probe.served_by = home->region == kDemoRegions[0] ? 0 : 1;
      // If the release fails, the lease expires by itself.
      (void)client.Release({name_space, resource, result->granted()->lease_id});
    }
    record_.AddProbe(probe);
    std::this_thread::sleep_for(kRequestInterval);
  }
}

}  // namespace holdfast::demo
