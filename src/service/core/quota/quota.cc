// Creates, changes, drops and describes pools, and turns the coordinator's target sizes into
// offers. acknowledge_offer.cc explains offers and handles their acknowledgements.
#include "service/core/quota/quota.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/quota/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

MilliTokens SubtractOrZero(MilliTokens a, MilliTokens b) {
  return a > b ? a - b : 0;
}

}  // namespace

MilliTokens Quota::BurstLimit(const PoolSpec& spec) {
  return spec.limit.burst + (spec.funded ? 0 : spec.reserve * spec.regions.size());
}

QuotaSize Quota::FreeCapacity(const Pool& pool) {
  return {SubtractOrZero(pool.spec.limit.rate, pool.counted.size.rate),
          SubtractOrZero(BurstLimit(pool.spec), pool.counted.size.burst + pool.counted.reserve)};
}

QuotaSize Quota::EffectiveLimit(const Pool& pool) {
  return {std::max(pool.spec.limit.rate, pool.counted.size.rate),
          std::max(BurstLimit(pool.spec), pool.counted.size.burst + pool.counted.reserve)};
}

Slot Quota::FindPool(NamespaceId id, const std::string& name) const {
  const auto found = pool_by_name_.find(Key(id, name));
  return found == pool_by_name_.end() ? kNoSlot : found->second;
}

Quota::Lease* Quota::FindLease(Pool& pool, Slot agent) const {
  const auto found = std::find_if(pool.leases.begin(), pool.leases.end(),
                                  [&](const Lease& lease) { return lease.agent == agent; });
  return found == pool.leases.end() ? nullptr : &*found;
}

Status Quota::CheckLocal(NamespaceId id) const {
  const Namespace& entry = namespaces_.At(id);
  return entry.tenure.epoch == 0
             ? Status()
             : InvalidArgument(
                   "namespace", "a namespace without a dot",
                   entry.name + " belongs to a domain, but pools need a local namespace");
}

Status Quota::Admit(NamespaceId id, const SetPool& command) const {
  if (central_pools_.Find(id, command.pool) != nullptr) {
    return InvalidArgument("mode", "the mode with which the pool was created",
                           command.pool + " is a central pool, and its mode cannot be changed");
  }
  return CheckLocal(id);
}

bool Quota::IsBlocked(const Context& context, NamespaceId id) const {
  return recovery_.Left(namespaces_.At(id).name, context.now).quota > Duration{};
}

void Quota::AddPromise(const Pool& pool, Duration lease_duration, Promises& promises) {
  const bool has_reserve = pool.spec.reserve > 0 || pool.counted.reserve > 0;
  promises.AddQuota(pool.name_space, CountedFor(std::max(lease_duration, kLengthWithoutPools) +
                                                (has_reserve ? kReserveTime : Duration{})));
}

void Quota::AddPromisesOfSpecs(Promises& promises) const {
  for (const auto& [key, slot] : pool_by_name_) {
    AddPromise(pools_[slot], pools_[slot].spec.lease, promises);
  }
}

void Quota::AddPromises(Promises& promises) const {
  AddPromisesOfSpecs(promises);
  // A pool may have had a longer lease duration before.
  for (const auto& [key, slot] : pool_by_name_) {
    for (const Lease& lease : pools_[slot].leases) {
      AddPromise(pools_[slot], agents_[lease.agent].lease_duration, promises);
    }
  }
}

void Quota::OnRecovery(Context& context) {
  if (Planted(Bug::kRecoveryKeepsQuotaLeases)) {
    return;
  }
  for (const auto& [key, slot] : pool_by_name_) {
    pools_[slot].pot = 0;
    StartRefill(pools_[slot], context.now);
  }
  for (const auto& [number, slot] : agent_by_number_) {
    recovery_.VoidAgent(number);
  }
}

PoolSet Quota::Run(Context& context, const Origin& from, const SetPool& command) {
  Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot) {
    if (central_pools_.Find(from.name_space, command.pool) != nullptr) {
      return PoolSet{false, "mode=central", {}};  // It was created after this command's admission.
    }
    if (pool_by_name_.size() >= kPoolsMax) {
      return PoolSet{false, "pools=" + std::to_string(kPoolsMax), {}};
    }
    Namespace& owner = namespaces_.At(from.name_space);
    if (owner.ExceedsShare(owner.quota_use.leased_pools + 1, kPoolsMax)) {
      return PoolSet{false, ShareLimitText("leased pools"), {}};
    }
    slot = pools_.Add();
    Pool& created = pools_[slot];
    created.number = ++last_pool_;
    created.name_space = from.name_space;
    created.name = command.pool;
    created.spec = command.spec;
    pool_by_name_.emplace(Key(from.name_space, command.pool), slot);
    ++owner.others;
    ++owner.quota_use.leased_pools;
    // A pool gets its initial tokens only once (Q5). While a recovery blocks the namespace it gets
    // none, because the lost state may have had the same pool.
    AddToPot(created, IsBlocked(context, from.name_space) ? 0 : BurstLimit(created.spec));
    StartRefill(created, context.now);
  }
  Pool& pool = pools_[slot];
  RefillPot(pool, context.now);
  pool.spec = command.spec;
  pool.dropped = false;
  AddToPot(pool, Planted(Bug::kChangeRefillsPool) ? BurstLimit(pool.spec) : 0);
  return PoolSet{true, {}, EffectiveLimit(pool)};
}

PoolDropped Quota::Run(Context& context, const Origin& from, const DropPool& command) {
  const Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot || pools_[slot].dropped) {
    return PoolDropped{false};
  }
  Pool& pool = pools_[slot];
  RefillPot(pool, context.now);
  pool.dropped = true;
  pool.spec.limit = {};
  pool.spec.reserve = 0;
  AddToPot(pool, 0);
  RemoveLease(slot, kNoSlot);
  return PoolDropped{true};
}

QuotaLease Quota::LimitToFreeCapacity(const Pool& pool, const QuotaLease& current,
                                      const QuotaTarget& target, bool may_grow) {
  const QuotaSize free = may_grow ? FreeCapacity(pool) : QuotaSize{};
  QuotaLease lease;
  lease.size.rate = std::min(target.size.rate, current.size.rate + free.rate);
  lease.size.burst = std::min(target.size.burst, current.size.burst + free.burst);
  const MilliTokens left = free.burst - SubtractOrZero(lease.size.burst, current.size.burst);
  lease.reserve = std::min(target.reserve, current.reserve + left);
  lease.shadow = pool.spec.shadow;
  return lease;
}

QuotaOffered Quota::Run(Context& context, const Origin& from, const OfferQuota& command) {
  QuotaOffered offered;
  const Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot) {
    return offered;
  }
  RefillPot(pools_[slot], context.now);
  const bool blocked = context.grants_blocked || IsBlocked(context, from.name_space);
  for (const QuotaTarget& target : command.targets) {
    const Slot agent = FindAgent(from.name_space, target.agent);
    if (agent == kNoSlot || agents_[agent].ended ||
        recovery_.HasVoidedAgent(agents_[agent].number)) {
      continue;
    }
    Pool& pool = pools_[slot];
    const Lease* existing = FindLease(pool, agent);
    if ((existing != nullptr && existing->offered.has_value()) ||
        (existing == nullptr && pool.leases.size() >= kLeasesPerPoolMax)) {
      // A lease has one pending offer at most, and a pool a limited number of leases.
      continue;
    }
    const QuotaLease current = existing == nullptr ? QuotaLease{} : existing->acknowledged;
    const QuotaLease next = LimitToFreeCapacity(pool, current, target, !blocked && !pool.dropped);
    if (next.size == current.size && next.reserve == current.reserve &&
        (next.shadow == current.shadow || existing == nullptr)) {
      continue;
    }
    const MilliTokens credit =
        std::min(SubtractOrZero(next.size.burst, current.size.burst), pool.pot);
    pool.pot -= credit;
    CreateOffer(slot, agent, next, credit);
    offered.offers.push_back({target.agent, PendingOffer(pool, *FindLease(pool, agent))});
  }
  return offered;
}

void Quota::CreateOffer(Slot slot, Slot agent_slot, const QuotaLease& next, MilliTokens credit) {
  Pool& pool = pools_[slot];
  Agent& agent = agents_[agent_slot];
  if (FindLease(pool, agent_slot) == nullptr) {
    pool.leases.emplace_back().agent = agent_slot;
    agent.pools.emplace(pool.number, slot);
  }
  Lease& lease = *FindLease(pool, agent_slot);
  lease.epoch = ++last_epoch_;
  lease.credit = credit;
  UpdateLease(pool, lease, lease.acknowledged, next);
  agent.pending_offers.insert(pool.number);
  agent.lease_duration = agent.lease_duration == Duration{}
                             ? pool.spec.lease
                             : std::min(agent.lease_duration, pool.spec.lease);
}

QuotaOffer Quota::PendingOffer(const Pool& pool, const Lease& lease) const {
  HF_CHECK(lease.offered.has_value(), "the lease has no pending offer");
  return QuotaOffer{pool.name, lease.epoch, *lease.offered, lease.credit, pool.spec.limit.burst};
}

// Removes the agent's lease, if it has one. A dropped pool is erased with its last lease.
void Quota::RemoveLease(Slot slot, Slot agent) {
  Pool& pool = pools_[slot];
  if (Lease* lease = FindLease(pool, agent); lease != nullptr) {
    UpdateLease(pool, *lease, {}, std::nullopt);
    pool.leases.erase(pool.leases.begin() + (lease - pool.leases.data()));
    agents_[agent].pools.erase(pool.number);
    agents_[agent].pending_offers.erase(pool.number);
  }
  if (pool.dropped && pool.leases.empty()) {
    --namespaces_.At(pool.name_space).others;
    --namespaces_.At(pool.name_space).quota_use.leased_pools;
    pool_by_name_.erase(Key(pool.name_space, pool.name));
    pools_.Free(slot);
  }
}

PoolView Quota::MakeView(const Look& look, const Pool& pool) const {
  PoolView view;
  view.pool = pool.name;
  view.exists = true;
  view.spec = pool.spec;
  view.in_force = EffectiveLimit(pool);
  view.free = FreeCapacity(pool);
  view.pot = PotAt(pool, look.as_of).tokens;
  for (const Lease& lease : pool.leases) {
    const Agent& agent = agents_[lease.agent];
    view.leases.push_back({agent.id, agent.region, lease.epoch, lease.acknowledged,
                           lease.offered.value_or(lease.acknowledged), !lease.offered.has_value(),
                           std::max(agent.expires_at - look.as_of, Duration{})});
  }
  return view;
}

PoolView Quota::Answer(const Look& look, const DescribePool& query) const {
  const Slot slot = FindPool(look.name_space, query.pool);
  if (slot != kNoSlot) {
    return MakeView(look, pools_[slot]);
  }
  PoolView view;
  view.pool = query.pool;
  return view;
}

PoolUsageView Quota::Answer(const Look& look, const ReadPoolUsage& query) const {
  PoolUsageView view{query.name_space, {}, {}};
  if (query.describe.has_value()) {
    view.page.pools.push_back(Answer(look, *query.describe));
  } else {
    view.page = Answer(look, query.list);
  }
  return view;
}

PoolsView Quota::Answer(const Look& look, const ListPools& query) const {
  PoolsView view;
  const std::size_t page = query.page_size == 0 ? 100 : query.page_size;
  const Key start(look.name_space, std::max(query.prefix, query.after));
  for (auto at = pool_by_name_.lower_bound(start); at != pool_by_name_.end(); ++at) {
    const auto& [name_space, name] = at->first;
    if (name_space != look.name_space || !name.starts_with(query.prefix)) {
      return view;
    }
    if (name == query.after) {
      continue;
    }
    if (view.pools.size() == page) {
      view.more = true;
      view.last = view.pools.back().pool;
      return view;
    }
    view.pools.push_back(MakeView(look, pools_[at->second]));
  }
  return view;
}

}  // namespace holdfast::core
