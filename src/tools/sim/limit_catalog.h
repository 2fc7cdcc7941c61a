// The limits of the simulator's workload for central pools and local limits, and random requests
// against them. There are token buckets, fixed windows and a calendar window. Some are per key, and
// some are created on demand.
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

  // Changes one limit, but none of its immutable fields. Returns its name.
  std::string ChangeAny(Dice& dice);
  // Returns the lines of one request. A few of them are mistakes.
  std::vector<core::TakeLine> DrawRequest(Dice& dice) const;
  // Returns one take for each limit.
  std::vector<core::TakeLine> TakeFromEach(MilliTokens cost) const;

 private:
  const std::string& DrawName(Dice& dice) const;
  core::TakeLine MakeLine(const std::string& name, const char* key, MilliTokens cost) const;
  core::TakeLine DrawLine(Dice& dice) const;

  Limits named_;
  Limits on_demand_;
  std::vector<std::string> names_;
};

}  // namespace holdfast::sim
