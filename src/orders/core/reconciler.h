// O7: brings to their end the operations that somebody left, and lets reservations expire. Several
// at once cost conflicts and nothing else.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "orders/core/retry_context.h"

namespace holdfast::orders {

enum class Action { kGoOn, kFail, kExpire, kSetAside };
constexpr auto NamesOf(Action /*any*/) {
  return std::array{"go_on", "fail", "expire", "set_aside"};
}

struct Decision {
  Action action = Action::kGoOn;
  std::string id = {};  // of the operation; of the order, if that expires
  std::string why = {};
  std::optional<State> state = {};  // of the operation afterwards; none: nothing was done
  static void Fields(auto& self, auto& io) {
    io("action", self.action)("id", self.id).Maybe("state", self.state)("why", self.why);
  }
};

struct Reconciled {
  std::vector<Decision> decisions;
  Status whole;  // why it could not look at all that it found
};
// One pass with at most so many decisions, over the list for people too.
Task<Result<Reconciled>> ReconcileOnce(Shop& shop, std::size_t limit, bool dry_run);
// Pass after pass. Never ends.
Task<> KeepReconciling(Shop& shop);

// An operator's word, kGoOn or kFail, however young the operation is. Its end may be another.
Task<Result<Operation>> Resolve(Shop& shop, const Decision& decision, const std::string& who);

}  // namespace holdfast::orders
