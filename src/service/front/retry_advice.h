// Decides whether a cluster node asks a client to retry at this node, and when.
//
// During a change of leader every node fails every request. A client that then tries the other
// nodes pays for a TLS handshake at each of them, and gains nothing. With thousands of clients,
// those handshakes take longer than their leases. Only the node knows whether it is worth staying.
#pragma once

#include <algorithm>
#include <optional>

#include "common/base/time.h"
#include "holdfast/result.h"

namespace holdfast::front {

// This is a state machine without I/O.
class RetryAdvice {
 public:
  // Returns the client's pause after an error from the engine, or nothing if it should move on.
  std::optional<Duration> Advise(const Error& error, BootTime now) {
    const bool is_overload = error.code == ErrorCode::kOverloaded;
    const bool is_outage =
        error.code == ErrorCode::kUnavailable || error.code == ErrorCode::kUnknownOutcome;
    // An error with a field names another place for the request, such as the region of a domain.
    if (!(is_overload || is_outage) || !error.field.empty() || now < withdrawn_until_) {
      return std::nullopt;
    }
    last_turn_ = std::clamp(last_turn_ + kRetrySpacing, now, now + kPauseMax);
    return std::max(last_turn_ - now, is_overload ? kOverloadPauseMin : kPauseMin);
  }

  // The node has been unready for longer than a failover takes. The caller repeats this while that
  // lasts.
  void Withdraw(BootTime now) { withdrawn_until_ = now + kWithdrawalTime; }

 private:
  // Each client gets a later turn than the one before it. A few clients thus retry almost at once,
  // while the retries of thousands leave the CPU time that an election needs.
  static constexpr Duration kRetrySpacing = std::chrono::microseconds(500);
  static constexpr Duration kPauseMin = Millis(10);
  static constexpr Duration kOverloadPauseMin = Millis(100);
  static constexpr Duration kPauseMax = Seconds(1);
  static constexpr Duration kWithdrawalTime = Seconds(1);

  BootTime last_turn_{};
  BootTime withdrawn_until_{};
};

}  // namespace holdfast::front
