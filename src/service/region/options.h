// The settings of a node that is part of a region: the [global] table of its configuration.
#pragma once

#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/core/terms.h"

namespace holdfast::region {

struct Options {
  // The name of this region.
  std::string name;
  // All keys of the global tier start with this prefix.
  std::string prefix = "/holdfast-global";
  // How long a renewal lets a region serve. This value is used only when this region creates or
  // rebuilds the tier; otherwise the value that is stored in the tier applies.
  Duration validity = Seconds(6);
  // Where other regions and their clients reach this region. If empty, the addresses of the
  // region's nodes are published.
  std::vector<std::string> addresses;
  std::vector<std::string> client_addresses;
  // The node's `failover_grace`, by which a change of leaders can lengthen a lease.
  Duration failover_grace = Seconds(10);

  // Only tests change the remaining values.

  // How far a renewal sets the region's token ceiling ahead of its last fencing token.
  core::Token token_step = core::Token{1} << 30U;
  // How long a region waits before it promotes a domain with advisory namespaces, and before it
  // promotes any domain a second time.
  Duration takeover_delay = Seconds(60);
};

}  // namespace holdfast::region
