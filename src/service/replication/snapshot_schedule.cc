#include "service/replication/snapshot_schedule.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/planted.h"
#include "service/core/limits.h"
#include "service/engine/snapshots.h"
#include "service/journal/snapshot_scrubber.h"

namespace holdfast::engine {
namespace {

constexpr Duration kFirstRetry = Millis(500);
constexpr std::size_t kRetryDoublingsMax = 5;
// After this many failed copies, the leader tries its own state once.
constexpr std::size_t kCopyAttempts = 3;
// A standby's first snapshot comes within two intervals, and the log is too large after four.
constexpr std::uint64_t kIntervalsWithoutCopy = 3;

}  // namespace

std::optional<SnapshotSchedule::Job> SnapshotSchedule::BeginIfDue(const Situation& situation,
                                                                  BootTime now) {
  HF_CHECK(last_.index <= situation.last_index, "a node has applied what its snapshot contains");
  if (running_.has_value() || now < retry_at_) {
    return std::nullopt;
  }
  const bool is_urgent = needs_repair_ || !IsWholeCopy(situation.first_index);
  if (situation.leads) {
    running_ = PlanForLeader(situation, is_urgent);
  } else if (is_urgent || bytes_since_ >= StandbyInterval(situation.feature_level)) {
    running_ = Job{};
  }
  return running_;
}

// The leader copies when all standbys have a newer snapshot, which is when the next trim waits only
// for it. So it copies once in each interval, however many standbys there are.
std::optional<SnapshotSchedule::Job> SnapshotSchedule::PlanForLeader(const Situation& situation,
                                                                     bool is_urgent) const {
  const auto is_standby = [this](const PeerState& node) {
    return node.alive && node.name != node_;
  };
  const auto is_source = [&](const PeerState& node) {
    return is_standby(node) && node.record.snapshot_index > last_.index &&
           node.record.snapshot_index <= situation.last_index &&
           node.record.IsWholeCopy(situation.first_index);
  };
  const auto standbys = std::ranges::count_if(nodes_, is_standby);
  const auto sources = std::ranges::count_if(nodes_, is_source);
  const bool may_save =
      is_urgent || bytes_since_ >= snapshot_bytes_ * (standbys == 0 ? 1 : kIntervalsWithoutCopy);
  if (may_save && (sources == 0 || failures_ % (kCopyAttempts + 1) == kCopyAttempts)) {
    return Job{};
  }
  const bool is_due = is_urgent || sources == standbys || bytes_since_ >= snapshot_bytes_;
  if (sources == 0 || !is_due || Planted(Bug::kLeaderKeepsNoCopy)) {
    return std::nullopt;
  }
  std::vector<SnapshotSource> newest_first;
  for (const PeerState& node : nodes_) {
    if (is_source(node)) {
      newest_first.push_back({node.record.address, node.record.snapshot_index,
                              node.record.snapshot_hash,
                              situation.feature_level >= core::kCompactStorageLevel});
    }
  }
  std::ranges::stable_sort(newest_first, std::greater(), &SnapshotSource::index);
  return Job{newest_first[failures_ % newest_first.size()]};
}

// Incremental snapshots cost little, so they are taken often, which keeps the log in etcd short.
// The first snapshot of each node comes at another moment, and so do all that follow, because a
// standby cannot take over while it captures its state.
std::uint64_t SnapshotSchedule::StandbyInterval(std::uint32_t feature_level) const {
  const std::uint64_t interval = feature_level >= core::kCompactStorageLevel
                                     ? IncrementalSnapshotInterval(snapshot_bytes_, last_)
                                     : snapshot_bytes_;
  if (has_saved_ || nodes_.empty()) {
    return interval;
  }
  const auto rank = std::ranges::find(nodes_, node_, &PeerState::name) - nodes_.begin();
  return interval + interval * static_cast<std::uint64_t>(rank) / nodes_.size();
}

void SnapshotSchedule::End(const journal::SnapshotHeader* saved, BootTime now) {
  HF_CHECK(running_.has_value(), "a job has begun");
  const bool was_copy = std::exchange(running_, std::nullopt)->source.has_value();
  if (saved == nullptr) {
    retry_at_ = now + kFirstRetry * (1 << std::min(failures_++, kRetryDoublingsMax));
  } else if (saved->index >= last_.index) {
    has_saved_ = has_saved_ || !was_copy;
    OnInstalled(*saved);
  }
}

void SnapshotSchedule::OnInstalled(const journal::SnapshotHeader& header) {
  HF_CHECK(header.index >= last_.index, "a snapshot is replaced only by a newer one");
  last_ = header;
  bytes_since_ = 0;
  failures_ = 0;
  needs_repair_ = false;
}

void SnapshotSchedule::OnDamaged(std::uint64_t index, BootTime now) {
  HF_CHECK(index > 0, "there is such a snapshot");
  damaged_ = DamagedSnapshots(now) + 1;
  damaged_at_ = now;
  if (index == last_.index) {
    last_ = {};
    needs_repair_ = true;
  }
}

std::uint64_t SnapshotSchedule::DamagedSnapshots(BootTime now) const {
  return now - damaged_at_ < journal::SnapshotScrubber::kDamageReportedFor ? damaged_ : 0;
}

}  // namespace holdfast::engine
