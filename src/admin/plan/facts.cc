#include "admin/plan/facts.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/check.h"
#include "service/cluster/health.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/setup/authorities.h"

namespace holdfast::admin {
namespace {

template <typename Predicate>
bool AnyReport(const cluster::Observation& seen, Predicate predicate) {
  return std::ranges::any_of(seen.contacts, [&](const cluster::Contact& contact) {
    return contact.report.has_value() && predicate(*contact.report);
  });
}

// A region that is down may be known only by its addresses, but its voters have the right names.
Machines NameByVoters(Machines machines, const Machines& voters) {
  for (Machine& machine : machines) {
    const auto voter =
        std::ranges::find(voters, cluster::VotersOn({machine})[0].PeerUrl(), &Machine::PeerUrl);
    if (voter != voters.end()) {
      machine.name = voter->name;
    }
  }
  return machines;
}

// Gives an address the name of the machine that has responded there, or else one of its own.
void NameAddress(Machine& machine, cluster::Observation& seen) {
  for (const cluster::Contact& contact : seen.contacts) {
    if (contact.machine.PeerUrl() == machine.PeerUrl()) {
      machine = contact.machine;
      return;
    }
  }
  machine.name = fmt::format("{}-{}", machine.BareHost(), machine.port);
  seen.contacts.push_back({machine, std::nullopt, "it does not respond"});
}

}  // namespace

std::vector<std::string> EndpointsOf(const Machines& machines) {
  std::vector<std::string> endpoints;
  for (const Machine& machine : machines) {
    endpoints.push_back(machine.Address(cluster::Port::kClients));
  }
  return endpoints;
}

ClusterFacts::ClusterFacts(const Target& target)
    : name(target.name), machines(target.machines), endpoints(target.endpoints) {}

void ClusterFacts::SetSurvey(cluster::Observation survey, const Target& target) {
  seen = std::move(survey);
  const cluster::Report* voter = seen.NewestCluster();
  if (voter == nullptr) {
    for (Machine& machine : machines) {
      if (machine.name.empty()) {
        NameAddress(machine, seen);
      }
    }
    return;
  }
  machines = has_list() ? seen.view->machines : voter->membership.machines;
  if (!target.keeps_endpoints) {
    endpoints = EndpointsOf(machines);
  }
}

void ClusterFacts::ReadRecord(
    const Target& target,
    const std::function<Result<cluster::StoredRecord>(const Machine&)>& request) {
  Machine through;
  Result<cluster::StoredRecord> stored =
      SendToAny(ListMachinesWithQuorum(), [&](const Machine& machine) {
        through = machine;
        Result<cluster::StoredRecord> read = request(machine);
        // The machine may not know yet that its member is damaged.
        if (read.ok() && has_list() && read->view.machines.empty()) {
          read = UnavailableError(machine.name + " has returned a damaged list of machines");
        }
        return read;
      });
  if (!stored.ok()) {
    record = stored.error();
  } else if (stored->view.etcd_id == view().etcd_id) {
    record = VersionedRecord{DecodeRecord(stored->text), stored->revision, through};
    seen.view = std::move(stored->view);
    SetSurvey(std::move(seen), target);
  }
}

void ClusterFacts::SetRegion(Result<client::DetailedRegionsStatus> status) {
  region = std::move(status);
  if (region.ok() && !name.empty() && region->status.region != name) {
    region = NotFoundError("its addresses lead to the region " + region->status.region);
  }
}

bool ClusterFacts::HasReadyNode() const {
  return AnyReport(seen, [](const cluster::Report& report) { return report.node_is_ready; });
}

bool ClusterFacts::IsOutOfSpace() const {
  return AnyReport(seen, [](const cluster::Report& report) {
    return report.member.has_value() && report.member->no_space;
  });
}

Machines ClusterFacts::ListMachinesWithQuorum() const {
  if (record.ok()) {
    return {record->through};
  }
  Machines found;
  for (const cluster::Contact& contact : seen.contacts) {
    if (seen.view.has_value() && contact.report.has_value() && contact.report->has_quorum &&
        contact.report->membership.cluster.etcd_id == seen.view->etcd_id) {
      found.push_back(contact.machine);
    }
  }
  std::ranges::stable_partition(found, [this](const Machine& machine) {
    const cluster::Member* member = seen.view->MemberOf(machine);
    return member == nullptr || !seen.IsDamaged(*member);
  });
  return found;
}

std::string ClusterFacts::WhyNoQuorum() const {
  if (!has_list() || !AreMostVotersHealthy(seen)) {
    const std::string why = WhyNotSettled(seen, machines);
    return why.empty() ? "most machines have yet to report one" : why;
  }
  return record.ok() || record.error().code == ErrorCode::kUnsupported ? ""
                                                                       : record.error().message;
}

std::string ClusterFacts::DescribeMissingRenewal() const {
  if (region.ok()) {
    return "it does not renew its validity in the global tier";
  }
  if (region.error().code == ErrorCode::kUnsupported) {
    return "it is not a region yet; install the new folders on its machines, one at a time";
  }
  return region.error().message;
}

std::string ClusterFacts::Qualify(const std::string& text) const {
  return name.empty() || text.empty() ? text : name + ": " + text;
}

FolderAuthority FolderFacts::AuthorityOf(const std::string& name) const {
  return authorities.contains(name) ? authorities.at(name) : FolderAuthority();
}

std::vector<Target> FolderFacts::ListTargets(const std::optional<std::string>& only) const {
  std::vector<Target> targets;
  for (const auto& [name, machines] : clusters) {
    if (only.value_or(name) == name) {
      targets.insert(name == cluster::kGlobalName ? targets.begin() : targets.end(),
                     {name, machines, EndpointsOf(machines)});
    }
  }
  return targets;
}

std::string NodeAuthorityOf(const std::string& cluster) {
  return cluster == cluster::kGlobalName ? cluster::kGlobalAuthority : cluster::kNodeAuthority;
}

const ClusterFacts* Facts::Find(const std::string& name) const {
  const auto found = std::ranges::find(clusters, name, &ClusterFacts::name);
  return found == clusters.end() ? nullptr : &*found;
}

const Record* Facts::global_record() const {
  return global() != nullptr && global()->record.ok() ? &global()->record->record : nullptr;
}

bool Facts::IsJoining(const std::string& name) const {
  return global_record() != nullptr && global_record()->joining.contains(name);
}

bool Facts::HasTierLostState() const {
  return std::ranges::any_of(clusters, [](const ClusterFacts& each) {
    return each.region.ok() && std::ranges::contains(each.region->alarms, "TIER_LOST_STATE",
                                                     &client::RegionAlarm::code);
  });
}

std::set<std::string> Facts::ListNames() const {
  std::set<std::string> names;
  for (const ClusterFacts& each : clusters) {
    names.insert(each.name);
  }
  return names;
}

cluster::Sites Facts::DescribeSites() const {
  HF_CHECK(folder.sites.has_value() && global() != nullptr, "the folder has regions");
  cluster::Sites sites{.regions = {}, .global = folder.sites.value_or(cluster::Sites()).global};
  sites.global.machines = global()->machines;
  for (const ClusterFacts& each : clusters) {
    if (!each.is_global()) {
      sites.SetRegion(each.name, NameByVoters(each.machines, sites.global.machines));
    }
  }
  return sites;
}

}  // namespace holdfast::admin
