// A client of a fleet run (fleet_run.h), and what its connections cost the nodes.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <variant>
#include <vector>

#include "client/library/call.h"
#include "client/library/lock_flow.h"
#include "service/front/retry_advice.h"
#include "tools/scheduler/dice.h"
#include "tools/sim/cluster.h"

namespace holdfast::sim {

// The front of one node. It serves requests at once, and handshakes one after the other. A
// handshake costs its time even if the client has given it up.
struct FleetFront {
  Duration handshake_time{};
  BootTime busy_until{};
  std::uint64_t handshakes = 0;
  front::RetryAdvice advice = {};
};

// It runs the library's state machines with their default settings, and stands in for its
// transport.
class FleetHolder {
 public:
  // `fronts` has one element for each node of the cluster.
  FleetHolder(Cluster& cluster, std::vector<FleetFront>& fronts, std::string name,
              const Dice& dice);

  // Acquires a lock with the client's own name, and keeps it. Its loss is a violation.
  void Start();
  bool IsHolding() const { return lock_.has_value() && lock_->EnsureHeld(cluster_.now()); }
  // Returns the node that gets the next attempt.
  int node() const { return nodes_[shared_.endpoints.current()]; }
  bool is_displaced() const { return shared_.endpoints.current() != 0; }

 private:
  using Outcome = std::variant<client::Reply, client::Failure>;
  struct Connection {
    BootTime ready_at = client::kNever;  // When the handshake completes, if it does so in time.
    BootTime times_out_at{};             // When the client gives the handshake up.
  };

  void Turn();
  void Send(const client::Outgoing& outgoing);
  BootTime Connect(int node);
  void Transmit(int node, const client::Outgoing& outgoing);
  void OnResponse(int node, client::AttemptId attempt, Outcome outcome);
  void Fail(client::AttemptId attempt, const client::Failure& failure);

  Cluster& cluster_;
  std::vector<FleetFront>& fronts_;
  const std::string name_;
  Dice dice_;
  std::vector<int> nodes_;  // The node behind each endpoint.
  client::CallShared shared_;
  std::optional<client::LockFlow> lock_;
  std::map<int, Connection> connections_;      // By node.
  std::map<client::AttemptId, int> attempts_;  // The node of each attempt in flight.
  BootTime wakes_at_{};
};

}  // namespace holdfast::sim
