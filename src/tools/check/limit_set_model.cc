// Follows which limits exist, and judges whether a group is carried out entirely or not at all.
#include "tools/check/limit_set_model.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"

namespace holdfast::check {
namespace {

bool LetsGroupPass(const core::TakeResult& result) {
  return result.verdict == core::TakeVerdict::kOk ||
         (result.spec.shadow && result.verdict <= core::TakeVerdict::kAboveLimit);
}

bool HasSameBuckets(const core::LimitSpec& a, const core::LimitSpec& b) {
  return core::FindImmutableChange(a, b) == nullptr;
}

}  // namespace

void LimitSetModel::Set(const std::string& name, const core::LimitSpec& spec, Duration now) {
  const auto found = limits_.find(name);
  // A limit that was created on demand may have disappeared, and left its name to another kind.
  if (found == limits_.end() ||
      (found->second.on_demand && !HasSameBuckets(found->second.model.spec(), spec))) {
    limits_.insert_or_assign(name, Limit{LimitModel(spec, now)});
    return;
  }
  found->second.model.SetSpec(spec, now);
  if (std::exchange(found->second.on_demand, false)) {
    found->second.model.AllowRecreation();
  }
}

std::string LimitSetModel::Judge(const Group& group) {
  HF_CHECK(group.lines.size() == group.results.size(), "each line has one result");
  const bool passes = std::all_of(group.results.begin(), group.results.end(), LetsGroupPass);
  for (std::size_t i = 0; i < group.lines.size(); ++i) {
    if (group.results[i].admitted != passes) {
      return "C1: a group is not admitted exactly if all its buckets can pay";
    }
    if (const std::string broken = FollowLimit(group, group.lines[i], group.results[i]);
        !broken.empty()) {
      return broken + ", in " + group.lines[i].pool;
    }
  }
  return JudgeBuckets(group);
}

std::string LimitSetModel::FollowLimit(const Group& group, const core::TakeLine& line,
                                       const core::TakeResult& result) {
  const bool exists = result.verdict != core::TakeVerdict::kNoPool;
  if (const auto found = limits_.find(line.pool); found != limits_.end()) {
    LimitModel& model = found->second.model;
    model.Advance(group.now, group.wall);
    if (!found->second.on_demand) {
      return exists && result.spec == model.spec() ? "" : "C3: a take ignores the definition";
    }
    if (exists && HasSameBuckets(model.spec(), result.spec)) {
      if (model.spec() != result.spec) {
        model.SetSpec(result.spec, group.now);
      }
      if (result.spec.window != core::WindowKind::kNone && (evictions_ > 0 || !model.HasState())) {
        model.AllowRecreation();
        model.Advance(group.now, group.wall);
      }
      return {};
    }
    if (evictions_ == 0 && model.HasState()) {
      return "C3: a limit disappears although a bucket is not full";
    }
    limits_.erase(found);
  }
  if (!exists) {
    return {};
  }
  if (!line.definition.has_value()) {
    return "C1: a take finds a limit that nobody has created";
  }
  limits_.emplace(line.pool, Limit{LimitModel(result.spec, group.now), true})
      .first->second.model.Advance(group.now, group.wall);
  return {};
}

std::string LimitSetModel::JudgeBuckets(const Group& group) {
  // This maps each limit and key to the sum of its lines, and to the result of the first one.
  std::map<std::pair<std::string, std::string>, std::pair<BucketRequest, const core::TakeResult*>>
      buckets;
  for (std::size_t i = 0; i < group.lines.size(); ++i) {
    const core::TakeLine& line = group.lines[i];
    if (group.results[i].verdict != core::TakeVerdict::kNoPool) {
      const auto added = buckets.try_emplace({line.pool, line.key}, BucketRequest{line.key, {}},
                                             &group.results[i]);
      added.first->second.first.costs[line.action] += line.cost;
    }
  }
  for (const auto& [name, bucket] : buckets) {
    LimitModel& model = limits_.at(name.first).model;
    if (const std::string broken = model.Judge(bucket.first, *bucket.second, evictions_);
        !broken.empty()) {
      return broken + ", in " + name.first;
    }
  }
  for (const auto& [name, bucket] : buckets) {
    const LimitModel& model = limits_.at(name.first).model;
    if (group.has_key_limit && model.ExceedsKeyLimit()) {
      return "C7: more keys have state than max_keys allows, in " + name.first;
    }
    if (group.has_key_limit && bucket.second->verdict == core::TakeVerdict::kKeyLimit &&
        !model.MayBeAtKeyLimit(buckets.size() - 1)) {
      return "C7: a new key is refused although there is room, in " + name.first;
    }
  }
  return {};
}

}  // namespace holdfast::check
