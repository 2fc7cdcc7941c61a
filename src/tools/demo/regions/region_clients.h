// The clients of `holdfast region demo`, each on its own thread. Both regions have two kinds:
//  - For each asset, a trader competes for the asset's lock and submits trades while it holds it.
//  - For each domain, a prober keeps acquiring locks, to measure the latency and see who serves.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <stop_token>
#include <thread>
#include <vector>

#include "holdfast/client.h"
#include "tools/demo/regions/region_fixture.h"
#include "tools/demo/regions/region_record.h"

namespace holdfast::demo {

// Returns a client that talks only to the nodes of this region.
Result<std::unique_ptr<client::Client>> ConnectToRegion(const RegionFixture& fixture, int region,
                                                        Duration timeout);

class RegionClients {
 public:
  // The times that go into the record count from `begin`.
  RegionClients(const RegionFixture& fixture, RegionRecord& record,
                std::chrono::steady_clock::time_point begin)
      : fixture_(fixture), record_(record), begin_(begin) {}

  // Starts the threads, which run until this object is destroyed.
  Status Start();
  // Suspends the region's clients, or lets them continue. A trader that was the leader then keeps
  // trading for a while without checking its lease, as a process does after a long pause.
  void SetFrozen(int region, bool frozen) { frozen_[static_cast<std::size_t>(region)] = frozen; }

 private:
  Duration Now() const { return std::chrono::steady_clock::now() - begin_; }
  // Returns whether it had to wait.
  bool WaitWhileFrozen(int region, const std::stop_token& stop) const;
  void RunTrader(client::Client& client, int region, std::size_t asset,
                 const std::stop_token& stop);
  void TradeWhileLeader(client::Client& client, int region, std::size_t asset,
                        const client::Grant& grant, Duration sent_at, const std::stop_token& stop);
  void RunProber(client::Client& client, int region, std::size_t domain,
                 const std::stop_token& stop);

  const RegionFixture& fixture_;
  RegionRecord& record_;
  const std::chrono::steady_clock::time_point begin_;
  std::array<std::atomic<bool>, kDemoRegions.size()> frozen_{};
  std::vector<std::jthread> threads_;
};

}  // namespace holdfast::demo
