// Inspects all buckets before it takes from any, so that a refused request charges no pool.
#include "agent/limiter/leased_takes.h"

#include <algorithm>
#include <array>

namespace holdfast::agent {
namespace {

using client::PoolAvailability;

bool IsPaid(const bucket::Decision& decision) {
  return decision.verdict == bucket::Verdict::kPaid ||
         decision.verdict == bucket::Verdict::kPaidByReserve;
}

// Asks the bucket for `cost`. Only a refusal is counted at once.
bool AttemptLeased(LeasedTake& take, MilliTokens cost, Clock& clock) {
  take.decision = take.pool->bucket.TryTake(cost, clock);
  take.is_attempted = true;
  if (!take.decision.admitted) {
    take.pool->decisions.Count(cost, take.decision);
  }
  return take.decision.admitted;
}

limits::Reason ReasonOfLeased(const LeasedTake& take) {
  using limits::Reason;
  // This is indexed by bucket::Verdict.
  constexpr std::array kReasons{Reason::kNone,    Reason::kNone,       Reason::kEmpty,
                                Reason::kNoLease, Reason::kAboveBurst, Reason::kAboveLimit};
  const PoolAvailability availability = take.pool->availability.load(std::memory_order_relaxed);
  if (take.decision.admitted || availability == PoolAvailability::kAvailable) {
    return kReasons.at(static_cast<std::size_t>(take.decision.verdict));
  }
  return availability == PoolAvailability::kUnknownPool ? Reason::kNoPool : Reason::kWrongRegion;
}

}  // namespace

bool AwaitsLease(const LeasedTake& take) {
  const client::LeasedPool& pool = *take.pool;
  return pool.burst.load(std::memory_order_acquire) == 0 && take.needed() > 0 &&
         !pool.bucket.shadow() &&
         pool.availability.load(std::memory_order_relaxed) == PoolAvailability::kAvailable;
}

bool CheckLeased(std::span<LeasedTake> takes, Clock& clock) {
  bool passes = true;
  for (LeasedTake& take : takes) {
    if (take.is_attempted) {
      continue;
    }
    take.decision = take.pool->bucket.TryTake(0, clock);
    if (!take.change.needs_tokens) {
      // A charge is never refused for lack of tokens.
      take.decision = {.admitted = take.pool->availability == PoolAvailability::kAvailable,
                       .verdict = bucket::Verdict::kPaid,
                       .left = take.decision.left};
      passes = passes && take.decision.admitted;
    } else if (passes && (!IsPaid(take.decision) || take.decision.left < take.needed())) {
      passes = AttemptLeased(take, take.needed(), clock);
    }
  }
  return passes;
}

bool TakeLeased(std::span<LeasedTake> takes, Clock& clock, std::size_t& capped_charges) {
  const bool is_single_take = takes.size() == 1 && takes.front().change.take > 0 &&
                              takes.front().change.take == takes.front().needed();
  if (!is_single_take && !CheckLeased(takes, clock)) {
    return false;
  }
  for (LeasedTake& take : takes) {
    if (!take.is_attempted && take.change.take > 0 &&
        !AttemptLeased(take, take.change.take, clock)) {
      return false;
    }
  }
  for (LeasedTake& take : takes) {
    if (take.is_attempted && take.needed() > 0) {
      take.pool->decisions.Count(take.change.take, take.decision);
    }
    if (take.change.charge > 0) {
      const bucket::ChargeResult charged =
          take.pool->bucket.Charge(std::min(take.change.charge, kMilliTokensMax), clock);
      take.decision.left = charged.left;
      capped_charges += charged.dropped > 0 ? 1 : 0;
    }
  }
  return true;
}

limits::Decision DescribeLeased(const LeasedTake& take, Clock& clock) {
  const client::LeasedPool& pool = *take.pool;
  limits::Decision decision{.admitted = take.decision.admitted,
                            .reason = ReasonOfLeased(take),
                            .mode = limits::Mode::kLeased,
                            .remaining = take.decision.left,
                            .debt = take.decision.left == 0 ? pool.bucket.Debt(clock) : 0,
                            .retry_after = take.decision.retry_after};
  core::LimitSpec& limit = decision.limit;
  limit.tokens = pool.rate.load(std::memory_order_relaxed);
  limit.period = 1;
  limit.burst = pool.burst.load(std::memory_order_relaxed);
  limit.shadow = pool.bucket.shadow();
  if (limit.tokens > 0) {
    // The cap of about a century keeps the time within a Duration.
    constexpr core::FineTokens kNanosecondsMax = 3'000'000'000'000'000'000;
    const MilliTokens missing =
        limit.burst - std::min(limit.burst, decision.remaining) + decision.debt;
    decision.reset_after = Duration(static_cast<std::int64_t>(
        std::min((core::FineTokens{missing} * 1'000'000'000 + limit.tokens - 1) / limit.tokens,
                 kNanosecondsMax)));
  }
  return decision;
}

}  // namespace holdfast::agent
