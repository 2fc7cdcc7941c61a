// The simulator's workload and checker for identities (I16). An administrator rotates the token of
// an application, automation keeps declaring old tokens, and clients keep using them at every node.
#pragma once

#include <cstdint>
#include <map>
#include <utility>

#include "common/auth/directory.h"
#include "tools/sim/cluster.h"
#include "tools/sim/load.h"

namespace holdfast::sim {

class IdentityLoad final : public Load {
 public:
  IdentityLoad(Cluster& cluster, const Dice& dice) : cluster_(cluster), dice_(dice) {}

  // The load talks to the nodes' fronts directly, so the simulated network has no clients.
  std::vector<Client*> clients() override { return {}; }
  void Prepare() override { Step(); }
  void OnApplied(const core::Batch& /*batch*/, const core::Applied& /*applied*/) override {}
  void CheckAtEnd() override;

 private:
  void Step();
  void Change(int node, std::uint64_t token);
  void Use(int node, std::uint64_t token);

  Cluster& cluster_;
  Dice dice_;
  std::map<std::pair<int, int>, auth::Directory> directories_;  // One for each start of each node.
  // Tokens have numbers. All below this one are revoked.
  std::uint64_t current_ = 1;
  std::map<std::uint64_t, BootTime> revoked_at_;  // When the administrator got the response.
  std::uint64_t served_ = 0;
  bool ending_ = false;
};

}  // namespace holdfast::sim
