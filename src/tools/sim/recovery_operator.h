// The token floor that a simulated operator passes to a restore or recovery.
#pragma once

#include <functional>

#include "service/replication/cluster_recovery.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// Runs a restore or recovery with this `--token-floor`, or without one if it is 0.
using RecoveryCommand = std::function<Result<engine::ClusterRecoveryReport>(core::Token floor)>;

// Usually passes no floor, or one that is far too low, so that the command must find its own. Only
// if it refuses does the operator look up `highest_token`, the highest one that has been granted.
Result<engine::ClusterRecoveryReport> RecoverAsOperator(Site& site, Dice& dice,
                                                        core::Token highest_token,
                                                        const RecoveryCommand& command);

}  // namespace holdfast::sim
