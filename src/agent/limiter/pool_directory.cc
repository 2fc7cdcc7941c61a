// Keeps each name in at most one of the directory's two maps.
#include "agent/limiter/pool_directory.h"

namespace holdfast::agent {

PoolDirectory::Entry PoolDirectory::Find(std::string_view name, BootTime now) const {
  if (const std::optional<core::LimitSpec>* known = known_.Find(name, now)) {
    return known->has_value() ? Entry{.central = &**known} : Entry{.is_leased_shadow = true};
  }
  const limits::Reason* const reason = unusable_.Find(name, now);
  return {.unusable = reason == nullptr ? limits::Reason::kNone : *reason};
}

bool PoolDirectory::Remember(const KnownPool& pool) {
  const std::optional<core::LimitSpec>* const known = known_.Find(pool.name, BootTime{});
  const bool changes = known == nullptr || *known != pool.central;
  unusable_.Erase(pool.name);
  known_.Put(pool.name, pool.central, BootTime::max());
  return changes;
}

bool PoolDirectory::Forget(std::string_view name) {
  unusable_.Erase(name);
  return known_.Erase(name);
}

bool PoolDirectory::MarkUnusable(std::string_view name, limits::Reason reason, BootTime now) {
  HF_CHECK(reason != limits::Reason::kNone, "an unusable pool has a reason");
  unusable_.EraseExpired(now);
  unusable_.Put(name, reason, now + kUnusableFor);
  return known_.Erase(name);
}

std::vector<KnownPool> PoolDirectory::KnownPools() const {
  std::vector<KnownPool> pools;
  pools.reserve(known_.entries().size());
  for (const auto& entry : known_.entries()) {
    pools.push_back({entry.name, entry.value});
  }
  return pools;
}

}  // namespace holdfast::agent
