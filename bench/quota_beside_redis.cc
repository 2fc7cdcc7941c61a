// Compares three ways to make a rate limit decision in one run: a token-bucket script in Redis,
// `holdfast agent` over the same protocol, and the in-process bucket. It starts its own servers on
// loopback, takes about 10 s, and fails if any request is refused.
//
//   quota_beside_redis [HOLDFAST [REDIS-SERVER]]
#include <algorithm>
#include <ctime>
#include <deque>
#include <filesystem>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <fmt/core.h>

#include "client/bucket/bucket.h"
#include "common/base/errors.h"
#include "common/process/free_port.h"
#include "common/process/local_server.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/resp_wire.h"
#include "tools/load/load_loop.h"

namespace holdfast::bench {
namespace {

constexpr Duration kWarmUp = Millis(200);
constexpr Duration kMeasured = Millis(800);

// The usual script: the bucket is a hash, which is refilled up to the server's time.
constexpr const char* kTokenBucket = R"(
local rate, burst, cost = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local time = redis.call('TIME')
local now = time[1] + time[2] / 1000000
local bucket = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local tokens = math.min(burst, (tonumber(bucket[1]) or burst) + (now - (tonumber(bucket[2]) or now)) * rate)
local allowed = tokens >= cost
if allowed then
  tokens = tokens - cost
end
redis.call('HSET', KEYS[1], 'tokens', tostring(tokens), 'at', string.format('%.6f', now))
redis.call('PEXPIRE', KEYS[1], math.ceil(burst / rate * 1000) + 1000)
return {allowed and 1 or 0, math.floor(tokens)}
)";

struct System {
  std::string name;
  int port = 0;
  pid_t pid = 0;
  std::string command;  // The encoded command for one decision.
  std::string admits;   // The prefix of a reply that admits.
};

struct Shape {
  int connections;
  int outstanding;  // Per connection.
};
constexpr Shape kShapes[] = {{1, 1}, {16, 1}, {16, 16}};

class DecisionConnection final : public LoadConnection {
 public:
  DecisionConnection(FileDescriptor socket, const System& system)
      : LoadConnection(std::move(socket)), system_(system) {}

  void Begin(Recorder& recorder, int outstanding, LoadTime now) {
    recorder_ = &recorder;
    for (int i = 0; i < outstanding; ++i) {
      SendCommand(now);
    }
  }
  bool Idle() const { return sent_at_.empty(); }

 private:
  void SendCommand(LoadTime now) {
    out() += system_.command;
    sent_at_.push_back(now);
  }

  Status OnInput(std::string_view& in, LoadTime now) override {
    while (const std::optional<Reply> reply = TakeReply(in)) {
      if (reply->kind == '*' && reply->text.starts_with(system_.admits)) {
        recorder_->Operation(Verb::kAcquire, sent_at_.front(), now);
      } else {
        recorder_->Refused(reply->text, now);
      }
      sent_at_.pop_front();
      if (!recorder_->Over(now)) {
        SendCommand(now);
      }
    }
    return {};
  }

  const System& system_;
  Recorder* recorder_ = nullptr;
  std::deque<LoadTime> sent_at_;
};

// Prints one row. `cpu_us` is the server's CPU time per decision, which other load barely affects.
void Print(const std::string& system, const std::string& shape, double per_second, double p50_us,
           double p99_us, double cpu_us) {
  fmt::print("| {} | {} | {:.0f} | {:.2f} | {:.2f} | {:.2f} |\n", system, shape, per_second, p50_us,
             p99_us, cpu_us);
}

Status Load(const System& system, const Shape& shape) {
  std::vector<std::unique_ptr<DecisionConnection>> connections;
  LoadLoop loop;
  for (int i = 0; i < shape.connections; ++i) {
    Result<FileDescriptor> socket = ConnectTo(system.port);
    if (!socket.ok()) {
      return socket.error();
    }
    loop.Add(*connections.emplace_back(
        std::make_unique<DecisionConnection>(std::move(*socket), system)));
  }
  const LoadTime begin = LoadClock::now();
  Recorder recorder({.begin = begin,
                     .warm_up = kWarmUp,
                     .duration = kMeasured,
                     .server_pid = system.pid,
                     .label = {}});
  for (const auto& connection : connections) {
    connection->Begin(recorder, shape.outstanding, begin);
    if (Status sent = loop.Flush(*connection); !sent.ok()) {
      return sent;
    }
  }
  const Result<LoadResult> result = loop.Run(recorder, [&connections] {
    return std::all_of(connections.begin(), connections.end(),
                       [](const auto& one) { return one->Idle(); });
  });
  if (!result.ok()) {
    return result.error();
  }
  if (!result->refusals.empty()) {
    return InternalError(system.name + " did not admit: " + result->refusals.begin()->first);
  }
  Print(system.name, fmt::format("{} x {}", shape.connections, shape.outstanding),
        result->ops_per_s, result->acquire.p50_ms * 1000, result->acquire.p99_ms * 1000,
        result->server_cpu_percent * 10'000 / result->ops_per_s);
  return {};
}

void MeasureLibrary() {
  SystemClock clock;
  bucket::LeaseValidity validity;
  validity.Extend(clock.Now() + Seconds(3600), Duration{});
  bucket::Bucket tokens(validity);
  const QuotaSize size{100'000'000 * kOneToken, 10'000'000 * kOneToken};
  tokens.Resize({.pool = {}, .epoch = 1, .size = size, .credit = size.burst}, clock.Now());
  Histogram latencies;
  const BootTime end = clock.Now() + kMeasured / 2;
  for (BootTime now = clock.Now(); now < end;) {
    tokens.TryTake(kOneToken, clock);
    const BootTime then = clock.Now();
    latencies.Record(then - now);
    now = then;
  }
  // Measure the throughput without reading the clock between decisions.
  constexpr int kDecisions = 5'000'000;
  const BootTime begin = clock.Now();
  const std::clock_t cpu_at_begin = std::clock();
  for (int i = 0; i < kDecisions; ++i) {
    tokens.TryTake(kOneToken, clock);
  }
  const double cpu_us = static_cast<double>(std::clock() - cpu_at_begin) / kDecisions;
  const double seconds = static_cast<double>((clock.Now() - begin).count()) / 1e9;
  const auto micros = [&](double part) { return ToMillisExact(latencies.Quantile(part)) * 1000; };
  Print("library", "one thread", kDecisions / seconds, micros(0.5), micros(0.99), cpu_us);
}

Result<System> PrepareRedis(int port, pid_t pid) {
  const Result<FileDescriptor> socket = ConnectTo(port);
  if (!socket.ok()) {
    return socket.error();
  }
  const Result<std::string> digest = Call(*socket, {"SCRIPT", "LOAD", kTokenBucket});
  if (!digest.ok()) {
    return digest.error();
  }
  System redis{
      .name = "script in Redis", .port = port, .pid = pid, .command = {}, .admits = ":1\r\n"};
  AppendCommand(redis.command,
                {"EVALSHA", digest->substr(1), "1", "api", "10000000", "10000000", "1"});
  return redis;
}

// Waits until the agent has its first lease.
Result<System> PrepareAgent(int port, pid_t pid) {
  System agent{.name = "holdfast agent",
               .port = port,
               .pid = pid,
               .command = {},
               .admits = "$7\r\nallowed\r\n:1\r\n"};
  AppendCommand(agent.command, {"HOLDFAST.ALLOW", "api"});
  const Result<FileDescriptor> socket = ConnectTo(port);
  if (!socket.ok()) {
    return socket.error();
  }
  // HOLDFAST.ALLOW does not wait for a lease as CL.THROTTLE does, so retry.
  const LoadTime end = LoadClock::now() + Seconds(10);
  for (Result<std::string> answer = std::string(); LoadClock::now() < end;) {
    answer = Call(*socket, {"HOLDFAST.ALLOW", "api"});
    if (!answer.ok()) {
      return answer.error();
    }
    if (answer->substr(1).starts_with(agent.admits)) {
      return agent;
    }
  }
  return UnavailableError("the agent got no lease within 10 s");
}

Status Run(const std::string& holdfast, const std::string& redis_server) {
  const Result<ScratchDirectory> scratch = ScratchDirectory::Create("/tmp");
  const Result<std::vector<int>> ports = FreePorts(4);
  if (!scratch.ok() || !ports.ok()) {
    return scratch.ok() ? ports.error() : scratch.error();
  }
  const auto at = [&](std::size_t i) { return fmt::format("127.0.0.1:{}", (*ports)[i]); };
  const auto answers = [&](std::size_t i) {
    return [port = (*ports)[i]] { return RespAnswers(port); };
  };
  const std::string& folder = scratch->path();
  std::deque<LocalServer> servers;  // Servers stop in the reverse order of their start.
  for (LocalServer::Options& options : std::vector<LocalServer::Options>{
           {.name = "redis",
            .command = {redis_server, "--port", std::to_string((*ports)[0]), "--bind", "127.0.0.1",
                        "--save", "", "--dir", folder},
            .log_file = folder + "/redis.log",
            .ready = answers(0)},
           {.name = "server",
           .command = {holdfast, "server", "--data-dir", folder + "/data", "--listen", at(1),
                       "--resp", at(2)},
           .log_file = folder + "/server.log",
           .ready = answers(2)},
           {.name = "agent",
           .command = {holdfast, "agent", "--region", "eu", "--endpoints", at(1), "--http",
                       "127.0.0.1:0", "--resp", at(3)},
           .log_file = folder + "/agent.log",
           .ready = answers(3)}}) {
    Result<LocalServer> server = LocalServer::Start(std::move(options));
    if (!server.ok()) {
      return server.error();
    }
    servers.push_front(std::move(*server));
  }
  if (Status made =
          RunToEnd({.name = "quota create",
                    .command = {holdfast, "quota", "create", "api", "--rate", "10000000/s",
                                "--burst", "10000000", "--regions", "eu", "--endpoints", at(1)},
                    .log_file = folder + "/create.log",
                    .ready = {}});
      !made.ok()) {
    return made;
  }
  const Result<System> redis = PrepareRedis((*ports)[0], servers.back().pid());
  const Result<System> agent = PrepareAgent((*ports)[3], servers.front().pid());
  if (!redis.ok() || !agent.ok()) {
    return redis.ok() ? agent.error() : redis.error();
  }
  fmt::print(
      "| | connections x outstanding | decisions/s | p50 us | p99 us | server CPU us "
      "|\n|---|---|---|---|---|---|\n");
  for (const Shape& shape : kShapes) {
    for (const System* system : {&*redis, &*agent}) {
      if (Status done = Load(*system, shape); !done.ok()) {
        return done;
      }
    }
  }
  MeasureLibrary();
  return {};
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  const std::vector<std::string> words(argv, argv + argc);
  const std::string beside = std::filesystem::path(words[0]).parent_path() / "holdfast";
  const holdfast::Status done = holdfast::bench::Run(words.size() > 1 ? words[1] : beside,
                                                     words.size() > 2 ? words[2] : "redis-server");
  if (!done.ok()) {
    fmt::print(stderr, "quota_beside_redis: {}\n", done.error().message);
  }
  return done.ok() ? 0 : 1;
}
