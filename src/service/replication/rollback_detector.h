// Notices that the log in etcd has gone back, because etcd was restored from a backup or from older
// files. It compares the log with what this node has seen itself, also before a restart, and etcd
// with what etcd reported at the last takeover. A rollback that neither comparison shows cannot be
// detected (docs/reference/faults.md, "When the log goes back").
//
// Every error that it returns means that no node may continue the log. It does no I/O.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "holdfast/result.h"
#include "service/journal/snapshot_store.h"
#include "service/replication/etcd_layout.h"
#include "service/replication/log_memory.h"

namespace holdfast::engine {

class RollbackDetector {
 public:
  // `memory` is from the node's disk, and `start` is the snapshot that the node starts from. An
  // operator has confirmed that etcd was not restored if its log ends with `confirmed_entry`.
  RollbackDetector(const LogMemory& memory, const journal::SnapshotHeader& start,
                   std::uint64_t confirmed_entry);

  // Call this first on each join, with the revision of a read that went through etcd's log.
  Status CheckRevision(const Id128& log_id, journal::etcd::Revision revision);
  // Call this for each entry that the node reads.
  Status CheckEntry(const journal::Position& entry, Timestamp time);
  // Call this when the node has read to the end of the log.
  Status CheckEnd(std::uint64_t last_index, std::uint64_t last_token) const;

  // Call this before etcd is asked for its status. A later epoch record may demand more than an
  // earlier status shows.
  void BeginComparison(const journal::etcd::EpochRecord& epoch, journal::etcd::Revision revision);
  // Takes that status. `epoch` is the current record.
  Status Compare(const std::vector<journal::etcd::EndpointHealth>& endpoints,
                 const journal::etcd::EpochRecord& epoch);
  bool has_begun_comparing() const { return revision_wanted_ != 0; }
  // Whether a comparison has run, or has turned out to be impossible.
  bool has_compared() const { return has_compared_; }

  // A running leader has been through the same checks.
  void OnLeaderHeard() { trusts_log_ = true; }
  // A comparison that could not run has not passed. This looks for another reason to continue a log
  // that ends with this entry.
  void OnEndOfLog(std::uint64_t last_index, Timestamp time,
                  const journal::etcd::EpochRecord& epoch);

  bool MayTakeOver() const { return has_compared_ && trusts_log_; }
  bool NeedsConfirmation() const { return has_compared_ && !trusts_log_; }
  // Returns the number for the epoch record that replaces `previous`. Requires MayTakeOver.
  std::int64_t SpareEntriesAfter(const journal::etcd::EpochRecord& previous) const;

  // Takes what the node has seen committed. Returns true if memory() must be written to the disk.
  bool Record(const LogMemory& seen);
  const LogMemory& memory() const { return memory_; }

 private:
  LogMemory memory_;
  const std::uint64_t confirmed_entry_;
  // The time of the last entry that this node had seen before it started.
  std::optional<Timestamp> remembered_time_;
  journal::etcd::Revision revision_wanted_ = 0;
  std::int64_t spare_wanted_ = journal::etcd::kNoSpareEntries;
  std::optional<std::int64_t> spare_entries_;  // The lowest value that etcd has reported.
  int tries_ = 0;
  bool has_compared_ = false;
  bool trusts_log_ = false;
};

}  // namespace holdfast::engine
