#include "tools/sim/quota_limit_checker.h"

#include <algorithm>

namespace holdfast::sim {
namespace {

constexpr std::uint64_t kMillion = 1'000'000;
// Simulated clocks are up to 1 % fast, and whoever has one refills so much more.
constexpr std::uint64_t kFastClock = 100;

}  // namespace

void QuotaMeter::Look(BootTime now) {
  const auto micros = static_cast<std::uint64_t>((now - looked_).count()) / 1000 + 1;
  allowance_ = std::min(allowance_ + micros * (size_.rate + size_.rate / kFastClock + 1),
                        size_.burst * kMillion);
  looked_ = now;
}

void QuotaMeter::SetInForce(BootTime now, QuotaSize size) {
  if (looked_ == BootTime{}) {
    allowance_ = size.burst * kMillion;
  } else {
    Look(now);
    // An interval that begins now may have more; those that have begun may not.
  }
  size_ = size;
  looked_ = now;
}

bool QuotaMeter::Admit(BootTime now, MilliTokens cost) {
  Look(now);
  admitted_ += cost;
  if (cost * kMillion > allowance_) {
    return false;
  }
  allowance_ -= cost * kMillion;
  return true;
}

}  // namespace holdfast::sim
