// Tells whether the aliases in a region's log can be trusted (rule G13 in
// docs/internals/protocols/regions.md).
//
// A log that is new, or was restored from a backup, may lack aliases and may have stale ones. Every
// node must be able to tell this from the log alone, because a new leader has to serve local names
// without the global tier. The state has no field for it. Until
// the aliases are settled, the leader therefore logs the tier's response with a negative revision,
// which no etcd has. This code is pure.
#pragma once

#include <cstdint>

#include "common/base/planted.h"
#include "service/core/domains/domains.h"
#include "service/engine/front.h"

namespace holdfast::region {

// A log passes through these states in this order, and may skip some.
enum class AliasState : std::uint8_t {
  kNotJoined,    // The log knows nothing of the tier.
  kUnconfirmed,  // The tier has no record of the aliases, so an operator must confirm them.
  kRestoring,    // The aliases in the log are right, but some are still missing.
  kSettled,      // The log is authoritative, and the tier has a copy.
};

inline constexpr std::int64_t kRevisionWhileUnconfirmed = -2;
inline constexpr std::int64_t kRevisionWhileRestoring = -1;

inline AliasState AliasStateOf(const core::Domains& domains) {
  if (Planted(Bug::kRecoveryForgetsAliases)) {
    return AliasState::kSettled;
  }
  if (!domains.HasTopology()) {
    return AliasState::kNotJoined;
  }
  const std::int64_t revision = domains.topology().revision;
  return revision >= 0                         ? AliasState::kSettled
         : revision == kRevisionWhileRestoring ? AliasState::kRestoring
                                               : AliasState::kUnconfirmed;
}

// Whether an unsettled log shows that state was lost. If not, it may be a cluster that is joining
// for the first time, or an empty log in the place of a lost one.
inline bool ShowsLostState(const core::Domains& domains) {
  return domains.changed_at() != 0;
}

// Whether the request reads or changes locks, sessions or keys, as opposed to policies and pools.
bool IsAboutLocks(const engine::Request& request);
// Whether the request can hand out a new lock or fencing token.
bool CanGrant(const engine::Request& request);

}  // namespace holdfast::region
