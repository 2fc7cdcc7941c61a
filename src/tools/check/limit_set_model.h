// A naive model of a set of limits: the central pools of one namespace, or the local limits of one
// start of an agent. It judges each request as a whole, and leaves the buckets to PoolModel.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "service/core/central/messages.h"
#include "service/core/namespaces/namespaces.h"
#include "tools/check/pool_model.h"

namespace holdfast::check {

class LimitSetModel {
 public:
  // The lines that are carried out together or not at all, with one result for each.
  struct Group {
    std::span<const core::TakeLine> lines;
    std::span<const core::TakeResult> results;
    Duration now{};  // The time on the clock by which the limits refill.
    WallTime wall{};
    // Whether max_keys applies exactly. Local limits ignore it, and a backlog delays the sweeps.
    bool has_key_limit = true;
  };

  struct Limit {
    PoolModel model;
    bool on_demand = false;
    // The times of the turns that no newer turn has exceeded, so the latest is the first.
    std::vector<Duration> last_turns{};
  };

  // These follow the changes of an administrator.
  void Set(const std::string& name, const core::LimitSpec& spec, Duration now);
  void SetStoreKeys(const std::string& name, bool stores_keys) {
    limits_.at(name).model.SetStoreKeys(stores_keys);
  }
  void Drop(const std::string& name) { limits_.erase(name); }
  void SetUsageRules(UsageRules rules, Duration now);
  // Call this for each batch, with the latest time that a leader's clock has shown.
  void SetLatestTime(WallTime wall);
  // Follows the policy quota_share_percent of the namespace (R14).
  void SetShare(std::uint32_t percent) { share_percent_ = percent; }
  // Each counted eviction allows one bucket to become full too early (L1).
  void AddEvictions(std::uint64_t count) { evictions_ += count; }

  // These return the first rule that the results break, or an empty text.
  std::string Judge(const Group& group);
  std::string Judge(const core::SetKeyPlans& command, const core::KeyPlansSet& outcome,
                    Duration now);

  // It includes the limits on demand that have disappeared since their last request.
  const std::map<std::string, Limit>& limits() const { return limits_; }

 private:
  // This maps each limit and key to the sum of its lines, and to the result of the first one.
  using Buckets = std::map<std::pair<std::string, std::string>,
                           std::pair<BucketRequest, const core::TakeResult*>>;

  // Returns whether `count` is more than the namespace's share of a limit of the service.
  bool IsAboveShare(std::uint64_t count, std::uint64_t service_max) const;
  // Only its plans are exact. The pools and keys include those that may have disappeared.
  core::QuotaUse LargestUse() const;
  bool IsCertainlyOutOfPools(const Group& group) const;
  std::string JudgeShareRefusal(const Group& group, const core::TakeResult& result) const;
  Limit& Create(const std::string& name, const core::LimitSpec& spec, bool on_demand, Duration now);
  void ApplyUsageRules(Limit& limit, Duration now) const;
  // Checks that the result comes from the right definition, and moves the limit to the present.
  std::string FollowLimit(const Group& group, const core::TakeLine& line,
                          const core::TakeResult& result);
  std::string FollowOnDemand(const Group& group, const std::string& name,
                             const core::LimitSpec& reported);
  Buckets CollectBuckets(const Group& group);
  std::string JudgeTurn(const Group& group, const Buckets& buckets);
  std::string JudgeBuckets(const Group& group, const Buckets& buckets);

  std::map<std::string, Limit> limits_;
  UsageRules rules_;
  WallTime latest_{};
  std::uint32_t share_percent_ = 100;
  std::uint64_t evictions_ = 0;  // The counted evictions that no result has shown yet.
};

}  // namespace holdfast::check
