// The life cycle of quota agents in the replicated state. An agent registers with its first
// renewal, and each renewal extends all of its leases. The leases end when the agent leaves or
// stops renewing, and are then freed a few per batch.
//
// Each run of an agent is an "incarnation", numbered by `start`. A renewal also carries the agent's
// acknowledgements of offers; see acknowledge_offer.cc.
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
               "the agent id " + agent + " belongs to another identity until its leases end",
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
    Namespace& owner = namespaces_.At(from.name_space);
    if (owner.ExceedsShare(owner.quota_use.agents + 1, kQuotaAgentsMax)) {
      return QuotaRefused{QuotaRefusal::kOverShare};
    }
    slot = agents_.Add();
    agents_[slot].number = ++last_agent_;
    agents_[slot].name_space = from.name_space;
    agents_[slot].id = command.agent;
    agent_by_id_.emplace(Key(from.name_space, command.agent), slot);
    agent_by_number_.emplace(agents_[slot].number, slot);
    ++owner.others;
    ++owner.quota_use.agents;
  }
  Agent& agent = agents_[slot];
  if (command.start < agent.start || (!agent.owner.empty() && agent.owner != from.principal)) {
    return QuotaRefused{QuotaRefusal::kOlderStart};
  }
  if (command.start > agent.start) {
    if (!command.first) {
      return QuotaRefused{QuotaRefusal::kOver};
    }
    BeginIncarnation(context, slot, command);
  } else if (agent.ended || agent.expires_at < context.previous ||
             recovery_.HasVoidedAgent(agent.number)) {
    return QuotaRefused{QuotaRefusal::kOver};
  }
  agent.last_principal = from.principal;
  if (!context.Follows(OldRule::kAgentIdHasNoOwner)) {
    agent.owner = from.principal;
  }
  for (const QuotaReceipt& receipt : command.receipts) {
    AcknowledgeOffer(slot, receipt, context.now);
  }
  ExtendLeases(context, slot);
  QuotaRenewed renewed;
  renewed.report = command.report;
  renewed.length = agent.lease_duration == Duration{} ? kLengthWithoutPools : agent.lease_duration;
  for (const std::uint64_t number : agent.pending_offers) {
    if (renewed.offers.size() == kOffersPerResponse) {
      break;  // The remaining offers go into the next response.
    }
    Pool& pool = pools_[agent.pools.at(number)];
    renewed.offers.push_back(PendingOffer(pool, *FindLease(pool, slot)));
  }
  return renewed;
}

// Ends the agent's older incarnations, whose tokens are lost. The new incarnation is offered the
// same sizes (Q7). The old process may still spend its reserve, so the larger reserve stays counted
// (Q8). Sizes from before a recovery are not offered again, since the lost log may have leased them
// to other agents.
void Quota::BeginIncarnation(Context& context, Slot slot, const RenewQuota& command) {
  Agent& agent = agents_[slot];
  agent.start = command.start;
  agent.region = command.region;
  agent.ended = false;
  agent.reserves_ended = false;
  agents_to_free_.erase(agent.number);
  SetTimer(context.timers, slot, context.now);
  const bool voided = recovery_.HasVoidedAgent(agent.number);
  recovery_.OnAgentGone(agent.number);
  const auto pools = agent.pools;
  for (const auto& [number, pool_slot] : pools) {
    Pool& pool = pools_[pool_slot];
    Lease& lease = *FindLease(pool, slot);
    RefillPot(pool, context.now);
    QuotaLease size = lease.offered.value_or(lease.acknowledged);
    size.size = voided ? QuotaSize{} : size.size;
    size.reserve = CountedSize(lease).reserve;
    UpdateLease(pool, lease, size, std::nullopt);
    CreateOffer(pool_slot, slot, size, 0);
  }
}

void Quota::ExtendLeases(Context& context, Slot slot) {
  Agent& agent = agents_[slot];
  const Duration lease_duration =
      agent.lease_duration == Duration{} ? kLengthWithoutPools : agent.lease_duration;
  const Duration counted =
      Planted(Bug::kAgentEndsWithoutDrift) ? lease_duration : CountedFor(lease_duration);
  agent.expires_at = std::max(agent.expires_at, context.now + counted);
}

void Quota::SetTimer(Timers& timers, Slot slot, Timestamp at) {
  Agent& agent = agents_[slot];
  timers.Cancel(agent.timer_at, kAgentTimer, agent.number);
  agent.timer_at = at;
  timers.Set(Timer{at, kAgentTimer, agent.number, slot});
}

// All leases are in the log, so a new leader has nothing to do here (Q10).
void Quota::OnEpochStart(Context& /*context*/) {
  if (Planted(Bug::kForgetsLeasesAtFailover)) {
    for (const auto& [key, slot] : pool_by_name_) {
      for (Lease& lease : pools_[slot].leases) {
        UpdateLease(pools_[slot], lease, {}, std::nullopt);
        agents_[lease.agent].pending_offers.erase(pools_[slot].number);
      }
    }
  }
}

bool Quota::OnTimer(Context& context, const Timer& timer) {
  if (timer.kind != kAgentTimer) {
    return false;
  }
  Agent& agent = agents_[timer.slot];
  if (!agent.ended && agent.expires_at > timer.at) {
    // The agent has renewed since the timer was set.
    SetTimer(context.timers, timer.slot, agent.expires_at);
    return true;
  }
  agent.reserves_ended = agent.ended || Planted(Bug::kReserveEndsWithLease);
  agent.ended = true;
  agent.freed_to = 0;
  agents_to_free_.insert(agent.number);
  return true;
}

void Quota::Drain(Context& context) {
  if (!pots_refill_ && !context.Follows(OldRule::kIdlePoolsNeverRefill) &&
      !context.grants_blocked) {
    pots_refill_ = true;
    for (const auto& [key, slot] : pool_by_name_) {
      StartRefill(pools_[slot], context.now);
    }
  }
  while (context.due_left > 0 && !agents_to_free_.empty()) {
    --context.due_left;
    const Slot slot = agent_by_number_.at(*agents_to_free_.begin());
    if (FreeNextLease(context, slot)) {
      continue;
    }
    Agent& agent = agents_[slot];
    agents_to_free_.erase(agent.number);
    if (agent.pools.empty()) {
      EraseAgent(context, slot);
    } else {
      SetTimer(context.timers, slot, agent.expires_at + CountedFor(kReserveTime));
    }
  }
}

// Frees the rate and burst first. A reserve outlasts the lease (Q8), so a second pass frees it.
bool Quota::FreeNextLease(Context& context, Slot slot) {
  Agent& agent = agents_[slot];
  const auto next = agent.pools.upper_bound(agent.freed_to);
  if (next == agent.pools.end()) {
    return false;
  }
  const auto [number, pool_slot] = *next;
  agent.freed_to = number;
  Pool& pool = pools_[pool_slot];
  Lease& lease = *FindLease(pool, slot);
  const QuotaLease counted = CountedSize(lease);
  RefillPot(pool, context.now);
  EmitFreedEvent(context, pool, agent);
  if (counted.reserve == 0 || agent.reserves_ended) {
    RemoveLease(pool_slot, slot);
  } else {
    UpdateLease(pool, lease, QuotaLease{{}, counted.reserve, counted.shadow}, std::nullopt);
    agent.pending_offers.erase(number);
  }
  return true;
}

void Quota::EmitFreedEvent(Context& context, const Pool& pool, const Agent& agent) const {
  Event& event = context.out.events.emplace_back();
  event.kind = QuotaMessages::kFreed;
  event.name_space = namespaces_.At(pool.name_space).name;
  event.resource = pool.name;
  event.owner = agent.id;
}

void Quota::EraseAgent(Context& context, Slot slot) {
  const Agent& agent = agents_[slot];
  context.timers.Cancel(agent.timer_at, kAgentTimer, agent.number);
  --namespaces_.At(agent.name_space).others;
  --namespaces_.At(agent.name_space).quota_use.agents;
  agent_by_id_.erase(Key(agent.name_space, agent.id));
  agent_by_number_.erase(agent.number);
  recovery_.OnAgentGone(agent.number);
  agents_to_free_.erase(agent.number);
  agents_.Free(slot);
}

Done Quota::Run(Context& context, const Origin& from, const LeaveQuota& command) {
  const Slot slot = FindAgent(from.name_space, command.agent);
  const bool is_current = slot != kNoSlot && agents_[slot].start == command.start &&
                          !agents_[slot].ended && agents_[slot].expires_at >= context.now &&
                          (agents_[slot].owner.empty() || agents_[slot].owner == from.principal);
  if (!is_current && !(slot != kNoSlot && Planted(Bug::kStaleLeaveAccepted))) {
    return {};  // The request is stale. The leases expire on their own.
  }
  for (const QuotaBalance& balance : command.balances) {
    const Slot pool_slot = FindPool(from.name_space, balance.pool);
    Lease* lease = pool_slot == kNoSlot ? nullptr : FindLease(pools_[pool_slot], slot);
    if (lease != nullptr) {
      const MilliTokens tokens = Planted(Bug::kReceiptMakesTokens)
                                     ? balance.tokens
                                     : std::min(balance.tokens, CountedSize(*lease).size.burst);
      RefillPot(pools_[pool_slot], context.now);
      const bool dropped = pools_[pool_slot].dropped;
      EmitFreedEvent(context, pools_[pool_slot], agents_[slot]);
      RemoveLease(pool_slot, slot);
      if (!dropped) {
        AddToPot(pools_[pool_slot], tokens);
      }
    }
  }
  // Leases that the request does not list are freed too, but return no tokens.
  Agent& agent = agents_[slot];
  agent.ended = true;
  agent.reserves_ended = true;
  agent.freed_to = 0;
  agents_to_free_.insert(agent.number);
  return {};
}

Duration Quota::TimeLeft(const Look& look, const RenewQuota& command) const {
  const Slot slot = FindAgent(look.name_space, command.agent);
  return slot == kNoSlot ? Duration{} : std::max(agents_[slot].expires_at - look.as_of, Duration{});
}

}  // namespace holdfast::core
