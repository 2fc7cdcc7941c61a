// Decides when and how a node gets a new snapshot, so that its disk stays a whole copy (I15).
//
// Capturing the state pauses a node, so standbys do that, and the leader copies their files. The
// leader saves its own state only if it cannot get a copy. This class does no I/O.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "service/engine/status.h"
#include "service/journal/snapshot_store.h"
#include "service/replication/snapshot_transfer.h"

namespace holdfast::engine {

class SnapshotSchedule {
 public:
  // What the node is and has, between two batches.
  struct Situation {
    bool leads = false;
    std::uint32_t feature_level = 1;
    std::uint64_t first_index = 1;
    std::uint64_t last_index = 0;
  };
  struct Job {
    std::optional<SnapshotSource> source;  // Without one, the node saves its own state.
  };

  // `snapshot_bytes` is the most log between two snapshots of a standby.
  SnapshotSchedule(std::string node, std::uint64_t snapshot_bytes,
                   const journal::SnapshotHeader& start)
      : node_(std::move(node)), snapshot_bytes_(snapshot_bytes), last_(start) {}

  // The newest snapshot that is synced and not known to be damaged. Its index is 0 if there is
  // none.
  const journal::SnapshotHeader& last() const { return last_; }
  bool IsWholeCopy(std::uint64_t first_index) const { return last_.index + 1 >= first_index; }
  // The count returns to 0 after a day without damage.
  std::uint64_t DamagedSnapshots(BootTime now) const;

  void CountEntry(std::uint64_t bytes) { bytes_since_ += bytes; }
  // Takes the records of all nodes, in the order of their names.
  void OnRecords(std::vector<PeerState> nodes) { nodes_ = std::move(nodes); }
  // One job runs at a time, until End is called. `saved` is null if it has failed.
  std::optional<Job> BeginIfDue(const Situation& situation, BootTime now);
  void End(const journal::SnapshotHeader* saved, BootTime now);
  // The node was behind the log, and has replaced its state with this snapshot.
  void OnInstalled(const journal::SnapshotHeader& header);
  void OnDamaged(std::uint64_t index, BootTime now);

 private:
  std::optional<Job> PlanForLeader(const Situation& situation, bool is_urgent) const;
  std::uint64_t StandbyInterval(std::uint32_t feature_level) const;

  const std::string node_;
  const std::uint64_t snapshot_bytes_;
  journal::SnapshotHeader last_;
  std::vector<PeerState> nodes_;
  std::uint64_t bytes_since_ = 0;
  std::optional<Job> running_;
  bool has_saved_ = false;
  bool needs_repair_ = false;
  std::size_t failures_ = 0;  // Since the last job that succeeded.
  BootTime retry_at_{};
  std::uint64_t damaged_ = 0;
  BootTime damaged_at_{};
};

}  // namespace holdfast::engine
