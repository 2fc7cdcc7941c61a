// What `holdfast recover --etcd` does: begins a new log in etcd when the old one cannot go on,
// because every node has lost its disk, or etcd was restored or replaced. It leads only for the
// batches which say that state was lost: tokens go on above the floor, and nothing is granted until
// old promises are over. Semantics: docs/internals/protocols/replication.md.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "common/base/clock.h"
#include "common/base/id.h"
#include "common/base/time.h"
#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/core/recovery/decision.h"
#include "service/engine/snapshots.h"
#include "service/replication/etcd_wire.h"
#include "service/replication/log_replay.h"
#include "service/replication/saved_state.h"

namespace holdfast::engine {

struct ClusterRecoveryOptions {
  std::string prefix = "/holdfast";
  // A node's data directory, whose newest snapshot is the state to begin with; empty: the log in
  // etcd, if it is there from its beginning, else nothing.
  std::string directory;
  std::uint64_t token_floor = 0;     // `--token-floor`, or 0.
  std::uint64_t reported_token = 0;  // The highest that this machine or its peers have seen.
  // This etcd is a copy of one member, so its floor record may be older than that of the others.
  bool is_one_member = false;
  // Only in a region: returns the highest ceiling of the tier and the other regions.
  std::function<Result<core::Token>(const core::Topology& known)> find_ceiling;
  // What other backups know, and the ID of one of their logs. They are ignored if the log that is
  // recovered belongs to another service.
  std::vector<core::StateFacts> backups;
  Id128 log_of_backups{};
  bool accept_other_log = false;  // `source` may replace the log of another service.
  bool is_dry_run = false;        // It needs a `source`, and changes nothing.
  // To begin the log with, instead of what etcd and the directory have; then the directory must be
  // new. Null: none. Is moved from.
  SavedState* source = nullptr;
  // The last thing before the log begins, with a name for where; an error ends it there.
  std::function<Status(const std::string& target)> before_begin;
  // As etcd says now (EndpointHealth); nothing: it did not say.
  std::optional<std::int64_t> spare_entries;
  // The directory is taken although entries between its snapshot and the log are gone from etcd:
  // what they did is lost. Another node's directory may have it.
  bool accept_damage = false;
  // How long nothing is granted: at least the longest ttl and lock-delay of the lost state; zero:
  // that of the state that is left.
  Duration block{};
  bool block_for_policy = false;  // See core::RecoverySettings.
  // Must cut runs of records as the nodes do, because a transfer may resume from any of them.
  SnapshotOptions snapshot;
};

struct ClusterRecoveryReport {
  Id128 log_id{};
  std::uint64_t epoch = 0;
  std::uint64_t state_index = 0;      // what is kept: the state after this entry; 0: nothing
  std::uint64_t entries_dropped = 0;  // that do not continue it
  bool is_cut_short = false;          // See LogReplay.
  std::uint64_t token_floor = 0;
  Duration block{};                                // the longest of any namespace
  std::optional<core::RecoveryDecision> decision;  // It is absent if no state was lost.
};

// Fails unless `options.source` may take the place of the log `present`, which is zero if there is
// none. `where` names that log in the message.
Status CheckSameService(const ClusterRecoveryOptions& options, const Id128& present,
                        const std::string& where);

// Returns the decision that a restore of `options.source` would make, without a look at etcd.
Result<ClusterRecoveryReport> PreviewRestore(const ClusterRecoveryOptions& options);

using Pause = std::function<void(Duration)>;

// No node may run: kBusy if one is seen to, in about three seconds. kInvalidArgument names an
// option that is needed because etcd cannot know it. May be run again if it did not finish.
Result<ClusterRecoveryReport> RecoverCluster(storage::FileSystem& files, Clock& clock,
                                             const EtcdCall& call, const Pause& pause,
                                             const ClusterRecoveryOptions& options);

}  // namespace holdfast::engine
