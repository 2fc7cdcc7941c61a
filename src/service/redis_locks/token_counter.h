// INCR as lock libraries use it: it returns a fencing token, and stores no counter.
//
// The token is drawn when the changes are committed, which is after a script has run. A script
// therefore sees a placeholder, which the executor replaces in the reply.
#pragma once

#include "service/redis_locks/commands.h"

namespace holdfast::redis_locks {

// No client is likely to send this number, and Lua can hold it in a float.
inline constexpr std::int64_t kTokenPlaceholder = 9'007'199'254'740'881;

Value Increment(CommandContext& context, Arguments arguments);

// Returns an error if the finished run asks for a token on behalf of a lock that has been lost. A
// client that was paused between its SET and its INCR would otherwise fence off its own successor.
std::optional<Value> CheckLastLockIsHeld(WorkingSet& working_set, const AcquiredLock& last);

// The reply and the steps of one run of a job.
struct RunResult {
  Value reply;
  std::vector<core::KeyStep> steps;
};
// Returns whether a run with the placeholder and one with `token` differ only where the reply has
// the token. Otherwise the script depends on a number that it cannot know.
bool OnlyReturnsToken(RunResult with_placeholder, const RunResult& with_token, std::int64_t token);
// Replaces the placeholder in the integers and texts of a reply.
void FillInToken(Value& reply, std::int64_t token);

}  // namespace holdfast::redis_locks
