// What an agent knows about the service's pools, apart from those that it is leasing. It has no I/O
// and no clock, and is not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "agent/limiter/expiring_map.h"
#include "service/limits/price.h"

namespace holdfast::agent {

// The result of looking a name up at the service.
struct PoolLookup {
  enum class Kind : std::uint8_t { kMissing, kLeased, kCentral };
  Kind kind = Kind::kMissing;
  core::LimitSpec spec{};  // Of a leased pool, only `shadow` is set.
};

// A pool that the agent must know even if it starts while the service is away.
struct KnownPool {
  std::string name;
  // The definition of a central pool. Without one, the pool is leased and in shadow mode.
  std::optional<core::LimitSpec> central{};

  bool operator==(const KnownPool&) const = default;
};

// The central pools that the service has listed.
struct PoolListing {
  std::map<std::string, core::LimitSpec> pools{};
  // No other central pool begins with one of these, unless its name is that of a pool on demand.
  std::vector<std::string> complete_prefixes{};
};

class PoolDirectory {
 public:
  // Beyond this number, the pool that was used longest ago is forgotten.
  static constexpr std::size_t kKnownMax = 100'000;
  static constexpr std::size_t kUnusableMax = 4096;
  // A pool that is created after a request for it is found after at most this time.
  static constexpr Duration kUnusableFor = Seconds(1);

  struct Entry {
    const core::LimitSpec* central = nullptr;  // Any change invalidates the pointer.
    bool is_leased_shadow = false;
    // Why the agent cannot use the pool, if it has recently found that out.
    limits::Reason unusable = limits::Reason::kNone;
  };
  // The entry is empty if the name must be looked up.
  Entry Find(std::string_view name, BootTime now) const;

  // These return whether the result of KnownPools() has changed, apart from its order.
  bool Remember(const KnownPool& pool);
  bool Forget(std::string_view name);
  bool MarkUnusable(std::string_view name, limits::Reason reason, BootTime now);
  // Remembers the pools of a listing, and forgets those that it shows to be deleted.
  bool Update(const PoolListing& listing);

  std::vector<KnownPool> KnownPools() const;

 private:
  ExpiringMap<std::optional<core::LimitSpec>> known_{kKnownMax};
  // This is separate, so that a flood of unknown names cannot evict a known pool.
  ExpiringMap<limits::Reason> unusable_{kUnusableMax};
};

}  // namespace holdfast::agent
