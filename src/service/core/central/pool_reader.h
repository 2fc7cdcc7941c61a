// Reads a central pool as a request at a given time would find it, without changing it. The pool
// itself moves to a new window only with its next request, which may be long after that began.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "service/core/central/central_pools.h"
#include "service/core/central/messages.h"

namespace holdfast::core {

class PoolReader {
 public:
  // The pool must not change while this object exists.
  PoolReader(const CentralPools& pools, const CentralPool& pool, Timestamp now, WallTime wall);

  // Describes the pool, and the bucket of `key`. A plain pool's only bucket needs no key.
  CentralPoolView Describe(const std::string& key) const;
  // Takes time in proportion to the page, whatever the size of the pool.
  KeyUsageView ListUsage(const ListKeyUsage& query) const;

 private:
  struct Key {
    LimitMeter meter;
    BucketState state{};
    bool has_state = false;  // The key has a bucket in the current window, or a plan.
    std::optional<KeyPlan> plan{};
    std::optional<MilliTokens> previous_limit{};
    WindowSpan former_previous{};  // That of PlannedKey.
  };

  Key Read(const KeyDigest& digest) const;
  KeyUsage UsageOf(const KeyDigest& digest, const Key& key) const;
  std::optional<KeyDigest> NextKey(const std::optional<KeyDigest>& after, bool only_plans) const;

  const CentralPools& pools_;
  const CentralPool& pool_;
  const Timestamp now_;
  const WallTime wall_;
  // These two are copies of the pool's, advanced to the time of the read.
  LimitMeter meter_;
  WindowHistory history_;
  WindowHistory::Shift shift_;
};

}  // namespace holdfast::core
