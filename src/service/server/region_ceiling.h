// Finds the highest fencing token that any region may have granted. Tokens jump when a domain
// changes its owner, so in a region the clock alone gives no safe floor for a restore.
#pragma once

#include "holdfast/result.h"
#include "service/core/domains/topology.h"
#include "service/core/terms.h"
#include "service/server/config.h"

namespace holdfast::server {

// Returns the highest ceiling, domain floor or last token that the global tier and the logs of the
// other regions report. `config` is that of a node of a region, which need not run. `known` is the
// topology of the restored state, and may be empty. It counts too, and says where to find the other
// regions while the tier is down.
//
// Blocks for a few seconds if a machine is silent. Fails with kUnavailable, giving the reasons, if
// neither the tier nor another region has a record of these regions, and with kInvalidArgument if
// the configuration cannot be used.
Result<core::Token> FindRegionCeiling(const Config& config, const core::Topology& known);

}  // namespace holdfast::server
