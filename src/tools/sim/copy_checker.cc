#include "tools/sim/copy_checker.h"

#include <algorithm>
#include <utility>
#include <vector>

#include <fmt/core.h>

#include "service/journal/snapshot_store.h"
#include "service/replication/log_replay.h"
#include "tools/sim/node.h"

namespace holdfast::sim {
namespace {

constexpr Duration kRepairedWithin = Seconds(60);

journal::Snapshot DurableSnapshot(const storage::SimulatedFileSystem& disk) {
  storage::SimulatedFileSystem left(disk);
  left.CrashPower(0, [](const storage::Unsynced& /*write*/) { return storage::Fate::kDropped; });
  return journal::SnapshotStore(left, kDataDirectory).LoadNewest().value();
}

}  // namespace

std::uint64_t DurableSnapshotIndex(const storage::SimulatedFileSystem& disk) {
  return DurableSnapshot(disk).header.index;
}

bool RebuildsState(Cluster& cluster, int node) {
  const auto [start, payload] = DurableSnapshot(cluster.disk(node));
  const Result<std::unique_ptr<core::Machine>> state =
      start.index == 0 ? std::make_unique<core::Machine>() : core::Machine::Load(payload);
  const auto read = [&](const etcd::Txn& txn) { return etcd::Answer(cluster.store().Run(txn)); };
  return state.ok() &&
         engine::ReplayLog(read, etcd::Layout(cluster.options.prefix), **state,
                           {{start.index, start.epoch, start.entry_hash}, start.time},
                           cluster.applied())
             .ok() &&
         cluster.IsNewestState(**state);
}

void CheckCopies(Cluster& cluster) {
  const BootTime deadline = cluster.now() + kRepairedWithin;
  for (int node = 0; node < cluster.size(); ++node) {
    while (!RebuildsState(cluster, node)) {
      if (cluster.now() >= deadline || !cluster.violation().empty()) {
        cluster.Violated(fmt::format("I15: the disk of node{} does not rebuild the state", node));
        return;
      }
      cluster.RunFor(Seconds(2));
    }
  }
  std::vector<std::pair<std::uint64_t, int>> by_age;
  for (int node = 0; node < cluster.size(); ++node) {
    cluster.CutPower(node);
    by_age.emplace_back(DurableSnapshotIndex(cluster.disk(node)), node);
  }
  std::ranges::sort(by_age);
  for (std::size_t i = 0; i < by_age.size(); ++i) {
    cluster.Start(by_age[i].second);
    if (i == by_age.size() / 2 &&
        !cluster.RunUntil([&] { return cluster.Serves(); }, kRepairedWithin)) {
      cluster.Violated("I15: a majority of the machines does not serve after a power cut");
    }
  }
}

}  // namespace holdfast::sim
