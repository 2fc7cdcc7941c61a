// A process of a simulated client and its way to the nodes: everything that the faults do to it.
// What it asks for is up to the classes that derive from it, each for the load of one part; they
// run state machines of the client library.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <utility>
#include <variant>

#include "client/library/call.h"
#include "client/library/machine.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/client_log.h"
#include "tools/sim/clocks.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// Shares are per thousand messages, each way.
struct ClientNastiness {
  int lost_requests = 0;
  int lost_replies = 0;
  int repeated_requests = 0;  // arrive once more, some seconds later
  int late_replies = 0;       // by up to a second, which is less than the client waits
  Duration delay_max = Millis(5);
};

class Client {
 public:
  // `name` is also its principal. The log gets all that it asks and is told.
  Client(Site& site, ClientLog& log, std::string name, const Dice& dice);
  virtual ~Client() = default;
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;

  // The process begins, with nothing in its memory.
  virtual void Start() = 0;
  // Asks for nothing new, and gives back what it has.
  virtual void Finish() = 0;
  virtual bool Idle() const = 0;
  // What it is at, in words.
  virtual std::string Describe() const = 0;

  // The process stands still; it wakes up believing that no time has passed.
  void Pause(Duration duration) { paused_until_ = site_.now() + duration; }
  // Nothing passes between it and the nodes.
  void CutOff(Duration duration) { cut_until_ = site_.now() + duration; }
  // Nothing passes between it and one node.
  void CutFrom(int node, Duration duration) { cut_from_[node] = site_.now() + duration; }
  // The process dies: nothing is released, and another one begins in its place.
  void Crash();
  void SetClock(const ClockFault& fault) { clocks_.Set(site_.now(), fault); }
  void SetNastiness(const ClientNastiness& nastiness) { nastiness_ = nastiness; }
  // The namespace of the requests that go through Send.
  void SetNamespace(std::string name) { name_space_ = std::move(name); }

  std::uint64_t operations() const { return operations_; }

 protected:
  // Does what is due, and calls WakeAt. Runs after each input.
  virtual void Turn() = 0;
  // Of the job for which something was sent; null if that is over.
  virtual client::Machine* MachineOf(std::uint64_t job) = 0;
  // Drops all that was in the memory of the process, without a word to anybody.
  virtual void Forget() = 0;

  // By the client's own clock.
  BootTime Now() const { return clocks_.Boot(site_.now()); }
  bool IsPaused() const { return site_.now() < paused_until_; }
  void WakeAt(BootTime true_time);
  // Runs it and then a turn, as soon as the process is not paused; never if it dies before.
  void Deliver(std::function<void()> input);
  // The machine of the job hears how it ended.
  void Send(std::uint64_t job, client::Outgoing&& outgoing);
  // For those who speak no client::Request and ask again by themselves: an answer may never come.
  void Ask(int node, const core::Command& command, std::function<void(const engine::Reply&)> hear);

  Site& site_;
  const std::string name_;
  Dice dice_;
  std::uint64_t operations_ = 0;

 private:
  struct Sent {
    std::uint64_t job = 0;
    client::Request request;
    int node = 0;
    std::size_t logged = 0;
    std::uint64_t served = 0;  // what the node calls it
    bool repeated = false;
  };

  bool IsCut(int node) const;
  void ComeBack(int node, int life, std::function<void()> arrive);
  void Travel(int node, const core::Command& command,
              std::function<void(const engine::Reply&)> hear);
  void Arrive(client::AttemptId attempt, int node, client::Request request, bool again, int life);
  void End(client::AttemptId attempt, const std::variant<client::Reply, client::Failure>& how);

  ClientLog& log_;
  ClientNastiness nastiness_;
  std::string name_space_ = "default";
  std::map<client::AttemptId, Sent> sent_;
  int life_ = 0;
  BootTime paused_until_{};
  BootTime cut_until_{};
  std::map<int, BootTime> cut_from_;
  BootTime turn_at_{};
  Clocks clocks_{BootTime{Seconds(500)}};
};

}  // namespace holdfast::sim
