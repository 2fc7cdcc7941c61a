// The simulator's workload for Kubernetes Leases. Electors read and write one Lease object at
// random nodes, as client-go does. Some also try to take it from its holder, as one with a fast
// clock would, or release it after they have lost it. A native client sometimes takes the lock of
// the same name.
#pragma once

#include <deque>
#include <optional>
#include <string>

#include "tools/sim/load.h"

namespace holdfast::sim {

class LeaseLoad final : public Load {
 public:
  LeaseLoad(Site& site, const Dice& dice) : site_(site), dice_(dice) {}

  // The electors run inside the nodes' fronts, so the simulated network has none.
  std::vector<Client*> clients() override { return {}; }
  void Prepare() override;
  void OnApplied(const core::Batch& batch, const core::Applied& applied) override;
  void OnStateLost() override { written_.reset(); }
  void CheckAtEnd() override;

 private:
  struct Elector {
    std::string identity;
    std::uint64_t generation = 0;
    BootTime leads_until{};
    // Until then it may release the Lease without a look at who holds it, as client-go 0.34 does.
    BootTime may_release_until{};
  };
  using OnElectorReply = void (LeaseLoad::*)(Elector&, BootTime sent, const engine::Reply&);

  void Read(Elector& elector);
  void OnRead(Elector& elector, BootTime sent, const engine::Reply& reply);
  void OnWritten(Elector& elector, BootTime sent, const engine::Reply& reply);
  // Sends the request to a random node. The elector starts over if no reply comes.
  void Send(Elector& elector, EngineRequest request, OnElectorReply on_reply);
  void ReadAfter(Elector& elector, Duration delay);
  void CheckNobodyLeads(const std::string& except);
  void CheckWrite(const core::WriteLease& write, const core::LeaseChanged& changed);

  Site& site_;
  Dice dice_;
  std::deque<Elector> electors_;
  // The object as the last successful write in the log has left it.
  std::optional<core::LeaseObject> written_;
  std::uint64_t confirmations_ = 0;
  bool ending_ = false;
};

}  // namespace holdfast::sim
