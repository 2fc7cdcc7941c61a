// The side of a connection that Redis lock libraries speak to: gives the exchanges of redis_locks
// the loop, the rights of the caller and a timer.
#pragma once

#include <functional>
#include <memory>

#include "service/front/loop.h"
#include "service/front/resp/poller.h"
#include "service/front/resp/resp_writer.h"
#include "service/redis_locks/connection_state.h"

namespace holdfast::resp {

// Outlives its connection until the commands that were read have run: clients close right after a
// release.
class RedisClient : public std::enable_shared_from_this<RedisClient> {
 public:
  using OnAnswer = std::function<void(std::uint32_t cookie, const redis_locks::Value&)>;
  using Caller = std::shared_ptr<const api::Caller>;

  RedisClient(front::Loop& loop, redis_locks::Desk& desk, Poller& poller, const std::string& peer,
              OnAnswer on_answer)
      : loop_(loop),
        desk_(desk),
        poller_(poller),
        owner_("redis@" + peer),
        on_answer_(std::move(on_answer)) {}

  const redis_locks::Dialogue& dialogue() const { return dialogue_; }
  void ActFor(std::shared_ptr<const engine::Sender> sender) { sender_ = std::move(sender); }
  // A command that the dialogue takes, and that need not wait. The answer may come at once.
  void Run(redis_locks::Words words, const Caller& caller, std::uint32_t cookie, BootTime arrived);
  // Nothing is answered any more. `unread`: commands that were waiting for their turn.
  void Leave(std::string_view unread, const Caller& caller);

 private:
  class Running;
  void RunUnread(const Caller& caller);

  front::Loop& loop_;
  redis_locks::Desk& desk_;
  Poller& poller_;
  std::string owner_;
  std::shared_ptr<const engine::Sender> sender_;  // at an agent
  OnAnswer on_answer_;
  redis_locks::Dialogue dialogue_;
  std::string unread_;
  std::size_t unread_from_ = 0;
  BootTime left_at_{};
};

void WriteValue(const redis_locks::Value& value, RespWriter& writer);

}  // namespace holdfast::resp
