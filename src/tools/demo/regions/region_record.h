// Everything that `holdfast region demo` has observed. The record also plays the trading engine,
// which is the resource that the locks protect. Times count from the start of the demo, and
// regions are indexes into kDemoRegions.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/output.h"

namespace holdfast::demo {

struct Asset {
  const char* name;
  const char* name_space;
  int home_region;  // This region owns the asset's domain at the start.
};
inline constexpr std::array<Asset, 4> kAssets{{{"sap", "eu.equities", 0},
                                               {"asml", "eu.equities", 0},
                                               {"aapl", "us.equities", 1},
                                               {"msft", "us.equities", 1}}};
inline constexpr std::array kDemoDomains{"eu", "us"};

struct Trade {
  Duration at{};
  std::size_t asset = 0;
  int region = 0;  // The region of the trader.
  std::uint64_t token = 0;
  std::string lease;  // The lease id tells leaders apart even if their tokens were equal.
  bool accepted = false;
};

// One acquire that was sent only to measure its latency and to see which region serves it.
struct Probe {
  Duration at{};
  int region = 0;  // The region of the client.
  std::size_t domain = 0;
  int served_by = -1;  // It is -1 if the lock was not granted.
  Duration latency{};
};

struct RegionHistory {
  std::vector<Trade> trades;
  std::vector<Probe> probes;
  std::vector<std::pair<Duration, std::string>> events;

  // Counts the trades that were accepted from a leader after a trade of one of its successors.
  std::uint64_t CountTradesOfTwoLeaders() const;
  std::uint64_t CountTrades(bool accepted, Duration since = {}) const;
  // Returns null if no trade of the asset has been accepted since then.
  const Trade* FindLastAcceptedTrade(std::size_t asset, Duration since) const;
  // Returns when the region `by` first served a probe of the domain, at or after `since`.
  std::optional<Duration> FindFirstServed(std::size_t domain, int by, Duration since) const;
  // Covers the successful probes that clients in `region` have sent since then.
  std::optional<Duration> MedianLatency(int region, std::size_t domain, Duration since) const;
  // Returns the measurements as fields of the JSON report.
  cli::Object ToObject() const;
};

// All methods are thread-safe.
class RegionRecord {
 public:
  // Records the trade, and accepts it unless its fencing token is below the highest one that has
  // been seen for the asset. This is the check that docs/guides/guards.md asks of every resource.
  void SubmitTrade(Trade trade);
  void AddProbe(const Probe& probe);
  // Adds an event that the plot shows.
  void AddEvent(Duration at, std::string text);
  RegionHistory CopyHistory() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::size_t, std::uint64_t> highest_tokens_;  // The key is the asset.
  RegionHistory history_;
};

// Returns an SVG of the latencies, the owner of each domain and the leader of each asset over time.
std::string ToPlot(const RegionHistory& history, const std::string& title);

}  // namespace holdfast::demo
