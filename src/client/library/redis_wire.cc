#include "client/library/redis_wire.h"

#include <charconv>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"

namespace holdfast::client {
namespace {

constexpr std::size_t kRedisAnswerBytesMax = std::size_t{1} << 20U;

std::optional<std::uint32_t> WholeNumber(std::string_view text) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

}  // namespace

Result<RedisUrl> ParseRedisUrl(std::string_view text) {
  const auto wrong = [](const char* why) {
    return InvalidArgument("masters", "redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]", why);
  };
  text = Trim(text);
  if (const std::size_t end = text.find("://"); end != std::string_view::npos) {
    if (const std::string scheme = Lower(text.substr(0, end)); scheme != "redis") {
      return wrong(scheme == "rediss" ? "TLS to Redis needs a tunnel" : "the scheme is not redis");
    }
    text.remove_prefix(end + 3);
  }
  RedisUrl url;
  if (const std::size_t at = text.rfind('@'); at != std::string_view::npos) {
    std::string_view login = text.substr(0, at);
    url.user = login.find(':') == std::string_view::npos ? "" : KeyOfLockName(CutAt(login, ':'));
    url.password = KeyOfLockName(login);
    text.remove_prefix(at + 1);
  }
  std::string_view address = CutAt(text, '/');
  url.database = text.empty() ? url.database : std::string(text);
  if (address.starts_with('[')) {
    url.host = CutAt(address, ']').substr(1);
    address.remove_prefix(address.starts_with(':') ? 1 : 0);
  } else {
    url.host = CutAt(address, ':');
  }
  url.port = address.empty() ? url.port : std::string(address);
  if (const std::uint32_t port = WholeNumber(url.port).value_or(0); port == 0 || port > 65535) {
    return wrong("the port is not from 1 to 65535");
  }
  if (url.host.empty() || !WholeNumber(url.database)) {
    return wrong(url.host.empty() ? "there is no host" : "the database is not a number");
  }
  return url;
}

std::string RedisCommand(std::initializer_list<std::string_view> words) {
  std::string bytes = fmt::format("*{}\r\n", words.size());
  for (const std::string_view word : words) {
    fmt::format_to(std::back_inserter(bytes), "${}\r\n{}\r\n", word.size(), word);
  }
  return bytes;
}

std::string RedisCommand(const Ballot& ballot) {
  const std::string millis = std::to_string(ToMillis(ballot.ttl));
  if (ballot.is == Ballot::Is::kTake) {
    return RedisCommand({"SET", ballot.key, ballot.value, "NX", "PX", millis});
  }
  // An expiry of 0 deletes.
  return RedisCommand(
      {"EVAL",
       "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PEXPIRE', KEYS[1], ARGV[2])",
       "1", ballot.key, ballot.value, ballot.is == Ballot::Is::kExtend ? millis : "0"});
}

std::optional<RedisAnswer> TakeRedisAnswer(std::string& in) {
  if (in.size() > kRedisAnswerBytesMax || (!in.empty() && in.find_first_of("+-:$") != 0)) {
    return RedisAnswer();
  }
  std::size_t end = in.find("\r\n");
  if (end == std::string::npos) {
    return std::nullopt;
  }
  RedisAnswer answer{in.front(), in.substr(1, end - 1)};
  if (const auto size = answer.kind == '$' ? WholeNumber(answer.text) : std::nullopt) {
    if (in.size() < end + 4 + *size) {
      return std::nullopt;
    }
    answer.text = in.substr(end + 2, *size);
    end += 2 + *size;
  }
  in.erase(0, end + 2);
  return answer;
}

Error ErrorOf(const RedisAnswer& answer) {
  const std::string& text = answer.text;
  // Of a command that it does not know Redis repeats the arguments, and those of AUTH are secret.
  const std::size_t shown = std::min<std::size_t>(text.find(", with args"), 200);
  const ErrorCode code = text.starts_with("NOAUTH") || text.starts_with("WRONGPASS")
                             ? ErrorCode::kUnauthenticated
                         : text.starts_with("NOPERM") ? ErrorCode::kPermissionDenied
                                                      : ErrorCode::kUnavailable;
  return {code,
          answer.kind == '-' ? text.substr(0, shown) : "it does not answer as Redis does",
          {},
          {}};
}

Status ReadRedisInfo(std::string_view info, BootTime now, Vote& vote) {
  std::optional<std::uint32_t> uptime;
  vote.run_id.clear();
  while (!info.empty()) {
    std::string_view line = CutAt(info, '\n');
    const std::string_view key = CutAt(line, ':');
    if (key == "run_id") {
      vote.run_id = CutAt(line, '\r');
    } else if (key == "uptime_in_seconds") {
      uptime = WholeNumber(CutAt(line, '\r'));
    }
  }
  if (!uptime.has_value() || vote.run_id.empty()) {
    return UnavailableError(
        "its INFO lacks uptime_in_seconds or run_id, so a restart would go unseen");
  }
  // It is the difference of two whole seconds, so up to one too many.
  vote.started_by = std::min(now, now - Seconds(*uptime) + Seconds(1));
  return {};
}

}  // namespace holdfast::client
