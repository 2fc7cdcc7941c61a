// Turns the pool options of a command into a definition. It chooses the mode of a new pool, checks
// that the options fit the mode, and works out what the user should be told. It does no I/O.
#pragma once

#include <string>
#include <vector>

#include "common/cmdline/output.h"
#include "holdfast/central_pools.h"
#include "holdfast/pools.h"
#include "holdfast/result.h"
#include "programs/holdfast/pool_options.h"
#include "service/core/central/limit_spec.h"

namespace holdfast::cli {

struct PoolPlan {
  client::LimitMode mode = client::LimitMode::kLeased;
  client::PoolSpec leased{};  // The definition if the mode is leased.
  client::LimitSpec limit{};  // The definition in any other mode.
  std::string note{};         // How the result differs from what was typed, or empty.
  std::string warning{};      // Why the pool may not do what the user expects, or empty.

  // Appends the note and the warning to a command's output, if there are any.
  void AddRemarksTo(Object& output) const;
};

// Plans a new pool. Without --mode it is leased, unless it is per key, has a window, or has a rate
// that leasing would round down by more than 1 %.
Result<PoolPlan> PlanNewPool(const PoolOptions& options);

// These plan a change of an existing pool.
Result<PoolPlan> PlanChange(const PoolOptions& options, const client::PoolSpec& present);
Result<PoolPlan> PlanChange(const PoolOptions& options, const client::LimitSpec& present);

// Returns the given options that only a whole pool can have, such as "--shadow".
std::vector<std::string> GivenWholePoolOptions(const PoolOptions& options);

// Returns a warning if `burst`, which was chosen for the rate `before`, does not fit `after`.
std::string WarnAboutKeptBurst(ExactRate before, ExactRate after, MilliTokens burst);

core::LimitSpec ToCoreSpec(const client::LimitSpec& spec);

}  // namespace holdfast::cli
