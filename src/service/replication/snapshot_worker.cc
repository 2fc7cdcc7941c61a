#include "service/replication/snapshot_worker.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/replication/log_replay.h"

namespace holdfast::engine {

namespace etcd = journal::etcd;

namespace {

// A fetch is tried twice a second, until a disk has room or a peer is there.
constexpr Duration kFetchWarningInterval = Seconds(60);
constexpr Duration kListTimeout = Seconds(2);
// The shortest pause allows 50 MB a second.
constexpr Duration kSavePauseMin = Millis(20);
constexpr Duration kSavePauseMax = Millis(500);

}  // namespace

// A snapshot of hundreds of megabytes, written as fast as the disk takes it, would hold up every
// append of an etcd member on the same disk for seconds. It gets a quarter of the disk's time.
std::function<bool()> SnapshotWorker::CreatePacer() {
  return [this, begun = clock_.Now()]() mutable {
    thread_.Pause(std::clamp<Duration>(3 * (clock_.Now() - begun), kSavePauseMin, kSavePauseMax));
    begun = clock_.Now();
    return true;
  };
}

SnapshotWorker::Saved SnapshotWorker::Save(const journal::SnapshotHeader& header,
                                           const core::StateImage& state, int extent_copies) {
  return directory_.Save(header, state,
                         {.extent_copies = extent_copies, .should_continue = CreatePacer()});
}

SnapshotWorker::Saved SnapshotWorker::SaveFromLog(const journal::SnapshotHeader& header,
                                                  std::uint64_t trace, int extent_copies) {
  HF_ASSIGN_OR_RETURN(NodeDirectory::State state, directory_.Load());
  const journal::SnapshotHeader& start = state.header;
  const auto list = [this](const etcd::Txn& txn) -> etcd::Answer {
    if (thread_.IsStopping()) {
      return etcd::Failure{etcd::Certainty::kUnknown, UnavailableError("this node is stopping")};
    }
    return ports_.etcd->Call(txn, kListTimeout);
  };
  HF_ASSIGN_OR_RETURN(
      const LogReplay replay,
      ReplayLog(list, layout_, *state.machine,
                {{start.index, start.epoch, start.entry_hash}, start.time}, header.index));
  if (replay.end.last.index != header.index) {
    return NotFoundError("the log no longer reaches back to the previous snapshot");
  }
  HF_CHECK(state.machine->trace() == trace,
           "the log gives another state than the leader has (I10)");
  const core::StateImage image = state.machine->Capture();
  state.machine.reset();
  return Save(header, image, extent_copies);
}

SnapshotWorker::Saved SnapshotWorker::Copy(const SnapshotSource& source) {
  return directory_.Copy(
      source, std::bind_front(&PeerPort::FetchSnapshot, ports_.peers.get(), source.address),
      CreatePacer());
}

std::optional<NodeDirectory::State> SnapshotWorker::Fetch(
    std::uint64_t index, const std::vector<std::string>& addresses) {
  for (const std::string& address : addresses) {
    if (thread_.IsStopping()) {
      break;
    }
    Result<NodeDirectory::State> state = FetchFrom(address, index);
    if (state.ok()) {
      warn_again_at_.clear();
      log::Info("snapshot received peer={} index={} bytes={}", address, state->header.index,
                state->header.payload_bytes);
      return std::move(*state);
    }
    BootTime& warn_at = warn_again_at_[{address, state.error().code}];
    if (clock_.Now() >= warn_at) {
      warn_at = clock_.Now() + kFetchWarningInterval;
      log::Warning("cannot fetch a snapshot peer={} error=\"{}\"", address, state.error().message);
    }
  }
  return std::nullopt;
}

Result<NodeDirectory::State> SnapshotWorker::FetchFrom(const std::string& address,
                                                       std::uint64_t index) {
  const Status fetched = ports_.peers->FetchSnapshot(
      address, receiver_.Wanted(index), std::bind_front(&SnapshotReceiver::Take, &receiver_));
  if (!receiver_.Complete(index)) {
    return fetched.ok() ? UnavailableError("the snapshot is incomplete") : fetched.error();
  }
  const journal::Snapshot snapshot = receiver_.Finish();
  HF_ASSIGN_OR_RETURN(std::unique_ptr<core::Machine> machine,
                      core::Machine::Load(snapshot.payload));
  const Saved saved = Save(snapshot.header, machine->Image(), 1);
  if (!saved.ok()) {
    return saved.error().WithContext("cannot save a peer's snapshot");
  }
  return NodeDirectory::State{std::move(machine), *saved};
}

}  // namespace holdfast::engine
