// The base class of simulated client processes. It carries their requests to the nodes and the
// responses back, and applies the faults that hit a client: lost, late and repeated messages,
// pauses, partitions, crashes and wrong clocks. A subclass decides what to request, usually by
// running state machines of the client library.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <variant>

#include "client/library/call.h"
#include "client/library/machine.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/balancer.h"
#include "tools/sim/client_log.h"
#include "tools/sim/clocks.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// How many of a thousand messages get each fault.
struct ClientFaultRates {
  int lost_requests = 0;
  int lost_replies = 0;
  int repeated_requests = 0;  // They arrive a second time, up to ten seconds later.
  int late_replies = 0;       // They take up to a second, which is less than the client's timeout.
  Duration delay_max = Millis(5);  // All remaining messages take up to this long.
};

class Client {
 public:
  // `name` is also the client's principal. `log` records every attempt and its response.
  Client(Site& site, ClientLog& log, std::string name, const Dice& dice);
  virtual ~Client() = default;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // Starts the process with empty memory.
  virtual void Start() = 0;
  // Stops sending new requests, and releases whatever the client holds.
  virtual void Finish() = 0;
  // Returns whether the client has no unfinished work.
  virtual bool Idle() const = 0;
  // Describes the unfinished work, for the message of a liveness violation.
  virtual std::string Describe() const = 0;

  // Suspends the process. Its timers and responses wait until the pause is over. A second
  // pause cannot shorten it, because they have already been put off until then.
  void Pause(Duration duration) { paused_until_ = std::max(paused_until_, site_.now() + duration); }
  // Drops all messages between the client and every node.
  void CutOff(Duration duration) { cut_until_ = site_.now() + duration; }
  // Drops all messages between the client and one node.
  void CutFrom(int node, Duration duration) { cut_from_[node] = site_.now() + duration; }
  // Kills the process, which releases nothing, and starts a new one in its place.
  void Crash();
  void SetClock(const ClockFault& fault) { clocks_.Set(site_.now(), fault); }
  void SetFaultRates(const ClientFaultRates& rates) { fault_rates_ = rates; }
  // Sets the namespace of the requests that go through Send.
  void SetNamespace(std::string name) { name_space_ = std::move(name); }

  // Gives the client one address, that of `balancer`, for the requests that go through Send. This
  // must come before Start.
  void UseBalancer(Balancer& balancer) { connection_.emplace(balancer); }

  // Returns how many requests the client has sent, including retries.
  std::uint64_t operations() const { return operations_; }

 protected:
  // Does the work that is due, and calls WakeAt for the next. It runs after each input.
  virtual void Turn() = 0;
  // Returns the state machine of a job that was passed to Send, or null if the job has ended.
  virtual client::Machine* MachineOf(std::uint64_t job) = 0;
  // Drops everything that the crashed process had in memory, without sending anything.
  virtual void Forget() = 0;

  // Returns the time on the client's own clock, which may run too fast or too slow.
  BootTime Now() const { return clocks_.Boot(site_.now()); }
  const std::string& name_space() const { return name_space_; }
  bool IsPaused() const { return site_.now() < paused_until_; }
  bool IsBehindBalancer() const { return connection_.has_value(); }
  // Returns for how long the client has been running, and has sent nothing to a ready node although
  // its balancer had one. This is zero without a balancer.
  Duration TimeWasted() const;
  // Schedules a call of Turn, unless an earlier one is scheduled. The time is on the scheduler's
  // clock.
  void WakeAt(BootTime true_time);
  // Runs `input` and then Turn as soon as the process is not paused, unless it crashes first.
  void Deliver(std::function<void()> input);
  // Sends one attempt. The job's state machine gets its response, its failure or its timeout.
  void Send(std::uint64_t job, client::Outgoing&& outgoing);
  // Sends a command that has no client::Request. There is no timeout and `on_reply` may never run,
  // so the caller has to retry by itself.
  void SendCommand(int node, const core::Command& command,
                   std::function<void(const engine::Reply&)> on_reply);
  // Like SendCommand, but the command never arrives twice. Returns false if it has been lost.
  bool SendCommandOnce(int node, const core::Command& command,
                       std::function<void(const engine::Reply&)> on_reply);

  Site& site_;
  const std::string name_;
  Dice dice_;
  std::uint64_t operations_ = 0;

 private:
  struct PendingAttempt {
    std::uint64_t job = 0;
    client::Request request;
    int node = 0;
    std::size_t log_index = 0;
    std::uint64_t request_number = 0;  // Site::Serve has returned it, and Site::Abandon takes it.
    bool repeated = false;
    std::uint64_t connection = 0;  // Its number, if it leads through the balancer.
  };

  bool IsCutFrom(int node) const;
  // Calls `transmit` after `delay`, unless a restart of a local node has dropped the request.
  void DelayRequest(int node, Duration delay, std::function<void()> transmit);
  void TransmitReply(int node, int incarnation, std::function<void()> on_arrival);
  void TransmitCommand(int node, const core::Command& command,
                       std::function<void(const engine::Reply&)> on_reply);
  void TransmitAttempt(client::AttemptId attempt, int node, client::Request request,
                       bool is_duplicate, int incarnation);
  void CompleteAttempt(client::AttemptId attempt,
                       const std::variant<client::Reply, client::Failure>& outcome);

  ClientLog& log_;
  ClientFaultRates fault_rates_;
  std::string name_space_ = "default";
  std::map<client::AttemptId, PendingAttempt> pending_;
  int incarnation_ = 0;  // Each crash increments it, which cancels the events of the old process.
  BootTime paused_until_{};
  BootTime cut_until_{};
  std::map<int, BootTime> cut_from_;
  std::optional<BalancedConnection> connection_;
  BootTime turn_at_{};
  Clocks clocks_{BootTime{Seconds(500)}};
};

}  // namespace holdfast::sim
