// What a node reports about its cluster and its region. These are plain values, so that fronts and
// metrics can show them without depending on replication or on regions.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"

namespace holdfast::engine {

// A node's backup before the rise to the newest feature level. The previous release can restore it.
enum class UpgradeBackup : std::uint8_t { kNotConfigured, kMissing, kTaken };
constexpr bool EnumInRange(UpgradeBackup state) {
  return state <= UpgradeBackup::kTaken;
}

}  // namespace holdfast::engine

namespace holdfast::journal::etcd {

// The health of one etcd endpoint at the time of a check.
struct EndpointHealth {
  std::string endpoint;
  bool answers = false;
  std::string version;
  // Our etcd user may not ask for the status. The endpoint may still be healthy.
  bool may_not_ask = false;
  // It is not a member of our etcd, or its data is damaged. `problem` says which, and all other
  // fields are empty.
  bool skipped = false;
  std::string access_problem;  // Why it rejects our login or our reads, or empty.
  std::uint64_t cluster_id = 0;
  std::uint64_t member_id = 0;
  // The key of a value that this member has lost, or returned with a wrong checksum, or empty.
  std::string damaged_key;
  std::uint64_t raft_term = 0;
  std::uint64_t db_bytes = 0;  // The size of its database file, which the space quota limits.
  std::uint64_t db_bytes_in_use = 0;
  std::uint64_t quota_bytes = 0;  // It is 0 before etcd 3.6, which does not report it.
  // How many more entries etcd's Raft log has than its store has revisions. This never falls during
  // the life of a cluster, since an entry creates at most one revision. `etcdctl snapshot restore`
  // keeps the revisions but starts a new Raft log, so a restore makes it drop sharply.
  std::int64_t spare_entries = 0;
  // The same, including entries that are not applied yet. A member that received a snapshot has the
  // revisions before it counts the entries.
  std::int64_t spare_entries_known = 0;
  std::int64_t revision = 0;
  // Whether the three numbers above are known. With `may_not_ask`, they are those of the last
  // login.
  bool has_position = false;
  bool leads = false;
  bool no_space = false;             // Its NOSPACE alarm is raised, so it refuses every write.
  std::vector<std::string> reports;  // Its own error reports, such as alarms or "no leader".
  std::string problem;               // Why it does not respond, or must not be used.
  std::string advice;                // Advice about its version.
  Duration round_trip{};             // The shorter of the last two, or 0 after a failure.
};

// An etcd member that has returned a value with a wrong checksum. A replaced member has a new ID.
struct DamagedMember {
  std::uint64_t id = 0;
  std::string endpoint;
  std::string key;
};

// A warning about a node's disk, certificates or backups, with the fields of an alarm of the API.
struct MachineAlarm {
  std::string code;
  std::string message;
  std::string next_step;
};

// What each node writes about itself into etcd.
struct NodeRecord {
  std::string address;
  std::string zone;
  std::uint64_t applied = 0;
  std::uint64_t snapshot_index = 0;  // The newest snapshot that is synced on its disk.
  Id128 snapshot_hash{};             // The EntryHash of that entry.
  std::uint64_t beat = 0;         // It changes with each write, which shows that the node is alive.
  std::uint64_t incarnation = 0;  // It identifies the process.
  std::uint32_t feature_level_max = 0;
  std::string client_address;  // Where clients reach the node.
  // The hash of its state after an entry. It must be the same on every node (I10).
  std::uint64_t state_index = 0;
  std::uint64_t state_trace = 0;
  std::vector<DamagedMember> damaged_members;  // This node or another one has found them.
  std::uint64_t damaged_snapshots = 0;         // How many it has recently found on its own disk.
  // The digest of the identities in its configuration file.
  Id128 file_identities{};
  std::uint64_t identities_revision = 0;  // That of the identities in its log.
  std::vector<MachineAlarm> alarms;       // Every node shows them, since clients reach any one.
  engine::UpgradeBackup upgrade_backup = engine::UpgradeBackup::kNotConfigured;

  // Whether its snapshot and a log that begins with this entry give the whole state (I15).
  bool IsWholeCopy(std::uint64_t first_index) const { return snapshot_index + 1 >= first_index; }
};

// Why the leader changed. The causes are stored as text, so that a release can read those of a
// later one. They are the names of LeaderChange.Cause in proto/holdfast/v1/inspection.proto.
struct ChangeCause {
  std::string name = {};
  std::string principal = {};  // The administrator who asked for it, if any.
  std::string reason = {};
};

// The beginning of one epoch.
struct LeaderChange {
  std::uint64_t epoch = 0;
  WallTime at{};
  std::string from = {};
  std::string to = {};
  ChangeCause cause = {};
};

}  // namespace holdfast::journal::etcd

namespace holdfast::engine {

enum class Role : std::uint8_t { kJoining, kStandby, kTakingOver, kLeading, kFailed };
const char* RoleName(Role role);  // Returns a name such as "STANDBY".

struct PeerState {
  std::string name;
  journal::etcd::NodeRecord record;
  BootTime seen_at{};  // When its record last changed.
  bool alive = false;
  bool is_behind = false;  // The log was trimmed beyond its snapshot.
};

struct CompactionStatus {
  bool never = false;   // etcd still has its first revision.
  Duration none_for{};  // How long this node has seen no compaction.
  bool overdue = false;
  std::optional<Duration> time_left = {};  // Until new grants stop, at the current rate of growth.
  // The longest commit during the last compaction, if it and the one before both stalled writes.
  Duration stall{};
};

struct MemberStatus {
  std::string name;
  Id128 log_id{};
  Role role = Role::kJoining;
  std::string leader;  // The leader's name, or empty if this node knows of none.
  std::string leader_address;
  // It is empty if this node leads, or if no other leader is known.
  std::string leader_client_address;
  std::uint64_t epoch = 0;
  std::uint64_t index = 0;
  std::uint32_t feature_level = 0;
  double phi = 0;  // How strongly a standby suspects that the leader has failed.
  std::uint64_t first_index = 0;
  std::uint64_t snapshot_index = 0;
  std::uint64_t takeovers = 0;  // Takeovers that this node has won.
  std::uint64_t takeovers_held_back =
      0;                      // silences of a leader in which the rate limit forbade one
  std::uint64_t appends = 0;  // Appends by this node.
  std::uint64_t appended_bytes = 0;
  std::uint64_t unknown_appends = 0;  // Appends whose outcome etcd's response left open.
  std::uint64_t relists = 0;          // How often the watch had to be restarted.
  bool etcd_answers = true;
  std::string problem;  // Why the node does not serve, or empty if it does.
  std::vector<journal::etcd::EndpointHealth> store;  // The latest health check of each endpoint.
  bool has_own_etcd = false;     // Supervisors start the members, and choose their flags.
  Duration stated_round_trip{};  // The setting cluster.round_trip.
  std::uint64_t store_quota_bytes = 0;
  std::vector<journal::etcd::DamagedMember> damaged_members;
  bool store_full = false;  // etcd is close to its quota, so nothing new is granted.
  CompactionStatus compaction;
  // The last entry of a log that this node does not continue, because etcd may have been restored.
  std::optional<std::uint64_t> unconfirmed_entry;
  // The address of another process that uses this node's name.
  std::optional<std::string> name_used_at;
  // These two are as in a NodeRecord.
  Id128 file_identities{};
  std::uint64_t identities_revision = 0;
  std::vector<PeerState> peers;
  std::vector<journal::etcd::LeaderChange> leader_changes;  // The newest first.
};

// Only the leader knows the global tier and the validity. On a standby these fields are zero.
struct RegionStats {
  std::uint64_t domains_owned = 0;
  std::uint64_t domains_served = 0;
  std::uint64_t domains_in_failsafe = 0;
  std::uint64_t alarms = 0;
  Duration validity_left{};
  std::uint64_t renewals = 0;
  std::uint64_t promotions = 0;
  std::uint64_t forwarded = 0;
  // Responses that were withheld because they committed too late.
  std::uint64_t answers_withheld = 0;
  bool awaits_tier = false;  // It has never reached the global tier, and so grants nothing.
};

}  // namespace holdfast::engine
