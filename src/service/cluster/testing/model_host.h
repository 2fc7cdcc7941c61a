// The state of one machine in a ModelCluster, and what the model has found so far.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>

#include "service/cluster/discovery.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/observation.h"
#include "service/cluster/quorum_memory.h"

namespace holdfast::cluster {

inline constexpr std::uint64_t kModelQuotaBytes = 3200;

// What the configuration in a machine's folder says.
struct ModelFolder {
  Machine self;
  Machines configured;  // It must include `self`.
  std::string region = {};
  // The folder was copied to a wrong machine, so the address of `self` does not lead to it.
  bool is_misplaced = false;
};

struct ModelDisk {
  std::optional<Membership> membership = {};
  std::uint64_t member_id = 0;  // The member whose data it has.
  bool has_node_data = false;
  std::uint64_t snapshot = 0;  // The index of the node's snapshot.
  std::uint64_t last_token = 0;
  bool is_damaged = false;  // The node cannot start.
  std::string overlooked_voter = {};
};

// Everything that ends with the supervisor's process.
struct ModelSupervisor {
  std::string instance;
  Report report;
  bool member_runs = false;
  bool node_runs = false;
  bool node_is_ready = false;
  bool own_member_serves = false;
  bool is_clone = false;
  Machines node_machines;  // The list with which the node was started.
  RecentCallers callers;
  QuorumMemory quorums;
  Maintenance maintenance{{kModelQuotaBytes, Seconds(1), false}};
};

// It outlasts a restart, because a permit that was sent before one can also arrive after it.
struct ModelPermit {
  std::string volumes;
  BootTime granted_at{};
  std::uint64_t id = 0;
};

struct ModelHost {
  ModelFolder folder;
  ModelDisk disk = {};
  bool is_up = false;
  ModelSupervisor supervisor = {};
  std::optional<ModelPermit> permit = {};
  std::uint64_t founding_permit = 0;  // The ID of the permit with which it last began to found.
  bool is_fragmented = false;
};
using ModelHosts = std::deque<ModelHost>;

struct ModelFindings {
  std::string violation;              // The first rule that was broken, or an empty string.
  std::map<std::string, int> events;  // How often each kind of step was taken.

  void Require(bool holds, const char* rule) {
    if (!holds && violation.empty()) {
      violation = rule;
    }
  }
};

}  // namespace holdfast::cluster
