#include "service/cluster/setup/hosts.h"

#include <map>
#include <vector>

#include <fmt/core.h>

#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "service/cluster/supervisor/preflight.h"

namespace holdfast::cluster {

Result<Machines> ParseHosts(const std::string& text, const char* flag, bool resolves) {
  HF_ASSIGN_OR_RETURN(const Machines machines, ParseMachines(text, flag));
  if (!resolves) {
    return machines;
  }
  std::map<std::string, std::string> names_by_address;
  for (const Machine& machine : machines) {
    const Result<std::vector<std::string>> addresses = Resolve(machine.BareHost());
    if (!addresses.ok()) {
      return InvalidArgument(flag, "host names that resolve, or --no-resolve",
                             addresses.error().message);
    }
    const std::string& address = addresses->front();
    const auto [other, is_new] =
        names_by_address.emplace(fmt::format("{} {}", address, machine.port), machine.host);
    if (!is_new) {
      return InvalidArgument(
          flag, "one address for each machine, or --no-resolve",
          fmt::format("{} and {} are both the address {}", other->second, machine.host, address));
    }
  }
  return machines;
}

Result<RegionRequest> ParseRegion(const std::string& text, bool resolves) {
  const std::size_t equals = text.find('=');
  RegionRequest region{text.substr(0, equals), {}};
  HF_RETURN_IF_ERROR(names::ValidateLabel(region.name, "--region"));
  if (equals != std::string::npos) {
    HF_ASSIGN_OR_RETURN(region.machines, ParseHosts(text.substr(equals + 1), "--region", resolves));
  }
  return region;
}

}  // namespace holdfast::cluster
