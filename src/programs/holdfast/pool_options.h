// What a pool of quota is made of, as it is typed: for the verbs that make one, change one, or try
// what one would do.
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

// All but the name. A pool that is made must be told its rate, burst and regions.
void AddPoolOptions(Verb& verb, PoolOptions& options, bool create);

// Changes what was typed, and nothing else.
Status Apply(const PoolOptions& options, client::PoolSpec& spec);

}  // namespace holdfast::cli
