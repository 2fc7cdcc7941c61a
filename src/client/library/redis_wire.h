// The small part of the Redis protocol that Redlock needs: URLs, three commands, and replies that
// are not arrays.
#pragma once

#include <initializer_list>
#include <optional>
#include <string>
#include <string_view>

#include "client/library/redlock_flow.h"

namespace holdfast::client {

struct RedisUrl {
  std::string user, password, host, port = "6379", database = "0";
};
// Parses redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]. An error never includes the URL, which
// may contain a password.
Result<RedisUrl> ParseRedisUrl(std::string_view text);

std::string EncodeRedisCommand(std::initializer_list<std::string_view> arguments);
std::string EncodeRedisCommand(const RedlockRequest& request);

struct RedisReply {
  // This is one of + - : $. It is 0 for anything else, and the stream is then unusable.
  char kind = 0;
  std::string text;
};
// Removes one reply from the start of `in`. Returns nullopt if the reply is incomplete.
std::optional<RedisReply> ParseRedisReply(std::string& in);
// Converts an error reply or an unexpected reply to an Error.
Error ErrorOf(const RedisReply& reply);

// Sets the run id and the start time in `vote` from an INFO reply that arrived at `now`.
Status ParseRedisInfo(std::string_view info, BootTime now, Vote& vote);

}  // namespace holdfast::client
