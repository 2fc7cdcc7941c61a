#include "admin/plan/machine_list.h"

#include <algorithm>
#include <utility>

#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "service/cluster/health.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/setup/authorities.h"

namespace holdfast::admin {
namespace {

constexpr const char* kUnconfirmed = "the cluster has not confirmed the new list";

std::string WhyNotChanged(const cluster::Observation& seen, const ListChange& change) {
  if (!seen.view.has_value() || seen.view->machines != change.wanted) {
    return kUnconfirmed;
  }
  for (const Machine& machine : change.wanted) {
    const cluster::Report* report = seen.ReportOf(machine.name);
    if (report == nullptr && FindMachine(change.fresh, machine.name) == nullptr) {
      continue;
    }
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      return why;
    }
    if (report->membership.machines != change.wanted ||
        (seen.IsComplete() && report->node_is_outdated)) {
      return fmt::format("the node of {} has yet to restart with the new list", machine.name);
    }
  }
  const bool has_left = std::ranges::all_of(seen.view->members, [&](const cluster::Member& member) {
    return seen.view->MachineOf(member) != nullptr;
  });
  return has_left ? "" : "a member has yet to be removed";
}

void PlanDepartures(const ClusterFacts& cluster, const Machines& wanted, Plan& plan) {
  constexpr std::size_t kDepartedMax = 64;
  Record record = cluster.record.ok() ? cluster.record->record : Record();
  for (const Machine& machine : cluster.machines) {
    if (!IsListed(wanted, machine) && !std::ranges::contains(record.departed, machine.name)) {
      record.departed.push_back(machine.name);
    }
  }
  while (record.departed.size() > kDepartedMax) {
    record.departed.erase(record.departed.begin());
  }
  plan.AddRecord(cluster, std::move(record), "which machines leave");
}

}  // namespace

bool RequireQuorum(const ClusterFacts& cluster, Plan& plan) {
  const std::string why = cluster.WhyNoQuorum();
  if (why.empty()) {
    return true;
  }
  Wait wait{"the cluster has a quorum", why, Wait::Expiry::kUnknown};
  if (!plan.has_begun()) {
    wait.reason = "the cluster has no quorum, so its machines cannot be changed: " + why;
    wait.expiry = Wait::Expiry::kRefuse;
    wait.limit = kQuorumWait;
  }
  plan.AddWait(cluster, wait);
  return false;
}

Status CheckMayIssue(const Facts& facts, const ClusterFacts& cluster) {
  if (!cluster.record.ok()) {
    return {};
  }
  const std::string own = facts.folder.AuthorityOf(cluster::kApiAuthority).next;
  const std::optional<CaProgress>& progress = cluster.record->record.replacement;
  if (progress.has_value() &&
      (!progress->node_authority.empty() || progress->api_authority != own)) {
    return BusyError(progress->owner +
                     " is replacing the CAs, and no certificate is issued until somebody repeats "
                     "and finishes `holdfast cluster replace-ca`");
  }
  // Such a copy would issue certificates from a CA that the machines refuse.
  const bool replaces_node_ca = !facts.folder.AuthorityOf(cluster::kNodeAuthority).next.empty();
  if (progress.has_value() ? replaces_node_ca : !own.empty()) {
    return BusyError(
        "this folder is from the middle of a replacement of the CAs, and the cluster has moved on "
        "since; use a newer copy, or repeat and finish `holdfast cluster replace-ca`");
  }
  return {};
}

Status PlanStoringList(const Facts& facts, const ClusterFacts& cluster, const ListChange& change,
                       Plan& plan) {
  HF_CHECK(cluster.WhyNoQuorum().empty(), "a list is derived from the one that a quorum has");
  HF_RETURN_IF_ERROR(cluster::ParseMachines(FormatMachines(change.wanted), "the new list"));
  HF_RETURN_IF_ERROR(cluster::CheckMachines(change.wanted));
  const bool is_new = change.wanted != cluster.machines;
  if (const Status safe = CheckResize(cluster.seen, change.wanted); is_new && !safe.ok()) {
    plan.AddWait(cluster, {"the change is safe", safe.error().message, Wait::Expiry::kRefuse,
                           kRefusalDelay});
  }
  if (!change.fresh.empty() && facts.folder.exists) {
    // A repair goes on without a folder, because the machine usually still has its own.
    if (const Status allowed = CheckMayIssue(facts, cluster); allowed.ok()) {
      plan.AddOnce({cluster.name, WriteMachineFolders{change.wanted, change.fresh, change.like}});
    } else if (is_new) {
      return allowed;
    }
  }
  if (is_new) {
    PlanDepartures(cluster, change.wanted, plan);
    // Supervisors of release 0.4.0 show the list only in their next reports.
    if (const Step store{cluster.name, StoreMachines{change.wanted}};
        cluster.record.ok() || !plan.WasTaken(store)) {
      plan.Add(store);
    } else {
      plan.AddWait(cluster, {"the cluster has the list", kUnconfirmed, Wait::Expiry::kUnknown});
    }
  }
  return {};
}

void PlanAwaitingList(const ClusterFacts& cluster, const ListChange& change, Plan& plan) {
  std::string why = WhyNotChanged(cluster.seen, change);
  if (why.empty() && !plan.empty()) {
    why = "the earlier steps have yet to be taken";
  }
  plan.AddWait(cluster, {"the voters are " + FormatMachines(change.wanted) + ", and are healthy",
                         why, Wait::Expiry::kUnknown});
}

}  // namespace holdfast::admin
