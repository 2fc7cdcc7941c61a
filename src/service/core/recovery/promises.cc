#include "service/core/recovery/promises.h"

#include <algorithm>

#include "service/core/keys/messages.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

// The namespaces of Redis databases, which SELECT chooses from.
bool HoldsRedisLocks(std::string_view name) {
  return name == "default" || name.starts_with("redis-");
}

}  // namespace

void Promises::AddNamespace(NamespaceId id, const std::string& name, Duration ttl_max,
                            Duration lock_delay) {
  namespaces_[id] = {.name = name, .ttl = ttl_max, .lock_delay = lock_delay};
}

void Promises::AddTtl(NamespaceId id, Duration ttl) {
  if (const auto found = namespaces_.find(id); found != namespaces_.end()) {
    OfNamespace& entry = found->second;
    entry.has_endless_locks = entry.has_endless_locks || IsEndless(ttl);
    entry.ttl = std::max(entry.ttl, IsEndless(ttl) ? Duration{} : ttl);
  }
}

void Promises::AddRedisExpiry(Duration expiry) {
  redis_expiry_ = std::max(redis_expiry_, expiry);
}

void Promises::AddQuota(NamespaceId id, Duration length) {
  if (const auto found = namespaces_.find(id); found != namespaces_.end()) {
    found->second.quota = std::max(found->second.quota, length);
  }
}

void Promises::AddUnlisted(Duration promise) {
  unlisted_ = std::max(unlisted_, promise);
}

BeginRecovery Promises::Plan(const RecoverySettings& settings) const {
  const auto with_settings = [&](Duration locks, Duration quota) {
    const Duration asked = CountedFor(std::min(settings.block, kQuotaLeaseMax + kReserveTime));
    // An agent's first renewal has this length even if all of its pools have shorter leases.
    return BlockTimes{std::max(locks, settings.block) + settings.failover_grace,
                      std::max({quota, asked, CountedFor(kLengthWithoutPools)})};
  };
  BeginRecovery plan;
  plan.token_floor = settings.token_floor;
  BlockTimes longest{std::max(unlisted_, redis_expiry_), {}};
  for (const auto& [id, entry] : namespaces_) {
    const Duration locks = std::max(entry.ttl + entry.lock_delay,
                                    HoldsRedisLocks(entry.name) ? redis_expiry_ : Duration{});
    plan.namespaces.push_back(
        {entry.name, with_settings(entry.has_endless_locks ? kKeyTtlEndless : locks, entry.quota)});
    longest = {std::max(longest.locks, locks), std::max(longest.quota, entry.quota)};
  }
  plan.others = with_settings(longest.locks, longest.quota);
  return plan;
}

}  // namespace holdfast::core
