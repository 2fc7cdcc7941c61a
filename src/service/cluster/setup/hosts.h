// Reads the machines that an administrator types, and checks their host names with the resolver.
#pragma once

#include <string>

#include "holdfast/result.h"
#include "service/cluster/setup/layout.h"

namespace holdfast::cluster {

// Is ParseMachines. With `resolves`, it also fails if a host name does not resolve, or if two
// machines are at one address.
Result<Machines> ParseHosts(const std::string& text, const char* flag, bool resolves);
// Splits NAME=HOST,... The list is empty for a name alone.
Result<RegionRequest> ParseRegion(const std::string& text, bool resolves);

}  // namespace holdfast::cluster
