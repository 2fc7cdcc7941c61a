// A store that goes wrong at random, in front of a real one: for the simulator, the demonstration,
// the bench, and whoever wants to try their callers.
#pragma once

#include <string>
#include <string_view>

#include "holdfast/result.h"
#include "orders/core/store.h"
#include "orders/core/environment.h"

namespace holdfast::orders {

// Chances for each request, from 0 to 1.
struct Faults {
  double drop = 0;        // silence, and it never arrives
  double drop_after = 0;  // silence, though it is done
  double late = 0;        // silence, and it arrives later
  double twice = 0;       // answered, and another copy arrives later
  double conflict = 0;    // of writes
  double throttle = 0;
  double in_progress = 0;         // of transactions, which arrive later
  double reject = 0;              // as with credentials that have expired
  Duration late_by = Seconds(2);  // at most
};

// "drop-after=5%,conflict=10%"
Result<Faults> ParseFaults(std::string_view text);

class FaultyStore final : public Store {
 public:
  FaultyStore(Store& real, World& world, const Faults& faults)
      : real_(real), world_(world), faults_(faults) {}

  Task<Answer> Ask(const Question& question) override;
  void Set(const Faults& faults) { faults_ = faults; }

 private:
  bool Happens(double chance);
  Task<> ArriveLater(const Question& original);

  Store& real_;
  World& world_;
  Faults faults_;
  TaskGroup copies_;
};

}  // namespace holdfast::orders
