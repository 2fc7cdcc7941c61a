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

core::QuotaLease QuotaRules::Counted(const Lease& lease) {
  core::QuotaLease counted = lease.size;
  if (lease.offered.has_value()) {
    counted.size.rate = std::max(counted.size.rate, lease.offered->size.rate);
    counted.size.burst = std::max(counted.size.burst, lease.offered->size.burst);
    counted.reserve = std::max(counted.reserve, lease.offered->reserve);
  }
  return counted;
}

core::QuotaLease QuotaRules::Counted(const Pool& pool) {
  core::QuotaLease sum;
  for (const auto& [agent, lease] : pool.leases) {
    const core::QuotaLease counted = Counted(lease);
    sum.size.rate += counted.size.rate;
    sum.size.burst += counted.size.burst;
    sum.reserve += counted.reserve;
  }
  return sum;
}

MilliTokens QuotaRules::BurstOf(const core::PoolSpec& spec) {
  return spec.limit.burst + (spec.funded ? 0 : spec.reserve * spec.regions.size());
}

void QuotaRules::AddTokens(Pool& pool, MilliTokens tokens) {
  const core::QuotaLease counted = Counted(pool);
  const MilliTokens taken = counted.size.burst + counted.reserve;
  const MilliTokens burst = BurstOf(pool.spec);
  pool.pot = std::min(pool.pot + tokens, burst - std::min(burst, taken));
}

// As a batch applies them: renewals, what is due, the others, what farewells leave over.
std::string QuotaRules::Observe(const core::Batch& batch, const core::Applied& applied,
                                bool /*backlog*/) {
  index_ = batch.index;
  now_ = batch.time;
  blocks_.BeginBatch(batch, applied);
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
      if (agents_[key].start == leave->start && agents_[key].counts_until >= now_) {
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
    AddTokens(pool, 0);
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
  // A pool that was dropped and is gone begins anew; one that still counts goes on.
  const bool begins = is_new || (pool.spec.limit == QuotaSize{} && pool.leases.empty());
  pool.spec = set.spec;
  const bool blocked = blocks_.Left(command.name_space, now_).quota > Duration{};
  AddTokens(pool, begins && !blocked ? BurstOf(set.spec) : 0);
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
    const core::QuotaLease before = Counted(pool);
    const MilliTokens grown =
        offer.lease.size.burst - std::min(offer.lease.size.burst, lease.size.size.burst);
    lease.offered = offer.lease;
    lease.epoch = offer.epoch;
    const core::QuotaLease after = Counted(pool);
    if (blocks_.Left(command.name_space, now_).quota > Duration{} && after != before) {
      Fail("a lease of " + offer.pool + " grows while a recovery blocks its namespace");
    }
    if (after.size.rate > before.size.rate && after.size.rate > pool.spec.limit.rate) {
      Fail("rates of " + offer.pool + " add up to more than R");
    }
    const MilliTokens bursts = after.size.burst + after.reserve;
    if (bursts > before.size.burst + before.reserve && bursts > BurstOf(pool.spec)) {
      Fail("bursts of " + offer.pool + " add up to more than B");
    }
    if (offer.credit > std::min(grown, pool.pot)) {
      Fail("an offer of " + offer.pool + " makes tokens");
    }
    pool.pot -= std::min(pool.pot, offer.credit);
    AddTokens(pool, 0);
  }
}

void QuotaRules::OnRenewed(const core::Command& command, const core::RenewQuota& renew,
                           const core::QuotaRenewed& renewed) {
  Agent& agent = agents_[Key(command.name_space, renew.agent)];
  if (renew.start < agent.start && !agent.left && agent.counts_until > now_) {
    Fail("an older start of " + renew.agent + " is renewed");
  }
  const bool voided = std::exchange(agent.voided, false);
  if (voided && !renew.first) {
    Fail("the leases of " + renew.agent + " from before a recovery are renewed");
  }
  // An agent that is over may be forgotten, and begin again with any start.
  if (renew.start != agent.start || agent.left) {
    agent.start = renew.start;
    agent.counts_until = agent.left ? Timestamp{} : agent.counts_until;
    agent.left = false;
    StartAnew(command, renew, voided);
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
  agent.counts_until = std::max(agent.counts_until, now_ + core::CountedFor(renewed.length));
}

// It goes on at the sizes that were offered last, and has to acknowledge them.
void QuotaRules::StartAnew(const core::Command& command, const core::RenewQuota& renew,
                           bool voided) {
  for (auto& [key, pool] : pools_) {
    const auto lease = pool.leases.find(renew.agent);
    if (key.first == command.name_space && lease != pool.leases.end()) {
      core::QuotaLease size = lease->second.offered.value_or(lease->second.size);
      size.size = voided ? QuotaSize{} : size.size;
      size.reserve = Counted(lease->second).reserve;
      lease->second = Lease{size, size, 0, false};
      AddTokens(pool, 0);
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
  const MilliTokens was = lease->second.size.size.burst;
  lease->second.size = *lease->second.offered;
  lease->second.offered.reset();
  const MilliTokens is = lease->second.size.size.burst;
  AddTokens(pool, std::min(receipt.cut, was - std::min(was, is)));
  if (lease->second.size.size == QuotaSize{} && lease->second.size.reserve == 0) {
    pool.leases.erase(lease);
  }
}

void QuotaRules::OnLeave(const core::Command& command, const core::LeaveQuota& leave) {
  Agent& agent = agents_[Key(command.name_space, leave.agent)];
  if (leave.start != agent.start || agent.left || agent.counts_until < now_) {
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
    const MilliTokens burst = lease == pool.leases.end() ? 0 : Counted(lease->second).size.burst;
    pool.leases.erase(leave.agent);
    AddTokens(pool, std::min(balance.tokens, burst));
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
  if (!agent.left && agent.counts_until + longer > now_) {
    Fail("what " + event.owner + " has of " + event.resource + " is free too early");
  }
  const core::QuotaLease counted = Counted(lease);
  if (agent.left || lease.reserve_only || counted.reserve == 0) {
    pool.leases.erase(found);
  } else {
    lease = Lease{{{}, counted.reserve, counted.shadow}, std::nullopt, lease.epoch, true};
  }
}

}  // namespace holdfast::check
