// Checks that incremental snapshots survive a crash at every step (I5). It works on copies of a
// disk and has dice of its own, so a run is the same with and without it.
#pragma once

#include <string>
#include <vector>

#include "common/storage/testing/simulated_file_system.h"
#include "service/core/saver.h"
#include "service/journal/snapshot_store.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// A run has few request records, so its extents are short.
inline constexpr std::uint32_t kRecordsPerExtent = 4;
inline constexpr std::size_t kSnapshotsKept = 2;

// Writes the snapshot as a newly started process would, once for each of its syncs, and cuts the
// power at that sync. Every snapshot that the disk then has must load, unless it was damaged
// before. Once the write has returned, the new one must be among them, with the bytes of `state`.
void CheckSnapshotCrashes(Site& site, const storage::SimulatedFileSystem& disk,
                          const std::string& directory, const journal::SnapshotHeader& header,
                          const core::StateImage& state, int extent_copies);

// Returns the paths of the extent files in a directory.
std::vector<std::string> ExtentPaths(storage::FileSystem& files, const std::string& directory);

}  // namespace holdfast::sim
