// The path of an operation: admit it, then plan and commit until a plan holds. The writes that end
// an operation, and what follows when their outcome is unknown, are in unknown_outcome.cc.
#include "orders/core/operation_runner.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/planted.h"
#include "common/base/status_macros.h"
#include "orders/core/json.h"
#include "orders/core/late_operations.h"
#include "orders/core/operation_lookup.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

constexpr std::size_t kGatheringsAtOnce = 16;

// Stores `fresh` as PENDING unless its key already has a record. Returns the record that the key
// has afterwards.
Task<Result<Operation>> BeginOperation(RetryContext& retry, const Operation& fresh,
                                       const Seal& seal) {
  const StoreRequest put = BeginWrite(fresh, seal);
  const StoreResult result = co_await retry.Send(Cause::kBegin, put);
  if (result.done()) {
    co_return fresh;
  }
  if (result.outcome != StoreOutcome::kGuardFailed) {
    co_return result.error();
  }
  const Key key = OperationKey(fresh.id);
  co_return co_await ReadOperation(retry, Cause::kBegin, key.id);
}

}  // namespace

Task<SubmitResult> OperationRunner::Submit(const KeyedRequest& keyed, const std::string& actor) {
  using Code = SubmitResult::Code;
  RetryContext retry(store_);
  OutcomeResolver first(NewOperation(keyed), actor, retry, chain_, metrics_);
  const Operation& fresh = first.operation();
  retry.SetLogContext(fresh.id, keyed.traceparent);
  std::optional<Failure> refusal;
  Result<Operation> stored = co_await Admit(retry, first, keyed, refusal);
  if (fresh.has_ended()) {
    co_return SubmitResult{Code::kEnded, Finish(retry, first, false)};
  }
  if (!stored.ok()) {
    const bool invalid = !stored.error().field.empty();
    co_return SubmitResult{.code = invalid ? Code::kInvalid : Code::kUnknown,
                           .error = stored.error()};
  }
  const bool repeated = stored->id != fresh.id;
  if (repeated) {
    if (std::optional<SubmitResult> result = RespondToRetry(fresh, *stored)) {
      co_return std::move(*result);
    }
    retry.SetLogContext(stored->id, keyed.traceparent);
  }
  OutcomeResolver resolver(std::move(*stored), actor, retry, chain_, metrics_);
  if (refusal.has_value() && !repeated && !resolver.operation().has_ended()) {
    co_await resolver.Fail(*refusal);
  } else {
    co_await Execute(retry, resolver, keyed.request);
  }
  Operation operation = Finish(retry, resolver, repeated);
  if (Planted(Bug::kNewKeyAtRetry) && !operation.has_ended()) {
    KeyedRequest rekeyed = keyed;
    rekeyed.key += "+";
    co_return co_await Submit(rekeyed, actor);
  }
  if (store_.seal().IsRestored(operation)) {
    // The service must not promise to finish it, because only another request may (rule O20).
    co_return SubmitResult{.code = Code::kUnknown,
                           .error = UnavailableError("it did not finish in time")};
  }
  const Code code = operation.has_ended() ? Code::kEnded : Code::kAccepted;
  co_return SubmitResult{code, std::move(operation)};
}

Task<Operation> OperationRunner::Resume(const Operation& operation, const std::string& actor) {
  RetryContext retry(store_);
  retry.SetLogContext(operation.id, operation.traceparent);
  co_return co_await TakeOver(retry, operation, actor);
}

Task<Operation> OperationRunner::TakeOver(RetryContext& retry, const Operation& operation,
                                          const std::string& actor) {
  HF_CHECK(!operation.has_ended(), "only a pending operation is resumed");
  OutcomeResolver resolver(operation, actor, retry, chain_, metrics_);
  const Result<Request> request = FromJson<Request>(operation.request);
  if (request.ok() && ToHex(Hash128(operation.request)) == operation.fingerprint) {
    co_await Execute(retry, resolver, *request);
  } else {
    const Error damaged = CorruptError("the stored request is not the one that was put");
    co_await resolver.HandleStoreError(damaged);
  }
  co_return Finish(retry, resolver, true);
}

Task<Operation> OperationRunner::GiveUp(const Operation& operation, const Failure& failure,
                                        const std::string& actor) {
  HF_CHECK(!operation.has_ended(), "only a pending operation is given up");
  HF_CHECK(operation.is_from_caller(), "the service's own operations are never given up");
  RetryContext retry(store_);
  retry.SetLogContext(operation.id, operation.traceparent);
  OutcomeResolver resolver(operation, actor, retry, chain_, metrics_);
  co_await resolver.Fail(failure);
  co_return Finish(retry, resolver, true);
}

Operation OperationRunner::NewOperation(const KeyedRequest& keyed) {
  HF_CHECK(!keyed.key.empty(), "a request has an idempotency key");
  std::string request = ToJson(keyed.request);
  std::string fingerprint = ToHex(Hash128(request));
  return {.id = fmt::format("{}{:016x}", HashOfKey(keyed.principal, keyed.key), env_.Random()),
          .kind = keyed.request.kind,
          .principal = keyed.principal,
          .key = keyed.key,
          .fingerprint = std::move(fingerprint),
          .request = std::move(request),
          .traceparent = keyed.traceparent,
          .begun = env_.NowMillis()};
}

// Validates and stores the request, and returns the record of its key. An error that names a field
// means that the request is wrong. If this has committed the operation, `fresh` has ended and the
// result is empty. If it has found that a new order must fail, `refusal` saves a second plan.
Task<Result<Operation>> OperationRunner::Admit(RetryContext& retry, OutcomeResolver& fresh,
                                               const KeyedRequest& keyed,
                                               std::optional<Failure>& refusal) {
  if (!keyed.released_key.empty()) {
    const std::string hash = HashOfKey(keyed.principal, keyed.released_key);
    Result<Operation> earlier = co_await ReadOperation(retry, Cause::kBegin, hash);
    if (earlier.ok() || earlier.error().code != ErrorCode::kNotFound) {
      co_return earlier;
    }
  }
  const Request& request = keyed.request;
  Record order;
  const Status valid = co_await planner_.Validate(retry, request, order);
  if (valid.ok() && !request.creates_order()) {
    const BootTime arrived = retry.deadline() - store_.retry_timeout();
    const Result<Arrival> arrival = co_await ReadArrival(retry, stock_, request, order, arrived);
    HF_CO_RETURN_IF_ERROR(arrival);
    fresh.SetArrival(*arrival);
  }
  if (!valid.ok()) {
    // A request that was admitted once keeps its response, even if it would be invalid by now.
    const Key key = OperationKey(fresh.operation().id);
    Result<Operation> earlier = co_await ReadOperation(retry, Cause::kBegin, key.id);
    co_return !earlier.ok() && earlier.error().code == ErrorCode::kNotFound ? valid.error()
                                                                            : earlier;
  }
  if (NeedsClaim(request, order)) {
    const Status claimed = co_await CommitOrClaim(retry, fresh, request, order);
    HF_CO_RETURN_IF_ERROR(claimed);
  } else if (single_commit_) {
    Plan plan = co_await planner_.MakePlan(retry, fresh.operation(), request, true);
    if (const auto* effect = std::get_if<Effect>(&plan)) {
      co_await fresh.CommitUnstored(*effect);
    } else if (auto* failure = std::get_if<Failure>(&plan);
               failure != nullptr && request.creates_order()) {
      refusal = std::move(*failure);
    }
  }
  if (fresh.operation().has_ended()) {
    co_return Operation();
  }
  co_return co_await BeginOperation(retry, fresh.operation(), store_.seal());
}

// A request that is stored as pending must first claim its reservation (rule O25). To save both
// writes, it makes one attempt to commit at once, unless the hold could end during that attempt.
Task<Status> OperationRunner::CommitOrClaim(RetryContext& retry, OutcomeResolver& fresh,
                                            const Request& request, const Record& order) {
  if (GetTime(order, kDue) - fresh.operation().begun > store_.retry_timeout()) {
    retry.SetAttemptsMax(1);
    const Plan plan = co_await planner_.MakePlan(retry, fresh.operation(), request, true);
    StoreOutcome outcome = StoreOutcome::kDataFailed;
    if (const auto* effect = std::get_if<Effect>(&plan)) {
      outcome = co_await fresh.CommitUnstored(*effect);
    }
    retry.SetAttemptsMax(RetryContext::kAttemptsMax);
    // If the key has a record, the request that stored it has made the claim.
    if (outcome == StoreOutcome::kDone || outcome == StoreOutcome::kGuardFailed) {
      co_return Status();
    }
  }
  const StoreRequest claim = ClaimWrite(request.order, OperationKey(fresh.operation().id).id);
  const StoreResult result = co_await retry.Send(Cause::kBegin, claim);
  // The condition fails if the hold has ended, and then there is nothing to protect.
  const bool settled = result.done() || result.outcome == StoreOutcome::kGuardFailed;
  co_return settled ? Status() : result.error();
}

// Handles a request whose key already has the operation `stored`. Returns nothing if that operation
// is abandoned, so that this request should take it over.
std::optional<SubmitResult> OperationRunner::RespondToRetry(const Operation& fresh,
                                                            const Operation& stored) {
  if (stored.fingerprint != fresh.fingerprint) {
    ++metrics_.key_mismatches;
    return SubmitResult{SubmitResult::Code::kKeyReused, stored};
  }
  if (stored.has_ended()) {
    ++metrics_.record_replays;
    return SubmitResult{SubmitResult::Code::kEnded, stored, true};
  }
  if (!recovery_.IsAbandoned(stored) && !store_.seal().IsRestored(stored)) {
    return SubmitResult{SubmitResult::Code::kStillRunning, stored};
  }
  return std::nullopt;
}

// Plans and commits until the operation has ended, the store fails, or the retries are used up.
Task<> OperationRunner::Execute(RetryContext& retry, OutcomeResolver& resolver,
                                const Request& request) {
  bool again = !resolver.operation().has_ended();
  for (int plans = 0; again; ++plans) {
    const Plan plan = co_await planner_.MakePlan(retry, resolver.operation(), request, plans == 0);
    again = false;
    if (const auto* effect = std::get_if<Effect>(&plan)) {
      again = co_await resolver.Commit(*effect);
    } else if (const auto* gatherings = std::get_if<GatherFirst>(&plan)) {
      again = co_await GatherAll(retry, resolver, *gatherings);
    } else if (const auto* earlier = std::get_if<FinishFirst>(&plan)) {
      again = co_await FinishEarlier(retry, resolver, earlier->operation);
    } else if (const auto* failure = std::get_if<Failure>(&plan)) {
      co_await resolver.Fail(*failure);
    } else {
      co_await resolver.HandleStoreError(std::get<Error>(plan));
    }
    // The first plan is optimistic, so its refusal is no sign of contention and needs no backoff.
    if (again && plans > 0) {
      again = co_await retry.BackOff(StoreOutcome::kConflict, plans);
    }
  }
  co_return Done();
}

// Returns true if `waiter` should be planned again. A recent operation is left to its own request,
// because two commits of it would only conflict.
Task<bool> OperationRunner::FinishEarlier(RetryContext& retry, OutcomeResolver& waiter,
                                          const Operation& earlier) {
  if (env_.NowMillis() - earlier.begun < kSimultaneous) {
    co_return true;
  }
  const Operation after = co_await TakeOver(retry, earlier, waiter.actor());
  if (!after.has_ended()) {
    const Error waits = UnavailableError("it waits for the operation " + earlier.id);
    co_await waiter.HandleStoreError(waits);
  }
  co_return after.has_ended();
}

// Runs the gatherings of a plan. Returns true if all have ended, so that the parent can be planned
// again. A large order can need dozens, so several run at once, and none starts after the deadline.
Task<bool> OperationRunner::GatherAll(RetryContext& retry, OutcomeResolver& parent,
                                      const GatherFirst& gatherings) {
  HF_CHECK(!gatherings.empty(), "a plan that needs gathering names an item");
  for (auto next = gatherings.begin(); next != gatherings.end();) {
    if (retry.timed_out()) {
      co_return false;
    }
    std::vector<Task<Status>> running;
    for (; next != gatherings.end() && running.size() < kGatheringsAtOnce; ++next) {
      running.push_back(Gather(retry, parent, *next));
    }
    const std::vector<Status> results = co_await All(running);
    for (const Status& result : results) {
      if (!result.ok()) {
        co_await parent.HandleStoreError(result.error());
        co_return false;
      }
    }
  }
  co_return true;
}

// Runs a gathering as an operation of its own, until it has ended.
Task<Status> OperationRunner::Gather(RetryContext& retry, const OutcomeResolver& parent,
                                     const Gathering& gathering) {
  const Operation fresh = NewOperation({.key = gathering.key,
                                        .request = gathering.request,
                                        .traceparent = parent.operation().traceparent});
  Result<Operation> begun = co_await BeginOperation(retry, fresh, store_.seal());
  if (!begun.ok() || begun->has_ended()) {
    co_return begun.ok() ? Status() : begun.error();
  }
  OutcomeResolver resolver(std::move(*begun), parent.actor(), retry, chain_, metrics_);
  co_await Execute(retry, resolver, gathering.request);
  co_return Finish(retry, resolver, false).has_ended()
      ? Status()
      : UnavailableError("the units of " + Quoted(gathering.request.item) +
                         " are not gathered yet");
}

// Updates the metrics, and writes an audit row unless the operation ended smoothly. `taken_over`
// means that someone else had left it pending.
Operation OperationRunner::Finish(const RetryContext& retry, OutcomeResolver& resolver,
                                  bool taken_over) {
  const Operation& operation = resolver.operation();
  const bool needed_recovery = taken_over || retry.saw_unknown_outcome();
  if (resolver.ended_here()) {
    ++metrics_.ended[{operation.kind, operation.state}];
    if (needed_recovery) {
      metrics_.recovery.Record(std::max(env_.NowMillis() - operation.begun, Duration(0)));
    }
  }
  if (operation.has_ended() ? resolver.ended_here() && operation.state == State::kCommitted
                            : Planted(Bug::kChainNamesUnfinished)) {
    chain_.Add(operation.id);
  }
  if (needed_recovery || !operation.has_ended()) {
    audit_.AppendInBackground(operation.id, {.by = resolver.actor(),
                                             .why = resolver.last_error(),
                                             .state = recovery_.GetVisibleState(operation),
                                             .attempts = retry.attempts()});
  }
  return resolver.TakeOperation();
}

}  // namespace holdfast::orders
