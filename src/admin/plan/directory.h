// Finds the clusters that a command is about. A folder or a profile has only addresses to begin
// with. The machines come from each cluster, and the regions from the global tier.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "admin/plan/step.h"

namespace holdfast::admin {

// Not thread-safe.
class Directory {
 public:
  // Without `finds_regions`, the command is about this one cluster even if it has others beside it.
  Directory(std::vector<Target> targets, bool finds_regions);

  // The global cluster is the first.
  const std::vector<Target>& targets() const { return targets_; }

  // Takes an observation of the targets, and fills in what Facts says it does. Returns false if
  // there is more to observe before a decision.
  bool Update(Facts& facts);
  // Returns the steps that bring the folder up to date and have not been tried yet.
  std::vector<Step> PlanFolder(const Facts& facts) const;
  // The command does not depend on these steps, because a folder may be read-only.
  void OnTried(const Step& step) { tried_.insert(step.Identify()); }

 private:
  // These return whether there is a new place to look at.
  bool JoinGlobalCluster(const Facts& facts);
  bool AddFromTier(Facts& facts);
  bool AddUnlisted(const Facts& facts);
  bool Offer(const Facts& facts, const std::string& name, const Machines& machines,
             const std::vector<std::string>& endpoints);

  void DropRemoved(Facts& facts);

  std::vector<Target> targets_;
  const bool finds_regions_;
  bool follows_folder_ = true;  // It is false if the folder knows nothing of the regions.
  bool is_alone_ = false;       // The only target is known to have no global cluster.
  std::set<std::string> removed_;
  std::set<std::vector<std::string>> offered_;  // The endpoints that the tier has named.
  std::set<std::string> tried_;
};

}  // namespace holdfast::admin
