// A quota agent in the cluster simulator. It runs the real LeaseManager and buckets, and generates
// the requests that take tokens from them.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "client/bucket/lease_manager.h"
#include "common/base/clock.h"
#include "service/core/command.h"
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

  const std::string& id() const { return options_.id; }
  // Sets the requests per second. Each costs one token.
  void SetDemand(std::uint64_t requests) { demand_ = requests; }

  // Called for each admitted request.
  std::function<void(const std::string& pool, MilliTokens cost)> on_admitted;
  // If this is set, the agent stays at standbys: it never uses the node that this returns.
  std::function<int()> leader_to_avoid;

 private:
  class AgentClock final : public Clock {
   public:
    explicit AgentClock(const QuotaAgent& agent) : agent_(agent) {}
    BootTime Now() override { return agent_.Now(); }

   private:
    const QuotaAgent& agent_;
  };

  void Turn() override;
  client::Machine* MachineOf(std::uint64_t /*job*/) override { return nullptr; }
  void Forget() override { manager_.reset(); }

  int NextNode();
  void Spend();
  void Renew(const bucket::RenewRequest& renew);
  void OnRenewal(const bucket::RenewRequest& renew, const engine::Reply& reply);
  void SendLeave();

  const Options options_;
  AgentClock clock_;
  std::unique_ptr<bucket::LeaseManager> manager_;
  std::uint64_t start_ = 0;  // The incarnation number, which a real agent keeps on disk.
  int node_ = 0;
  bool awaits_response_ = false;  // `node_` has not responded since the last request.
  std::uint64_t demand_ = 100;
  BootTime next_request_{};
  core::LeaveQuota leave_;
  int leave_attempts_left_ = 0;
  bool ended_ = false;
};

}  // namespace holdfast::sim
