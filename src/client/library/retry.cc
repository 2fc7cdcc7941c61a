#include "client/library/retry.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"

namespace holdfast::client {
namespace {

constexpr std::int64_t kNanosPerSecond = 1'000'000'000;

}  // namespace

bool HasAgentSocket(const std::vector<std::string>& endpoints) {
  return std::any_of(endpoints.begin(), endpoints.end(),
                     [](const std::string& endpoint) { return endpoint.starts_with("unix:"); });
}

void ShuffleEndpoints(std::vector<std::string>& endpoints, RandomSource& random) {
  if (HasAgentSocket(endpoints) || Planted(Bug::kReconnectStorm)) {
    return;
  }
  // std::shuffle would give the simulator different orders with different standard libraries.
  for (std::size_t left = endpoints.size(); left > 1; --left) {
    std::swap(endpoints[left - 1], endpoints[DrawBelow(random, left)]);
  }
}

void EndpointSet::Failed(std::size_t endpoint, BootTime now) {
  avoid_until_[endpoint] = now + kAvoided;
  if (endpoint == current_) {
    MoveTo((current_ + 1) % count(), 1, now);
  }
}

void EndpointSet::Prefer(std::size_t endpoint, BootTime now) {
  if (now >= counts_until_) {
    counts_until_ = now + Seconds(1);
    leaders_named_ = 0;
  }
  const bool is_busy = ++leaders_named_ >= kBusyResponses || Planted(Bug::kReconnectStorm);
  if (is_busy && now >= avoid_until_[endpoint]) {
    MoveTo(endpoint, kBusyReturnFactor, now);
  }
}

void EndpointSet::MoveTo(std::size_t endpoint, int delay_factor, BootTime now) {
  if (std::exchange(current_, endpoint) == 0 && first_return_delay_.has_value()) {
    return_delay_ = *first_return_delay_ * delay_factor;
    return_at_ = now + return_delay_;
  }
}

void EndpointSet::AllowReturn(RandomSource& random) {
  first_return_delay_ = DrawBetween(random, kReturnDelayMin, 2 * kReturnDelayMin);
}

bool EndpointSet::BeginReturn(BootTime now) {
  if (current_ == 0 || now < return_at_ || Planted(Bug::kNeverReturns)) {
    return false;
  }
  return_delay_ = std::min(2 * return_delay_, kReturnDelayMax);
  return_at_ = now + return_delay_;
  return true;
}

bool AdviceWindow::Accepts(BootTime now, BootTime deadline) {
  if (!end_.has_value()) {
    end_ = now + std::min(kLengthMax, (deadline - now) / 3);
  }
  return now < *end_ && !Planted(Bug::kReconnectStorm);
}

bool RetryBudget::TryTake(BootTime now) {
  Refill(now);
  if (credit_ < kRetry) {
    return false;
  }
  credit_ -= kRetry;
  return true;
}

BootTime RetryBudget::Reserve(BootTime now) {
  Refill(now);
  credit_ -= kRetry;
  if (credit_ >= 0) {
    return now;
  }
  return now + Duration(-credit_ * (kNanosPerSecond / (kRefillPerSecond * kRetry)));
}

void RetryBudget::Spend(BootTime now) {
  Refill(now);
  // The floor bounds for how long others pay for renewals.
  credit_ = std::max(credit_ - kRetry, std::min(credit_, -kCapacity * kRetry));
}

void RetryBudget::Succeeded() {
  credit_ = std::min(credit_ + kEarned, kCapacity * kRetry);
}

void RetryBudget::Refill(BootTime now) {
  constexpr std::int64_t kNanosPerUnit = kNanosPerSecond / (kRefillPerSecond * kRetry);
  const std::int64_t units = (now - refilled_at_).count() / kNanosPerUnit;
  if (units <= 0) {
    return;
  }
  refilled_at_ += Duration(units * kNanosPerUnit);
  credit_ = credit_ + units >= kCapacity * kRetry ? kCapacity * kRetry : credit_ + units;
}

}  // namespace holdfast::client
