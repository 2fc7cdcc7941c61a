// Runs the Redis lock commands of one RESP connection. It connects the state machines of
// service/redis_locks to the engine, the caller's permissions and a timer.
#pragma once

#include <functional>
#include <memory>

#include "service/front/loop.h"
#include "service/front/resp/poller.h"
#include "service/front/resp/resp_writer.h"
#include "service/redis_locks/connection_state.h"

namespace holdfast::resp {

// A RedisClient outlives its connection until all commands that were received have run, because
// clients often close the connection right after sending a release.
class RedisClient : public std::enable_shared_from_this<RedisClient> {
 public:
  using ReplyCallback = std::function<void(std::uint32_t cookie, const redis_locks::Value&)>;
  using Caller = std::shared_ptr<const api::Caller>;

  RedisClient(front::Loop& loop, redis_locks::SharedState& shared, Poller& poller,
              const std::string& peer, ReplyCallback on_reply)
      : loop_(loop),
        shared_(shared),
        poller_(poller),
        owner_("redis@" + peer),
        on_reply_(std::move(on_reply)) {}

  const redis_locks::ConnectionState& state() const { return state_; }
  // At an agent, this sets the local process on whose behalf requests are sent.
  void SetSender(std::shared_ptr<const engine::Sender> sender) { sender_ = std::move(sender); }
  // Runs a command that state() handles and that need not wait. The reply callback gets `cookie`,
  // and may run before this returns.
  void Run(redis_locks::Arguments arguments, const Caller& caller, std::uint32_t cookie,
           BootTime arrived);
  // Counts and logs a refusal, if the note has one. `caller` is null before authentication.
  void ReportRefusal(const redis_locks::RefusalNote& note, const Caller& caller) const;
  // Discards all further replies. `unread` holds the commands that were received but not started.
  void OnDisconnect(std::string_view unread, const Caller& caller);

 private:
  class RunningJob;
  void RunUnread(const Caller& caller);

  front::Loop& loop_;
  redis_locks::SharedState& shared_;
  Poller& poller_;
  std::string owner_;
  std::shared_ptr<const engine::Sender> sender_;  // This is null except at an agent.
  ReplyCallback on_reply_;
  redis_locks::ConnectionState state_;
  std::string unread_;
  std::size_t unread_from_ = 0;
  BootTime disconnected_at_{};
};

// Encodes a reply in the writer's protocol version.
void WriteValue(const redis_locks::Value& value, RespWriter& writer);

}  // namespace holdfast::resp
