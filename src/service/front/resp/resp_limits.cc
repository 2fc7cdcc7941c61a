// The methods of RespConnection that serve HOLDFAST.ALLOW and CL.THROTTLE at a server. Each command
// is one take from a central pool.
#include <fmt/format.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/core/validate.h"
#include "service/front/resp/resp_connection.h"

namespace holdfast::resp {
namespace {

constexpr Duration kOverloadRetry = Seconds(1);

core::Command TakeCommand(const std::string& principal, std::string name_space,
                          limits::Price&& price, const std::optional<core::LimitSpec>& definition) {
  core::TakeTokens take;
  take.lines.push_back({.pool = std::move(price.pool),
                        .key = std::move(price.key),
                        .cost = price.cost,
                        .action = price.action,
                        .definition = definition,
                        .wait = price.wait,
                        .window = price.window});
  return {principal, std::move(name_space), std::move(take)};
}

// A take that the engine has no room for is refused, so that a flood cannot switch a limit off.
Result<limits::Decision> DecisionOfTake(const engine::Reply& reply) {
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    if (error->code != ErrorCode::kOverloaded) {
      return *error;
    }
    return limits::Decision{.reason = limits::Reason::kOverloaded,
                            .mode = limits::Mode::kCentral,
                            .retry_after = kOverloadRetry};
  }
  const auto* taken = std::get_if<core::TokensTaken>(&std::get<core::Outcome>(reply.answer));
  if (taken == nullptr) {
    return NotFoundError("there is no such namespace");
  }
  HF_CHECK(taken->results.size() == 1, "a take has one result for each line");
  return limits::ToDecision(taken->results.front(), limits::Mode::kCentral);
}

void WriteAllowResult(const std::string& pool, const Result<limits::Decision>& decision,
                      RespWriter& writer) {
  if (decision.ok() && decision->reason == limits::Reason::kNoPool) {
    WriteError({ErrorCode::kNotFound,
                "there is no central pool " + pool +
                    ": create it with `holdfast quota create --mode central`, or send the command "
                    "to an agent if the pool is leased",
                "pool", "an existing central pool"},
               writer);
  } else if (decision.ok()) {
    WriteAllowReply(pool, *decision, writer);
  } else {
    WriteError(decision.error(), writer);
  }
}

void WriteThrottleResult(std::uint64_t limit, const Result<limits::Decision>& decision,
                         RespWriter& writer) {
  if (decision.ok()) {
    WriteThrottleDecision(limit, *decision, writer);
  } else {
    WriteError(decision.error(), writer);
  }
}

}  // namespace

void RespConnection::ExecuteAllow(const std::vector<std::string_view>& arguments) {
  pacer_.Count(take_usage_);
  Result<AllowCommand> allow = ParseAllow(arguments);
  if (!allow.ok()) {
    return Answer([&](RespWriter& writer) { WriteParseError(allow.error(), writer); });
  }
  std::string pool = allow->price.pool;
  engine::Request request =
      TakeCommand(session_.caller->principal, std::move(allow->name_space).value_or("default"),
                  std::move(allow->price), std::nullopt);
  if (const Status valid = core::Validate(std::get<core::Command>(request)); !valid.ok()) {
    return AnswerError(valid.error());
  }
  if (const Status permitted = loop().Permit(*session_.caller, request); !permitted.ok()) {
    return AnswerError(permitted.error());
  }
  Slot& slot = NewSlot();
  slot.limit_command = LimitCommand::kAllow;
  slot.pool = std::move(pool);
  slot.tag = loop().Propose(*this, CookieOfLast(), std::move(request));
}

void RespConnection::ExecuteThrottle(const std::vector<std::string_view>& arguments) {
  pacer_.Count(take_usage_);
  const Result<ThrottleCommand> throttle = ParseThrottle(arguments);
  if (!throttle.ok()) {
    return Answer([&](RespWriter& writer) { WriteParseError(throttle.error(), writer); });
  }
  const std::int64_t database = redis_->state().database();
  engine::Request request =
      TakeCommand(session_.caller->principal, core::NamespaceOfDatabase(database),
                  ThrottlePrice(*throttle), ThrottleSpec(*throttle));
  if (const Status permitted = loop().Permit(*session_.caller, request); !permitted.ok()) {
    return AnswerError(permitted.error());
  }
  Slot& slot = NewSlot();
  slot.limit_command = LimitCommand::kThrottle;
  slot.throttle_limit = throttle->max_burst + 1;
  // Only the first take in a database is kept for a second attempt. Later commands wait for it.
  if (std::exchange(throttle_database_, database) != database) {
    slot.setup = std::make_unique<ThrottleSetup>(std::get<core::Command>(request));
    awaits_setup_ = true;
  }
  slot.tag = loop().Propose(*this, CookieOfLast(), std::move(request));
}

void RespConnection::OnTakeReply(std::uint32_t cookie, const engine::Reply& reply) {
  Slot& slot = SlotOf(cookie);
  if (slot.setup != nullptr) {
    if (!slot.setup->OnReply(reply)) {
      slot.tag = loop().Propose(*this, cookie, slot.setup->BuildRequest());
      return;
    }
    awaits_setup_ = false;
  }
  slot.tag = 0;
  const Result<limits::Decision> decision = DecisionOfTake(reply);
  RespWriter writer(&slot == &slots_.front() ? stream_.output() : slot.reply, slot.version);
  if (slot.limit_command == LimitCommand::kAllow) {
    WriteAllowResult(slot.pool, decision, writer);
  } else {
    WriteThrottleResult(slot.throttle_limit, decision, writer);
    // The next command checks the set-up again if it is unfinished, or if the namespace is gone.
    if (slot.setup != nullptr ? std::holds_alternative<Error>(reply.answer)
                              : !decision.ok() && decision.error().code == ErrorCode::kNotFound) {
      throttle_database_.reset();
    }
  }
  held_back_ += slot.reply.size();
  FlushSlots();
}

}  // namespace holdfast::resp
