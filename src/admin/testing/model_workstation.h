// A model of an administrator's folder, and of how a command observes and changes the ModelWorld
// with it. It takes the place of src/admin/live.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "admin/plan/directory.h"
#include "admin/testing/model_world.h"
#include "service/cluster/setup/layout.h"

namespace holdfast::admin {

// Copying the object copies the folder.
class ModelWorkstation {
 public:
  using Roles = std::map<std::string, ModelRole>;  // The keys name the clusters.

  // Does what `holdfast cluster init` does. The world must outlive the object.
  ModelWorkstation(ModelWorld& world, const cluster::Layout& layout);

  // Without `only`, the command is about all clusters.
  Directory CreateDirectory(const std::optional<std::string>& only) const;
  // `running` has the IDs of the claims whose commands have not ended, and `host` is this one.
  Facts Observe(const std::vector<Target>& targets, const Needs& needs, const std::string& host,
                const std::set<std::string>& running) const;
  Result<Effect> Take(const Step& step, const Facts& facts);

  const FolderFacts& folder() const { return folder_; }
  const std::map<std::string, Roles>& machine_folders() const { return machine_folders_; }
  // Whether the machine and the administrator accept each other's certificates.
  bool Reaches(const std::string& cluster, const std::string& machine) const;

 private:
  friend class ModelExecutor;

  void AskSupervisors(const Target& target, const Needs& needs, ClusterFacts& facts) const;
  void AskApi(const Needs& needs, ClusterFacts& facts) const;
  void SetMachines(const std::string& cluster, const Machines& machines);
  void WriteFolder(const std::string& cluster, const Machine& machine, const Machines& machines);

  ModelWorld* world_;
  FolderFacts folder_;
  std::map<std::string, Roles> machine_folders_;
};

}  // namespace holdfast::admin
