// Follows which limits exist, and judges whether a group is carried out entirely or not at all.
#include "tools/check/limit_set_model.h"

#include <algorithm>
#include <ranges>
#include <set>

#include "common/base/check.h"

namespace holdfast::check {
namespace {

using core::TakeVerdict;
using core::WindowKind;

bool LetsGroupPass(const core::TakeResult& result) {
  return result.verdict == TakeVerdict::kOk ||
         (result.spec.shadow && result.verdict <= TakeVerdict::kAboveLimit);
}

bool HasSameBuckets(const core::LimitSpec& a, const core::LimitSpec& b) {
  return core::FindImmutableChange(a, b) == nullptr;
}

// A group whose pools all exist may wait if it has a token bucket, and if the token buckets that
// can delay it have one key (R13).
bool HasForbiddenWait(const LimitSetModel::Group& group) {
  if (group.lines.front().wait == Duration{}) {
    return false;
  }
  bool has_token_bucket = false;
  std::set<std::string> keys;
  for (std::size_t i = 0; i < group.lines.size(); ++i) {
    const core::TakeResult& result = group.results[i];
    if (result.verdict == TakeVerdict::kNoPool) {
      return false;
    }
    has_token_bucket = has_token_bucket || result.spec.window == WindowKind::kNone;
    if (result.spec.window == WindowKind::kNone && !result.spec.shadow) {
      keys.insert(group.lines[i].key);
    }
  }
  return !has_token_bucket || keys.size() > 1;
}

bool Fits(const core::PlanChange& change, const core::LimitSpec& pool) {
  return !change.plan.has_value() ||
         ((change.plan->period != 0) == (pool.window == WindowKind::kNone) &&
          (change.plan->start_day == 0 || pool.window == WindowKind::kMonth));
}

// A limit that was created again knows only the turns since then, which may be none.
void SetLastTurns(BucketRequest& request, const std::vector<Duration>& turns, Duration now,
                  bool may_be_recreated) {
  if (turns.empty() || turns.front() <= now) {
    return;
  }
  request.last_turn_after = turns.front() - now;
  if (may_be_recreated) {
    request.other_last_turns = {Duration{}};
    for (const Duration turn : turns | std::views::drop(1)) {
      request.other_last_turns.push_back(std::max(turn - now, Duration{}));
    }
  }
}

}  // namespace

bool LimitSetModel::IsAboveShare(std::uint64_t count, std::uint64_t service_max) const {
  return share_percent_ != 100 && count > service_max / 100 * share_percent_;
}

core::QuotaUse LimitSetModel::LargestUse() const {
  core::QuotaUse use;
  for (const auto& [name, limit] : limits_) {
    use.on_demand_pools += limit.on_demand ? 1 : 0;
    use.keys += limit.model.keys().size();
    use.plans += limit.model.plans();
  }
  return use;
}

bool LimitSetModel::IsCertainlyOutOfPools(const Group& group) const {
  if (!IsAboveShare(limits_.size() + 1, core::kOnDemandPoolsMax)) {
    return false;
  }
  const auto existing = std::ranges::count_if(limits_, [&](const auto& entry) {
    return entry.second.on_demand && entry.second.model.HasStateAt(group.now, group.wall);
  });
  return IsAboveShare(static_cast<std::uint64_t>(existing) + 1, core::kOnDemandPoolsMax);
}

std::string LimitSetModel::JudgeShareRefusal(const Group& group,
                                             const core::TakeResult& result) const {
  const core::QuotaUse use = LargestUse();
  const bool is_justified =
      result.verdict == TakeVerdict::kNoPool
          ? IsAboveShare(use.on_demand_pools + 1, core::kOnDemandPoolsMax)
          : result.verdict == TakeVerdict::kKeyLimit &&
                IsAboveShare(use.keys + group.lines.size(), core::kServiceKeysMax);
  return is_justified ? "" : "R14: a take is refused although its namespace is within its share";
}

LimitSetModel::Limit& LimitSetModel::Create(const std::string& name, const core::LimitSpec& spec,
                                            bool on_demand, Duration now) {
  Limit& limit =
      limits_.insert_or_assign(name, Limit{PoolModel(spec, now), on_demand}).first->second;
  ApplyUsageRules(limit, now);
  limit.model.SetLatestTime(latest_);
  return limit;
}

void LimitSetModel::ApplyUsageRules(Limit& limit, Duration now) const {
  limit.model.SetUsageRules({rules_.counts_overage, rules_.keeps_previous && !limit.on_demand,
                             rules_.has_periods && !limit.on_demand, rules_.exempts_turns},
                            now);
}

void LimitSetModel::SetUsageRules(UsageRules rules, Duration now) {
  rules_ = rules;
  for (auto& [name, limit] : limits_) {
    ApplyUsageRules(limit, now);
  }
}

void LimitSetModel::SetLatestTime(WallTime wall) {
  latest_ = wall;
  for (auto& [name, limit] : limits_) {
    limit.model.SetLatestTime(wall);
  }
}

void LimitSetModel::Set(const std::string& name, const core::LimitSpec& spec, Duration now) {
  const auto found = limits_.find(name);
  // A limit that was created on demand may have disappeared, and left its name to another kind.
  if (found == limits_.end() ||
      (found->second.on_demand && !HasSameBuckets(found->second.model.spec(), spec))) {
    Create(name, spec, /*on_demand=*/false, now);
    return;
  }
  if (std::exchange(found->second.on_demand, false)) {
    found->second.model.shared().AllowRecreation();
    ApplyUsageRules(found->second, now);
  }
  found->second.model.SetSpec(spec, now);
}

std::string LimitSetModel::Judge(const core::SetKeyPlans& command, const core::KeyPlansSet& outcome,
                                 Duration now) {
  const auto found = limits_.find(command.pool);
  const bool is_valid =
      found != limits_.end() && !found->second.on_demand && found->second.model.spec().per_key &&
      std::all_of(command.changes.begin(), command.changes.end(),
                  [&](const auto& change) { return Fits(change, found->second.model.spec()); });
  if (is_valid && outcome.result == core::KeyPlansSet::Result::kOverShare) {
    const core::QuotaUse use = LargestUse();
    return IsAboveShare(use.plans + command.changes.size(), core::kPlansMax) ||
                   IsAboveShare(use.keys, core::kServiceKeysMax)
               ? ""
               : "R14: plans are refused although their namespace is within its share";
  }
  if (outcome.Succeeded() != is_valid) {
    return "R10: plans are not accepted exactly if they fit their pool, in " + command.pool;
  }
  core::KeyPlansSet expected;
  for (std::size_t i = 0; is_valid && i < command.changes.size(); ++i) {
    found->second.model.ChangePlan(command.changes[i], now, command.stamp, expected);
  }
  if (expected.added > expected.removed && IsAboveShare(LargestUse().plans, core::kPlansMax)) {
    return "R14: a namespace gets more plans than its share allows";
  }
  return outcome.added == expected.added && outcome.changed == expected.changed &&
                 outcome.removed == expected.removed
             ? ""
             : "R10: the changes of plans are counted wrongly, in " + command.pool;
}

std::string LimitSetModel::Judge(const Group& group) {
  HF_CHECK(group.lines.size() == group.results.size(), "each line has one result");
  const bool passes = std::all_of(group.results.begin(), group.results.end(), LetsGroupPass);
  const bool is_forbidden = HasForbiddenWait(group);
  for (std::size_t i = 0; i < group.lines.size(); ++i) {
    if (group.results[i].admitted != passes) {
      return "R1: a group is not admitted exactly if all its buckets can pay";
    }
    if (is_forbidden != (group.results[i].verdict == TakeVerdict::kWaitForbidden)) {
      return "R13: a wait is not refused exactly if its group cannot have a turn";
    }
    if (const std::string broken = FollowLimit(group, group.lines[i], group.results[i]);
        !broken.empty()) {
      return broken + ", in " + group.lines[i].pool;
    }
    if (group.results[i].is_over_share) {
      if (std::string broken = JudgeShareRefusal(group, group.results[i]); !broken.empty()) {
        return broken;
      }
    }
  }
  const Buckets buckets = CollectBuckets(group);
  if (std::string broken = JudgeTurn(group, buckets); !broken.empty()) {
    return broken;
  }
  return JudgeBuckets(group, buckets);
}

std::string LimitSetModel::FollowLimit(const Group& group, const core::TakeLine& line,
                                       const core::TakeResult& result) {
  const bool exists = result.verdict != TakeVerdict::kNoPool;
  const core::LimitSpec reported = result.pool_spec.value_or(result.spec);
  if (const auto found = limits_.find(line.pool); found != limits_.end()) {
    PoolModel& pool = found->second.model;
    pool.Advance(line.key, group.now, group.wall);
    if (!found->second.on_demand) {
      return exists && reported == pool.spec() ? "" : "R3: a take ignores the definition";
    }
    if (exists && HasSameBuckets(pool.spec(), reported)) {
      return FollowOnDemand(group, line.pool, reported);
    }
    if (evictions_ == 0 && pool.shared().HasState()) {
      return "R3: a limit disappears although a bucket is not full";
    }
    limits_.erase(found);
  }
  if (!exists) {
    return {};
  }
  if (!line.definition.has_value()) {
    return "R1: a take finds a limit that nobody has created";
  }
  if (IsCertainlyOutOfPools(group)) {
    return "R14: a namespace gets more pools on demand than its share allows";
  }
  Create(line.pool, reported, /*on_demand=*/true, group.now)
      .model.shared()
      .Advance(group.now, group.wall);
  return {};
}

std::string LimitSetModel::FollowOnDemand(const Group& group, const std::string& name,
                                          const core::LimitSpec& reported) {
  PoolModel& pool = limits_.at(name).model;
  const bool may_be_new = evictions_ > 0 || !pool.shared().HasState();
  core::LimitSpec expected = may_be_new ? reported : pool.spec();
  for (const core::TakeLine& line : group.lines) {
    if (line.pool == name && line.definition.has_value() &&
        HasSameBuckets(*line.definition, reported)) {
      const MilliTokens tokens = line.is_override ? expected.tokens : line.definition->tokens;
      expected = *line.definition;
      expected.tokens = tokens;
    }
  }
  if (reported != expected) {
    return "R11: a pool on demand ignores a definition, or keeps the limit of an override";
  }
  if (pool.spec() != reported) {
    pool.SetSpec(reported, group.now);
  }
  if (reported.window != WindowKind::kNone && may_be_new) {
    pool.shared().AllowRecreation();
    pool.shared().Advance(group.now, group.wall);
  }
  return {};
}

LimitSetModel::Buckets LimitSetModel::CollectBuckets(const Group& group) {
  Buckets buckets;
  for (std::size_t i = 0; i < group.lines.size(); ++i) {
    const core::TakeLine& line = group.lines[i];
    if (group.results[i].verdict == TakeVerdict::kNoPool) {
      continue;
    }
    BucketRequest& request =
        buckets.try_emplace({line.pool, line.key}, BucketRequest{line.key, {}}, &group.results[i])
            .first->second.first;
    request.wait = line.wait;
    SetLastTurns(request, limits_.at(line.pool).last_turns, group.now,
                 /*may_be_recreated=*/line.pool.starts_with(core::kOnDemandPrefix));
    (line.window.has_value() ? request.named_refunds[*line.window] : request.costs[line.action]) +=
        line.cost;
    PoolModel& pool = limits_.at(line.pool).model;
    if (line.is_override && !pool.HasPlan(line.key) &&
        HasSameBuckets(*line.definition, pool.spec())) {
      request.limit = std::min(request.limit.value_or(kMilliTokensMax), line.definition->tokens);
    }
    if (line.key.empty() != pool.spec().per_key && line.cost > 0) {
      pool.AddKey(line.key);
    }
  }
  return buckets;
}

// Each bucket checks later that the turn is not too early for it.
std::string LimitSetModel::JudgeTurn(const Group& group, const Buckets& buckets) {
  const Duration turn_after = group.results.front().turn_after;
  const Duration longest = group.results.front().admitted ? group.lines.front().wait : Duration{};
  if (turn_after < Duration{} || turn_after > longest ||
      std::any_of(group.results.begin(), group.results.end(), [&](const core::TakeResult& result) {
        return result.turn_after != turn_after;
      })) {
    return "R13: a group does not have one turn within its wait";
  }
  const auto needs_turn = [&](const auto& entry) {
    const auto& [pool, key] = entry.first;
    return limits_.at(pool).model.ModelOf(key).MayNeedTurn(entry.second.first, turn_after);
  };
  return turn_after == Duration{} || std::any_of(buckets.begin(), buckets.end(), needs_turn)
             ? ""
             : "R13: a turn comes later than all its buckets can pay";
}

std::string LimitSetModel::JudgeBuckets(const Group& group, const Buckets& buckets) {
  for (const auto& [name, bucket] : buckets) {
    const auto& [request, result] = bucket;
    Limit& limit = limits_.at(name.first);
    if (const std::string broken = limit.model.Judge(request, *result, group.wall, evictions_);
        !broken.empty()) {
      return broken + ", for the key '" + name.second + "', in " + name.first;
    }
    if (rules_.exempts_turns) {
      const Duration turn = group.now + result->turn_after;
      std::erase_if(limit.last_turns, [&](Duration older) { return older <= turn; });
      limit.last_turns.push_back(turn);
    }
  }
  for (const auto& [name, bucket] : buckets) {
    const LimitModel& model = limits_.at(name.first).model.ModelOf(name.second);
    const bool has_key_limit = group.has_key_limit && !limits_.at(name.first).model.HasPeriods();
    if (has_key_limit && model.ExceedsKeyLimit()) {
      return "R7: more keys have state than max_keys allows, in " + name.first;
    }
    if (has_key_limit && bucket.second->verdict == TakeVerdict::kKeyLimit &&
        !bucket.second->is_over_share && !model.MayBeAtKeyLimit(buckets.size() - 1)) {
      return "R7: a new key is refused although there is room, in " + name.first;
    }
  }
  return {};
}

}  // namespace holdfast::check
