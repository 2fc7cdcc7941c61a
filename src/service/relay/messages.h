// The messages between an agent and a node of the service (docs/internals/formats/agent.md). They
// carry requests and responses in the encoding that a standby uses to forward them, keepalives that
// the node answers late, and the events of watched namespaces.
//
// A link delivers its frames in order or breaks. The functions here are pure and thread-safe, and
// decoding uses memory in proportion to its input.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/authenticator.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/event.h"
#include "service/core/limits.h"
#include "service/engine/front.h"

namespace holdfast::relay {

// Increase this when a frame changes in a way that the other end would misread.
inline constexpr std::uint32_t kVersion = 1;
// An agent starts a new frame at this size. A node accepts frames of up to 4 MiB.
inline constexpr std::size_t kFrameBytes = std::size_t{1} << 20U;

// Matches a response to its request. It is unique among the open requests of a link, and never 0.
using MessageId = std::uint32_t;

// The first message of an agent on a link.
struct Hello {
  std::uint32_t version = kVersion;
  std::uint32_t level = 0;  // The highest feature level that the agent knows.
};

struct RequestMessage {
  MessageId id = 0;
  std::string request;  // Encoded by service/codec/forward_codec.h.
  // The field of core::GetNamespace with the same name, which that encoding leaves out.
  std::optional<std::string> watches;
  // For a keepalive, how long the node should hold it. A broken lease ends the wait early.
  Duration hold{};
};

// Asks for the events of a namespace.
struct Subscribe {
  std::string name_space;
  std::uint64_t after = 0;  // The log position after which they start. 0 means from now on.
};

// A frame from the agent. The node handles the fields in this order.
struct AgentFrame {
  // Only the first frame has this, and nothing else. The agent then waits for the welcome.
  std::optional<Hello> hello;
  std::vector<std::string> unsubscribes;
  std::vector<Subscribe> subscribes;
  std::vector<RequestMessage> requests;
  std::vector<MessageId> abandoned;  // Requests whose responses are no longer wanted.
};

// The node's response to a hello that it accepts.
struct Welcome {
  std::string principal;
  std::string cluster;  // As engine::ClusterOf returns it.
  // The rights of the principal.
  std::optional<auth::Caller> rights = std::nullopt;
  std::uint32_t level = 0;  // The highest feature level that the node supports, if it says so.
};

// The events of one namespace at one log position. Batches arrive in the order of the log.
struct EventBatch {
  std::string name_space;
  std::uint64_t index = 0;
  WallTime at{};
  std::vector<core::Event> events;  // If this is empty, events up to `index` may have been missed.
  std::optional<Error> end;         // If this is set, the subscription has ended.
};

struct ResponseMessage {
  MessageId id = 0;
  std::string answer;  // Encoded by service/codec/forward_codec.h.
  // These three are the fields of engine::Reply with the same names.
  std::uint64_t index = 0;
  bool waited = false;
  std::optional<engine::Home> home;
  // For a keepalive: how long the node held it before it went into the log, and the fencing tokens
  // of the caller's leases that were broken meanwhile.
  Duration held{};
  std::vector<core::Token> revoked;
};

// A frame from the node. The agent handles the fields in this order.
struct NodeFrame {
  std::optional<Error> rejection;  // Why the node does not accept the hello.
  std::optional<Welcome> welcome;
  std::vector<EventBatch> event_batches;
  std::vector<ResponseMessage> responses;
};

// These return an empty string for a frame that has nothing to send.
std::string Encode(const AgentFrame& frame);
std::string Encode(const NodeFrame& frame);
// These fail with kCorrupt, after which the link must be closed.
Result<AgentFrame> DecodeAgentFrame(std::string_view bytes);
Result<NodeFrame> DecodeNodeFrame(std::string_view bytes);

// These convert between the engine's requests and replies and their messages.
RequestMessage PackRequest(MessageId id, const engine::Request& request, Duration hold);
Result<engine::Request> UnpackRequest(const RequestMessage& message);
// The message lacks the added fields that an agent of `agent_level` could not decode.
ResponseMessage PackReply(MessageId id, const engine::Reply& reply,
                          std::uint32_t agent_level = core::kFeatureLevelMax);
Result<engine::Reply> UnpackReply(const ResponseMessage& message);

// These return the body of a request or reply if it has the type `Body`, and null otherwise.
template <typename Body, typename Request>
auto* RequestAs(Request& request) {
  if constexpr (std::is_same_v<std::remove_const_t<decltype(Body::kFacts)>, core::QueryFacts>) {
    return std::get_if<Body>(std::get_if<core::Query>(&request));
  } else {
    auto* command = std::get_if<core::Command>(&request);
    return command == nullptr ? nullptr : std::get_if<Body>(&command->body);
  }
}
template <typename Body, typename Reply>
auto* OutcomeAs(Reply& reply) {
  return std::get_if<Body>(std::get_if<core::Outcome>(&reply.answer));
}
template <typename Body, typename Reply>
auto* ViewAs(Reply& reply) {
  return std::get_if<Body>(std::get_if<core::View>(&reply.answer));
}

}  // namespace holdfast::relay
