// Where the service processes an agent's acknowledgement of a quota offer.
//
// A pool is a rate limit (a rate and a burst) that several regions share. Each region's agent holds
// a lease on a part of it, and admits requests from a local token bucket of that size. The service
// cannot simply resize a lease, because the agent keeps using the old size until it hears of the
// new one. So a resize takes three steps:
//
//  1. Offer. The service records the new size beside the old one, under a new epoch number
//     (quota.cc). Every response to the agent's renewals repeats the offer while it is pending.
//  2. Apply. The agent resizes its bucket, once per epoch, and cuts the tokens that no longer fit.
//     The agent's side is LeaseManager::ApplyOffers() in client/bucket/lease_manager.cc.
//  3. Acknowledge. The agent's next renewal carries a receipt with the epoch and the number of cut
//     tokens. AcknowledgeOffer() below makes the offered size the lease's size.
//
// Between steps 1 and 3 the service cannot know which size the agent uses, so it counts the larger
// one against the pool. What a shrinking lease gives up is thus free for other agents only after
// step 3, and all agents together never exceed the limit. The cut tokens go into the pool's "pot",
// from which a later offer credits them to a growing lease.
//
// For example, a lease shrinks from a burst of 60 to 20 while its bucket holds 45 tokens. The pool
// counts 60 until the receipt says "cut 25". Then a burst of 40 is free, and the pot gains 25.
//
// These are rules Q3 to Q5 in docs/internals/protocols/quota.md.
#include <algorithm>
#include <optional>

#include "common/base/planted.h"
#include "service/core/quota/quota.h"

namespace holdfast::core {

// Called for each receipt in a committed renewal (agents.cc). Renewals can be late or duplicated,
// so a receipt that does not match the pending offer is ignored.
//
// A Slot is an index into a table, amounts are in thousandths of a token, and a QuotaLease is the
// size of a lease: its rate, its burst, and a reserve that may still be spent after it expires.
// Planted() is false except in tests, which switch on deliberate bugs to prove that the checkers
// find them.
void Quota::AcknowledgeOffer(Slot agent_slot, const QuotaReceipt& receipt, Timestamp now) {
  Agent& agent = agents_[agent_slot];
  const Slot pool_slot = FindPool(agent.name_space, receipt.pool);
  if (pool_slot == kNoSlot) {
    return;
  }
  Pool& pool = pools_[pool_slot];
  Lease* lease = FindLease(pool, agent_slot);
  if (lease == nullptr || !lease->offered.has_value() || lease->epoch != receipt.epoch) {
    return;
  }
  const QuotaLease accepted = *lease->offered;

  // The agent cannot have cut more tokens than its burst has shrunk, so a wrong receipt cannot
  // create any.
  const MilliTokens old_burst = lease->acknowledged.size.burst;
  const MilliTokens max_cut = old_burst - std::min(old_burst, accepted.size.burst);
  const MilliTokens cut =
      Planted(Bug::kReceiptMakesTokens) ? receipt.cut : std::min(receipt.cut, max_cut);

  RefillPot(pool, now);
  // Resize first: the pot has room for the tokens only once their burst is free.
  UpdateLease(pool, *lease, accepted, /*offered=*/std::nullopt);
  AddToPot(pool, cut);
  agent.pending_offers.erase(pool.number);  // Unlike a slot, this id of a pool is never reused.

  if (accepted.size == QuotaSize{} && accepted.reserve == 0) {
    RemoveLease(pool_slot, agent_slot);
  }
}

// Returns what a lease occupies in its pool. While an offer is pending, that is the larger of the
// two sizes, taken separately for the rate, the burst and the reserve (the tokens that the agent
// may still spend after its lease has expired).
QuotaLease Quota::CountedSize(const Lease& lease) {
  QuotaLease counted = lease.acknowledged;
  if (lease.offered.has_value() && Planted(Bug::kShrinksUnacknowledged)) {
    return *lease.offered;
  }
  if (lease.offered.has_value()) {
    counted.size.rate = std::max(counted.size.rate, lease.offered->size.rate);
    counted.size.burst = std::max(counted.size.burst, lease.offered->size.burst);
    counted.reserve = std::max(counted.reserve, lease.offered->reserve);
  }
  return counted;
}

// Sets both sizes of a lease, and keeps `pool.counted` equal to the sum over all its leases.
void Quota::UpdateLease(Pool& pool, Lease& lease, const QuotaLease& acknowledged,
                        const std::optional<QuotaLease>& offered) {
  const QuotaLease before = CountedSize(lease);
  lease.acknowledged = acknowledged;
  lease.offered = offered;
  const QuotaLease after = CountedSize(lease);
  pool.counted.size.rate = pool.counted.size.rate - before.size.rate + after.size.rate;
  pool.counted.size.burst = pool.counted.size.burst - before.size.burst + after.size.burst;
  pool.counted.reserve = pool.counted.reserve - before.reserve + after.reserve;
  AddToPot(pool, 0);  // A lease that has grown leaves less room for the pot.
}

// The pot holds at most the part of the burst that is not leased, so that the pot and all buckets
// together never hold more than the pool's burst. Tokens beyond that are discarded.
void Quota::AddToPot(Pool& pool, MilliTokens tokens) {
  pool.pot = std::min(pool.pot + tokens, FreeCapacity(pool).burst);
}

// The pot is the bucket of the capacity that no agent has leased. It fills 2.5 % below the free
// rate, because state time may run that much fast.
Quota::Pot Quota::PotAt(const Pool& pool, Timestamp now) const {
  if (!pots_refill_ || now <= pool.refilled_to) {
    return {pool.pot, pool.refill_carry};
  }
  __extension__ using Wide = unsigned __int128;
  constexpr Wide kUnit = 1'000'000'000'000;  // Nanoseconds per second, times 1,000 for the margin.
  const QuotaSize free = FreeCapacity(pool);
  const MilliTokens rate = Planted(Bug::kPotRefillsAtFullRate) ? pool.spec.limit.rate : free.rate;
  const auto elapsed = static_cast<std::uint64_t>((now - pool.refilled_to).count());
  const Wide gained = Wide{rate} * elapsed * 975 + pool.refill_carry;
  if (pool.pot + gained / kUnit >= free.burst) {
    return {free.burst, 0};
  }
  return {pool.pot + static_cast<MilliTokens>(gained / kUnit),
          static_cast<std::uint64_t>(gained % kUnit)};
}

void Quota::RefillPot(Pool& pool, Timestamp now) {
  if (pots_refill_) {
    const Pot pot = PotAt(pool, now);
    pool.pot = pot.tokens;
    pool.refill_carry = pot.carry;
    pool.refilled_to = std::max(pool.refilled_to, now);
  }
}

// During the block, agents of the lost state may still be using the whole rate.
void Quota::StartRefill(Pool& pool, Timestamp now) {
  if (pots_refill_) {
    const Duration block = recovery_.Left(namespaces_.At(pool.name_space).name, now).quota;
    pool.refilled_to = Planted(Bug::kPotRefillsDuringBlock) ? now : now + block;
    pool.refill_carry = 0;
  }
}

}  // namespace holdfast::core
