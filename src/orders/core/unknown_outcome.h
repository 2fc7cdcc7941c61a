// Resolves the unknown outcome of an order: the store did not respond to a commit, or the service
// died, so nobody knows whether the order took effect. The comment at the top of unknown_outcome.cc
// explains how.
#pragma once

#include <string>
#include <utility>

#include "orders/core/commit_chain.h"
#include "orders/core/plan.h"
#include "orders/core/retry_context.h"

namespace holdfast::orders {

// One actor's attempt to end an operation. Its copy of the operation leaves PENDING only when the
// store has confirmed that the record did.
class OutcomeResolver {
 public:
  // `actor` is stored as who ended the operation. It and `retry` must outlive this object.
  OutcomeResolver(Operation operation, const std::string& actor, RetryContext& retry,
                  CommitChain& chain, Metrics& metrics);

  // May be called until the operation is stored.
  void SetArrival(const Arrival& arrival) { operation_.arrival = arrival; }
  // Tries to commit an operation that has not been stored, if its key has no record (rule O14).
  // Unless that is done, the caller must store the operation as PENDING and go on as usual.
  Task<StoreOutcome> CommitUnstored(const Effect& effect);

  // Tries to commit `effect`. Returns true if the plan was stale, so that the caller should make a
  // new one.
  Task<bool> Commit(const Effect& effect);
  // Tries to end the operation as FAILED. If it has been committed meanwhile, it stays committed.
  Task<> Fail(const Failure& failure);
  // Leaves the operation pending. If waiting cannot fix `error`, the operation is also marked for
  // manual review.
  Task<> HandleStoreError(const Error& error);

  // Returns the operation as far as it is known. If it has not ended, its outcome is still unknown.
  const Operation& operation() const { return operation_; }
  // Moves the operation out. This must be the last call.
  Operation TakeOperation() { return std::move(operation_); }
  const std::string& actor() const { return actor_; }
  // Returns whether a write of this object ended the operation.
  bool ended_here() const { return ended_here_; }
  // Returns the message that HandleStoreError() got last, or an empty string.
  const std::string& last_error() const { return last_error_; }

 private:
  Task<StoreResult> SendCommit(Write guard, const Operation& committed, const Effect& effect);
  Task<> RecordResponse(const StoreResult& result, Operation&& intended);
  Operation MakeEnded(State state) const;

  Operation operation_;
  const std::string& actor_;
  RetryContext& retry_;
  StoreClient& store_;
  CommitChain& chain_;
  Metrics& metrics_;
  std::string last_error_;
  bool ended_here_ = false;
};

// Decides by its age what happens to an operation that was left pending.
class RecoveryPolicy {
 public:
  enum class Step {
    kNone,    // It has ended, or its first request may still be working on it.
    kResume,  // Plan it again and try to commit it.
    kGiveUp,  // Try to end it as FAILED.
  };

  RecoveryPolicy(Duration reconcile_after, Duration give_up_after, Environment& env);

  // Returns whether the operation has been pending for so long that anyone may take it over.
  bool IsAbandoned(const Operation& operation) const;
  // Returns what the reconciler should do with the operation.
  Step ChooseStep(const Operation& operation) const;
  // Returns the state that callers see, in which an abandoned operation is RECONCILING.
  State GetVisibleState(const Operation& operation) const;

  Duration reconcile_after() const { return reconcile_after_; }
  Duration give_up_after() const { return give_up_after_; }

 private:
  const Duration reconcile_after_;
  const Duration give_up_after_;
  Environment& env_;
};

}  // namespace holdfast::orders
