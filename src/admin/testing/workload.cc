#include "admin/testing/workload.h"

#include <algorithm>

#include <fmt/core.h>

#include "admin/plan/certificate_planners.h"
#include "admin/plan/identity_planners.h"
#include "admin/plan/region_planners.h"
#include "admin/plan/status.h"
#include "service/cluster/setup/authorities.h"

namespace holdfast::admin {

using cluster::kGlobalName;

Machines Workload::CreateMachines(const std::string& site, std::size_t count) {
  Machines machines;
  while (machines.size() < count) {
    const std::string name = fmt::format("{}{}", site.empty() ? "m" : site, ++machines_);
    machines.push_back({name, name});
  }
  return machines;
}

cluster::Layout Workload::PlanFirstLayout() {
  cluster::LayoutRequest request;
  if (has_regions_) {
    request.regions.push_back({"eu", CreateMachines("eu", 3)});
    request.regions.push_back({"us", CreateMachines("us", 1)});
    request.witnesses = CreateMachines("witness", 1);
    request.round_trip = Millis(50);
  } else {
    request.nodes = CreateMachines({}, 3);
  }
  return *PlanLayout(request, {}, {});
}

std::vector<std::string> Workload::ListRegions() const {
  std::vector<std::string> names;
  for (const auto& [name, site] : world_.sites()) {
    if (!has_regions_ || world_.IsInTier(name)) {
      names.push_back(name);
    }
  }
  return names;
}

std::vector<std::string> Workload::ListClusters() const {
  std::vector<std::string> names = ListRegions();
  if (has_regions_) {
    names.emplace_back(kGlobalName);
  }
  return names;
}

std::optional<Task> Workload::ChooseMachines() {
  Task task{.kind = Task::Kind::kMachines, .name = Pick(ListClusters())};
  const Machines machines = world_.ListMachines(task.name);
  if (machines.empty()) {
    return std::nullopt;
  }
  const std::string chosen = Pick(machines).name;
  const std::string site = chosen.substr(0, chosen.find_first_of("0123456789"));
  // The only machine of a region cannot be replaced, and the region may not be founded yet.
  const bool is_replaceable = machines.size() >= 3 && (!has_regions_ || site == "witness" ||
                                                       world_.ListMachines(site).size() > 1);
  const auto choice = world_.Below(6);
  if (choice == 0 && machines.size() < 5 && task.name != kGlobalName) {
    task.text = "add";
    task.only = task.name;
    task.machines.add = CreateMachines(site, machines.size() == 1 ? 2 : 1);
  } else if (choice == 1 && machines.size() > 3 && task.name != kGlobalName &&
             FindMachine(world_.ListMachines(kGlobalName), chosen) == nullptr) {
    task.text = "remove";
    task.only = task.name;
    task.machines.remove = {chosen};
  } else if (choice == 2 && is_replaceable) {
    task.text = "repair";
    task.machines = {.replace = chosen, .force = true};
  } else if (choice > 2 && is_replaceable) {
    task.text = "move";
    task.machines = {.replace = chosen, .with = CreateMachines(site, 1).front()};
  } else {
    return std::nullopt;
  }
  return task;
}

Task Workload::CreateRegion(const std::string& name) {
  Task task{.kind = Task::Kind::kAddRegion, .text = "region add", .name = name};
  task.machines.add = CreateMachines(name, world_.OneIn(4) ? 3 : 1);
  return task;
}

std::optional<Task> Workload::ChooseRegion() {
  const std::string name = Pick<std::string>({"ap", "ap", "us"});
  if (!world_.IsInTier(name)) {
    return CreateRegion(name);
  }
  if (ListRegions().size() < 3) {
    return std::nullopt;
  }
  return Task{.kind = Task::Kind::kRemoveRegion, .text = "region remove", .name = name};
}

// Two changes of one identity that overlap may reach the clusters in different orders.
std::optional<Task> Workload::ChooseIdentity(const std::vector<Task>& open) {
  Task task{.kind = Task::Kind::kIdentity};
  client::IdentityRequest& request = task.identity.request;
  request.name = Pick<std::string>({"shop", "billing", "batch"});
  ModelLog* log = world_.FindNewestLog(has_regions_ ? kGlobalName : "");
  if (log == nullptr || std::ranges::any_of(open, [&](const Task& other) {
        return other.identity.request.name == request.name;
      })) {
    return std::nullopt;
  }
  const IdentityList list = log->identities.List({.identities = true}).list;
  const bool exists = list.contains(request.name) && !list.at(request.name).removed;
  const auto choice = world_.Below(4);
  if (!exists || choice == 0) {
    task.text = exists ? "identity rotate" : "identity add";
    task.identity.call = exists ? IdentityCall::kAddToken : IdentityCall::kAdd;
    // An old profile may still have a token that was revoked.
    const std::string old = tokens_.empty() ? "" : Pick(tokens_);
    request.token_sha256 = log->identities.HasRevoked(old) && world_.OneIn(2)
                               ? old
                               : tokens_.emplace_back(world_.CreateId());
  } else if (choice == 1 && !list.at(request.name).tokens.empty()) {
    task.text = "identity revoke";
    task.identity.call = IdentityCall::kRevokeToken;
    request.token_sha256 = Pick(list.at(request.name).tokens).sha256;
  } else if (choice == 2) {
    task.text = "identity set";
    task.identity.call = IdentityCall::kSet;
    request.role = list.at(request.name).caller.role == "user" ? "reader" : "user";
  } else {
    task.text = "identity remove";
    task.identity.call = IdentityCall::kRemove;
  }
  return task;
}

std::optional<Task> Workload::Choose(const std::vector<Task>& open) {
  const auto is_open = [&](Task::Kind kind) {
    return std::ranges::contains(open, kind, &Task::kind);
  };
  const auto choice = world_.Below(20);
  if (is_open(Task::Kind::kFound)) {
    return std::nullopt;
  }
  if (choice < 8) {
    return ChooseIdentity(open);
  }
  if (choice == 8 && has_regions_ && !is_open(Task::Kind::kSync)) {
    return Task{.kind = Task::Kind::kSync, .text = "identity sync"};
  }
  // A replacement of the CAs waits long for the clients, and machines change meanwhile.
  if (is_open(Task::Kind::kReplaceCa) &&
      std::ranges::count_if(open, &Task::ChangesStructure) == 1) {
    return ChooseMachines();
  }
  // An administrator usually knows of an unfinished change, and repeats it first.
  if (std::ranges::any_of(open, &Task::ChangesStructure) &&
      (!world_.OneIn(4) || is_open(Task::Kind::kAddRegion) || is_open(Task::Kind::kRemoveRegion))) {
    return std::nullopt;
  }
  if (choice == 9 && !is_open(Task::Kind::kReplaceCa)) {
    return Task{.kind = Task::Kind::kReplaceCa, .text = "replace-ca"};
  }
  return has_regions_ && choice > 13 ? ChooseRegion() : ChooseMachines();
}

std::shared_ptr<Planner> Workload::CreatePlanner(const Task& task,
                                                 const ModelWorkstation& workstation,
                                                 const std::string& owner) {
  switch (task.kind) {
    case Task::Kind::kFound:
      return std::make_shared<FoundPlanner>(world_.CreateId());
    case Task::Kind::kMachines:
      return std::make_shared<MachinesPlanner>(task.machines);
    case Task::Kind::kAddRegion:
      return std::make_shared<AddRegionPlanner>(task.name, task.machines.add, world_.CreateId());
    case Task::Kind::kRemoveRegion:
      return std::make_shared<RemoveRegionPlanner>(task.name, "");
    case Task::Kind::kIdentity:
      return std::make_shared<IdentityPlanner>(task.identity);
    case Task::Kind::kSync:
      return std::make_shared<SyncPlanner>(Pick(ListClusters()), false, world_.CreateId());
    case Task::Kind::kStatus:
      return std::make_shared<StatusPlanner>();
    case Task::Kind::kReplaceCa:
      break;
  }
  ReplaceCaRequest request{
      .hosts = {},
      .clients_ready = !workstation.folder().AuthorityOf(cluster::kApiAuthority).next.empty()};
  for (const std::string& name : ListClusters()) {
    for (const Machine& machine : world_.ListMachines(name)) {
      cluster::AddMissing({{machine.name, machine.host}}, request.hosts);
    }
  }
  return std::make_shared<ReplaceCaPlanner>(request, owner);
}

}  // namespace holdfast::admin
