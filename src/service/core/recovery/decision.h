// Decides how a log continues after a restore or recovery: its token floor, its blocks and its
// identities. Single servers and clusters share it.
#pragma once

#include <optional>
#include <vector>

#include "holdfast/result.h"
#include "service/core/recovery/promises.h"
#include "service/core/recovery/state_facts.h"
#include "service/core/recovery/token_floor.h"

namespace holdfast::core {

// What the operator says, and what has been found outside of the state that is recovered.
struct RecoveryRequest {
  Token token_floor = 0;  // `--token-floor`, or 0.
  Duration block{};       // See RecoverySettings.
  bool block_for_policy = false;
  // See FloorEvidence for these three.
  Token reported_token = 0;
  Token reserved_token = 0;
  bool is_final = false;
  // For a region: the highest ceiling of the tier and the other regions, or why it is unknown.
  std::optional<Result<Token>> region_ceiling = std::nullopt;
  std::vector<StateFacts> backups = {};  // The other states of the same service.
};

struct RecoveryDecision {
  TokenFloor floor;
  std::optional<WallTime> state_time;  // That of the last batch that is kept, if any is.
  StateFacts known;                    // What the state and the backups know together.
  std::vector<ShortBlock> short_blocks;
};

// `machine` is empty if no state is left. The errors are those of ChooseTokenFloor.
Result<RecoveryDecision> DecideRecovery(const Machine& machine, const RecoveryRequest& request,
                                        WallTime now);

// The log must have all of these before it serves a client.
struct RecoveryCommands {
  BeginRecovery begin;
  std::vector<Command> identity_changes = {};
};

// `known` is that of a RecoveryDecision. It is absent if an earlier release made the decision.
RecoveryCommands PlanRecoveryCommands(const Machine& machine, const RecoverySettings& settings,
                                      const std::optional<StateFacts>& known,
                                      Duration failover_grace);

}  // namespace holdfast::core
