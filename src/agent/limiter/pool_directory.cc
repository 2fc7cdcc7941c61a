// Keeps each name in at most one of the directory's two maps.
#include "agent/limiter/pool_directory.h"

#include <algorithm>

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

bool PoolDirectory::Update(const PoolListing& listing) {
  std::vector<std::string> deleted;
  for (const auto& entry : known_.entries()) {
    const auto covers = [&](const std::string& prefix) { return entry.name.starts_with(prefix); };
    if (entry.value.has_value() && !entry.name.starts_with(core::kOnDemandPrefix) &&
        !listing.pools.contains(entry.name) &&
        std::any_of(listing.complete_prefixes.begin(), listing.complete_prefixes.end(), covers)) {
      deleted.push_back(entry.name);
    }
  }
  for (const std::string& name : deleted) {
    known_.Erase(name);
  }
  bool changes = !deleted.empty();
  for (const auto& [name, spec] : listing.pools) {
    // Being listed is no use of a pool, so it does not renew an entry.
    const core::LimitSpec* const known = Find(name, BootTime{}).central;
    if (known == nullptr || *known != spec) {
      changes = Remember({name, spec}) || changes;
    }
  }
  return changes;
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
