// The simulator's workload for jobs that run once. Machines check, lock, check again, run a job
// that may fail or outlast its lease, and record it. check::RunRules judges the log, and this load
// checks what the machines are told.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <string>

#include "tools/sim/load.h"

namespace holdfast::sim {

class JobLoad final : public Load {
 public:
  JobLoad(Site& site, const Dice& dice) : site_(site), dice_(dice) {}

  // The machines talk to the nodes' fronts directly, so the simulated network has no clients.
  std::vector<Client*> clients() override { return {}; }
  void Prepare() override;
  void OnApplied(const core::Batch& /*batch*/, const core::Applied& /*applied*/) override {}
  void OnStateLost() override;
  void CheckAtEnd() override;

 private:
  struct Machine {
    std::uint64_t step = 0;  // A timer or a response of an earlier step is ignored.
    core::CheckRun check;
    Id128 lease_id{};  // It is zero until the lock is granted.
  };
  using OnOutcome = std::function<void(const core::Outcome&)>;

  void After(Machine& machine, Duration delay, const std::function<void()>& action);
  // The machine begins again if the request fails or gets no response.
  void Send(Machine& machine, const core::CommandBody& body, const OnOutcome& on_outcome);
  // Hands the command to a random node, unless that one does not run.
  void Serve(core::Command command, OnReply on_reply);
  void Begin(Machine& machine);
  void Check(Machine& machine);
  void Lock(Machine& machine);
  void Record(Machine& machine, const core::RunDue& due);
  void Finish(Machine& machine);

  Site& site_;
  Dice dice_;
  std::array<Machine, 3> machines_;
  // For each key, the time until which a machine was promised that its record lasts.
  std::map<std::string, BootTime> remembered_until_;
  std::uint64_t requests_ = 0;
  std::uint64_t recorded_ = 0;
  bool ending_ = false;
};

}  // namespace holdfast::sim
