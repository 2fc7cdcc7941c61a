// The service in a rehearsal: the replicated state with the book of quotas, and the coordinator
// that decides on offers. Its log is durable at once, and there is one pool.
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

namespace holdfast::rehearsal {

inline constexpr const char* kPool = "pool";

class Service {
 public:
  // The size must be valid (core::Check).
  Service(const core::PoolSpec& spec, std::int32_t clock_error, BootTime truth);

  void Set(const core::PoolSpec& spec, BootTime truth);
  // `agent` is also the name of its region.
  bucket::Answer Renew(const std::string& agent, const bucket::Renew& renew,
                       const std::vector<quota::DemandReport>& demand, BootTime truth);
  // Time passes: what nobody has renewed ends.
  void Tick(BootTime truth);
  // Another node leads: it has the log, and its coordinator has heard of no demand.
  void Lead(BootTime truth);
  // The log is lost, and the pool is made anew.
  void Forget(BootTime truth);

  // After the last of these calls.
  const core::PoolView& pool() const { return pool_; }
  std::uint64_t offers() const { return offers_; }
  // Agents for which an offer waits since the last call.
  std::vector<std::string> TakeOffered() { return std::exchange(offered_, {}); }

 private:
  core::Outcome Apply(core::CommandBody&& body, BootTime truth);
  void Decide(BootTime truth);

  OwnClock clock_;
  std::unique_ptr<core::Machine> machine_;
  core::Applied applied_;
  quota::Coordinator coordinator_;
  core::PoolView pool_;
  std::vector<std::string> offered_;
  std::uint64_t offers_ = 0;
  std::uint64_t index_ = 0;
  std::uint64_t epoch_ = 0;
  Timestamp time_{};
  BootTime stamped_{};  // by its own clock
};

}  // namespace holdfast::rehearsal
