#include "service/cluster/startup.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/survey.h"

namespace holdfast::cluster {
namespace {

using Step = StartupPlan::Step;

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

bool IsReaddressed(const Machines& stored, const Machine& machine) {
  return FindMachine(stored, machine.name) != nullptr && !IsListed(stored, machine);
}

bool IsOutOfSpace(const Observation& seen) {
  return std::ranges::any_of(seen.contacts, [](const Contact& contact) {
    return contact.report.has_value() && contact.report->member.has_value() &&
           contact.report->member->no_space;
  });
}

bool IsQuorumReported(const Observation& seen) {
  return seen.view.has_value() || std::ranges::any_of(seen.contacts, [](const Contact& contact) {
           return contact.report.has_value() && contact.report->has_quorum;
         });
}

// It is false for every machine of a new cluster until the first node has data.
bool ShowsEarlierState(const Contact& contact) {
  if (!contact.report.has_value()) {
    return false;
  }
  const Report& report = *contact.report;
  return report.has_backups || report.membership.cluster.generation > 0 ||
         (report.membership.phase != Phase::kEmpty && !report.lacks_node_data);
}

// Returns the step that must come before the next change of etcd's members, if there is one.
std::optional<StartupPlan> PlanStrayRecord(const Observation& seen) {
  const std::string node = seen.FindStrayRecord();
  if (node.empty() || IsOutOfSpace(seen)) {
    return std::nullopt;
  }
  StartupPlan plan = seen.RunsNode(node) ? Wait("the node of " + node + " has yet to stop")
                                         : Take(Step::kDeleteNodeRecord, {});
  plan.node = node;
  return plan;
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
    if (report != nullptr && report->has_backups) {
      return machine.name + " has backups of an earlier one";
    }
    if (report != nullptr && report->configured != machines) {
      return machine.name + " has another list in cluster.nodes";
    }
  }
  return {};
}

StartupPlan PlanFounding(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  if (own.phase != Phase::kEmpty || local.has_node_data || local.has_member_data ||
      local.is_membership_lost) {
    return Wait(fmt::format("this machine has belonged to a cluster, but finds none to join{}",
                            AdviseRecovery(local, seen)));
  }
  const bool is_first = own.machines.front().name == local.self.name;
  std::string why = WhyNotAllEmpty(local, seen);
  const bool has_permit =
      local.has_permit && (local.permit_volumes.empty() || Planted(Bug::kPermitIgnoresVolumes) ||
                           local.permit_volumes == seen.DescribeEmptyVolumes(own.machines));
  if (why.empty() && !(is_first && has_permit)) {
    why = fmt::format(
        "{} needs a permit for that; if this cluster has never run, run `holdfast cluster found`, "
        "and otherwise its state must come from a backup",
        own.machines.front().name);
  }
  if (!why.empty()) {
    return Wait(fmt::format("there is no cluster to join, and none is founded because {}{}", why,
                            AdviseRecovery(local, seen)));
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

StartupPlan PlanLearner(const LocalFacts& local, const Observation& seen, const View& view,
                        const Membership& record) {
  HF_CHECK(IsListed(view.machines, local.self), "only a listed machine joins");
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
  for (const Member& member : view.members) {
    // A further voter beside a lost one could raise the quorum without making anything safer.
    if (view.MachineOf(member) == nullptr && !seen.IsHealthy(member) &&
        CheckRemoval(seen, member).ok()) {
      return Wait(member.name + " does not respond, and leaves the cluster first");
    }
    const Report* report = seen.ReportOf(member);
    if (seen.IsDamaged(member) &&
        (report == nullptr || !report->member.has_value() || report->member->leads)) {
      return Wait("a learner could get the damaged database of " + member.name +
                  ", which may lead etcd");
    }
  }
  return Take(Step::kAddLearner, record);
}

// This machine has followed a recovery, but only voters of an older cluster respond.
std::string DescribeSilentRecovery(const Report& older, const Observation& seen) {
  return fmt::format(
      "a recovery has replaced the cluster of {}, and the recovered machine does not respond; "
      "start it, or {}",
      older.membership.name,
      IsQuorumReported(seen) ? "wipe this machine to rejoin that cluster, which still has a quorum"
                             : "stop the others and run `holdfast recover` again");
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
    return Wait(DescribeSilentRecovery(*newest, seen));
  }
  const ClusterId& cluster = newest->membership.cluster;
  if (SeesOtherCluster(own.phase == Phase::kEmpty ? cluster : own.cluster, seen)) {
    return Wait("the listed machines belong to different clusters; wipe those that are wrong");
  }
  if (!seen.view.has_value() || seen.view->etcd_id != cluster.etcd_id) {
    return Wait(fmt::format("cannot join the cluster of {} until it has a quorum{}",
                            newest->membership.name, AdviseRecovery(local, seen)));
  }
  const View& view = *seen.view;
  if (view.machines.empty()) {
    return Wait("the cluster is still being founded");
  }
  if (!IsListed(view.machines, local.self)) {
    return Wait(
        "this machine is not in the cluster's list; stop it, or run `holdfast cluster add`");
  }
  Membership record{local.self.name, Phase::kJoining,         cluster, 0,
                    view.machines,   newest->membership.asked};
  if (!local.damage.empty() && view.MemberOf(local.self) == nullptr) {
    return Take(Step::kReset, WithoutMember(record));
  }
  if (local.is_membership_lost) {
    return Wait(local.damage);  // Its member may be intact, so an administrator decides.
  }
  if (const std::optional<StartupPlan> first = PlanStrayRecord(seen); first.has_value()) {
    return *first;
  }
  if (const Member* lost = view.MemberOf(local.self); lost != nullptr) {
    if (seen.WouldRemovalStall()) {
      return Wait("etcd has yet to close its connections to the lost member");
    }
    record.member_id = lost->id;
    return Take(Planted(Bug::kReusesMemberId) ? Step::kRecord : Step::kRemoveMember, record,
                lost->id);
  }
  return PlanLearner(local, seen, view, record);
}

StartupPlan PlanFounder(const LocalFacts& local) {
  if (local.has_permit && !Planted(Bug::kKeepsPermit)) {
    return Wait("the cluster is founded once its permit has been used up");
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

// A further voter with a whole copy never weakens I15. Before the log exists, and while etcd
// refuses writes, a node cannot register, and the cluster needs its voters to get any further.
StartupPlan PlanPromotion(const Observation& seen, const View& view, const Member& learner) {
  HF_CHECK(learner.is_learner, "only a learner is promoted");
  if (view.has_log && !seen.HasCopy(learner) && !IsOutOfSpace(seen) &&
      !Planted(Bug::kPromotesWithoutCopy)) {
    return Wait("the learner votes once its node has a whole copy of the state");
  }
  return PlanStrayRecord(seen).value_or(Take(Step::kPromote, {}, learner.id));
}

// A listed machine whose member was removed is being replaced, so its node starts afresh too,
// unless it may have the last copy.
StartupPlan PlanRemoved(const LocalFacts& local, const Observation& seen, const View& view) {
  const bool has_other_copy =
      std::ranges::any_of(view.members, [&](const Member& each) { return seen.HasCopy(each); });
  const bool resets =
      IsListed(view.machines, local.self) && (has_other_copy || !local.damage.empty());
  return Take(resets ? Step::kReset : Step::kDiscardMember, WithoutMember(local.membership));
}

// Returns a machine that was silent during a recovery, and has seen a token that the recovered
// cluster has yet to reach, or null.
const Report* FindHigherToken(const LocalFacts& local, const Observation& seen) {
  const ClusterId& own = local.membership.cluster;
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() &&
        contact.report->membership.cluster.generation < own.generation &&
        contact.report->last_token > std::max(own.token_floor, local.last_token)) {
      return &*contact.report;
    }
  }
  return nullptr;
}

// A voter that was promoted before the log began has no record until its node has started. The
// leader trims behind a majority of the records, and must not count a learner's in its place.
const Member* FindVoterWithoutRecord(const View& view) {
  const auto found = std::ranges::find_if(view.members, [&](const Member& each) {
    return !each.is_learner && !view.node_records.contains(each.name);
  });
  return found == view.members.end() ? nullptr : &*found;
}

StartupPlan PlanMember(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  const View* view =
      seen.view.has_value() && seen.view->etcd_id == own.cluster.etcd_id ? &*seen.view : nullptr;
  const Member* member = view != nullptr ? view->FindMember(own.member_id) : nullptr;
  if (view != nullptr && member == nullptr) {
    return PlanRemoved(local, seen, *view);
  }
  if (local.is_renamed || IsReaddressed(own.machines, local.self)) {
    return Wait(fmt::format(
        "the cluster knows this machine by another address; run `holdfast cluster replace` with "
        "--with{}",
        IsQuorumReported(seen)
            ? ""
            : ", or `holdfast recover` on one machine if most addresses have changed"));
  }
  // A member that forgets its log and its votes could undo a commit, so its ID is never used again.
  const bool has_lost_data =
      !local.has_member_data && !(own.phase == Phase::kJoining && local.is_first_run);
  if ((has_lost_data && !Planted(Bug::kReusesMemberId)) ||
      (own.phase == Phase::kJoining && local.member.has_value() &&
       local.member->member_id != own.member_id)) {
    return Take(Step::kDiscardMember, WithoutMember(own));
  }
  Membership record = own;
  if (own.asked.empty()) {
    record.asked = FindAskedMachines(own.cluster, seen);  // It may have joined with release 0.4.0.
  }
  if (member != nullptr) {
    record.phase = member->is_learner ? Phase::kJoining : Phase::kVoter;
    record.machines = view->machines.empty() ? own.machines : view->machines;
  }
  StartupPlan plan;
  if (record != own) {
    plan = Take(Step::kRecord, record);
  } else if (member != nullptr && member->is_learner && local.member.has_value()) {
    plan = PlanPromotion(seen, *view, *member);
  }
  plan.run_member = true;
  plan.run_node = local.node_runs || (view != nullptr && view->has_log) ||
                  (own.phase == Phase::kVoter &&
                   (local.has_node_data || (view != nullptr && MostMachinesVote(*view))));
  const bool starts_learner =
      plan.run_node && !local.node_runs && member != nullptr && member->is_learner;
  if (const Member* voter = starts_learner ? FindVoterWithoutRecord(*view) : nullptr) {
    plan.run_node = false;
    plan.problem = fmt::format("the node of {} must join the log first; if it cannot, {}",
                               voter->name, ReplaceAdvice(voter->name));
  }
  if (const Report* higher = FindHigherToken(local, seen)) {
    plan.run_node = false;
    plan.problem = fmt::format(
        "nothing is granted, because {0} has seen token {1}, which the last recovery did not know; "
        "stop all other machines that have joined, and run `holdfast recover` here while {0} runs",
        higher->membership.name, higher->last_token);
  } else if (SeesOtherCluster(own.cluster, seen)) {
    plan.problem = "the listed machines belong to different clusters; wipe those that are wrong";
  } else if (const Report* newest = seen.NewestCluster();
             view == nullptr && newest != nullptr &&
             newest->membership.cluster.generation < own.cluster.generation) {
    plan.problem = DescribeSilentRecovery(*newest, seen);
  } else if (view == nullptr && !seen.contacts.empty()) {
    plan.problem = "etcd has no quorum, so start the other machines" + AdviseRecovery(local, seen);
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
        "run `holdfast recover` again on the recovered machine while this one runs",
        newer.cluster.token_floor, token));
  }
  return Take(Step::kSetAside,
              {local.self.name, Phase::kNoMember, newer.cluster, 0, newer.machines, newer.asked});
}

// A machine that keeps its data must not join another cluster with it.
StartupPlan PlanStaying(const LocalFacts& local, const Observation& seen) {
  const Phase phase = local.membership.phase;
  return phase == Phase::kJoining || phase == Phase::kVoter ? PlanMember(local, seen)
                                                            : StartupPlan();
}

// The cluster of `newer` was recovered after this machine's own. The operator has given up only the
// machines that the recovery knew of, and any other may be part of a quorum with newer state.
StartupPlan PlanBesideRecovery(const LocalFacts& local, const Observation& seen,
                               const Membership& newer) {
  const bool is_known = newer.KnowsOf({local.self});
  if (local.membership.phase == Phase::kFounding ||
      (is_known && newer.KnowsOf(local.recent_voters))) {
    return PlanLeaving(local, newer);
  }
  StartupPlan plan = PlanStaying(local, seen);
  if (seen.view.has_value() && seen.view->etcd_id == local.membership.cluster.etcd_id) {
    return plan;
  }
  plan.problem =
      is_known ? fmt::format(
                     "{} belongs to a recovery that did not know of all machines here; this one "
                     "joins it shortly, unless its own cluster regains a quorum",
                     newer.name)
               : fmt::format(
                     "{} belongs to a recovery that did not know of this machine, which therefore "
                     "keeps its data; start the other machines of this cluster to keep it, or else "
                     "stop this one",
                     newer.name);
  return plan;
}

// Returns the highest token that this machine or a responding one of its cluster has seen.
std::uint64_t FindLastToken(const LocalFacts& local, const Observation& seen) {
  std::uint64_t token = local.last_token;
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() &&
        contact.report->membership.cluster == local.membership.cluster) {
      token = std::max(token, contact.report->last_token);
    }
  }
  return token;
}

// This machine's cluster comes from a recovery that overlooked the quorum of the machine `voter`.
// The quorum has the newer state. But once both clusters have granted locks, only an operator can
// choose between them.
StartupPlan PlanVoidRecovery(const LocalFacts& local, const Observation& seen,
                             const std::string& voter) {
  const std::uint64_t token = FindLastToken(local, seen);
  const bool has_granted = token > local.membership.cluster.token_floor;
  // The node's last token is final only once it has stopped.
  if (const Report* quorum = seen.FindOverlookedQuorum(local.membership);
      quorum != nullptr && !has_granted && !local.node_runs) {
    const Membership& theirs = quorum->membership;
    return Take(Step::kSetAside, {local.self.name, Phase::kNoMember, theirs.cluster, 0,
                                  theirs.machines, theirs.asked});
  }
  StartupPlan plan = PlanStaying(local, seen);
  plan.run_node = false;
  plan.problem = fmt::format(
      "the last recovery is void, because it did not know of the quorum to which {} belongs",
      voter);
  if (has_granted) {
    plan.problem += fmt::format(
        ", but the recovered cluster has since granted tokens up to {}, so this node is stopped; "
        "either stop and wipe the machines of the recovered cluster, which then rejoin that "
        "quorum, "
        "or stop the machines of that quorum for good",
        token);
  }
  return plan;
}

StartupPlan PlanStep(const LocalFacts& local, const Observation& seen) {
  const Membership& own = local.membership;
  // A clone must stay off while its original restarts. But silence alone only delays a start,
  // because a machine's own name may not resolve, or may still lead to its previous pod.
  if (std::string why = WhyNotAtOwnAddress(local, seen);
      own.phase != Phase::kEmpty && !why.empty() && !Planted(Bug::kCloneRunsMember)) {
    const bool is_clone = local.was_clone || seen.ReportOf(local.self.name) != nullptr;
    if (is_clone || local.is_starting) {
      StartupPlan plan = Wait(is_clone ? "this machine is a clone, and runs nothing: " + why : why);
      plan.is_clone = is_clone;
      return plan;
    }
  }
  const Report* newest = seen.NewestCluster();
  if (own.phase != Phase::kEmpty && newest != nullptr &&
      newest->membership.cluster.generation > own.cluster.generation &&
      !Planted(Bug::kIgnoresRecovery)) {
    return PlanBesideRecovery(local, seen, newest->membership);
  }
  if (const Report* quorum = seen.FindOverlookedQuorum(own); quorum != nullptr) {
    return PlanVoidRecovery(local, seen, quorum->membership.name);
  }
  if (!local.overlooked_voter.empty()) {
    return PlanVoidRecovery(local, seen, local.overlooked_voter);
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
  plan.revoke_permit = local.has_permit && !Planted(Bug::kKeepsPermit) &&
                       (local.membership.phase != Phase::kEmpty || seen.NewestCluster() != nullptr);
  HF_CHECK(plan.run_member || !plan.run_node, "a node runs only beside its member");
  HF_CHECK(!plan.run_member || (plan.step != Step::kDiscardMember && plan.step != Step::kSetAside &&
                                plan.step != Step::kReset),
           "data is moved only while etcd is stopped");
  return plan;
}

std::string AdviseRecovery(const LocalFacts& local, const Observation& seen) {
  const bool had_state = local.has_node_data || local.is_membership_lost ||
                         std::ranges::any_of(seen.contacts, ShowsEarlierState);
  if (!had_state || IsQuorumReported(seen)) {
    return {};
  }
  return "; if most machines have lost their disks, run `holdfast recover` on one that still has "
         "its data, or `holdfast restore`";
}

std::string ExplainSetAside(const ClusterId& own, const ClusterId& next) {
  if (next.generation > own.generation) {
    return "the cluster was recovered on another machine, so the data here is set aside";
  }
  return "the recovery did not know of a quorum, so the recovered data is set aside; repeat all "
         "changes to identities and namespaces that were made since the recovery";
}

Machines ChooseViewSources(const LocalFacts& local, const Observation& seen) {
  Machines sources;
  if (local.membership.phase == Phase::kVoter && local.member.has_value()) {
    sources.push_back(local.self);
  }
  const Report* newest = seen.NewestCluster();
  for (const Contact& contact : seen.contacts) {
    if (newest != nullptr && contact.report.has_value() && contact.report->has_quorum &&
        contact.machine != local.self &&
        contact.report->membership.cluster == newest->membership.cluster) {
      sources.push_back(contact.machine);
    }
  }
  return sources;
}

Machines ChooseNodeMachines(const LocalFacts& local, const Observation& seen) {
  Machines machines = local.membership.machines;
  // A new node joins a log only if half of its endpoints have it, and a learner serves no reads.
  if (const Machines voting = seen.view.has_value() ? seen.view->VotingMachines() : Machines();
      !voting.empty() && (local.membership.phase == Phase::kJoining || !local.has_node_data) &&
      2 * std::ranges::count_if(voting, [&](const Machine& each) {
        return IsListed(machines, each);
      }) < std::ssize(machines)) {
    machines = voting;
  }
  if (!IsListed(machines, local.self)) {
    machines.resize(std::min(machines.size(), kMachinesMax - 1));
    machines.push_back(local.self);
  }
  return machines;
}

Machines ChooseRecoveredMachines(const Machine& self, const Machines& stored,
                                 const Machines& configured) {
  HF_CHECK(IsListed(configured, self), "a machine is in its own configuration");
  const bool is_renumbered = std::ranges::any_of(
      configured, [&](const Machine& each) { return IsReaddressed(stored, each); });
  return is_renumbered || !IsListed(stored, self) ? configured : stored;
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
