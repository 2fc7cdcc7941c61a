// The service in the quota simulator: the real replicated state and coordinator, with one pool.
// Every command commits instantly. All times in its interface are true time.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "client/bucket/messages.h"
#include "service/core/machine.h"
#include "service/quota/coordinator.h"
#include "tools/quota_sim/drifting_clock.h"

namespace holdfast::quota_sim {

inline constexpr const char* kPool = "pool";

class SimulatedService {
 public:
  // `spec` must pass core::Check().
  SimulatedService(const core::PoolSpec& spec, std::int32_t clock_error, BootTime true_time);

  void Set(const core::PoolSpec& spec, BootTime true_time);
  // Handles a renewal.
  bucket::RenewResponse Renew(const std::string& agent, const std::string& region,
                              const bucket::RenewRequest& renew,
                              const std::vector<quota::DemandReport>& demand, BootTime true_time);
  // Advances the state time, so that leases expire.
  void Tick(BootTime true_time);
  // Fails over to a leader that has the log but knows no demand.
  void FailOver(BootTime true_time);
  // Discards the log and creates the pool again.
  void LoseLog(BootTime true_time);
  // Returns a snapshot of the state.
  std::string Backup() const;
  // Continues from a result of Backup(), with the block that a real restore begins.
  void Restore(const std::string& backup, BootTime true_time);

  // Returns the pool's state after the most recent call.
  const core::PoolView& pool() const { return pool_; }
  std::uint64_t offers() const { return offers_; }
  // Returns how many renewals and resizing commands a real service would have written to its log.
  std::uint64_t commands() const { return commands_; }
  // Returns the agents that were offered something since the last call.
  std::vector<std::string> TakeOffered() { return std::exchange(offered_, {}); }

 private:
  core::Outcome Apply(core::CommandBody&& body, BootTime true_time);
  void Decide(BootTime true_time);

  DriftingClock clock_;
  std::unique_ptr<core::Machine> machine_;
  core::Applied applied_;
  quota::Coordinator coordinator_;
  core::PoolView pool_;
  std::vector<std::string> offered_;
  std::uint64_t offers_ = 0;
  std::uint64_t commands_ = 0;
  std::uint64_t index_ = 0;
  std::uint64_t epoch_ = 0;
  Timestamp time_{};
  BootTime stamped_{};  // When the last batch was stamped, on the service's clock.
};

}  // namespace holdfast::quota_sim
