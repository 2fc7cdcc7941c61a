// When a snapshot is due, and how a state becomes one. Single servers and nodes share this.
#pragma once

#include <cstdint>
#include <functional>

#include "holdfast/result.h"
#include "service/core/saver.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

// Returns after how many bytes of log the next snapshot is due, which is at most `limit`. That is
// half of what the last one had outside of its extents, plus a sixty-fourth of its extents, which
// it only has to look at, but at least 8 MiB and a thirty-second of `limit`.
std::uint64_t IncrementalSnapshotInterval(std::uint64_t limit, const journal::SnapshotHeader& last);

struct SnapshotOptions {
  int extent_copies = 1;  // See journal::SnapshotFormat.
  std::uint32_t records_per_extent = core::Saver::Extents{}.records;
  // It is called after about every megabyte that was written or checked, and may pause. If it
  // returns false, the snapshot is given up with kUnavailable.
  std::function<bool()> should_continue = {};
};

// Writes the snapshot durably, in the newest format that the state's feature level allows. Returns
// its header with the sizes filled in.
Result<journal::SnapshotHeader> WriteSnapshot(journal::SnapshotStore& store,
                                              const journal::SnapshotHeader& header,
                                              const core::StateImage& state,
                                              const SnapshotOptions& options = {});

}  // namespace holdfast::engine
