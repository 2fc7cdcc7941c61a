#include "service/core/kubernetes/lease_changes.h"

#include <utility>

#include "service/core/limits.h"

namespace holdfast::core {
namespace {

constexpr std::uint64_t kChangeStep = 2;  // See IsVersionOfLock.
constexpr unsigned kVersionEpochShift = 48;
constexpr std::uint64_t kChangeNumberMask = (std::uint64_t{1} << kVersionEpochShift) - kChangeStep;
// This is more than two years of 500 changes per second.
constexpr std::uint64_t kLostChangesMax = std::uint64_t{1} << 35U;
constexpr std::size_t kChangeBytesPerReply = std::size_t{64} << 10U;

std::size_t BytesOfChange(const LeaseChange& change) {
  return BytesOf(change.object) + change.labels_before.value_or("").size();
}

}  // namespace

std::size_t BytesOf(const LeaseObject& object) {
  constexpr std::size_t kFixedBytes = 256;
  return kFixedBytes + object.name_space.size() + object.name.size() +
         object.content.holder.size() + object.content.labels.size() +
         object.content.document.size();
}

std::uint64_t LeaseChanges::Version(std::uint64_t epoch) const {
  return (epoch << kVersionEpochShift) + last_;
}

std::uint64_t LeaseChanges::Add(std::uint64_t epoch, LeaseChange&& change) {
  last_ += kChangeStep;
  change.object.version = Version(epoch);
  bytes_ += BytesOfChange(change);
  changes_.push_back(std::move(change));
  while (bytes_ > kBytesMax) {
    bytes_ -= BytesOfChange(changes_.front());
    changes_.pop_front();
  }
  return Version(epoch);
}

void LeaseChanges::Restore(std::uint64_t last) {
  changes_.clear();
  bytes_ = 0;
  last_ = last;
}

void LeaseChanges::SkipLostChanges() {
  Restore(last_ + kChangeStep * kLostChangesMax);
}

LeaseChangesView LeaseChanges::Read(const ReadLeaseChanges& query, std::uint64_t epoch) const {
  const std::uint64_t after = query.after & kChangeNumberMask;
  // A watch of all namespaces resumes from the version of its last event, in whatever domain.
  const bool has_moved = !query.name_space.empty() &&
                         query.after >> kVersionEpochShift != Version(epoch) >> kVersionEpochShift;
  if (has_moved || after > last_ || (last_ - after) / kChangeStep > changes_.size()) {
    return {.expired = true};
  }
  LeaseChangesView view;
  std::size_t left = (last_ - after) / kChangeStep;
  for (std::size_t examined = 0, bytes = 0;
       left > 0 && examined < kEntriesExaminedMax && bytes < kChangeBytesPerReply;
       --left, ++examined) {
    const LeaseChange& change = changes_[changes_.size() - left];
    if ((query.name.empty() || change.object.name == query.name) &&
        (query.name_space.empty() || change.object.name_space == query.name_space)) {
      bytes += BytesOfChange(change);
      view.changes.push_back(change);
    }
  }
  view.more = left > 0;
  view.version = Version(epoch) - kChangeStep * left;
  return view;
}

}  // namespace holdfast::core
