// Saves and loads the quota section of a snapshot, and checks the state for consistency. The
// section lists the agents by number, then the pools by (namespace, name), each with its leases.
// Indexes and sums are rebuilt on load.
#include "service/core/quota/fields.h"
#include "service/core/quota/limits.h"
#include "service/core/quota/quota.h"

namespace holdfast::core {

void Quota::Save(Saver& saver) const {
  saver(last_agent_, last_pool_, last_epoch_, static_cast<std::uint64_t>(agent_by_number_.size()));
  for (const auto& [number, slot] : agent_by_number_) {
    const Agent& agent = agents_[slot];
    saver(number, agent.name_space, agent.id, agent.region, agent.start, agent.lease_duration,
          agent.expires_at, agent.timer_at, agent.ended, agent.reserves_ended, agent.freed_to,
          agents_to_free_.contains(number));
  }
  saver(static_cast<std::uint64_t>(pool_by_name_.size()));
  for (const auto& [key, slot] : pool_by_name_) {
    const Pool& pool = pools_[slot];
    saver(pool.number, pool.name_space, pool.name, pool.spec, pool.dropped, pool.pot,
          static_cast<std::uint64_t>(pool.leases.size()));
    for (const Lease& lease : pool.leases) {
      saver(agents_[lease.agent].number, lease.epoch, lease.acknowledged, lease.offered,
            lease.credit);
    }
  }
}

void Quota::Load(ArchiveReader& reader, Timers& timers) {
  std::uint64_t count = 0;
  reader(last_agent_, last_pool_, last_epoch_, count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    LoadAgent(reader, timers);
  }
  reader(count);
  for (std::uint64_t i = 0; i < count && reader.ok(); ++i) {
    LoadPool(reader);
  }
}

void Quota::SaveOwners(Saver& saver) const {
  for (const auto& [number, slot] : agent_by_number_) {
    saver(agents_[slot].owner);
  }
  saver(pots_refill_);
  for (const auto& [key, slot] : pool_by_name_) {
    saver(pools_[slot].refilled_to, pools_[slot].refill_carry);
  }
}

void Quota::LoadOwners(ArchiveReader& reader) {
  for (const auto& [number, slot] : agent_by_number_) {
    reader(agents_[slot].owner);
    agents_[slot].last_principal = agents_[slot].owner;
  }
  reader(pots_refill_);
  for (const auto& [key, slot] : pool_by_name_) {
    reader(pools_[slot].refilled_to, pools_[slot].refill_carry);
  }
}

void Quota::LoadAgent(ArchiveReader& reader, Timers& timers) {
  const Slot slot = agents_.Add();
  Agent& agent = agents_[slot];
  bool is_being_freed = false;
  reader(agent.number, agent.name_space, agent.id, agent.region, agent.start, agent.lease_duration,
         agent.expires_at, agent.timer_at, agent.ended, agent.reserves_ended, agent.freed_to,
         is_being_freed);
  if (!namespaces_.Exists(agent.name_space)) {
    reader.Fail();
    return;
  }
  ++namespaces_.At(agent.name_space).others;
  ++namespaces_.At(agent.name_space).quota_use.agents;
  agent_by_id_.emplace(Key(agent.name_space, agent.id), slot);
  agent_by_number_.emplace(agent.number, slot);
  if (is_being_freed) {
    agents_to_free_.insert(agent.number);
  } else {
    timers.Set(Timer{agent.timer_at, kAgentTimer, agent.number, slot});
  }
}

void Quota::LoadPool(ArchiveReader& reader) {
  const Slot slot = pools_.Add();
  Pool& pool = pools_[slot];
  std::uint64_t leases = 0;
  reader(pool.number, pool.name_space, pool.name, pool.spec, pool.dropped, pool.pot, leases);
  if (!namespaces_.Exists(pool.name_space) || leases > kLeasesPerPoolMax) {
    reader.Fail();
    return;
  }
  ++namespaces_.At(pool.name_space).others;
  ++namespaces_.At(pool.name_space).quota_use.leased_pools;
  pool_by_name_.emplace(Key(pool.name_space, pool.name), slot);
  for (std::uint64_t i = 0; i < leases && reader.ok(); ++i) {
    LoadLease(reader, slot);
  }
}

void Quota::LoadLease(ArchiveReader& reader, Slot slot) {
  Pool& pool = pools_[slot];
  std::uint64_t number = 0;
  Lease lease;
  reader(number, lease.epoch, lease.acknowledged, lease.offered, lease.credit);
  const auto agent = agent_by_number_.find(number);
  if (agent == agent_by_number_.end()) {
    reader.Fail();
    return;
  }
  lease.agent = agent->second;
  const QuotaLease counted = CountedSize(lease);
  pool.counted.size.rate += counted.size.rate;
  pool.counted.size.burst += counted.size.burst;
  pool.counted.reserve += counted.reserve;
  agents_[lease.agent].pools.emplace(pool.number, slot);
  if (lease.offered.has_value()) {
    agents_[lease.agent].pending_offers.insert(pool.number);
  }
  pool.leases.push_back(lease);
}

std::string Quota::FindInconsistency(const Pool& pool) const {
  QuotaLease counted;
  for (const Lease& lease : pool.leases) {
    const QuotaLease one = CountedSize(lease);
    counted.size.rate += one.size.rate;
    counted.size.burst += one.size.burst;
    counted.reserve += one.reserve;
    const Agent& agent = agents_[lease.agent];
    if (!agent.pools.contains(pool.number) ||
        agent.pending_offers.contains(pool.number) != lease.offered.has_value()) {
      return "an agent does not know its lease of " + pool.name;
    }
  }
  if (counted.size != pool.counted.size || counted.reserve != pool.counted.reserve) {
    return "the sum of the leases of " + pool.name + " is wrong";
  }
  return pool.pot <= FreeCapacity(pool).burst
             ? ""
             : "the pot of " + pool.name + " holds more than is free";
}

std::string Quota::FindInconsistency(const Timers& timers, const EpochFloors& /*floors*/) const {
  for (const auto& [key, slot] : pool_by_name_) {
    if (std::string problem = FindInconsistency(pools_[slot]); !problem.empty()) {
      return problem;
    }
  }
  for (const auto& [number, slot] : agent_by_number_) {
    if (!agents_to_free_.contains(number) &&
        !timers.Has(agents_[slot].timer_at, kAgentTimer, number)) {
      return "agent " + agents_[slot].id + " has no timer";
    }
  }
  return {};
}

}  // namespace holdfast::core
