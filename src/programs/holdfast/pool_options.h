// The command-line options that describe a quota pool. `quota create`, `quota set` and `quota
// simulate` share them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "common/cmdline/command_line.h"
#include "common/cmdline/quota_text.h"
#include "holdfast/central_pools.h"
#include "holdfast/pools.h"
#include "holdfast/result.h"

namespace holdfast::cli {

struct PoolOptions {
  std::string name;
  std::optional<std::string> mode;
  std::optional<ExactRate> rate;
  std::optional<MilliTokens> burst;
  std::optional<bool> shadow;

  // These options are for leased pools only.
  std::vector<std::string> regions;
  std::optional<Duration> lease;
  std::optional<MilliTokens> reserve;
  std::optional<bool> unfunded;
  std::map<std::string, std::string> weights;
  std::map<std::string, std::string> floors;
  std::map<std::string, std::string> burst_floors;

  // These options are for central pools, and the first three also for a simulated local limit.
  std::optional<WindowLimit> limit;
  std::optional<std::int64_t> window_offset;
  bool per_key = false;
  std::optional<std::uint64_t> max_keys;
  std::optional<MilliTokens> max_debt;
  std::optional<bool> allow_refund;
  std::optional<std::string> on_unavailable;
  std::optional<Duration> decision_timeout;
  std::optional<bool> store_keys;
};

enum class PoolCommand { kCreate, kSet, kSimulate };

// Registers the options that the command takes, except the pool's name.
void AddPoolOptions(Verb& verb, PoolOptions& options, PoolCommand command);

// Returns the burst of a central token bucket without --burst, which is the tokens of one period.
MilliTokens DefaultBurst(ExactRate rate);

// These apply the options that were given to `spec`, and leave the rest unchanged. They ignore the
// options of the other mode. The rate of a leased pool is rounded down to what a lease can hold.
Status Apply(const PoolOptions& options, client::PoolSpec& spec);
void Apply(const PoolOptions& options, client::LimitSpec& spec);

}  // namespace holdfast::cli
