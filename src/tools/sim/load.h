// The workload of one feature, such as locks or quota, in a simulation run: the clients that use
// the feature, and the rules that must hold for them. run.cc injects the faults and heals the
// service without knowing any feature. Rules that need only the log belong in
// check::HistoryChecker.
#pragma once

#include <memory>
#include <vector>

#include "service/core/command.h"
#include "service/core/event.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/client.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// A load reports broken rules through Site::Violated.
class Load {
 public:
  virtual ~Load() = default;

  // The list never changes. The run starts these clients, injects faults into them and finishes
  // them.
  virtual std::vector<Client*> clients() = 0;

  // Creates the settings that the clients need, before they and the faults start. It may advance
  // time.
  virtual void Prepare() = 0;
  // Is called once for each batch of the log, in order.
  virtual void OnApplied(const core::Batch& batch, const core::Applied& applied) = 0;
  // A restore or recovery has dropped the latest batches. The next batch begins the new log.
  virtual void OnStateLost() {}
  // Is called when all clients have finished and every node has the whole log. It may advance time.
  virtual void CheckAtEnd() = 0;
};

// Returns the loads of a cluster run. The lock load is always there and has `clients` clients.
// `dice` decides which of the other loads are added.
std::vector<std::unique_ptr<Load>> MakeLoads(Site& site, int clients, const Dice& dice);

}  // namespace holdfast::sim
