#include "service/api/alarms.h"

#include <algorithm>
#include <array>
#include <set>
#include <string>
#include <utility>

#include <absl/strings/escaping.h>
#include <fmt/format.h>

#include "holdfast/v1/admin.pb.h"
#include "service/core/limits.h"
#include "service/engine/level_rise.h"
#include "service/engine/status.h"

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
    {"VALIDITY_MISMATCH", "set global.validity to the tier's value, and restart the nodes"},
    {"VOTER_UNREACHABLE", "start that voter or restore the network to it"},
    {"VOTER_UNHEALTHY", "fix the problem that the voter reports, or replace the voter"},
    {"REGION_UNREACHABLE",
     "check that region's nodes and network; `holdfast region status` shows who has its domains"},
    {"OUTBOUND_LINK_FAILS", "add this region's nodes to node.peers there, and check the firewalls"},
    {"INBOUND_LINK_FAILS", "add that region's nodes to node.peers here, and check the firewalls"},
    {"CLOCK_DRIFT", "check the time service on the leaders of both regions"},
    {"ALIAS_NOT_RESTORED", "resolve what the alias is waiting for; it is then restored by itself"},
    {"ALIASES_UNCONFIRMED",
     "check the aliases, and then run `holdfast region recover --confirm-aliases`"},
});

void AddAlarm(v1::GetStatusResponse& status, const char* code, const std::string& subject,
              std::string message, std::string next_step) {
  v1::Alarm& alarm = *status.add_alarms();
  alarm.set_code(code);
  alarm.set_subject(subject);
  alarm.set_message(std::move(message));
  alarm.set_next_step(std::move(next_step));
}

void AddDiskAlarms(const engine::PeerState& peer, v1::GetStatusResponse& status) {
  if (peer.is_behind) {
    AddAlarm(status, "NODE_BEHIND", peer.name,
             "node " + peer.name + " is behind the trimmed log, so its disk is not a whole copy",
             "it gets a new snapshot by itself; if this lasts, check its log and its free space");
  }
  if (peer.record.damaged_snapshots > 0) {
    AddDamagedSnapshotAlarm(peer.name, status);
  }
}

// Names the node on the member's host, unless there are several or none.
void AddDamagedMemberAlarm(const journal::etcd::DamagedMember& damaged,
                           const std::vector<engine::PeerState>& peers,
                           v1::GetStatusResponse& status) {
  const auto is_on_its_host = [&](const engine::PeerState& peer) {
    return peer.record.address.starts_with(
        damaged.endpoint.substr(0, damaged.endpoint.rfind(':') + 1));
  };
  const std::string machine =
      std::ranges::count_if(peers, is_on_its_host) == 1
          ? " on machine " + std::ranges::find_if(peers, is_on_its_host)->name
          : "";
  AddAlarm(status, "ETCD_MEMBER_DAMAGED", damaged.endpoint,
           fmt::format("etcd member {}{} has a damaged copy of {}, which is read from the others",
                       damaged.endpoint, machine, absl::CHexEscape(damaged.key)),
           "check its disk, and run `holdfast cluster replace` for that machine; in an external "
           "etcd, replace that member");
}

// The node's own record may still be that of the release which it ran before.
void AddReleaseAlarm(const engine::MemberStatus& member, const engine::PeerState& peer,
                     v1::GetStatusResponse& status) {
  if (peer.name == member.name || engine::AllSupport({&peer, 1}, core::kFeatureLevelMax)) {
    return;
  }
  const std::string next_step =
      "upgrade it; if it is gone for good, run `holdfast node remove " + peer.name + "`";
  if (!engine::AllSupport({&peer, 1}, core::kFeatureLevelMin)) {
    AddAlarm(status, "NODE_TOO_OLD", peer.name,
             fmt::format("node {} has a release older than {}, which cannot work beside this one",
                         peer.name, core::kOldestPeerRelease),
             next_step);
  } else if (member.feature_level == core::kFeatureLevelMax) {
    AddAlarm(
        status, "NODE_TOO_OLD", peer.name,
        fmt::format("node {} has a release that cannot read the log, which is at feature level {}",
                    peer.name, member.feature_level),
        next_step);
  } else {
    AddAlarm(
        status, "FEATURE_LEVEL_HELD_BACK", peer.name,
        fmt::format("node {} has not been upgraded, so the cluster cannot rise to feature level {}",
                    peer.name, core::kFeatureLevelMax),
        next_step);
  }
}

// A running node reports a failure of that backup itself.
void AddMissingBackupAlarm(const engine::MemberStatus& member, const engine::PeerState& peer,
                           v1::GetStatusResponse& status) {
  if (!peer.alive && peer.name != member.name && member.feature_level < core::kFeatureLevelMax &&
      peer.record.upgrade_backup == engine::UpgradeBackup::kMissing &&
      !engine::HasUpgradeBackup(member.peers) &&
      engine::AllSupport(member.peers, core::kFeatureLevelMax)) {
    AddAlarm(status, "FEATURE_LEVEL_HELD_BACK", peer.name,
             "node " + peer.name + " is down, and has not taken the backup that precedes the rise",
             "start it; if it is gone for good, run `holdfast node remove " + peer.name + "`");
  }
}

void AddNodeAlarms(const engine::MemberStatus& member, WallTime now,
                   v1::GetStatusResponse& status) {
  constexpr Duration kFailoverWindow = Seconds(900);
  constexpr int kFailoversTolerated = 3;
  for (const engine::PeerState& peer : member.peers) {
    if (!peer.alive && peer.name != member.name) {
      AddAlarm(status, "NODE_DOWN", peer.name,
               "node " + peer.name + " has stopped reporting, so it cannot take over",
               "start it; if it is gone for good, run `holdfast node remove " + peer.name + "`");
    } else {
      AddDiskAlarms(peer, status);
    }
    AddReleaseAlarm(member, peer, status);
    AddMissingBackupAlarm(member, peer, status);
    if (peer.alive && peer.name != member.name) {
      AddMachineAlarms(peer.name, peer.record.alarms, status);
    }
  }
  if (member.name_used_at.has_value()) {
    AddAlarm(status, "NODE_NAME_IN_USE", member.name,
             "another process, at " + *member.name_used_at + ", also runs as node " + member.name,
             "give each node its own node.name and its own data directory");
  }
  if (member.unconfirmed_entry.has_value()) {
    AddAlarm(status, "RESTORE_UNCHECKED", member.name,
             "this node does not take over, because it cannot check whether etcd was restored",
             fmt::format("start the node that ran last; or, if etcd was not restored, restart this "
                         "one with etcd.confirm_entry={}; if it was, run `holdfast recover`",
                         *member.unconfirmed_entry));
  }
  const auto failovers =
      std::ranges::count_if(member.leader_changes, [&](const journal::etcd::LeaderChange& change) {
        return (change.cause.name == "LEADER_SILENT" || change.cause.name == "RESTART") &&
               std::chrono::abs(now - change.at) <= kFailoverWindow;
      });
  if (failovers > kFailoversTolerated) {
    AddAlarm(status, "FREQUENT_FAILOVERS", {},
             fmt::format("the leader has failed {} times in the last 15 minutes", failovers),
             "read the logs of the leaders that `holdfast node history` lists, and check etcd's "
             "latency and the CPU of the nodes");
  }
}

void AddEndpointAlarm(const journal::etcd::EndpointHealth& etcd, v1::GetStatusResponse& status) {
  const std::string& name = etcd.endpoint;
  if (etcd.skipped) {
    AddAlarm(status, "ETCD_ENDPOINT_SKIPPED", name,
             "the etcd endpoint " + name + " is not used, because " + etcd.problem,
             "correct that address in etcd.endpoints, or empty that member and add it to the "
             "cluster again, as docs/operating/external-etcd.md describes");
  } else if (!etcd.access_problem.empty()) {
    AddAlarm(status, "ETCD_ACCESS_DENIED", name, "etcd member " + name + ": " + etcd.access_problem,
             "check etcd.user and etcd.password_file, and that the user may read and write "
             "etcd.prefix");
  } else if (!etcd.answers) {
    AddAlarm(status, "ETCD_MEMBER_DOWN", name, "etcd member " + name + " does not respond",
             "start that member or its machine; the cluster stops if etcd loses its majority");
  } else if (!etcd.problem.empty() || !etcd.reports.empty()) {
    AddAlarm(status, "ETCD_MEMBER_UNHEALTHY", name,
             "etcd member " + name + ": " + (etcd.problem.empty() ? etcd.reports[0] : etcd.problem),
             "fix the problem that it reports; `etcdctl endpoint status` has the details");
  }
}

void AddRoundTripAlarm(const journal::etcd::EndpointHealth& etcd, Duration stated,
                       v1::GetStatusResponse& status) {
  // The measurement includes etcd's own work.
  if (stated > Duration::zero() && etcd.round_trip > stated + stated / 10 + Millis(10)) {
    AddAlarm(status, "ROUND_TRIP_TOO_LONG", etcd.endpoint,
             fmt::format("a round trip to {} takes {} ms, but the timeouts are set for {} ms",
                         etcd.endpoint, ToMillis(etcd.round_trip), ToMillis(stated)),
             "check the network, or repeat `holdfast cluster init` with a longer --round-trip, and "
             "install the folders");
  }
}

std::string DescribeTimeLeft(const engine::CompactionStatus& compaction) {
  if (!compaction.time_left.has_value()) {
    return "so it will fill up";
  }
  const auto hours = std::chrono::duration_cast<std::chrono::hours>(*compaction.time_left).count();
  return "and at its current growth no lock will be granted in " +
         (hours < 2    ? std::string("less than 2 hours")
          : hours < 48 ? fmt::format("about {} hours", hours)
                       : fmt::format("about {} days", hours / 24));
}

void AddEtcdAlarms(const engine::MemberStatus& member, v1::GetStatusResponse& status) {
  const bool own = member.has_own_etcd;
  std::set<std::string> advised;  // The members usually run one version, and then share one alarm.
  for (const journal::etcd::EndpointHealth& etcd : member.store) {
    AddEndpointAlarm(etcd, status);
    AddRoundTripAlarm(etcd, member.stated_round_trip, status);
    if (!etcd.advice.empty() && advised.insert(etcd.advice).second) {
      AddAlarm(status, "ETCD_ADVISORY", etcd.endpoint, etcd.advice,
               own ? "install a newer etcd 3.5, and restart the machines one at a time"
                   : "upgrade etcd to a version that docs/operating/external-etcd.md recommends");
    }
  }
  for (const journal::etcd::DamagedMember& damaged : member.damaged_members) {
    AddDamagedMemberAlarm(damaged, member.peers, status);
  }
  if (member.store_full) {
    AddAlarm(status, "ETCD_FULL", {},
             "etcd is nearly full, so new locks and central rate limit requests are refused",
             own ? "raise etcd.quota_bytes, and restart the machines one at a time"
                 : "compact and defragment etcd, or raise --quota-backend-bytes and "
                   "etcd.quota_bytes");
  }
  if (member.compaction.overdue) {
    AddAlarm(status, "ETCD_NOT_COMPACTED", {},
             fmt::format("etcd has not compacted its history for at least {} minutes, {}",
                         ToMillis(member.compaction.none_for) / 60'000,
                         DescribeTimeLeft(member.compaction)),
             own ? "read the log of the machine whose member leads etcd, and restart that machine"
                 : "restart its members one at a time with --auto-compaction-mode=periodic "
                   "--auto-compaction-retention=5m");
  }
  if (member.compaction.stall > Duration::zero()) {
    AddAlarm(status, "ETCD_COMPACTION_STALLS", {},
             fmt::format("etcd stopped all writes during its last two compactions, most recently "
                         "for {} ms",
                         ToMillis(member.compaction.stall)),
             own ? "give the machines faster disks, or move other work off their disks and CPUs"
                 : "restart its members one at a time with --compaction-batch-limit=50 (before "
                   "etcd 3.6, --experimental-compaction-batch-limit=50)");
  }
}

}  // namespace

void AddAlarms(const engine::MemberStatus* member, WallTime now, v1::GetStatusResponse& status) {
  if (!status.problem().empty()) {
    AddAlarm(status, "NOT_SERVING", status.node().name(), status.problem(),
             status.has_node() ? "a failover ends within seconds; if this lasts, check etcd and "
                                 "this node's log, and use another node meanwhile"
             : status.role() == "agent" ? "check the servers that the agent was started with"
                                        : "free space in the data directory, and check its disk");
  }
  if (member != nullptr) {
    AddNodeAlarms(*member, now, status);
    AddEtcdAlarms(*member, status);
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

std::vector<std::string> NodesWithOtherIdentities(const engine::MemberStatus* member,
                                                  const auth::FileIdentities& files) {
  std::vector<std::string> nodes;
  if (member == nullptr) {
    return nodes;
  }
  for (const engine::PeerState& peer : member->peers) {
    // An import takes an identity out of the digest, so both nodes must know the same imports.
    const std::uint64_t revision = peer.record.identities_revision;
    const bool is_comparable = !IsZero(peer.record.file_identities) &&
                               files.replaced_at <= revision &&
                               revision <= member->identities_revision;
    if (peer.alive && peer.name != member->name && is_comparable &&
        peer.record.file_identities != member->file_identities) {
      nodes.push_back(peer.name);
    }
  }
  return nodes;
}

void AddIdentityAlarms(const engine::MemberStatus* member, const auth::FileIdentities& files,
                       v1::GetStatusResponse& status) {
  for (const std::string& node : NodesWithOtherIdentities(member, files)) {
    AddAlarm(status, "IDENTITIES_DIFFER", node,
             "the files of nodes " + status.node().name() + " and " + node +
                 " give different rights or tokens",
             "compare `holdfast identity list` at both nodes, and correct their files");
  }
  for (const std::string& name : files.ignored) {
    AddAlarm(status, "IDENTITY_IGNORED", name,
             "the identity " + name +
                 " is in the log, so its [[identity]] table and token files have no effect",
             "make the change with `holdfast identity`, and delete the table");
  }
  for (const std::string& name : files.with_revoked_token) {
    AddAlarm(status, "REVOKED_TOKEN_LISTED", name,
             "the files of the identity " + name +
                 " list a token that was deleted earlier, which stays revoked",
             "list a current or new token instead, also in the folder that is copied here");
  }
}

void AddMachineAlarms(const std::string& node,
                      const std::vector<journal::etcd::MachineAlarm>& alarms,
                      v1::GetStatusResponse& status) {
  for (const journal::etcd::MachineAlarm& alarm : alarms) {
    AddAlarm(status, alarm.code.c_str(), node,
             node.empty() ? alarm.message : "on node " + node + ", " + alarm.message,
             alarm.next_step);
  }
}

void AddDamagedSnapshotAlarm(const std::string& node, v1::GetStatusResponse& status) {
  AddAlarm(status, "SNAPSHOT_DAMAGED", node,
           (node.empty() ? "this server" : "node " + node) +
               " has found a damaged snapshot on its disk within the last day",
           "it replaces the snapshot by itself; check that disk, and replace it if this recurs");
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
