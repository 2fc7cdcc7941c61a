// A naive model of a set of limits: the central pools of one namespace, or the local limits of one
// start of an agent. It judges each request as a whole, and leaves the buckets to LimitModel.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <string>

#include "service/core/central/messages.h"
#include "tools/check/limit_model.h"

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

  // These follow the changes of an administrator.
  void Set(const std::string& name, const core::LimitSpec& spec, Duration now);
  void Drop(const std::string& name) { limits_.erase(name); }
  // Each counted eviction allows one bucket to become full too early (L1).
  void AddEvictions(std::uint64_t count) { evictions_ += count; }

  // Returns the first rule that the results break, or an empty text.
  std::string Judge(const Group& group);

 private:
  struct Limit {
    LimitModel model;
    bool on_demand = false;
  };

  // Checks that the result comes from the right definition, and moves the limit to the present.
  std::string FollowLimit(const Group& group, const core::TakeLine& line,
                          const core::TakeResult& result);
  std::string JudgeBuckets(const Group& group);

  std::map<std::string, Limit> limits_;
  std::uint64_t evictions_ = 0;  // The counted evictions that no result has shown yet.
};

}  // namespace holdfast::check
