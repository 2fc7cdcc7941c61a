// An agent whose callers use local limits. It runs the real agent::LocalLimits with room for few
// keys, changes the rules, and steps its wall clock. A model judges every decision, so a bucket
// admits at most R t + B in each start of the agent, plus B for each counted eviction (L1).
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "agent/limiter/local_limits.h"
#include "tools/check/limit_set_model.h"
#include "tools/sim/client.h"
#include "tools/sim/limit_catalog.h"

namespace holdfast::sim {

class LocalCaller final : public Client {
 public:
  LocalCaller(Site& site, ClientLog& log, std::string name, const Dice& dice);

  void Start() override;
  void Finish() override { is_finished_ = true; }
  bool Idle() const override { return true; }
  std::string Describe() const override { return name_ + " decides locally"; }

 private:
  void Turn() override;
  client::Machine* MachineOf(std::uint64_t /*job*/) override { return nullptr; }
  void Forget() override {}

  agent::LocalLimits::Time Time() const;
  void LoadRules();
  void StepWallClock();
  std::vector<core::TakeLine> DrawRequest();
  void Decide(const std::vector<core::TakeLine>& lines);

  Duration wall_step_{};
  LimitCatalog catalog_;
  std::uint64_t keys_max_ = 0;
  std::unique_ptr<agent::LocalLimits> limits_;
  check::LimitSetModel model_;
  bool is_finished_ = false;
};

}  // namespace holdfast::sim
