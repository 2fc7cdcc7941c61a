// A simulated agent of quotas: the keeper and the buckets of the real one, and requests that ask
// them for tokens.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/bucket/lease_manager.h"
#include "common/base/clock.h"
#include "service/core/command.h"
#include "service/quota/coordinator.h"
#include "tools/sim/client.h"

namespace holdfast::sim {

class QuotaAgent final : public Client {
 public:
  struct Options {
    std::string id;
    std::string region;
    std::vector<std::string> pools;
  };

  QuotaAgent(Site& site, ClientLog& log, Options options, const Dice& dice);

  void Start() override;
  void Finish() override;
  bool Idle() const override { return ended_; }
  std::string Describe() const override;

  // The requests of a second, of one token each.
  void SetDemand(std::uint64_t requests) { demand_ = requests; }

  // A request was admitted, now.
  std::function<void(const std::string& pool, MilliTokens cost)> on_admitted;
  // A renewal has been answered: what it said of the demand.
  std::function<void(const Options& agent, const std::vector<quota::DemandReport>& demand)>
      on_reported;

 private:
  class OwnClock final : public Clock {
   public:
    explicit OwnClock(const QuotaAgent& agent) : agent_(agent) {}
    BootTime Now() override { return agent_.Now(); }

   private:
    const QuotaAgent& agent_;
  };

  void Turn() override;
  client::Machine* MachineOf(std::uint64_t /*job*/) override { return nullptr; }
  void Forget() override { keeper_.reset(); }

  int NextNode();
  void Spend();
  void Renew(const bucket::Renew& renew);
  void OnRenewal(const bucket::Renew& renew, const engine::Reply& reply);
  void SayFarewell();

  const Options options_;
  OwnClock clock_;
  std::unique_ptr<bucket::Keeper> keeper_;
  std::uint64_t start_ = 0;  // in a file
  int node_ = 0;
  bool unheard_ = false;  // nothing came back from it since
  std::uint64_t demand_ = 100;
  BootTime next_request_{};
  core::LeaveQuota farewell_;
  int farewells_left_ = 0;
  bool ended_ = false;
};

}  // namespace holdfast::sim
