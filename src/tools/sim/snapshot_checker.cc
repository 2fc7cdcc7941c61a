#include "tools/sim/snapshot_checker.h"

#include <algorithm>
#include <memory>
#include <set>

#include <fmt/core.h>

#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/engine/snapshots.h"
#include "service/journal/layout.h"
#include "tools/scheduler/dice.h"

namespace holdfast::sim {
namespace {

// Each check copies the disk many times, so only one in this many snapshots gets it.
constexpr std::uint32_t kCheckedOneIn = 6;

// A disk whose power is off lists nothing.
template <typename Item>
std::vector<Item> ValueOrEmpty(Result<std::vector<Item>> listed) {
  return listed.ok() ? std::move(*listed) : std::vector<Item>();
}

std::string PayloadOf(const core::StateImage& state) {
  std::string payload;
  const core::Saver::Sink sink = [&payload](std::string_view piece) { payload += piece; };
  core::Saver saver(sink, core::Saver::Extents{.records = kRecordsPerExtent});
  state.write(saver);
  return payload;
}

std::set<std::uint64_t> DamagedSnapshots(storage::FileSystem& files, const std::string& directory) {
  journal::SnapshotStore store(files, directory);
  std::set<std::uint64_t> damaged;
  for (const std::uint64_t index : ValueOrEmpty(store.List())) {
    if (!store.Load(index).ok()) {
      damaged.insert(index);
    }
  }
  return damaged;
}

using Disk = storage::SimulatedFileSystem;

// Returns the disk as it is after the complete write, or null if the check cannot go on.
std::unique_ptr<Disk> CrashAtEachSync(Site& site, Disk& before, const std::string& directory,
                                      const journal::SnapshotHeader& header,
                                      const core::StateImage& state, int extent_copies) {
  std::set<std::uint64_t> damaged = DamagedSnapshots(before, directory);
  // An interrupted copy may have replaced a lost extent, without making its name durable.
  Disk durable(before);
  durable.CrashPower(0, [](const storage::Unsynced& /*write*/) { return storage::Fate::kDropped; });
  damaged.merge(DamagedSnapshots(durable, directory));
  const auto listed = ValueOrEmpty(journal::SnapshotStore(before, directory).List());
  for (std::uint64_t step = 0;; ++step) {
    auto files = std::make_unique<Disk>(before);
    files->PowerOffAtSyncPoint(files->SyncPoints() + step);
    journal::SnapshotStore store(*files, directory);
    const Result<journal::SnapshotHeader> written =
        engine::WriteSnapshot(store, header, state, {extent_copies, kRecordsPerExtent});
    const bool is_finished = written.ok() && store.Retain(kSnapshotsKept).ok();
    if (!is_finished && !files->PowerIsOff()) {
      return nullptr;  // The run has injected another fault of the disk.
    }
    files->CrashPower(header.index + step, storage::FateOdds{});
    for (const std::uint64_t index : DamagedSnapshots(*files, directory)) {
      // A damaged snapshot that was removed earlier may come back.
      const bool is_known = index == header.index || std::ranges::count(listed, index) > 0;
      if (is_known && !damaged.contains(index)) {
        site.Violated(
            fmt::format("I5: snapshot {} does not load after a power cut at sync {} of {}", index,
                        step, header.index));
        return nullptr;
      }
    }
    if (is_finished) {
      const Result<journal::Snapshot> loaded = store.Load(header.index);
      if (!loaded.ok() || loaded->payload != PayloadOf(state)) {
        site.Violated(fmt::format("I5: snapshot {} is not what was written", header.index));
        return nullptr;
      }
      return files;
    }
  }
}

}  // namespace

void CheckSnapshotCrashes(Site& site, const storage::SimulatedFileSystem& disk,
                          const std::string& directory, const journal::SnapshotHeader& header,
                          const core::StateImage& state, int extent_copies) {
  if (disk.PowerIsOff() || !Dice(header.index).OneIn(kCheckedOneIn)) {
    return;
  }
  auto files = std::make_unique<Disk>(disk);
  files->SetBytesLeft(std::nullopt);
  files = CrashAtEachSync(site, *files, directory, header, state, extent_copies);
  if (files == nullptr || ExtentPaths(*files, directory).empty()) {
    return;
  }
  // A run is too short for its records to expire. Later snapshots without any records stand in for
  // that, and remove the extents.
  const core::Machine empty(state.feature_level);
  for (std::uint64_t later = 1; later <= kSnapshotsKept && files != nullptr; ++later) {
    files = CrashAtEachSync(site, *files, directory, {.index = header.index + later}, empty.Image(),
                            extent_copies);
  }
  site.Count("crash at each step of a snapshot with extents");
}

std::vector<std::string> ExtentPaths(storage::FileSystem& files, const std::string& directory) {
  std::vector<std::string> paths;
  for (const std::string& name : ValueOrEmpty(files.List(directory))) {
    if (name.ends_with(".hfx")) {
      paths.push_back(journal::PathIn(directory, name));
    }
  }
  return paths;
}

}  // namespace holdfast::sim
