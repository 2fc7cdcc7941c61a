#include "tools/sim/load.h"

#include "tools/sim/identity_load.h"
#include "tools/sim/job_load.h"
#include "tools/sim/key_load.h"
#include "tools/sim/limits_load.h"
#include "tools/sim/lock_load.h"
#include "tools/sim/quota_load.h"

namespace holdfast::sim {

// Add a new load at the end and give it its own generator, dice.Split(700) and so on. Then the
// clients of the other loads draw the same random numbers as before.
std::vector<std::unique_ptr<Load>> MakeLoads(Site& site, int clients, const Dice& dice) {
  std::vector<std::unique_ptr<Load>> loads;
  const bool shares = dice.Split(4).OneIn(3);
  loads.push_back(std::make_unique<LockLoad>(site, clients, dice, shares));
  if (const Dice quota_dice = dice.Split(100); Dice(quota_dice).OneIn(4)) {
    loads.push_back(std::make_unique<QuotaLoad>(site, quota_dice));
  }
  if (const Dice key_dice = dice.Split(200); Dice(key_dice).OneIn(5)) {
    loads.push_back(std::make_unique<KeyLoad>(site, key_dice));
  }
  // Mixed runs combine this load with the two before it.
  if (const Dice limits_dice = dice.Split(300); loads.size() == 1 && Dice(limits_dice).OneIn(3)) {
    loads.push_back(std::make_unique<LimitsLoad>(site, limits_dice));
  }
  if (const Dice job_dice = dice.Split(400); loads.size() == 1 && Dice(job_dice).OneIn(4)) {
    loads.push_back(std::make_unique<JobLoad>(site, job_dice));
  }
  if (auto* cluster = dynamic_cast<Cluster*>(&site);
      cluster != nullptr && dice.Split(601).OneIn(4)) {
    loads.push_back(std::make_unique<IdentityLoad>(*cluster, dice.Split(600)));
  }
  return loads;
}

}  // namespace holdfast::sim
