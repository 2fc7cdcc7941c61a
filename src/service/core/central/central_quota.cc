// Runs the commands of central pools, and answers their queries.
#include "service/core/central/central_quota.h"

#include <algorithm>
#include <utility>

#include "common/base/planted.h"
#include "service/core/central/pool_reader.h"

namespace holdfast::core {
namespace {

// Sweeping this many keys counts as one step of a batch's budget.
constexpr std::size_t kKeysPerSweepStep = 16;
// A batch sweeps more keys than its takes can add (engine/admission.h), but takes only a fraction
// of a millisecond for it. A batch without commands delays nobody, and may do more.
constexpr std::size_t kKeysSweptPerBatch = 2048;
constexpr std::size_t kKeysSweptPerTick = 32'768;

// Counts what the command would do, or returns why it cannot be carried out.
KeyPlansSet CheckPlanChanges(const CentralPool* pool, const SetKeyPlans& command,
                             std::uint64_t plans) {
  using Result = KeyPlansSet::Result;
  if (pool == nullptr) {
    return {Result::kNoPool};
  }
  const LimitSpec& spec = pool->meter.spec();
  if (pool->on_demand || !spec.per_key) {
    return {spec.per_key ? Result::kOnDemand : Result::kNotPerKey};
  }
  KeyPlansSet set;
  for (std::uint32_t i = 0; i < command.changes.size(); ++i) {
    const std::optional<KeyPlan> present = pool->PlanOf(KeyDigest::Of(command.changes[i].key));
    const std::optional<KeyPlan> plan = command.changes[i].AppliedTo(present);
    if (plan.has_value() && !CheckPlanFits(*plan, spec).ok()) {
      return {.result = Result::kMisfit, .misfit = i, .spec = spec};
    }
    set.added += !present.has_value() && plan.has_value() ? 1U : 0U;
    set.changed += present.has_value() && plan.has_value() && plan != present ? 1U : 0U;
    set.removed += present.has_value() && !plan.has_value() ? 1U : 0U;
  }
  return plans + set.added > kPlansMax + set.removed ? KeyPlansSet{Result::kPlanLimit} : set;
}

// A key that loses its plan keeps its count without asking for room. So a namespace that has more
// keys than its share gets no new plans, which it could turn into further keys.
bool ExceedsShare(const Namespace& owner, const KeyPlansSet& set) {
  const QuotaUse& use = owner.quota_use;
  return (set.added > set.removed &&
          owner.ExceedsShare(use.plans + set.added - set.removed, kPlansMax)) ||
         (set.added > 0 && owner.ExceedsShare(use.keys, kServiceKeysMax));
}

}  // namespace

Status CentralQuota::Admit(NamespaceId id, const SetCentralPool& /*command*/) const {
  return leased_.CheckLocal(id);
}

Status CentralQuota::Admit(NamespaceId id, const TakeTokens& /*command*/) const {
  return leased_.CheckLocal(id);
}

CentralPoolSet CentralQuota::Run(Context& context, const Origin& from,
                                 const SetCentralPool& command) {
  using Result = CentralPoolSet::Result;
  if (namespaces_.At(from.name_space).tenure.epoch != 0) {
    return {Result::kNotLocal};
  }
  if (leased_.HasPool(from.name_space, command.pool)) {
    return {Result::kLeased};
  }
  CentralPool* pool = pools_.Find(from.name_space, command.pool);
  const bool needs_room = pool == nullptr || pool->on_demand;
  if (needs_room && !pools_.HasRoom(/*on_demand=*/false)) {
    return {Result::kPoolLimit};
  }
  if (needs_room && !pools_.HasShareForPool(from.name_space, /*on_demand=*/false)) {
    return {Result::kOverShare};
  }
  if (pool == nullptr) {
    pool = &pools_.Create(from.name_space, command.pool, command.spec, /*on_demand=*/false,
                          context.now);
  } else if (const char* field = FindImmutableChange(pool->meter.spec(), command.spec)) {
    return {Result::kImmutable, field};
  } else {
    pools_.Change(*pool, command.spec, /*on_demand=*/false, context.now);
  }
  pools_.SetStoreKeys(*pool, command.store_keys.value_or(pool->store_keys));
  return {};
}

KeyPlansSet CentralQuota::Run(Context& context, const Origin& from, const SetKeyPlans& command) {
  CentralPool* pool = pools_.Find(from.name_space, command.pool);
  const KeyPlansSet set = CheckPlanChanges(pool, command, pools_.plans());
  if (!set.Succeeded()) {
    return set;
  }
  if (ExceedsShare(namespaces_.At(from.name_space), set)) {
    return {KeyPlansSet::Result::kOverShare};
  }
  // A removal always succeeds, and leaves an account. So there is a limit on additions instead.
  if (set.added > 0 && pool->ledger != nullptr && !pools_.HasRoomForAccount(from.name_space)) {
    return {KeyPlansSet::Result::kPlanLimit};
  }
  const WallTime wall = pool->TimeOf(command.stamp, context.highest_wall);
  pools_.Advance(*pool, context.now, wall);
  // Removals come first, because the additions may need their room.
  for (const bool removes : {true, false}) {
    for (const PlanChange& change : command.changes) {
      if (change.plan.has_value() == removes) {
        continue;
      }
      const std::optional<KeyPlan> present = pool->PlanOf(KeyDigest::Of(change.key));
      if (const std::optional<KeyPlan> plan = change.AppliedTo(present); plan != present) {
        pools_.SetPlan(*pool, change.key, plan, context.now, wall);
      }
    }
  }
  return set;
}

PoolDropped CentralQuota::Run(Context& /*context*/, const Origin& from,
                              const DropCentralPool& command) {
  CentralPool* pool = pools_.Find(from.name_space, command.pool);
  if (pool == nullptr) {
    return {false};
  }
  pools_.Erase(*pool);
  return {true};
}

TokensTaken CentralQuota::Run(Context& context, const Origin& from, const TakeTokens& command) {
  TokensTaken taken;
  taken.results.reserve(command.lines.size());
  for (auto line = command.lines.begin(); line != command.lines.end(); ++line) {
    CentralPool* pool = FindOrDefine(context, from.name_space, *line);
    if (pool != nullptr) {
      pools_.Advance(*pool, context.now, pool->TimeOf(command.stamp, context.highest_wall));
    }
    const bool is_over_share = pool == nullptr && line->definition.has_value() &&
                               !pools_.HasShareForPool(from.name_space, /*on_demand=*/true);
    group_.Add(*line, pool, is_over_share);
    if (line + 1 == command.lines.end() || line[1].group != line->group) {
      group_.Decide(context.now, taken.results);
    }
  }
  return taken;
}

CentralPool* CentralQuota::FindOrDefine(const Context& context, NamespaceId id,
                                        const TakeLine& line) {
  CentralPool* pool = pools_.Find(id, line.pool);
  if (!line.definition.has_value()) {
    return pool;
  }
  if (pool == nullptr) {
    const bool has_share =
        pools_.HasShareForPool(id, /*on_demand=*/true) || Planted(Bug::kShareIgnored);
    const bool may_create = has_share && pools_.HasRoom(/*on_demand=*/true) &&
                            namespaces_.At(id).tenure.epoch == 0 && !leased_.HasPool(id, line.pool);
    return may_create
               ? &pools_.Create(id, line.pool, *line.definition, /*on_demand=*/true, context.now)
               : nullptr;
  }
  LimitSpec spec = *line.definition;
  if (line.is_override && !Planted(Bug::kOverrideIsStored)) {
    spec.tokens = pool->meter.spec().tokens;
  }
  if (pool->on_demand && pool->meter.spec() != spec &&
      FindImmutableChange(pool->meter.spec(), spec) == nullptr) {
    pools_.Change(*pool, spec, /*on_demand=*/true, context.now);
  }
  return pool;
}

void CentralQuota::OnBatchEnd(Context& context) {
  const std::size_t keys_max =
      context.out.outcomes.empty() ? kKeysSweptPerTick : kKeysSweptPerBatch;
  const std::size_t visited =
      pools_.Sweep(context.now, std::min(keys_max, context.due_left * kKeysPerSweepStep));
  context.due_left -= visited / kKeysPerSweepStep;
  pools_.FreeForgottenKeys(keys_max);
  context.out.central_keys = pools_.keys();
}

CentralPoolView CentralQuota::Answer(const Look& look, const DescribeCentralPool& query) const {
  const CentralPool* pool = pools_.Find(look.name_space, query.pool);
  return pool == nullptr ? CentralPoolView{.pool = query.pool}
                         : PoolReader(pools_, *pool, look, query.wall).Describe(query.key);
}

KeyUsageView CentralQuota::Answer(const Look& look, const ListKeyUsage& query) const {
  const CentralPool* pool = pools_.Find(look.name_space, query.pool);
  return pool == nullptr ? KeyUsageView{}
                         : PoolReader(pools_, *pool, look, query.wall).ListUsage(query);
}

CentralPoolsView CentralQuota::Answer(const Look& look, const ListCentralPools& query) const {
  CentralPoolsView view;
  const std::size_t page = query.page_size == 0 ? 100 : query.page_size;
  const CentralPools::ByName& pools = pools_.by_name();
  for (auto at = pools.lower_bound({look.name_space, std::max(query.prefix, query.after)});
       at != pools.end() && !view.more; ++at) {
    const CentralPool& pool = *at->second;
    if (pool.name_space != look.name_space || !pool.name.starts_with(query.prefix)) {
      break;
    }
    view.more = view.pools.size() == page;
    if (!view.more && pool.name != query.after) {
      view.pools.push_back(PoolReader(pools_, pool, look, query.wall).Describe({}));
    }
  }
  return view;
}

std::string CentralQuota::FindInconsistency(const Timers& /*timers*/,
                                            const EpochFloors& /*floors*/) const {
  for (const auto& [name, pool] : pools_.by_name()) {
    if (leased_.HasPool(pool->name_space, pool->name)) {
      return "the pool " + pool->name + " is both leased and central";
    }
  }
  return pools_.FindInconsistency();
}

}  // namespace holdfast::core
