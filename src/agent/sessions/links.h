// The agent's links to the service. A link is a stream to one node, and there is one for each
// credential that local processes present.
//
// This class chooses the node, and moves to another one if the node is silent or cannot reach the
// log. Every request that is not abandoned gets exactly one response, which is an error if its link
// breaks. The class never resends a request: the caller decides whether to retry. It does no I/O,
// reads no clock and is not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "agent/sessions/output.h"
#include "service/relay/messages.h"

namespace holdfast::sessions {

using relay::MessageId;

// The result of a request to the service. If the link broke, the reply is kUnknownOutcome for a
// command and kUnavailable for a query.
struct Response {
  engine::Reply reply;
  Timing timing;
  // For a keepalive, the fencing tokens of the leases that were broken while the node held it.
  std::vector<core::Token> revoked;
};
using ResponseCallback = std::function<void(Response&)>;

// The client addresses of the cluster's nodes, as gossip rates them.
struct Routes {
  std::vector<std::string> good;  // The nearest comes first.
  std::vector<std::string> bad;
  bool operator==(const Routes&) const = default;
};

// One credential, and the state of its link.
struct Identity {
  std::string authorization;  // Empty for the agent's own credential.
  std::string principal;      // From the latest handshake. Empty until the first one succeeds.
  // From the latest handshake. The agent leaves it to the service to enforce these rights. It uses
  // them to avoid answering a request that the service would deny.
  auth::Caller rights;
  std::uint32_t node_level = 0;  // From the latest handshake, as in relay::Welcome.
  bool up = false;
  std::optional<Error> error;  // Why the link is not up.

  // Whether the service rejects this identity, so that an immediate retry would be useless.
  bool IsRejected() const { return error.has_value() && error->code != ErrorCode::kUnavailable; }

  LinkId link = 0;  // 0 while there is no link.
  std::string address;
  bool address_is_from_gossip = false;
  std::set<std::string> tried;    // The addresses dialed since a link last stayed up for a while.
  std::size_t failed_rounds = 0;  // How often all addresses have been tried since then.
  BootTime dial_time{};           // When the link was dialed. Without a link, when to dial next.
  Duration shortest_ttl = Duration::max();  // Of its sessions, which a policy may have shortened.
  BootTime down_since{};
  BootTime used_at{};
  BootTime last_frame_at{};
  BootTime failing_since = kNever;  // Since when the node has returned nothing but errors.
  std::set<std::pair<BootTime, MessageId>> deadlines;  // One for each request in flight.
  std::size_t waiters = 0;  // The number of those requests that may wait in the queue of a lock.
  std::string probed_namespace;  // That of the latest waiter, which the identity may read.
  bool is_probing = false;
  relay::AgentFrame unsent;
  std::size_t unsent_bytes = 0;
};

class Links {
 public:
  static constexpr std::size_t kIdentitiesMax = 256;
  // A link is dropped if its node owes a response and stays silent for this long.
  static constexpr Duration kResponseTimeout = Seconds(3);

  struct Hooks {
    // Runs when the link of an identity comes up or fails.
    std::function<void(Identity&)> on_change;
    std::function<void(Identity&, relay::EventBatch&&)> on_events;
  };

  struct Options {
    std::vector<std::string> endpoints;  // There must be at least one.
    std::uint32_t level = 0;             // The highest feature level that the agent knows.
    bool has_tls = false;
    bool has_credential = false;         // Whether the agent has a credential of its own.
    Duration session_ttl = Seconds(45);  // It limits how long the agent waits and pauses.
    std::uint64_t seed = 0;              // For the jitter of pauses.
  };

  // `out` must outlive this object.
  Links(Options options, Hooks hooks, Output& out);

  // Returns the identity of a credential, which then keeps a link until it has been unused for a
  // while. Returns null if there are too many identities.
  Identity* Use(const std::string& authorization, BootTime now);
  // Returns any identity whose link is up as this principal, or null.
  Identity* FindUp(const std::string& principal, BootTime now);

  // Queues a request on a link, which must be up. `wait` is how long the service may legitimately
  // delay its response; for a keepalive, it is how long the node is asked to hold it. The callback
  // never runs inside this call.
  MessageId Send(Identity& identity, const engine::Request& request, Duration wait,
                 ResponseCallback on_response, BootTime now);
  // Drops the callback of a request. If it is a waiting acquire, the service detaches the waiter.
  // The id 0 and the ids of finished requests are ignored.
  void Abandon(MessageId id);

  // Handle a frame from a node, and the failure of a stream. Links that are closed are ignored.
  void OnFrame(LinkId link, std::string_view frame, BootTime now);
  void OnBroken(LinkId link, const Error& why, BootTime now);
  // Records that the agent itself was paused, so that the silence is not blamed on the nodes.
  void OnAgentPaused(BootTime now) { awake_since_ = now; }
  // Replaces the routes, and leaves a quiet node that gossip has just lost.
  void SetRoutes(Routes routes, BootTime now);

  // Probes silent links, drops those that have timed out, forgets unused identities, and dials.
  void Advance(BootTime now);
  // Encodes everything that is queued into the frames of the output.
  void Flush();
  // Returns when Advance next has work to do.
  BootTime NextWake() const;

  // Returns the pause after `failures` earlier ones. It grows within what a session with this TTL
  // allows, and is random so that agents do not retry together.
  Duration DrawBackoff(std::size_t failures, Duration ttl);

  // The id of the cluster at the configured endpoints. It is empty until one of them was reached.
  const std::string& cluster() const { return cluster_; }
  std::size_t CountUp() const;
  // Whether the service has refused the agent's own link as unauthenticated. Processes then have to
  // present their own tokens.
  bool RequiresToken() const;

 private:
  struct InFlight {
    Identity* identity = nullptr;
    ResponseCallback on_response;
    BootTime sent{};
    BootTime deadline{};
    bool is_query = false;
    bool is_waiter = false;
    std::uint32_t level = 0;  // The feature level that the request needs.
  };
  using InFlightMap = std::unordered_map<MessageId, InFlight>;

  Identity* FindByLink(LinkId link);
  InFlight TakeRequest(InFlightMap::iterator request);
  void SendProbe(Identity& identity, BootTime now);
  void OnWelcome(Identity& identity, const relay::Welcome& welcome, BootTime now);
  Status OnResponse(Identity& identity, relay::ResponseMessage& message, BootTime now);
  void RefuseOldNode(Identity& identity, BootTime now);
  void Disconnect(Identity& identity, Error why, BootTime now);
  void FailRequests(Identity& identity, BootTime now);
  void DialNext(Identity& identity, BootTime now);
  std::vector<std::string> ListCandidates(const Identity& identity) const;
  BootTime TimeoutOf(const Identity& identity) const;
  void Flush(Identity& identity);

  const Options options_;
  const Hooks hooks_;
  Output& out_;
  Routes routes_;
  std::string cluster_;
  std::set<std::string> too_old_;  // The addresses whose latest handshake was refused for its age.
  std::map<std::string, Identity> identities_;  // The key is the authorization.
  InFlightMap in_flight_;
  MessageId last_message_ = 0;
  LinkId last_link_ = 0;
  std::uint64_t draws_ = 0;
  BootTime awake_since_{};
};

}  // namespace holdfast::sessions
