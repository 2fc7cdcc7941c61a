// Parses HOLDFAST.ALLOW and CL.THROTTLE, takes their tokens, and writes their replies.
#include "agent/quota/resp_commands.h"

#include <utility>

#include "agent/quota/http_api.h"
#include "agent/quota/limit_response.h"
#include "common/base/text.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::agent {

const std::vector<resp::RespCommand>& QuotaCommands::commands() const {
  static const std::vector<resp::RespCommand> all{{"HOLDFAST.ALLOW", 1}, {"CL.THROTTLE", 4}};
  return all;
}

QuotaCommands::Retry QuotaCommands::Execute(const Arguments& arguments, resp::RespWriter& writer) {
  const resp::RespCommand& command = *resp::FindCommand(commands(), arguments.front());
  // Both commands have one optional argument.
  const std::size_t count = arguments.size() - 1;
  if (count < command.positional || count > command.positional + 1) {
    writer.Error("ERR", "wrong number of arguments for '" + Lower(command.name) + "' command");
    return nullptr;
  }
  if (command.name == "CL.THROTTLE") {
    return ExecuteThrottle(arguments, writer);
  }
  ExecuteAllow(arguments, writer);
  return nullptr;
}

// HOLDFAST.ALLOW pool [cost]
void QuotaCommands::ExecuteAllow(const Arguments& arguments, resp::RespWriter& writer) const {
  const Result<TokenRequest> request = ParseTokenRequest(
      std::string(arguments[1]), arguments.size() > 2 ? std::string(arguments[2]) : "");
  if (!request.ok()) {
    return WriteError(request.error(), writer);
  }
  const Result<TakeResult> taken = take_(request->pool, request->cost);
  if (!taken.ok()) {
    return WriteError(taken.error(), writer);
  }
  const bucket::Decision& decision = taken->decision;
  if (!decision.admitted && decision.verdict == bucket::Verdict::kAbovePool) {
    return WriteError(
        InvalidArgument("cost", "at most the burst of the pool",
                        "the cost exceeds the pool's burst, so the request can never be admitted"),
        writer);
  }
  resp::RespMap map(writer);
  map.Add("allowed", decision.admitted ? 1 : 0)
      .Add("left", static_cast<std::int64_t>(decision.left / kOneToken));
  if (!decision.admitted) {
    map.Add("reason", bucket::Name(decision.verdict))
        .Add("retry_after_ms",
             std::chrono::ceil<std::chrono::milliseconds>(decision.retry_after).count());
  }
  map.WriteTo(writer);
}

// CL.THROTTLE key max_burst count period [quantity]
QuotaCommands::Retry QuotaCommands::ExecuteThrottle(const Arguments& arguments,
                                                    resp::RespWriter& writer) {
  Result<Throttle> throttle = ParseThrottle({arguments.begin() + 1, arguments.end()});
  if (!throttle.ok()) {
    WriteError(throttle.error(), writer);
    return nullptr;
  }
  ThrottleCommand command{.throttle = std::move(*throttle)};
  if (TryThrottle(command, writer)) {
    return nullptr;
  }
  return [this, waiting = std::move(command)](resp::RespWriter& retry_writer) mutable {
    return TryThrottle(waiting, retry_writer);
  };
}

bool QuotaCommands::TryThrottle(ThrottleCommand& command, resp::RespWriter& writer) {
  const BootTime now = now_();
  const Throttle& throttle = command.throttle;
  const auto pool_state = pools_.EnsurePool(throttle.pool, throttle.limit, now);
  if (!pool_state.ok()) {
    WriteError(pool_state.error(), writer);
    return true;
  }
  bucket::Decision decision{.retry_after = Seconds(1)};
  bool has_lease = false;
  if (pool_state->exists) {
    const Result<TakeResult> taken = TakeForThrottle(command);
    if (!taken.ok()) {
      WriteError(taken.error(), writer);
      return true;
    }
    decision = taken->decision;
    has_lease = taken->lease.burst > 0;
    if (!has_lease) {
      pools_.OnLeaseMissing(throttle.pool, now);
    }
  }
  // A cost above the burst can never be paid, so such a command does not wait.
  if (!has_lease && !decision.admitted && pool_state->is_new &&
      throttle.cost <= throttle.limit.burst) {
    return false;
  }
  WriteThrottleReply(throttle, decision, writer);
  return true;
}

// A waiting command takes its cost once, which reports its demand. Until there is a lease, its
// retries take 0 tokens, because otherwise each retry would count as more demand.

Result<TakeResult> QuotaCommands::TakeForThrottle(ThrottleCommand& command) const {
  const Throttle& throttle = command.throttle;
  const auto take = [&](MilliTokens cost) { return take_(throttle.pool, cost); };
  const auto has_lease = [](const Result<TakeResult>& taken) {
    return taken.ok() && taken->lease.burst > 0;
  };
  const bool fits_burst = throttle.cost <= throttle.limit.burst;
  if (fits_burst && !std::exchange(command.demand_reported, true)) {
    Result<TakeResult> taken = take(throttle.cost);
    return throttle.cost > 0 || has_lease(taken) ? taken : take(throttle.price);
  }
  Result<TakeResult> taken = take(0);
  if (fits_burst && throttle.cost > 0 && has_lease(taken)) {
    return take(throttle.cost);
  }
  if (taken.ok()) {
    taken->decision.admitted = fits_burst && has_lease(taken);
  }
  return taken;
}

}  // namespace holdfast::agent
