// The node's end of a connection from an agent.
//
// The node trusts an agent no more than any other client. Each request is validated, runs under the
// principal that opened the link, and is checked against that principal's rights. Responses never
// contain the lease or session ids of other holders.
//
// The node holds each keepalive outside of the log for as long as the agent asks. If one of the
// caller's leases is broken meanwhile, it submits the keepalive early and lists the revoked tokens
// in the response. This class does no I/O, reads no clock and is not thread-safe.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "common/auth/authenticator.h"
#include "service/engine/front.h"
#include "service/engine/watch_hub.h"
#include "service/relay/messages.h"

namespace holdfast::relay {

class LinkServer {
 public:
  static constexpr std::size_t kOpenRequestsMax = 100'000;
  // This limits the subscriptions and, separately, the held keepalives.
  static constexpr std::size_t kNamespacesMax = 1024;
  static constexpr Duration kKeepAliveHoldMax = Seconds(60);
  // Responses to List and ListHolders may be large, so only this many may be open or unsent.
  static constexpr std::size_t kListsMax = 64;

  // Every field must be set.
  struct Options {
    auth::Caller caller;                   // The identity that opened the link.
    std::function<std::string()> cluster;  // Returns the id of the cluster.
    // Decides whether `caller` may make the request, and audits a denial.
    std::function<Status(const engine::Request&)> permit;
    engine::WatchHub* hub = nullptr;  // It must outlive the server.
    // Runs when the hub has new events. The owner must then call Advance and TakeFrame.
    std::function<void()> wake;
  };

  explicit LinkServer(Options options);
  ~LinkServer();
  LinkServer(const LinkServer&) = delete;
  LinkServer& operator=(const LinkServer&) = delete;

  // Handles a frame from the agent. After an error the link must be closed.
  Status OnFrame(std::string_view bytes, BootTime now);
  // Takes the engine's reply to the proposal with the tag `id`.
  void OnReply(MessageId id, engine::Reply&& reply);
  // Turns the held keepalives that are due into proposals.
  void Advance(BootTime now);
  // Returns when the next held keepalive is due.
  BootTime NextWake() const;

  // The owner passes these to the engine: first the proposals, then the abandoned tags.
  std::vector<engine::Proposal> TakeProposals() { return std::exchange(proposals_, {}); }
  std::vector<MessageId> TakeAbandoned() { return std::exchange(abandoned_, {}); }
  // Returns the next frame for the agent, or an empty string. Call it only when the link can take a
  // write. Until then events stay in the hub, whose buffer is bounded.
  std::string TakeFrame();
  // Returns false while too many responses are unsent. The owner must then stop reading from the
  // link.
  bool CanReadMore() const { return unsent_bytes_ < 4 * kFrameBytes; }

 private:
  struct HeldKeepAlive {
    core::Command keep_alive;
    BootTime since{};
    BootTime until{};
  };
  // What has to be remembered about a request until its response.
  struct OpenRequest {
    Duration held{};
    std::vector<core::Token> revoked;
    std::string database = {};  // The namespace, if the request changes Redis keys.
  };
  // The watch for broken leases in one namespace, and what it has seen since the last keepalive.
  struct Revocations {
    engine::WatchId watch = 0;
    bool pending = false;
    std::vector<core::Token> tokens;
  };

  void OnHello(const Hello& hello);
  void FinishHandshake(const engine::Reply& counts);
  Status OnRequest(const RequestMessage& message, BootTime now);
  Result<engine::Request> Admit(const RequestMessage& message);
  bool CreatesMissingDatabase(const engine::Request& request);
  void HoldKeepAlive(MessageId id, core::Command&& keep_alive, Duration hold, BootTime now);
  void CollectRevocations();
  void StartSubscription(const Subscribe& subscribe);
  void EndSubscription(const std::string& name_space);
  void QueueEvent(const std::string& name_space, const engine::WatchItem& item);
  void Respond(MessageId id, const engine::Reply& reply);

  const Options options_;
  std::uint32_t agent_level_ = 0;  // It is 0 until the hello has arrived.
  bool welcomed_ = false;
  std::unordered_map<MessageId, OpenRequest> open_;
  std::map<MessageId, HeldKeepAlive> held_;
  std::set<MessageId> lists_;
  // For each Redis database, how many permitted changes of keys have found its namespace missing.
  std::map<std::string, std::size_t> missing_databases_;
  // The key of these two is the namespace.
  std::map<std::string, Revocations> revocations_;
  std::map<std::string, engine::WatchId> subscriptions_;
  std::vector<engine::Proposal> proposals_;
  std::vector<MessageId> abandoned_;
  NodeFrame unsent_;
  std::size_t unsent_bytes_ = 0;
};

}  // namespace holdfast::relay
