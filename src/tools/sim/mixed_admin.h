// The administrator of a mixed run. It sets up namespaces, changes policies and aliases while locks
// are held, upgrades nodes and agents, and does what the manual asks for after a restore.
#pragma once

#include <map>
#include <string>

#include "tools/sim/deployment.h"
#include "tools/sim/mixed_locks.h"
#include "tools/sim/mixed_plan.h"
#include "tools/sim/state_loss.h"

namespace holdfast::sim {

class MixedAdmin {
 public:
  // Schedules its actions within the first `duration` of the run. No node may be running yet.
  MixedAdmin(Deployment& deployment, MixedLocks& locks, const MixedPlan& plan, Dice dice,
             Duration duration);

  // Starts the nodes and creates the namespaces. It advances time.
  void SetUp();
  // Does what is due, and repeats what has not taken effect yet. Call it regularly.
  void Step();
  // Stops starting new changes of policies and aliases.
  void StopChanging() { changing_ = false; }

  void OnBackup() { promises_grew_ = false; }
  // Returns what the manual tells an operator to pass to this kind of recovery.
  StateLoss::Arguments ArgumentsFor(StateLoss::Kind kind) const;
  // Schedules the steps that follow a restore or recovery. The nodes have been down since `from`.
  void OnStateLost(BootTime from);

 private:
  enum class AliasState { kLocal, kCreating, kInForce, kRemoving, kRemoved };

  core::PolicyPatch DrawPolicy(bool fenced);
  void ChangeNamespace(int region, core::NamespaceVerb verb, const std::string& name,
                       const core::PolicyPatch& patch);
  bool HasPolicy(const core::Machine& state, const std::string& name) const;
  void OnApplied(const core::Batch& batch, const core::Applied& applied);

  // Returns whether the service has its leaders and the wanted namespaces already.
  bool Reconcile();
  void ChangePolicy();
  void StepAlias();
  void StepUpgrade();
  void RecoverRegion();
  void LiftBlock();
  void LiftLongBlocks();

  Deployment& deployment_;
  MixedLocks& locks_;
  const MixedPlan& plan_;
  Dice dice_;
  BootTime next_step_{};
  bool changing_ = true;

  // These are the local namespaces that the service should have.
  std::map<std::string, core::PolicyPatch> local_policies_;
  // For each namespace in the log, this is ttl_max plus the lock-delay: the longest time for which
  // a grant keeps others out.
  std::map<std::string, Duration> logged_promises_;
  // Whether one of those has grown since the last backup, in which case a restore needs `--block`.
  bool promises_grew_ = false;

  AliasState alias_ = AliasState::kLocal;
  BootTime alias_at_{};
  BootTime alias_removed_at_{};
  BootTime upgrade_at_{};
  int upgrade_step_ = 0;
  BootTime lift_at_ = BootTime::max();
  BootTime old_leases_end_ = BootTime::max();  // Those from before the latest loss of state.
  bool region_needs_recovery_ = false;
};

}  // namespace holdfast::sim
