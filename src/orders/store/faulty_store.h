// Injects random faults in front of a real store. The simulator, the demo and the benchmark use it,
// and `--faults` lets users test their own callers.
#pragma once

#include <string>
#include <string_view>

#include "holdfast/result.h"
#include "orders/core/environment.h"
#include "orders/core/store.h"

namespace holdfast::orders {

// The probability of each fault per request, from 0 to 1.
struct Faults {
  double drop = 0;        // No response, and the request is lost.
  double drop_after = 0;  // No response, although the write is applied.
  double late = 0;        // No response, and the write is applied later.
  double twice = 0;       // A normal response, and a duplicate arrives later.
  double conflict = 0;    // A write is refused with a conflict.
  double throttle = 0;
  double in_progress = 0;         // A transaction is "in progress", and is applied later.
  double reject = 0;              // The request is rejected, as with expired credentials.
  Duration late_by = Seconds(2);  // The longest delay of a late copy.
};

// Parses a list such as "drop-after=5%,conflict=10%".
Result<Faults> ParseFaults(std::string_view text);

class FaultyStore final : public Store {
 public:
  FaultyStore(Store& real, Environment& env, const Faults& faults)
      : real_(real), env_(env), faults_(faults) {}

  Task<StoreResponse> Send(const StoreRequest& request) override;
  void Set(const Faults& faults) { faults_ = faults; }

 private:
  bool Roll(double chance);
  Task<> DeliverLater(const StoreRequest& original);

  Store& real_;
  Environment& env_;
  Faults faults_;
  TaskGroup copies_;
};

}  // namespace holdfast::orders
