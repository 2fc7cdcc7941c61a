// Plans the start of `holdfast cluster up`.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "admin/plan/planner.h"

namespace holdfast::admin {

// Waits until all clusters are healthy. It founds them by the rules of the chart's Job, but keeps
// the markers in memory, so no other run and no copy of the folders can use them.
class TrialPlanner final : public Planner {
 public:
  // Only the run that has written the folders may found their clusters.
  explicit TrialPlanner(bool may_found) : may_found_(may_found) {}

  Needs needs() const override { return {.identities = true}; }
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;

 private:
  const bool may_found_;
  std::map<std::string, std::optional<std::string>> markers_;  // The keys name the clusters.
};

}  // namespace holdfast::admin
