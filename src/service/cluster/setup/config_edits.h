// Compares and changes a machine's TOML configuration setting by setting. Comments, and the lines
// of all other settings, stay as the operator wrote them.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::cluster {

using TextMap = std::map<std::string, std::string>;

std::optional<std::string> FindText(const TextMap& map, const std::string& key);
// Returns the keys that only one map has, or whose values differ.
std::vector<std::string> DifferingKeys(const TextMap& one, const TextMap& other);

// Maps keys such as "tls.cert" and "identity.billing.allow" to TOML values in a uniform spelling.
// It leaves out the retired settings, so they count as no edit, and a rewritten text loses them.
Result<TextMap> ParseSettings(const std::string& text);
// Returns the text with exactly the settings `wanted`. An error names one that it cannot change.
Result<std::string> RewriteSettings(std::string text, const TextMap& wanted);

// Returns `edited` with the changes that lead from `base` to `wanted`. It refuses a setting that
// both have changed differently, except for cluster.nodes, which always becomes that of `wanted`.
Result<std::string> MergeConfig(const std::string& base, const std::string& edited,
                                const std::string& wanted);

}  // namespace holdfast::cluster
