// Encodes and decodes the frames between an agent and a node. The order of the fields is a wire
// format (docs/internals/formats/agent.md).
#include "service/relay/messages.h"

#include <algorithm>
#include <utility>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "service/codec/error_archive.h"
#include "service/codec/forward_codec.h"
#include "service/core/fields.h"

namespace holdfast {
namespace core {

// A link carries only the kinds of events that watches see.
constexpr bool EnumInRange(EventKind kind) {
  return (kind >= EventKind::kGranted && kind <= EventKind::kConfirmed) ||
         kind == KeyMessages::kPublished;
}

// The capability is left out, and so is the namespace, which the batch has.
template <typename A>
void Archive(A& a, Event& event) {
  a(event.kind, event.cause, event.token, event.resource, event.owner, event.value, event.reason,
    event.of_key);
  if (event.kind == KeyMessages::kPublished) {
    a(event.keys);
  }
}

template <typename A>
void Archive(A& a, SharedEvent& event) {
  a(event.share, event.slot, event.holders);
}

}  // namespace core

namespace engine {

template <typename A>
void Archive(A& a, Home& home) {
  a(home.domain, home.region, home.epoch);
}

}  // namespace engine

namespace relay {

template <typename A>
void Archive(A& a, Hello& x) {
  a(x.version, x.level);
}
template <typename A>
void Archive(A& a, RequestMessage& x) {
  a(x.id, x.request, x.watches, x.hold);
}
template <typename A>
void Archive(A& a, Subscribe& x) {
  a(x.name_space, x.after);
}
template <typename A>
void Archive(A& a, Welcome& x) {
  a(x.principal, x.cluster);
}
template <typename A>
void Archive(A& a, EventBatch& x) {
  a(x.name_space, x.index, x.at, x.events, x.end);
}
template <typename A>
void Archive(A& a, ResponseMessage& x) {
  a(x.id, x.answer, x.index, x.waited, x.home, x.held, x.revoked);
}

namespace {

Error UndecodableFrameError() {
  return CorruptError("cannot decode a frame between the agent and the node");
}

bool HasSharedEvent(const EventBatch& batch) {
  return std::any_of(batch.events.begin(), batch.events.end(),
                     [](const core::Event& event) { return event.shared.has_value(); });
}

// Archives what the events say about shared locks, with one entry for each event of the frame.
template <typename A, typename Frame>
void ArchiveSharedEvents(A& a, Frame& frame) {
  for (auto& batch : frame.event_batches) {
    for (auto& event : batch.events) {
      a(event.shared);
    }
  }
}

}  // namespace

// A hello or a rejection comes first in its frame, and the decoder reads nothing after it. That way
// every version understands them.
std::string Encode(const AgentFrame& frame) {
  if (!frame.hello && frame.unsubscribes.empty() && frame.subscribes.empty() &&
      frame.requests.empty() && frame.abandoned.empty()) {
    return {};
  }
  HF_CHECK(!frame.hello || (frame.subscribes.empty() && frame.requests.empty()),
           "a hello has its own frame, since the node would ignore the rest");
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(frame.hello, frame.unsubscribes, frame.subscribes, frame.requests, frame.abandoned);
  return out.Take();
}

std::string Encode(const NodeFrame& frame) {
  if (!frame.rejection && !frame.welcome && frame.event_batches.empty() &&
      frame.responses.empty()) {
    return {};
  }
  HF_CHECK(!frame.rejection || !frame.welcome, "a hello is either rejected or welcomed");
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(frame.rejection, frame.welcome, frame.event_batches, frame.responses);
  if (frame.welcome.has_value()) {
    writer(frame.welcome->rights, frame.welcome->level);
  }
  if (std::any_of(frame.event_batches.begin(), frame.event_batches.end(), HasSharedEvent)) {
    ArchiveSharedEvents(writer, frame);
  }
  return out.Take();
}

Result<AgentFrame> DecodeAgentFrame(std::string_view bytes) {
  ByteReader in(bytes);
  ArchiveReader reader(in);
  AgentFrame frame;
  reader(frame.hello);
  if (!frame.hello.has_value()) {
    reader(frame.unsubscribes, frame.subscribes, frame.requests, frame.abandoned);
  }
  return in.ok() ? Result<AgentFrame>(std::move(frame)) : UndecodableFrameError();
}

Result<NodeFrame> DecodeNodeFrame(std::string_view bytes) {
  ByteReader in(bytes);
  ArchiveReader reader(in);
  NodeFrame frame;
  reader(frame.rejection);
  if (!frame.rejection.has_value()) {
    reader(frame.welcome, frame.event_batches, frame.responses);
  }
  if (frame.welcome.has_value()) {
    reader.Later(frame.welcome->rights);
    reader.Later(frame.welcome->level);
  }
  if (!in.AtEnd()) {
    ArchiveSharedEvents(reader, frame);
  }
  return in.ok() ? Result<NodeFrame>(std::move(frame)) : UndecodableFrameError();
}

RequestMessage PackRequest(MessageId id, const engine::Request& request, Duration hold) {
  HF_CHECK(id != 0, "the id 0 is reserved for the handshake");
  ByteWriter out;
  codec::EncodeRequest(request, out);
  const auto* get = RequestAs<core::GetNamespace>(request);
  return {id, out.Take(), get != nullptr ? get->watches : std::nullopt, hold};
}

Result<engine::Request> UnpackRequest(const RequestMessage& message) {
  ByteReader in(message.request);
  Result<engine::Request> request = codec::DecodeRequest(in);
  if (auto* get = request.ok() ? RequestAs<core::GetNamespace>(*request) : nullptr) {
    get->watches = message.watches;
  }
  return request;
}

ResponseMessage PackReply(MessageId id, const engine::Reply& reply, std::uint32_t agent_level) {
  ByteWriter out;
  codec::EncodeAnswer(reply.answer, out, agent_level);
  return {.id = id,
          .answer = out.Take(),
          .index = reply.index,
          .waited = reply.waited,
          .home = reply.home != nullptr ? std::optional(*reply.home) : std::nullopt,
          .revoked = {}};
}

Result<engine::Reply> UnpackReply(const ResponseMessage& message) {
  ByteReader in(message.answer);
  Result<codec::ForwardAnswer> body = codec::DecodeAnswer(in);
  if (!body.ok()) {
    return body.error();
  }
  return engine::Reply{
      0, std::move(*body), message.index, message.waited,
      message.home.has_value() ? std::make_shared<const engine::Home>(*message.home) : nullptr};
}

}  // namespace relay
}  // namespace holdfast
