// What the coordinator measures of all pools that are in use, for metrics. Any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <mutex>
#include <string>
#include <utility>

#include "common/base/histogram.h"
#include "common/base/quota_size.h"
#include "service/core/view.h"

namespace holdfast::quota {

class Meter {
 public:
  // A pool as the book of the core has it, whenever something of it has changed.
  void See(const std::string& name_space, const core::PoolView& pool, Timestamp now);
  void CountOffers(std::size_t offers);
  // Another node leads, and shows them.
  void ForgetPools();

  // In the text format of Prometheus.
  std::string Text(std::size_t fast_clocks) const;

 private:
  using Key = std::pair<std::string, std::string>;  // namespace and pool
  struct Seen {
    QuotaSize leased;
    QuotaSize free;
    std::size_t leases = 0;
    std::map<std::string, Timestamp> offered;  // by agent, while the offer waits for its receipt
  };
  void Remove(const Key& key);

  mutable std::mutex mutex_;
  std::map<Key, Seen> pools_;
  // Over all of these.
  QuotaSize leased_;
  QuotaSize free_;
  std::size_t leases_ = 0;
  std::uint64_t offers_ = 0;
  std::int64_t slack_ = 0;  // the least that was seen, if that was below 0
  Histogram taken_after_;
};

}  // namespace holdfast::quota
