// Keeps an application's own token bucket (a ForeignBucket) within a lease. That bucket stores the
// tokens. The adapter adds what the quota rules require on top: lease expiry, the reserve, shadow
// mode and demand counting. It never trusts the bucket to return more tokens than it can have held.
#pragma once

#include <memory>

#include "client/bucket/any_bucket.h"
#include "client/bucket/bucket_params.h"
#include "client/bucket/lease_validity.h"
#include "client/bucket/refusal.h"
#include "client/bucket/reserve.h"

namespace holdfast::bucket {

class ForeignBucketAdapter final : public AnyBucket {
 public:
  // Empties `bucket`, because no lease covers its tokens. `validity` must outlive the adapter.
  ForeignBucketAdapter(const LeaseValidity& validity, std::shared_ptr<ForeignBucket> bucket);
  ForeignBucketAdapter(const ForeignBucketAdapter&) = delete;
  ForeignBucketAdapter& operator=(const ForeignBucketAdapter&) = delete;

  Decision TryTake(MilliTokens cost, Clock& clock) override;
  // An application's bucket cannot hold a debt, so the whole cost is dropped.
  ChargeResult Charge(MilliTokens cost, Clock& clock) override {
    return {.left = TryTake(0, clock).left, .dropped = cost};
  }
  MilliTokens Debt(Clock& /*clock*/) const override { return 0; }
  bool shadow() const override { return params_.Read().params.shadow != 0; }
  MilliTokens Resize(const Offer& offer, BootTime now) override;
  void DiscardBalance(BootTime now) override;
  Usage Refresh(BootTime now) override;
  MilliTokens TakeAll(BootTime now) override;

 private:
  // If a call to the bucket takes longer than this, the thread takes tokens again, since the first
  // ones may have overflowed meanwhile. Ordinary lock contention is much shorter.
  static constexpr Duration kMaxPause = Millis(10);
  static constexpr int kAttempts = 3;

  Decision TakeFromReserve(const BucketParams& params, MilliTokens cost, Clock& clock);
  Decision RefuseRequest(const BucketParams& params, MilliTokens cost, Verdict verdict,
                         BootTime now);
  // Passes the current terms to the bucket, and returns the tokens that no longer fit.
  MilliTokens PushTerms(MilliTokens credit);
  // Empties the bucket by setting its size to 0, and returns the tokens.
  MilliTokens Empty();
  void FillReserve(BootTime now);

  const LeaseValidity& validity_;
  const std::shared_ptr<ForeignBucket> bucket_;
  // Only the sizes are used here, not the token numbers.
  PublishedParams params_;
  Reserve reserve_;
  RequestCounters counters_;

  // Only the LeaseManager's thread uses the remaining members.
  BucketParams next_;
  MilliTokens rate_ = 0;
  BootTime valid_from_{};
  BootTime pushed_until_{};
};

}  // namespace holdfast::bucket
