// Implements INCR, and the replacement of its placeholder.
#include "service/redis_locks/token_counter.h"

#include <algorithm>

#include "common/base/lock_name.h"
#include "service/redis_locks/set_commands.h"

namespace holdfast::redis_locks {
namespace {

bool IsSameReply(const Value& a, const Value& b) {  // NOLINT(misc-no-recursion)
  if (a.type != b.type || a.number != b.number || a.text != b.text ||
      a.items.size() != b.items.size()) {
    return false;
  }
  for (std::size_t at = 0; at < a.items.size(); ++at) {
    if (!IsSameReply(a.items[at], b.items[at])) {
      return false;
    }
  }
  return true;
}

bool IsSameStep(const core::KeyStep& a, const core::KeyStep& b) {
  return a.resource == b.resource && a.action == b.action && a.value == b.value && a.ttl == b.ttl;
}

}  // namespace

Value Increment(CommandContext& context, Arguments arguments) {
  WorkingSet& working_set = context.working_set;
  const WorkingSet::Key counter = working_set.Find(arguments[1]);
  if (auto failure = ValidateKeyAndValue(counter, "")) {
    return *failure;
  }
  if (working_set.Exists(counter)) {
    return Value::Error("ERR INCR returns a fencing token, and cannot change the value of a lock");
  }
  if (working_set.draws_token()) {
    return Value::Error("ERR a script or transaction can call INCR only once");
  }
  // A client that was paused between its SET and its INCR would fence off its own successor.
  if (const AcquiredLock* last = context.last_lock; last != nullptr && !last->resource.empty()) {
    const WorkingSet::Key lock = working_set.Find(KeyOfLockName(last->resource));
    if (working_set.Exists(lock) && !working_set.Equals(lock, last->value)) {
      Value error = Value::Error(
          "ERR no fencing token: the lock that this connection has just acquired already has "
          "another holder",
          Refusal::kLockLost);
      working_set.NoteRefusal(error.refusal, error.text, lock);
      return error;
    }
  }
  working_set.DrawToken(counter);
  return Value::Integer(context.token);
}

bool OnlyReturnsToken(RunResult with_placeholder, const RunResult& with_token, std::int64_t token) {
  FillInToken(with_placeholder.reply, token);
  return IsSameReply(with_placeholder.reply, with_token.reply) &&
         std::equal(with_placeholder.steps.begin(), with_placeholder.steps.end(),
                    with_token.steps.begin(), with_token.steps.end(), IsSameStep);
}

void FillInToken(Value& reply, std::int64_t token) {  // NOLINT(misc-no-recursion)
  const std::string placeholder = std::to_string(kTokenPlaceholder);
  const std::string digits = std::to_string(token);
  reply.number = reply.number == kTokenPlaceholder ? token : reply.number;
  for (std::size_t at = reply.text.find(placeholder); at != std::string::npos;
       at = reply.text.find(placeholder, at + digits.size())) {
    reply.text.replace(at, placeholder.size(), digits);
  }
  for (Value& item : reply.items) {
    FillInToken(item, token);
  }
}

}  // namespace holdfast::redis_locks
