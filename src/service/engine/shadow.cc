#include "service/engine/shadow.h"

#include <algorithm>

#include <pthread.h>

#include "common/base/check.h"
#include "common/base/log.h"
#include "common/base/priority.h"
#include "service/core/limits.h"
#include "service/engine/snapshots.h"
#include "service/journal/layout.h"

namespace holdfast::engine {
namespace {

constexpr std::size_t kReadBytes = std::size_t{1} << 20U;
// The shadow has no hurry: it looks for work this often, so that following costs few wake-ups.
constexpr auto kInterval = std::chrono::milliseconds(20);
constexpr std::uint64_t kYieldingLagMax = 256;  // entries
constexpr Duration kChoresAgain = Seconds(30);  // after a failure, such as for want of space

}  // namespace

Shadow::Shadow(storage::FileSystem& files, journal::FileJournal& journal, Clock& clock,
               const ShadowOptions& options, const journal::SnapshotHeader& start)
    : files_(files), journal_(journal), clock_(clock), options_(options), start_(start) {
  stats_.snapshot_index = start.index;
  stats_.index = start.index;
  committed_ = journal.Last().index;
  next_index_ = start.index + 1;
  thread_ = std::thread([this] {
    pthread_setname_np(pthread_self(), "shadow");
    LowerThreadPriority();  // A snapshot keeps a core busy for a while.
    Run();
  });
}

Shadow::~Shadow() {
  stopping_ = true;
  changed_.notify_all();
  thread_.join();
}

void Shadow::Advance(std::uint64_t index, std::uint64_t trace) {
  const std::lock_guard lock(mutex_);
  committed_ = index;
  traces_.emplace_back(index, trace);
  if (traces_.size() > kTracesMax) {
    traces_.pop_front();
  }
}

ShadowStats Shadow::Stats() const {
  const std::lock_guard lock(mutex_);
  return stats_;
}

void Shadow::Run() {
  // Its own copy from the disk: starting it does not stop the engine.
  Result<LoadedState> state = LoadState(store_, start_.index, {options_.sharer});
  HF_CHECK(state.ok(), "the snapshot that recovery loaded does not load again");
  machine_ = std::move(state->machine);
  replayer_ = std::make_unique<Replayer>(*machine_);
  // A process that died during a snapshot may have left extents that fill the disk.
  if (const Status removed = store_.RemoveUnusedExtents(); !removed.ok()) {
    log::Warning("cannot remove unused extents error=\"{}\"", removed.error().message);
  }
  while (WaitForWork()) {
    if (Status done = Follow(); !done.ok()) {
      HF_CHECK(stopping_, "the shadow cannot read what the engine wrote");
      return;
    }
    Scrub();
    if (IsSnapshotDue()) {
      if (Status done = Snapshot(); !done.ok() && !stopping_) {
        log::Error("snapshot failed error=\"{}\"", done.error().message);
        bytes_since_snapshot_ /= 2;  // try again after some more log
      }
    }
    if (clock_.Now() < chores_not_before_) {
      continue;
    }
    if (Status done = Chores(); !done.ok()) {
      log::Warning("maintenance of the data directory failed error=\"{}\"", done.error().message);
      chores_not_before_ = clock_.Now() + kChoresAgain;
    }
  }
}

bool Shadow::WaitForWork() {
  std::unique_lock lock(mutex_);
  changed_.wait_for(lock, kInterval, [this] { return stopping_.load(); });
  return !stopping_;
}

Status Shadow::Follow() {
  std::uint64_t target = 0;
  {
    const std::lock_guard lock(mutex_);
    target = committed_;
  }
  while (next_index_ <= target && !stopping_) {
    Result<std::vector<journal::Entry>> entries = journal_.Read(next_index_, kReadBytes);
    if (!entries.ok()) {
      return entries.error();
    }
    for (journal::Entry& entry : *entries) {
      if (entry.index > target) {
        break;
      }
      if (Status fed = replayer_->Feed(entry); !fed.ok()) {
        return fed;
      }
      Compare();
      bytes_since_snapshot_ += entry.payload.size();
      next_index_ = entry.index + 1;
      last_entry_ = std::move(entry);
      // Despite its low priority, this thread would finish its time slice while a front waits for
      // the core. It yields only when it has nearly caught up, so a busy machine cannot starve it.
      if (target - last_entry_.index < kYieldingLagMax) {
        std::this_thread::yield();
      }
    }
    const std::lock_guard lock(mutex_);
    stats_.index = next_index_ - 1;
  }
  return {};
}

void Shadow::Compare() {
  const std::lock_guard lock(mutex_);
  while (!traces_.empty() && traces_.front().first < machine_->index()) {
    traces_.pop_front();
  }
  if (!traces_.empty() && traces_.front().first == machine_->index()) {
    HF_CHECK(traces_.front().second == machine_->trace(),
             "the shadow copy has another state than the engine (I10)");
  }
}

void Shadow::Scrub() {
  if (const Status read = scrubber_.Step(last_snapshot_.index, clock_.Now()); !read.ok()) {
    log::Error("a snapshot is damaged and will be replaced; check the disk error=\"{}\"",
               read.error().message);
    store_.ForgetChecks();
    is_last_snapshot_damaged_ = true;
    bytes_since_snapshot_ = options_.snapshot_bytes;  // This makes the next one due.
    const std::lock_guard lock(mutex_);
    stats_.damage_reported_until = clock_.Wall() + journal::SnapshotScrubber::kDamageReportedFor;
  }
}

bool Shadow::IsSnapshotDue() const {
  return bytes_since_snapshot_ >=
         IncrementalSnapshotInterval(options_.snapshot_bytes, last_snapshot_);
}

Status Shadow::Snapshot() {
  if (machine_->index() != last_entry_.index) {
    return {};  // in the middle of a batch of several fragments: a moment later
  }
  const BootTime begun = clock_.Now();
  journal::SnapshotHeader header;
  header.index = last_entry_.index;
  header.epoch = last_entry_.epoch;
  header.entry_hash = journal::EntryHash(last_entry_);
  header.time = machine_->now();
  const Result<journal::SnapshotHeader> written =
      WriteSnapshot(store_, header, machine_->Image(),
                    {.extent_copies = journal::ExtentStore::kCopiesMax,
                     .should_continue = [this] { return !stopping_; }});
  if (!written.ok()) {
    return written.error();
  }
  // Otherwise the damaged snapshot would be kept as the spare one, instead of its predecessor.
  if (std::exchange(is_last_snapshot_damaged_, false) && last_snapshot_.index != header.index) {
    const std::string damaged =
        journal::PathIn(options_.directory, journal::SnapshotName(last_snapshot_.index));
    if (const Status removed = files_.Remove(damaged); !removed.ok()) {
      log::Warning("cannot remove a damaged snapshot error=\"{}\"", removed.error().message);
    }
  }
  bytes_since_snapshot_ = 0;
  last_snapshot_ = *written;
  {
    const std::lock_guard lock(mutex_);
    stats_.snapshot_index = header.index;
    stats_.snapshot_at = clock_.Wall();
    ++stats_.snapshots;
  }
  log::Info("snapshot written index={} bytes={} took_ms={}", header.index, written->payload_bytes,
            ToMillis(clock_.Now() - begun));
  if (Status retained = store_.Retain(options_.snapshots_kept); !retained.ok()) {
    return retained;
  }
  Result<std::vector<std::uint64_t>> kept = store_.List();
  if (!kept.ok()) {
    return kept.error();
  }
  // The oldest snapshot that is kept must find the log behind it.
  return kept->empty() ? Status() : journal_.Trim(kept->front() + 1);
}

Status Shadow::Chores() {
  return journal_.PrepareSegment();
}

}  // namespace holdfast::engine
