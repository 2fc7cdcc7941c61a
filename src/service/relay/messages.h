// What an agent and a node say to each other (docs/AGENT.md): requests and answers as a standby
// hands them on, keepalives that are answered late, and events. A link carries frames in order, or
// breaks. Pure; any thread. Decoding is bounded by the input.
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
#include "service/engine/front.h"

namespace holdfast::relay {

// Rises when a frame changes in a way that the other end would misread.
inline constexpr std::uint32_t kVersion = 1;
// What an agent puts into one frame; a node takes 4 MiB.
inline constexpr std::size_t kFrameBytes = std::size_t{1} << 20U;

using AskId = std::uint32_t;  // unique among the open ones of a link; never 0

struct Hello {
  std::uint32_t version = kVersion;
  std::uint32_t level = 0;  // the highest feature level that the agent knows
};

struct Ask {
  AskId id = 0;
  std::string request;                 // service/codec/forward_codec.h
  std::optional<std::string> watches;  // as in core::GetNamespace, which does not store it
  Duration hold{};  // of a keepalive: it waits so long at the node, or until there are events
};

// The events of a namespace are wanted, after this position (0: from now on).
struct Follow {
  std::string name_space;
  std::uint64_t after = 0;
};

// From the agent. The node takes the parts in this order.
struct Up {
  std::optional<Hello> hello;  // first, and nothing else before the welcome
  std::vector<std::string> unfollows;
  std::vector<Follow> follows;
  std::vector<Ask> asks;
  std::vector<AskId> abandoned;
};

struct Welcome {
  std::string principal;
  std::string cluster;  // engine::ClusterOf
  // The rights of the principal. Nodes of release 98848d7 do not send them.
  std::optional<auth::Caller> rights = std::nullopt;
};

// Of one namespace, in the order of the log.
struct Fed {
  std::string name_space;
  std::uint64_t index = 0;
  WallTime at{};
  std::vector<core::Event> events;  // none: what came up to `index` may be missing
  std::optional<Error> end;         // nothing follows
};

struct Answer {
  AskId id = 0;
  std::string answer;  // service/codec/forward_codec.h
  std::uint64_t index = 0;
  bool waited = false;
  std::optional<engine::Home> home;
  // Of a keepalive: for how long it was held before it went into the log, and on its back the
  // tokens of the caller's leases that were broken meanwhile.
  Duration held{};
  std::vector<core::Token> revoked;
};

// From the node. The agent takes the parts in this order.
struct Down {
  std::optional<Error> turned_away;
  std::optional<Welcome> welcome;
  std::vector<Fed> fed;
  std::vector<Answer> answers;
};

// Empty if there is nothing in it.
std::string Encode(const Up& up);
std::string Encode(const Down& down);
// kCorrupt: the link has to be broken off.
Result<Up> DecodeUp(std::string_view frame);
Result<Down> DecodeDown(std::string_view frame);

Ask AskOf(AskId id, const engine::Request& request, Duration hold);
Result<engine::Request> RequestOf(const Ask& ask);
Answer AnswerOf(AskId id, const engine::Reply& reply);
Result<engine::Reply> ReplyOf(const Answer& answer);

// The body of a request or of an answer, if it is of that kind; else null.
template <typename Body, typename Request>
auto* Asked(Request& request) {
  if constexpr (std::is_same_v<std::remove_const_t<decltype(Body::kFacts)>, core::QueryFacts>) {
    return std::get_if<Body>(std::get_if<core::Query>(&request));
  } else {
    auto* command = std::get_if<core::Command>(&request);
    return command == nullptr ? nullptr : std::get_if<Body>(&command->body);
  }
}
template <typename Body, typename Reply>
auto* Outcome(Reply& reply) {
  return std::get_if<Body>(std::get_if<core::Outcome>(&reply.answer));
}
template <typename Body, typename Reply>
auto* View(Reply& reply) {
  return std::get_if<Body>(std::get_if<core::View>(&reply.answer));
}

}  // namespace holdfast::relay
