// The interface of the planners. Each decides for one command, from what was observed and what is
// wanted, which steps remain. None does I/O, and none keeps anything that a repeated command needs.
#pragma once

#include <set>
#include <string>

#include "admin/plan/step.h"

namespace holdfast::admin {

class Planner {
 public:
  virtual ~Planner() = default;

  virtual Needs needs() const { return {}; }
  // Returns the clusters that no other command may change meanwhile.
  virtual std::set<std::string> ListClaims(const Facts& /*facts*/) const { return {}; }
  // Adds the remaining steps to the plan, which stays empty once the command is done. An error ends
  // the command.
  virtual Status AddSteps(const Facts& facts, BootTime now, Plan& plan) = 0;
  // Takes the result of one of its steps, and returns the failure unless it has dealt with it.
  virtual Status OnResult(const Step& /*step*/, const Result<Effect>& result) {
    return result.ok() ? Status() : result.error();
  }
};

}  // namespace holdfast::admin
