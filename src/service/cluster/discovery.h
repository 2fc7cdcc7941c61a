// Decides which machines a supervisor asks beyond those in its own list. That list can be years
// old, as after a wipe, and then only the members that keep calling lead to the cluster. It does no
// I/O.
#pragma once

#include <cstddef>
#include <string>
#include <vector>

#include "common/base/time.h"
#include "service/cluster/observation.h"
#include "service/cluster/survey.h"

namespace holdfast::cluster {

// The supervisors that have recently asked for this machine's report. Not thread-safe.
class RecentCallers {
 public:
  // A caller's round takes several seconds while other machines are silent.
  static constexpr Duration kLife = Seconds(15);
  static constexpr std::size_t kCallersMax = 3 * kMachinesMax;

  // Forgets the caller that has been silent longest if there are too many.
  void Add(const Machine& caller, BootTime now);
  Machines List(BootTime now) const;

 private:
  struct Call {
    Machine caller;
    BootTime time{};
  };

  std::vector<Call> calls_;  // The oldest is first.
};

// What a supervisor knows about other machines before it asks any.
struct KnownMachines {
  Machine self;
  Membership membership;
  Machines configured;
  Machines callers;
  bool own_member_serves = false;  // It served a linearizable read in the last round.
  std::string region = {};         // It has the same meaning as in Report.
};

// Returns the machines with which a round's survey begins. It first asks those that may belong to
// another cluster, and keeps only the voters whose own list has this machine.
Machines ChooseMachinesToAsk(const KnownMachines& known, const ReportRequester& request);

}  // namespace holdfast::cluster
