// Does the slow work on a node's snapshots: it saves, rebuilds, copies and fetches them. It paces
// its writes, because an etcd member may share the disk.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/node_directory.h"
#include "service/replication/ports.h"
#include "service/replication/snapshot_transfer.h"
#include "service/replication/task_thread.h"

namespace holdfast::engine {

// Every method blocks, and must run on `thread`. A snapshot that it returns is durable.
class SnapshotWorker {
 public:
  using Saved = Result<journal::SnapshotHeader>;

  SnapshotWorker(TaskThread& thread, Clock& clock, NodeDirectory& directory, const Ports& ports,
                 std::string prefix)
      : thread_(thread),
        clock_(clock),
        directory_(directory),
        ports_(ports),
        layout_(std::move(prefix)) {}

  Saved Save(const journal::SnapshotHeader& header, const core::StateImage& state,
             int extent_copies);
  // Builds the state from the last snapshot and the log, so that a leader need not pause to capture
  // its own. The result must have the leader's `trace`.
  Saved SaveFromLog(const journal::SnapshotHeader& header, std::uint64_t trace, int extent_copies);
  Saved Copy(const SnapshotSource& source);
  // Gets, saves and loads a snapshot of at least `index` from any of the peers. A transfer that was
  // interrupted continues in the next call.
  std::optional<NodeDirectory::State> Fetch(std::uint64_t index,
                                            const std::vector<std::string>& addresses);

 private:
  Result<NodeDirectory::State> FetchFrom(const std::string& address, std::uint64_t index);
  // Returns what to call after each megabyte.
  std::function<bool()> CreatePacer();

  TaskThread& thread_;
  Clock& clock_;
  NodeDirectory& directory_;
  const Ports& ports_;
  const journal::etcd::Layout layout_;
  SnapshotReceiver receiver_;
  std::map<std::pair<std::string, ErrorCode>, BootTime> warn_again_at_;  // By peer and error.
};

}  // namespace holdfast::engine
