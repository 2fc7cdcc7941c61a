#include "admin/testing/faults.h"

#include <algorithm>
#include <ranges>
#include <vector>

namespace holdfast::admin {

// A voter of the tier may also belong to a region that is still being founded.
bool Faults::MayLoseDisk(const std::string& machine) const {
  return std::ranges::all_of(std::views::keys(world_.sites()), [&](const std::string& cluster) {
    return !world_.FindHost(cluster, machine).has_value() ||
           (world_.ListMachines(cluster).size() >= 3 && world_.sites().at(cluster).hosts.IsWhole());
  });
}

void Faults::Decommission(const std::string& region) {
  cluster::ModelCluster& hosts = world_.Touch(region).hosts;
  for (std::size_t id = 0; id < hosts.hosts().size(); ++id) {
    const std::string machine = hosts.hosts()[id].folder.self.name;
    world_.Apply(machine, &cluster::ModelCluster::Stop);
    down_.erase(machine);
    hosts.Wipe(id);
  }
}

std::string Faults::StopFormerMachines(const std::string& cluster) {
  cluster::ModelCluster& hosts = world_.Touch(cluster).hosts;
  const Machines listed = world_.ListMachines(cluster);
  std::string oldest;
  for (std::size_t id = 0; id < hosts.hosts().size(); ++id) {
    const Machine& machine = hosts.hosts()[id].folder.self;
    if (!IsListed(listed, machine)) {
      hosts.Stop(id);
    } else if (oldest.empty()) {
      oldest = machine.name;
    }
  }
  return oldest;
}

// The operator believes the cluster lost. The machine's folder may list none of the others.
void Faults::RestoreOnWipedMachine(const std::string& cluster, const std::string& machine) {
  world_.Apply(machine, &cluster::ModelCluster::Stop);
  world_.Apply(machine, &cluster::ModelCluster::Wipe);
  if (world_.Touch(cluster).hosts.Recover(world_.FindHost(cluster, machine).value_or(0)).ok()) {
    world_.Note("restore beside a quorum", machine);
    void_restore_ = cluster;
  }
  world_.Apply(machine, &cluster::ModelCluster::Start);
}

std::optional<Disaster> Faults::RestoreRegion(const std::string& region) {
  cluster::ModelCluster& hosts = world_.Touch(region).hosts;
  std::vector<std::size_t> ids;
  for (const Machine& machine : world_.ListMachines(region)) {
    hosts.Stop(ids.emplace_back(world_.FindHost(region, machine.name).value_or(0)));
  }
  const Status restored = hosts.Recover(ids.front());
  for (const std::size_t id : ids) {
    hosts.Start(id);
  }
  if (!restored.ok()) {
    return std::nullopt;
  }
  world_.Note("restore of a region", region);
  return Disaster{Disaster::Kind::kRegionRestored, region};
}

Disaster Faults::LoseRegion(const std::string& region) {
  world_.Note("loss of a region", region);
  for (const Machine& machine : world_.ListMachines(region)) {
    world_.Touch(region).hosts.Wipe(world_.FindHost(region, machine.name).value_or(0));
  }
  return {Disaster::Kind::kRegionLost, region};
}

std::optional<Disaster> Faults::InjectDisaster() {
  awaits_disaster_ = false;
  const std::string cluster = workload_.Pick(workload_.ListRegions());
  const std::string oldest = StopFormerMachines(cluster);
  if (MayLoseDisk(oldest) && (cluster.empty() || world_.OneIn(2))) {
    RestoreOnWipedMachine(cluster, oldest);
    return std::nullopt;
  }
  if (cluster.empty()) {
    return std::nullopt;
  }
  // One region always stays.
  if (cluster == "eu" || world_.OneIn(2)) {
    return RestoreRegion(cluster);
  }
  return LoseRegion(cluster);
}

void Faults::InjectIntoMachine() {
  const std::string cluster = workload_.Pick(workload_.ListClusters());
  const Machines machines = world_.ListMachines(cluster);
  if (machines.empty()) {
    return;
  }
  const std::string machine = workload_.Pick(machines).name;
  const auto choice = world_.Below(10);
  if (choice < 3 && down_.empty() && MayLoseDisk(machine)) {
    world_.Note("wipe", machine);
    world_.Apply(machine, &cluster::ModelCluster::Wipe);
  } else if (choice == 3) {
    awaits_disaster_ = true;
  } else if (const ModelLog* log = world_.FindNewestLog(cluster); choice < 7 && log != nullptr) {
    world_.Touch(cluster).backup = log->identities;
  } else if (down_.insert(machine).second) {
    world_.Note("crash", machine);
    world_.Apply(machine, &cluster::ModelCluster::Stop);
    world_.RunLater(Seconds(15), [this, machine] {
      if (down_.erase(machine) > 0) {
        world_.Apply(machine, &cluster::ModelCluster::Start);
      }
    });
  }
}

std::optional<Disaster> Faults::Inject(bool are_idle) {
  const auto is_whole = [this](const auto& name) {
    return world_.sites().at(name).hosts.IsWhole();
  };
  if (void_restore_.has_value() && is_whole(*void_restore_)) {
    void_restore_.reset();
  }
  if (awaits_disaster_ && are_idle && down_.empty() &&
      std::ranges::all_of(workload_.ListClusters(), is_whole)) {
    return InjectDisaster();
  }
  if (world_.OneIn(25)) {
    InjectIntoMachine();
  }
  return std::nullopt;
}

}  // namespace holdfast::admin
