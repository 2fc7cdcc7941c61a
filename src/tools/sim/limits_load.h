// The simulator's workload for central pools and local limits. Three agents share the central
// pools, and a fourth decides alone. Meanwhile an administrator changes and deletes pools, and the
// wall clocks of the nodes step across the ends of windows. The load also uses plans, overrides,
// late refunds and turns.
#pragma once

#include <memory>
#include <vector>

#include "tools/sim/central_caller.h"
#include "tools/sim/client_log.h"
#include "tools/sim/load.h"
#include "tools/sim/local_caller.h"

namespace holdfast::sim {

class LimitsLoad final : public Load {
 public:
  LimitsLoad(Site& site, const Dice& dice);

  std::vector<Client*> clients() override;
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override { checker_.OnStateLost(); }
  // Checks liveness: a caller that follows the retry times must be admitted.
  void CheckAtEnd() override;

 private:
  int AnyNode() { return static_cast<int>(dice_.Below(static_cast<std::uint64_t>(site_.size()))); }
  void SubmitAsAdmin(const core::Command& command);
  // Makes random changes, and sets every pool again in case a request or a restore has lost it.
  void Administer();
  void MakeRandomChanges();
  bool RetryUntilAdmitted(const core::TakeLine& line);

  Site& site_;
  Dice dice_;
  const bool steps_clocks_;
  LimitCatalog catalog_;
  TakeChecker checker_;
  ClientLog log_;  // Client needs a log, but these agents record nothing in it.
  std::vector<std::unique_ptr<CentralCaller>> callers_;
  LocalCaller local_;
  bool has_ended_ = false;
};

}  // namespace holdfast::sim
