// Creates, changes and describes central pools, and decides takes.
#include "service/core/central/central_quota.h"

#include <algorithm>

#include "common/base/planted.h"

namespace holdfast::core {
namespace {

// Sweeping this many keys counts as one step of a batch's budget.
constexpr std::size_t kKeysPerSweepStep = 16;
// A batch sweeps more keys than its takes can add (engine/admission.h), but takes only a fraction
// of a millisecond for it. A batch without commands delays nobody, and may do more.
constexpr std::size_t kKeysSweptPerBatch = 2048;
constexpr std::size_t kKeysSweptPerTick = 32'768;

// No key leaves a full pool of token buckets before its next sweep.
void DelayRetryUntilSweep(const CentralPool& pool, Timestamp now, TakeResult& result) {
  if (result.verdict == TakeVerdict::kKeyLimit && result.spec.window == WindowKind::kNone &&
      pool.buckets.size() >= result.spec.max_keys) {
    result.retry_after = std::max(result.retry_after, pool.sweep_at.value_or(now) - now);
  }
}

CentralPoolView ViewOfCentralPool(const CentralPool& pool, const std::string& key,
                                  std::uint64_t service_keys, Timestamp now, WallTime wall) {
  LimitMeter meter = pool.meter;
  const bool window_has_ended = meter.Advance(now, wall);
  CentralPoolView view{.pool = pool.name,
                       .exists = true,
                       .spec = meter.spec(),
                       .on_demand = pool.on_demand,
                       .keys = window_has_ended ? 0 : pool.buckets.size()};
  if (!key.empty() || !meter.spec().per_key) {
    const std::optional<FineTokens> stored =
        window_has_ended ? std::nullopt : pool.buckets.Find(KeyDigest::Of(key));
    const FineTokens full_at = stored.value_or(0);
    // The verdict and the retry time are those of an ordinary request.
    BucketChange check;
    check.Add(TakeAction::kCheck, kOneToken);
    TakeVerdict verdict = meter.Decide(full_at, !key.empty(), check).verdict;
    if (verdict == TakeVerdict::kOk && !key.empty() && !stored.has_value() &&
        (view.keys >= view.spec.max_keys || service_keys >= kServiceKeysMax)) {
      verdict = TakeVerdict::kKeyLimit;
    }
    view.bucket = meter.Describe(full_at, verdict, check);
    DelayRetryUntilSweep(pool, now, *view.bucket);
    view.bucket->admitted = view.bucket->verdict == TakeVerdict::kOk ||
                            (meter.spec().shadow && IsWaivedInShadowMode(view.bucket->verdict));
  }
  return view;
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
  if ((pool == nullptr || pool->on_demand) && !pools_.HasRoom(/*on_demand=*/false)) {
    return {Result::kPoolLimit};
  }
  if (pool == nullptr) {
    pools_.Create(from.name_space, command.pool, command.spec, /*on_demand=*/false, context.now);
  } else if (const char* field = FindImmutableChange(pool->meter.spec(), command.spec)) {
    return {Result::kImmutable, field};
  } else {
    pools_.Change(*pool, command.spec, /*on_demand=*/false, context.now);
  }
  return {};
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
  for (auto first = command.lines.begin(); first != command.lines.end();) {
    const auto end = std::find_if(first, command.lines.end(),
                                  [&](const TakeLine& line) { return line.group != first->group; });
    RunGroup(context, from.name_space, command.stamp, {first, end}, taken.results);
    first = end;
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
    const bool may_create = pools_.HasRoom(/*on_demand=*/true) &&
                            namespaces_.At(id).tenure.epoch == 0 && !leased_.HasPool(id, line.pool);
    return may_create
               ? &pools_.Create(id, line.pool, *line.definition, /*on_demand=*/true, context.now)
               : nullptr;
  }
  if (pool->on_demand && pool->meter.spec() != *line.definition &&
      FindImmutableChange(pool->meter.spec(), *line.definition) == nullptr) {
    pools_.Change(*pool, *line.definition, /*on_demand=*/true, context.now);
  }
  return pool;
}

void CentralQuota::CollectBuckets(const Context& context, NamespaceId id, WallTime stamp,
                                  std::span<const TakeLine> lines) {
  group_.clear();
  bucket_of_line_.clear();
  for (const TakeLine& line : lines) {
    CentralPool* pool = FindOrDefine(context, id, line);
    const KeyDigest key = KeyDigest::Of(line.key);
    const auto known = std::find_if(group_.begin(), group_.end(), [&](const GroupBucket& bucket) {
      return bucket.pool == pool && bucket.key == key;
    });
    bucket_of_line_.push_back(static_cast<std::size_t>(known - group_.begin()));
    GroupBucket& bucket = known == group_.end() ? group_.emplace_back() : *known;
    bucket.pool = pool;
    bucket.key = key;
    bucket.has_key = !line.key.empty();
    bucket.change.Add(line.action, line.cost);
    if (pool != nullptr) {
      pools_.Advance(*pool, context.now, stamp);
    }
  }
}

// The keys that earlier buckets of the group would add count too.
bool CentralQuota::HasRoomForKey(const GroupBucket& bucket) const {
  std::uint64_t in_pool = bucket.pool->buckets.size();
  std::uint64_t in_service = pools_.keys();
  for (const GroupBucket& other : group_) {
    in_service += other.is_new ? 1 : 0;
    in_pool += other.is_new && other.pool == bucket.pool ? 1 : 0;
  }
  // A plain pool has one bucket, which a flood of keys in other pools must not take away.
  return !bucket.has_key ||
         (in_pool < bucket.pool->meter.spec().max_keys && in_service < kServiceKeysMax);
}

bool CentralQuota::DecideBuckets() {
  bool admitted = true;
  for (GroupBucket& bucket : group_) {
    if (bucket.pool == nullptr) {
      bucket.decision.verdict = TakeVerdict::kNoPool;
      admitted = false;
      continue;
    }
    const LimitMeter& meter = bucket.pool->meter;
    const std::optional<FineTokens> stored = bucket.pool->buckets.Find(bucket.key);
    bucket.full_at = stored.value_or(0);
    bucket.decision = meter.Decide(bucket.full_at, bucket.has_key, bucket.change);
    const bool needs_state = !stored.has_value() && bucket.decision.full_at > meter.counter();
    // A check must fail for a key that the following take or charge could not store.
    const bool will_need_state = !stored.has_value() && bucket.change.check > 0 &&
                                 bucket.decision.verdict == TakeVerdict::kOk;
    if ((!needs_state && !will_need_state) || HasRoomForKey(bucket)) {
      bucket.is_new = needs_state;
    } else if (Planted(Bug::kKeyEvictedAtLimit) && bucket.pool->buckets.size() > 0) {
      pools_.EvictAnyBucket(*bucket.pool);
    } else {
      bucket.decision = {TakeVerdict::kKeyLimit, bucket.full_at};
    }
    const TakeVerdict verdict = bucket.decision.verdict;
    admitted = admitted && (verdict == TakeVerdict::kOk ||
                            (meter.spec().shadow && IsWaivedInShadowMode(verdict)));
  }
  return admitted;
}

void CentralQuota::RunGroup(const Context& context, NamespaceId id, WallTime stamp,
                            std::span<const TakeLine> lines, std::vector<TakeResult>& results) {
  CollectBuckets(context, id, stamp, lines);
  const bool admitted = DecideBuckets();
  for (GroupBucket& bucket : group_) {
    if (bucket.decision.verdict != TakeVerdict::kOk || !(admitted || Planted(Bug::kPartialTake))) {
      continue;
    }
    // A read changes nothing, so it cannot keep the keys of an idle window alive.
    if (bucket.decision.full_at != std::max(bucket.full_at, bucket.pool->meter.counter())) {
      bucket.full_at = bucket.decision.full_at;
      pools_.SetBucket(*bucket.pool, bucket.key, bucket.full_at, context.now);
    }
  }
  for (const std::size_t index : bucket_of_line_) {
    GroupBucket& bucket = group_[index];
    TakeResult& result = results.emplace_back();
    result.verdict = bucket.decision.verdict;
    if (bucket.pool != nullptr) {
      result = bucket.pool->meter.Describe(bucket.full_at, result.verdict, bucket.change);
      DelayRetryUntilSweep(*bucket.pool, context.now, result);
    }
    result.admitted = admitted;
    // Only the first line of a bucket reports it, so that the results can be added up.
    result.capped = admitted ? std::exchange(bucket.decision.capped, 0) : 0;
  }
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
  return pool == nullptr
             ? CentralPoolView{.pool = query.pool}
             : ViewOfCentralPool(*pool, query.key, pools_.keys(), look.as_of, query.wall);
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
      view.pools.push_back(ViewOfCentralPool(pool, {}, pools_.keys(), look.as_of, query.wall));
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
