// The agents' side: renewals, receipts, and what ends.
#include <algorithm>

#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/core/quota/limits.h"
#include "service/core/quota/quota.h"

namespace holdfast::core {

Slot Quota::FindAgent(NamespaceId id, const std::string& name) const {
  const auto found = agent_by_id_.find(Key(id, name));
  return found == agent_by_id_.end() ? kNoSlot : found->second;
}

Status Quota::CheckOwner(NamespaceId id, const std::string& principal,
                         const std::string& agent) const {
  const Slot slot = FindAgent(id, agent);
  if (slot == kNoSlot || agents_[slot].last_principal.empty() ||
      agents_[slot].last_principal == principal) {
    return {};
  }
  return Error{ErrorCode::kPermissionDenied,
               "the agent id " + agent + " belongs to another identity until its leases have ended",
               "agent",
               {}};
}

Status Quota::Admit(const Look& look, const std::string& principal,
                    const RenewQuota& command) const {
  const Status local = CheckLocal(look.name_space);
  return local.ok() ? CheckOwner(look.name_space, principal, command.agent) : local;
}

Status Quota::Admit(const Look& look, const std::string& principal,
                    const LeaveQuota& command) const {
  return CheckOwner(look.name_space, principal, command.agent);
}

Outcome Quota::Run(Context& context, const Origin& from, const RenewQuota& command) {
  Slot slot = FindAgent(from.name_space, command.agent);
  if (slot == kNoSlot) {
    if (!command.first) {
      return QuotaRefused{QuotaRefusal::kOver};
    }
    if (agent_by_id_.size() >= kQuotaAgentsMax) {
      return QuotaRefused{QuotaRefusal::kTooMany};
    }
    slot = agents_.Add();
    agents_[slot].number = ++last_agent_;
    agents_[slot].name_space = from.name_space;
    agents_[slot].id = command.agent;
    agent_by_id_.emplace(Key(from.name_space, command.agent), slot);
    agent_by_number_.emplace(agents_[slot].number, slot);
    ++namespaces_.At(from.name_space).others;
  }
  Agent& agent = agents_[slot];
  if (command.start < agent.start || (!agent.owner.empty() && agent.owner != from.principal)) {
    return QuotaRefused{QuotaRefusal::kOlderStart};
  }
  if (command.start > agent.start) {
    if (!command.first) {
      return QuotaRefused{QuotaRefusal::kOver};
    }
    StartAnew(context, slot, command);
  } else if (agent.ended || agent.counts_until < context.previous ||
             recovery_.HasVoidedAgent(agent.number)) {
    return QuotaRefused{QuotaRefusal::kOver};
  }
  agent.last_principal = from.principal;
  if (context.feature_level >= kStrictRulesLevel) {
    agent.owner = from.principal;
  }
  for (const QuotaReceipt& receipt : command.receipts) {
    Acknowledge(slot, receipt);
  }
  Extend(context, slot);
  QuotaRenewed renewed;
  renewed.length = agent.length == Duration{} ? kLengthWithoutPools : agent.length;
  for (const std::uint64_t number : agent.open) {
    if (renewed.offers.size() == kOffersPerAnswer) {
      break;  // the others come with the next one
    }
    Pool& pool = pools_[agent.pools.at(number)];
    renewed.offers.push_back(OfferOf(pool, *FindLease(pool, slot)));
  }
  return renewed;
}

// The older starts are over, with all that they had in their buckets; the sizes go on (Q7). A
// reserve may still be spent by the process that had it, so the larger one counts (Q8). Sizes from
// before a recovery do not go on, since the lost log may have leased them to others.
void Quota::StartAnew(Context& context, Slot slot, const RenewQuota& command) {
  Agent& agent = agents_[slot];
  agent.start = command.start;
  agent.region = command.region;
  agent.ended = false;
  agent.reserves_end = false;
  ended_.erase(agent.number);
  SetTimer(context.timers, slot, context.now);
  const bool voided = recovery_.HasVoidedAgent(agent.number);
  recovery_.OnAgentGone(agent.number);
  const auto pools = agent.pools;
  for (const auto& [number, pool_slot] : pools) {
    Pool& pool = pools_[pool_slot];
    Lease& lease = *FindLease(pool, slot);
    QuotaLease size = lease.offered.value_or(lease.size);
    size.size = voided ? QuotaSize{} : size.size;
    size.reserve = Counted(lease).reserve;
    Resize(pool, lease, size, std::nullopt);
    Offer(pool_slot, slot, size, 0);
  }
}

void Quota::Acknowledge(Slot slot, const QuotaReceipt& receipt) {
  Agent& agent = agents_[slot];
  const Slot pool_slot = FindPool(agent.name_space, receipt.pool);
  if (pool_slot == kNoSlot) {
    return;
  }
  Pool& pool = pools_[pool_slot];
  Lease* lease = FindLease(pool, slot);
  if (lease == nullptr || !lease->offered.has_value() || lease->epoch != receipt.epoch) {
    return;  // of an older offer, or again
  }
  // More than that cannot have been cut.
  const MilliTokens shrunk =
      lease->size.size.burst - std::min(lease->size.size.burst, lease->offered->size.burst);
  Resize(pool, *lease, QuotaLease(*lease->offered), std::nullopt);
  AddTokens(pool, Planted(Bug::kReceiptMakesTokens) ? receipt.cut : std::min(receipt.cut, shrunk));
  agent.open.erase(pool.number);
  if (lease->size.size == QuotaSize{} && lease->size.reserve == 0) {
    RemoveLease(pool_slot, slot);
  }
}

void Quota::Extend(Context& context, Slot slot) {
  Agent& agent = agents_[slot];
  const Duration length = agent.length == Duration{} ? kLengthWithoutPools : agent.length;
  const Duration counted = Planted(Bug::kAgentEndsWithoutDrift) ? length : CountedFor(length);
  agent.counts_until = std::max(agent.counts_until, context.now + counted);
}

void Quota::SetTimer(Timers& timers, Slot slot, Timestamp at) {
  Agent& agent = agents_[slot];
  timers.Cancel(agent.timer_at, kAgentTimer, agent.number);
  agent.timer_at = at;
  timers.Set(Timer{at, kAgentTimer, agent.number, slot});
}

// All leases are in the log, so a new leader has nothing to wait for (Q10).
void Quota::OnEpochStart(Context& /*context*/) {
  if (Planted(Bug::kForgetsLeasesAtFailover)) {
    for (const auto& [key, slot] : pool_by_name_) {
      for (Lease& lease : pools_[slot].leases) {
        Resize(pools_[slot], lease, {}, std::nullopt);
        agents_[lease.agent].open.erase(pools_[slot].number);
      }
    }
  }
}

bool Quota::OnTimer(Context& context, const Timer& timer) {
  if (timer.kind != kAgentTimer) {
    return false;
  }
  Agent& agent = agents_[timer.slot];
  if (!agent.ended && agent.counts_until > timer.at) {
    SetTimer(context.timers, timer.slot, agent.counts_until);  // renewed since it was set
    return true;
  }
  agent.reserves_end = agent.ended || Planted(Bug::kReserveEndsWithLease);
  agent.ended = true;
  agent.freed_to = 0;
  ended_.insert(agent.number);
  return true;
}

void Quota::Drain(Context& context) {
  while (context.due_left > 0 && !ended_.empty()) {
    --context.due_left;
    const Slot slot = agent_by_number_.at(*ended_.begin());
    if (FreeOne(context, slot)) {
      continue;
    }
    Agent& agent = agents_[slot];
    ended_.erase(agent.number);
    if (agent.pools.empty()) {
      Forget(context, slot);
    } else {
      SetTimer(context.timers, slot, agent.counts_until + CountedFor(kReserveTime));
    }
  }
}

// Sizes first; reserves last longer than the leases (Q8).
bool Quota::FreeOne(Context& context, Slot slot) {
  Agent& agent = agents_[slot];
  const auto next = agent.pools.upper_bound(agent.freed_to);
  if (next == agent.pools.end()) {
    return false;
  }
  const auto [number, pool_slot] = *next;
  agent.freed_to = number;
  Pool& pool = pools_[pool_slot];
  Lease& lease = *FindLease(pool, slot);
  const QuotaLease counted = Counted(lease);
  TellFreed(context, pool, agent);
  if (counted.reserve == 0 || agent.reserves_end) {
    RemoveLease(pool_slot, slot);
  } else {
    Resize(pool, lease, QuotaLease{{}, counted.reserve, counted.shadow}, std::nullopt);
    agent.open.erase(number);
  }
  return true;
}

void Quota::TellFreed(Context& context, const Pool& pool, const Agent& agent) const {
  Event& event = context.out.events.emplace_back();
  event.kind = QuotaMessages::kFreed;
  event.name_space = namespaces_.At(pool.name_space).name;
  event.resource = pool.name;
  event.owner = agent.id;
}

void Quota::Forget(Context& context, Slot slot) {
  const Agent& agent = agents_[slot];
  context.timers.Cancel(agent.timer_at, kAgentTimer, agent.number);
  --namespaces_.At(agent.name_space).others;
  agent_by_id_.erase(Key(agent.name_space, agent.id));
  agent_by_number_.erase(agent.number);
  recovery_.OnAgentGone(agent.number);
  ended_.erase(agent.number);
  agents_.Free(slot);
}

Done Quota::Run(Context& context, const Origin& from, const LeaveQuota& command) {
  const Slot slot = FindAgent(from.name_space, command.agent);
  const bool counts = slot != kNoSlot && agents_[slot].start == command.start &&
                      !agents_[slot].ended && agents_[slot].counts_until >= context.now &&
                      (agents_[slot].owner.empty() || agents_[slot].owner == from.principal);
  if (!counts && !(slot != kNoSlot && Planted(Bug::kLateFarewellCounts))) {
    return {};  // too late: it ends by itself
  }
  for (const QuotaBalance& balance : command.balances) {
    const Slot pool_slot = FindPool(from.name_space, balance.pool);
    Lease* lease = pool_slot == kNoSlot ? nullptr : FindLease(pools_[pool_slot], slot);
    if (lease != nullptr) {
      const MilliTokens tokens = Planted(Bug::kReceiptMakesTokens)
                                     ? balance.tokens
                                     : std::min(balance.tokens, Counted(*lease).size.burst);
      const bool goes = pools_[pool_slot].dropped;
      TellFreed(context, pools_[pool_slot], agents_[slot]);
      RemoveLease(pool_slot, slot);
      if (!goes) {
        AddTokens(pools_[pool_slot], tokens);
      }
    }
  }
  // What it did not name is free as well, without tokens.
  Agent& agent = agents_[slot];
  agent.ended = true;
  agent.reserves_end = true;
  agent.freed_to = 0;
  ended_.insert(agent.number);
  return {};
}

Duration Quota::TimeLeft(const Look& look, const RenewQuota& command) const {
  const Slot slot = FindAgent(look.name_space, command.agent);
  return slot == kNoSlot ? Duration{}
                         : std::max(agents_[slot].counts_until - look.as_of, Duration{});
}

}  // namespace holdfast::core
