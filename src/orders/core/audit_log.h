// The append-only audit trail of operations. A row is written before each decision of the
// reconciler or an operator, and after each attempt to run an operation that did not go smoothly.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

// Either a decision that is about to be carried out, or a report on finished work.
struct AuditRow {
  WallTime at{};
  std::string service = {};
  std::string by = {};        // "caller", "reconciler" or "operator NAME".
  std::string decision = {};  // The action that follows. Empty in a report.
  std::string why = {};
  std::optional<State> state = {};  // In a report: the operation's state afterwards.
  std::vector<Attempt> attempts = {};
  static void Fields(auto& self, auto& io) {
    io("at", self.at)("service", self.service)("by", self.by).Maybe("decision", self.decision);
    io.Maybe("why", self.why).Maybe("state", self.state).Maybe("attempts", self.attempts);
  }
};

// Rows are stored by idempotency key. In each method, `id_or_hash` is an operation id or the hash
// of its key.
class AuditLog {
 public:
  AuditLog(std::string service_name, StoreClient& store, Environment& env)
      : service_name_(std::move(service_name)), store_(store), env_(env) {}

  // Stores `row` with the current time and this service's name. `id_or_hash` is copied before the
  // task first waits.
  Task<Status> Append(const std::string& id_or_hash, AuditRow row);
  // Like Append(), but does not wait for the result.
  void AppendInBackground(const std::string& id_or_hash, AuditRow row);
  // Returns whether a row from AppendInBackground() is still being written.
  bool HasPendingWrites() { return background_.running() > 0; }
  // Returns the first fifty and the last fifty rows, oldest first.
  Task<Result<std::vector<AuditRow>>> Read(const std::string& id_or_hash);

 private:
  Task<> AppendIgnoringErrors(const std::string& id_or_hash, AuditRow row);

  const std::string service_name_;
  StoreClient& store_;
  Environment& env_;
  TaskGroup background_;
};

}  // namespace holdfast::orders
