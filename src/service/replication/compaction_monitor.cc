#include "service/replication/compaction_monitor.h"

#include <algorithm>
#include <utility>

namespace holdfast::engine {
namespace {

// The size changes in whole pages, so a shorter time says nothing about the rate.
constexpr Duration kGrowthMeasuredOver = Seconds(20);
constexpr double kSecondsLeftMax = 3650.0 * 24 * 3600;

}  // namespace

journal::etcd::Revision CompactionMonitor::NextRevision() const {
  return compacted_ + (available_ - compacted_ + 1) / 2;
}

void CompactionMonitor::OnRead(bool compacted, journal::etcd::Revision newest, BootTime now) {
  const journal::etcd::Revision read = NextRevision();
  if (!compacted) {
    if (read == available_) {
      checked_at_ = now;
      longest_since_check_ = {};
    }
    if (last_compaction_ends_.has_value() && now > *last_compaction_ends_) {
      EndCompaction();
    }
    available_ = read;
    return;
  }
  compacted_ = read;
  if (read == available_) {
    available_ = std::max(newest, read + 1);
    since_ = now;
    checked_at_ = now;
    first_size_.reset();
    time_left_.reset();
    EndCompaction();
    longest_in_previous_ = std::exchange(longest_in_last_, std::exchange(longest_since_check_, {}));
    last_compaction_ends_ = now + kCompactionTime;
  }
}

void CompactionMonitor::EndCompaction() {
  last_compaction_ends_.reset();
  const bool repeats = std::min(longest_in_last_, longest_in_previous_) >= kStall;
  stall_ = repeats ? longest_in_last_ : Duration::zero();
}

void CompactionMonitor::OnCommit(Duration took, BootTime now) {
  longest_since_check_ = std::max(longest_since_check_, took);
  if (last_compaction_ends_.has_value() && now <= *last_compaction_ends_) {
    longest_in_last_ = std::max(longest_in_last_, took);
  }
}

void CompactionMonitor::OnSize(std::uint64_t bytes_in_use, std::uint64_t bytes_max, BootTime now) {
  if (!first_size_.has_value() || bytes_in_use < first_size_->bytes) {
    first_size_ = {bytes_in_use, now};
    time_left_.reset();
  }
  const Duration elapsed = now - first_size_->at;
  if (elapsed < kGrowthMeasuredOver || bytes_in_use == first_size_->bytes) {
    return;
  }
  const double bytes_per_second = 1000.0 * static_cast<double>(bytes_in_use - first_size_->bytes) /
                                  static_cast<double>(ToMillis(elapsed));
  const auto bytes_left = static_cast<double>(bytes_max - std::min(bytes_in_use, bytes_max));
  time_left_ =
      Seconds(static_cast<std::int64_t>(std::min(bytes_left / bytes_per_second, kSecondsLeftMax)));
}

CompactionStatus CompactionMonitor::Status() const {
  const Duration none_for = checked_at_ - since_;
  const bool is_urgent =
      compacted_ == 0 || (time_left_.has_value() && *time_left_ < kUrgentTimeLeft);
  return {.never = compacted_ == 0 && none_for > Duration::zero(),
          .none_for = none_for,
          .overdue = none_for >= (is_urgent ? kUrgentAfter : kOverdueAfter),
          .time_left = time_left_,
          .stall = stall_};
}

}  // namespace holdfast::engine
