#include "service/front/resp/resp_connection.h"

#include <algorithm>
#include <utility>

#include "common/auth/client_certificate.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/net/socket_owner.h"
#include "service/front/abandoned_wait.h"
#include "service/front/resp/resp_error.h"

namespace holdfast::resp {

RespConnection::RespConnection(front::Loop& loop, const Shared& shared,
                               const front::AcceptedConnection& arrival,
                               std::unique_ptr<tls::ServerSession> tls)
    : front::Call(loop),
      poller_(shared.poller),
      pacer_(shared.pacer),
      extension_(shared.extras.extension),
      on_socket_(arrival.on_socket),
      stream_(*this, {.keep_after_first_command = loop.agent_hooks() != nullptr}, shared.poller,
              shared.timeouts, arrival.descriptor, Owed(released_step_)) {
  const std::string& host = shared.extras.host;
  redis_ = std::make_shared<RedisClient>(loop, shared.redis_state, shared.poller,
                                         host.empty() ? stream_.PeerAddress() : host,
                                         std::bind_front(&RespConnection::OnRedisAnswer, this));
  session_.id = arrival.connection;
  if (loop.authenticator().IsOpen() || loop.agent_hooks() != nullptr) {
    certificate_.is_own_account = net::IsOwnAccount(arrival.descriptor);
    session_.caller = *loop.authenticator().Authenticate(certificate_);
  }
  stream_.SetAwaitsAuthentication(session_.caller == nullptr);
  UpdateSender();
  loop.AddWaiting(*this);
  wake_ = loop.AddWakeable(*this);
  stream_.Start(std::move(tls));
}

RespConnection::~RespConnection() {
  for (const auto& [id, watch] : watches_) {
    Unsubscribe(watch);
  }
  for (const auto& [subscription, watch] : channel_watches_) {
    if (watch.id != 0) {
      Unsubscribe(watch);
    }
  }
  if (loop().agent_hooks() != nullptr) {
    loop().NoteClosed(session_.id);
  }
  loop().Leave();
}

// A client whose certificate is missing or has no usable name can still send a token.
void RespConnection::OnTlsEstablished(const tls::ServerSession& session) {
  if (!loop().authenticator().IsOpen()) {
    certificate_ = auth::CertificateOf(session.connection());
    (void)AuthenticateByCertificate();
  }
}

Status RespConnection::AuthenticateByCertificate() {
  HF_ASSIGN_OR_RETURN(session_.caller, loop().authenticator().Authenticate(certificate_));
  stream_.SetAwaitsAuthentication(false);
  return {};
}

void RespConnection::OnProtocolError(const std::string& message) {
  Answer([&](RespWriter& writer) { writer.Error("ERR", message); });
}

bool RespConnection::ExecuteSessionCommand(const std::vector<std::string_view>& arguments) {
  const RespService service{&loop().authenticator(), AllCommands(), true};
  const std::shared_ptr<const api::Caller> previous = session_.caller;
  std::string answer;
  if (!AnswerSessionCommand(service, arguments, session_, answer)) {
    return false;
  }
  if (previous != nullptr && previous->principal != session_.caller->principal) {
    serves_earlier_identity_ |= !watches_.empty() || !async_.empty() || !slots_.empty();
  }
  Answer([&](RespWriter& writer) { writer.Raw(answer); });
  if (const auto refused = std::exchange(session_.refused_token, std::nullopt)) {
    loop().AuditDenial("", "AUTH", "", *refused);
  }
  // Clients send the other subcommands of CLIENT just in case, and work without them.
  if (arguments.size() > 1 && redis_locks::EqualsKeyword(arguments[0], "CLIENT") &&
      redis_locks::EqualsKeyword(arguments[1], "TRACKING")) {
    redis_->ReportRefusal(
        {redis_locks::Refusal::kUnknownCommand, "CLIENT TRACKING is not supported"},
        session_.caller);
  }
  if (session_.quit) {
    stream_.CloseAfterReplies();
  }
  stream_.SetAwaitsAuthentication(session_.caller == nullptr);
  UpdateSender();
  return true;
}

void RespConnection::Execute(const std::vector<std::string_view>& arguments) {
  if (IsHttp(arguments.front())) {
    return stream_.CloseAfterReplies();
  }
  if (loop().agent_hooks() != nullptr && ExecuteAtAgent(arguments)) {
    return;
  }
  // The node may have caught up with the log, or the identity may have been added meanwhile.
  const Status authenticated = session_.caller != nullptr ? Status() : AuthenticateByCertificate();
  if (session_.caller != nullptr && redis_->state().Handles(arguments.front())) {
    return ExecuteRedis(arguments);
  }
  if (const LimitCommand limit = FindLimitCommand(arguments.front());
      limit != LimitCommand::kNone && session_.caller != nullptr) {
    return limit == LimitCommand::kAllow ? ExecuteAllow(arguments) : ExecuteThrottle(arguments);
  }
  const RespVerb* verb = FindVerb(arguments.front());
  if (verb == nullptr && ExecuteSessionCommand(arguments)) {
    return;
  }
  if (!authenticated.ok() && authenticated.error().code == ErrorCode::kUnavailable) {
    return Answer([&](RespWriter& writer) { WriteError(authenticated.error(), writer); });
  }
  if (session_.caller == nullptr) {
    loop().AuditDenial("", "AUTH", "", {ErrorCode::kUnauthenticated, "no token", "", ""});
    redis_->ReportRefusal({redis_locks::Refusal::kDenied, "authentication required"}, nullptr);
    Answer([](RespWriter& writer) { writer.Error("NOAUTH", "authentication required"); });
    return;
  }
  if (verb == nullptr) {
    if (!ExecuteWatch(arguments)) {
      const std::string why = "unknown command '" + std::string(arguments[0].substr(0, 64)) + "'";
      redis_->ReportRefusal({redis_locks::Refusal::kUnknownCommand, why}, session_.caller);
      Answer([&](RespWriter& writer) { writer.Error("ERR", why); });
    }
    return;
  }
  auto call = ReadCall(*verb, std::span(arguments).subspan(1), session_.caller->principal);
  if (!call.ok()) {
    return AnswerError(call.error());
  }
  if (const Status may =
          loop().Permit(*session_.caller, verb->access, verb->call->name, call->request);
      !may.ok()) {
    return AnswerError(may.error());
  }
  Propose(std::move(*call), verb->call->lists);
}

// The engine keeps native verbs in order, but a command of Redis goes there several times.
bool RespConnection::MustWait(const std::vector<std::string_view>& arguments) const {
  if (!pacer_.HasRoom(take_usage_) && !arguments.empty() &&
      FindLimitCommand(arguments.front()) != LimitCommand::kNone) {
    pacer_.WakeAfterTurn(wake_);
    return true;
  }
  if (awaits_setup_ || slots_.empty() || arguments.empty()) {
    return awaits_setup_;
  }
  if (redis_->state().Handles(arguments.front())) {
    return !slots_.front().of_redis || redis_->state().MustWait(arguments);
  }
  return slots_.front().of_redis;
}

void RespConnection::ExecuteRedis(const std::vector<std::string_view>& arguments) {
  NewSlot().of_redis = true;
  redis_->Run(arguments, session_.caller, CookieOfLast(), received_at_);
  session_.subscribed = redis_->state().subscribed();
  // A command either adds subscriptions or ends some.
  if (redis_->state().subscriptions().all().size() != channel_watches_.size()) {
    awaits_subscription_ = !slots_.empty();
    UpdateChannelWatches();
  }
}

void RespConnection::OnRedisAnswer(std::uint32_t cookie, const redis_locks::Value& value) {
  Slot& slot = SlotOf(cookie);
  slot.of_redis = false;
  RespWriter writer(slot.reply, slot.version);
  WriteValue(value, writer);
  held_back_ += slot.reply.size();
  FlushSlots();
  if (std::exchange(awaits_subscription_, false)) {
    wake_();
  }
  loop().FlushLater(*this);
}

void RespConnection::Propose(api::RespRequest&& call, bool lists) {
  if (!call.async) {
    Slot& slot = NewSlot();
    slot.lists = lists;
    slot.request_id = std::move(call.request_id);
    slot.waits = call.waits;
    awaits_list_ = lists;
    slot.tag = lists ? loop().ProposeWithinBudget(*this, CookieOfLast(), *session_.caller,
                                                  std::move(call.request))
                     : loop().Propose(*this, CookieOfLast(), std::move(call.request));
    return;
  }
  if (session_.version != 3) {
    return AnswerError(InvalidArgument("ASYNC", "version 3 of the protocol",
                                       "ASYNC needs RESP3 push messages: send HELLO 3 first"));
  }
  if (async_.size() >= kAsyncMax) {
    return AnswerError({ErrorCode::kOverloaded,
                        "too many ASYNC calls on this connection, the limit is 16384", "", ""});
  }
  Answer([&](RespWriter& writer) {
    RespMap(writer).Add("outcome", "PENDING").Add("request_id", call.request_id).WriteTo(writer);
  });
  const std::uint32_t number = next_async_++ & kCookieMask;
  AsyncCall& waiting = async_[number];
  waiting.request_id = std::move(call.request_id);
  waiting.tag = loop().Propose(*this, number | kAsyncCookie, std::move(call.request));
}

void RespConnection::OnReply(std::uint32_t cookie, engine::Reply& reply) {
  if ((cookie & kAsyncCookie) != 0) {
    PushOutcome(cookie & kCookieMask, reply);
  } else if ((cookie & kLeaderCookie) != 0) {
    PushLeader(cookie & kCookieMask, reply);
  } else if (Slot& slot = SlotOf(cookie); slot.limit_command != LimitCommand::kNone) {
    OnTakeReply(cookie, reply);
  } else {
    slot.tag = 0;
    received_at_ = reply.waited ? loop().clock().Now() : received_at_;  // that was no trouble
    if (slot.watch != nullptr) {
      RespWriter writer(slot.reply, slot.version);
      Subscribe(slot, reply, writer);
    } else {
      // The first reply that is owed needs no buffer of its own.
      RespWriter writer(&slot == &slots_.front() ? stream_.output() : slot.reply, slot.version);
      WriteReply(slot.request_id, reply, writer);
    }
    held_back_ += slot.reply.size();
    if (slot.lists) {
      awaits_list_ = false;
      loop().ChargeResponse(*this, stream_.unsent_bytes() + held_back_);
    }
    FlushSlots();
  }
  loop().FlushLater(*this);
}

void RespConnection::FlushSlots() {
  stream_.Resume();
  while (!slots_.empty() && slots_.front().tag == 0 && !slots_.front().of_redis &&
         !slots_.front().of_extension) {
    stream_.output() += slots_.front().reply;
    held_back_ -= slots_.front().reply.size();
    slots_.pop_front();
    first_slot_ = (first_slot_ + 1) & kCookieMask;
  }
}

void RespConnection::PushOutcome(std::uint32_t cookie, engine::Reply& reply) {
  const auto found = async_.find(cookie);
  RespWriter writer(stream_.output(), 3);
  writer.Push(3);
  writer.Bulk("holdfast.outcome");
  writer.Bulk(found->second.request_id);
  WriteReply(found->second.request_id, reply, writer);
  async_.erase(found);
}

void RespConnection::OnOutputSent() {
  if (!awaits_list_ && held_back_ == 0) {
    loop().ReleaseResponse(*this);
  }
  if (std::exchange(events_wait_, false)) {
    OnWake();
  }
}

void RespConnection::OnStop() {
  FailWaits(UnavailableError("the server is stopping; retry with the same request id"));
  stream_.CloseAfterReplies();
}

// The first drain is ignored, so that a new connection has time for a health check.
void RespConnection::OnDrain(const Error& why) {
  if (std::exchange(has_seen_drain_, true)) {
    FailWaits(front::AbandonedWaitError(why));
    stream_.CloseAfterReplies();
  }
}

void RespConnection::OnRevocation() {
  if (session_.caller == nullptr) {
    return;
  }
  api::Credentials credentials = certificate_;
  credentials.authorization = session_.authorization;
  const auto caller = loop().authenticator().Authenticate(credentials);
  const bool may_affect_earlier = std::exchange(serves_earlier_identity_, false);
  if (!caller.ok() || (*caller)->principal != session_.caller->principal) {
    session_.caller = nullptr;
    if (!std::exchange(session_.authorization, {}).empty()) {
      certificate_ = {};  // A revoked token must not fall back to the rights of the certificate.
    }
    FailWaits(UnauthenticatedError("the token of this connection was revoked"));
  } else if (std::exchange(session_.caller, *caller)->IsEquivalentTo(**caller) &&
             !may_affect_earlier) {
    return;
  } else {
    FailWaits(front::AbandonedWaitError(front::TokenRevokedError()));
  }
  // A push cannot carry an error, so only the end of the connection can end a watch.
  if (!watches_.empty() || !channel_watches_.empty() ||
      std::ranges::any_of(slots_, [](const Slot& slot) { return slot.watch != nullptr; })) {
    stream_.CloseAfterReplies();
  }
}

void RespConnection::FailWaits(const Error& error) {
  for (Slot& slot : slots_) {
    if (slot.tag != 0 && slot.waits) {
      loop().Abandon(std::exchange(slot.tag, 0));
      RespWriter writer(slot.reply, slot.version);
      WriteError(error, writer);
      held_back_ += slot.reply.size();
    }
  }
  FlushSlots();
  while (!async_.empty()) {
    loop().Abandon(async_.begin()->second.tag);
    engine::Reply failure;
    failure.answer = error;
    PushOutcome(async_.begin()->first, failure);
  }
  loop().FlushLater(*this);
}

// The end of the connection, whoever wants it: waiters are detached, and what is owed comes back as
// cancelled.
void RespConnection::OnDisconnect(std::string_view unread) {
  // Unread Redis commands still run, unless they would overtake a native one.
  const bool runs_unread = std::none_of(slots_.begin(), slots_.end(), [](const Slot& slot) {
    return slot.tag != 0 && slot.limit_command == LimitCommand::kNone;
  });
  redis_->OnDisconnect(runs_unread ? unread : std::string_view(), session_.caller);
  for (const Slot& slot : slots_) {
    if (slot.tag != 0) {
      loop().Abandon(slot.tag);
    }
  }
  slots_.clear();
  for (const auto& [number, call] : async_) {
    loop().Abandon(call.tag);
  }
  async_.clear();
}

}  // namespace holdfast::resp
