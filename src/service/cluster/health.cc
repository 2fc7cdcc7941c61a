#include "service/cluster/health.h"

#include <algorithm>
#include <optional>

#include <fmt/core.h>

namespace holdfast::cluster {

bool IsBehindLog(const Observation& seen, const Machine& machine) {
  return seen.view.has_value() && seen.view->node_records.contains(machine.name) &&
         !seen.view->ClaimsCopy(machine.name);
}

std::string WhyNotHealthy(const Observation& seen, const Machine& machine) {
  const auto contact = std::ranges::find(seen.contacts, machine, &Contact::machine);
  if (contact == seen.contacts.end()) {
    return machine.name + " was not asked yet";
  }
  const std::optional<Report>& report = contact->report;
  if (!report.has_value()) {
    return fmt::format("{} is unreachable: {}", machine.name, contact->error);
  }
  const Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
  const bool votes = member != nullptr && seen.IsHealthy(*member);
  if (member != nullptr && seen.IsDamaged(*member)) {
    return fmt::format("the etcd member of {} has returned damaged data; {}", machine.name,
                       ReplaceAdvice(machine.name));
  }
  if (votes && report->damage.empty() && IsBehindLog(seen, machine)) {
    return fmt::format(
        "{} has no whole copy of the state, because its snapshot is damaged or behind the trimmed "
        "log; if that lasts, {}",
        machine.name, ReplaceAdvice(machine.name));
  }
  if (votes && report->node_is_ready && seen.HasCopy(*member)) {
    return {};
  }
  if (!report->problem.empty()) {
    return fmt::format("{} reports: {}", machine.name, report->problem);
  }
  return votes ? fmt::format("the node of {} is not ready", machine.name)
               : fmt::format("{} is not a healthy voter yet", machine.name);
}

std::string WhyNotSettled(const Observation& seen, const Machines& machines) {
  for (const Machine& machine : machines) {
    if (std::string why = WhyNotHealthy(seen, machine); !why.empty()) {
      return why;
    }
  }
  if (!seen.IsComplete() || seen.view->machines != machines) {
    return "the members of etcd are still changing";
  }
  for (const Machine& machine : machines) {
    const Report& report = *seen.ReportOf(machine.name);
    if (report.node_is_outdated || report.membership.machines != machines) {
      return fmt::format("the node of {} has yet to restart with the new list", machine.name);
    }
  }
  return {};
}

}  // namespace holdfast::cluster
