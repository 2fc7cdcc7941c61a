// The token bucket behind QuotaLimitChecker.
#include "tools/sim/quota_limit_checker.h"

#include <algorithm>

namespace holdfast::sim {
namespace {

constexpr std::uint64_t kMillion = 1'000'000;
// Simulated clocks run up to 1 % fast, and an agent with such a clock refills that much more.
constexpr std::uint64_t kFastClock = 100;

}  // namespace

void QuotaLimitChecker::Refill(BootTime now) {
  const auto micros = static_cast<std::uint64_t>((now - refilled_at_).count()) / 1000 + 1;
  allowance_ = std::min(allowance_ + micros * (size_.rate + size_.rate / kFastClock + 1),
                        size_.burst * kMillion);
  refilled_at_ = now;
}

void QuotaLimitChecker::SetInForce(BootTime now, QuotaSize size, Duration delay) {
  if (refilled_at_ == BootTime{}) {
    allowance_ = size.burst * kMillion;
  } else {
    Refill(now);
    // A larger burst adds no allowance by itself. It only keeps the refill that would overflow.
    const auto micros = static_cast<std::uint64_t>(delay.count()) / 1000;
    const MilliTokens added_rate = size.rate - std::min(size.rate, size_.rate);
    const MilliTokens added_burst = size.burst - std::min(size.burst, size_.burst);
    allowance_ += micros * added_rate + std::min(micros * size_.rate, added_burst * kMillion);
  }
  size_ = size;
  refilled_at_ = now;
}

bool QuotaLimitChecker::Admit(BootTime now, MilliTokens cost) {
  Refill(now);
  admitted_ += cost;
  if (cost * kMillion > allowance_) {
    return false;
  }
  allowance_ -= cost * kMillion;
  return true;
}

}  // namespace holdfast::sim
