// Compares a restored store with what its callers were told before the restore (rule O20). Unlike
// the invariant checker's other state, its memory outlives the loss of a home.
#pragma once

#include <map>
#include <string>

#include "orders/core/model.h"
#include "tools/orders_sim/memory_store.h"

namespace holdfast::orders {

// Requests are identified by the hash of their idempotency key.
class RestoreChecker {
 public:
  // Reports that a caller has sent the request, or that an operator has resumed it.
  void OnRequest(const std::string& hash);
  void OnResponse(const std::string& hash, State told);
  // Reports the store with which the service continues, after any roll forward.
  void OnRestore(MemoryStore& home);

  // Describes a request that has taken effect in `home` since the last restore, although nobody
  // has sent it again. The result is empty if there is none.
  std::string FindUnrequestedEffect(MemoryStore& home) const;

 private:
  struct Caller {
    State told = State::kPending;  // The last final state that the caller was told, if any.
    bool expects_no_effect = false;
  };

  std::map<std::string, Caller> callers_;
};

}  // namespace holdfast::orders
