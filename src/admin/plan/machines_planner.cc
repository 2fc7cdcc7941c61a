#include "admin/plan/machines_planner.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "service/cluster/health.h"
#include "service/cluster/maintenance.h"

namespace holdfast::admin {
namespace {

Machines InCluster(const ClusterFacts& cluster, const Machines& machines) {
  return cluster.is_global() ? cluster::VotersOn(machines) : machines;
}

// A machine that has only just joined or restarted is left to show that it is healthy.
bool MayNeedRepair(const cluster::Observation& seen, const Machine& machine,
                   const cluster::Member& member) {
  const cluster::Report* report = seen.ReportOf(machine.name);
  const bool is_joining = member.is_learner && (report == nullptr || report->damage.empty());
  // A node can take long to load a large state.
  const bool may_be_starting = seen.IsHealthy(member) && report != nullptr &&
                               report->damage.empty() && !seen.IsDamaged(member) &&
                               !IsBehindLog(seen, machine);
  return !is_joining && !may_be_starting && !WhyNotHealthy(seen, machine).empty();
}

}  // namespace

MachinesPlanner::MachinesPlanner(MachinesRequest request) : request_(std::move(request)) {
  HF_CHECK(request_.replace.empty() || (request_.add.empty() && request_.remove.empty()),
           "a request is of one kind");
}

std::vector<const ClusterFacts*> MachinesPlanner::ListRoles(const Facts& facts) const {
  std::vector<const ClusterFacts*> roles;
  for (const ClusterFacts& each : facts.clusters) {
    if (!facts.has_regions() || FindMachine(each.machines, request_.replace) != nullptr ||
        (request_.with.has_value() && FindMachine(each.machines, request_.with->name) != nullptr)) {
      roles.insert(roles.begin(), &each);
    }
  }
  return roles;
}

std::set<std::string> MachinesPlanner::ListClaims(const Facts& facts) const {
  std::set<std::string> names;
  for (const ClusterFacts* role : ListRoles(facts)) {
    names.insert(role->name);
  }
  return names;
}

// A repeated command finds the machine no longer listed.
Status MachinesPlanner::CheckKnown(const ClusterFacts& cluster, const std::string& name) const {
  if (seen_names_.contains({cluster.name, name}) ||
      (cluster.record.ok() && std::ranges::contains(cluster.record->record.departed, name))) {
    return {};
  }
  return InvalidArgument("NAME", "a name that `holdfast cluster status` shows",
                         cluster.Qualify("the cluster has no machine named " + name));
}

Result<ListChange> MachinesPlanner::ReplaceInList(const ClusterFacts& cluster) const {
  HF_RETURN_IF_ERROR(CheckKnown(cluster, request_.replace));
  ListChange change{cluster.machines, {}, request_.like};
  const auto old = std::ranges::find(change.wanted, request_.replace, &Machine::name);
  if (request_.with.has_value()) {
    change.fresh = InCluster(cluster, {*request_.with});
  } else if (old != change.wanted.end()) {
    change.fresh = {*old};
  }
  const bool is_listed = !change.fresh.empty() && IsListed(change.wanted, change.fresh.front());
  if (old == change.wanted.end()) {
    if (is_listed) {
      return change;
    }
    return InvalidArgument(
        "NAME", "a name that `holdfast cluster status` shows",
        request_.replace + " is no longer in the cluster's list, which is " +
            FormatMachines(cluster.machines) +
            "; replace the machine that has taken its place, or use `holdfast cluster add`");
  }
  if (!is_listed && old->name == change.fresh.front().name) {
    return InvalidArgument("--with", "a new name", "a machine at another address needs a new name");
  }
  *old = change.fresh.front();
  return change;
}

Result<ListChange> MachinesPlanner::EditList(const ClusterFacts& cluster) const {
  if (!request_.replace.empty()) {
    return ReplaceInList(cluster);
  }
  ListChange change{cluster.machines, InCluster(cluster, request_.add), request_.like};
  AddMissing(change.fresh, change.wanted);
  for (const std::string& name : request_.remove) {
    HF_RETURN_IF_ERROR(CheckKnown(cluster, name));
    std::erase_if(change.wanted, [&](const Machine& machine) { return machine.name == name; });
  }
  return change;
}

// A machine discards its data once its member is removed. The others get a moment to show that they
// are healthy before the command refuses.
void MachinesPlanner::PlanRepair(const ClusterFacts& cluster, const Machine& machine, BootTime now,
                                 Plan& plan) {
  constexpr Duration kGrace = Seconds(3);
  constexpr Duration kStallLimit = Seconds(120);
  const cluster::Observation& seen = cluster.seen;
  const cluster::Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
  Repair repair = repairs_[cluster.name];
  const bool is_forced = request_.force && !request_.with.has_value();
  repair.is_done = repair.is_done || member == nullptr ||
                   (repair.member_id != 0 && repair.member_id != member->id) ||
                   (!is_forced && !MayNeedRepair(seen, machine, *member));
  if (!repair.is_done && repair.member_id == 0) {
    repair = {member->id, now, false};
  }
  if (plan.empty()) {
    repairs_[cluster.name] = repair;  // The earlier steps may change what is found later.
  }
  if (repair.is_done) {
    return;
  }
  if (const Status safe = CheckRemoval(seen, *member); !safe.ok()) {
    plan.AddWait(cluster, {"the repair is safe", safe.error().message, Wait::Expiry::kRefuse,
                           kRefusalDelay});
  } else if (now - repair.began < kGrace || seen.WouldRemovalStall()) {
    plan.AddWait(cluster, {"etcd has closed its connections to " + machine.name,
                           "etcd has yet to close its connections to the lost member",
                           Wait::Expiry::kTimeOut, kStallLimit});
  }
  plan.Add({cluster.name, RemoveMember{machine, member->id}});
}

Status MachinesPlanner::AddSteps(const Facts& facts, BootTime now, Plan& plan) {
  began_ = began_.value_or(now);
  std::vector<const ClusterFacts*> roles = ListRoles(facts);
  if (roles.empty()) {
    return InvalidArgument("NAME", "a name that `holdfast cluster status` shows",
                           "no cluster has a machine named " + request_.replace);
  }
  if (request_.with.has_value() && !facts.folder.exists) {
    return InvalidArgument("--with", "only with --profile",
                           "a new machine needs certificates from the administrator's folder");
  }
  // A region's repair must not depend on the global tier.
  if (roles.size() > 1 && roles.back()->is_global()) {
    const std::string why = roles.back()->WhyNoQuorum();
    if (!why.empty() && !plan.has_begun() && now - *began_ >= kQuorumWait / 2) {
      tier_failure_ = UnavailableError(
          "the region's part is done, but the global cluster has no quorum, so repeat the command "
          "for the machine's voter once it has one: " +
          why);
    }
    if (!tier_failure_.ok()) {
      roles.pop_back();
    }
  }
  std::vector<ListChange> changes;
  for (const ClusterFacts* role : roles) {
    if (!RequireQuorum(*role, plan)) {
      return {};
    }
    for (const Machines& machines : {role->machines, role->view().VotingMachines()}) {
      for (const Machine& machine : machines) {
        seen_names_.emplace(role->name, machine.name);
      }
    }
    HF_ASSIGN_OR_RETURN(changes.emplace_back(), EditList(*role));
  }
  for (std::size_t i = 0; i < roles.size(); ++i) {
    HF_RETURN_IF_ERROR(PlanStoringList(facts, *roles[i], changes[i], plan));
  }
  // The folder has all roles of the machine before the command asks for it to be copied. One that
  // could not be written again may have keys that the other machines refuse.
  const auto is_written = [&](const auto* role) { return CheckMayIssue(facts, *role).ok(); };
  if (facts.folder.exists && !changes.back().fresh.empty() &&
      std::ranges::all_of(roles, is_written)) {
    plan.AddOnce({roles.back()->name, AskToInstall{changes.back().fresh}});
  }
  for (std::size_t i = 0; i < roles.size() && !request_.replace.empty(); ++i) {
    PlanRepair(*roles[i], changes[i].fresh.front(), now, plan);
  }
  for (std::size_t i = 0; i < roles.size() && !request_.no_wait; ++i) {
    PlanAwaitingList(*roles[i], changes[i], plan);
  }
  return plan.empty() ? tier_failure_ : Status();
}

}  // namespace holdfast::admin
