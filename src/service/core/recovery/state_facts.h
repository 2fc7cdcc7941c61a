// What a recovery needs to know about a state that it does not continue, such as a newer backup's.
#pragma once

#include <cstdint>
#include <vector>

#include "service/core/command.h"
#include "service/core/identities/messages.h"
#include "service/core/recovery/messages.h"
#include "service/core/recovery/token_floor.h"

namespace holdfast::core {

class Machine;

struct StateFacts {
  TokenSighting last;
  std::uint64_t index = 0;
  // How long its clients may rely on it, without a failover grace. The floor is not used.
  BeginRecovery blocks;
  std::vector<IdentityRecord> identities;  // They include removed ones, and are sorted by name.
  std::vector<auth::TokenHash> revoked_tokens;
  std::vector<auth::TokenHash> revoked_file_tokens;

  static StateFacts Of(const Machine& machine);

  // Each recovery continues above all earlier tokens, so this orders the states of one service by
  // their recoveries and then by their positions in the log. It does not depend on their clocks.
  bool IsOlderThan(const StateFacts& other) const {
    return last.token != other.last.token ? last.token < other.last.token : index < other.index;
  }
  // Whether `other` is older by that order, but its log was still written after this one had ended.
  // This one is then a restore that was given up, or was only a drill.
  bool IsOutlivedBy(const StateFacts& other, WallTime now) const;
};

// Returns what `own` and the other states of its service know together. The newest has the last
// word about identities, but a revocation or removal counts in any of them: an older state may be
// the end of a log from which a restore has branched off without knowing it.
StateFacts MergeFacts(StateFacts own, std::vector<StateFacts> others, WallTime now);

// Returns the commands that give `machine` the identities and revocations of `known`.
std::vector<Command> PlanIdentityChanges(const Machine& machine, const StateFacts& known);

template <typename A>
void Archive(A& a, StateFacts& f) {
  a(f.last.token, f.last.time, f.index, f.blocks, f.identities, f.revoked_tokens,
    f.revoked_file_tokens);
}

}  // namespace holdfast::core
