// The quota workload of the cluster simulator. Agents in three regions spend two pools whose limits
// change, and the leader's coordinator moves their shares. Some agents stay at standbys. Everything
// that they admit is checked against the limit R t + B (I11).
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "service/quota/coordinator.h"
#include "tools/sim/client_log.h"
#include "tools/sim/load.h"
#include "tools/sim/quota_agent.h"
#include "tools/sim/quota_limit_checker.h"

namespace holdfast::sim {

class QuotaLoad final : public Load {
 public:
  // When the second pool has a reserve.
  enum class Reserve { kAfterFirstChange, kAlways, kNever };

  QuotaLoad(Site& site, const Dice& dice, Reserve reserve = Reserve::kAfterFirstChange);

  std::vector<Client*> clients() override;
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override;
  // Checks liveness: with excess demand, every agent must get a lease, and all together at least
  // 90 % of the rate.
  void CheckAtEnd() override;

 private:
  struct Pool {
    core::PoolSpec spec;
    QuotaLimitChecker checker;
    std::set<std::string> admitting_agents;
    QuotaSize largest;  // The largest limit that has ever been in force.
    // After a restore, agents may spend lost leases while the pool has a size from the backup. The
    // largest size applies until the pool has been leased and set again.
    bool awaits_offer = false;
    std::optional<BootTime> changed_at;  // Since when the applied pool has differed from `spec`.
  };

  // The coordinator of one node. It learns only from the batches that this node commits.
  struct NodeCoordinator {
    quota::Coordinator coordinator;
    std::uint64_t epoch = 0;
    Timestamp now{};
  };

  void OnLeaderApplied(int node, const core::Batch& batch, const core::Applied& applied);
  void SubmitAsAdmin(int node, const core::CommandBody& body);
  // Sets the pools periodically, sometimes to a new size. Each outcome reports the limit in force.
  void UpdatePools();
  void Coordinate();
  void Decide(int node, const core::PoolView& pool);
  core::PoolSpec AnySpec();
  void OnPoolSet(Pool& pool, const core::PoolSpec& applied, const QuotaSize& in_force);
  void Admit(const std::string& agent, const std::string& pool, MilliTokens cost);

  Site& site_;
  Dice dice_;
  const Reserve reserve_;
  ClientLog log_;  // Client needs a log, but quota agents record nothing in it.
  std::vector<std::unique_ptr<QuotaAgent>> agents_;
  std::map<std::string, Pool> pools_;
  std::map<int, NodeCoordinator> coordinators_;  // Keyed by node.
  int leader_ = 0;                               // The node that has committed a batch last.
  bool prepared_ = false;
  bool ending_ = false;  // The limits no longer change.
};

}  // namespace holdfast::sim
