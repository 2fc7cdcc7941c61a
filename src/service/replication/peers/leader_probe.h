// Finds out whether a standby can forward requests to its leader, before a client needs it to. A
// standby follows the log through etcd, so nothing else shows that the leader's address, its
// certificate or `node.peers` is wrong.
//
// The probe opens a link like the one that carries requests, and sends one read over it. After the
// reply the link stays open and idle, and gRPC's keepalive pings show when it breaks.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "common/base/clock.h"
#include "common/base/time.h"
#include "common/grpc/queue.h"
#include "service/replication/peers/peer_link.h"
#include "service/replication/ports.h"

namespace holdfast::peers {

// A state machine without I/O. Not thread-safe.
class LeaderProbe {
 public:
  static constexpr Duration kReplyTimeout = Seconds(5);
  static constexpr Duration kRetryInterval = Seconds(1);
  // Longer than a failover. When a leader dies, all of its standbys lose it together, and a load
  // balancer would eject the whole cluster if they reported that.
  static constexpr Duration kFailoverGrace = Seconds(5);

  // `port` must outlive the probe.
  explicit LeaderProbe(engine::LeaderPort& port) : port_(port) {}

  // Returns why the leader at `address` cannot be reached, or an empty string. A new leader counts
  // as reachable until an attempt fails. Once any leader has replied, a failure is reported only
  // after kFailoverGrace. Before that it is reported at once: the node has just started, so no load
  // balancer depends on it, and a wrong configuration should stop a rollout. Call it regularly,
  // with an empty address while this node forwards to nobody.
  std::string Check(const std::string& address, BootTime now);

  // Events of earlier links are ignored.
  void OnReply(std::uint64_t link);
  void OnLinkEnded(std::uint64_t link, const std::string& reason);

 private:
  enum class State : std::uint8_t { kClosed, kAwaitingReply, kConfirmed };

  void Connect(BootTime now);
  void ClearFailure();

  engine::LeaderPort& port_;
  std::string address_;
  State state_ = State::kClosed;
  std::uint64_t link_ = 0;
  BootTime connected_at_{};
  std::string failure_;  // Of the last attempt that ended; it stays until a reply arrives.
  std::optional<BootTime> failing_since_;
  bool is_reported_ = false;
  bool has_reached_a_leader_ = false;
};

// Returns a thread-safe LeaderProbe::Check with a connection of its own, which never blocks.
// `queue` and `clock` must outlive it.
std::function<std::string(const std::string& address)> CreateLeaderCheck(rpc::Queue& queue,
                                                                         Clock& clock,
                                                                         const PeerTls& tls);

}  // namespace holdfast::peers
