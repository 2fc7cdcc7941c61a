// The side of a connection that Redis lock libraries speak to: gives the exchanges of redis_locks
// the loop, the rights of the caller and a timer.
#pragma once

#include <functional>
#include <memory>

#include "front/loop.h"
#include "redis_locks/dialogue.h"
#include "resp/resp_connection.h"
#include "resp/resp_writer.h"

namespace holdfast::resp {

// Outlives its connection while commands run: a release that was sent is made, answered or not.
struct RedisClient {
  redis_locks::Desk& desk;
  std::string owner;
  std::function<void(std::uint32_t cookie, const redis_locks::Value&)> answer;  // null: it has gone
  redis_locks::Dialogue dialogue = {};
};

// The answer may come before it returns.
void RunRedisJob(front::Loop& loop, RespSocket& socket, std::shared_ptr<RedisClient> client,
                 std::shared_ptr<const api::Caller> caller, std::uint32_t cookie,
                 redis_locks::Job&& job);

void WriteValue(const redis_locks::Value& value, RespWriter& writer);

}  // namespace holdfast::resp
