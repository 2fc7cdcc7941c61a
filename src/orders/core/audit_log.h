// The evidence on an operation: a row before each decision of the reconciler or an operator, and
// one after each piece of work that did not go plainly. Rows are added and never changed.
#pragma once

#include <string>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

struct AuditRow {
  WallTime at{};
  std::string service = {};
  std::string by = {};        // "caller", "reconciler", "operator NAME"
  std::string decision = {};  // what is about to be done; empty: this is a report
  std::string why = {};
  std::optional<State> state = {};  // of a report: as it was left
  std::vector<Attempt> attempts = {};
  static void Fields(auto& self, auto& io) {
    io("at", self.at)("service", self.service)("by", self.by).Maybe("decision", self.decision);
    io.Maybe("why", self.why).Maybe("state", self.state).Maybe("attempts", self.attempts);
  }
};

// Fills in when and where. Needs the id only during the call.
Task<Status> WriteAudit(Shop& shop, const std::string& id_or_hash, AuditRow row);
// The first fifty and the last fifty of its key, oldest first.
Task<Result<std::vector<AuditRow>>> ReadAudit(Shop& shop, const std::string& id_or_hash);

}  // namespace holdfast::orders
