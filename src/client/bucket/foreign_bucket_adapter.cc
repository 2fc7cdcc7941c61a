#include "client/bucket/foreign_bucket_adapter.h"

#include <algorithm>
#include <cmath>
#include <utility>

#include "common/base/planted.h"

namespace holdfast::bucket {

AdoptedBucket::AdoptedBucket(const Validity& validity, std::shared_ptr<ForeignBucket> bucket)
    : validity_(validity), bucket_(std::move(bucket)) {
  Change(0);
}

Decision AdoptedBucket::TryTake(MilliTokens cost, Clock& clock) {
  const Terms terms = terms_.Read().terms;
  BootTime now = clock.Now();
  if (cost > terms.pool_burst) {
    return Unpaid(terms, cost, Verdict::kAbovePool, now);
  }
  for (int attempt = 0; attempt < kAttempts; ++attempt) {
    const BootTime begun = now;
    if (begun >= validity_.LeasesUntil()) {
      return WithoutLease(terms, cost, clock);
    }
    if (cost > terms.burst) {
      return Unpaid(terms, cost, terms.burst == 0 ? Verdict::kNoLease : Verdict::kAboveBurst, now);
    }
    if (cost > 0 && !bucket_->TryTake(cost)) {
      break;
    }
    // As in our own bucket, the clock has the last word.
    const BootTime until = validity_.LeasesUntil();
    const BootTime last = clock.Now();
    now = Planted(Bug::kLooksAtClockFirst) ? begun : last;
    if (now >= until) {
      return WithoutLease(terms, cost, clock);
    }
    if (now - begun <= kPromptly) {
      asked_.all.fetch_add(cost, std::memory_order_relaxed);
      return {.admitted = true, .verdict = Verdict::kPaid, .left = bucket_->Balance(), .at = now};
    }
  }
  return Unpaid(terms, cost, Verdict::kEmpty, now);
}

Decision AdoptedBucket::WithoutLease(const Terms& terms, MilliTokens cost, Clock& clock) {
  const Decision decision = reserve_.TryTake(cost, validity_, clock);
  if (!decision.admitted) {
    return Unpaid(terms, cost, decision.verdict, decision.at);
  }
  asked_.all.fetch_add(cost, std::memory_order_relaxed);
  return decision;
}

Decision AdoptedBucket::Unpaid(const Terms& terms, MilliTokens cost, Verdict verdict,
                               BootTime now) {
  const MilliTokens left = verdict == Verdict::kNoLease ? 0 : bucket_->Balance();
  return Refuse({.verdict = verdict, .cost = cost, .left = left, .now = now}, terms, validity_,
                asked_);
}

// Tells the bucket all that it has to know. Returns what it took out.
MilliTokens AdoptedBucket::Change(MilliTokens credit) {
  const MilliTokens had_most = terms_.Read().terms.burst;
  next_.refill = reserve_.Leave(Terms::Refill(rate_));
  terms_.Publish(next_);
  told_until_ = validity_.LeasesUntil();
  const double in_a_nanosecond =
      std::ldexp(static_cast<double>(next_.refill), -static_cast<int>(Terms::kRefillBits));
  const MilliTokens cut = bucket_->Change({.rate = in_a_nanosecond * 1e9,
                                           .burst = next_.burst,
                                           .credit = credit,
                                           .valid_from = valid_from_,
                                           .valid_until = told_until_});
  return std::min(cut, had_most);
}

// By a size that nothing fits into.
MilliTokens AdoptedBucket::Empty() {
  const MilliTokens burst = std::exchange(next_.burst, 0);
  const MilliTokens rate = std::exchange(rate_, 0);
  const MilliTokens all = Change(0);
  next_.burst = burst;
  rate_ = rate;
  return all;
}

MilliTokens AdoptedBucket::Resize(const Offer& offer, BootTime now) {
  if (now >= validity_.LeasesUntil()) {
    Void(now);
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
         Change(Planted(Bug::kGrowthBringsTokens) ? grown : std::min(offer.credit, burst));
}

void AdoptedBucket::Void(BootTime now) {
  Empty();
  reserve_.Void(now >= validity_.ReservesUntil());
  valid_from_ = now;
  Change(0);
}

void AdoptedBucket::FillReserve(BootTime now) {
  reserve_.Fill(now, now < validity_.LeasesUntil(), Terms::Refill(rate_));
  if (reserve_.ChangesPace()) {
    Change(0);
  }
}

Usage AdoptedBucket::Tend(BootTime now) {
  FillReserve(now);
  if (told_until_ != validity_.LeasesUntil()) {
    Change(0);
  }
  Usage usage{.balance = std::min(bucket_->Balance(), next_.burst)};
  asked_.AddTo(usage);
  return usage;
}

MilliTokens AdoptedBucket::TakeAll(BootTime /*now*/) {
  return Empty();
}

}  // namespace holdfast::bucket
