// Counts an agent's admission decisions for one pool and remembers the last refusal, for metrics
// and for `holdfast quota explain`. The class is thread-safe.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <mutex>
#include <optional>

#include "client/bucket/bucket.h"
#include "common/base/quota_size.h"

namespace holdfast::client {

// A request that the bucket could not pay for.
struct PoolRefusal {
  bucket::Verdict verdict = bucket::Verdict::kEmpty;
  MilliTokens cost = 0;
  MilliTokens balance = 0;
  BootTime at{};
};

class DecisionCounter {
 public:
  static constexpr std::size_t kVerdicts = 6;
  struct Counts {
    std::array<std::uint64_t, kVerdicts> requests{};  // Indexed by bucket::Verdict.
    std::uint64_t let_through = 0;  // The unpaid requests that shadow mode admitted.
    MilliTokens reserve = 0;        // The tokens spent from the reserve.
  };

  void Count(MilliTokens cost, const bucket::Decision& decision);

  Counts counts() const;
  // Returns the last refusal, or one of the last if several threads were refused at once.
  std::optional<PoolRefusal> last_refusal() const;

 private:
  std::array<std::atomic<std::uint64_t>, kVerdicts> requests_{};
  std::atomic<std::uint64_t> let_through_{0};
  std::atomic<MilliTokens> reserve_{0};
  mutable std::mutex mutex_;
  std::optional<PoolRefusal> last_refusal_;
};

}  // namespace holdfast::client
