// Creates and resizes the pools behind CL.THROTTLE, so that they match the limits that its commands
// name. It is a state machine without I/O or a clock: its owner sends the calls
// that it returns.
//
// Programs may disagree about the limit of a key, permanently or during a rollout. So a pool is
// resized only after no command has named its current limit for kResizeAfter.
#pragma once

#include <cstddef>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "holdfast/pools.h"
#include "holdfast/result.h"

namespace holdfast::agent {

class ThrottlePools {
 public:
  // The keys that it remembers. A forgotten key costs one call when it is used again.
  static constexpr std::size_t kPoolsMax = 10'000;
  // How long the service has for each call.
  static constexpr Duration kCallTimeout = Seconds(1);
  // How long no command must have named a pool's limit before the pool is resized.
  static constexpr Duration kResizeAfter = Seconds(5);

  struct Options {
    // The regions of the pools that it creates. If this is empty, it creates none.
    std::vector<std::string> regions;
    std::string region;  // The agent's own region, for the hint in error messages.
    Duration lease = client::PoolSpec().lease;  // That of the pools that it creates.
  };

  explicit ThrottlePools(Options options) : options_(std::move(options)) {}

  struct PoolState {
    bool exists = false;  // Tokens may be taken from the pool.
    // A pending call may find or create the pool, so a command should wait for it. After the
    // service has failed to respond once, commands for the pool no longer wait.
    bool should_wait = false;
  };
  // Call this before each command. It starts to create or resize the pool if needed, and fails if
  // the pool is missing and cannot be created.
  Result<PoolState> EnsurePool(const std::string& pool, const QuotaSize& limit, BootTime now);
  // Returns the same result without starting anything.
  Result<PoolState> StateOf(const std::string& pool) const;
  bool HasPendingCall(const std::string& pool) const;
  // Call this when an existing pool has no lease. It checks whether the pool was deleted.
  void OnLeaseMissing(const std::string& pool, BootTime now);

  // A call to send to the service. Report its result through the matching method below.
  struct Call {
    std::string pool;
    // The configuration to set. Without one, describe the pool.
    std::optional<client::PoolSpec> set{};
  };
  std::vector<Call> TakeCalls() { return std::exchange(calls_, {}); }
  void OnDescribed(const std::string& pool, const Result<client::Pool>& response, BootTime now);
  void OnSet(const std::string& pool, const Result<client::SetPoolResult>& response, BootTime now);

 private:
  struct Entry {
    QuotaSize wanted;            // The limit in the latest command.
    QuotaSize limit;             // The pool's limit, as far as it is known.
    QuotaSize setting;           // The limit in the pending SetPool call.
    BootTime limit_wanted_at{};  // When a command last named `limit`.
    bool exists = false;
    bool call_pending = false;  // A call is pending.
    BootTime next_call_at{};
    bool was_unreachable = false;  // The service did not respond to the last call.
    BootTime used_at{};
    std::optional<Error> error;
  };

  static Result<PoolState> StateOf(const Entry& entry);
  void StartDescribe(const std::string& pool, Entry& entry);
  static void OnCallFailed(Entry& entry, const Error& error, BootTime now);
  static void OnPoolFound(Entry& entry, const QuotaSize& limit, BootTime now);
  // Adds this agent's configured regions to `spec`, and returns whether any were missing. Regions
  // that other agents have added stay.
  bool AddRegions(client::PoolSpec& spec) const;
  Error MissingPoolError(const std::string& pool, const QuotaSize& limit) const;
  // Forgets the keys that are idle or have no pool, and returns whether there were any.
  bool EvictUnused(BootTime now);

  const Options options_;
  std::map<std::string, Entry, std::less<>> entries_;
  std::vector<Call> calls_;
  BootTime next_eviction_at_{};
};

}  // namespace holdfast::agent
