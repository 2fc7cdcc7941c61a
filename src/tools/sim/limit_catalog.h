// The limits of the simulator's workload for central pools and local limits, and random requests
// against them. There are token buckets, fixed windows and a calendar window. Some are per key, and
// some are created on demand. UsePlansLevel() adds what came with feature level 6. Only
// central_property_test.cc, which also checks the old rules, begins without it.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "service/core/central/messages.h"
#include "tools/scheduler/dice.h"

namespace holdfast::sim {

class LimitCatalog {
 public:
  using Limits = std::map<std::string, core::LimitSpec>;

  // The calendar window ends within a minute after `wall`.
  LimitCatalog(Dice& dice, WallTime wall);

  // Returns the limits that an administrator creates.
  const Limits& named() const { return named_; }
  // Returns the present definition of any limit of the catalog.
  const core::LimitSpec& SpecOf(const std::string& name) const;

  // From now on there are limits of 0, overrides, waits and refunds that name a window. There are
  // also two more limits: months that may begin on any day, and windows for plans and overrides.
  void UsePlansLevel();
  bool uses_plans_level() const { return uses_plans_level_; }

  // Changes one limit, but none of its immutable fields. Returns its name.
  std::string ChangeAny(Dice& dice);
  void ReplaceLimitsOfZero(Dice& dice);
  // These return a change of plans and the lines of one request, at about the time `wall`. A few of
  // them are mistakes.
  core::SetKeyPlans DrawPlans(Dice& dice, WallTime wall) const;
  std::vector<core::TakeLine> DrawRequest(Dice& dice, WallTime wall) const;
  // Returns one take for each limit, for a key that never has a plan.
  std::vector<core::TakeLine> TakeFromEach(MilliTokens cost) const;

 private:
  const std::string& DrawName(Dice& dice) const;
  core::TakeLine MakeLine(const std::string& name, const char* key, MilliTokens cost) const;
  core::TakeLine DrawLine(Dice& dice, WallTime wall) const;
  void DrawLineOptions(core::TakeLine& line, Dice& dice, WallTime wall) const;
  std::vector<core::TakeLine> DrawWaitingRequest(Dice& dice, WallTime wall) const;

  Limits named_;
  Limits on_demand_;
  Limits at_plans_level_;  // UsePlansLevel() moves these to `named_`.
  std::vector<std::string> names_;
  bool uses_plans_level_ = false;
};

}  // namespace holdfast::sim
