#include "service/core/recovery/decision.h"

#include <algorithm>

#include "service/core/domains/domains.h"
#include "service/core/machine.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

BeginRecovery PlanOwnBlocks(const Machine& machine, const RecoverySettings& settings) {
  // The default policy of an empty state says nothing about the lost one.
  return machine.index() > 0 ? machine.PlanRecovery(settings) : Promises().Plan(settings);
}

FloorEvidence GatherEvidence(const Machine& machine, const RecoveryRequest& request,
                             const StateFacts& known) {
  FloorEvidence evidence{.reported = request.reported_token,
                         .reserved = request.reserved_token,
                         .is_final = request.is_final,
                         .given = request.token_floor};
  if (known.index > 0) {
    evidence.newest = known.last;
  }
  for (const Region& region : machine.domains().topology().regions) {
    evidence.ceiling = std::max(evidence.ceiling, region.ceiling);
  }
  if (const auto& ceiling = request.region_ceiling; ceiling.has_value() && ceiling->ok()) {
    evidence.ceiling = std::max(evidence.ceiling, **ceiling);
  } else if (ceiling.has_value()) {
    evidence.unknown_jumps =
        "a region's tokens follow those of the others, but " + ceiling->error().message;
  } else if (machine.domains().IsRegion()) {
    evidence.unknown_jumps =
        "a region's tokens follow those of the others, but no --config says where they are";
  }
  return evidence;
}

}  // namespace

Result<RecoveryDecision> DecideRecovery(const Machine& machine, const RecoveryRequest& request,
                                        WallTime now) {
  RecoverySettings settings{.block = request.block, .block_for_policy = request.block_for_policy};
  const bool knows_no_policy = machine.index() == 0 && request.backups.empty();
  if (knows_no_policy && settings.block == Duration{}) {
    // No policy allows a longer lease, and by default no Redis lock is longer either.
    settings.block = Policy{}.redis_ttl_max;
  }
  StateFacts own = StateFacts::Of(machine);
  own.blocks = PlanOwnBlocks(machine, settings);
  if (knows_no_policy) {
    own.blocks.others.quota = CountedFor(kQuotaLeaseMax + kReserveTime);
  }
  StateFacts known = MergeFacts(std::move(own), request.backups, now);
  Result<TokenFloor> floor = ChooseTokenFloor(GatherEvidence(machine, request, known), now);
  if (!floor.ok()) {
    return floor.error();
  }
  settings.block_for_policy = true;
  std::vector<ShortBlock> short_blocks =
      FindShortBlocks(known.blocks, PlanOwnBlocks(machine, settings));
  return RecoveryDecision{std::move(*floor),
                          machine.index() > 0 ? std::optional(machine.last_wall()) : std::nullopt,
                          std::move(known), std::move(short_blocks)};
}

RecoveryCommands PlanRecoveryCommands(const Machine& machine, const RecoverySettings& settings,
                                      const std::optional<StateFacts>& known,
                                      Duration failover_grace) {
  RecoveryCommands commands{PlanOwnBlocks(machine, settings)};
  if (known.has_value()) {
    commands.begin = LongerBlocks(commands.begin, known->blocks);
    commands.identity_changes = PlanIdentityChanges(machine, *known);
  }
  commands.begin.others.locks += failover_grace;
  for (NamespaceBlock& block : commands.begin.namespaces) {
    block.times.locks += failover_grace;
  }
  return commands;
}

}  // namespace holdfast::core
