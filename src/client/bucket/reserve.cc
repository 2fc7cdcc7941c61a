#include "client/bucket/reserve.h"

#include <algorithm>

#include "client/bucket/bucket_params.h"

namespace holdfast::bucket {
namespace {

// The reserve gets one part of so many of the refill, until it is full.
constexpr std::uint64_t kPart = 10;

}  // namespace

// The tokens are taken first, and the clock has the last word.
Decision Reserve::TryTake(MilliTokens cost, const Validity& validity, Clock& clock) {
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

void Reserve::Void(bool over) {
  Cut(over ? 0 : size_);
  filled_to_.reset();
}

// What it gets was kept from the balance since the last call.
void Reserve::Fill(BootTime now, bool leases_count, std::uint64_t refill) {
  if (leases_count && fills_ && filled_to_) {
    const MilliTokens gained = Terms::MadeIn(now - *filled_to_, refill / kPart);
    const MilliTokens filled = seen_ + std::min(gained, size_ - seen_);
    // Who spends it knows that the leases have ended: then it gets nothing.
    if (tokens_.compare_exchange_strong(seen_, filled, std::memory_order_acq_rel)) {
      seen_ = filled;
    }
  } else {
    seen_ = tokens_.load(std::memory_order_acquire);
  }
  filled_to_ = leases_count ? std::optional(now) : std::nullopt;
}

std::uint64_t Reserve::Leave(std::uint64_t refill) {
  if (ChangesPace()) {
    fills_ = !fills_;
    filled_to_.reset();
  }
  return fills_ ? refill - refill / kPart : refill;
}

}  // namespace holdfast::bucket
