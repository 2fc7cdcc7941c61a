#include "service/core/kubernetes/lease_changes.h"

#include <algorithm>
#include <utility>

#include "common/base/check.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

// A reply ends with the batch in which it reaches the first size. Only whole batches can be
// resumed, so a watcher that would get more than the second size has to list the objects again.
constexpr std::size_t kChangeBytesPerReply = std::size_t{64} << 10U;
constexpr std::size_t kChangeBytesPerReplyMax = std::size_t{1} << 20U;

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

void LeaseChanges::Add(std::uint64_t position, LeaseChange&& change) {
  HF_CHECK(position >= last_, "changes are added in the order of the log");
  last_ = position;
  bytes_ += BytesOfChange(change);
  entries_.push_back({position, std::move(change)});
  while (bytes_ > kBytesMax) {
    bytes_ -= BytesOfChange(entries_.front().change);
    complete_after_ = entries_.front().position;
    entries_.pop_front();
  }
}

LeaseChangesView LeaseChanges::Read(const ReadLeaseChanges& query) const {
  if (query.after < complete_after_) {
    return {.expired = true};
  }
  LeaseChangesView view;
  std::size_t bytes = 0;
  std::size_t examined = 0;
  std::uint64_t position = query.after;
  for (auto at =
           std::partition_point(entries_.begin(), entries_.end(),
                                [&](const Entry& entry) { return entry.position <= query.after; });
       at != entries_.end(); ++at, ++examined) {
    if (at->position != position &&
        (bytes >= kChangeBytesPerReply || examined >= kEntriesExaminedMax)) {
      view.cut_at = position;
      break;
    }
    position = at->position;
    const LeaseObject& object = at->change.object;
    if ((query.name.empty() || object.name == query.name) &&
        (query.name_space.empty() || object.name_space == query.name_space)) {
      bytes += BytesOfChange(at->change);
      if (bytes > kChangeBytesPerReplyMax) {
        return {.expired = true};
      }
      view.changes.push_back(at->change);
    }
  }
  return view;
}

}  // namespace holdfast::core
