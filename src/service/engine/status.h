// What a node reports about its cluster and its region. These are plain values, so that fronts and
// metrics can show them without depending on replication or on regions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"

namespace holdfast::journal::etcd {

// How an endpoint was when it was asked.
struct EndpointHealth {
  std::string endpoint;
  bool answers = false;
  std::string version;
  // Its user has no right to ask; it may be sound.
  bool may_not_ask = false;
  std::uint64_t db_bytes = 0;  // of its file: what the space quota is about
  std::uint64_t db_bytes_in_use = 0;
  std::uint64_t quota_bytes = 0;  // 0: it does not say (before 3.6)
  // How many entries etcd's own log has beyond the revisions of its store. It never falls in the
  // life of a cluster, since an entry makes one revision at most. `etcdctl snapshot restore` keeps
  // the revisions and begins that log anew: then it is far below what it was.
  std::int64_t spare_entries = 0;
  // With those that it knows and has not applied: a member that was sent a snapshot has the
  // revisions before it counts the entries.
  std::int64_t spare_entries_known = 0;
  std::int64_t revision = 0;
  bool leads = false;
  bool no_space = false;             // its alarm stands: it refuses every write
  std::vector<std::string> reports;  // what it says of itself: alarms, no leader
  std::string problem;               // why it does not answer, or must not be used
  std::string advice;                // about its version
};

// What each node writes about itself into etcd.
struct NodeRecord {
  std::string address;
  std::string zone;
  std::uint64_t applied = 0;
  std::uint64_t snapshot_index = 0;  // synced on its disk
  Id128 snapshot_hash{};             // EntryHash of that entry
  std::uint64_t beat = 0;            // changes with each write: the node is alive
  std::uint64_t incarnation = 0;     // of its process
  std::uint32_t feature_level_max = 0;
  std::string client_address;  // where clients reach it
  // A state that it had, by the entry that completed it: equal on every node (I10).
  std::uint64_t state_index = 0;
  std::uint64_t state_trace = 0;
};

}  // namespace holdfast::journal::etcd

namespace holdfast::engine {

enum class Role : std::uint8_t { kJoining, kStandby, kTakingOver, kLeading, kFailed };
const char* RoleName(Role role);  // "STANDBY"

struct PeerState {
  std::string name;
  journal::etcd::NodeRecord record;
  BootTime seen_at{};  // when its record last changed
  bool alive = false;
};

struct MemberStatus {
  std::string name;
  Id128 log_id{};
  Role role = Role::kJoining;
  std::string leader;  // its name; empty: nobody, as far as this node knows
  std::string leader_address;
  std::string leader_client_address;  // empty: this node, nobody, or not known yet
  std::uint64_t epoch = 0;
  std::uint64_t index = 0;
  double phi = 0;  // of a standby
  std::uint64_t first_index = 0;
  std::uint64_t snapshot_index = 0;
  std::uint64_t takeovers = 0;  // won by this node
  std::uint64_t takeovers_held_back =
      0;                      // silences of a leader in which the rate limit forbade one
  std::uint64_t appends = 0;  // by this node
  std::uint64_t appended_bytes = 0;
  std::uint64_t unknown_appends = 0;  // answers that left open whether an append was done
  std::uint64_t relists = 0;          // the watch had to be begun anew
  bool etcd_answers = true;
  std::string problem;  // why it does not serve, in words; empty: it does
  std::vector<journal::etcd::EndpointHealth> store;  // the endpoints, a moment ago
  std::uint64_t store_quota_bytes = 0;
  bool store_full = false;  // nothing new is granted, before its quota is reached
  std::vector<PeerState> peers;
};

// What is said of the tier and of validity is the leader's; on a standby it is zero.
struct RegionStats {
  std::uint64_t domains_owned = 0;
  std::uint64_t domains_served = 0;
  std::uint64_t domains_in_failsafe = 0;
  std::uint64_t alarms = 0;
  Duration validity_left{};
  std::uint64_t renewals = 0;
  std::uint64_t promotions = 0;
  std::uint64_t forwarded = 0;
  std::uint64_t answers_withheld = 0;  // since they had committed too late
};

}  // namespace holdfast::engine
