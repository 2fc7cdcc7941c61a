#include "service/replication/snapshot_schedule.h"

#include <algorithm>

#include "common/base/check.h"
#include "service/core/limits.h"
#include "service/engine/snapshots.h"
#include "service/replication/trim_plan.h"

namespace holdfast::engine {

// The leader leaves snapshots to the others as long as they take enough to trim the log.
void SnapshotSchedule::OnRecords(const std::vector<PeerState>& nodes, bool leads,
                                 std::uint64_t last_index) {
  if (const auto plan = PlanTrim(nodes, covered_by_others_, last_index, true, node_)) {
    covered_by_others_ = plan->first_index;
    bytes_since_ = leads ? 0 : bytes_since_;
  }
}

bool SnapshotSchedule::BeginIfDue(bool leads, std::uint32_t feature_level, const Peers& peers) {
  if (is_saving_ || bytes_since_ < Interval(leads, feature_level, peers)) {
    return false;
  }
  const bool has_standby = std::ranges::any_of(
      peers, [this](const auto& peer) { return peer.first != node_ && peer.second.alive; });
  is_saving_ = !leads || !has_standby || bytes_since_ >= 4 * snapshot_bytes_;
  return is_saving_;
}

std::uint64_t SnapshotSchedule::Interval(bool leads, std::uint32_t feature_level,
                                         const Peers& peers) const {
  const std::uint64_t interval = !leads && feature_level >= core::kCompactStorageLevel
                                     ? IncrementalSnapshotInterval(snapshot_bytes_, last_)
                                     : snapshot_bytes_;
  if (has_saved_ || peers.empty()) {
    return interval;
  }
  const auto rank = std::distance(peers.begin(), peers.find(node_));
  return interval + interval * static_cast<std::uint64_t>(rank) / peers.size();
}

void SnapshotSchedule::OnSaved(const journal::SnapshotHeader& header, bool saved) {
  HF_CHECK(is_saving_, "a snapshot has begun");
  is_saving_ = false;
  if (saved) {
    has_saved_ = true;
    OnInstalled(header);
  } else {
    bytes_since_ /= 2;  // It is tried again after some more log.
  }
}

void SnapshotSchedule::OnInstalled(const journal::SnapshotHeader& header) {
  last_ = header;
  bytes_since_ = 0;
}

}  // namespace holdfast::engine
