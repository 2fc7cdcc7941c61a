#include "service/engine/recovery.h"

#include <algorithm>
#include <deque>
#include <functional>
#include <utility>
#include <vector>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/codec/batch_codec.h"
#include "service/core/limits.h"

namespace holdfast::engine {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;

// Returns about the next megabyte of the payload in pieces, and none at its end.
Result<std::deque<std::string>> ReadPayload(journal::SnapshotReader& file, bool& at_end) {
  std::deque<std::string> pieces;
  for (std::size_t bytes = 0; !at_end && bytes < kReadBytes;) {
    Result<std::string> piece = file.TakeNext();
    if (!piece.ok()) {
      return piece.error();
    }
    at_end = piece->empty();
    bytes += piece->size();
    if (!at_end) {
      pieces.push_back(std::move(*piece));
    }
  }
  return pieces;
}

// Calls `on_supported` once the machine has accepted the snapshot's format and feature level. It
// has done so before it returns a state.
Result<LoadedState> Decode(journal::SnapshotReader& file, const LoadOptions& load,
                           std::function<void()> on_supported = {}) {
  bool at_end = false;
  const auto read_ahead = [&] {
    return std::async(load.launch, ReadPayload, std::ref(file), std::ref(at_end));
  };
  auto next = read_ahead();
  Result<std::deque<std::string>> pieces = std::deque<std::string>();
  std::string piece;
  const ByteReader::Source source = [&] {
    // The format is at the beginning of the first piece, so the machine has read past it.
    if (on_supported && !piece.empty()) {
      std::exchange(on_supported, {})();
    }
    if (pieces->empty()) {
      pieces = next.get();
      if (!pieces.ok() || pieces->empty()) {
        return std::string_view();
      }
      next = read_ahead();
    }
    piece = std::move(pieces->front());
    pieces->pop_front();
    return std::string_view(piece);
  };
  // A machine is returned only if it has seen the end of the source, and so a complete file.
  ByteReader in(&source);
  Result<std::unique_ptr<core::Machine>> machine = core::Machine::Load(in, load.sharer);
  if (!pieces.ok() || !machine.ok()) {
    return !pieces.ok() ? pieces.error() : machine.error();
  }
  return LoadedState{std::move(*machine), file.header()};
}

using OpenedJournal = Result<std::unique_ptr<journal::FileJournal>>;
using OpenJournal = std::function<OpenedJournal(const journal::SnapshotHeader&)>;

Result<Recovered> Combine(LoadedState&& state, OpenedJournal&& journal) {
  if (!journal.ok()) {
    return journal.error();
  }
  return Recovered{std::move(state.machine), std::move(*journal), state.header};
}

// Loads the newest snapshot that is intact, or the empty state without any. The journal that must
// continue it is opened meanwhile. That rewrites its tail, so it waits until the snapshot is known
// not to come from a newer release.
Result<Recovered> LoadNewest(journal::SnapshotStore& store, const OpenJournal& open_journal,
                             const LoadOptions& load) {
  const Result<std::vector<std::uint64_t>> indexes = store.List();
  if (!indexes.ok()) {
    return indexes.error();
  }
  for (auto index = indexes->rbegin(); index != indexes->rend(); ++index) {
    Result<journal::SnapshotReader> file = store.Open(*index);
    std::future<OpenedJournal> journal;
    const journal::SnapshotHeader header = file.ok() ? file->header() : journal::SnapshotHeader{};
    const auto begin_opening = [&] { journal = std::async(load.launch, open_journal, header); };
    Result<LoadedState> state = file.ok() ? Decode(*file, load, begin_opening) : file.error();
    if (journal.valid()) {
      journal.wait();  // Without threads, this opens it even if the state is not used.
    }
    if (state.ok()) {
      return Combine(std::move(*state), journal.get());
    }
    if (state.error().code == ErrorCode::kUnsupported) {
      return state.error();
    }
    log::Error("skipped a snapshot that cannot be loaded index={} error=\"{}\"", *index,
               state.error().message);
  }
  return Combine(LoadState(store, 0, load).value(), open_journal({}));
}

Status ApplyNext(core::Machine& machine, const core::Batch& batch, core::Applied& applied) {
  if (batch.time < machine.now() || batch.epoch < machine.epoch() ||
      batch.time - machine.now() > core::kTimeStepMax) {
    return Error{ErrorCode::kCorrupt, "a batch does not follow the previous batch", {}, {}};
  }
  machine.Apply(batch, applied);
  return {};
}

Error AtEntry(const Error& error, std::uint64_t index) {
  return error.WithContext("entry " + std::to_string(index));
}

// Reads a journal's batches, in pieces.
class JournalBatches {
 public:
  JournalBatches(const journal::Journal& journal, std::uint64_t first_index)
      : journal_(journal), next_index_(first_index) {}

  // Returns the next batches, and none at the end.
  Result<std::vector<core::Batch>> Read() {
    // Decoded commands take several times the space of their entries.
    constexpr std::size_t kPieceBytes = kReadBytes / 4;
    std::vector<core::Batch> batches;
    while (batches.empty() && next_index_ <= journal_.Last().index) {
      const Result<std::vector<journal::Entry>> entries = journal_.Read(next_index_, kPieceBytes);
      if (!entries.ok()) {
        return entries.error();
      }
      for (const journal::Entry& entry : *entries) {
        Result<std::optional<core::Batch>> batch = assembler_.Add(entry);
        if (!batch.ok()) {
          return AtEntry(batch.error(), entry.index);
        }
        if (batch->has_value()) {
          batches.push_back(std::move(**batch));
        }
        next_index_ = entry.index + 1;
      }
    }
    return batches;
  }

 private:
  const journal::Journal& journal_;
  std::uint64_t next_index_;
  BatchAssembler assembler_;
};

// Applies the entries after the snapshot. The next ones are read and decoded meanwhile.
Status ReplayJournal(Recovered& recovered, std::launch launch) {
  JournalBatches source(*recovered.journal, recovered.snapshot.index + 1);
  const auto read_ahead = [&] { return std::async(launch, &JournalBatches::Read, &source); };
  core::Applied applied;
  for (auto next = read_ahead();;) {
    const Result<std::vector<core::Batch>> batches = next.get();
    if (!batches.ok() || batches->empty()) {
      return batches.ok() ? Status() : batches.error();
    }
    next = read_ahead();
    for (const core::Batch& batch : *batches) {
      if (Status done = ApplyNext(*recovered.machine, batch, applied); !done.ok()) {
        return AtEntry(done.error(), batch.index);
      }
    }
  }
}

}  // namespace

Result<LoadedState> LoadState(journal::SnapshotStore& store, std::uint64_t index,
                              const LoadOptions& load) {
  if (index == 0) {
    return LoadedState{std::make_unique<core::Machine>(1, load.sharer), {}};
  }
  Result<journal::SnapshotReader> file = store.Open(index);
  return file.ok() ? Decode(*file, load) : file.error();
}

Result<Recovered> Recover(storage::FileSystem& files, const std::string& directory,
                          const journal::FileJournalOptions& options, const LoadOptions& load) {
  journal::SnapshotStore store(files, directory);
  const OpenJournal open_journal = [&](const journal::SnapshotHeader& snapshot) {
    return journal::FileJournal::Open(files, directory, snapshot, options);
  };
  Result<Recovered> recovered = LoadNewest(store, open_journal, load);
  if (!recovered.ok()) {
    return recovered;
  }
  if (Status replayed = ReplayJournal(*recovered, load.launch); !replayed.ok()) {
    return replayed.error();
  }
  const core::Machine& machine = *recovered->machine;
  log::Info("recovered snapshot={} last_index={} state_time_ms={} token={}",
            recovered->snapshot.index, recovered->journal->Last().index,
            ToMillis(machine.now().time_since_epoch()), machine.last_token());
  return recovered;
}

Result<std::optional<core::Batch>> BatchAssembler::Add(const journal::Entry& entry) {
  if (entry.fragment == 0 && !Planted(Bug::kAppliesIncomplete)) {
    bytes_.clear();
    next_fragment_ = 0;
  }
  if (entry.fragment != next_fragment_) {
    return std::optional<core::Batch>();  // the rest of a run whose beginning is void
  }
  bytes_ += entry.payload;
  ++next_fragment_;
  if (next_fragment_ < entry.fragments) {
    return std::optional<core::Batch>();
  }
  Result<codec::DecodedBatch> decoded = codec::DecodeBatch(bytes_);
  if (!decoded.ok()) {
    return decoded.error();
  }
  bytes_.clear();
  next_fragment_ = 0;
  decoded->batch.index = entry.index;
  return std::optional(std::move(decoded->batch));
}

Status Replayer::Feed(const journal::Entry& entry) {
  completed_ = false;
  Result<std::optional<core::Batch>> batch = assembler_.Add(entry);
  if (!batch.ok() || !batch->has_value()) {
    return batch.ok() ? Status() : batch.error();
  }
  batch_ = std::move(**batch);
  Status done = ApplyNext(machine_, batch_, applied_);
  completed_ = done.ok();
  return done;
}

}  // namespace holdfast::engine
