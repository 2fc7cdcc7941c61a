// A TCP load balancer in front of a simulated cluster, and a client's connection through it. Like
// kube-proxy, the balancer sends new connections to ready nodes, and leaves open ones alone.
#pragma once

#include <cstdint>
#include <vector>

#include "client/library/call.h"
#include "tools/scheduler/dice.h"

namespace holdfast::sim {

class Cluster;

class Balancer {
 public:
  Balancer(Cluster& cluster, const Dice& dice);

  // Begins the periodic readiness checks.
  void Start();
  // Returns the node for a new connection. If no node is ready, it may be any of them.
  int ChooseNode();
  // Returns the result of the node's latest check, which may be out of date.
  bool IsReady(int node) const;
  // Returns since when the same nodes have been ready, or the present time if none is.
  BootTime StableSince() const;
  Cluster& cluster() const { return cluster_; }

 private:
  void CheckNodes();

  Cluster& cluster_;
  Dice dice_;
  const Duration check_interval_;
  std::vector<int> ready_;
  BootTime changed_at_{};
};

// The one connection that all attempts of a client share, as they share a gRPC channel.
class BalancedConnection {
 public:
  explicit BalancedConnection(Balancer& balancer) : balancer_(balancer) {}

  // Returns the node that gets the next attempt. It connects first if there is no connection.
  int Route();
  // Returns the number of the latest connection.
  std::uint64_t number() const { return number_; }
  // Closes the connection with that number if the client library would. `failure` is null if the
  // attempt got a response.
  void OnAttemptEnded(std::uint64_t number, const client::Failure* failure);
  void Close(std::uint64_t number);
  // Returns since when the client has not used a ready node, although the balancer had one.
  BootTime WastedSince() const;

 private:
  Balancer& balancer_;
  std::uint64_t number_ = 0;
  bool is_open_ = false;
  int node_ = 0;
  int node_life_ = 0;
  BootTime used_well_at_{};
};

}  // namespace holdfast::sim
