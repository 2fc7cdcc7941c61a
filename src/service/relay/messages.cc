#include "service/relay/messages.h"

#include <utility>

#include "common/base/archive.h"
#include "common/base/errors.h"
#include "service/codec/error_archive.h"
#include "service/codec/forward_codec.h"
#include "service/core/fields.h"

namespace holdfast {
namespace core {

// Only those that watches see.
constexpr bool EnumInRange(EventKind kind) {
  return kind >= EventKind::kGranted && kind <= EventKind::kConfirmed;
}

// Without the capability, and without the namespace, which is that of the feed.
template <typename A>
void Archive(A& a, Event& event) {
  a(event.kind, event.cause, event.token, event.resource, event.owner, event.value, event.reason,
    event.of_key);
}

}  // namespace core

namespace auth {

constexpr bool EnumInRange(Role role) {
  return role <= Role::kAdmin;
}

template <typename A>
void Archive(A& a, Right& right) {
  a(right.prefix, right.locks);
}

template <typename A>
void Archive(A& a, Caller& caller) {
  a(caller.principal, caller.role, caller.namespaces, caller.allow, caller.scripts,
    caller.any_address);
}

}  // namespace auth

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
void Archive(A& a, Ask& x) {
  a(x.id, x.request, x.watches, x.hold);
}
template <typename A>
void Archive(A& a, Follow& x) {
  a(x.name_space, x.after);
}
template <typename A>
void Archive(A& a, Welcome& x) {
  a(x.principal, x.cluster);
}
template <typename A>
void Archive(A& a, Fed& x) {
  a(x.name_space, x.index, x.at, x.events, x.end);
}
template <typename A>
void Archive(A& a, Answer& x) {
  a(x.id, x.answer, x.index, x.waited, x.home, x.held, x.revoked);
}

namespace {

Error Garbled() {
  return CorruptError("a frame between agent and node does not decode");
}

}  // namespace

// A hello and a refusal stand first, and are read alone: every version understands them.
std::string Encode(const Up& up) {
  if (!up.hello && up.unfollows.empty() && up.follows.empty() && up.asks.empty() &&
      up.abandoned.empty()) {
    return {};
  }
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(up.hello, up.unfollows, up.follows, up.asks, up.abandoned);
  return out.Take();
}

std::string Encode(const Down& down) {
  if (!down.turned_away && !down.welcome && down.fed.empty() && down.answers.empty()) {
    return {};
  }
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(down.turned_away, down.welcome, down.fed, down.answers);
  if (down.welcome.has_value()) {
    writer.Later(down.welcome->rights);  // older agents ignore the rest of a frame
  }
  return out.Take();
}

Result<Up> DecodeUp(std::string_view frame) {
  ByteReader in(frame);
  ArchiveReader reader(in);
  Up up;
  reader(up.hello);
  if (!up.hello.has_value()) {
    reader(up.unfollows, up.follows, up.asks, up.abandoned);
  }
  return in.ok() ? Result<Up>(std::move(up)) : Garbled();
}

Result<Down> DecodeDown(std::string_view frame) {
  ByteReader in(frame);
  ArchiveReader reader(in);
  Down down;
  reader(down.turned_away);
  if (!down.turned_away.has_value()) {
    reader(down.welcome, down.fed, down.answers);
  }
  if (down.welcome.has_value()) {
    reader.Later(down.welcome->rights);
  }
  return in.ok() ? Result<Down>(std::move(down)) : Garbled();
}

Ask AskOf(AskId id, const engine::Request& request, Duration hold) {
  ByteWriter out;
  codec::EncodeRequest(request, out);
  const auto* get = Asked<core::GetNamespace>(request);
  return {id, out.Take(), get != nullptr ? get->watches : std::nullopt, hold};
}

Result<engine::Request> RequestOf(const Ask& ask) {
  ByteReader in(ask.request);
  Result<engine::Request> request = codec::DecodeRequest(in);
  if (auto* get = request.ok() ? Asked<core::GetNamespace>(*request) : nullptr) {
    get->watches = ask.watches;
  }
  return request;
}

Answer AnswerOf(AskId id, const engine::Reply& reply) {
  ByteWriter out;
  codec::EncodeAnswer(reply.answer, out);
  return {.id = id,
          .answer = out.Take(),
          .index = reply.index,
          .waited = reply.waited,
          .home = reply.home != nullptr ? std::optional(*reply.home) : std::nullopt,
          .revoked = {}};
}

Result<engine::Reply> ReplyOf(const Answer& answer) {
  ByteReader in(answer.answer);
  Result<codec::ForwardAnswer> body = codec::DecodeAnswer(in);
  if (!body.ok()) {
    return body.error();
  }
  return engine::Reply{
      0, std::move(*body), answer.index, answer.waited,
      answer.home.has_value() ? std::make_shared<const engine::Home>(*answer.home) : nullptr};
}

}  // namespace relay
}  // namespace holdfast
