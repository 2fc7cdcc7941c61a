// Implements what the scenarios of quota_modes share: limits and preloading.
#include <algorithm>
#include <cstdio>
#include <utility>

#include <fmt/format.h>

#include "common/base/errors.h"
#include "interrupt.h"
#include "quota_modes.h"
#include "tools/bench/http_wire.h"
#include "tools/bench/metrics_text.h"

namespace holdfast::bench {
namespace {

// A bucket holds 100,000 tokens, and gains one in 15 minutes.
constexpr const char* kMaxBurst = "99999";
constexpr const char* kCount = "1";
constexpr const char* kPeriod = "900";
constexpr std::string_view kThrottleAdmits = ":0\r\n";

// The generic cell rate algorithm, with the arguments and the reply of CL.THROTTLE. A key stores
// the time in microseconds at which its bucket is full, and expires at that time.
constexpr const char* kGcraScript = R"(
local limit = ARGV[1] + 1
local interval = ARGV[3] * 1000000 / ARGV[2]
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local until_full = math.max((tonumber(redis.call('GET', KEYS[1])) or 0) - now, 0)
local spare = (limit - 1) * interval - until_full
if spare < 0 then
  return {1, limit, 0, math.ceil(-spare / 1000000), math.ceil(until_full / 1000000)}
end
until_full = until_full + interval
redis.call('SET', KEYS[1], string.format('%d', now + until_full),
           'PX', string.format('%d', math.ceil(until_full / 1000)))
return {0, limit, math.floor(spare / interval), -1, math.ceil(until_full / 1000000)}
)";

Result<std::string> CountKeysAsText(const DecisionTarget& target, const Process* holder) {
  if (holder == nullptr) {
    return CallOnce(target.port, ':', {"DBSIZE"});
  }
  const Result<std::uint64_t> keys = CountKeys(*holder);
  return keys.ok() ? Result<std::string>(std::to_string(*keys)) : keys.error();
}

}  // namespace

DecisionTarget ThrottleTarget(std::string name, const Process& process) {
  return {.name = std::move(name),
          .port = process.resp_port,
          .pids = {process.pid},
          .command = EncodeCommand({"CL.THROTTLE", kKeyPlaceholder, kMaxBurst, kCount, kPeriod}),
          .admits = kThrottleAdmits};
}

Result<DecisionTarget> StartScriptTarget(QuotaTestbed& testbed, RedisPersistence persistence) {
  const Result<Process> redis = testbed.StartRedis(persistence);
  const Result<std::string> digest =
      redis.ok() ? CallOnce(redis->resp_port, '$', {"SCRIPT", "LOAD", kGcraScript}) : redis.error();
  if (!digest.ok()) {
    return digest.error();
  }
  DecisionTarget target =
      ThrottleTarget(persistence == RedisPersistence::kNone ? "Redis script, no persistence"
                                                            : "Redis script, appendfsync always",
                     *redis);
  target.command =
      EncodeCommand({"EVALSHA", *digest, "1", kKeyPlaceholder, kMaxBurst, kCount, kPeriod});
  return target;
}

Result<Process> StartServerWithPool(QuotaTestbed& testbed, const std::vector<std::string>& flags,
                                    Transport transport) {
  std::vector<std::string> create = {"create", kPoolName, "--mode", "central", "--per-key"};
  create.insert(create.end(), flags.begin(), flags.end());
  const Result<Process> server = testbed.StartServer(transport);
  const Status created = server.ok() ? testbed.RunQuotaCommand(create) : server.error();
  return created.ok() ? server : created.error();
}

DecisionTarget PoolTarget(const Process& server) {
  return {.name = "central pool",
          .port = server.resp_port,
          .pids = {server.pid},
          .command = EncodeCommand({"HOLDFAST.ALLOW", kPoolName, "1", "KEY", kKeyPlaceholder}),
          .admits = kAllowAdmits};
}

Result<DecisionTarget> StartAllowTarget(QuotaTestbed& testbed, Transport transport,
                                        std::uint64_t keys) {
  const Result<Process> server = StartServerWithPool(
      testbed, {"--rate", "1/15min", "--burst", "100000", "--max-keys", std::to_string(keys)},
      transport);
  KeySequence sequence = KeySequence::Distinct();
  const Result<DecisionResult> loaded =
      server.ok() ? SendDecisions(PoolTarget(*server), kPipelined, sequence, keys) : server.error();
  if (!loaded.ok()) {
    return loaded.error();
  }
  std::string request;
  AppendPost(request, "/v1/allow", Listen(server->main_port), "",
             fmt::format(R"({{"pool":"{}","key":"{}"}})", kPoolName, kKeyPlaceholder));
  return DecisionTarget{
      .name = transport == Transport::kTls ? "server, /v1/allow with TLS" : "server, /v1/allow",
      .port = server->main_port,
      .pids = {server->pid},
      .command = std::move(request),
      .admits = R"({"allowed":true)",
      .is_http = true,
      .ca = server->ca};
}

Result<Process> StartLocalAgent(QuotaTestbed& testbed, std::uint64_t keys_max) {
  return testbed.StartAgent({"--throttle", "local", "--local-max-keys", std::to_string(keys_max)});
}

Result<std::uint64_t> CountKeys(const Process& process) {
  const Result<Metrics> metrics = FetchMetrics(process.http_port, Seconds(10));
  if (!metrics.ok()) {
    return metrics.error();
  }
  return static_cast<std::uint64_t>(metrics->Sum("holdfast_quota_central_keys") +
                                    metrics->Sum("holdfast_agent_local_keys"));
}

Status Preload(const DecisionTarget& target, const Process* holder, std::uint64_t keys) {
  KeySequence sequence = KeySequence::Distinct();
  if (const auto sent = SendDecisions(target, kPipelined, sequence, keys); !sent.ok()) {
    return sent.error();
  }
  // A metric can lag behind the replies.
  const LoadTime deadline = LoadClock::now() + Seconds(10);
  for (;;) {
    const Result<std::string> count = CountKeysAsText(target, holder);
    if (!count.ok() || *count == std::to_string(keys)) {
      return count.ok() ? Status() : count.error();
    }
    if (LoadClock::now() > deadline) {
      return InternalError(fmt::format("{} has {} keys instead of {}", target.name, *count, keys));
    }
    if (Status slept = SleepUntil(LoadClock::now() + Millis(50)); !slept.ok()) {
      return slept;
    }
  }
}

}  // namespace holdfast::bench
