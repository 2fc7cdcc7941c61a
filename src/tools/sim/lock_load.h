// The workload of locks and sessions. It runs workers, and checks that tokens only grow (I2), that
// every acknowledged grant is in the log (I5), and that no client still acts under a lock when it
// is granted to a request that excludes it (I8). In half of the clusters, most workers are behind a
// load balancer.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "tools/sim/balancer.h"
#include "tools/sim/client_log.h"
#include "tools/sim/load.h"
#include "tools/sim/worker.h"

namespace holdfast::sim {

class LockLoad : public Load {
 public:
  // With `shares`, the workers also use shared locks.
  LockLoad(Site& site, int clients, const Dice& dice, bool shares);

  std::vector<Client*> clients() override;
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void CheckAtEnd() override;

 private:
  std::vector<Belief> BeliefsAbout(const std::string& resource) const;
  void ChangeHoldersLimit();
  void OnGranted(const core::Event& event);
  void CountRareOutcomes(const core::Applied& applied);
  void CheckClientHistories();
  void CheckLocksAreAvailable();

  Site& site_;
  const Worker::Options options_;
  Resources resources_;
  HoldChecker holds_{site_};
  ClientLog log_;
  Dice dice_;
  bool is_ending_ = false;
  std::unique_ptr<Balancer> balancer_;  // It is null if all workers know all nodes.
  std::vector<std::unique_ptr<Worker>> workers_;
  std::set<std::pair<std::string, std::uint64_t>> granted_;  // Each has a lease id and a token.
};

}  // namespace holdfast::sim
