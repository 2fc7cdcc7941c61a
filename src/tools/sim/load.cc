#include "tools/sim/load.h"

#include "tools/sim/key_load.h"
#include "tools/sim/lock_load.h"
#include "tools/sim/quota_load.h"

namespace holdfast::sim {

// A new load goes to the end and gets dice of its own, dice.Split(100), then 200 and so on: so the
// clients of the others draw what they drew before.
std::vector<std::unique_ptr<Load>> MakeLoads(Site& site, int clients, const Dice& dice) {
  std::vector<std::unique_ptr<Load>> loads;
  loads.push_back(std::make_unique<LockLoad>(site, clients, dice));
  if (const Dice of_quota = dice.Split(100); Dice(of_quota).OneIn(4)) {
    loads.push_back(std::make_unique<QuotaLoad>(site, of_quota));
  }
  if (const Dice of_keys = dice.Split(200); Dice(of_keys).OneIn(5)) {
    loads.push_back(std::make_unique<KeyLoad>(site, of_keys));
  }
  return loads;
}

}  // namespace holdfast::sim
