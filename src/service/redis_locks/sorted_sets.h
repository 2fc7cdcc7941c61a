// The sorted sets in which Symfony Lock keeps an exclusive lock. Such a set has two members, the
// holder's random token and "__write__", and their score is the time at which the lock expires.
//
// The set is stored as an ordinary lock whose value names the holder. Its scores are computed from
// the lock's remaining time, so the lock does not depend on the wall clock. No other set can be
// stored, and only scripts can use these commands.
#pragma once

#include "service/redis_locks/commands.h"

namespace holdfast::redis_locks {

// The value of such a lock is this prefix, followed by the holder's token.
inline constexpr std::string_view kSortedSetPrefix = "holdfast:zset:";

std::span<const Command> SortedSetCommands();
// Returns whether an existing key is a sorted set.
bool IsSortedSet(const WorkingSet& working_set, WorkingSet::Key key);
// Returns an error reply if a script has left a set without "__write__", which is a shared lock.
std::optional<Value> CheckSortedSetsAreExclusive(const WorkingSet& working_set);

}  // namespace holdfast::redis_locks
