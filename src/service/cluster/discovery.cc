#include "service/cluster/discovery.h"

#include <algorithm>

namespace holdfast::cluster {

void RecentCallers::Add(const Machine& caller, BootTime now) {
  std::erase_if(calls_, [&](const Call& call) { return call.caller == caller; });
  if (calls_.size() == kCallersMax) {
    calls_.erase(calls_.begin());
  }
  calls_.push_back({caller, now});
}

Machines RecentCallers::List(BootTime now) const {
  Machines callers;
  for (const Call& call : calls_) {
    if (now - call.time < kLife) {
      callers.push_back(call.caller);
    }
  }
  return callers;
}

Machines ChooseMachinesToAsk(const KnownMachines& known, const ReportRequester& request) {
  const Membership& own = known.membership;
  const bool serves = own.phase == Phase::kVoter && known.own_member_serves;
  Machines chosen = own.machines;
  AddMissing({known.self}, chosen);
  Machines candidates;
  if (own.phase != Phase::kVoter) {
    AddMissing(known.configured, chosen);
  } else if (!serves) {
    // The cluster may have been recovered at new addresses. But the configuration may also be old,
    // and name a machine that has left for another cluster.
    candidates = known.configured;
  }
  // A recovered member has a quorum of its own, and must still hear of one that it has overlooked.
  if (!serves || !own.asked.empty()) {
    AddMissing(known.callers, candidates);
  }
  // A predecessor with this machine's name would pass for a clone.
  std::erase_if(candidates, [&](const Machine& machine) {
    return IsListed(chosen, machine) || machine.name == known.self.name;
  });
  for (const Contact& contact : SurveyMachines(candidates, request, known.region).contacts) {
    if (!contact.report.has_value()) {
      continue;
    }
    const Report& report = *contact.report;
    if (report.membership.phase == Phase::kVoter && contact.machine.name != known.self.name &&
        IsListed(report.membership.machines, known.self) && (!serves || report.Voids(own))) {
      AddMissing({contact.machine}, chosen);
    }
  }
  return chosen;
}

}  // namespace holdfast::cluster
