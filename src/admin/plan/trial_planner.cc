#include "admin/plan/trial_planner.h"

#include "admin/plan/status.h"
#include "service/cluster/marker.h"

namespace holdfast::admin {

Status TrialPlanner::AddSteps(const Facts& facts, BootTime /*now*/, Plan& plan) {
  using Kind = cluster::MarkerStep::Kind;
  for (const ClusterFacts& each : facts.clusters) {
    std::optional<std::string>& marker = markers_[each.name];
    const cluster::MarkerStep step = PlanMarker(marker, !may_found_, each.machines, each.seen);
    if (step.kind == Kind::kStore) {
      marker = step.volumes;
    } else if (step.kind == Kind::kGrantPermit) {
      plan.Add({each.name, GrantPermit{each.machines.front(), step.volumes, std::nullopt}});
    }
  }
  if (const Health health = DescribeHealth(facts); !health.problems.empty()) {
    plan.Add({{}, Wait{"everything is healthy", health.problems.front()}});
  }
  return {};
}

}  // namespace holdfast::admin
