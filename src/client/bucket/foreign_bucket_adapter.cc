// Wraps each call to the application's bucket in the checks that the lease requires.
#include "client/bucket/foreign_bucket_adapter.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/base/planted.h"

namespace holdfast::bucket {

ForeignBucketAdapter::ForeignBucketAdapter(const LeaseValidity& validity,
                                           std::shared_ptr<ForeignBucket> bucket)
    : validity_(validity), bucket_(std::move(bucket)) {
  PushTerms(0);
}

Decision ForeignBucketAdapter::TryTake(MilliTokens cost, Clock& clock) {
  const BucketParams params = params_.Read().params;
  BootTime now = clock.Now();
  if (cost > params.pool_burst) {
    return RefuseRequest(params, cost, Verdict::kAbovePool, now);
  }
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const BootTime begun = now;
    if (begun >= validity_.LeasesUntil()) {
      return TakeFromReserve(params, cost, clock);
    }
    if (cost > params.burst) {
      return RefuseRequest(params, cost,
                           params.burst == 0 ? Verdict::kNoLease : Verdict::kAboveBurst, now);
    }
    if (cost > 0 && !bucket_->TryTake(cost)) {
      break;
    }
    // As in Bucket, the lease is checked after the tokens are taken.
    const BootTime until = validity_.LeasesUntil();
    const BootTime last = clock.Now();
    now = Planted(Bug::kTakesAfterClockRead) ? begun : last;
    if (now >= until) {
      return TakeFromReserve(params, cost, clock);
    }
    if (now - begun <= kMaxPause) {
      counters_.all.fetch_add(cost, std::memory_order_relaxed);
      return {.admitted = true, .verdict = Verdict::kPaid, .left = bucket_->Balance(), .at = now};
    }
  }
  return RefuseRequest(params, cost, Verdict::kEmpty, now);
}

Decision ForeignBucketAdapter::TakeFromReserve(const BucketParams& params, MilliTokens cost,
                                               Clock& clock) {
  const Decision decision = reserve_.TryTake(cost, validity_, clock);
  if (!decision.admitted) {
    return RefuseRequest(params, cost, decision.verdict, decision.at);
  }
  counters_.all.fetch_add(cost, std::memory_order_relaxed);
  return decision;
}

Decision ForeignBucketAdapter::RefuseRequest(const BucketParams& params, MilliTokens cost,
                                             Verdict verdict, BootTime now) {
  const MilliTokens left = verdict == Verdict::kNoLease ? 0 : bucket_->Balance();
  return Refuse({.verdict = verdict, .cost = cost, .left = left, .now = now}, params, validity_,
                counters_);
}

MilliTokens ForeignBucketAdapter::PushTerms(MilliTokens credit) {
  const MilliTokens previous_burst = params_.Read().params.burst;
  next_.refill = reserve_.SplitRefill(BucketParams::Refill(rate_));
  params_.Publish(next_);
  pushed_until_ = validity_.LeasesUntil();
  const double per_nanosecond =
      std::ldexp(static_cast<double>(next_.refill), -static_cast<int>(BucketParams::kRefillBits));
  const MilliTokens cut = bucket_->Change({.rate = per_nanosecond * 1e9,
                                           .burst = next_.burst,
                                           .credit = credit,
                                           .valid_from = valid_from_,
                                           .valid_until = pushed_until_});
  return std::min(cut, previous_burst);
}

MilliTokens ForeignBucketAdapter::Empty() {
  const MilliTokens burst = std::exchange(next_.burst, 0);
  const MilliTokens rate = std::exchange(rate_, 0);
  const MilliTokens all = PushTerms(0);
  next_.burst = burst;
  rate_ = rate;
  return all;
}

MilliTokens ForeignBucketAdapter::Resize(const Offer& offer, BootTime now) {
  if (now >= validity_.LeasesUntil()) {
    DiscardBalance(now);
  }
  FillReserve(now);
  const MilliTokens burst = std::min(offer.size.burst, kMilliTokensMax);
  const MilliTokens grown = burst - std::min(burst, next_.burst);
  next_.burst = burst;
  next_.pool_burst = std::min(offer.pool_burst, kMilliTokensMax);
  next_.shadow = offer.shadow ? 1 : 0;
  rate_ = std::min(offer.size.rate, kMilliTokensMax);
  const MilliTokens cut_reserve = reserve_.Resize(std::min(offer.reserve, kMilliTokensMax));
  return cut_reserve +
         PushTerms(Planted(Bug::kGrowthBringsTokens) ? grown : std::min(offer.credit, burst));
}

void ForeignBucketAdapter::DiscardBalance(BootTime now) {
  Empty();
  reserve_.DiscardBalance(now >= validity_.ReservesUntil());
  valid_from_ = now;
  PushTerms(0);
}

void ForeignBucketAdapter::FillReserve(BootTime now) {
  reserve_.Fill(now, now < validity_.LeasesUntil(), BucketParams::Refill(rate_));
  if (reserve_.FillingChanged()) {
    PushTerms(0);
  }
}

Usage ForeignBucketAdapter::Refresh(BootTime now) {
  FillReserve(now);
  if (pushed_until_ != validity_.LeasesUntil()) {
    PushTerms(0);
  }
  Usage usage{.balance = std::min(bucket_->Balance(), next_.burst)};
  counters_.AddTo(usage);
  return usage;
}

MilliTokens ForeignBucketAdapter::TakeAll(BootTime /*now*/) {
  return Empty();
}

}  // namespace holdfast::bucket
