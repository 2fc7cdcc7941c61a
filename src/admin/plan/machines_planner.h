// Plans `holdfast cluster add`, `remove` and `replace`.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "admin/plan/machine_list.h"
#include "admin/plan/planner.h"

namespace holdfast::admin {

// Machines are given as for a region, also where the command is about the voters on them. Exactly
// one of the first three members is set.
struct MachinesRequest {
  Machines add = {};
  std::vector<std::string> remove = {};
  std::string replace = {};
  std::optional<Machine> with = {};  // Without it, the machine is repaired in place.
  std::string like = {};
  bool force = false;
  bool no_wait = false;
};

// With regions, it replaces a machine in each cluster in which that has a role.
class MachinesPlanner final : public Planner {
 public:
  explicit MachinesPlanner(MachinesRequest request);

  std::set<std::string> ListClaims(const Facts& facts) const override;
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;

 private:
  struct Repair {
    std::uint64_t member_id = 0;
    BootTime began{};
    bool is_done = false;
  };

  // A region comes before the global cluster, which takes the zone of a new voter from it.
  std::vector<const ClusterFacts*> ListRoles(const Facts& facts) const;
  Status CheckKnown(const ClusterFacts& cluster, const std::string& name) const;
  Result<ListChange> EditList(const ClusterFacts& cluster) const;
  Result<ListChange> ReplaceInList(const ClusterFacts& cluster) const;
  void PlanRepair(const ClusterFacts& cluster, const Machine& machine, BootTime now, Plan& plan);

  const MachinesRequest request_;
  std::optional<BootTime> began_;
  Status tier_failure_;  // The machine's voter was left out, because the tier has no quorum.
  std::set<std::pair<std::string, std::string>> seen_names_;  // Clusters, and their machines.
  std::map<std::string, Repair> repairs_;                     // The keys name the clusters.
};

}  // namespace holdfast::admin
