#include "tools/demo/regions/region_clients.h"

#include <algorithm>
#include <string>
#include <utility>

namespace holdfast::cli {
namespace {

constexpr Duration kLeadership = Seconds(4);
constexpr Duration kTradeEvery = Millis(20);
constexpr Duration kAskEvery = Millis(100);
constexpr Duration kUnaware = Seconds(2);
// Who is far from a domain lets those go first who are near.
constexpr Duration kHeadStart = Millis(500);

client::AcquireRequest RequestFor(std::string name_space, std::string resource, int region) {
  client::AcquireRequest request;
  request.namespace_name = std::move(name_space);
  request.resource = std::move(resource);
  request.owner = kDemoRegions[static_cast<std::size_t>(region)];
  request.ttl = kLeadership;
  return request;
}

}  // namespace

Result<std::unique_ptr<client::Client>> ClientIn(const RegionStage& stage, int region,
                                                 Duration timeout) {
  client::ClientOptions options;
  options.endpoints = stage.endpoints(region);
  options.timeout = timeout;
  options.attempt_timeout = std::min(timeout, options.attempt_timeout);
  return client::Client::Create(options);
}

Status Traders::Start() {
  for (int region = 0; region < RegionStage::kWitness; ++region) {
    for (std::size_t job = 0; job < kAssets.size() + kDemoDomains.size(); ++job) {
      // Too short for the library to try again: so a refusal shows at once.
      auto made = ClientIn(stage_, region, Millis(500));
      if (!made.ok()) {
        return made.error();
      }
      threads_.emplace_back(
          [this, client = std::move(*made), region, job](const std::stop_token& stop) {
            if (job < kAssets.size()) {
              Campaign(*client, region, job, stop);
            } else {
              Sound(*client, region, job - kAssets.size(), stop);
            }
          });
    }
  }
  return {};
}

bool Traders::WaitWhileDark(int region, const std::stop_token& stop) const {
  bool waited = false;
  for (; dark_[static_cast<std::size_t>(region)] && !stop.stop_requested(); waited = true) {
    std::this_thread::sleep_for(kTradeEvery);
  }
  return waited;
}

void Traders::Campaign(client::Client& client, int region, std::size_t asset,
                       const std::stop_token& stop) {
  std::this_thread::sleep_for(kAssets[asset].home == region ? Duration{} : kHeadStart);
  while (!stop.stop_requested()) {
    WaitWhileDark(region, stop);
    const Duration asked_at = Now();
    const auto result =
        client.Acquire(RequestFor(kAssets[asset].name_space, kAssets[asset].name, region));
    if (result.ok() && result->granted() != nullptr) {
      Lead(client, region, asset, *result->granted(), asked_at, stop);
    }
    const std::optional<client::Home> home = client.LastHome();
    const bool far = home && home->region != kDemoRegions[static_cast<std::size_t>(region)];
    std::this_thread::sleep_for(result.ok() && far ? kHeadStart : kAskEvery);
  }
}

void Traders::Lead(client::Client& client, int region, std::size_t asset,
                   const client::Grant& grant, Duration asked_at, const std::stop_token& stop) {
  const auto trade = [&] {
    record_.Submit({Now(), asset, region, grant.fencing_token, grant.lease_id});
    std::this_thread::sleep_for(kTradeEvery);
  };
  Duration deadline = asked_at + grant.remaining;
  for (Duration renew_at = asked_at + kLeadership / 4; !stop.stop_requested(); trade()) {
    if (WaitWhileDark(region, stop)) {
      for (const Duration aware = Now() + kUnaware; Now() < aware && !stop.stop_requested();) {
        trade();
      }
    }
    if (const Duration now = Now(); now >= renew_at && now < deadline) {
      const auto result =
          client.Renew({kAssets[asset].name_space, kAssets[asset].name, grant.lease_id});
      if (result.ok()) {
        deadline = result->renewed() != nullptr ? now + result->renewed()->remaining : now;
      }
      renew_at = Now() + (result.ok() ? kLeadership / 4 : kAskEvery);
    }
    if (Now() >= deadline) {
      return;
    }
  }
}

void Traders::Sound(client::Client& client, int region, std::size_t domain,
                    const std::stop_token& stop) {
  const std::string name_space = std::string(kDemoDomains[domain]) + ".equities";
  for (int number = 0; !stop.stop_requested(); ++number) {
    WaitWhileDark(region, stop);
    const std::string resource =
        "sounding/" + std::to_string(region) + "/" + std::to_string(number);
    Sounding sounding{.at = Now(), .region = region, .domain = domain};
    const auto result = client.Acquire(RequestFor(name_space, resource, region));
    sounding.took = Now() - sounding.at;
    if (const std::optional<client::Home> home = client.LastHome();
        home.has_value() && result.ok() && result->granted() != nullptr) {
      sounding.served_by = home->region == kDemoRegions[0] ? 0 : 1;
      (void)client.Release({name_space, resource, result->granted()->lease_id});  // or it runs out
    }
    record_.Add(sounding);
    std::this_thread::sleep_for(kAskEvery);
  }
}

}  // namespace holdfast::cli
