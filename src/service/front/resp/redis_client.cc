#include "service/front/resp/redis_client.h"

#include "service/front/resp/resp_parser.h"

namespace holdfast::resp {

class RedisClient::Running final : public front::Call {
 public:
  using Next = redis_locks::Exchange::Next;

  Running(RedisClient& client, Caller caller, std::uint32_t cookie, redis_locks::Job&& job)
      : Call(client.loop_),
        client_(client.shared_from_this()),
        caller_(std::move(caller)),
        cookie_(cookie),
        exchange_(client.desk_, std::move(job)) {
    ActFor(client.sender_);
    if (!Proceed(exchange_.Begin())) {
      loop().FlushLater(*this);  // which ends it
    }
  }

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    Proceed(exchange_.OnReply(reply, loop().clock().Now()));
    client_->RunUnread(caller_);
  }

 private:
  void OnPaused(bool /*ok*/) {
    Proceed(Next::kAsk);
    client_->RunUnread(caller_);
  }

  // False: it is answered.
  bool Proceed(Next next) {
    if (next != Next::kAnswer && loop().closed()) {
      exchange_.Fail({ErrorCode::kUnavailable, "the server has stopped", "", ""});
    } else if (next == Next::kPauseAndAsk) {
      client_->poller_.After(redis_locks::Exchange::kPause,
                             *static_cast<rpc::Completion*>(Expect(paused_)));
      return true;
    } else if (next == Next::kAsk) {
      engine::Request question = exchange_.Question();
      const Status may = exchange_.prepares() ? Status() : loop().Permit(*caller_, question);
      // An agent permits everything here, so its check has to go on to the sidecar.
      if (may.ok() && exchange_.checks_script_right() && loop().agent_hooks() == nullptr) {
        return Proceed(exchange_.OnScriptsAllowed());
      }
      if (may.ok()) {
        loop().Propose(*this, 0, std::move(question));
        return true;
      }
      exchange_.Fail(may.error());
    }
    client_->dialogue_.Finished(exchange_);
    client_->on_answer_(cookie_, exchange_.answer());
    return false;
  }

  const std::shared_ptr<RedisClient> client_;
  const std::shared_ptr<const api::Caller> caller_;
  const std::uint32_t cookie_;
  redis_locks::Exchange exchange_;
  Step<Running> paused_{*this, &Running::OnPaused};
};

void RedisClient::Run(redis_locks::Words words, const Caller& caller, std::uint32_t cookie,
                      BootTime arrived) {
  auto taken = dialogue_.Take(words, {caller->principal, owner_, caller->any_address});
  if (auto* job = std::get_if<redis_locks::Job>(&taken)) {
    job->waited = loop_.clock().Now() - arrived;
    new Running(*this, caller, cookie, std::move(*job));
  } else {
    on_answer_(cookie, std::get<redis_locks::Value>(taken));
  }
}

void RedisClient::Leave(std::string_view unread, const Caller& caller) {
  on_answer_ = [](std::uint32_t /*cookie*/, const redis_locks::Value& /*unheard*/) {};
  unread_ = unread;
  left_at_ = loop_.clock().Now();
  RunUnread(caller);
}

void RedisClient::RunUnread(const Caller& caller) {
  RespParser parser;
  while (unread_from_ < unread_.size() && caller != nullptr && !loop_.closed() &&
         parser.Parse(std::string_view(unread_).substr(unread_from_)) ==
             RespParser::Result::kCommand) {
    const redis_locks::Words words = parser.arguments();
    const bool runs = !words.empty() && dialogue_.Takes(words[0]);
    // Any other command could change who asks, or has to come first.
    if (runs ? dialogue_.MustWait(words)
             : !words.empty() && !redis_locks::IsWord(words[0], "PING")) {
      return;
    }
    unread_from_ += parser.consumed();
    if (runs) {
      Run(words, caller, 0, left_at_);
    }
  }
}

void WriteValue(const redis_locks::Value& value, RespWriter& writer) {  // NOLINT(misc-no-recursion)
  using Is = redis_locks::Value::Is;
  switch (value.is) {
    case Is::kNull:
      return writer.Null();
    case Is::kNullArray:
      return writer.version() == 3 ? writer.Null() : writer.Raw("*-1\r\n");
    case Is::kInteger:
      return writer.Integer(value.number);
    case Is::kBytes:
      return writer.Bulk(value.text);
    case Is::kStatus:
    case Is::kError: {
      std::string line = (value.failed() ? '-' : '+') + value.text;
      std::replace_if(
          line.begin(), line.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
      return writer.Raw(line.append("\r\n"));
    }
    case Is::kArray:
      writer.Array(value.items.size());
      for (const redis_locks::Value& item : value.items) {
        WriteValue(item, writer);
      }
      return;
    case Is::kPushes:
      for (const redis_locks::Value& push : value.items) {
        writer.version() == 3 ? writer.Push(push.items.size()) : writer.Array(push.items.size());
        for (const redis_locks::Value& item : push.items) {
          WriteValue(item, writer);
        }
      }
      return;
  }
}

}  // namespace holdfast::resp
