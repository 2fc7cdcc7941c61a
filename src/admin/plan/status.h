// What `holdfast cluster status` finds out about one cluster, or about regions and their tier.
#pragma once

#include <string>
#include <vector>

#include "admin/plan/planner.h"

namespace holdfast::admin {

struct Health {
  std::vector<std::string> problems;
  std::vector<std::string> warnings;
};

Health DescribeHealth(const Facts& facts);

// Changes no cluster, and waits for the command's timeout unless all of them are healthy.
class StatusPlanner final : public Planner {
 public:
  Needs needs() const override { return {.identities = true}; }
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
};

}  // namespace holdfast::admin
