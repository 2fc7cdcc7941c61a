// Remembers the buckets that the service has just refused, so that a flood of requests for one key
// does not reach it (C5 in docs/internals/protocols/quota-modes.md). It has no I/O and no clock,
// and is not thread-safe.
#pragma once

#include <cstddef>
#include <optional>
#include <span>
#include <vector>

#include "agent/limiter/expiring_map.h"
#include "service/core/central/messages.h"

namespace holdfast::agent {

class RefusalCache {
 public:
  // Another agent's refund or a higher limit takes effect after at most this time.
  static constexpr Duration kLifetime = Seconds(1);

  explicit RefusalCache(std::size_t capacity) : refusals_(capacity) {}

  // Records the refusals among the results of one take, which was sent at `sent_at`.
  void Record(std::span<const core::TakeLine> lines, std::span<const core::TakeResult> results,
              BootTime sent_at, BootTime now);
  // Forgets the buckets that these lines refund or reset.
  void ForgetRefunded(std::span<const core::TakeLine> lines);

  // Returns one result for each line if a bucket is known to refuse the take, and otherwise none.
  std::vector<core::TakeResult> Find(std::span<const core::TakeLine> lines, BootTime now);

 private:
  struct Refusal {
    MilliTokens cost = 0;
    std::optional<core::LimitSpec> definition;  // What the refused line carried.
    core::TakeResult result;
    BootTime received_at{};
  };

  ExpiringMap<Refusal> refusals_;
};

}  // namespace holdfast::agent
