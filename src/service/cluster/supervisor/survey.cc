#include "service/cluster/supervisor/survey.h"

#include <algorithm>
#include <future>
#include <vector>

namespace holdfast::cluster {
namespace {

// Asks the machines that `seen` does not have yet.
void RequestReports(const Machines& machines, const ReportRequester& request, Observation& seen) {
  Machines asked;
  for (const Contact& contact : seen.contacts) {
    asked.push_back(contact.machine);
  }
  std::vector<std::future<Contact>> pending;
  for (const Machine& machine : machines) {
    if (std::find(asked.begin(), asked.end(), machine) == asked.end()) {
      asked.push_back(machine);
      pending.push_back(std::async(std::launch::async, std::cref(request), machine));
    }
  }
  for (std::future<Contact>& contact : pending) {
    seen.contacts.push_back(contact.get());
  }
}

// The send buffers to a silent machine can fill while the survey waits for that same machine.
void RefreshBlockedStreams(const ReportRequester& request, Observation& seen) {
  Machines with_member;
  bool is_any_silent = false;
  for (const Contact& contact : seen.contacts) {
    if (!contact.report.has_value()) {
      is_any_silent = true;
    } else if (contact.report->member.has_value()) {
      with_member.push_back(contact.machine);
    }
  }
  if (!is_any_silent) {
    return;
  }
  Observation again;
  RequestReports(with_member, request, again);
  for (Contact& contact : seen.contacts) {
    if (const Report* newer = again.ReportOf(contact.machine.name);
        newer != nullptr && contact.report.has_value()) {
      contact.report->has_blocked_stream = newer->has_blocked_stream;
    }
  }
}

}  // namespace

Observation SurveyMachines(const Machines& machines, const ReportRequester& request) {
  Observation seen;
  RequestReports(machines, request, seen);
  const Report* newest = seen.NewestCluster();
  if (newest == nullptr) {
    return seen;
  }
  const ClusterId cluster = newest->membership.cluster;
  RequestReports(Machines(newest->membership.machines), request, seen);
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() && contact.report->view.has_value() &&
        contact.report->membership.cluster == cluster &&
        (!seen.view.has_value() || contact.report->view->revision > seen.view->revision)) {
      seen.view = contact.report->view;
    }
  }
  if (seen.view.has_value()) {
    RequestReports(seen.view->machines, request, seen);
    RequestReports(seen.view->VotingMachines(), request, seen);
  }
  RefreshBlockedStreams(request, seen);
  return seen;
}

}  // namespace holdfast::cluster
