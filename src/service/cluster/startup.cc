#include "service/cluster/startup.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"

namespace holdfast::cluster {
namespace {

using Step = StartupPlan::Step;

constexpr const char* kRecoverAdvice =
    "if most machines have lost their disks, run `holdfast recover` on one that still has its "
    "data, or `holdfast restore`";

StartupPlan Wait(std::string problem) {
  StartupPlan plan;
  plan.problem = std::move(problem);
  return plan;
}

StartupPlan Take(Step step, Membership record, std::uint64_t member_id = 0) {
  StartupPlan plan;
  plan.step = step;
  plan.record = std::move(record);
  plan.member_id = member_id;
  return plan;
}

Membership WithoutMember(Membership membership) {
  membership.phase = Phase::kNoMember;
  membership.member_id = 0;
  return membership;
}

// An empty machine removes the member that is listed for its address. It must therefore be sure
// that this address is its own.
std::string WhyNotAtOwnAddress(const LocalFacts& local, const Observation& seen) {
  const Report* report = seen.ReportOf(local.self.name);
  if ((report != nullptr && report->instance == local.instance) ||
      Planted(Bug::kJoinsFromAnyAddress)) {
    return {};
  }
  return fmt::format(
      "{} {}; check that this folder was copied to the right machine, and that the host name leads "
      "here",
      local.self.Address(Port::kSupervisor),
      report != nullptr ? "is another machine, which already runs as " + local.self.name
                        : "does not reach this machine");
}

std::string WhyNotAllEmpty(const LocalFacts& local, const Observation& seen) {
  const Machines& machines = local.membership.machines;
  for (const Machine& machine : machines) {
    const Report* report = seen.ReportOf(machine.name);
    if (report == nullptr && !Planted(Bug::kSilenceIsEmpty)) {
      return machine.name + " has not responded";
    }
    if (report != nullptr && !report->is_empty) {
      return machine.name + " is not empty";
    }
    if (report != nullptr && report->configured != machines) {
      return machine.name + " has another list in cluster.nodes";
    }
  }
  return {};
}

StartupPlan PlanFounding(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  if (own.phase != Phase::kEmpty || local.has_node_data || local.has_member_data) {
    return Wait(fmt::format("this machine has belonged to a cluster, but finds none to join; {}",
                            kRecoverAdvice));
  }
  const bool is_first = own.machines.front().name == local.self.name;
  std::string why = WhyNotAllEmpty(local, seen);
  const bool has_permit = local.permit == Permit::kFile || local.permit == Permit::kFromCommand;
  if (why.empty() && !(is_first && has_permit)) {
    why = local.permit == Permit::kExpiredFile
              ? "the permit has expired"
              : fmt::format("{} needs a permit for that", own.machines.front().name);
    why += "; if this cluster has never run, run `holdfast cluster found`";
  }
  if (!why.empty()) {
    return Wait(fmt::format("there is no cluster to join, and none is founded because {}; {}", why,
                            kRecoverAdvice));
  }
  Membership record = own;
  record.phase = Phase::kFounding;
  return Take(Step::kRecord, record);
}

// Returns whether some voter belongs to another cluster that no recovery has replaced.
bool SeesOtherCluster(const ClusterId& cluster, const Observation& seen) {
  return std::any_of(seen.contacts.begin(), seen.contacts.end(), [&](const Contact& contact) {
    return contact.report.has_value() && contact.report->membership.phase == Phase::kVoter &&
           contact.report->membership.cluster.generation == cluster.generation &&
           contact.report->membership.cluster.etcd_id != cluster.etcd_id;
  });
}

StartupPlan PlanJoining(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  const Report* newest = seen.NewestCluster();
  if (std::string why = WhyNotAtOwnAddress(local, seen); !why.empty()) {
    return Wait(std::move(why));
  }
  if (newest == nullptr) {
    return PlanFounding(local, seen);
  }
  if (newest->membership.cluster.generation < own.cluster.generation) {
    return Wait(fmt::format(
        "a recovery has replaced the cluster of {}, and the recovered machine does not respond; "
        "start it, or stop the others and run `holdfast recover` again",
        newest->membership.name));
  }
  const ClusterId& cluster = newest->membership.cluster;
  if (SeesOtherCluster(own.phase == Phase::kEmpty ? cluster : own.cluster, seen)) {
    return Wait("the listed machines belong to different clusters; wipe those that are wrong");
  }
  if (!seen.view.has_value() || seen.view->etcd_id != cluster.etcd_id) {
    return Wait(fmt::format("cannot join the cluster of {} until it has a quorum; {}",
                            newest->membership.name, kRecoverAdvice));
  }
  const View& view = *seen.view;
  if (view.machines.empty()) {
    return Wait("the cluster is still being founded");
  }
  if (std::find(view.machines.begin(), view.machines.end(), local.self) == view.machines.end()) {
    return Wait(
        "this machine is not in the cluster's list; stop it, or run `holdfast cluster add`");
  }
  Membership record{local.self.name, Phase::kJoining, cluster, 0, view.machines};
  if (const Member* lost = view.MemberOf(local.self); lost != nullptr) {
    if (seen.WouldRemovalStall()) {
      return Wait("etcd has yet to close its connections to the lost member");
    }
    record.member_id = lost->id;
    return Take(Planted(Bug::kReusesMemberId) ? Step::kRecord : Step::kRemoveMember, record,
                lost->id);
  }
  // etcd allows one learner at a time, and logs an error on every member if two are proposed. New
  // machines often start together, so they take turns.
  for (auto earlier = view.machines.begin(); *earlier != local.self; ++earlier) {
    const Report* report = seen.ReportOf(earlier->name);
    if (report != nullptr && report->membership.phase == Phase::kEmpty &&
        view.MemberOf(*earlier) == nullptr) {
      return Wait(earlier->name + " is joining the cluster first");
    }
  }
  if (std::any_of(view.members.begin(), view.members.end(),
                  [](const Member& member) { return member.is_learner; })) {
    return Wait("another machine is joining the cluster first");
  }
  return Take(Step::kAddLearner, record);
}

StartupPlan PlanFounder(const LocalFacts& local) {
  if (local.permit != Permit::kNone && local.permit != Permit::kFromCommand &&
      !Planted(Bug::kKeepsPermit)) {
    return Wait("the cluster is founded once cluster.permit_file has been deleted");
  }
  StartupPlan plan;
  if (local.member.has_value()) {
    Membership record = local.membership;
    record.phase = Phase::kVoter;
    record.cluster.etcd_id = local.member->etcd_id;
    record.member_id = local.member->member_id;
    plan = Take(Step::kRecord, record);
  }
  plan.run_member = true;
  return plan;
}

bool MostMachinesVote(const View& view) {
  const auto voters = std::count_if(view.members.begin(), view.members.end(),
                                    [](const Member& member) { return !member.is_learner; });
  return !view.machines.empty() && 2 * voters > std::ssize(view.machines);
}

StartupPlan PlanMember(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  const View* view =
      seen.view.has_value() && seen.view->etcd_id == own.cluster.etcd_id ? &*seen.view : nullptr;
  const Member* member = view != nullptr ? view->FindMember(own.member_id) : nullptr;
  // A member that forgets its log and its votes could undo a commit, so its ID is never used again.
  const bool has_lost_data =
      !local.has_member_data && !(own.phase == Phase::kJoining && local.is_first_run);
  if ((has_lost_data && !Planted(Bug::kReusesMemberId)) || (view != nullptr && member == nullptr) ||
      (own.phase == Phase::kJoining && local.member.has_value() &&
       local.member->member_id != own.member_id)) {
    return Take(Step::kDiscardMember, WithoutMember(own));
  }
  Membership record = own;
  if (member != nullptr) {
    record.phase = member->is_learner ? Phase::kJoining : Phase::kVoter;
    record.machines = view->machines.empty() ? own.machines : view->machines;
  }
  StartupPlan plan;
  if (record != own) {
    plan = Take(Step::kRecord, record);
  } else if (member != nullptr && member->is_learner && local.member.has_value()) {
    plan = Take(Step::kPromote, own, own.member_id);
  }
  plan.run_member = true;
  const bool is_listed =
      std::find(own.machines.begin(), own.machines.end(), local.self) != own.machines.end();
  plan.run_node =
      own.phase == Phase::kVoter && is_listed &&
      (local.has_node_data || local.node_runs || (view != nullptr && MostMachinesVote(*view)));
  if (SeesOtherCluster(own.cluster, seen)) {
    plan.problem = "the listed machines belong to different clusters; wipe those that are wrong";
  } else if (view == nullptr && !seen.contacts.empty()) {
    plan.problem =
        fmt::format("etcd has no quorum, so start the other machines; {}", kRecoverAdvice);
  } else if (local.member.has_value() && local.member->no_space) {
    plan.problem =
        "etcd is out of space, and is defragmented once all members are healthy; run `holdfast "
        "cluster replace` for a machine that is down, or raise etcd.quota_bytes";
  }
  return plan;
}

// This machine belongs to a cluster that a recovery has replaced.
StartupPlan PlanLeaving(const LocalFacts& local, const Membership& newer) {
  if (local.node_runs) {
    return Wait("the cluster was recovered on another machine");
  }
  const std::uint64_t token = std::max(local.last_token, local.membership.cluster.token_floor);
  if (token > newer.cluster.token_floor) {
    return Wait(fmt::format(
        "the cluster was recovered with the token floor {}, but this machine has seen token {}; "
        "stop the other machines, and run `holdfast recover` again with a higher floor",
        newer.cluster.token_floor, token));
  }
  return Take(Step::kSetAside,
              {local.self.name, Phase::kNoMember, newer.cluster, 0, newer.machines});
}

StartupPlan PlanStep(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  const Report* newest = seen.NewestCluster();
  if (own.phase != Phase::kEmpty && newest != nullptr &&
      newest->membership.cluster.generation > own.cluster.generation &&
      !Planted(Bug::kIgnoresRecovery)) {
    return PlanLeaving(local, newest->membership);
  }
  switch (own.phase) {
    case Phase::kFounding:
      return PlanFounder(local);
    case Phase::kJoining:
    case Phase::kVoter:
      return PlanMember(local, seen);
    case Phase::kEmpty:
    case Phase::kNoMember:
      break;
  }
  return PlanJoining(local, seen);
}

}  // namespace

StartupPlan PlanStartup(const LocalFacts& local, const Observation& seen) {
  HF_CHECK(!local.membership.machines.empty(), "a machine knows a list of machines");
  HF_CHECK(local.membership.name == local.self.name, "the disk belongs to this machine");
  StartupPlan plan = PlanStep(local, seen);
  plan.delete_permit = local.permit != Permit::kNone && !Planted(Bug::kKeepsPermit) &&
                       (local.membership.phase != Phase::kEmpty || seen.NewestCluster() != nullptr);
  HF_CHECK(plan.run_member || !plan.run_node, "a node runs only beside its member");
  HF_CHECK(!plan.run_member || (plan.step != Step::kDiscardMember && plan.step != Step::kSetAside),
           "data is moved only while etcd is stopped");
  return plan;
}

bool MayRestartNode(const std::string& self, const Observation& seen) {
  return seen.IsComplete() &&
         std::all_of(seen.contacts.begin(), seen.contacts.end(), [&](const Contact& contact) {
           if (contact.machine.name == self || !contact.report.has_value() ||
               FindMachine(seen.view->machines, contact.machine.name) == nullptr) {
             return true;
           }
           const Report& other = *contact.report;
           return other.membership.machines == seen.view->machines && other.node_is_ready &&
                  !(other.node_is_outdated && contact.machine.name < self);
         });
}

}  // namespace holdfast::cluster
