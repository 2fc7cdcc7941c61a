// Reads the `limits` list of a rules file, which defines named local limits.
#pragma once

#include <map>
#include <string>

#include "agent/envoy/rules.h"
#include "agent/envoy/yaml_reader.h"

namespace holdfast::envoy {

// Adds the entries of `list` to `limits`. Mistakes are recorded in `yaml`.
void ReadLocalLimits(const YAML::Node& list, YamlReader& yaml,
                     std::map<std::string, LocalLimit>& limits);

}  // namespace holdfast::envoy
