// The trading engine of `holdfast region demo`, which is the protected resource, and the record of
// all that the demonstration has seen. Times count from its beginning. Thread-safe.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <vector>

#include "common/cmdline/output.h"

namespace holdfast::cli {

struct Asset {
  const char* name;
  const char* name_space;
  int home;  // the region that has its domain at first
};
inline constexpr std::array<Asset, 4> kAssets{{{"sap", "eu.equities", 0},
                                               {"asml", "eu.equities", 0},
                                               {"aapl", "us.equities", 1},
                                               {"msft", "us.equities", 1}}};
inline constexpr std::array kDemoDomains{"eu", "us"};

struct Trade {
  Duration at{};
  std::size_t asset = 0;
  int region = 0;  // of the trader
  std::uint64_t token = 0;
  std::string lease;  // tells leaderships apart without the token
  bool accepted = false;
};

// One lock that was taken, and given back, to see how long that takes and who answers.
struct Sounding {
  Duration at{};
  int region = 0;  // of the client
  std::size_t domain = 0;
  int served_by = -1;  // -1: nobody
  Duration took{};     // of the acquire
};

struct ExchangeHistory {
  std::vector<Trade> trades;
  std::vector<Sounding> soundings;
  std::vector<std::pair<Duration, std::string>> marks;

  // Accepted of a leadership after one of another leadership that had come later.
  std::uint64_t TradesOfTwoLeaders() const;
  std::uint64_t Count(bool accepted, Duration since = {}) const;
  // The newest that was accepted; null if there is none since then.
  const Trade* Leader(std::size_t asset, Duration since) const;
  // Of the first sounding since then that this region has served, when it was answered.
  std::optional<Duration> FirstServed(std::size_t domain, int by, Duration since) const;
  std::optional<Duration> MedianLatency(int region, std::size_t domain, Duration since) const;
  Object ToObject() const;
};

class ExchangeRecord {
 public:
  // The guard of docs/FENCING.md: refused below the highest token that was seen for the asset.
  void Submit(Trade trade);
  void Add(const Sounding& sounding);
  void Mark(Duration at, std::string what);
  ExchangeHistory History() const;

 private:
  mutable std::mutex mutex_;
  std::map<std::size_t, std::uint64_t> highest_;
  ExchangeHistory history_;
};

// Latency, who serves each domain, and who leads each asset, over time, as SVG.
std::string ToPlot(const ExchangeHistory& history, const std::string& title);

}  // namespace holdfast::cli
