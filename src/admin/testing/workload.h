// Chooses what the administrators of a simulated run want, and builds the planners for it.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "admin/plan/machines_planner.h"
#include "admin/testing/model_workstation.h"

namespace holdfast::admin {

// A task is open until a command has finished it.
struct Task {
  enum class Kind : std::uint8_t {
    kFound,
    kMachines,
    kAddRegion,
    kRemoveRegion,
    kReplaceCa,
    kIdentity,
    kSync,
    kStatus,
  };

  Kind kind = Kind::kFound;
  std::string text = {};                 // It is also the name of an event.
  std::optional<std::string> only = {};  // The cluster whose profile the command is given.
  std::string name = {};                 // That of the region, or of the cluster that is changed.
  MachinesRequest machines = {};
  ChangeIdentity identity = {};
  std::uint64_t number = 0;
  // Another task has changed the same machines or regions meanwhile, or this one was chosen from
  // the list of a void restore, so it may be refused.
  bool is_contested = false;

  bool ChangesStructure() const { return kind < Kind::kIdentity; }
};

// Not thread-safe.
class Workload {
 public:
  // The world must outlive the object.
  Workload(ModelWorld& world, bool has_regions) : world_(world), has_regions_(has_regions) {}

  cluster::Layout PlanFirstLayout();
  // Returns nothing if the task that it has drawn makes no sense now.
  std::optional<Task> Choose(const std::vector<Task>& open);
  Task CreateRegion(const std::string& name);
  std::shared_ptr<Planner> CreatePlanner(const Task& task, const ModelWorkstation& workstation,
                                         const std::string& owner);

  // Returns the regions that the tier lists, or else the only cluster.
  std::vector<std::string> ListRegions() const;
  // Also has the global cluster, if there is one.
  std::vector<std::string> ListClusters() const;

  template <typename T>
  T Pick(const std::vector<T>& items) {
    return items.at(world_.Below(items.size()));
  }

 private:
  Machines CreateMachines(const std::string& site, std::size_t count);
  std::optional<Task> ChooseMachines();
  std::optional<Task> ChooseRegion();
  std::optional<Task> ChooseIdentity(const std::vector<Task>& open);

  ModelWorld& world_;
  const bool has_regions_;
  int machines_ = 0;
  std::vector<std::string> tokens_;  // All that were ever given to an identity.
};

}  // namespace holdfast::admin
