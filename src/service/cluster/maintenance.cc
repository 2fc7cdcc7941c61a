#include "service/cluster/maintenance.h"

#include <algorithm>
#include <functional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"

namespace holdfast::cluster {
namespace {

using Kind = MaintenanceStep::Kind;

constexpr Duration kCompactAgain = Seconds(30);

struct Voters {
  int all = 0;
  int healthy = 0;
  int copies = 0;
  bool HaveQuorum() const { return 2 * healthy > all; }
};

Voters CountVoters(const Observation& seen, const std::function<bool(const Member&)>& counts) {
  Voters voters;
  for (const Member& member : seen.view->members) {
    if (!member.is_learner && counts(member)) {
      ++voters.all;
      voters.healthy += seen.IsHealthy(member) ? 1 : 0;
      voters.copies += seen.HasCopy(member) ? 1 : 0;
    }
  }
  return voters;
}

std::uint64_t UnusedBytes(const MemberStatus& status) {
  return status.file_bytes - std::min(status.file_bytes, status.used_bytes);
}

MaintenanceStep MoveLeaderAway(const Report& own, const Observation& seen) {
  for (const Member& member : seen.view->members) {
    if (member.id != own.membership.member_id && seen.IsHealthy(member) &&
        !seen.IsDamaged(member) && seen.view->MachineOf(member) != nullptr) {
      return {.kind = Kind::kMoveLeader, .member = member};
    }
  }
  return {};
}

bool AllAreConfiguredWith(const Machines& machines, const Observation& seen) {
  return std::all_of(seen.view->members.begin(), seen.view->members.end(),
                     [&](const Member& member) {
                       const Report* report = seen.ReportOf(member);
                       return report == nullptr || report->configured == machines;
                     });
}

Status CheckQuorum(const Voters& rest) {
  if (rest.HaveQuorum() || Planted(Bug::kRemovalIgnoresQuorum)) {
    return {};
  }
  return UnavailableError(
      fmt::format("the cluster would lose its quorum: {} voters would remain, and only {} of "
                  "them are healthy",
                  rest.all, rest.healthy));
}

// Every majority includes a whole copy if half of the voters have one. The removal of a member
// without one cannot break that, but its machine may still have the last remains of the state.
Status CheckCopies(const Observation& seen, const Member& leaving, const Voters& rest) {
  const Report* report = seen.ReportOf(leaving.name);
  const bool may_have_copy = seen.view->ClaimsCopy(leaving.name) && !seen.IsDamaged(leaving) &&
                             (report == nullptr || report->damage.empty());
  if (!seen.view->has_log || leaving.is_learner || Planted(Bug::kRemovalIgnoresCopies) ||
      (may_have_copy ? 2 * rest.copies >= rest.all : rest.copies > 0 || report == nullptr)) {
    return {};
  }
  return UnavailableError(fmt::format(
      "without {}, only {} of {} voters would have a whole copy of the state; {}", leaving.name,
      rest.copies, rest.all,
      rest.copies > 0 ? "repair the others first" : "if that lasts, run `holdfast recover`"));
}

}  // namespace

MaintenanceStep Maintenance::Plan(const Report& own, const Observation& seen, BootTime now) {
  if (own.membership.phase != Phase::kVoter || !own.member.has_value() || !own.member->leads ||
      !own.has_quorum || !seen.view.has_value()) {
    *this = Maintenance(options_);
    return {};
  }
  HF_CHECK(seen.view->etcd_id == own.membership.cluster.etcd_id, "the view is from our member");
  Track(seen, now);
  // Nodes prefer to read from etcd's leader, and a member that lags gets a copy of its database.
  if (own.member_is_damaged || seen.view->damaged_members.contains(own.membership.member_id)) {
    if (MaintenanceStep step = MoveLeaderAway(own, seen); step.kind != Kind::kNone) {
      return step;
    }
  }
  for (const Member& member : seen.view->members) {
    const auto since = silent_since_.find(member.id);
    if (member.is_learner && since != silent_since_.end() &&
        now - since->second >= kLearnerTimeout && !seen.WouldRemovalStall()) {
      return {.kind = Kind::kRemoveMember, .member = member};
    }
  }
  // The other steps write keys, which etcd refuses during the alarm.
  if (own.member->no_space) {
    return PlanAlarm(own, seen, now);
  }
  if (MaintenanceStep step = PlanMachines(own, seen, now); step.kind != Kind::kNone) {
    return step;
  }
  return PlanDefragment(own, seen, now, [&](const MemberStatus& status) {
    const auto since = wasteful_since_.find(status.member_id);
    return since != wasteful_since_.end() && now - since->second >= options_.defragment_after;
  });
}

void Maintenance::Track(const Observation& seen, BootTime now) {
  std::map<std::uint64_t, BootTime> wasteful;
  std::map<std::uint64_t, BootTime> silent;
  std::map<std::uint64_t, BootTime> unhealthy;
  const auto carry_over = [now](const auto& before, auto& after, std::uint64_t id) {
    after[id] = before.contains(id) ? before.at(id) : now;
  };
  for (const Member& member : seen.view->members) {
    const Report* report = seen.ReportOf(member);
    if (!seen.IsHealthy(member)) {
      carry_over(unhealthy_since_, unhealthy, member.id);
    }
    if (report == nullptr) {
      carry_over(silent_since_, silent, member.id);
    } else if (report->member.has_value() &&
               UnusedBytes(*report->member) >=
                   std::max(report->member->used_bytes, options_.quota_bytes / 32)) {
      carry_over(wasteful_since_, wasteful, member.id);
    }
  }
  wasteful_since_ = std::move(wasteful);
  silent_since_ = std::move(silent);
  unhealthy_since_ = std::move(unhealthy);
  const bool all_healthy = unhealthy_since_.empty() || Planted(Bug::kDefragmentsBesideFault);
  healthy_since_ = all_healthy ? std::optional(healthy_since_.value_or(now)) : std::nullopt;
}

MaintenanceStep Maintenance::PlanMachines(const Report& own, const Observation& seen,
                                          BootTime now) const {
  const View& view = *seen.view;
  if (view.machines.empty() ||
      (view.are_machines_unverified && view.machines == own.membership.machines)) {
    return {.kind = Kind::kStoreMachines, .machines = own.membership.machines};
  }
  if (options_.follow_configured && own.configured != view.machines &&
      AllAreConfiguredWith(own.configured, seen) && CheckResize(seen, own.configured).ok()) {
    return {.kind = Kind::kStoreMachines, .machines = own.configured};
  }
  if (const std::string node = seen.FindStrayRecord(); !node.empty()) {
    return {.kind = seen.RunsNode(node) ? Kind::kNone : Kind::kDeleteNodeRecord, .node = node};
  }
  return seen.WouldRemovalStall() ? MaintenanceStep() : PlanRemoval(own, seen, now);
}

// Members that are down go first, because that never costs the quorum. A healthy member goes last,
// when its successor votes.
MaintenanceStep Maintenance::PlanRemoval(const Report& own, const Observation& seen,
                                         BootTime now) const {
  const View& view = *seen.view;
  const auto voters = std::ranges::count(view.members, false, &Member::is_learner);
  const bool has_surplus = voters > std::ssize(view.machines) || Planted(Bug::kMoveRemovesFirst);
  const bool successor_waits = std::ranges::any_of(view.machines, [&](const Machine& machine) {
    return view.MemberOf(machine) == nullptr && seen.ReportOf(machine.name) != nullptr;
  });
  const Member* leaving = nullptr;
  for (const Member& member : view.members) {
    if (view.MachineOf(member) != nullptr || !CheckRemoval(seen, member).ok()) {
      continue;
    }
    if (seen.IsHealthy(member)) {
      leaving = leaving == nullptr || leaving->id == own.membership.member_id ? &member : leaving;
    } else if (member.id != own.membership.member_id &&
               (has_surplus || member.is_learner ||
                now - unhealthy_since_.at(member.id) >=
                    (successor_waits ? kHealthyTime : kRebootTime))) {
      return {.kind = Kind::kRemoveMember, .member = member};
    }
  }
  if (leaving == nullptr || !has_surplus) {
    return {};
  }
  return leaving->id == own.membership.member_id
             ? MoveLeaderAway(own, seen)
             : MaintenanceStep{.kind = Kind::kRemoveMember, .member = *leaving};
}

MaintenanceStep Maintenance::PlanAlarm(const Report& own, const Observation& seen, BootTime now) {
  // Nodes refuse new work from 90% on, and need the rest to trim the log.
  const auto is_full = [this](const MemberStatus& status) {
    return status.file_bytes > options_.quota_bytes / 100 * 97;
  };
  if (std::none_of(seen.view->members.begin(), seen.view->members.end(), [&](const Member& member) {
        const Report* report = seen.ReportOf(member);
        return report != nullptr && (!report->member.has_value() || is_full(*report->member));
      })) {
    compacted_at_.reset();
    return {.kind = Kind::kClearAlarm};
  }
  if (!compacted_at_.has_value() || now - *compacted_at_ >= kCompactAgain) {
    compacted_at_ = now;
    return {.kind = Kind::kCompact};
  }
  return PlanDefragment(own, seen, now, [&](const MemberStatus& status) {
    return is_full(status) && UnusedBytes(status) >= options_.quota_bytes / 100;
  });
}

// A member serves nothing while it copies its file, so the leader hands over before its own turn.
template <typename Predicate>
MaintenanceStep Maintenance::PlanDefragment(const Report& own, const Observation& seen,
                                            BootTime now, Predicate is_worthwhile) {
  if (!healthy_since_.has_value() || now - *healthy_since_ < kHealthyTime) {
    return {};
  }
  MaintenanceStep step;
  for (const Member& member : seen.view->members) {
    const Report* report = seen.ReportOf(member);
    if (report == nullptr || !report->member.has_value() || !is_worthwhile(*report->member) ||
        report->free_bytes < 2 * report->member->used_bytes) {
      continue;
    }
    if (member.id != own.membership.member_id || seen.view->members.size() == 1) {
      step = {.kind = Kind::kDefragment, .member = member};
      break;
    }
    step = MoveLeaderAway(own, seen);
  }
  if (step.kind != Kind::kNone) {
    healthy_since_.reset();
    wasteful_since_.erase(step.kind == Kind::kDefragment ? step.member.id : 0);
  }
  return step;
}

bool AreMostVotersHealthy(const Observation& seen) {
  return seen.view.has_value() &&
         CountVoters(seen, [](const Member& /*member*/) { return true; }).HaveQuorum();
}

Status CheckRemoval(const Observation& seen, const Member& member) {
  HF_CHECK(seen.view.has_value() && seen.view->FindMember(member.id) != nullptr,
           "the member is in the view");
  const Voters rest = CountVoters(seen, [&](const Member& each) { return each.id != member.id; });
  HF_RETURN_IF_ERROR(seen.IsHealthy(member) ? CheckQuorum(rest) : Status());
  // A majority of the node records, behind which the leader trims, includes half of the voters only
  // while at most one record is not a voter's.
  if (seen.IsHealthy(member) &&
      (rest.all + 1 < std::ssize(seen.view->members) || !seen.FindStrayRecord().empty())) {
    return UnavailableError("another machine is still joining or leaving the cluster");
  }
  return CheckCopies(seen, member, rest);
}

Status CheckResize(const Observation& seen, const Machines& machines) {
  if (!seen.view.has_value()) {
    return UnavailableError("the cluster has no quorum, so its machines cannot be changed");
  }
  const auto stays = [&](const Member& member) {
    return std::ranges::count(machines, member.peer_url, &Machine::PeerUrl) > 0;
  };
  const Voters rest = CountVoters(seen, stays);
  HF_RETURN_IF_ERROR(CheckQuorum(rest));
  for (const Member& member : seen.view->members) {
    HF_RETURN_IF_ERROR(stays(member) ? Status() : CheckCopies(seen, member, rest));
  }
  return {};
}

}  // namespace holdfast::cluster
