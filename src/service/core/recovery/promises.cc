#include "service/core/recovery/promises.h"

#include <algorithm>

#include "common/base/check.h"
#include "service/core/keys/messages.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

// The namespaces of Redis databases, which SELECT chooses from.
bool HoldsRedisLocks(std::string_view name) {
  return name == "default" || name.starts_with("redis-");
}

Duration AllowedRedisExpiry(const Policy& policy) {
  return policy.hold_max > Duration{} ? std::min(policy.hold_max, policy.redis_ttl_max)
                                      : policy.redis_ttl_max;
}

}  // namespace

std::vector<ShortBlock> FindShortBlocks(
    const std::function<BeginRecovery(const RecoverySettings&)>& plan, RecoverySettings settings) {
  settings.failover_grace = {};
  const BeginRecovery chosen = plan(settings);
  settings.block_for_policy = true;
  const BeginRecovery full = plan(settings);
  HF_CHECK(chosen.namespaces.size() == full.namespaces.size(), "both plans are of one state");
  std::vector<ShortBlock> blocks;
  for (std::size_t i = 0; i < full.namespaces.size(); ++i) {
    blocks.push_back({full.namespaces[i].name, chosen.namespaces[i].times.locks,
                      full.namespaces[i].times.locks});
  }
  blocks.push_back({{}, chosen.others.locks, full.others.locks});
  std::erase_if(blocks, [](const ShortBlock& block) { return block.covered >= block.allowed; });
  return blocks;
}

void Promises::AddNamespace(NamespaceId id, const std::string& name, const Policy& policy) {
  namespaces_[id] = {.name = name,
                     .ttl = policy.ttl_max,
                     .lock_delay = policy.lock_delay,
                     .allowed_redis_expiry = AllowedRedisExpiry(policy)};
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
  const auto redis_block = [&](Duration allowed) {
    return std::max(redis_expiry_, settings.block_for_policy ? allowed : Duration{});
  };
  BeginRecovery plan;
  plan.token_floor = settings.token_floor;
  // The first lock in a Redis database creates its namespace, with the default policy.
  BlockTimes longest{std::max(unlisted_, redis_block(AllowedRedisExpiry({}))), {}};
  for (const auto& [id, entry] : namespaces_) {
    const Duration locks = std::max(
        entry.ttl + entry.lock_delay,
        HoldsRedisLocks(entry.name) ? redis_block(entry.allowed_redis_expiry) : Duration{});
    plan.namespaces.push_back(
        {entry.name, with_settings(entry.has_endless_locks ? kKeyTtlEndless : locks, entry.quota)});
    longest = {std::max(longest.locks, locks), std::max(longest.quota, entry.quota)};
  }
  plan.others = with_settings(longest.locks, longest.quota);
  return plan;
}

}  // namespace holdfast::core
