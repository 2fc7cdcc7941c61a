// A token bucket of the program itself, kept within a lease: it has the tokens, and this has what
// the rules ask for beyond that. The end of the leases, the reserve, shadow mode and the demand are
// not left to it, and what it gives back is never more than it can have had.
#pragma once

#include <memory>

#include "client/bucket/any_bucket.h"
#include "client/bucket/bucket_params.h"
#include "client/bucket/lease_validity.h"
#include "client/bucket/refusal.h"
#include "client/bucket/reserve.h"

namespace holdfast::bucket {

class AdoptedBucket final : public AnyBucket {
 public:
  // Empties the bucket: what is in it belongs to nobody's lease. The validity outlives this.
  AdoptedBucket(const Validity& validity, std::shared_ptr<ForeignBucket> bucket);
  AdoptedBucket(const AdoptedBucket&) = delete;
  AdoptedBucket& operator=(const AdoptedBucket&) = delete;

  Decision TryTake(MilliTokens cost, Clock& clock) override;
  MilliTokens Resize(const Offer& offer, BootTime now) override;
  void Void(BootTime now) override;
  Usage Tend(BootTime now) override;
  MilliTokens TakeAll(BootTime now) override;

 private:
  // Whoever was stopped for longer while it asked the bucket takes other tokens: the first may have
  // overflowed since. Waiting for other threads is not that long.
  static constexpr Duration kPromptly = Millis(10);
  static constexpr int kAttempts = 3;

  Decision WithoutLease(const Terms& terms, MilliTokens cost, Clock& clock);
  Decision Unpaid(const Terms& terms, MilliTokens cost, Verdict verdict, BootTime now);
  MilliTokens Change(MilliTokens credit);
  MilliTokens Empty();
  void FillReserve(BootTime now);

  const Validity& validity_;
  const std::shared_ptr<ForeignBucket> bucket_;
  // Sizes only: the tokens have no numbers here.
  PublishedTerms terms_;
  Reserve reserve_;
  Asked asked_;

  // For the keeper's thread.
  Terms next_;
  MilliTokens rate_ = 0;
  BootTime valid_from_{};
  BootTime told_until_{};
};

}  // namespace holdfast::bucket
