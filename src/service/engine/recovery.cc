#include "service/engine/recovery.h"

#include <algorithm>
#include <functional>
#include <utility>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "service/codec/batch_codec.h"
#include "service/core/limits.h"

namespace holdfast::engine {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;

// Returns about the next megabyte of the payload, and an empty string at its end.
Result<std::string> ReadPayload(journal::SnapshotReader& file, bool& at_end) {
  std::string bytes;
  bytes.reserve(2 * kReadBytes);
  while (!at_end && bytes.size() < kReadBytes) {
    const Result<std::string_view> piece = file.Next();
    if (!piece.ok()) {
      return piece.error();
    }
    at_end = piece->empty();
    bytes += *piece;
  }
  return bytes;
}

// Calls `on_supported` once the machine has accepted the snapshot's format and feature level. It
// has done so before it returns a state.
Result<LoadedState> Decode(journal::SnapshotReader& file, const LoadOptions& load,
                           std::function<void()> on_supported = {}) {
  bool at_end = false;
  const auto read_ahead = [&] {
    return std::async(load.launch, ReadPayload, std::ref(file), std::ref(at_end));
  };
  std::future<Result<std::string>> next = read_ahead();
  Result<std::string> piece = std::string();
  const ByteReader::Source source = [&] {
    // The format is at the beginning of the first piece, so the machine has read past it.
    if (on_supported && !piece->empty()) {
      std::exchange(on_supported, {})();
    }
    piece = next.get();
    if (!piece.ok() || piece->empty()) {
      return std::string_view();
    }
    next = read_ahead();
    return std::string_view(*piece);
  };
  // A machine is returned only if it has seen the end of the source, and so a complete file.
  ByteReader in(&source);
  Result<std::unique_ptr<core::Machine>> machine = core::Machine::Load(in, load.sharer);
  if (!piece.ok() || !machine.ok()) {
    return !piece.ok() ? piece.error() : machine.error();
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

// Applies the entries after the snapshot. The next ones are read meanwhile.
Status ReplayJournal(Recovered& recovered, std::launch launch) {
  const auto read_ahead = [&](std::uint64_t index) {
    return std::async(launch, &journal::FileJournal::Read, recovered.journal.get(), index,
                      kReadBytes);
  };
  Replayer replayer(*recovered.machine);
  for (auto next = read_ahead(recovered.snapshot.index + 1);;) {
    const Result<std::vector<journal::Entry>> entries = next.get();
    if (!entries.ok() || entries->empty()) {
      return entries.ok() ? Status() : entries.error();
    }
    next = read_ahead(entries->back().index + 1);
    for (const journal::Entry& entry : *entries) {
      if (Status fed = replayer.Feed(entry); !fed.ok()) {
        return fed.error().WithContext("entry " + std::to_string(entry.index));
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

Status Replayer::Feed(const journal::Entry& entry) {
  completed_ = false;
  if (entry.fragment == 0 && !Planted(Bug::kAppliesIncomplete)) {
    bytes_.clear();
    next_fragment_ = 0;
  }
  if (entry.fragment != next_fragment_) {
    return {};  // the rest of a run whose beginning is void
  }
  bytes_ += entry.payload;
  ++next_fragment_;
  if (next_fragment_ < entry.fragments) {
    return {};
  }
  Result<codec::DecodedBatch> decoded = codec::DecodeBatch(bytes_);
  if (!decoded.ok()) {
    return decoded.error();
  }
  decoded->batch.index = entry.index;
  if (decoded->batch.time < machine_.now() || decoded->batch.epoch < machine_.epoch() ||
      decoded->batch.time - machine_.now() > core::kTimeStepMax) {
    return Error{ErrorCode::kCorrupt, "a batch does not follow the previous batch", {}, {}};
  }
  batch_ = std::move(decoded->batch);
  machine_.Apply(batch_, applied_);
  completed_ = true;
  bytes_.clear();
  next_fragment_ = 0;
  return {};
}

}  // namespace holdfast::engine
