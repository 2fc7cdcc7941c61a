// The cluster under a fleet: it runs as `holdfast cluster init` wrote it, with TLS, tokens and the
// audit log, and optionally behind HAProxy. This class does what its administrator would.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/client.h"
#include "tools/bench/built_in_etcd_cluster.h"
#include "tools/bench/fleet_bench.h"

namespace holdfast::bench {

// Each of these is an identity that can use only the namespace of the same name.
inline constexpr const char* kFleetTenant = "fleet";
inline constexpr const char* kBusyTenant = "busy";

class FleetCluster {
 public:
  static constexpr int kSize = ClusterServers::kSize;

  // Call this once, before anything else.
  Status Start(const FleetOptions& options);

  BuiltInEtcdCluster& servers() const { return static_cast<BuiltInEtcdCluster&>(*servers_); }
  // The endpoints that the clients are given, separated by commas.
  const std::string& endpoints() const { return endpoints_; }
  // Returns 0 if there is no balancer.
  pid_t BalancerPid() const { return balancer_.has_value() ? balancer_->pid() : 0; }

  // Waits until a node leads. It does not ask the node `absent`.
  Result<int> AwaitLeader(int absent = -1) const;
  // Makes this machine lead both the nodes and etcd, so that losing it is the worst case.
  Status MoveLeadership(int machine) const;
  // Returns the number of clients' connections to each machine.
  std::array<int, kSize> CountConnections() const;
  // Returns the owners of the waiters in the order of their queue, up to the first detached one.
  Result<std::vector<std::string>> ListAttachedWaiters(int node) const;

 private:
  Status StartBalancer();
  client::Client& Admin(int node) const { return *admins_[static_cast<std::size_t>(node)]; }

  std::unique_ptr<ClusterServers> servers_;
  std::vector<std::string> addresses_;  // Where each machine accepts the fleet's connections.
  std::string endpoints_;
  std::optional<LocalServer> balancer_;
  std::vector<std::unique_ptr<client::Client>> admins_;
};

// Returns how many TCP connections this host has accepted, on any port.
double CountAcceptedConnections();

}  // namespace holdfast::bench
