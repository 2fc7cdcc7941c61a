// Sends the requests of Redis jobs to the engine, and encodes their replies.
#include "service/front/resp/redis_client.h"

#include "common/base/errors.h"
#include "service/front/resp/resp_parser.h"
#include "service/rights/rights.h"

namespace holdfast::resp {

class RedisClient::RunningJob final : public front::Call {
 public:
  using Next = redis_locks::JobExecutor::Next;

  RunningJob(RedisClient& client, Caller caller, std::uint32_t cookie, redis_locks::Job&& job)
      : Call(client.loop_),
        client_(client.shared_from_this()),
        caller_(std::move(caller)),
        cookie_(cookie),
        executor_(client.shared_, std::move(job)) {
    ActFor(client.sender_);
    if (!Continue(executor_.Begin())) {
      loop().FlushLater(*this);  // The end of the turn deletes this finished call.
    }
  }

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& response) override {
    Continue(executor_.OnReply(response, loop().clock().Now()));
    client_->RunUnread(caller_);
  }

 private:
  void OnRetryTimer(bool /*ok*/) {
    Continue(Next::kSendRequest);
    client_->RunUnread(caller_);
  }

  // Performs the executor's next step. Returns false if the job has finished.
  bool Continue(Next next) {
    if (next != Next::kDone && loop().closed()) {
      executor_.Fail(UnavailableError("the server has stopped"));
    } else if (next == Next::kRetryAfterDelay) {
      client_->poller_.After(redis_locks::JobExecutor::kRetryDelay,
                             *static_cast<rpc::Completion*>(Expect(retry_step_)));
      return true;
    } else if (next == Next::kSendRequest) {
      engine::Request request = executor_.BuildRequest();
      auth::NarrowScan(*caller_, request);
      const Status permitted =
          executor_.is_setup_request() ? Status() : loop().Permit(*caller_, request);
      // An agent permits everything here, so its check has to be passed on to the session proxy.
      if (permitted.ok() && executor_.checks_script_right() && loop().agent_hooks() == nullptr) {
        return Continue(executor_.OnScriptsAllowed());
      }
      if (permitted.ok()) {
        loop().Propose(*this, 0, std::move(request));
        return true;
      }
      executor_.Fail(permitted.error());
    }
    client_->ReportRefusal(executor_.refusal(), caller_);
    client_->state_.OnJobFinished(executor_);
    client_->on_reply_(cookie_, executor_.reply());
    return false;
  }

  const std::shared_ptr<RedisClient> client_;
  const std::shared_ptr<const api::Caller> caller_;
  const std::uint32_t cookie_;
  redis_locks::JobExecutor executor_;
  Step<RunningJob> retry_step_{*this, &RunningJob::OnRetryTimer};
};

void RedisClient::Run(redis_locks::Arguments arguments, const Caller& caller, std::uint32_t cookie,
                      BootTime arrived) {
  auto result = state_.Accept(arguments, {caller->principal, owner_, caller->any_address});
  if (auto* job = std::get_if<redis_locks::Job>(&result)) {
    job->waited = loop_.clock().Now() - arrived;
    job->now = loop_.clock().Wall();
    new RunningJob(*this, caller, cookie, std::move(*job));
  } else {
    const auto& reply = std::get<redis_locks::Value>(result);
    ReportRefusal({reply.refusal, reply.text}, caller);
    on_reply_(cookie, reply);
  }
}

void RedisClient::ReportRefusal(const redis_locks::RefusalNote& note, const Caller& caller) const {
  if (note.reason != redis_locks::Refusal::kNone) {
    const std::string_view principal = caller != nullptr ? caller->principal : std::string_view();
    shared_.on_refusal(note, {principal, owner_, state_.database()});
  }
}

void RedisClient::OnDisconnect(std::string_view unread, const Caller& caller) {
  on_reply_ = [](std::uint32_t /*cookie*/, const redis_locks::Value& /*reply*/) {};
  unread_ = unread;
  disconnected_at_ = loop_.clock().Now();
  RunUnread(caller);
}

void RedisClient::RunUnread(const Caller& caller) {
  RespParser parser;
  while (unread_from_ < unread_.size() && caller != nullptr && !loop_.closed() &&
         parser.Parse(std::string_view(unread_).substr(unread_from_)) ==
             RespParser::Result::kCommand) {
    const redis_locks::Arguments arguments = parser.arguments();
    const bool is_redis_command = !arguments.empty() && state_.Handles(arguments[0]);
    // Any other command could change the caller's identity, or would have to run first.
    if (is_redis_command
            ? state_.MustWait(arguments)
            : !arguments.empty() && !redis_locks::EqualsKeyword(arguments[0], "PING")) {
      return;
    }
    unread_from_ += parser.consumed();
    if (is_redis_command) {
      Run(arguments, caller, 0, disconnected_at_);
    }
  }
}

void WriteValue(const redis_locks::Value& value, RespWriter& writer) {  // NOLINT(misc-no-recursion)
  using Type = redis_locks::Value::Type;
  switch (value.type) {
    case Type::kNull:
      return writer.Null();
    case Type::kNullArray:
      return writer.version() == 3 ? writer.Null() : writer.Raw("*-1\r\n");
    case Type::kInteger:
      return writer.Integer(value.number);
    case Type::kBytes:
      return writer.Bulk(value.text);
    case Type::kStatus:
    case Type::kError: {
      std::string line = (value.is_error() ? '-' : '+') + value.text;
      std::replace_if(
          line.begin(), line.end(), [](char c) { return c == '\r' || c == '\n'; }, ' ');
      return writer.Raw(line.append("\r\n"));
    }
    case Type::kArray:
      writer.Array(value.items.size());
      for (const redis_locks::Value& item : value.items) {
        WriteValue(item, writer);
      }
      return;
    case Type::kPushes:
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
