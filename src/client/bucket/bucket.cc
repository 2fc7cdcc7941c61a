// The lock-free implementation of Bucket. bucket.h explains why it never spends a token twice.
#include "client/bucket/bucket.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::bucket {
namespace {

MilliTokens Positive(TokenNumber difference) {
  return BucketParams::After(difference, 0) ? difference : 0;
}

}  // namespace

Bucket::Bucket(const LeaseValidity& validity) : validity_(validity) {
  params_.Publish(BucketParams{});
}

Bucket::Lane& Bucket::LaneOfThread(std::array<Lane, kLanes>& lanes) {
  static std::atomic<std::size_t> threads{0};
  thread_local const std::size_t lane = threads.fetch_add(1, std::memory_order_relaxed) % kLanes;
  return lanes[lane];
}

Decision Bucket::TryTake(MilliTokens cost, Clock& clock) {
  Lane& lane = LaneOfThread(lanes_);
  PublishedParams::View view = params_.Read();
  for (;;) {
    Payment payment;
    if (!PayFromLane(lane, cost, payment)) {
      payment.at = clock.Now();
      if (cost > view.params.pool_burst) {
        return RefuseRequest(lane, view.params, cost, Verdict::kAbovePool, payment.at);
      }
      if (payment.at >= validity_.LeasesUntil()) {
        return TakeFromReserve(lane, view.params, cost, clock);
      }
      if (!PayFromBalance(lane, view.params, cost, payment)) {
        const Verdict above = view.params.burst == 0 ? Verdict::kNoLease : Verdict::kAboveBurst;
        return RefuseRequest(lane, view.params, cost,
                             cost > view.params.burst ? above : Verdict::kEmpty, payment.at);
      }
    }
    // Check the lease only after taking the tokens. A thread that was paused between an earlier
    // check and the take could spend tokens that are leased to another agent by then.
    BootTime now{};
    for (;;) {
      const BootTime until = validity_.LeasesUntil();
      now = clock.Now();
      if ((Planted(Bug::kTakesAfterClockRead) ? payment.at : now) >= until) {
        return TakeFromReserve(lane, view.params, cost, clock);
      }
      if (params_.IsCurrent(view)) {
        break;
      }
      view = params_.Read();
      payment.checked = false;
    }
    if (payment.checked && now - payment.at <= kMaxPause) {
      return Admit(lane, view.params, cost, now, payment.at);
    }
    if (view.params.IsSpendable(payment.first, view.params.ProducedBy(now))) {
      return Admit(lane, view.params, cost, now, now);
    }
    // The tokens have overflowed since they were taken, and so has the rest of their block.
    TokenNumber taken = payment.first + cost;
    lane.taken.compare_exchange_strong(taken, taken + LeftOfBlock(taken),
                                       std::memory_order_acq_rel);
  }
}

bool Bucket::PayFromLane(Lane& lane, MilliTokens cost, Payment& payment) {
  payment.first = lane.taken.load(std::memory_order_relaxed);
  while (cost > 0 && cost <= LeftOfBlock(payment.first)) {
    if (lane.taken.compare_exchange_weak(payment.first, payment.first + cost,
                                         std::memory_order_acq_rel)) {
      return true;
    }
  }
  return false;
}

bool Bucket::PayFromBalance(Lane& lane, const BucketParams& params, MilliTokens cost,
                            Payment& payment) {
  const TokenNumber produced = params.ProducedBy(payment.at);
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  bool uncontended = lane.taken.load(std::memory_order_relaxed) == 0;
  for (;; uncontended = false) {
    payment.first = params.SpentBy(produced, taken);
    payment.checked = true;
    if (cost == 0) {
      return !indebted_.load(std::memory_order_acquire) ||
             !BucketParams::After(payment.first, produced);
    }
    if (Positive(produced - payment.first) < cost) {
      return false;
    }
    if (!uncontended && PayFromBlock(lane, params, produced, cost, payment)) {
      return true;
    }
    if (taken_.compare_exchange_strong(taken, payment.first + cost, std::memory_order_acq_rel)) {
      return true;
    }
  }
}

bool Bucket::PayFromBlock(Lane& lane, const BucketParams& params, TokenNumber produced,
                          MilliTokens cost, Payment& payment) {
  if (cost > kBlock / 4 || lane.refilling.exchange(true, std::memory_order_acquire)) {
    return false;
  }
  const TokenNumber soon = produced + BucketParams::ProducedIn(kBlockLife, params.refill);
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  const TokenNumber first = params.SpentBy(soon, taken);
  const TokenNumber end = first + cost + LeftOfBlock(first + cost);
  TokenNumber old = lane.taken.load(std::memory_order_relaxed);
  // A lane can describe only one block, so a request that spans two is paid from the balance.
  const bool in_one_block = end - first <= kBlock;
  const bool done = in_one_block && Positive(produced - first) >= kMinBalanceForBlocks &&
                    LeftOfBlock(old) < cost &&
                    taken_.compare_exchange_strong(taken, end, std::memory_order_acq_rel);
  if (done) {
    // Spend the rest of the old block first. Other threads may use it up meanwhile, but only this
    // thread installs a new block.
    TokenNumber next = 0;
    do {
      const std::uint64_t rest = params.IsSpendable(old, produced) ? LeftOfBlock(old) : 0;
      payment.first = rest > 0 ? old : first;
      next = first + cost - rest;
    } while (!lane.taken.compare_exchange_weak(old, next, std::memory_order_acq_rel));
  }
  lane.refilling.store(false, std::memory_order_release);
  return done;
}

void Bucket::SimulateContention() {
  for (Lane& lane : lanes_) {
    TokenNumber uncontended = 0;
    lane.taken.compare_exchange_strong(uncontended, kBlock, std::memory_order_acq_rel);
  }
}

TokenNumber Bucket::LeasedBy(const BucketParams& params, BootTime now) const {
  return params.ProducedBy(std::min(now, validity_.RenewedUntil()));
}

MilliTokens Bucket::BalanceAt(const BucketParams& params, BootTime now) const {
  const TokenNumber produced = LeasedBy(params, now);
  return Positive(produced - params.SpentBy(produced, taken_.load(std::memory_order_relaxed)));
}

MilliTokens Bucket::DebtAt(const BucketParams& params, BootTime now) const {
  return indebted_.load(std::memory_order_acquire)
             ? Positive(taken_.load(std::memory_order_acquire) - LeasedBy(params, now))
             : 0;
}

MilliTokens Bucket::Debt(Clock& clock) const {
  const BucketParams params = params_.Read().params;
  return DebtAt(params, clock.Now());
}

MilliTokens Bucket::EmptyLanes(const BucketParams& params, TokenNumber produced) {
  MilliTokens tokens = 0;
  for (Lane& lane : lanes_) {
    TokenNumber taken = lane.taken.load(std::memory_order_relaxed);
    while (!lane.taken.compare_exchange_weak(taken, taken + LeftOfBlock(taken),
                                             std::memory_order_acq_rel)) {
    }
    tokens += params.IsSpendable(taken, produced) ? LeftOfBlock(taken) : 0;
  }
  return tokens;
}

ChargeResult Bucket::Charge(MilliTokens cost, Clock& clock) {
  const BucketParams params = params_.Read().params;
  const BootTime now = clock.Now();
  const TokenNumber produced = LeasedBy(params, now);
  const bool leased = now < validity_.LeasesUntil();
  LaneOfThread(lanes_).counters.all.fetch_add(std::min(cost, kMilliTokensMax),
                                              std::memory_order_relaxed);
  MilliTokens unpaid = cost;
  if (leased && cost > BalanceAt(params, now)) {
    unpaid -= std::min(unpaid, EmptyLanes(params, produced));
  }
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  for (;;) {
    // The balance of an expired lease pays for nothing.
    const TokenNumber first =
        leased ? params.SpentBy(produced, taken) : produced + Positive(taken - produced);
    const MilliTokens charged = std::min(unpaid, Positive(produced + params.pool_burst - first));
    const TokenNumber end = first + charged;
    if (BucketParams::After(end, produced)) {
      indebted_.store(true, std::memory_order_release);
    }
    if (taken_.compare_exchange_weak(taken, end, std::memory_order_acq_rel)) {
      return {Positive(produced - end), Positive(end - produced), unpaid - charged};
    }
  }
}

Decision Bucket::Admit(Lane& lane, const BucketParams& params, MilliTokens cost, BootTime now,
                       BootTime at) {
  lane.counters.all.fetch_add(cost, std::memory_order_relaxed);
  return {.admitted = true, .verdict = Verdict::kPaid, .left = BalanceAt(params, now), .at = at};
}

Decision Bucket::TakeFromReserve(Lane& lane, const BucketParams& params, MilliTokens cost,
                                 Clock& clock) {
  if (const BootTime now = indebted_.load(std::memory_order_acquire) ? clock.Now() : BootTime{};
      DebtAt(params, now) > 0) {
    return RefuseRequest(lane, params, cost, Verdict::kNoLease, now);
  }
  const Decision decision = reserve_.TryTake(cost, validity_, clock);
  if (!decision.admitted) {
    return RefuseRequest(lane, params, cost, decision.verdict, decision.at);
  }
  lane.counters.all.fetch_add(cost, std::memory_order_relaxed);
  return decision;
}

Decision Bucket::RefuseRequest(Lane& lane, const BucketParams& params, MilliTokens cost,
                               Verdict verdict, BootTime now) {
  return Refuse({.verdict = verdict,
                 .cost = cost,
                 .left = BalanceAt(params, now),
                 .debt = DebtAt(params, now),
                 .now = now},
                params, validity_, lane.counters);
}

BucketParams Bucket::ParamsAt(BootTime now) const {
  BucketParams params = params_.Read().params;
  params.produced = LeasedBy(params, now);
  params.since = std::max(params.since, now.time_since_epoch().count());
  const TokenNumber overflowed = params.produced - params.burst;
  params.discarded_to =
      BucketParams::After(overflowed, params.discarded_to) ? overflowed : params.discarded_to;
  return params;
}

void Bucket::Publish(BucketParams params) {
  params.refill = reserve_.SplitRefill(BucketParams::Refill(rate_));
  params_.Publish(params);
}

MilliTokens Bucket::Cut(const BucketParams& params, MilliTokens fits) {
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  for (;;) {
    const TokenNumber spent = params.SpentBy(params.produced, taken);
    const MilliTokens balance = Positive(params.produced - spent);
    const MilliTokens cut = balance - std::min(balance, fits);
    if (taken_.compare_exchange_weak(taken, spent + cut, std::memory_order_acq_rel)) {
      return cut;
    }
  }
}

MilliTokens Bucket::Resize(const Offer& offer, BootTime now) {
  if (now >= validity_.LeasesUntil()) {
    DiscardBalance(now);
  }
  FillReserve(now);
  BucketParams params = ParamsAt(now);
  const MilliTokens burst = std::min(offer.size.burst, kMilliTokensMax);
  const MilliTokens grown = burst - std::min(burst, params.burst);
  const MilliTokens cut = Cut(params, burst);
  // A debt is capped at the pool's burst, which the bucket may learn only now. Anything above the
  // old cap is no debt: other threads have taken it from the refill since `now`.
  const MilliTokens debt = std::min(DebtAt(params, now), params.pool_burst);
  params.produced +=
      Planted(Bug::kResizeForgivesDebt) ? debt : debt - std::min(debt, offer.pool_burst);
  params.produced += Planted(Bug::kGrowthBringsTokens) ? grown : std::min(offer.credit, burst);
  params.burst = Planted(Bug::kTransferKeepsBurst) ? std::max(burst, params.burst) : burst;
  params.pool_burst = std::min(offer.pool_burst, kMilliTokensMax);
  params.shadow = offer.shadow ? 1 : 0;
  rate_ = std::min(offer.size.rate, kMilliTokensMax);
  const MilliTokens cut_reserve = reserve_.Resize(std::min(offer.reserve, kMilliTokensMax));
  Publish(params);
  return cut + cut_reserve;
}

void Bucket::DiscardBalance(BootTime now) {
  BucketParams params = ParamsAt(now);
  Cut(params, 0);
  params.discarded_to = params.produced;
  reserve_.DiscardBalance(now >= validity_.ReservesUntil());
  Publish(params);
}

void Bucket::FillReserve(BootTime now) {
  reserve_.Fill(now, now < validity_.LeasesUntil(), BucketParams::Refill(rate_));
  if (reserve_.FillingChanged()) {
    Publish(ParamsAt(now));
  }
}

Usage Bucket::Refresh(BootTime now) {
  FillReserve(now);
  // Token numbers are compared by their difference, so none may fall too far behind.
  const BucketParams params = ParamsAt(now);
  Cut(params, params.burst);
  if (params.produced - params_.Read().params.produced > std::uint64_t{1} << 61U) {
    Publish(params);
  }
  Usage usage{.balance = BalanceAt(params, now), .debt = DebtAt(params, now)};
  for (Lane& lane : lanes_) {
    TokenNumber taken = lane.taken.load(std::memory_order_relaxed);
    if (LeftOfBlock(taken) == 0 || !params.IsSpendable(taken, params.produced)) {
      lane.taken.compare_exchange_strong(taken, 0, std::memory_order_acq_rel);
    }
    lane.counters.AddTo(usage);
  }
  return usage;
}

MilliTokens Bucket::TakeAll(BootTime now) {
  return Cut(ParamsAt(now), 0);
}

}  // namespace holdfast::bucket
