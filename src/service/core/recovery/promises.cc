#include "service/core/recovery/promises.h"

#include <algorithm>
#include <map>
#include <set>

#include "service/core/keys/messages.h"
#include "service/core/limits.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

using BlocksByName = std::map<std::string, BlockTimes>;

BlocksByName IndexBlocks(const BeginRecovery& plan) {
  BlocksByName blocks;
  for (const NamespaceBlock& block : plan.namespaces) {
    blocks.emplace(block.name, block.times);
  }
  return blocks;
}

// A command lists a limited number of names. Any further ones lengthen the block of all others.
void AddBlock(BeginRecovery& plan, const std::string& name, const BlockTimes& times) {
  if (plan.namespaces.size() < kNamespacesMax) {
    plan.namespaces.push_back({name, times});
  } else {
    plan.others = Longer(plan.others, times);
  }
}

Duration AllowedRedisExpiry(const Policy& policy) {
  return policy.hold_max > Duration{} ? std::min(policy.hold_max, policy.redis_ttl_max)
                                      : policy.redis_ttl_max;
}

}  // namespace

std::vector<ShortBlock> FindShortBlocks(const BeginRecovery& chosen, const BeginRecovery& allowed) {
  const BlocksByName listed = IndexBlocks(chosen);
  std::vector<ShortBlock> blocks;
  ShortBlock others{{}, chosen.others.locks, allowed.others.locks};
  for (const auto& [name, times] : allowed.namespaces) {
    if (const auto found = listed.find(name); found != listed.end()) {
      blocks.push_back({name, found->second.locks, times.locks});
    } else {
      others.allowed = std::max(others.allowed, times.locks);
    }
  }
  blocks.push_back(others);
  std::erase_if(blocks, [](const ShortBlock& block) { return block.covered >= block.allowed; });
  return blocks;
}

BeginRecovery LongerBlocks(const BeginRecovery& first, const BeginRecovery& second) {
  BeginRecovery plan{first.token_floor, {}, Longer(first.others, second.others)};
  BlocksByName of_second = IndexBlocks(second);
  for (const auto& [name, times] : first.namespaces) {
    const auto listed = of_second.extract(name);
    AddBlock(plan, name, Longer(times, listed.empty() ? second.others : listed.mapped()));
  }
  for (const auto& [name, times] : of_second) {
    AddBlock(plan, name, Longer(times, first.others));
  }
  return plan;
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

void Promises::AddRedisLocks(Duration longest_expiry) {
  has_redis_locks_ = true;
  redis_expiry_ = std::max(redis_expiry_, longest_expiry);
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
    return BlockTimes{std::max(locks, settings.block),
                      std::max({quota, asked, CountedFor(kLengthWithoutPools)})};
  };
  const auto redis_block = [&](Duration allowed) {
    return std::max(redis_expiry_,
                    has_redis_locks_ || settings.block_for_policy ? allowed : Duration{});
  };
  std::set<std::string> redis_names;
  for (std::int64_t database = 0; database < kRedisDatabases; ++database) {
    redis_names.insert(NamespaceOfDatabase(database));
  }
  BeginRecovery plan;
  plan.token_floor = settings.token_floor;
  BlockTimes longest{unlisted_, {}};
  for (const auto& [id, entry] : namespaces_) {
    const Duration leases = entry.ttl + entry.lock_delay;
    const Duration locks = redis_names.erase(entry.name) > 0
                               ? std::max(leases, redis_block(entry.allowed_redis_expiry))
                               : leases;
    plan.namespaces.push_back(
        {entry.name, with_settings(entry.has_endless_locks ? kKeyTtlEndless : locks, entry.quota)});
    longest = Longer(longest, {leases, entry.quota});
  }
  plan.others = with_settings(longest.locks, longest.quota);
  // The first lock in a Redis database creates its namespace, with the default policy.
  if (const Duration locks = redis_block(AllowedRedisExpiry({})); locks > plan.others.locks) {
    for (const std::string& name : redis_names) {
      AddBlock(plan, name, with_settings(locks, longest.quota));
    }
  }
  return plan;
}

}  // namespace holdfast::core
