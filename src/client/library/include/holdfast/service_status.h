// What a service reports about itself. The structs mirror proto/holdfast/v1/admin.proto, and
// types.h includes them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/time.h"

namespace holdfast::client {

struct PeerStatus {
  std::string name;
  std::string address;  // for the other nodes
  std::string zone;
  bool alive = false;
  std::uint64_t index = 0;  // of its state, a moment ago
  std::uint64_t snapshot_index = 0;
};

struct EtcdStatus {
  std::string endpoint;
  bool answers = false;
  bool leads = false;
  std::string version;
  std::uint64_t db_bytes = 0;
  std::uint64_t db_bytes_in_use = 0;
  std::vector<std::string> reports;  // what it says of itself, such as an alarm
  std::string problem;               // why it does not answer, or must not be used
};

// What a replicated node knows of its cluster.
struct NodeStatus {
  std::string name;
  std::string leader;  // empty: nobody leads, as far as this node knows
  std::string leader_address;
  double phi = 0;  // of a standby: how sure it is that the leader is gone; it acts at 8
  bool etcd_answers = false;
  std::uint64_t takeovers = 0;
  std::uint64_t unknown_appends = 0;
  std::uint64_t relists = 0;
  std::vector<PeerStatus> nodes;
  std::vector<EtcdStatus> etcd;
  std::uint64_t etcd_quota_bytes = 0;
  bool etcd_full = false;  // nothing new is granted, before the quota is reached
};

struct ServiceStatus {
  std::string version;
  std::string role;
  std::uint64_t index = 0;
  std::uint64_t epoch = 0;
  Duration state_time{};
  std::uint32_t feature_level = 0;
  std::uint64_t fencing_token = 0;
  std::uint64_t resources = 0;
  std::uint64_t holds = 0;
  std::uint64_t waiters = 0;
  std::uint64_t sessions = 0;
  std::uint64_t request_ids = 0;
  std::uint64_t snapshot_index = 0;
  Duration snapshot_age{};
  std::uint64_t journal_first_index = 0;
  std::uint64_t queue_depth = 0;
  Duration uptime{};
  Duration expiry_lag{};
  Duration grants_blocked_for{};
  std::uint64_t batches = 0;
  std::uint64_t operations = 0;
  std::uint64_t syncs = 0;
  bool accepting_writes = false;
  std::uint64_t shadow_lag = 0;
  Duration recommended_ttl_min{};
  std::optional<NodeStatus> node;  // absent when embedded
};

struct DetailedStatus {
  ServiceStatus status;
  std::string build;    // of the program that answers
  std::string problem;  // why it does not serve; empty: it does
  WallTime wall{};      // its clock when it answered; for display
  // Of status.node->nodes, one for each: HOST:PORT for clients.
  std::vector<std::string> client_addresses;
  std::vector<std::string> etcd_advice;  // of status.node->etcd, one for each
  std::string time_zones_version;        // Such as "2026f". It is empty if it is unknown.
};

// One of the busiest resources; its counts fade (admin.proto says how).
struct HotResource {
  std::string namespace_name;
  std::string resource;
  std::uint64_t operations = 0;
  std::uint64_t error = 0;  // `operations` may be too high by so much
  std::uint64_t acquires = 0;
  std::uint64_t waits = 0;
};

struct HotResources {
  std::vector<HotResource> resources;  // busiest first
  std::uint64_t operations = 0;        // of all resources
  std::uint64_t error_max = 0;
  Duration window{};  // a count divided by it is a rate
};

}  // namespace holdfast::client
