// Founds the clusters that have never run, and gives them the identities of the others. It plans
// `holdfast cluster found`, and that part of `holdfast region add`.
#pragma once

#include <optional>
#include <set>
#include <string>
#include <vector>

#include "admin/plan/planner.h"

namespace holdfast::admin {

// It takes no claim, because a cluster that does not exist cannot store one, and because two
// commands that found the same cluster do no harm.
class FoundPlanner final : public Planner {
 public:
  // `seed` must differ for each run. With `region`, no other cluster is founded.
  explicit FoundPlanner(std::string seed, std::optional<std::string> region = std::nullopt)
      : seed_(std::move(seed)), region_(std::move(region)) {}

  Needs needs() const override;
  Status AddSteps(const Facts& facts, BootTime now, Plan& plan) override;
  Status OnResult(const Step& step, const Result<Effect>& result) override;

  bool has_founded() const { return has_founded_; }

 private:
  using Clusters = std::vector<const ClusterFacts*>;

  // Whether this command is responsible for the cluster.
  bool Covers(const ClusterFacts& cluster) const;
  Clusters ListUnfounded(const Facts& facts) const;
  Status PlanPermits(const Facts& facts, const Clusters& unfounded, Plan& plan);
  std::optional<std::string> ChooseModel(const Facts& facts) const;
  // Whether the cluster may lack the identities of the others.
  bool IsNew(const Facts& facts, const ClusterFacts& cluster) const;
  void PlanJoining(const Facts& facts, Plan& plan) const;
  void PlanIdentities(const Facts& facts, Plan& plan);
  void PlanFilling(const Facts& facts, const Identities& source, const ClusterFacts& fresh,
                   Plan& plan);

  const std::string seed_;
  const std::optional<std::string> region_;
  std::optional<std::set<std::string>> older_;  // The clusters that ran when the command began.
  std::set<std::string> new_;                   // Those that it has seen without a log.
  bool has_founded_ = false;
  bool reads_identities_ = true;  // They are not read while machines are being waited for.
};

// Adds the step that records the cluster as one that lacks the identities of the others.
void PlanMarkingAsNew(const Facts& facts, const std::string& name, const Machines& machines,
                      Plan& plan);

// Whether the cluster has had a log, whose locks may still be held.
bool HasRun(const Facts& facts, const ClusterFacts& cluster);

}  // namespace holdfast::admin
