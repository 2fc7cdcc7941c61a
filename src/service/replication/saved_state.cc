#include "service/replication/saved_state.h"

#include <utility>
#include <variant>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/engine/recovery.h"
#include "service/journal/identity.h"
#include "service/journal/layout.h"
#include "service/journal/log_walk.h"
#include "service/replication/etcd_append.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

// Reads the log as it was at one revision of etcd, so that trimming it meanwhile does no harm.
class PinnedLog {
 public:
  PinnedLog(const EtcdCall& call, const std::string& prefix, const journal::BackupPacer& pace)
      : call_(call), layout_(prefix), pace_(pace) {}

  // Chooses a revision that has everything acknowledged so far, and returns the ID of the log.
  Result<Id128> Pin() {
    HF_ASSIGN_OR_RETURN(const etcd::TxnResult result, Read({layout_.Cluster(), {}}));
    const etcd::KeyValue* pair = etcd::FirstOf(result, 1);
    if (pair == nullptr) {
      return NotFoundError("there is no log in etcd under that prefix");
    }
    HF_ASSIGN_OR_RETURN(const auto record, etcd::DecodeRecord<etcd::ClusterRecord>(*pair));
    read_revision_ = end_revision_ = result.revision;
    return record.log_id;
  }

  // Passes on the entries that continue the snapshot. Call it after Pin.
  Status Walk(const journal::SnapshotHeader& snapshot, const journal::EntrySink& sink) {
    etcd::Follower follower(layout_, journal::ChainEndOf(snapshot));
    journal::Entry entry;
    // etcd visits every key of a range despite a limit, so only the last range is open-ended.
    for (bool near_end = false;;) {
      const std::uint64_t next = follower.last().index + 1;
      const std::string end =
          near_end ? etcd::PrefixEnd(layout_.Slots()) : layout_.Slot(next + kSlotsPerList);
      HF_ASSIGN_OR_RETURN(const auto listed, Read({layout_.Slot(next), end, kSlotsPerList}));
      if (near_end && listed.gets[1].empty()) {
        return CheckNotTrimmed(listed, next);
      }
      for (const etcd::KeyValue& slot : listed.gets[1]) {
        const etcd::Follower::Verdict verdict = follower.Take(slot, entry);
        if (verdict == etcd::Follower::Verdict::kBroken) {
          return follower.error();
        }
        if (verdict == etcd::Follower::Verdict::kGap) {
          return MissingEntryError(follower.last().index + 1);
        }
        if (slot.mod_revision > end_revision_) {
          return {};
        }
        HF_RETURN_IF_ERROR(sink(entry));
      }
      near_end = std::ssize(listed.gets[1]) < kSlotsPerList;
    }
  }

 private:
  static Error MissingEntryError(std::uint64_t index) {
    return NotFoundError(
        fmt::format("entry {} is neither in etcd nor in this node's newest snapshot: take the "
                    "backup on a node with a newer snapshot",
                    index));
  }

  // An empty list means either that the log ends, or that all of it was trimmed.
  static Status CheckNotTrimmed(const etcd::TxnResult& result, std::uint64_t index) {
    etcd::TrimRecord trim;
    if (const etcd::KeyValue* pair = etcd::FirstOf(result, 0); pair != nullptr) {
      HF_ASSIGN_OR_RETURN(trim, etcd::DecodeRecord<etcd::TrimRecord>(*pair));
    }
    return trim.first_index > index ? MissingEntryError(index) : Status();
  }

  // Reads the trim record and then `get`, so that the client can tell if a member lacks an entry.
  // A failed read is repeated, because the client then uses another member of etcd.
  Result<etcd::TxnResult> Read(etcd::Get get) {
    constexpr int kAttemptsMax = 4;
    for (int attempts = 1;; ++attempts) {
      HF_RETURN_IF_ERROR(pace_());
      get.revision = read_revision_;
      const etcd::Get trim{layout_.Trim(), {}, 0, false, read_revision_};
      etcd::Answer answer = call_({.guards = {}, .then = {trim, get}, .otherwise = {}});
      const auto* failure = std::get_if<etcd::Failure>(&answer);
      if (failure == nullptr) {
        return std::move(std::get<etcd::TxnResult>(answer));
      }
      if (attempts == kAttemptsMax) {
        return failure->error;
      }
      if (failure->certainty == etcd::Certainty::kCompacted) {
        read_revision_ = 0;  // The newest revision has the same entries, unless they are trimmed.
      }
    }
  }

  const EtcdCall& call_;
  const etcd::Layout layout_;
  const journal::BackupPacer& pace_;
  etcd::Revision read_revision_ = 0;
  etcd::Revision end_revision_ = 0;  // A busy leader can append faster than this reads.
};

Status CheckSameLog(storage::FileSystem& files, const std::string& directory, const Id128& log_id) {
  // A damaged file must not prevent a backup, whose entries still have to continue the hash chain.
  const Id128 own = ReadLogIdOfNode(files, directory);
  if (IsZero(own) || own == log_id) {
    return {};
  }
  return InvalidArgument("DIR", "the directory of a node of this cluster",
                         fmt::format("{} belongs to the log {}, but etcd has the log {}", directory,
                                     ToHex(own), ToHex(log_id)));
}

}  // namespace

Id128 ReadLogIdOfNode(storage::FileSystem& files, const std::string& directory) {
  const auto file = files.Open(journal::PathIn(directory, journal::kLogIdName), true);
  const Result<std::string> text = file.ok() ? (*file)->ReadAt(0, 64) : file.error();
  return text.ok() ? ParseId(*text).value_or(Id128{}) : Id128{};
}

Result<SavedState> StateOfBackup(storage::FileSystem& files, const std::string& backup) {
  SavedState state;
  std::string payload;
  std::unique_ptr<Replayer> replayer;
  const auto begin = [&]() -> Status {
    if (payload.empty()) {
      state.machine = std::make_unique<core::Machine>();
    } else {
      Result<std::unique_ptr<core::Machine>> machine = core::Machine::Load(payload);
      if (!machine.ok()) {
        return machine.error();
      }
      state.machine = std::move(*machine);
    }
    replayer = std::make_unique<Replayer>(*state.machine);
    return {};
  };
  // The end of the last whole batch. The backup of a cluster can end between two fragments of one.
  journal::ChainEnd behind;
  const auto read = journal::VisitBackup(
      files, backup,
      [&](std::string_view piece) {
        payload += piece;
        return Status();
      },
      [&](const journal::Entry& entry) {
        if (const Status begun = replayer == nullptr ? begin() : Status(); !begun.ok()) {
          return begun;
        }
        Status fed = replayer->Feed(entry);
        if (replayer->completed()) {
          journal::Advance(behind, entry);
        }
        return fed;
      });
  if (!read.ok()) {
    return read.error();
  }
  if (replayer == nullptr) {
    if (const Status begun = begin(); !begun.ok()) {
      return begun.error();
    }
  }
  state.log_id = read->log_id;
  state.backup = *read;
  const journal::SnapshotHeader& header = read->snapshot;
  state.end = behind.last.index > 0
                  ? behind
                  : journal::ChainEnd{{header.index, header.epoch, header.entry_hash}, header.time};
  return state;
}

Result<SavedState> StateOfServer(storage::FileSystem& files, const std::string& directory) {
  if (!files.Exists(journal::PathIn(directory, journal::kIdentityName))) {
    return NotFoundError(directory + " is not the data directory of a server");
  }
  journal::FileJournalOptions options;
  options.goes_on_moving = true;
  Result<Recovered> recovered = Recover(files, directory, options);
  if (!recovered.ok()) {
    return recovered.error();
  }
  SavedState state;
  state.end = {recovered->journal->Last(), recovered->machine->now()};
  state.current = !recovered->journal->Recovered();
  state.machine = std::move(recovered->machine);
  state.journal = std::move(recovered->journal);
  const auto identity = journal::LoadIdentity(files, directory);
  if (!identity.ok()) {
    return identity.error();
  }
  state.log_id = identity->log_id;
  state.moving_to = identity->moving_to;
  return state;
}

namespace {

Status SetState(storage::FileSystem& files, const std::string& directory,
                journal::DirectoryState state, const std::string& target) {
  Result<journal::DirectoryIdentity> identity = journal::LoadIdentity(files, directory);
  if (!identity.ok()) {
    return identity.error();
  }
  identity->state = state;
  identity->moving_to = target;
  return journal::StoreIdentity(files, directory, *identity);
}

}  // namespace

Status CloseServerDirectory(storage::FileSystem& files, const std::string& directory,
                            const std::string& target) {
  return SetState(files, directory, journal::DirectoryState::kMoving, target);
}

Status LeaveServerDirectory(storage::FileSystem& files, const std::string& directory) {
  return SetState(files, directory, journal::DirectoryState::kMoved, {});
}

Result<journal::BackupSummary> BackupCluster(storage::FileSystem& files, const std::string& prefix,
                                             const std::string& directory, const EtcdCall& call,
                                             const std::string& output) {
  return journal::CreateBackupFile(
      files, output, std::bind_front(WriteClusterBackup, std::ref(files), prefix, directory, call));
}

Result<journal::BackupSummary> WriteClusterBackup(storage::FileSystem& files,
                                                  const std::string& prefix,
                                                  const std::string& directory,
                                                  const EtcdCall& call, storage::File& file,
                                                  const journal::BackupPacer& pace) {
  // The log is pinned before the snapshot is chosen, so no trim can get between the two.
  PinnedLog log(call, prefix, pace);
  HF_ASSIGN_OR_RETURN(const Id128 log_id, log.Pin());
  HF_RETURN_IF_ERROR(CheckSameLog(files, directory, log_id));
  return journal::WriteBackupOfLog(journal::SnapshotStore(files, directory), log_id,
                                   std::bind_front(&PinnedLog::Walk, &log), file, pace);
}

}  // namespace holdfast::engine
