#include "service/front/resp/resp_connection.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace holdfast::resp {

RespConnection::RespConnection(front::Loop& loop, redis_locks::Desk& desk, Poller& poller,
                               TimeoutMonitor& timeouts, const front::AcceptedConnection& arrival,
                               const AgentExtras& extras)
    : front::Call(loop),
      poller_(poller),
      timeouts_(timeouts),
      guest_(extras.make_guest ? extras.make_guest() : nullptr),
      on_socket_(arrival.on_socket),
      socket_(poller, arrival.descriptor, Owed(gone_step_)) {
  redis_ = std::make_shared<RedisClient>(loop, desk, poller,
                                         extras.host.empty() ? socket_.PeerAddress() : extras.host,
                                         std::bind_front(&RespConnection::OnRedisAnswer, this));
  session_.id = arrival.connection;
  input_.resize(kFirstInputBytes);
  if (loop.authenticator().IsOpen() || loop.agent_hooks() != nullptr) {
    session_.caller = *loop.authenticator().Authenticate({});
  }
  SetWaiting(waits_.authentication, session_.caller == nullptr);
  NameSender();
  loop.AddWaiting(*this);
  wake_ = loop.AddWakeable(*this);
  Read();
}

RespConnection::~RespConnection() {
  timeouts_.Forget(*this);
  for (const auto& [id, watch] : watches_) {
    Unsubscribe(watch);
  }
  if (loop().agent_hooks() != nullptr) {
    loop().NoteClosed(session_.id);
  }
  loop().Leave();
}

void RespConnection::Read() {
  // A stalled one reads on for a while, to see whether its client goes.
  if (reading_ || dropped_ || !MayRead() ||
      (stalled_ && input_end_ - input_begin_ > kReadAheadBytes)) {
    return;
  }
  if (input_begin_ > 0) {
    std::memmove(input_.data(), input_.data() + input_begin_, input_end_ - input_begin_);
    input_end_ -= input_begin_;
    input_begin_ = 0;
  }
  if (input_.size() - input_end_ < kFirstInputBytes / 2) {
    input_.resize(std::min(input_.size() + std::max(input_.size(), kReadAheadBytes),
                           RespParser::kCommandBytesMax + kReadAheadBytes));
  }
  reading_ = true;
  socket_.Read(std::span(input_).subspan(input_end_), Owed(read_step_));
}

void RespConnection::OnRead(bool ok) {
  reading_ = false;
  if (!ok || dropped_) {
    Drop();  // the client has gone, or closed its side: it reads no answers
    return;
  }
  input_end_ += socket_.received();
  received_at_ = loop().clock().Now();
  TakeCommands();
  loop().FlushLater(*this);
  Read();
}

void RespConnection::TakeCommands() {
  while (MayRead()) {
    switch (parser_.Parse({input_.data() + input_begin_, input_end_ - input_begin_})) {
      case RespParser::Result::kNeedMore:
        return SetWaiting(waits_.command, input_begin_ < input_end_);
      case RespParser::Result::kBroken:
        Answer([&](RespWriter& writer) {
          writer.Error("ERR", std::string("Protocol error: ") + parser_.error());
        });
        closing_ = true;
        return;
      case RespParser::Result::kCommand:
        waits_.command.reset();
        may_hold_locks_ = loop().agent_hooks() != nullptr;
        stalled_ = MustWait(parser_.arguments());
        if (stalled_) {
          return;
        }
        input_begin_ += parser_.consumed();
        if (!parser_.arguments().empty()) {
          Execute(parser_.arguments());
        }
        break;
    }
  }
  waits_.command.reset();  // The server has stopped reading, so the client is not the slow one.
}

void RespConnection::SetWaiting(std::optional<BootTime>& since, bool is_waiting) {
  if (!is_waiting) {
    since.reset();
  } else if (!since.has_value()) {
    since = loop().clock().Now();
    timeouts_.Watch(*this);
  }
}

void RespConnection::Disconnect(const char* code, const char* message) {
  if (slots_.empty() && unsent() == 0) {
    std::string reply;
    RespWriter(reply, session_.version).Error(code, message);
    socket_.WriteSome(reply);
  }
  Drop();
}

void RespConnection::Execute(const std::vector<std::string_view>& arguments) {
  if (IsHttp(arguments.front())) {
    closing_ = true;
    return;
  }
  if (loop().agent_hooks() != nullptr && ExecuteAtAgent(arguments)) {
    return;
  }
  if (session_.caller != nullptr && redis_->dialogue().Takes(arguments.front())) {
    return ExecuteRedis(arguments);
  }
  const RespVerb* verb = FindVerb(arguments.front());
  const RespService service{&loop().authenticator(), AllCommands(), true};
  if (std::string answer;
      verb == nullptr && AnswerSessionCommand(service, arguments, session_, answer)) {
    Answer([&](RespWriter& writer) { writer.Raw(answer); });
    if (const auto refused = std::exchange(session_.refused_token, std::nullopt)) {
      loop().AuditDenial("", "AUTH", "", *refused);
    }
    closing_ = closing_ || session_.quit;
    SetWaiting(waits_.authentication, session_.caller == nullptr);
    NameSender();
    return;
  }
  if (session_.caller == nullptr) {
    loop().AuditDenial("", "AUTH", "", {ErrorCode::kUnauthenticated, "no token", "", ""});
    Answer([](RespWriter& writer) { writer.Error("NOAUTH", "authentication required"); });
    return;
  }
  if (verb == nullptr) {
    if (!ExecuteWatch(arguments)) {
      Answer([&](RespWriter& writer) {
        writer.Error("ERR",
                     "unknown command '" + std::string(arguments.front().substr(0, 64)) + "'");
      });
    }
    return;
  }
  const std::vector<std::string_view> rest(arguments.begin() + 1, arguments.end());
  auto call = ReadCall(*verb, rest, session_.caller->principal);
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
  if (guest_runs_ || slots_.empty() || arguments.empty()) {
    return guest_runs_;
  }
  if (redis_->dialogue().Takes(arguments.front())) {
    return !slots_.front().of_redis || redis_->dialogue().MustWait(arguments);
  }
  return slots_.front().of_redis;
}

void RespConnection::ExecuteRedis(const std::vector<std::string_view>& arguments) {
  NewSlot().of_redis = true;
  redis_->Run(arguments, session_.caller, CookieOfLast(), received_at_);
  session_.subscribed = redis_->dialogue().subscribed();
}

void RespConnection::OnRedisAnswer(std::uint32_t cookie, const redis_locks::Value& value) {
  Slot& slot = slots_[(cookie - first_slot_) & kCookieMask];
  slot.of_redis = false;
  RespWriter writer(slot.reply, slot.version);
  WriteValue(value, writer);
  held_back_ += slot.reply.size();
  FlushSlots();
  loop().FlushLater(*this);
}

void RespConnection::Propose(api::RespRequest&& call, bool lists) {
  if (!call.async) {
    Slot& slot = NewSlot();
    slot.lists = lists;
    slot.request_id = std::move(call.request_id);
    slot.waits = call.waits;
    lists_ += lists ? 1 : 0;
    slot.tag = loop().Propose(*this, CookieOfLast(), std::move(call.request));
    return;
  }
  if (session_.version != 3) {
    return AnswerError(InvalidArgument("ASYNC", "version 3 of the protocol",
                                       "ASYNC needs pushes: send HELLO 3 first"));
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
  } else {
    Slot& slot = slots_[(cookie - first_slot_) & kCookieMask];
    slot.tag = 0;
    received_at_ = reply.waited ? loop().clock().Now() : received_at_;  // that was no trouble
    RespWriter writer(slot.reply, slot.version);
    if (slot.watch != nullptr) {
      Subscribe(slot, reply, writer);
    } else {
      WriteReply(slot.request_id, reply, writer);
      lists_ -= slot.lists ? 1 : 0;
    }
    held_back_ += slot.reply.size();
    FlushSlots();
  }
  loop().FlushLater(*this);
}

void RespConnection::FlushSlots() {
  resumes_ = std::exchange(stalled_, false) || resumes_;
  while (!slots_.empty() && slots_.front().tag == 0 && !slots_.front().of_redis) {
    out_ += slots_.front().reply;
    held_back_ -= slots_.front().reply.size();
    slots_.pop_front();
    first_slot_ = (first_slot_ + 1) & kCookieMask;
  }
}

void RespConnection::PushOutcome(std::uint32_t cookie, engine::Reply& reply) {
  const auto found = async_.find(cookie);
  RespWriter writer(out_, 3);
  writer.Push(3);
  writer.Bulk("holdfast.outcome");
  writer.Bulk(found->second.request_id);
  WriteReply(found->second.request_id, reply, writer);
  async_.erase(found);
}

void RespConnection::Send() {
  if (dropped_ || writing_) {
    return;
  }
  if (!out_.empty()) {
    const std::optional<std::size_t> sent = socket_.WriteSome(out_);
    if (!sent.has_value()) {
      return Drop();
    }
    if (sent == out_.size()) {
      out_.clear();
      if (std::exchange(events_wait_, false)) {
        OnWake();
      }
    } else {
      sending_ = std::exchange(out_, {}).substr(*sent);
      writing_ = true;
      SetWaiting(waits_.reading, true);
      socket_.WriteAll(sending_, Owed(written_step_));
      return;
    }
  }
  if (closing_ && slots_.empty()) {
    Drop();
  } else if (MayRead() && !stalled_ && (std::exchange(resumes_, false) || !reading_)) {
    TakeCommands();  // it was held back by its answers
    resumes_ = resumes_ || !MayRead();
    loop().FlushLater(*this);
    Read();
  }
}

void RespConnection::OnWritten(bool ok) {
  writing_ = false;
  waits_.reading.reset();
  sending_.clear();
  if (!ok || dropped_) {
    return Drop();
  }
  events_wait_ = false;
  OnWake();
}

void RespConnection::OnStop() {
  const Error stopping{ErrorCode::kUnavailable,
                       "the server is stopping; ask again with the same request id", "", ""};
  for (Slot& slot : slots_) {
    if (slot.tag != 0 && slot.waits) {
      loop().Abandon(std::exchange(slot.tag, 0));
      RespWriter writer(slot.reply, slot.version);
      WriteError(stopping, writer);
      held_back_ += slot.reply.size();
    }
  }
  FlushSlots();
  closing_ = true;
  loop().FlushLater(*this);
}

// The end of the connection, whoever wants it: waiters are detached, and what is owed comes back as
// cancelled.
void RespConnection::Drop() {
  if (dropped_) {
    return;
  }
  dropped_ = true;
  const bool goes_on = !closing_ && (slots_.empty() || slots_.front().of_redis);
  redis_->Leave({input_.data() + input_begin_, goes_on ? input_end_ - input_begin_ : 0},
                session_.caller);
  closing_ = true;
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
  socket_.Close();
}

}  // namespace holdfast::resp
