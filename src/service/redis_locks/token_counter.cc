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
  working_set.DrawToken(counter);
  return Value::Integer(context.token);
}

std::optional<Value> CheckLastLockIsHeld(WorkingSet& working_set, const AcquiredLock& last) {
  if (last.resource.empty() || !working_set.draws_token()) {
    return std::nullopt;
  }
  const std::vector<core::KeyStep> steps = working_set.BuildSteps();
  if (std::any_of(steps.begin(), steps.end(), [](const core::KeyStep& step) {
        return step.action == core::KeyAction::kGrant;
      })) {
    return std::nullopt;  // The token is that of the new lock.
  }
  if (working_set.Equals(working_set.Find(KeyOfLockName(last.resource)), last.value)) {
    return std::nullopt;
  }
  return Value::Error(
      "ERR no fencing token: this connection no longer holds the lock that it has acquired last",
      Refusal::kLockLost);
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
