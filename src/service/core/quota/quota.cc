// Pools, and what of them is offered.
#include "service/core/quota/quota.h"

#include <algorithm>

#include "common/base/planted.h"
#include "service/core/quota/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

MilliTokens Less(MilliTokens a, MilliTokens b) {
  return a > b ? a - b : 0;
}

}  // namespace

QuotaLease Quota::Counted(const Lease& lease) {
  QuotaLease counted = lease.size;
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

MilliTokens Quota::BurstOf(const PoolSpec& spec) {
  return spec.limit.burst + (spec.funded ? 0 : spec.reserve * spec.regions.size());
}

QuotaSize Quota::Free(const Pool& pool) {
  return {Less(pool.spec.limit.rate, pool.counted.size.rate),
          Less(BurstOf(pool.spec), pool.counted.size.burst + pool.counted.reserve)};
}

QuotaSize Quota::InForce(const Pool& pool) {
  return {std::max(pool.spec.limit.rate, pool.counted.size.rate),
          std::max(BurstOf(pool.spec), pool.counted.size.burst + pool.counted.reserve)};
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

void Quota::Resize(Pool& pool, Lease& lease, const QuotaLease& size,
                   const std::optional<QuotaLease>& offered) {
  const QuotaLease before = Counted(lease);
  lease.size = size;
  lease.offered = offered;
  const QuotaLease after = Counted(lease);
  pool.counted.size.rate = pool.counted.size.rate - before.size.rate + after.size.rate;
  pool.counted.size.burst = pool.counted.size.burst - before.size.burst + after.size.burst;
  pool.counted.reserve = pool.counted.reserve - before.reserve + after.reserve;
  AddTokens(pool, 0);
}

// What does not fit any more is destroyed (Q5).
void Quota::AddTokens(Pool& pool, MilliTokens tokens) {
  pool.pot = std::min(pool.pot + tokens, Free(pool).burst);
}

Status Quota::CheckLocal(NamespaceId id) const {
  const Namespace& entry = namespaces_.At(id);
  return entry.tenure.epoch == 0
             ? Status()
             : InvalidArgument(
                   "namespace", "a namespace without a dot",
                   entry.name + " is of a domain, and pools are kept in local namespaces");
}

Status Quota::Admit(NamespaceId id, const SetPool& /*command*/) const {
  return CheckLocal(id);
}

bool Quota::IsBlocked(const Context& context, NamespaceId id) const {
  return recovery_.Left(namespaces_.At(id).name, context.now).quota > Duration{};
}

void Quota::AddPromises(Promises& promises) const {
  for (const auto& [key, slot] : pool_by_name_) {
    const Pool& pool = pools_[slot];
    Duration length = std::max(pool.spec.lease, kLengthWithoutPools);
    for (const Lease& lease : pool.leases) {
      length = std::max(length, agents_[lease.agent].length);  // The pool had longer leases before.
    }
    const bool has_reserve = pool.spec.reserve > 0 || pool.counted.reserve > 0;
    promises.AddQuota(pool.name_space,
                      CountedFor(length + (has_reserve ? kReserveTime : Duration{})));
  }
}

void Quota::OnRecovery(Context& /*context*/) {
  if (Planted(Bug::kRecoveryKeepsQuotaLeases)) {
    return;
  }
  for (const auto& [key, slot] : pool_by_name_) {
    pools_[slot].pot = 0;
  }
  for (const auto& [number, slot] : agent_by_number_) {
    recovery_.VoidAgent(number);
  }
}

PoolSet Quota::Run(Context& context, const Origin& from, const SetPool& command) {
  Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot) {
    if (pool_by_name_.size() >= kPoolsMax) {
      return PoolSet{false, "pools=" + std::to_string(kPoolsMax), {}};
    }
    slot = pools_.Add();
    Pool& made = pools_[slot];
    made.number = ++last_pool_;
    made.name_space = from.name_space;
    made.name = command.pool;
    made.spec = command.spec;
    pool_by_name_.emplace(Key(from.name_space, command.pool), slot);
    ++namespaces_.At(from.name_space).others;
    // Once (Q5). During a block the pool may be one of the lost state, which has had its tokens.
    AddTokens(made, IsBlocked(context, from.name_space) ? 0 : BurstOf(made.spec));
  }
  Pool& pool = pools_[slot];
  pool.spec = command.spec;
  pool.dropped = false;
  AddTokens(pool, Planted(Bug::kChangeRefillsPool) ? BurstOf(pool.spec) : 0);
  return PoolSet{true, {}, InForce(pool)};
}

PoolDropped Quota::Run(Context& /*context*/, const Origin& from, const DropPool& command) {
  const Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot || pools_[slot].dropped) {
    return PoolDropped{false};
  }
  Pool& pool = pools_[slot];
  pool.dropped = true;
  pool.spec.limit = {};
  pool.spec.reserve = 0;
  AddTokens(pool, 0);
  RemoveLease(slot, kNoSlot);
  return PoolDropped{true};
}

QuotaLease Quota::Affordable(const Pool& pool, const QuotaLease& now, const QuotaWish& wish,
                             bool may_grow) {
  const QuotaSize free = may_grow ? Free(pool) : QuotaSize{};
  QuotaLease lease;
  lease.size.rate = std::min(wish.size.rate, now.size.rate + free.rate);
  lease.size.burst = std::min(wish.size.burst, now.size.burst + free.burst);
  const MilliTokens left = free.burst - Less(lease.size.burst, now.size.burst);
  lease.reserve = std::min(wish.reserve, now.reserve + left);
  lease.shadow = pool.spec.shadow;
  return lease;
}

QuotaOffered Quota::Run(Context& context, const Origin& from, const OfferQuota& command) {
  QuotaOffered offered;
  const Slot slot = FindPool(from.name_space, command.pool);
  if (slot == kNoSlot) {
    return offered;
  }
  const bool blocked = context.grants_blocked || IsBlocked(context, from.name_space);
  for (const QuotaWish& wish : command.wishes) {
    const Slot agent = FindAgent(from.name_space, wish.agent);
    if (agent == kNoSlot || agents_[agent].ended ||
        recovery_.HasVoidedAgent(agents_[agent].number)) {
      continue;
    }
    Pool& pool = pools_[slot];
    const Lease* known = FindLease(pool, agent);
    if ((known != nullptr && known->offered.has_value()) ||
        (known == nullptr && pool.leases.size() >= kLeasesPerPoolMax)) {
      continue;  // one offer at a time
    }
    const QuotaLease now = known == nullptr ? QuotaLease{} : known->size;
    const QuotaLease next = Affordable(pool, now, wish, !blocked && !pool.dropped);
    if (next.size == now.size && next.reserve == now.reserve &&
        (next.shadow == now.shadow || known == nullptr)) {
      continue;
    }
    const MilliTokens credit = std::min(Less(next.size.burst, now.size.burst), pool.pot);
    pool.pot -= credit;
    Offer(slot, agent, next, credit);
    offered.offers.push_back({wish.agent, OfferOf(pool, *FindLease(pool, agent))});
  }
  return offered;
}

void Quota::Offer(Slot slot, Slot agent_slot, const QuotaLease& next, MilliTokens credit) {
  Pool& pool = pools_[slot];
  Agent& agent = agents_[agent_slot];
  if (FindLease(pool, agent_slot) == nullptr) {
    pool.leases.emplace_back().agent = agent_slot;
    agent.pools.emplace(pool.number, slot);
  }
  Lease& lease = *FindLease(pool, agent_slot);
  lease.epoch = ++last_epoch_;
  lease.credit = credit;
  Resize(pool, lease, lease.size, next);
  agent.open.insert(pool.number);
  agent.length =
      agent.length == Duration{} ? pool.spec.lease : std::min(agent.length, pool.spec.lease);
}

QuotaOffer Quota::OfferOf(const Pool& pool, const Lease& lease) const {
  return QuotaOffer{pool.name, lease.epoch, *lease.offered, lease.credit, pool.spec.limit.burst};
}

// The agent's lease goes, and with the last one a pool that was dropped.
void Quota::RemoveLease(Slot slot, Slot agent) {
  Pool& pool = pools_[slot];
  if (Lease* lease = FindLease(pool, agent); lease != nullptr) {
    Resize(pool, *lease, {}, std::nullopt);
    pool.leases.erase(pool.leases.begin() + (lease - pool.leases.data()));
    agents_[agent].pools.erase(pool.number);
    agents_[agent].open.erase(pool.number);
  }
  if (pool.dropped && pool.leases.empty()) {
    --namespaces_.At(pool.name_space).others;
    pool_by_name_.erase(Key(pool.name_space, pool.name));
    pools_.Free(slot);
  }
}

PoolView Quota::View(const Look& look, const Pool& pool) const {
  PoolView view;
  view.pool = pool.name;
  view.exists = true;
  view.spec = pool.spec;
  view.in_force = InForce(pool);
  view.free = Free(pool);
  view.pot = pool.pot;
  for (const Lease& lease : pool.leases) {
    const Agent& agent = agents_[lease.agent];
    view.leases.push_back({agent.id, agent.region, lease.epoch, lease.size,
                           lease.offered.value_or(lease.size), !lease.offered.has_value(),
                           std::max(agent.counts_until - look.as_of, Duration{})});
  }
  return view;
}

PoolView Quota::Answer(const Look& look, const DescribePool& query) const {
  const Slot slot = FindPool(look.name_space, query.pool);
  if (slot != kNoSlot) {
    return View(look, pools_[slot]);
  }
  PoolView view;
  view.pool = query.pool;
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
    view.pools.push_back(View(look, pools_[at->second]));
  }
  return view;
}

}  // namespace holdfast::core
