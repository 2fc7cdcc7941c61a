#include "service/cluster/maintenance.h"

#include <algorithm>
#include <functional>

#include <fmt/core.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"

namespace holdfast::cluster {
namespace {

using Kind = MaintenanceStep::Kind;

constexpr Duration kCompactAgain = Seconds(30);

struct Voters {
  int all = 0;
  int healthy = 0;
  bool HaveQuorum() const { return 2 * healthy > all; }
};

Voters CountVoters(const Observation& seen, const std::function<bool(const Member&)>& counts) {
  Voters voters;
  for (const Member& member : seen.view->members) {
    if (!member.is_learner && counts(member)) {
      ++voters.all;
      voters.healthy += seen.IsHealthy(member) ? 1 : 0;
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
        seen.view->MachineOf(member) != nullptr) {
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

// Members that are down go first, because removing one of those never costs the quorum.
MaintenanceStep PlanRemoval(const Report& own, const Observation& seen) {
  const View& view = *seen.view;
  if (seen.WouldRemovalStall()) {
    return {};
  }
  const Member* leaving = nullptr;
  for (const Member& member : view.members) {
    if (view.MachineOf(member) != nullptr) {
      continue;
    }
    if (!seen.IsHealthy(member)) {
      return {.kind = Kind::kRemoveMember, .member = member};
    }
    leaving = leaving == nullptr || leaving->id == own.membership.member_id ? &member : leaving;
  }
  if (leaving == nullptr || seen.ReportOf(*leaving)->node_runs) {
    return {};
  }
  const Voters rest = CountVoters(seen, [&](const Member& each) { return &each != leaving; });
  if (!rest.HaveQuorum() && !Planted(Bug::kRemovalIgnoresQuorum)) {
    return {};
  }
  return leaving->id == own.membership.member_id
             ? MoveLeaderAway(own, seen)
             : MaintenanceStep{.kind = Kind::kRemoveMember, .member = *leaving};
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
  if (MaintenanceStep step = PlanMachines(own, seen); step.kind != Kind::kNone) {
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
  const auto carry_over = [now](const auto& before, auto& after, std::uint64_t id) {
    after[id] = before.contains(id) ? before.at(id) : now;
  };
  bool all_healthy = true;
  for (const Member& member : seen.view->members) {
    const Report* report = seen.ReportOf(member);
    all_healthy = all_healthy && seen.IsHealthy(member);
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
  all_healthy = all_healthy || Planted(Bug::kDefragmentsBesideFault);
  healthy_since_ = all_healthy ? std::optional(healthy_since_.value_or(now)) : std::nullopt;
}

MaintenanceStep Maintenance::PlanMachines(const Report& own, const Observation& seen) const {
  const View& view = *seen.view;
  if (view.machines.empty()) {
    return {.kind = Kind::kStoreMachines, .machines = own.membership.machines};
  }
  if (options_.follow_configured && own.configured != view.machines &&
      AllAreConfiguredWith(own.configured, seen) && CheckResize(seen, own.configured).ok()) {
    return {.kind = Kind::kStoreMachines, .machines = own.configured};
  }
  if (MaintenanceStep step = PlanRemoval(own, seen); step.kind != Kind::kNone) {
    return step;
  }
  for (const std::string& node : view.node_records) {
    const Report* report = seen.ReportOf(node);
    if (FindMachine(view.machines, node) == nullptr && (report == nullptr || !report->node_runs)) {
      return {.kind = Kind::kDeleteNodeRecord, .node = node};
    }
  }
  return {};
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

Status CheckResize(const Observation& seen, const Machines& machines) {
  if (!seen.view.has_value()) {
    return UnavailableError("the cluster has no quorum, so its machines cannot be changed");
  }
  const Voters rest = CountVoters(seen, [&](const Member& member) {
    return std::any_of(machines.begin(), machines.end(),
                       [&](const Machine& each) { return each.PeerUrl() == member.peer_url; });
  });
  if (!rest.HaveQuorum()) {
    return UnavailableError(
        fmt::format("the cluster would lose its quorum: {} voters would remain, and only {} of "
                    "them are healthy",
                    rest.all, rest.healthy));
  }
  return {};
}

}  // namespace holdfast::cluster
