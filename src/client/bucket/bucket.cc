#include "client/bucket/bucket.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::bucket {
namespace {

MilliTokens Positive(TokenNumber difference) {
  return Terms::After(difference, 0) ? difference : 0;
}

}  // namespace

Bucket::Bucket(const Validity& validity) : validity_(validity) {
  terms_.Publish(Terms{});
}

Bucket::Lane& Bucket::LaneOfThread(std::array<Lane, kLanes>& lanes) {
  static std::atomic<std::size_t> threads{0};
  thread_local const std::size_t lane = threads.fetch_add(1, std::memory_order_relaxed) % kLanes;
  return lanes[lane];
}

Decision Bucket::TryTake(MilliTokens cost, Clock& clock) {
  Lane& lane = LaneOfThread(lanes_);
  PublishedTerms::View view = terms_.Read();
  for (;;) {
    Payment payment;
    if (!PayFromLane(lane, cost, payment)) {
      payment.at = clock.Now();
      if (cost > view.terms.pool_burst) {
        return Unpaid(lane, view.terms, cost, Verdict::kAbovePool, payment.at);
      }
      if (payment.at >= validity_.LeasesUntil()) {
        return WithoutLease(lane, view.terms, cost, clock);
      }
      if (!PayFromBalance(lane, view.terms, cost, payment)) {
        const Verdict above = view.terms.burst == 0 ? Verdict::kNoLease : Verdict::kAboveBurst;
        return Unpaid(lane, view.terms, cost, cost > view.terms.burst ? above : Verdict::kEmpty,
                      payment.at);
      }
    }
    // Only now does the clock say whether the leases still count: whoever is stopped between a look
    // and taking the tokens would take what is leased to someone else by then.
    BootTime now{};
    for (;;) {
      const BootTime until = validity_.LeasesUntil();
      now = clock.Now();
      if ((Planted(Bug::kLooksAtClockFirst) ? payment.at : now) >= until) {
        return WithoutLease(lane, view.terms, cost, clock);
      }
      if (terms_.IsCurrent(view)) {
        break;
      }
      view = terms_.Read();
      payment.counted = false;
    }
    if (payment.counted && now - payment.at <= kPromptly) {
      return Paid(lane, view.terms, cost, now, payment.at);
    }
    if (view.terms.Counts(payment.first, view.terms.MadeBy(now))) {
      return Paid(lane, view.terms, cost, now, now);
    }
    // The tokens have overflowed since they were taken, and so has what is left of their block.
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

bool Bucket::PayFromBalance(Lane& lane, const Terms& terms, MilliTokens cost, Payment& payment) {
  const TokenNumber made = terms.MadeBy(payment.at);
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  bool alone = lane.taken.load(std::memory_order_relaxed) == 0;
  for (;; alone = false) {
    payment.first = terms.SpentBy(made, taken);
    payment.counted = true;
    if (cost == 0) {
      return true;
    }
    if (Positive(made - payment.first) < cost) {
      return false;
    }
    if (!alone && PayFromBlock(lane, terms, made, cost, payment)) {
      return true;
    }
    if (taken_.compare_exchange_strong(taken, payment.first + cost, std::memory_order_acq_rel)) {
      return true;
    }
  }
}

bool Bucket::PayFromBlock(Lane& lane, const Terms& terms, TokenNumber made, MilliTokens cost,
                          Payment& payment) {
  if (cost > kBlock / 4 || lane.refilling.exchange(true, std::memory_order_acquire)) {
    return false;
  }
  const TokenNumber soon = made + Terms::MadeIn(kBlockLife, terms.refill);
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  const TokenNumber first = terms.SpentBy(soon, taken);
  const TokenNumber end = first + cost + LeftOfBlock(first + cost);
  TokenNumber old = lane.taken.load(std::memory_order_relaxed);
  // A lane can describe only one block, so a request that spans two is paid from the balance.
  const bool in_one_block = end - first <= kBlock;
  const bool done = in_one_block && Positive(made - first) >= kPlenty && LeftOfBlock(old) < cost &&
                    taken_.compare_exchange_strong(taken, end, std::memory_order_acq_rel);
  if (done) {
    // What is left of the old block pays first. Others may use it up meanwhile, but only this
    // thread brings another one.
    TokenNumber next = 0;
    do {
      const std::uint64_t rest = terms.Counts(old, made) ? LeftOfBlock(old) : 0;
      payment.first = rest > 0 ? old : first;
      next = first + cost - rest;
    } while (!lane.taken.compare_exchange_weak(old, next, std::memory_order_acq_rel));
  }
  lane.refilling.store(false, std::memory_order_release);
  return done;
}

void Bucket::Crowd() {
  for (Lane& lane : lanes_) {
    TokenNumber alone = 0;
    lane.taken.compare_exchange_strong(alone, kBlock, std::memory_order_acq_rel);
  }
}

MilliTokens Bucket::Left(const Terms& terms, BootTime now) const {
  const TokenNumber made = terms.MadeBy(now);
  return Positive(made - terms.SpentBy(made, taken_.load(std::memory_order_relaxed)));
}

Decision Bucket::Paid(Lane& lane, const Terms& terms, MilliTokens cost, BootTime now, BootTime at) {
  lane.asked.all.fetch_add(cost, std::memory_order_relaxed);
  return {.admitted = true, .verdict = Verdict::kPaid, .left = Left(terms, now), .at = at};
}

Decision Bucket::WithoutLease(Lane& lane, const Terms& terms, MilliTokens cost, Clock& clock) {
  const Decision decision = reserve_.TryTake(cost, validity_, clock);
  if (!decision.admitted) {
    return Unpaid(lane, terms, cost, decision.verdict, decision.at);
  }
  lane.asked.all.fetch_add(cost, std::memory_order_relaxed);
  return decision;
}

Decision Bucket::Unpaid(Lane& lane, const Terms& terms, MilliTokens cost, Verdict verdict,
                        BootTime now) {
  return Refuse({.verdict = verdict, .cost = cost, .left = Left(terms, now), .now = now}, terms,
                validity_, lane.asked);
}

Terms Bucket::TermsAt(BootTime now) const {
  Terms terms = terms_.Read().terms;
  terms.made = terms.MadeBy(now);
  terms.since = std::max(terms.since, now.time_since_epoch().count());
  const TokenNumber overflowed = terms.made - terms.burst;
  terms.void_to = Terms::After(overflowed, terms.void_to) ? overflowed : terms.void_to;
  return terms;
}

void Bucket::Publish(Terms terms) {
  terms.refill = reserve_.Leave(Terms::Refill(rate_));
  terms_.Publish(terms);
}

// Takes what is more than `fits`, and says how much that was.
MilliTokens Bucket::Cut(const Terms& terms, MilliTokens fits) {
  TokenNumber taken = taken_.load(std::memory_order_acquire);
  for (;;) {
    const TokenNumber spent = terms.SpentBy(terms.made, taken);
    const MilliTokens balance = Positive(terms.made - spent);
    const MilliTokens cut = balance - std::min(balance, fits);
    if (taken_.compare_exchange_weak(taken, spent + cut, std::memory_order_acq_rel)) {
      return cut;
    }
  }
}

MilliTokens Bucket::Resize(const Offer& offer, BootTime now) {
  if (now >= validity_.LeasesUntil()) {
    Void(now);
  }
  FillReserve(now);
  Terms terms = TermsAt(now);
  const MilliTokens burst = std::min(offer.size.burst, kMilliTokensMax);
  const MilliTokens grown = burst - std::min(burst, terms.burst);
  const MilliTokens cut = Cut(terms, burst);
  terms.made += Planted(Bug::kGrowthBringsTokens) ? grown : std::min(offer.credit, burst);
  terms.burst = Planted(Bug::kTransferKeepsBurst) ? std::max(burst, terms.burst) : burst;
  terms.pool_burst = std::min(offer.pool_burst, kMilliTokensMax);
  terms.shadow = offer.shadow ? 1 : 0;
  rate_ = std::min(offer.size.rate, kMilliTokensMax);
  const MilliTokens cut_reserve = reserve_.Resize(std::min(offer.reserve, kMilliTokensMax));
  Publish(terms);
  return cut + cut_reserve;
}

void Bucket::Void(BootTime now) {
  Terms terms = TermsAt(now);
  Cut(terms, 0);
  terms.void_to = terms.made;
  reserve_.Void(now >= validity_.ReservesUntil());
  Publish(terms);
}

void Bucket::FillReserve(BootTime now) {
  reserve_.Fill(now, now < validity_.LeasesUntil(), Terms::Refill(rate_));
  if (reserve_.ChangesPace()) {
    Publish(TermsAt(now));
  }
}

Usage Bucket::Tend(BootTime now) {
  FillReserve(now);
  // Numbers are compared by their difference, so none may stay behind for ever.
  const Terms terms = TermsAt(now);
  Cut(terms, terms.burst);
  if (terms.made - terms_.Read().terms.made > std::uint64_t{1} << 61U) {
    Publish(terms);
  }
  Usage usage{.balance = Left(terms, now)};
  for (Lane& lane : lanes_) {
    TokenNumber taken = lane.taken.load(std::memory_order_relaxed);
    if (LeftOfBlock(taken) == 0 || !terms.Counts(taken, terms.made)) {
      lane.taken.compare_exchange_strong(taken, 0, std::memory_order_acq_rel);
    }
    lane.asked.AddTo(usage);
  }
  return usage;
}

MilliTokens Bucket::TakeAll(BootTime now) {
  return Cut(TermsAt(now), 0);
}

}  // namespace holdfast::bucket
