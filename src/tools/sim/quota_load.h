// The load of quotas: agents in three regions spend two pools whose size changes, and a coordinator
// moves their shares. All that they admit is held against I11.
#pragma once

#include <map>
#include <memory>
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
  // When one of the two pools has a reserve.
  enum class Reserve { kAfterFirstChange, kAlways, kNever };

  QuotaLoad(Site& site, const Dice& dice, Reserve reserve = Reserve::kAfterFirstChange);

  std::vector<Client*> clients() override;
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override;
  // Agents that want more than there is get what there is.
  void CheckAtEnd() override;

 private:
  struct Pool {
    core::PoolSpec spec;
    QuotaMeter meter;
    QuotaSize largest;  // that has ever been in force
    // After a restore, agents may spend lost leases while the pool has a size from the backup. The
    // largest size counts until the pool has been leased and set again.
    bool awaits_offer = false;
  };

  void Do(const core::CommandBody& body);
  // Sets the pools again and again, now and then to another size: each answer says what is in
  // force.
  void Operate();
  void Coordinate();
  void Decide(const core::PoolView& pool);
  core::PoolSpec AnySpec();
  void OnPoolSet(Pool& pool, const QuotaSize& in_force);
  void Admit(const std::string& pool, MilliTokens cost);

  Site& site_;
  Dice dice_;
  const Reserve reserve_;
  ClientLog log_;  // of requests that agents do not make
  std::vector<std::unique_ptr<QuotaAgent>> agents_;
  std::map<std::string, Pool> pools_;
  quota::Coordinator coordinator_;  // of the node that leads
  std::uint64_t epoch_ = 0;
  Timestamp now_{};
  int node_ = 0;  // that answered last
  bool prepared_ = false;
  bool ending_ = false;  // sizes stay
};

}  // namespace holdfast::sim
