// Turns the pool options of a command into a definition. It chooses the mode of a new pool, checks
// that the options fit the mode, and works out what the user should be told. It does no I/O.
#pragma once

#include <string>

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
  std::string warning{};      // Why the pool is a poor fit for leasing, or empty.

  // Appends the note and the warning to a command's output, if there are any.
  void AddRemarksTo(Object& output) const;
};

// Plans a new pool. Without --mode it is leased, unless it is per key, has a window, or has a rate
// that leasing would round down by more than 1 %.
Result<PoolPlan> PlanNewPool(const PoolOptions& options);

// These plan a change of an existing pool.
Result<PoolPlan> PlanChange(const PoolOptions& options, const client::PoolSpec& present);
Result<PoolPlan> PlanChange(const PoolOptions& options, const client::LimitSpec& present);

core::LimitSpec ToCoreSpec(const client::LimitSpec& spec);

}  // namespace holdfast::cli
