// Pools of quota: a rate and a burst that several regions share. Every amount is in thousandths of
// a token, and every rate is for one second.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/time.h"

namespace holdfast::client {

struct PoolSize {
  std::uint64_t rate = 0;
  std::uint64_t burst = 0;
  bool operator==(const PoolSize&) const = default;
};

struct PoolRegion {
  std::string name;
  std::uint32_t weight = 1;
  PoolSize floor;  // is always the region's
};

struct PoolSpec {
  PoolSize limit;
  std::vector<PoolRegion> regions;
  Duration lease = Seconds(10);  // how long a region goes on without the service
  std::uint64_t reserve = 0;     // of each region, for when it is cut off for longer; 0: strict
  bool unfunded = false;         // the reserves come on top of the burst
  bool shadow = false;           // counts what would be refused, and refuses nothing
};

// What an agent has of a pool.
struct PoolLease {
  PoolSize size;
  std::uint64_t reserve = 0;
  bool shadow = false;
};

struct PoolAgent {
  std::string agent;
  std::string region;
  std::uint64_t epoch = 0;
  PoolLease lease;
  std::optional<PoolLease> offered;  // absent: the agent has taken it
  Duration left{};
};

// Why an agent has refused a request. Numbers may be added.
enum class RefusalOfPool {
  kNone = 0,
  kEmpty = 1,       // the tokens were spent
  kNoLease = 2,     // there was none, or it had ended
  kAboveBurst = 3,  // of the agent, which has asked for a larger one
  kAbovePool = 4,   // the whole pool can never pay for it
};

// What an agent has said last: it does so with each renewal.
struct PoolUsage {
  std::string agent;
  std::string region;
  Duration ago{};
  std::uint64_t asked = 0;    // within a second
  std::uint64_t refused = 0;  // of that; what a shadow would have refused, too
  std::uint64_t balance = 0;
  std::uint64_t largest_cost = 0;  // that waits for a larger burst

  RefusalOfPool last_refusal = RefusalOfPool::kNone;
  std::uint64_t refused_cost = 0;
  std::uint64_t balance_then = 0;
  Duration refused_ago{};
};

struct Pool {
  std::string name;
  bool exists = false;
  PoolSpec spec;      // a rate of 0: deleted, and gone when nothing of it is leased any more
  PoolSize in_force;  // more than the limit while more is leased; has the unfunded reserves
  PoolSize free;
  std::uint64_t pot = 0;  // tokens that are with no agent
  std::vector<PoolAgent> leases;
  // Also of agents without a lease.
  std::vector<PoolUsage> usage;
};

struct SetPoolResult {
  bool accepted = false;
  std::string limit;  // not accepted: which, with its value
  PoolSize in_force;
};

struct PoolPage {
  std::vector<Pool> pools;
  std::string next_page_token;  // empty: this is the last page
};

}  // namespace holdfast::client
