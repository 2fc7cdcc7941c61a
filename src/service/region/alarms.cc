// Builds the alarms of a region's leader, and logs them when they are raised.
#include "service/region/alarms.h"

#include <algorithm>
#include <utility>

#include <fmt/core.h>

#include "common/base/log.h"

namespace holdfast::region {

void AddVoterAlarms(const std::vector<etcd::EndpointHealth>& voters, AlarmList& alarms) {
  for (const etcd::EndpointHealth& voter : voters) {
    if (!voter.answers) {
      alarms.push_back({"VOTER_UNREACHABLE", voter.endpoint,
                        fmt::format("voter {} of the global tier does not respond, so the tier may "
                                    "not survive the loss of a region",
                                    voter.endpoint)});
    } else if (!voter.problem.empty()) {
      alarms.push_back({"VOTER_UNHEALTHY", voter.endpoint,
                        fmt::format("voter {}: {}", voter.endpoint, voter.problem)});
    }
  }
}

void AddPeerAlarms(const std::string& region, const PeerRegions::Peer& peer, bool renews,
                   AlarmList& alarms) {
  // A change of leaders can explain one failure. After four, which take more than half a validity,
  // a region that is down no longer counts as renewing.
  constexpr int kFailuresForRegionAlarm = 2;
  constexpr int kFailuresForLinkAlarm = 4;
  if (peer.failures >= kFailuresForRegionAlarm) {
    alarms.push_back({"REGION_UNREACHABLE", region,
                      "region " + region + " does not respond, so failsafe mode is not available"});
  }
  if (peer.failures >= kFailuresForLinkAlarm && renews) {
    alarms.push_back({"OUTBOUND_LINK_FAILS", region,
                      "region " + region +
                          " renews in the global tier, but refuses this region or cannot be "
                          "reached: check its node.peers and global.addresses, and the network"});
  }
  if (peer.reverse_failures >= kFailuresForLinkAlarm) {
    alarms.push_back({"INBOUND_LINK_FAILS", region,
                      "region " + region +
                          " cannot reach this region: check that node.peers here lists its nodes, "
                          "and check global.addresses and the network"});
  }
  if (peer.clock.drifts()) {
    alarms.push_back(
        {"CLOCK_DRIFT", region,
         "the clock rates of this region and of region " + region +
             " differ by more than 2 %, so its domains do not fail over automatically"});
  }
}

void AddAliasAlarms(const AliasRestorer& restorer, BootTime now, AlarmList& alarms) {
  if (restorer.NeedsConfirmation()) {
    alarms.push_back({"ALIASES_UNCONFIRMED", {}, AliasRestorer::kConfirmationAdvice});
  }
  for (const AliasRestorer::Pending& pending : restorer.ListPending(now)) {
    alarms.push_back({"ALIAS_NOT_RESTORED", pending.name, AliasRestorer::Explain(pending)});
  }
}

const core::AlarmView* ActiveAlarms::Find(const core::AlarmView& alarm) const {
  const auto found = std::find_if(active_.begin(), active_.end(), [&](const core::AlarmView& one) {
    return one.subject == alarm.subject && one.code == alarm.code;
  });
  return found == active_.end() ? nullptr : &*found;
}

AlarmList ActiveAlarms::WithStartTimes(AlarmList alarms, WallTime wall) const {
  for (core::AlarmView& alarm : alarms) {
    const core::AlarmView* active = Find(alarm);
    alarm.since = active == nullptr ? wall : active->since;
  }
  return alarms;
}

void ActiveAlarms::Update(AlarmList alarms, WallTime wall, const std::string& last_error) {
  for (const core::AlarmView& alarm : alarms) {
    if (const core::AlarmView* active = Find(alarm);
        active == nullptr || active->message != alarm.message) {
      log::Error("{} code={} error=\"{}\"", alarm.message, alarm.code,
                 last_error == alarm.message ? "" : last_error);
    }
  }
  if (!active_.empty() && alarms.empty()) {
    log::Info("all alarms of this region have cleared");
  }
  active_ = WithStartTimes(std::move(alarms), wall);
}

}  // namespace holdfast::region
