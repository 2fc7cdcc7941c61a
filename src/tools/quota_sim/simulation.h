// The quota simulator: one pool in virtual time. It runs the real replicated state and coordinator,
// and a real LeaseManager and Bucket in each agent. Links delay, lose and duplicate messages,
// clocks drift, and processes die. It has one thread and no I/O, and the same options and calls
// give the same run.
//
// After every step it checks these invariants over all regions together:
// - I1: the rates in use add up to at most the pool's rate R.
// - I2: the bursts in use add up to at most the pool's burst B.
// - I3: no interval of length t has admitted more than R t + B. A charge counts when it is paid.
// - I4: at most B tokens exist.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/core/limits.h"
#include "service/core/quota/messages.h"
#include "tools/quota_sim/admission_bound.h"
#include "tools/quota_sim/simulated_agent.h"
#include "tools/quota_sim/simulated_service.h"
#include "tools/scheduler/scheduler.h"

namespace holdfast::quota_sim {

// The network between one agent and the service, in both directions.
struct Link {
  Duration delay = Millis(40);
  Duration jitter{};           // The largest extra delay.
  std::uint64_t lost = 0;      // The percentage of lost messages.
  std::uint64_t repeated = 0;  // The percentage of duplicated messages.
  Duration late{};             // The largest extra delay of a duplicate.
  bool cut = false;
  // Whether the agent is notified of pending offers. Otherwise it sees them at its next renewal.
  bool notifies = true;
};

struct Options {
  core::PoolSpec spec;
  // The number of agents in each region. Missing entries are 1.
  std::vector<std::size_t> agents;
  Link link;
  // Each agent's clock error in millionths. Missing entries are 0.
  std::vector<std::int32_t> clock_errors;
  std::int32_t service_clock_error = 0;
  // After this time without a request, an agent returns the pool.
  Duration idle_after = bucket::LeaseManagerOptions{}.idle_after;
  bool uneven = false;  // The load fluctuates at random.
  std::uint64_t seed = 1;
};

class Simulation {
 public:
  // The pool must pass core::Check().
  explicit Simulation(const Options& options);

  // Agents are numbered region by region, and regions in name order.
  SimulatedAgent& agent(std::size_t index) { return *agents_[index]; }
  Link& link(std::size_t index) { return links_[index]; }
  void SetPool(const core::PoolSpec& spec) { service_.Set(spec, now_); }
  // Stops the service, so that no renewal gets a response.
  void Stop() { up_ = false; }
  // Continues the service under a new leader.
  void FailOver();
  // Discards the service's log. Holdfast does not tolerate this fault, so it tests the checks.
  void LoseLog() { service_.LoseLog(now_); }
  std::string Backup() const { return service_.Backup(); }
  void Restore(const std::string& backup) { service_.Restore(backup, now_); }

  void Run(Duration duration);
  // Runs until `done` holds, checking every 10 ms. Returns the time that took, at most `limit`.
  Duration RunUntil(const std::function<bool()>& done, Duration limit);

  BootTime now() const { return now_; }
  // Returns the size that the agent is using now.
  QuotaSize size(std::size_t index) const { return agents_[index]->Size(now_); }
  Counts total() const;
  const core::PoolView& pool() const { return service_.pool(); }
  std::uint64_t offers() const { return service_.offers(); }
  std::uint64_t commands() const { return service_.commands(); }
  // Returns all tokens in buckets and in the pot.
  MilliTokens tokens() const;
  MilliTokens worst_burst() const { return bound_.worst_burst(); }
  // Returns the first violated invariant, or an empty string.
  const std::string& violation() const { return violation_; }

 private:
  BootTime NextMoment(BootTime end) const;
  void Serve(BootTime to);
  void Poll(std::size_t index);
  void OnRenewal(std::size_t index, const bucket::RenewRequest& renew,
                 const std::vector<quota::DemandReport>& demand);
  void NotifyOfferedAgents();
  void Send(std::size_t index, const std::function<void()>& arrive);
  void CheckInvariants();
  void RecordViolation(const std::string& rule);

  const bool uneven_;
  std::mt19937_64 random_;
  BootTime now_{Seconds(1)};
  BootTime next_tick_;
  bool up_ = true;
  SimulatedService service_;
  std::vector<std::unique_ptr<SimulatedAgent>> agents_;
  std::vector<std::string> regions_;  // The region of each agent.
  std::vector<Link> links_;
  // The virtual-time queue: the messages in flight, by arrival time.
  sim::Scheduler arriving_{now_};
  AdmissionBound bound_;
  std::string violation_;
};

}  // namespace holdfast::quota_sim
