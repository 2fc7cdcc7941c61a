// What the calls of one client share so that they fail together gracefully: the endpoint that is in
// use, and a budget of retries that keeps an outage from turning into a storm. No I/O, no clock;
// not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "client/library/random.h"
#include "common/base/time.h"

namespace holdfast::client {

bool HasAgentSocket(const std::vector<std::string>& endpoints);

// Gives a client its own order, so that clients spread over the nodes, and those of a dead node
// over the others. A list with the socket of an agent keeps its order.
void ShuffleEndpoints(std::vector<std::string>& endpoints, RandomSource& random);

// Which endpoint to use next. One failure moves all later attempts of the client, so that an outage
// of one endpoint is noticed once and not by every call. A node that does not lead says which one
// does, and a busy client goes there: one hop less.
//
// A holder later returns to its first endpoint. Otherwise each restart would gather more clients on
// the remaining nodes, until one failure displaced nearly all of them (rule C34).
class EndpointSet {
 public:
  // After a failure: the leader of the cluster may be one that this client cannot reach.
  static constexpr Duration kAvoided = Seconds(30);
  // A client is busy if this many responses within one second name a leader.
  static constexpr int kBusyResponses = 16;
  static constexpr Duration kReturnDelayMin = Seconds(15);
  static constexpr Duration kReturnDelayMax = Seconds(300);
  // A client that has followed the leader waits this many times as long, since it may still be
  // busy.
  static constexpr int kBusyReturnFactor = 10;

  // `count` is at least 1.
  explicit EndpointSet(std::size_t count) : avoid_until_(count) {}

  std::size_t current() const { return current_; }
  std::size_t count() const { return avoid_until_.size(); }
  void Failed(std::size_t endpoint, BootTime now);
  // Records a response that names `endpoint` as the leader.
  void Prefer(std::size_t endpoint, BootTime now);

  // Without this call, the client never returns. Do not call it if an endpoint is an agent, whose
  // leases no server knows.
  void AllowReturn(RandomSource& random);
  // Returns whether a renewal should try the first endpoint now. Other calls stay where they are
  // until it has succeeded, so that an endpoint which is still down delays none of them.
  bool BeginReturn(BootTime now);
  void CompleteReturn() { current_ = 0; }

 private:
  void MoveTo(std::size_t endpoint, int delay_factor, BootTime now);

  std::size_t current_ = 0;
  std::vector<BootTime> avoid_until_;
  BootTime counts_until_ = BootTime::min();
  int leaders_named_ = 0;  // In the second before counts_until_.
  std::optional<Duration> first_return_delay_;
  Duration return_delay_{};
  BootTime return_at_ = BootTime::max();
};

// Limits how long a caller follows a node's advice to retry there, because the node may be wrong.
class AdviceWindow {
 public:
  static constexpr Duration kLengthMax = Seconds(5);

  // Returns whether to follow the advice that came with a failure. The first one opens the window,
  // for at most a third of the time until `deadline`.
  bool Accepts(BootTime now, BootTime deadline);
  // Requires an earlier call of Accepts.
  BootTime end() const { return end_.value(); }

 private:
  std::optional<BootTime> end_;
};

// Retries are paid for: each call that succeeds earns a fifth of one, and five a second come by
// themselves so that the end of an outage is noticed. A retry without cover is put off.
class RetryBudget {
 public:
  static constexpr std::int64_t kCapacity = 50;
  static constexpr std::int64_t kRefillPerSecond = 5;

  // Takes one retry if the budget has one. A call that gets none asks again soon, so that it
  // benefits from the calls that succeed in the meantime.
  bool TryTake(BootTime now);
  // Takes one retry and says when it may be sent: `now`, or later. Successes do not bring that time
  // forward, so this is only for streams, which have no deadline.
  BootTime Reserve(BootTime now);
  // Takes one retry that cannot wait (CallOptions::waits_for_budget); the others pay for it.
  void Spend(BootTime now);
  void Succeeded();

 private:
  static constexpr std::int64_t kRetry = 1000;  // the unit: a thousandth of a retry
  static constexpr std::int64_t kEarned = kRetry / 5;

  void Refill(BootTime now);

  std::int64_t credit_ = kCapacity * kRetry;
  BootTime refilled_at_{};
};

}  // namespace holdfast::client
