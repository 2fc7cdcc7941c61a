// Runs operations. A request is first stored as PENDING under its idempotency key; from then on any
// service may plan it and end it, exactly once (rules O1 to O7 in
// docs/internals/protocols/orders.md).
#pragma once

#include <optional>
#include <string>

#include "orders/core/audit_log.h"
#include "orders/core/planner.h"
#include "orders/core/unknown_outcome.h"

namespace holdfast::orders {

// The actors that operations and audit rows name, besides "operator NAME".
inline constexpr const char* kByCaller = "caller";
inline constexpr const char* kByReconciler = "reconciler";

// A request with its idempotency key. Each principal has its own keys.
struct KeyedRequest {
  std::string principal = {};  // Empty if the service itself makes the request.
  std::string key = {};
  Request request = {};
  std::string traceparent = {};
  // The key as tables of format 1 stored it, if that differs. A retry finds an operation under
  // either key.
  std::string released_key = {};
};

// What the caller of OperationRunner::Submit() may be told.
struct SubmitResult {
  enum class Code {
    kEnded,         // The operation is committed or failed, and stays so.
    kAccepted,      // It is stored, and will end without the caller.
    kStillRunning,  // It is stored, and an earlier request with this key is working on it.
    kKeyReused,     // The key belongs to a different request.
    kInvalid,       // The request is wrong and stored nothing. `error` says why.
    kUnknown,       // It may be stored, now or later. The caller must retry with the same key.
  };
  Code code = Code::kUnknown;
  Operation operation = {};
  bool replayed = false;  // True if the operation had ended before this request.
  Error error = {};
};

class OperationRunner {
 public:
  // `single_commit` means the same as in Settings.
  OperationRunner(StoreClient& store, StockReader& stock, Planner& planner,
                  const RecoveryPolicy& recovery, AuditLog& audit, bool single_commit)
      : single_commit_(single_commit),
        store_(store),
        stock_(stock),
        planner_(planner),
        recovery_(recovery),
        audit_(audit),
        env_(store.env()),
        metrics_(store.metrics()) {}

  // Should be run once at the start, so that the first event names the operation before it.
  Task<> StartChain() { return chain_.Start(store_); }

  // Stores the request unless its key already has an operation, and tries to end it within the
  // retry timeout.
  Task<SubmitResult> Submit(const KeyedRequest& keyed, const std::string& actor = kByCaller);

  // Takes over an operation that was read as PENDING, and tries to commit it. If the returned
  // operation has not ended, its outcome is still unknown.
  Task<Operation> Resume(const Operation& operation, const std::string& actor);
  // Like Resume(), but tries to end the operation as FAILED. It may turn out to be committed.
  Task<Operation> GiveUp(const Operation& operation, const Failure& failure,
                         const std::string& actor);

 private:
  Operation NewOperation(const KeyedRequest& keyed);
  Task<Result<Operation>> Admit(RetryContext& retry, OutcomeResolver& fresh,
                                const KeyedRequest& keyed, std::optional<Failure>& refusal);
  Task<Status> CommitOrClaim(RetryContext& retry, OutcomeResolver& fresh, const Request& request,
                             const Record& order);
  std::optional<SubmitResult> RespondToRetry(const Operation& fresh, const Operation& stored);
  Task<Operation> TakeOver(RetryContext& retry, const Operation& operation,
                           const std::string& actor);
  Task<> Execute(RetryContext& retry, OutcomeResolver& resolver, const Request& request);
  Task<bool> FinishEarlier(RetryContext& retry, OutcomeResolver& waiter, const Operation& earlier);
  Task<bool> GatherAll(RetryContext& retry, OutcomeResolver& parent, const GatherFirst& gatherings);
  Task<Status> Gather(RetryContext& retry, const OutcomeResolver& parent,
                      const Gathering& gathering);
  Operation Finish(const RetryContext& retry, OutcomeResolver& resolver, bool taken_over);

  const bool single_commit_;
  StoreClient& store_;
  StockReader& stock_;
  Planner& planner_;
  const RecoveryPolicy& recovery_;
  AuditLog& audit_;
  Environment& env_;
  Metrics& metrics_;
  CommitChain chain_;
};

}  // namespace holdfast::orders
