// The clients of `holdfast region demo`, a thread each: in both regions a trader for each asset,
// who trades while it leads that asset, and for each domain somebody who takes a lock all the time.
#pragma once

#include <array>
#include <atomic>
#include <chrono>
#include <memory>
#include <stop_token>
#include <thread>
#include <vector>

#include "holdfast/client.h"
#include "tools/demo/regions/region_record.h"
#include "tools/demo/regions/region_fixture.h"

namespace holdfast::cli {

// One that speaks to the nodes of this region only.
Result<std::unique_ptr<client::Client>> ClientIn(const RegionStage& stage, int region,
                                                 Duration timeout);

class Traders {
 public:
  // Times in the record count from `begin`.
  Traders(const RegionStage& stage, ExchangeRecord& record,
          std::chrono::steady_clock::time_point begin)
      : stage_(stage), record_(record), begin_(begin) {}

  Status Start();
  // Its clients stand still. A trader that led then goes on for a while without a look at its
  // clock.
  void SetDark(int region, bool dark) { dark_[static_cast<std::size_t>(region)] = dark; }

 private:
  Duration Now() const { return std::chrono::steady_clock::now() - begin_; }
  // Whether it had to.
  bool WaitWhileDark(int region, const std::stop_token& stop) const;
  void Campaign(client::Client& client, int region, std::size_t asset, const std::stop_token& stop);
  void Lead(client::Client& client, int region, std::size_t asset, const client::Grant& grant,
            Duration asked_at, const std::stop_token& stop);
  void Sound(client::Client& client, int region, std::size_t domain, const std::stop_token& stop);

  const RegionStage& stage_;
  ExchangeRecord& record_;
  const std::chrono::steady_clock::time_point begin_;
  std::array<std::atomic<bool>, kDemoRegions.size()> dark_{};
  std::vector<std::jthread> threads_;
};

}  // namespace holdfast::cli
