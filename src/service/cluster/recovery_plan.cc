#include "service/cluster/recovery_plan.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/cluster/discovery.h"
#include "service/cluster/startup.h"

namespace holdfast::cluster {
namespace {

// Returns why this machine forbids the command, or an empty string.
std::string FindObjection(const RecoveryRequest& recovery, const Contact& contact) {
  const std::optional<Report>& report = contact.report;
  if (contact.machine == recovery.self) {
    // A cluster of one machine has no other that could object.
    return recovery.restores && report.has_value() && report->has_quorum && report->node_is_ready
               ? "this machine serves a cluster with a quorum, which a restore would replace; to "
                 "do that, stop all machines first"
               : "";
  }
  // A migration has no floor and no block, so it must be as careful as founding is.
  if (recovery.migrates && (!report.has_value() || !report->is_empty)) {
    return "a migration needs all other machines to run and to be empty, but " +
           (report.has_value() ? contact.machine.name + " has data" : DescribeContact(contact));
  }
  if (report.has_value() && report->has_quorum) {
    return contact.machine.name +
           " still belongs to a cluster with a quorum, which a lost machine rejoins by itself; to "
           "replace that cluster, stop the other machines first";
  }
  if (report.has_value() && report->membership.phase == Phase::kVoter && !recovery.migrates &&
      !recovery.restores && !recovery.has_data) {
    return "this machine has no data, but " + contact.machine.name + " has; run the command there";
  }
  return {};
}

bool IsRelated(const RecoveryRequest& recovery, const Report& report) {
  return report.membership.cluster == recovery.membership.cluster ||
         IsListed(report.membership.machines, recovery.self);
}

}  // namespace

Observation SurveyBeforeRecovery(const RecoveryRequest& recovery, const ReportRequester& request) {
  KnownMachines known{recovery.self, recovery.membership, {}, {}, false, recovery.region};
  AddMissing(recovery.configured, known.membership.machines);
  for (const Contact& own : request({recovery.self})) {
    known.callers = own.report.value_or(Report()).callers;
  }
  Machines chosen = ChooseMachinesToAsk(known, request);

  // The machines that an earlier recovery has replaced must not make this one void when they
  // return, so they count as asked. But a quorum that may not object is not given up either.
  Machines inherited = recovery.membership.asked;
  std::erase_if(inherited, [&](const Machine& machine) { return IsListed(chosen, machine); });
  Machines replaced;
  for (const Contact& contact : request(inherited)) {
    if (contact.report.has_value() && IsRelated(recovery, *contact.report)) {
      chosen.push_back(contact.machine);
    } else if (!contact.report.has_value() || !contact.report->has_quorum) {
      replaced.push_back(contact.machine);
    }
  }
  Observation seen = SurveyMachines(chosen, request, recovery.region);
  for (const Machine& machine : replaced) {
    if (!std::ranges::contains(seen.contacts, machine, &Contact::machine)) {
      seen.contacts.push_back({machine, std::nullopt, "an earlier recovery has replaced it"});
    }
  }
  return seen;
}

Result<Membership> PlanRecovery(const RecoveryRequest& recovery, const Observation& seen,
                                WallTime now) {
  const Membership& own = recovery.membership;
  Membership record{recovery.self.name,
                    Phase::kVoter,
                    {0, own.cluster.generation, own.cluster.token_floor},
                    0,
                    ChooseRecoveredMachines(recovery.self, own.machines, recovery.configured)};
  ClusterId& cluster = record.cluster;
  for (const Contact& contact : seen.contacts) {
    if (std::string objection = FindObjection(recovery, contact); !objection.empty()) {
      return BusyError(std::move(objection));
    }
    record.asked.push_back(contact.machine);
    if (contact.report.has_value() && contact.machine != recovery.self) {
      const ClusterId& other = contact.report->membership.cluster;
      cluster.generation = std::max(cluster.generation, other.generation);
      cluster.token_floor =
          std::max({cluster.token_floor, other.token_floor, contact.report->last_token});
    }
  }
  HF_CHECK(IsListed(record.asked, recovery.self), "the survey includes this machine");
  // The time also orders recoveries that know nothing of each other.
  cluster.generation = std::max(cluster.generation + 1,
                                static_cast<std::uint64_t>(ToMillis(now.time_since_epoch())));
  return record;
}

}  // namespace holdfast::cluster
