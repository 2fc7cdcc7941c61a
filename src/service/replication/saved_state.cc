#include "service/replication/saved_state.h"

#include <utility>
#include <variant>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "service/engine/recovery.h"
#include "service/journal/identity.h"
#include "service/journal/layout.h"
#include "service/replication/etcd_append.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

constexpr int kReadAttempts =
    5;  // a node may make a snapshot, and the leader trim the log, meanwhile

// Passes on the entries that etcd has after `start`, as long as they continue its chain. It stops
// at `revision`, because a busy leader can append faster than this reads.
Status WalkSlots(const EtcdCall& call, const etcd::Layout& layout, const journal::ChainEnd& start,
                 etcd::Revision revision, const journal::EntrySink& sink) {
  etcd::Follower follower(layout, start);
  journal::Entry entry;
  for (bool more = true; more;) {
    const Result<std::vector<etcd::KeyValue>> slots =
        ListSlots(call, layout, follower.last().index + 1);
    if (!slots.ok()) {
      return slots.error();
    }
    for (const etcd::KeyValue& slot : *slots) {
      const etcd::Follower::Verdict verdict = follower.Take(slot, entry);
      if (verdict == etcd::Follower::Verdict::kBroken) {
        return follower.error();
      }
      if (verdict == etcd::Follower::Verdict::kGap) {
        return NotFoundError(
            fmt::format("the log in etcd begins with {}, and this node's newest snapshot ends with "
                        "entry {}: take the backup on a node with a newer snapshot",
                        slot.key, start.last.index));
      }
      if (slot.mod_revision > revision) {
        return {};
      }
      if (const Status taken = sink(entry); !taken.ok()) {
        return taken;
      }
    }
    more = std::ssize(*slots) == kSlotsPerList;
  }
  return {};
}

struct LogInEtcd {
  Id128 id{};
  etcd::Revision revision = 0;  // Everything that was acknowledged so far is at or below it.
};

Result<LogInEtcd> FindLog(const EtcdCall& call, const etcd::Layout& layout) {
  etcd::Txn txn;
  txn.then = {etcd::Get{layout.Cluster(), {}}};
  const etcd::Answer answer = call(txn);
  if (const auto* failure = std::get_if<etcd::Failure>(&answer); failure != nullptr) {
    return failure->error;
  }
  const auto& result = std::get<etcd::TxnResult>(answer);
  const etcd::KeyValue* pair = etcd::FirstOf(result, 0);
  if (pair == nullptr) {
    return NotFoundError("there is no log in etcd under that prefix");
  }
  const Result<etcd::ClusterRecord> record = etcd::DecodeRecord<etcd::ClusterRecord>(*pair);
  if (!record.ok()) {
    return record.error();
  }
  return LogInEtcd{record->log_id, result.revision};
}

}  // namespace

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
  const etcd::Layout layout(prefix);
  const Result<LogInEtcd> found = FindLog(call, layout);
  if (!found.ok()) {
    return found.error();
  }
  for (int tried = 1;; ++tried) {
    const auto snapshot = journal::SnapshotStore(files, directory).LoadNewest();
    if (!snapshot.ok()) {
      return snapshot.error();
    }
    const journal::SnapshotHeader& header = snapshot->header;
    const journal::ChainEnd start{{header.index, header.epoch, header.entry_hash}, header.time};
    auto written = journal::BackupLog(
        files, output, found->id, *snapshot, [&](const journal::EntrySink& sink) {
          return WalkSlots(call, layout, start, found->revision, sink);
        });
    if (written.ok() || written.error().code != ErrorCode::kNotFound || tried == kReadAttempts) {
      return written;
    }
  }
}

}  // namespace holdfast::engine
