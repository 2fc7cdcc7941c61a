// Checks a history of batches against the quota invariant (I11), with accounting that is
// independent of the core's. In each pool the counted rates add up to at most R, the bursts and
// reserves to at most B, and no message creates tokens. An agent's leases stay counted until they
// have certainly expired.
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
    bool reserve_only = false;  // The lease has expired, and only its reserve remains.
  };
  struct Pool {
    core::PoolSpec spec;
    MilliTokens pot = 0;                  // An upper bound on the tokens that no agent holds.
    std::map<std::string, Lease> leases;  // Keyed by agent.
  };
  struct Agent {
    std::uint64_t start = 0;
    Timestamp expires_at{};
    bool left = false;    // The agent has sent a leave request.
    bool voided = false;  // A recovery has voided its leases, until its next incarnation.
    std::map<std::string, std::uint64_t> epochs;  // The epoch of the last offer in each pool.
  };
  using Key = std::pair<std::string, std::string>;  // A namespace, and a pool or agent.

  void Fail(const std::string& rule);
  static core::QuotaLease CountedSize(const Lease& lease);
  static core::QuotaLease CountedSize(const Pool& pool);
  static MilliTokens BurstLimit(const core::PoolSpec& spec);
  // Adds tokens to the pot, and drops those that do not fit beside the leases.
  static void AddToPot(Pool& pool, MilliTokens tokens);

  // Adds what the unleased rate of each pool has produced in the time before this batch.
  void RefillPots(Duration elapsed);
  void OnOther(const core::Command& command, const core::Outcome& outcome);
  void OnRecovery();
  void OnSetPool(const core::Command& command, const core::SetPool& set);
  void OnOffered(const core::Command& command, const core::QuotaOffered& offered);
  void OnRenewed(const core::Command& command, const core::RenewQuota& renew,
                 const core::QuotaRenewed& renewed);
  void BeginIncarnation(const core::Command& command, const core::RenewQuota& renew, bool voided);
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
