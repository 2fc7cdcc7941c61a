// Resolves the unknown outcome of an order.
//
// When a write times out, the service cannot tell whether it was lost, was applied, or is still on
// its way. It never guesses, and it never undoes anything. It relies on one record instead.
//
// Each request (an "operation") is stored as PENDING before it changes anything. Only two writes
// can end it: the transaction that applies the order and sets COMMITTED, and a write that sets
// FAILED. Both have the same condition, called the guard: "this record is still PENDING". So at
// most one of them ever succeeds, however many are sent and however late they arrive.
//
// That makes it safe to resolve an unknown outcome by writing again:
//
//  1. Commit() or Fail() sends its write, and retries it until the store gives a clear response or
//     the timeout passes (8 s by default). If the stock or the order has changed since the commit
//     was planned, the service makes a new plan and repeats this step.
//  2. RecordResponse() interprets the last response. If the write succeeded, the operation has
//     ended. If the guard failed, it had already ended, through an earlier attempt or another
//     instance of the service, and the stored record says how.
//  3. After any other response the outcome is still unknown. The record is left as it is, and the
//     caller gets "202 Accepted" instead of a result.
//  4. When the record has been PENDING for 10 s, RecoveryPolicy lets anyone start again at step 1:
//     a caller that repeats the request, or the background reconciler. After an hour the reconciler
//     uses Fail() instead of Commit().
//
// Some operations first try a shortcut, which CommitUnstored() explains.
//
// These are rules O3, O5 to O7 and O14 in docs/internals/protocols/orders.md.
#include "orders/core/unknown_outcome.h"

#include <algorithm>

#include "common/base/log.h"
#include "common/base/planted.h"
#include "orders/core/json.h"
#include "orders/core/operation_lookup.h"
#include "orders/core/writes.h"

namespace holdfast::orders {
namespace {

// Builds the transaction that commits an operation. Its first write is the guard; the others change
// the stock and write the order, the ledger entry and the event.
//
// Role::kHome selects the writes of the region that takes orders, as opposed to its mirror.
// `is_new` tells the store that a record cannot exist yet, which saves it a lookup.
Transaction MakeCommitTransaction(Write guard, const Operation& committed, const Effect& effect,
                                  const CommitChain::Link& link, const Seal& seal) {
  const LedgerEntry& entry = effect.entry;
  const EntryWrites records(entry, committed.entry, seal, Role::kHome);
  Transaction writes;
  writes.reserve(2 * entry.changes.size() + 4);
  writes.push_back(std::move(guard));
  records.AddStock(effect.basis, writes);
  if (entry.order.has_value()) {
    Write& order = writes.emplace_back(records.Order(effect.basis.operations));
    order.is_new = entry.seq() == 1;
    if (!order.is_new && entry.order->state == OrderState::kHeld) {
      // An update keeps the claims of other requests, which may arrive at any moment (rule O25).
      order.replace = false;
      order.remove = {kAttention};
    }
  }
  writes.emplace_back(records.Ledger()).is_new = true;
  writes.emplace_back(records.Event()).is_new = true;
  SetUnlessEmpty(writes.back().set, "traceparent", committed.traceparent);
  if (link.operations.has_value()) {
    writes.back().set.Set(kFollows, values::String(*link.operations));
  }
  AddChecks(effect.basis.checks, writes);
  return writes;
}

}  // namespace

// `actor` identifies this instance of the service in the records that it writes.
OutcomeResolver::OutcomeResolver(Operation operation, const std::string& actor, RetryContext& retry,
                                 CommitChain& chain, Metrics& metrics)
    : operation_(std::move(operation)),
      actor_(actor),
      retry_(retry),
      store_(retry.store()),
      chain_(chain),
      metrics_(metrics) {
  HF_CHECK(operation_.state != State::kReconciling, "RECONCILING is only shown, never stored");
}

// The shortcut. The guard is "this key has no record", so a late copy does nothing once the
// operation has been stored in any state.
Task<StoreOutcome> OutcomeResolver::CommitUnstored(const Effect& effect) {
  Operation committed = MakeEnded(State::kCommitted);
  committed.entry = ToJson(effect.entry);
  const StoreResult result =
      co_await SendCommit(BeginWrite(committed, store_.seal()), committed, effect);
  if (result.done()) {
    operation_ = std::move(committed);
    ended_here_ = true;
  }
  co_return result.outcome;
}

// Step 1, for an operation that can succeed. Returns true if the caller must make a new plan. The
// Cause of a store request says what it is for, in metrics and in the operation's history.
Task<bool> OutcomeResolver::Commit(const Effect& effect) {
  Operation committed = MakeEnded(State::kCommitted);
  committed.entry = ToJson(effect.entry);
  const StoreResult result = co_await SendCommit(EndWrite(committed), committed, effect);
  // A planted bug is a deliberate mistake that test builds can enable, to prove that the simulator
  // detects it.
  if (Planted(Bug::kStockBackAfterTimeout) && result.outcome == StoreOutcome::kUnknown &&
      !effect.entry.changes.empty()) {
    StoreRequest undo = Transaction();
    AddStockReversal(effect.entry, std::get<Transaction>(undo));
    co_await retry_.Send(Cause::kCommit, undo);
  }
  if (result.outcome == StoreOutcome::kDataFailed) {
    // The guard held, but the stock or the order changed after planning. The operation has not
    // failed: a new plan, or an earlier attempt that is still on its way, may yet commit it.
    if (Planted(Bug::kRefusedCopyFails)) {
      operation_.state = State::kFailed;
    }
    co_return !operation_.has_ended();
  }
  metrics_.guard_replays += result.outcome == StoreOutcome::kGuardFailed ? 1 : 0;
  co_await RecordResponse(result, std::move(committed));
  co_return false;
}

Task<StoreResult> OutcomeResolver::SendCommit(Write guard, const Operation& committed,
                                              const Effect& effect) {
  HF_CHECK(effect.entry.operation == operation_.id, "an operation commits its own plan");
  for (const StockChange& change : effect.entry.changes) {
    HF_CHECK(change.by.imbalance() == 0, "a plan neither creates nor loses units");
  }
  const CommitChain::Link link = chain_.Take();
  Transaction writes =
      MakeCommitTransaction(std::move(guard), committed, effect, link, store_.seal());
  const std::vector<Write> movements = AddMovements(effect.entry, writes);
  const StoreRequest transaction = std::move(writes);
  StoreResult result = co_await retry_.SendAfter(Cause::kCommit, movements, transaction);
  if (!result.done()) {
    chain_.GiveBack(link);
  }
  co_return result;
}

// Step 1, for an operation that cannot succeed or is given up.
Task<> OutcomeResolver::Fail(const Failure& failure) {
  Operation failed = MakeEnded(State::kFailed);
  failed.failure = ToJson(failure);
  const StoreRequest write = EndWrite(failed);
  const StoreResult result = co_await retry_.Send(Cause::kFail, write);
  co_return co_await RecordResponse(result, std::move(failed));
}

// Step 2. `intended` is what the operation becomes if the write has succeeded. Done() is the empty
// result of a coroutine.
Task<> OutcomeResolver::RecordResponse(const StoreResult& result, Operation&& intended) {
  HF_CHECK(intended.has_ended() && intended.id == operation_.id, "the write ends this operation");
  if (result.done()) {
    operation_ = std::move(intended);
    ended_here_ = true;
    co_return Done();
  }
  Result<Operation> stored = result.error();
  if (result.outcome == StoreOutcome::kGuardFailed) {
    // The operation has already ended. A refused transaction usually returns the guard's record,
    // which saves a read.
    if (!result.response.records.empty()) {
      stored = co_await LoadOperation(retry_, Cause::kLookup, result.response.records.front());
    }
    if (!stored.ok() || stored->id != operation_.id) {
      stored = co_await ReadOperation(retry_, Cause::kLookup, operation_.id);
    }
  }
  if (!stored.ok()) {
    co_return co_await HandleStoreError(stored.error());
  }
  // If the time and the actor match, an earlier attempt of this same write ended the operation.
  ended_here_ = stored->ended == intended.ended && stored->ended_by == actor_;
  operation_ = std::move(*stored);
  co_return Done();
}

// Step 3. An outage passes by itself, but a rejected request or a damaged record needs an operator.
// Such an operation is moved to the review list, where it stays PENDING and is retried less often.
// `attention` holds the reason for the review, and LaneWrite() moves a record to a list.
Task<> OutcomeResolver::HandleStoreError(const Error& error) {
  last_error_ = error.message;
  const bool permanent = error.code == ErrorCode::kInternal || error.code == ErrorCode::kCorrupt;
  if (permanent && operation_.attention.empty()) {
    log::Error("operation needs manual review operation={} why={} traceparent={}", operation_.id,
               Quoted(last_error_), operation_.traceparent);
    const StoreRequest write = LaneWrite(OperationKey(operation_.id), kReviewLane, last_error_);
    const StoreResult result = co_await retry_.Send(Cause::kAudit, write);
    operation_.attention = result.done() ? last_error_ : "";
  }
  co_return Done();
}

Operation OutcomeResolver::MakeEnded(State state) const {
  Operation ended = operation_;
  ended.state = state;
  ended.ended = std::max(store_.env().NowMillis(), ended.begun);
  ended.ended_by = actor_;
  ended.attention.clear();
  return ended;
}

RecoveryPolicy::RecoveryPolicy(Duration reconcile_after, Duration give_up_after, Environment& env)
    : reconcile_after_(reconcile_after), give_up_after_(give_up_after), env_(env) {
  HF_CHECK(reconcile_after < give_up_after, "an operation can be resumed before it is given up");
}

// A wrong clock is harmless here. Taking over too early only causes conflicts, because the guard
// still admits a single write.
bool RecoveryPolicy::IsAbandoned(const Operation& operation) const {
  return !operation.has_ended() && env_.NowMillis() - operation.begun >= reconcile_after_;
}

// Step 4.
RecoveryPolicy::Step RecoveryPolicy::ChooseStep(const Operation& operation) const {
  if (!IsAbandoned(operation)) {
    return Step::kNone;
  }
  // The service never gives up operations that it has started itself. The expiry of a reservation
  // has a fixed idempotency key, so after a failure it could never be started again.
  const bool too_old = env_.NowMillis() - operation.begun >= give_up_after_;
  return too_old && operation.is_from_caller() ? Step::kGiveUp : Step::kResume;
}

// Callers see an abandoned PENDING operation as RECONCILING.
State RecoveryPolicy::GetVisibleState(const Operation& operation) const {
  return IsAbandoned(operation) ? State::kReconciling : operation.state;
}

}  // namespace holdfast::orders
