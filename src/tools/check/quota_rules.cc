// Replays the quota commands of each batch on a model of the pools, and reports the first
// violation.
#include "tools/check/quota_rules.h"

#include <algorithm>
#include <set>
#include <utility>

#include "service/core/quota/limits.h"

namespace holdfast::check {

void QuotaRules::Fail(const std::string& rule) {
  if (violation_.empty()) {
    violation_ = "I11: " + rule + " (batch " + std::to_string(index_) + ")";
  }
}

core::QuotaLease QuotaRules::CountedSize(const Lease& lease) {
  core::QuotaLease counted = lease.size;
  if (lease.offered.has_value()) {
    counted.size.rate = std::max(counted.size.rate, lease.offered->size.rate);
    counted.size.burst = std::max(counted.size.burst, lease.offered->size.burst);
    counted.reserve = std::max(counted.reserve, lease.offered->reserve);
  }
  return counted;
}

core::QuotaLease QuotaRules::CountedSize(const Pool& pool) {
  core::QuotaLease sum;
  for (const auto& [agent, lease] : pool.leases) {
    const core::QuotaLease counted = CountedSize(lease);
    sum.size.rate += counted.size.rate;
    sum.size.burst += counted.size.burst;
    sum.reserve += counted.reserve;
  }
  return sum;
}

MilliTokens QuotaRules::BurstLimit(const core::PoolSpec& spec) {
  return spec.limit.burst + (spec.funded ? 0 : spec.reserve * spec.regions.size());
}

void QuotaRules::AddToPot(Pool& pool, MilliTokens tokens) {
  const core::QuotaLease counted = CountedSize(pool);
  const MilliTokens taken = counted.size.burst + counted.reserve;
  const MilliTokens burst = BurstLimit(pool.spec);
  pool.pot = std::min(pool.pot + tokens, burst - std::min(burst, taken));
}

// The result is rounded up, and assumes that pots refill.
void QuotaRules::RefillPots(Duration elapsed) {
  __extension__ using Wide = unsigned __int128;
  constexpr Wide kNanosPerSecond = 1'000'000'000;
  for (auto& [key, pool] : pools_) {
    if (blocks_.Left(key.first, now_).quota > Duration{}) {
      continue;
    }
    const MilliTokens rate = pool.spec.limit.rate;
    const Wide produced = Wide{rate - std::min(rate, CountedSize(pool).size.rate)} *
                          static_cast<std::uint64_t>(elapsed.count());
    AddToPot(pool, static_cast<MilliTokens>((produced + kNanosPerSecond - 1) / kNanosPerSecond));
  }
}

// Follows the order in which the core applies a batch: renewals, expiries, other commands, and then
// the leases that leave requests did not list.
std::string QuotaRules::Observe(const core::Batch& batch, const core::Applied& applied,
                                bool /*backlog*/) {
  index_ = batch.index;
  const Timestamp previous = std::exchange(now_, batch.time);
  blocks_.BeginBatch(batch, applied);
  RefillPots(now_ - previous);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (const auto* renewed = std::get_if<core::QuotaRenewed>(&applied.outcomes[i])) {
      const core::Command& command = batch.commands[i];
      OnRenewed(command, std::get<core::RenewQuota>(command.body), *renewed);
    }
  }
  std::set<Key> leaving;
  for (const core::Command& command : batch.commands) {
    if (const auto* leave = std::get_if<core::LeaveQuota>(&command.body)) {
      const Key key(command.name_space, leave->agent);
      if (agents_[key].start == leave->start && agents_[key].expires_at >= now_) {
        leaving.insert(key);
      }
    }
  }
  const auto free = [&](bool of_leaving) {
    for (const core::Event& event : applied.events) {
      if (event.kind == core::QuotaMessages::kFreed &&
          leaving.contains(Key(event.name_space, event.owner)) == of_leaving) {
        OnFreed(event);
      }
    }
  };
  free(false);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    OnOther(batch.commands[i], applied.outcomes[i]);
  }
  free(true);
  blocks_.EndBatch(batch);
  return violation_;
}

void QuotaRules::OnOther(const core::Command& command, const core::Outcome& outcome) {
  if (const auto* offered = std::get_if<core::QuotaOffered>(&outcome)) {
    OnOffered(command, *offered);
  } else if (const auto* leave = std::get_if<core::LeaveQuota>(&command.body)) {
    OnLeave(command, *leave);
  } else if (std::holds_alternative<core::BeginRecovery>(command.body)) {
    OnRecovery();
  } else if (!core::Succeeded(outcome)) {
    return;
  } else if (const auto* set = std::get_if<core::SetPool>(&command.body)) {
    OnSetPool(command, *set);
  } else if (const auto* drop = std::get_if<core::DropPool>(&command.body)) {
    Pool& pool = pools_[Key(command.name_space, drop->pool)];
    pool.spec.limit = {};
    pool.spec.reserve = 0;
    AddToPot(pool, 0);
  }
}

void QuotaRules::OnRecovery() {
  for (auto& [key, pool] : pools_) {
    pool.pot = 0;
  }
  for (auto& [key, agent] : agents_) {
    agent.voided = true;
  }
}

void QuotaRules::OnSetPool(const core::Command& command, const core::SetPool& set) {
  const auto [at, is_new] = pools_.try_emplace(Key(command.name_space, set.pool));
  Pool& pool = at->second;
  // A dropped pool without leases is created afresh. One that still has leases continues.
  const bool begins = is_new || (pool.spec.limit == QuotaSize{} && pool.leases.empty());
  pool.spec = set.spec;
  const bool blocked = blocks_.Left(command.name_space, now_).quota > Duration{};
  AddToPot(pool, begins && !blocked ? BurstLimit(set.spec) : 0);
}

void QuotaRules::OnOffered(const core::Command& command, const core::QuotaOffered& offered) {
  for (const auto& [agent, offer] : offered.offers) {
    Pool& pool = pools_[Key(command.name_space, offer.pool)];
    Lease& lease = pool.leases[agent];
    std::uint64_t& last = agents_[Key(command.name_space, agent)].epochs[offer.pool];
    if (offer.epoch <= last) {
      Fail("an offer of " + offer.pool + " that " + agent + " will not take");
    }
    last = offer.epoch;
    if (lease.offered.has_value()) {
      Fail("a second offer of " + offer.pool + " before the first is acknowledged");
    }
    const core::QuotaLease before = CountedSize(pool);
    const MilliTokens grown =
        offer.lease.size.burst - std::min(offer.lease.size.burst, lease.size.size.burst);
    lease.offered = offer.lease;
    lease.epoch = offer.epoch;
    const core::QuotaLease after = CountedSize(pool);
    if (blocks_.Left(command.name_space, now_).quota > Duration{} && after != before) {
      Fail("a lease of " + offer.pool + " grows while a recovery blocks its namespace");
    }
    if (after.size.rate > before.size.rate && after.size.rate > pool.spec.limit.rate) {
      Fail("rates of " + offer.pool + " add up to more than R");
    }
    const MilliTokens bursts = after.size.burst + after.reserve;
    if (bursts > before.size.burst + before.reserve && bursts > BurstLimit(pool.spec)) {
      Fail("bursts of " + offer.pool + " add up to more than B");
    }
    if (offer.credit > std::min(grown, pool.pot)) {
      Fail("an offer of " + offer.pool + " makes tokens");
    }
    pool.pot -= std::min(pool.pot, offer.credit);
    AddToPot(pool, 0);
  }
}

void QuotaRules::OnRenewed(const core::Command& command, const core::RenewQuota& renew,
                           const core::QuotaRenewed& renewed) {
  Agent& agent = agents_[Key(command.name_space, renew.agent)];
  if (renew.start < agent.start && !agent.left && agent.expires_at > now_) {
    Fail("an older start of " + renew.agent + " is renewed");
  }
  const bool voided = std::exchange(agent.voided, false);
  if (voided && !renew.first) {
    Fail("the leases of " + renew.agent + " from before a recovery are renewed");
  }
  // The core may forget an agent that has ended, which can then return with any incarnation number.
  if (renew.start != agent.start || agent.left) {
    agent.start = renew.start;
    agent.expires_at = agent.left ? Timestamp{} : agent.expires_at;
    agent.left = false;
    BeginIncarnation(command, renew, voided);
  }
  for (const core::QuotaReceipt& receipt : renew.receipts) {
    OnReceipt(command, renew.agent, receipt);
  }
  for (const core::QuotaOffer& offer : renewed.offers) {
    const auto pool = pools_.find(Key(command.name_space, offer.pool));
    if (pool != pools_.end() && pool->second.leases.contains(renew.agent)) {
      pool->second.leases[renew.agent].epoch = offer.epoch;
    }
  }
  agent.expires_at = std::max(agent.expires_at, now_ + core::CountedFor(renewed.length));
}

// A new incarnation keeps the sizes that were offered last, and must acknowledge them.
void QuotaRules::BeginIncarnation(const core::Command& command, const core::RenewQuota& renew,
                                  bool voided) {
  for (auto& [key, pool] : pools_) {
    const auto lease = pool.leases.find(renew.agent);
    if (key.first == command.name_space && lease != pool.leases.end()) {
      core::QuotaLease size = lease->second.offered.value_or(lease->second.size);
      size.size = voided ? QuotaSize{} : size.size;
      size.reserve = CountedSize(lease->second).reserve;
      lease->second = Lease{size, size, 0, false};
      AddToPot(pool, 0);
    }
  }
}

void QuotaRules::OnReceipt(const core::Command& command, const std::string& agent,
                           const core::QuotaReceipt& receipt) {
  const auto found = pools_.find(Key(command.name_space, receipt.pool));
  if (found == pools_.end()) {
    return;
  }
  Pool& pool = found->second;
  const auto lease = pool.leases.find(agent);
  if (lease == pool.leases.end() || !lease->second.offered.has_value() ||
      lease->second.epoch != receipt.epoch) {
    return;
  }
  const MilliTokens old_burst = lease->second.size.size.burst;
  lease->second.size = *lease->second.offered;
  lease->second.offered.reset();
  const MilliTokens new_burst = lease->second.size.size.burst;
  AddToPot(pool, std::min(receipt.cut, old_burst - std::min(old_burst, new_burst)));
  if (lease->second.size.size == QuotaSize{} && lease->second.size.reserve == 0) {
    pool.leases.erase(lease);
  }
}

void QuotaRules::OnLeave(const core::Command& command, const core::LeaveQuota& leave) {
  Agent& agent = agents_[Key(command.name_space, leave.agent)];
  if (leave.start != agent.start || agent.left || agent.expires_at < now_) {
    return;
  }
  agent.left = true;
  for (const core::QuotaBalance& balance : leave.balances) {
    const auto found = pools_.find(Key(command.name_space, balance.pool));
    if (found == pools_.end()) {
      continue;
    }
    Pool& pool = found->second;
    const auto lease = pool.leases.find(leave.agent);
    const MilliTokens burst =
        lease == pool.leases.end() ? 0 : CountedSize(lease->second).size.burst;
    pool.leases.erase(leave.agent);
    AddToPot(pool, std::min(balance.tokens, burst));
  }
}

void QuotaRules::OnFreed(const core::Event& event) {
  const Agent& agent = agents_[Key(event.name_space, event.owner)];
  Pool& pool = pools_[Key(event.name_space, event.resource)];
  const auto found = pool.leases.find(event.owner);
  if (found == pool.leases.end()) {
    return;
  }
  Lease& lease = found->second;
  const Duration longer = lease.reserve_only ? core::CountedFor(core::kReserveTime) : Duration{};
  if (!agent.left && agent.expires_at + longer > now_) {
    Fail("what " + event.owner + " has of " + event.resource + " is free too early");
  }
  const core::QuotaLease counted = CountedSize(lease);
  if (agent.left || lease.reserve_only || counted.reserve == 0) {
    pool.leases.erase(found);
  } else {
    lease = Lease{{{}, counted.reserve, counted.shadow}, std::nullopt, lease.epoch, true};
  }
}

}  // namespace holdfast::check
