// The part of the commands for plans that `quota set` calls.
#pragma once

#include <cstdint>
#include <optional>

#include "common/cmdline/command_line.h"
#include "programs/holdfast/pool_lookup.h"
#include "programs/holdfast/pool_options.h"

namespace holdfast::cli {

// The arguments of `quota set`.
struct SetOptions {
  BucketArguments bucket;
  PoolOptions pool;
  std::optional<std::uint64_t> start_day;
  bool remove = false;
};

// Runs `quota set` with a key, and returns the exit code.
int SetKeyPlan(const Invocation& invocation, const SetOptions& options);

}  // namespace holdfast::cli
