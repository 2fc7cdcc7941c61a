// Reads the configuration files of envoyproxy/ratelimit, extended by the keys `pool` and `cost`
// (docs/guides/envoy.md).
#pragma once

#include <string>
#include <vector>

#include "agent/envoy/rules.h"
#include "holdfast/result.h"

namespace holdfast::envoy {

struct RulesText {
  std::string name;  // The file's name, for error messages.
  std::string text;  // It may have a byte order mark and Windows line endings.
};

// Parses the files. A kInvalidArgument error names the file and the line.
Result<Rules> ParseRules(const std::vector<RulesText>& files);

// Reads one file, or all *.yaml and *.yml files in a directory.
Result<Rules> ReadRules(const std::string& path);

}  // namespace holdfast::envoy
