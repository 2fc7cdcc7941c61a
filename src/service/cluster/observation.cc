#include "service/cluster/observation.h"

#include <algorithm>
#include <chrono>

#include <fmt/core.h>

#include "common/base/planted.h"

namespace holdfast::cluster {
namespace {

// Leases do not depend on the time of day, but certificates and the audit log do.
constexpr Duration kClockOffsetMax = Seconds(10);

template <typename T, typename Predicate>
const T* FindIf(const std::vector<T>& items, Predicate predicate) {
  const auto found = std::find_if(items.begin(), items.end(), predicate);
  return found == items.end() ? nullptr : &*found;
}

}  // namespace

bool Membership::KnowsOf(const Machines& others) const {
  return asked.empty() || Planted(Bug::kQuorumYieldsToRecovery) ||
         std::ranges::all_of(others, [this](const Machine& machine) {
           return IsListed(asked, machine) || IsListed(machines, machine);
         });
}

const Member* View::FindMember(std::uint64_t id) const {
  return FindIf(members, [id](const Member& member) { return member.id == id; });
}

const Member* View::MemberOf(const Machine& machine) const {
  return FindIf(members, [&](const Member& each) { return each.peer_url == machine.PeerUrl(); });
}

const Machine* View::MachineOf(const Member& member) const {
  return FindIf(machines, [&](const Machine& each) { return each.PeerUrl() == member.peer_url; });
}

bool View::ClaimsCopy(const std::string& node) const {
  return node_records.contains(node) && node_records.at(node);
}

Machines View::VotingMachines() const {
  Machines voting;
  for (const Member& member : members) {
    const std::string address = member.peer_url.substr(member.peer_url.rfind('/') + 1);
    if (const Result<Machines> parsed = ParseMachines(member.name + "=" + address, "a member");
        parsed.ok() && !member.is_learner) {
      voting.push_back(parsed->front());
      voting.back().port -= static_cast<int>(Port::kEtcdPeers);
    }
  }
  return voting;
}

bool Report::Voids(const Membership& recovered) const {
  return has_quorum && view.has_value() &&
         membership.cluster.generation < recovered.cluster.generation &&
         !recovered.KnowsOf(view->VotingMachines());
}

const Report* Observation::ReportOf(const std::string& name) const {
  const Contact* found = FindIf(contacts, [&](const Contact& contact) {
    return contact.machine.name == name && contact.report.has_value();
  });
  return found == nullptr ? nullptr : &*found->report;
}

const Report* Observation::ReportOf(const Member& member) const {
  const Contact* found = FindIf(contacts, [&](const Contact& contact) {
    return contact.report.has_value() && contact.report->membership.member_id == member.id;
  });
  return found == nullptr ? nullptr : &*found->report;
}

bool Observation::IsHealthy(const Member& member) const {
  const Report* report = ReportOf(member);
  return !member.is_learner && report != nullptr && report->has_quorum &&
         report->member.has_value();
}

bool Observation::IsDamaged(const Member& member) const {
  const Report* report = ReportOf(member);
  return (view.has_value() && view->damaged_members.contains(member.id)) ||
         (report != nullptr && report->member_is_damaged);
}

bool Observation::HasCopy(const Member& member) const {
  const Report* report = ReportOf(member);
  // A record outlives its disk, so it counts only once the node has loaded its state. While etcd is
  // out of space, no node is ready, but nothing is trimmed either.
  return view.has_value() && report != nullptr && view->ClaimsCopy(report->membership.name) &&
         report->member.has_value() && (report->node_is_ready || report->member->no_space) &&
         !report->lacks_node_data && report->damage.empty() && !IsDamaged(member);
}

bool Observation::RunsNode(const std::string& name) const {
  const Report* report = ReportOf(name);
  return report != nullptr && report->node_runs;
}

std::string Observation::FindStrayRecord() const {
  if (!view.has_value()) {
    return {};
  }
  for (const auto& record : view->node_records) {
    const Machine* machine = FindMachine(view->machines, record.first);
    if ((machine == nullptr || view->MemberOf(*machine) == nullptr) &&
        std::ranges::count(view->members, record.first, &Member::name) == 0) {
      return record.first;
    }
  }
  return {};
}

const Report* Observation::FindOverlookedQuorum(const Membership& recovered) const {
  const Contact* found = FindIf(contacts, [&](const Contact& contact) {
    return contact.report.has_value() && contact.report->Voids(recovered);
  });
  return found == nullptr ? nullptr : &*found->report;
}

const Report* Observation::NewestCluster() const {
  const Report* newest = nullptr;
  for (const Contact& contact : contacts) {
    if (contact.report.has_value() && contact.report->membership.phase == Phase::kVoter &&
        (newest == nullptr ||
         contact.report->membership.cluster.generation > newest->membership.cluster.generation) &&
        FindOverlookedQuorum(contact.report->membership) == nullptr) {
      newest = &*contact.report;
    }
  }
  return newest;
}

std::string Observation::DescribeEmptyVolumes(const Machines& machines) const {
  std::string text;
  for (const Machine& machine : machines) {
    const Report* report = ReportOf(machine.name);
    if (report == nullptr || !report->is_empty) {
      return {};
    }
    // Without cluster.follow_nodes, a disk has no ID, so the text lasts only until a restart.
    text += fmt::format("{}={}\n", machine.name,
                        report->volume.empty() ? report->instance : report->volume);
  }
  return text;
}

bool Observation::IsComplete() const {
  return view.has_value() && view->members.size() == view->machines.size() &&
         std::all_of(view->members.begin(), view->members.end(), [this](const Member& member) {
           return !member.is_learner && view->MachineOf(member) != nullptr;
         });
}

bool Observation::WouldRemovalStall() const {
  return std::any_of(contacts.begin(), contacts.end(), [](const Contact& contact) {
    return contact.report.has_value() && contact.report->member.has_value() &&
           contact.report->has_blocked_stream;
  });
}

std::string ReplaceAdvice(const std::string& name) {
  return fmt::format("run `holdfast cluster replace {}`", name);
}

std::string DescribeContact(const Contact& contact) {
  if (!contact.report.has_value()) {
    return fmt::format("cannot reach {}: {}", contact.machine.name, contact.error);
  }
  if (std::chrono::abs(contact.clock_offset) <= kClockOffsetMax) {
    return {};
  }
  // The offset is rounded, so that the text does not change with each measurement.
  const auto offset = std::chrono::round<std::chrono::duration<std::int64_t, std::deca>>(
      std::chrono::abs(contact.clock_offset));
  return fmt::format("the clock of {} is about {} s {} the clock here; synchronize both",
                     contact.machine.name, 10 * offset.count(),
                     contact.clock_offset > Duration::zero() ? "ahead of" : "behind");
}

}  // namespace holdfast::cluster
