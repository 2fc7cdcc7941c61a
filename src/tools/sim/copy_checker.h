// Checks that every machine is a whole copy (I15). It looks at what a power cut would leave of each
// disk, and not at what the nodes say about their disks.
#pragma once

#include <cstdint>

#include "common/storage/testing/simulated_file_system.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

// Returns the index of the newest snapshot that is intact and synced, or 0.
std::uint64_t DurableSnapshotIndex(const storage::SimulatedFileSystem& disk);

// Whether the node's disk and the log give the cluster's state, without a peer.
bool RebuildsState(Cluster& cluster, int node);

// Call this when the faults have ended and all nodes run. Each disk must soon rebuild the state,
// even if it was damaged or lost. The power then fails, and the majority with the oldest snapshots
// must serve without the others. All nodes run again when it returns.
void CheckCopies(Cluster& cluster);

}  // namespace holdfast::sim
