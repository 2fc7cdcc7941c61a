// Runs the gossip protocol in a node or an agent. It connects a Membership to a UDP socket, a
// clock, the key file and the incarnation file. One thread runs the protocol. A second one reloads
// the keys and resolves host names, which may block.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "gossip/protocol/membership.h"
#include "holdfast/result.h"

namespace holdfast::v1 {
class ListMembersResponse;
}

namespace holdfast::gossip {

inline constexpr int kDefaultPort = 7470;

struct GossiperOptions {
  std::string listen;  // The UDP socket binds to this HOST:PORT.
  // Others reach the socket at this address. It defaults to `listen`.
  std::string address;
  std::string join;      // This is a comma-separated list of the seeds' HOST:PORT.
  std::string key_file;  // This file is reloaded every second.
  std::string incarnation_file;
  MemberInfo info;  // Start fills in the address, and the name if it is empty.
  // Both callbacks are optional, and run periodically on the protocol thread. `cluster` returns a
  // node's own cluster, or the cluster that an agent needs to reach. `on_node_addresses` gives an
  // agent the addresses of that cluster's nodes.
  std::function<std::string()> cluster;
  std::function<void(const NodeAddresses&)> on_node_addresses;
};

// Returns the host name of this machine, or "localhost" if that fails.
std::string HostName();

// All methods are thread-safe.
class Gossiper {
 public:
  // Starts both threads. A kInvalidArgument error names the field of Options, without the prefix
  // that the program's flag or setting has.
  static Result<std::unique_ptr<Gossiper>> Start(GossiperOptions options);
  // Tells the other members that this one leaves.
  ~Gossiper();
  Gossiper(const Gossiper&) = delete;
  Gossiper& operator=(const Gossiper&) = delete;

  // Schedules a ping of the tracked cluster's nodes. It does not block, and runs no callback.
  void ProbeTrackedNodes();
  // Fills the response with all known members.
  void List(v1::ListMembersResponse& response) const;
  // Returns the metrics in the Prometheus text format.
  std::string Metrics() const;

 private:
  class Impl;
  explicit Gossiper(std::unique_ptr<Impl> impl);
  const std::unique_ptr<Impl> impl_;
};

}  // namespace holdfast::gossip
