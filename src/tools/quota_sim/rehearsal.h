// One pool of quota in virtual time, made of the real parts: the replicated state, the coordinator,
// and a keeper with its bucket in each region. No I/O, one thread; the same options and calls give
// the same run. Links delay, lose and repeat messages, clocks run wrong, processes die.
//
// At each moment it is checked what all regions together would admit by then: rates at most R (I1),
// bursts at most B (I2), tokens at most B (I4), and what they did admit at most R t + B in any
// interval (I3).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <random>
#include <string>
#include <vector>

#include "common/base/quota_size.h"
#include "common/base/time.h"
#include "service/core/quota/messages.h"
#include "tools/quota_sim/agent.h"
#include "tools/quota_sim/bound.h"
#include "tools/quota_sim/service.h"
#include "tools/scheduler/scheduler.h"

namespace holdfast::rehearsal {

// Between a region and the service, both ways.
struct Link {
  Duration delay = Millis(40);
  Duration jitter{};           // at most so much longer
  std::uint64_t lost = 0;      // of 100 messages
  std::uint64_t repeated = 0;  // of 100
  Duration late{};             // a repeated message comes up to so much later
  bool cut = false;
  // Agents are told that an offer waits. If not, they see it with their next renewal.
  bool pushes = true;
};

struct Options {
  core::PoolSpec spec;
  Link link;
  // In millionths; those that are missing run right.
  std::vector<std::int32_t> clock_errors;
  std::int32_t service_clock_error = 0;
  bool uneven = false;  // requests come in bursts of chance
  std::uint64_t seed = 1;
};

class Rehearsal {
 public:
  // The pool must be valid (core::Check).
  explicit Rehearsal(const Options& options);

  // Regions are numbered in the order of their names.
  Agent& agent(std::size_t region) { return *agents_[region]; }
  Link& link(std::size_t region) { return links_[region]; }
  void SetPool(const core::PoolSpec& spec) { service_.Set(spec, now_); }
  // Of the whole service: nothing is answered.
  void Stop() { up_ = false; }
  // Another node leads from here on.
  void Lead();
  // The log is lost, which no fault that Holdfast bears does.
  void Forget() { service_.Forget(now_); }

  void Run(Duration duration);
  // Until it is so, looking each 10 ms; how long that took, at most `limit`.
  Duration RunUntil(const std::function<bool()>& done, Duration limit);

  BootTime now() const { return now_; }
  // What the region would admit by now.
  QuotaSize size(std::size_t region) const { return agents_[region]->Size(now_); }
  Counts total() const;
  const core::PoolView& pool() const { return service_.pool(); }
  std::uint64_t offers() const { return service_.offers(); }
  // All that could be spent by now, somewhere or after a transfer.
  MilliTokens tokens() const;
  MilliTokens worst_burst() const { return bound_.worst_burst(); }
  // The first rule that was broken; empty: none.
  const std::string& violation() const { return violation_; }

 private:
  BootTime NextMoment(BootTime end) const;
  void Serve(BootTime to);
  void Poll(std::size_t region);
  void OnRenewal(std::size_t region, const bucket::Renew& renew,
                 const std::vector<quota::DemandReport>& demand);
  void TellOffered();
  void Send(std::size_t region, const std::function<void()>& arrive);
  void Check();
  void Violated(const std::string& rule);

  const bool uneven_;
  std::mt19937_64 random_;
  BootTime now_{Seconds(1)};
  BootTime next_tick_;
  bool up_ = true;
  Service service_;
  std::vector<std::unique_ptr<Agent>> agents_;
  std::vector<Link> links_;
  sim::Scheduler arriving_{now_};
  Bound bound_;
  std::string violation_;
};

}  // namespace holdfast::rehearsal
