// Lets each event name operations that were committed before it, so that a recovery can tell when
// events are missing from its source (rule O27 in docs/internals/protocols/orders.md). A counter in
// the store would do the same, but every order would have to write it.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "orders/core/store_client.h"

namespace holdfast::orders {

// Each operation that this instance commits is named by one of its later commits, unless the
// instance stops first.
class CommitChain {
 public:
  // What one transaction names.
  struct Link {
    // The IDs, one after the other. The text is empty if the ledger had no entry, and absent if
    // this instance does not know.
    std::optional<std::string> operations = {};
    bool is_first_mention = false;
  };

  // Continues from the newest entry of the ledger, if the tables can list it.
  Task<> Start(StoreClient& store);

  // Returns the link for a transaction. Unless that is known to be committed, call GiveBack().
  Link Take();
  void GiveBack(const Link& link);
  // Reports an operation that this instance has committed.
  void Add(const std::string& operation) { unnamed_.push_back(operation); }

 private:
  // This is never longer than the most transactions that were in flight at once.
  std::deque<std::string> unnamed_;
  std::optional<std::string> named_last_;
};

}  // namespace holdfast::orders
