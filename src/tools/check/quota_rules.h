// The rules of quotas, as a history shows them (I11): of each pool the rates that count add up to
// at most R, the bursts and reserves to at most B, and no message makes a token. An agent counts
// until its time is surely over.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <utility>

#include "common/base/time.h"
#include "tools/check/recovery_blocks.h"
#include "tools/check/rules.h"

namespace holdfast::check {

class QuotaRules final : public Rules {
 public:
  std::string Observe(const core::Batch& batch, const core::Applied& applied,
                      bool backlog) override;

 private:
  struct Lease {
    core::QuotaLease size;
    std::optional<core::QuotaLease> offered;
    std::uint64_t epoch = 0;
    bool reserve_only = false;  // the sizes ended with the agent's leases
  };
  struct Pool {
    core::PoolSpec spec;
    MilliTokens pot = 0;                  // at most so many tokens can be with nobody
    std::map<std::string, Lease> leases;  // by agent
    std::map<std::string, MilliTokens>
        left_by;  // burst of agents that left: so much they give back
  };
  struct Agent {
    std::uint64_t start = 0;
    Timestamp counts_until{};
    bool left = false;                            // with a farewell
    bool voided = false;                          // by a recovery, until it starts again
    std::map<std::string, std::uint64_t> epochs;  // of the last offers, by pool
  };
  using Key = std::pair<std::string, std::string>;  // namespace, and pool or agent

  void Fail(const std::string& rule);
  static core::QuotaLease Counted(const Lease& lease);
  static core::QuotaLease Counted(const Pool& pool);
  static MilliTokens BurstOf(const core::PoolSpec& spec);
  // What does not fit beside the leases is destroyed.
  static void AddTokens(Pool& pool, MilliTokens tokens);

  void OnOther(const core::Command& command, const core::Outcome& outcome);
  void OnRecovery();
  void OnSetPool(const core::Command& command, const core::SetPool& set);
  void OnOffered(const core::Command& command, const core::QuotaOffered& offered);
  void OnRenewed(const core::Command& command, const core::RenewQuota& renew,
                 const core::QuotaRenewed& renewed);
  void StartAnew(const core::Command& command, const core::RenewQuota& renew, bool voided);
  void OnReceipt(const core::Command& command, const std::string& agent,
                 const core::QuotaReceipt& receipt);
  void OnLeave(const core::Command& command, const core::LeaveQuota& leave);
  void OnFreed(const core::Event& event);

  std::string violation_;
  std::uint64_t index_ = 0;
  Timestamp now_{};
  RecoveryBlocks blocks_;
  std::map<Key, Pool> pools_;
  std::map<Key, Agent> agents_;
};

}  // namespace holdfast::check
