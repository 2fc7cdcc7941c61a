// Parses Redis URLs and replies, and encodes the commands of Redlock.
#include "client/library/redis_wire.h"

#include <charconv>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/text.h"

namespace holdfast::client {
namespace {

constexpr std::size_t kMaxRedisReplyBytes = std::size_t{1} << 20U;

std::optional<std::uint32_t> ParseUnsigned(std::string_view text) {
  std::uint32_t number = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
  return error == std::errc() && end == text.data() + text.size() ? std::optional(number)
                                                                  : std::nullopt;
}

}  // namespace

Result<RedisUrl> ParseRedisUrl(std::string_view text) {
  const auto invalid = [](const char* reason) {
    return InvalidArgument("masters", "redis://[[USER]:PASSWORD@]HOST[:PORT][/DATABASE]", reason);
  };
  text = Trim(text);
  if (const std::size_t end = text.find("://"); end != std::string_view::npos) {
    if (const std::string scheme = Lower(text.substr(0, end)); scheme != "redis") {
      return invalid(scheme == "rediss"
                         ? "rediss:// is not supported: use a TLS tunnel to reach Redis"
                         : "the URL scheme must be redis");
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
  if (const std::uint32_t port = ParseUnsigned(url.port).value_or(0); port == 0 || port > 65535) {
    return invalid("the port must be from 1 to 65535");
  }
  if (url.host.empty() || !ParseUnsigned(url.database)) {
    return invalid(url.host.empty() ? "the URL has no host" : "the database is not a number");
  }
  return url;
}

std::string EncodeRedisCommand(std::initializer_list<std::string_view> arguments) {
  std::string bytes = fmt::format("*{}\r\n", arguments.size());
  for (const std::string_view argument : arguments) {
    fmt::format_to(std::back_inserter(bytes), "${}\r\n{}\r\n", argument.size(), argument);
  }
  return bytes;
}

std::string EncodeRedisCommand(const RedlockRequest& request) {
  const std::string millis = std::to_string(ToMillis(request.ttl));
  if (request.type == RedlockRequest::Type::kAcquire) {
    return EncodeRedisCommand({"SET", request.key, request.value, "NX", "PX", millis});
  }
  // PEXPIRE with 0 deletes the key, so one script serves for both extension and release.
  return EncodeRedisCommand(
      {"EVAL",
       "return redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PEXPIRE', KEYS[1], ARGV[2])",
       "1", request.key, request.value,
       request.type == RedlockRequest::Type::kExtend ? millis : "0"});
}

std::optional<RedisReply> ParseRedisReply(std::string& in) {
  if (in.size() > kMaxRedisReplyBytes || (!in.empty() && in.find_first_of("+-:$") != 0)) {
    return RedisReply();
  }
  std::size_t end = in.find("\r\n");
  if (end == std::string::npos) {
    return std::nullopt;
  }
  RedisReply reply{in.front(), in.substr(1, end - 1)};
  if (const auto size = reply.kind == '$' ? ParseUnsigned(reply.text) : std::nullopt) {
    if (in.size() < end + 4 + *size) {
      return std::nullopt;
    }
    reply.text = in.substr(end + 2, *size);
    end += 2 + *size;
  }
  in.erase(0, end + 2);
  return reply;
}

Error ErrorOf(const RedisReply& reply) {
  const std::string& text = reply.text;
  // Redis echoes the arguments of an unknown command, and the arguments of AUTH are secret.
  const std::size_t shown = std::min<std::size_t>(text.find(", with args"), 200);
  const ErrorCode code = text.starts_with("NOAUTH") || text.starts_with("WRONGPASS")
                             ? ErrorCode::kUnauthenticated
                         : text.starts_with("NOPERM") ? ErrorCode::kPermissionDenied
                                                      : ErrorCode::kUnavailable;
  return {code,
          reply.kind == '-' ? text.substr(0, shown) : "the reply is not in the Redis protocol",
          {},
          {}};
}

Status ParseRedisInfo(std::string_view info, BootTime now, Vote& vote) {
  std::optional<std::uint32_t> uptime;
  vote.run_id.clear();
  while (!info.empty()) {
    std::string_view line = CutAt(info, '\n');
    const std::string_view key = CutAt(line, ':');
    if (key == "run_id") {
      vote.run_id = CutAt(line, '\r');
    } else if (key == "uptime_in_seconds") {
      uptime = ParseUnsigned(CutAt(line, '\r'));
    }
  }
  if (!uptime.has_value() || vote.run_id.empty()) {
    return UnavailableError(
        "its INFO reply lacks uptime_in_seconds or run_id, so a restart could not be detected");
  }
  // Redis computes the uptime from two whole seconds, so it can be up to one second too high.
  vote.started_by = std::min(now, now - Seconds(*uptime) + Seconds(1));
  return {};
}

}  // namespace holdfast::client
