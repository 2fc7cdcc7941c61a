// From a data directory to a state: the newest snapshot that loads, and the log after it.
#pragma once

#include <future>
#include <memory>
#include <optional>
#include <string>

#include "common/storage/file_system.h"
#include "holdfast/result.h"
#include "service/core/machine.h"
#include "service/journal/file_journal.h"
#include "service/journal/snapshot_store.h"

namespace holdfast::engine {

struct LoadOptions {
  core::BlockSharer sharer = {};
  // With std::launch::async, other threads read and check the files while this one builds the
  // state. The default takes the same steps on the calling thread, as a simulation needs.
  std::launch launch = std::launch::deferred;
};

struct LoadedState {
  std::unique_ptr<core::Machine> machine;
  journal::SnapshotHeader header;
};

// Decodes a snapshot while it is read. Index 0 stands for the empty state at the start of a log.
// The errors are those of SnapshotStore::Load and Machine::Load.
Result<LoadedState> LoadState(journal::SnapshotStore& store, std::uint64_t index,
                              const LoadOptions& load = {});

struct Recovered {
  std::unique_ptr<core::Machine> machine;
  std::unique_ptr<journal::FileJournal> journal;
  journal::SnapshotHeader snapshot;  // all zero: from the beginning of the log
};

// Opens the journal (see FileJournal::Open for its errors) and replays it. A snapshot that does not
// load is passed over with a warning as long as the log reaches back to an older one. kUnsupported:
// written by a newer build.
Result<Recovered> Recover(storage::FileSystem& files, const std::string& directory,
                          const journal::FileJournalOptions& options, const LoadOptions& load = {});

// Turns log entries into batches. An incomplete run of fragments is void when another batch begins
// after it.
class BatchAssembler {
 public:
  // Takes the next entry, and returns the batch that it completes, if any. The error is kCorrupt or
  // kUnsupported if that batch does not decode.
  Result<std::optional<core::Batch>> Add(const journal::Entry& entry);

 private:
  std::string bytes_;
  std::uint32_t next_fragment_ = 0;
};

// Feeds log entries to a machine, in order, and applies whole batches.
class Replayer {
 public:
  explicit Replayer(core::Machine& machine) : machine_(machine) {}
  // kCorrupt or kUnsupported if a batch does not decode; nothing is applied then.
  Status Feed(const journal::Entry& entry);
  // Whether the last Feed completed and applied a batch; then the others are about it.
  bool completed() const { return completed_; }
  const core::Batch& last_batch() const { return batch_; }
  const core::Applied& last_applied() const { return applied_; }
  // For a watch hub to take.
  std::vector<core::Event>& events() { return applied_.events; }

 private:
  core::Machine& machine_;
  BatchAssembler assembler_;
  bool completed_ = false;
  core::Batch batch_;
  core::Applied applied_;
};

}  // namespace holdfast::engine
