#include "service/core/kubernetes/recent_holders.h"

#include "common/base/check.h"

namespace holdfast::core {

RecentHolders::Key RecentHolders::KeyOf(const LeaseObject& object, const std::string& principal) {
  HF_CHECK(!object.content.holder.empty(), "the object names a holder");
  return {Hash128(object.name_space + '\n' + object.name + '\n' + principal),
          Hash128(object.content.holder)};
}

void RecentHolders::RecordWrite(const LeaseObject& object, const std::string& principal,
                                Timestamp now, Duration ttl) {
  // Sweeping whenever the size has doubled costs a constant time for each write.
  if (kept_until_.size() > 2 * size_after_sweep_) {
    std::erase_if(kept_until_, [now](const auto& holder) { return holder.second <= now; });
    size_after_sweep_ = kept_until_.size();
  }
  if (size_after_sweep_ > kHoldersMax) {
    ForgetAll();
  }
  kept_until_[KeyOf(object, principal)] = now + kDurationsKept * ttl;
}

void RecentHolders::RecordRelease(const LeaseObject& object, const std::string& principal) {
  kept_until_.erase(KeyOf(object, principal));
}

bool RecentHolders::HasOtherHolder(const LeaseObject& object, const std::string& principal,
                                   Timestamp now) const {
  const Key own = KeyOf(object, principal);
  for (auto at = kept_until_.lower_bound({own.first, Id128{}});
       at != kept_until_.end() && at->first.first == own.first; ++at) {
    if (at->first != own && now < at->second) {
      return true;
    }
  }
  return false;
}

void RecentHolders::ForgetAll() {
  kept_until_.clear();
  size_after_sweep_ = 0;
  known_since_.reset();
}

bool RecentHolders::MayBeIncomplete(Timestamp now, Duration ttl) const {
  return !known_since_.has_value() || now < *known_since_ + kDurationsKept * ttl;
}

}  // namespace holdfast::core
