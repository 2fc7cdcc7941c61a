// Reads the configuration files of envoyproxy/ratelimit, with two keys of ours beside `rate_limit`:
// `pool` and `cost` (docs/ENVOY.md).
#pragma once

#include <string>
#include <vector>

#include "agent/envoy/rules.h"
#include "holdfast/result.h"

namespace holdfast::envoy {

struct RulesText {
  std::string name;  // for messages
  std::string text;  // as it was saved: with a byte order mark, or with the line ends of Windows
};

// kInvalidArgument names file and line.
Result<Rules> ParseRules(const std::vector<RulesText>& files);

// A file, or all *.yaml and *.yml of a folder.
Result<Rules> ReadRules(const std::string& path);

}  // namespace holdfast::envoy
