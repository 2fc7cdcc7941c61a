// Fills and spends the reserve. One thread fills it while any thread may spend it.
#include "client/bucket/reserve.h"

#include <algorithm>

#include "client/bucket/bucket_params.h"

namespace holdfast::bucket {
namespace {

// The reserve gets 1/N of the refill until it is full.
constexpr std::uint64_t kRefillDivisor = 10;

}  // namespace

// As in Bucket, the validity is checked after the tokens are taken.
Decision Reserve::TryTake(MilliTokens cost, const LeaseValidity& validity, Clock& clock) {
  MilliTokens tokens = tokens_.load(std::memory_order_acquire);
  bool taken = false;
  while (!taken && tokens > 0 && tokens >= cost) {
    taken = tokens_.compare_exchange_weak(tokens, tokens - cost, std::memory_order_acq_rel);
  }
  const BootTime until = validity.ReservesUntil();
  const BootTime now = clock.Now();
  if (!taken || now >= until) {
    return {.verdict = Verdict::kNoLease, .at = now};
  }
  return {.admitted = true, .verdict = Verdict::kPaidByReserve, .left = tokens - cost, .at = now};
}

MilliTokens Reserve::Cut(MilliTokens fits) {
  MilliTokens tokens = tokens_.load(std::memory_order_acquire);
  while (
      !tokens_.compare_exchange_weak(tokens, std::min(tokens, fits), std::memory_order_acq_rel)) {
  }
  seen_ = std::min(tokens, fits);
  return tokens - seen_;
}

MilliTokens Reserve::Resize(MilliTokens size) {
  size_ = size;
  return Cut(size);
}

void Reserve::DiscardBalance(bool expired) {
  Cut(expired ? 0 : size_);
  filled_to_.reset();
}

// The added tokens were withheld from the balance since the last call.
void Reserve::Fill(BootTime now, bool leases_valid, std::uint64_t refill) {
  if (leases_valid && fills_ && filled_to_) {
    const MilliTokens gained = BucketParams::ProducedIn(now - *filled_to_, refill / kRefillDivisor);
    const MilliTokens filled = seen_ + std::min(gained, size_ - seen_);
    // If this fails, a thread is spending the reserve. The leases have then expired, so nothing is
    // added.
    if (tokens_.compare_exchange_strong(seen_, filled, std::memory_order_acq_rel)) {
      seen_ = filled;
    }
  } else {
    seen_ = tokens_.load(std::memory_order_acquire);
  }
  filled_to_ = leases_valid ? std::optional(now) : std::nullopt;
}

std::uint64_t Reserve::SplitRefill(std::uint64_t refill) {
  if (FillingChanged()) {
    fills_ = !fills_;
    filled_to_.reset();
  }
  return fills_ ? refill - refill / kRefillDivisor : refill;
}

}  // namespace holdfast::bucket
