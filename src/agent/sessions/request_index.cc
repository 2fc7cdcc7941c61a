// Remembers request ids, so that retries are idempotent.
#include "agent/sessions/request_index.h"

#include "common/base/check.h"

namespace holdfast::sessions {

std::optional<Id128> RequestIndex::Find(const RequestKey& key) const {
  const auto found = ids_.find(key);
  return found != ids_.end() ? std::optional(found->second) : std::nullopt;
}

void RequestIndex::Remove(const RequestKey& key, const Id128& id) {
  if (const auto found = ids_.find(key); found != ids_.end() && found->second == id) {
    ids_.erase(found);
  }
}

void RequestIndex::MarkFinished(const Id128& id, Evict evict) {
  HF_CHECK(evict != nullptr, "a finished object can be evicted");
  finished_.emplace_back(id, std::move(evict));
  if (finished_.size() > kFinishedMax) {
    const std::pair<Id128, Evict> oldest = std::move(finished_.front());
    finished_.pop_front();
    oldest.second(oldest.first);
  }
}

}  // namespace holdfast::sessions
