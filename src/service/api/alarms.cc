#include "service/api/alarms.h"

#include <array>
#include <string>
#include <utility>

#include <fmt/format.h>

#include "holdfast/v1/admin.pb.h"

namespace holdfast::api {
namespace {

constexpr auto kRegionNextSteps = std::to_array<std::pair<std::string_view, const char*>>({
    {"TIER_UNREACHABLE",
     "restore a majority of the voters, or the network to them; until then no domain can move"},
    {"TIER_LOST_STATE", "run `holdfast region recover` to rebuild the global tier"},
    {"TIER_UNUSABLE",
     "check global.etcd, global.prefix and global.region in this region's settings"},
    {"NAME_TAKEN",
     "give this cluster another global.region; after a restore, run `holdfast region recover`"},
    {"REGION_REMOVED", "run `holdfast region recover` to make this region join again"},
    {"LEADER_DEPOSED", "wait for this node to find the new leader, and restart it if it does not"},
    {"FEATURE_LEVEL_TOO_LOW", "upgrade or remove the nodes that run an older release"},
    {"VALIDITY_MISMATCH", "set global.validity to the tier's value, and restart the nodes"},
    {"VOTER_UNREACHABLE", "start that voter or restore the network to it"},
    {"VOTER_UNHEALTHY", "fix the problem that the voter reports, or replace the voter"},
    {"REGION_UNREACHABLE",
     "check that region's nodes and network; `holdfast region status` shows who has its domains"},
    {"OUTBOUND_LINK_FAILS", "add this region's nodes to node.peers there, and check the firewalls"},
    {"INBOUND_LINK_FAILS", "add that region's nodes to node.peers here, and check the firewalls"},
    {"CLOCK_DRIFT", "check the time service on the leaders of both regions"},
    {"ALIAS_NOT_RESTORED", "resolve what the alias is waiting for; it is then restored by itself"},
    {"ALIASES_UNCONFIRMED", "check the aliases, and then run `holdfast region recover --force`"},
});

void AddAlarm(v1::GetStatusResponse& status, const char* code, const std::string& subject,
              std::string message, std::string next_step) {
  v1::Alarm& alarm = *status.add_alarms();
  alarm.set_code(code);
  alarm.set_subject(subject);
  alarm.set_message(std::move(message));
  alarm.set_next_step(std::move(next_step));
}

void AddClusterAlarms(const v1::NodeStatus& node, v1::GetStatusResponse& status) {
  for (const v1::PeerStatus& peer : node.nodes()) {
    if (!peer.alive() && peer.name() != node.name()) {
      AddAlarm(status, "NODE_DOWN", peer.name(),
               "node " + peer.name() + " has stopped reporting, so it cannot take over",
               "start it; if it is gone for good, run `holdfast node remove " + peer.name() + "`");
    }
  }
  for (const v1::EtcdStatus& etcd : node.etcd()) {
    if (!etcd.answers()) {
      AddAlarm(status, "ETCD_MEMBER_DOWN", etcd.endpoint(),
               "etcd member " + etcd.endpoint() + " does not respond",
               "start that member; the cluster stops if etcd loses its majority");
    } else if (!etcd.problem().empty() || !etcd.reports().empty()) {
      AddAlarm(status, "ETCD_MEMBER_UNHEALTHY", etcd.endpoint(),
               "etcd member " + etcd.endpoint() + ": " +
                   (etcd.problem().empty() ? etcd.reports(0) : etcd.problem()),
               "fix the problem that it reports; `etcdctl endpoint status` has the details");
    }
  }
  if (node.etcd_full()) {
    AddAlarm(status, "ETCD_FULL", {}, "etcd is nearly full, so no new lock is granted",
             "compact and defragment etcd, or raise its --quota-backend-bytes");
  }
}

}  // namespace

void AddAlarms(v1::GetStatusResponse& status) {
  if (!status.problem().empty()) {
    AddAlarm(status, "NOT_SERVING", status.node().name(), status.problem(),
             status.has_node() ? "a failover ends within seconds; if this lasts, check etcd and "
                                 "this node's log, and use another node meanwhile"
             : status.role() == "agent" ? "check the servers that the agent was started with"
                                        : "free space in the data directory, and check its disk");
  }
  if (status.has_node()) {
    AddClusterAlarms(status.node(), status);
  }
  if (status.grants_blocked_for().seconds() > 0 || status.grants_blocked_for().nanos() > 0) {
    AddAlarm(status, "GRANTS_BLOCKED", {},
             fmt::format("after a restore, some namespaces grant nothing for up to {} s more",
                         status.grants_blocked_for().seconds() + 1),
             "wait, or run `holdfast namespace unblock` once all old holders have stopped");
  }
  if (status.expiry_lag().seconds() > 0) {
    AddAlarm(status, "EXPIRY_LAG", {},
             fmt::format("leases expire {} s late, so waiters get their locks late",
                         status.expiry_lag().seconds()),
             "check the server's CPU and disk; a mass expiry ends by itself");
  }
}

const char* NextStepForRegionAlarm(std::string_view code) {
  for (const auto& [known, next_step] : kRegionNextSteps) {
    if (known == code) {
      return next_step;
    }
  }
  return "see the alarms in docs/operating/regions.md";
}

}  // namespace holdfast::api
