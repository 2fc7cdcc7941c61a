// Reads the configuration files of envoyproxy/ratelimit, extended by keys such as `mode` and `pool`
// and by a list of named local limits (docs/guides/envoy.md).
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "agent/envoy/rules.h"
#include "holdfast/result.h"

namespace holdfast::envoy {

struct RulesText {
  std::string name;  // The file's name, for error messages.
  std::string text;  // It may have a byte order mark and Windows line endings.

  bool operator==(const RulesText&) const = default;
};

// What the agent's flags mean for the rules.
struct RulesOptions {
  RuleSettings defaults{};
  bool has_region = true;  // Without a region, a leased rule is an error.
};

// Parses "error", "allow" or "deny". The error names `field`.
Result<OnUnavailable> ParseOnUnavailable(std::string_view text, const std::string& field);

// Parses the files. A kInvalidArgument error names the file and the line.
Result<Rules> ParseRules(const std::vector<RulesText>& files, const RulesOptions& options = {});

// Reads one file, or all *.yaml and *.yml files in a directory.
Result<std::vector<RulesText>> ReadRulesFiles(const std::string& path);

}  // namespace holdfast::envoy
