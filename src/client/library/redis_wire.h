// The little of Redis that Redlock needs: its URLs, three commands, and answers of one piece.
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
// An error never repeats the URL, which may have a password.
Result<RedisUrl> ParseRedisUrl(std::string_view text);

std::string RedisCommand(std::initializer_list<std::string_view> words);
std::string RedisCommand(const Ballot& ballot);

struct RedisAnswer {
  char kind = 0;  // one of + - : $, or 0 for anything else, after which no more can be read
  std::string text;
};
// From the beginning of `in`. Nothing: it is not all there.
std::optional<RedisAnswer> TakeRedisAnswer(std::string& in);
Error ErrorOf(const RedisAnswer& answer);

// Fills in who the master is, from the answer to INFO that came at `now`.
Status ReadRedisInfo(std::string_view info, BootTime now, Vote& vote);

}  // namespace holdfast::client
