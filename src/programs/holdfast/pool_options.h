// The command-line options that describe a quota pool. `quota create`, `quota set` and `quota
// simulate` share them.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "common/cmdline/command_line.h"
#include "holdfast/pools.h"
#include "holdfast/result.h"

namespace holdfast::cli {

struct PoolOptions {
  std::string name;
  std::optional<MilliTokens> rate;
  std::optional<MilliTokens> burst;
  std::vector<std::string> regions;
  std::optional<Duration> lease;
  std::optional<MilliTokens> reserve;
  std::optional<bool> unfunded;
  std::optional<bool> shadow;
  std::map<std::string, std::string> weights;
  std::map<std::string, std::string> floors;
  std::map<std::string, std::string> burst_floors;
};

// Registers all options except the pool's name. With `create`, the rate, burst and regions are
// required.
void AddPoolOptions(Verb& verb, PoolOptions& options, bool create);

// Applies the options that were given to `spec`, and leaves the rest unchanged.
Status Apply(const PoolOptions& options, client::PoolSpec& spec);

}  // namespace holdfast::cli
