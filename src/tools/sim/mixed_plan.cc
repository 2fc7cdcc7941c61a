#include "tools/sim/mixed_plan.h"

namespace holdfast::sim {

MixedPlan::MixedPlan(Dice dice, const std::set<std::string>& without) {
  const auto choose = [&](const char* name, int per_thousand, bool possible) {
    const bool on = dice.PerThousand(per_thousand) && possible && !without.contains(name);
    if (on) {
      chosen.insert(name);
    }
    return on;
  };
  sessions = choose("sessions", 600, true);
  agents = choose("agents", 500, true);
  quota = choose("quota", 350, true);
  reserves = choose("quota reserves", 350, quota);
  redis_locks = choose("Redis locks", 300, true);
  jobs = choose("jobs that run once", 300, true);
  regions = choose("regions", 400, true);
  aliases = choose("aliases", 650, regions);
  restore = choose("restore", 600, true);
  recover = choose("recover", 400, true);
  failover = choose("failover", 500, true);
  upgrade = choose("upgrade", 350, true);
  policy_changes = choose("policy changes", 500, true);
  limits = choose("central and local limits", 300, true);
  kubernetes_leases = choose("Kubernetes Leases", 300, true);
  shared_locks = choose("shared locks", 400, true);
}

}  // namespace holdfast::sim
