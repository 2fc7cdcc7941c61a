// Inspects all buckets first and takes tokens afterwards, so that a refused request charges no
// pool.
#include "client/bucket/charge.h"

namespace holdfast::bucket {

Charge* TryTakeAll(std::span<Charge> charges, Clock& clock) {
  const auto refused = [&clock](Charge& charge) {
    charge.decision = charge.bucket->TryTake(charge.cost, clock);
    charge.taken = true;
    return !charge.decision.admitted;
  };
  if (charges.size() > 1) {
    for (Charge& charge : charges) {
      const Decision peek = charge.bucket->TryTake(0, clock);
      if ((!peek.admitted || peek.left < charge.cost) && refused(charge)) {
        return &charge;
      }
    }
  }
  for (Charge& charge : charges) {
    if (!charge.taken && refused(charge)) {
      return &charge;
    }
  }
  return nullptr;
}

}  // namespace holdfast::bucket
