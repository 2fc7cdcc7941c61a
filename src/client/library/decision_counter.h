// What an agent has answered for one pool: for metrics, and for whoever asks why a request was
// refused. Any thread.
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

struct PoolRefusal {
  bucket::Verdict verdict = bucket::Verdict::kEmpty;
  MilliTokens cost = 0;
  MilliTokens balance = 0;
  BootTime at{};
};

class Tally {
 public:
  static constexpr std::size_t kVerdicts = 6;
  struct Counts {
    std::array<std::uint64_t, kVerdicts> requests{};  // by bucket::Verdict
    std::uint64_t let_through = 0;  // of those that nothing has paid for: a shadow's
    MilliTokens reserve = 0;        // that was spent
  };

  void Count(MilliTokens cost, const bucket::Decision& decision);

  Counts counts() const;
  // The last one, or one of the last if several threads were refused at once.
  std::optional<PoolRefusal> last_refusal() const;

 private:
  std::array<std::atomic<std::uint64_t>, kVerdicts> requests_{};
  std::atomic<std::uint64_t> let_through_{0};
  std::atomic<MilliTokens> reserve_{0};
  mutable std::mutex mutex_;
  std::optional<PoolRefusal> last_refusal_;
};

}  // namespace holdfast::client
