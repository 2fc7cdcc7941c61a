#include "resp/redis_client.h"

#include <boost/asio/ip/tcp.hpp>
#include <boost/asio/steady_timer.hpp>

namespace holdfast::resp {
namespace {

class RedisCall final : public front::Call {
 public:
  using Next = redis_locks::Exchange::Next;

  RedisCall(front::Loop& loop, RespSocket& socket, std::shared_ptr<RedisClient> client,
            std::shared_ptr<const api::Caller> caller, std::uint32_t cookie, redis_locks::Job&& job)
      : Call(loop),
        executor_(socket.get_executor()),
        client_(std::move(client)),
        caller_(std::move(caller)),
        cookie_(cookie),
        exchange_(client_->desk, std::move(job)) {
    if (!Proceed(exchange_.Begin())) {
      loop.FlushLater(*this);  // which ends it
    }
  }

  void OnReply(std::uint32_t /*cookie*/, engine::Reply& reply) override {
    Proceed(exchange_.OnReply(reply, loop().clock().Boot()));
  }

 private:
  void OnPaused(bool /*ok*/) { Proceed(Next::kAsk); }

  // False: it is answered.
  bool Proceed(Next next) {
    if (next != Next::kAnswer && loop().closed()) {
      exchange_.Fail({ErrorCode::kUnavailable, "the server has stopped", "", ""});
    } else if (next == Next::kPauseAndAsk) {
      auto* done = static_cast<rpc::Completion*>(Expect(paused_));
      timer_ =
          std::make_unique<boost::asio::steady_timer>(executor_, redis_locks::Exchange::kPause);
      timer_->async_wait(
          [done](const boost::system::error_code& /*none*/) { done->OnCompletion(true); });
      return true;
    } else if (next == Next::kAsk) {
      engine::Request question = exchange_.Question();
      const Status may = exchange_.prepares()
                             ? Status()
                             : loop().Permit(*caller_, api::Access::kUser, "REDIS", question);
      if (may.ok()) {
        loop().Propose(*this, 0, std::move(question));
        return true;
      }
      exchange_.Fail(may.error());
    }
    client_->dialogue.Finished(exchange_);
    if (client_->answer) {
      client_->answer(cookie_, exchange_.answer());
    }
    return false;
  }

  const boost::asio::any_io_executor executor_;
  const std::shared_ptr<RedisClient> client_;
  const std::shared_ptr<const api::Caller> caller_;
  const std::uint32_t cookie_;
  redis_locks::Exchange exchange_;
  std::unique_ptr<boost::asio::steady_timer> timer_;
  Step<RedisCall> paused_{*this, &RedisCall::OnPaused};
};

}  // namespace

void RunRedisJob(front::Loop& loop, RespSocket& socket, std::shared_ptr<RedisClient> client,
                 std::shared_ptr<const api::Caller> caller, std::uint32_t cookie,
                 redis_locks::Job&& job) {
  new RedisCall(loop, socket, std::move(client), std::move(caller), cookie, std::move(job));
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
