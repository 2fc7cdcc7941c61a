// An agent whose callers use central pools. It runs the real agent::CentralTakes, and plays the
// connection that carries its commands to the service.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "agent/limiter/central_takes.h"
#include "tools/sim/client.h"
#include "tools/sim/limit_catalog.h"
#include "tools/sim/take_checker.h"

namespace holdfast::sim {

class CentralCaller final : public Client {
 public:
  CentralCaller(Site& site, ClientLog& log, std::string name, const Dice& dice,
                const LimitCatalog& catalog, TakeChecker& checker)
      : Client(site, log, std::move(name), dice), catalog_(catalog), checker_(checker) {}

  void Start() override;
  void Finish() override { is_finishing_ = true; }
  bool Idle() const override { return takes_->waiting_lines() == 0; }
  std::string Describe() const override { return name_ + " waits for a take"; }

  // Makes one request in addition to the random ones.
  void Request(std::vector<core::TakeLine> lines);
  bool is_finishing() const { return is_finishing_; }
  const agent::CentralTakes::Completion& last_completion() const { return last_completion_; }

 private:
  void Turn() override;
  client::Machine* MachineOf(std::uint64_t /*job*/) override { return nullptr; }
  void Forget() override {}

  void Submit(std::vector<core::TakeLine> lines);
  void SendTake(const agent::CentralTakes::Command& command);
  void OnTakeReply(const agent::CentralTakes::Command& command, const engine::Reply& reply);
  void Fail(std::uint64_t command, const Error& error);
  void CheckCachedRefusal(const agent::CentralTakes::Completion& completion);

  const LimitCatalog& catalog_;
  TakeChecker& checker_;
  std::unique_ptr<agent::CentralTakes> takes_;
  // This maps each command in flight to the time at which it fails without a response.
  std::map<std::uint64_t, BootTime> fails_at_;
  // This holds when the service has last refused each pool and key.
  std::map<std::pair<std::string, std::string>, BootTime> refused_at_;
  agent::CentralTakes::Completion last_completion_;
  BootTime next_requests_{};
  int node_ = 0;
  bool is_finishing_ = false;
};

}  // namespace holdfast::sim
