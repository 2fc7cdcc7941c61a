// The lock clients of a mixed run, in all of its regions and namespaces and behind its agents.
// It checks what no single log can show: that clients never act under holds that exclude each
// other, whatever name, region or agent each of them uses, and across restores.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "service/engine/watch_hub.h"
#include "tools/sim/agent_site.h"
#include "tools/sim/deployment.h"
#include "tools/sim/exemptions.h"
#include "tools/sim/mixed_plan.h"
#include "tools/sim/worker.h"

namespace holdfast::sim {

class MixedLocks {
 public:
  // `hub` must outlive the deployment, whose pending events may still refer to it. `plan` must
  // outlive this object.
  MixedLocks(Deployment& deployment, engine::WatchHub& hub, const MixedPlan& plan, Dice dice);

  std::vector<Client*> clients();
  const std::vector<std::unique_ptr<AgentSite>>& agents() const { return agents_; }
  // Returns the highest fencing token that any region has issued.
  core::Token highest_token() const { return highest_token_; }

  // Makes the clients of kAliasName release their locks so that it can become an alias, or resumes
  // them.
  void SuspendAliasClients(bool suspend);
  // While this is true, kAliasName and kAdvisoryDomainNamespace have the same locks.
  void SetAliasInForce(bool in_force) { alias_in_force_ = in_force; }
  // Region a has been down since `from`, and continues from a recovered state now.
  void OnStateLost(BootTime from);

  // Every lock must be available again in every region. It advances time.
  void CheckAvailability();
  // Checks the clients' histories of all namespaces, with the exceptions of exemptions.h.
  void CheckHistories();

 private:
  // A worker, with the region and the namespace that it uses.
  struct PlacedWorker {
    int region = 0;
    std::string name_space;
    std::unique_ptr<Worker> worker;
  };

  void AddWorker(Site& site, int region, const std::string& name_space);
  void OnApplied(int region, const core::Batch& batch, const core::Applied& applied);
  bool SharesLocks(const PlacedWorker& a, const PlacedWorker& b) const;
  void OnAccess(const PlacedWorker& placed, const Belief& hold);
  const char* MayOverlap(const std::string& name_space, core::Token a, core::Token b) const;
  const char* MayReject(const std::string& name_space, const Belief& hold, core::Token fence) const;
  bool Probe(const PlacedWorker& placed, const std::string& resource, std::string& response);
  void CheckHistory(const std::string& name_space, const std::vector<check::ClientOp>& history);

  Deployment& deployment_;
  engine::WatchHub& hub_;
  const MixedPlan& plan_;
  Dice dice_;
  HoldChecker holds_;
  std::vector<std::unique_ptr<AgentSite>> agents_;
  std::map<std::string, Resources> resources_;  // The keys of both maps are namespaces.
  std::map<std::string, ClientLog> logs_;
  std::vector<PlacedWorker> workers_;
  std::set<std::string> behind_agents_;

  bool alias_in_force_ = false;
  std::uint64_t published_ = 0;
  std::uint64_t probes_ = 0;
  core::Token highest_token_ = 0;
  std::set<core::Token> granted_;
  // For each region, this is its latest grant. Unlike the checker of a log, it outlasts a restore.
  std::map<int, core::Token> last_grants_;
  // For each region, this is the latest epoch in which it began to own the domain.
  std::vector<std::uint64_t> domain_epochs_;
  // For each token of the fenced namespace, this is the epoch in which it was granted.
  std::map<core::Token, std::uint64_t> fenced_epochs_;
  // These tokens were granted while kAliasName was a local namespace.
  std::set<core::Token> tokens_before_alias_;
  // These are the highest tokens before each restore or recovery.
  std::set<core::Token> tokens_at_losses_;
  std::vector<Discontinuity> local_discontinuities_;
  std::vector<Discontinuity> domain_discontinuities_;
};

}  // namespace holdfast::sim
