// The load that a part of the core brings to a simulated life: clients that use the part, and what
// must be true for them. run.cc has faults strike and the service heal, and knows nothing of parts.
// Rules that need only the log belong to check::HistoryChecker.
#pragma once

#include <memory>
#include <vector>

#include "service/core/command.h"
#include "service/core/event.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/client.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// Tells Site::Violated what it finds broken.
class Load {
 public:
  virtual ~Load() = default;

  // The same ones for the whole life, which starts them, has faults hit them, and finishes them.
  virtual std::vector<Client*> clients() = 0;

  // Before the clients start and anything is disturbed: settings that they need. Lets time run.
  virtual void Prepare() = 0;
  // A batch of the log, in its order, each once.
  virtual void OnApplied(const core::Batch& batch, const core::Applied& applied) = 0;
  // A restore or recovery has dropped the latest batches. The next batch begins the new log.
  virtual void OnStateLost() {}
  // When all clients have come to their end and every node has the whole log. Lets time run.
  virtual void CheckAtEnd() = 0;
};

// Those of all parts, each with so many clients. load.cc has the list.
std::vector<std::unique_ptr<Load>> MakeLoads(Site& site, int clients, const Dice& dice);

}  // namespace holdfast::sim
