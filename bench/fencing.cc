// Measures the cost of Redis locks, of Redlock's tokens and of the guards, each against a baseline
// without Holdfast in the same run. It starts its own servers on loopback, with their data below
// the working directory.
//
// Usage: fencing [locks] [redlock] [http] [postgres]. All four together take three minutes.
#include <filesystem>
#include <fstream>
#include <random>
#include <stdexcept>

#include <fmt/core.h>

#include "absl/synchronization/mutex.h"
#include "common/base/text_file.h"
#include "common/process/free_port.h"
#include "holdfast/client.h"
#include "tools/bench/cluster_servers.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/peer_servers.h"
#include "tools/bench/resp_wire.h"
#include "tools/load/postgres_session.h"

namespace holdfast::bench {
namespace {

void Expect(bool condition, const std::string& message) {
  if (!condition) {
    throw std::runtime_error(message);
  }
}
void Must(const Status& status) {
  Expect(status.ok(), status.ok() ? "" : status.error().message);
}
template <typename T>
T Must(Result<T> result) {
  Must(result.ok() ? Status() : result.error());
  return std::move(*result);
}
LoadResult RequireNoErrors(Result<LoadResult> result) {
  Expect(!result.ok() || Total(result->errors) + Total(result->refusals) == 0,
         "a load was refused");
  return Must(std::move(result));
}

// Records the median times of named actions. Callers alternate the actions that they compare,
// because the speed of a machine drifts.
class Stopwatch {
 public:
  template <typename Action>
  void Time(const std::string& name, const Action& action) {
    const LoadTime from = LoadClock::now();
    action();
    times_[name].Record(LoadClock::now() - from);
  }
  double operator[](const std::string& name) { return ToMillisExact(times_[name].Quantile(0.5)); }

 private:
  std::map<std::string, Histogram> times_;
};

struct Deployment {
  const char* mode = "";
  int resp = 0;
  std::unique_ptr<client::Client> client;
};

void ForEachDeployment(const PeersBenchOptions& options,
                       const std::function<void(const Deployment&)>& measure) {
  const auto at = [&](const char* mode, const std::string& endpoint, int resp) {
    client::ClientOptions client_options;
    client_options.endpoints = {endpoint};
    const Deployment deployment{mode, resp, Must(client::Client::Create(client_options))};
    measure(deployment);
  };
  auto server = Must(StartServer(options, {}, "holdfast"));
  at("embedded", Listen(server->port), server->resp_port);
  server.reset();
  const auto cluster =
      Must(ClusterServers::Start({options.holdfast, kUsualEtcd, options.work_dir, "256MiB"}));
  at("replicated", cluster->NodeEndpoint(cluster->Leader().value()),
     cluster->RespPort(cluster->Leader().value()));
}

std::unique_ptr<Running> StartPeer(const PeersBenchOptions& options, const char* system) {
  PeerPrograms programs;
  programs.redis = programs.redlock = kUsualRedis;
  return Must(StartServer(options, programs, system));
}

void MeasureLocks(const PeersBenchOptions& options) {
  const auto redis = StartPeer(options, "redis");
  ForEachDeployment(options, [&](const Deployment& deployment) {
    for (int round = 0; round < 7; ++round) {
      PeerLoadOptions load;
      load.connections = 64;
      load.warm_up = Millis(300);
      load.duration = Millis(1500);
      load.port = redis->port;
      const LoadResult redis_result = RequireNoErrors(RunRespLoad(load, RespSystem::kRedis));
      load.port = deployment.resp;
      const LoadResult holdfast_result = RequireNoErrors(RunRespLoad(load, RespSystem::kRedis));
      fmt::print(
          "locks, {}, 64 clients: {:.0f} pairs/s, p99 {:.1f} ms; durable Redis {:.0f}, {:.1f} ms: "
          "{:.2f} times\n",
          deployment.mode, holdfast_result.pairs_per_s, holdfast_result.pair.p99_ms,
          redis_result.pairs_per_s, redis_result.pair.p99_ms,
          holdfast_result.pairs_per_s / redis_result.pairs_per_s);
    }
    const FileDescriptor socket = Must(ConnectTo(deployment.resp));
    Stopwatch stopwatch;
    for (int i = 0; i < 2000; ++i) {
      for (const std::string reply : {"+OK", "$"}) {
        stopwatch.Time(reply, [&] {
          Expect(Must(Call(socket, {"SET", std::to_string(i), "v", "NX", "EX", "60"})) == reply,
                 "SET");
        });
      }
    }
    fmt::print("locks, {}, one client: grant {:.3f} ms, refusal {:.3f} ms: {:.2f} of it\n",
               deployment.mode, stopwatch["+OK"], stopwatch["$"],
               stopwatch["$"] / stopwatch["+OK"]);
  });
}

void MeasureRedlock(const PeersBenchOptions& options) {
  const auto masters = StartPeer(options, "redlock");
  client::RedlockOptions client_options{.masters = {}, .longest_ttl = Seconds(2)};
  std::transform(masters->ports.begin(), masters->ports.end(),
                 std::back_inserter(client_options.masters), Listen);
  PeerLoadOptions without_token;
  without_token.ports = masters->ports;
  without_token.warm_up = Millis(20);
  without_token.duration = Millis(200);
  ForEachDeployment(options, [&](const Deployment& deployment) {
    const auto redlock = Must(deployment.client->UseRedlock(client_options));
    client::LockGoal goal;
    goal.acquire.resource = "fenced";
    goal.acquire.wait = Seconds(10);  // Freshly started masters cannot vote at first.
    const auto median_of = [&](auto& locks) {
      Stopwatch stopwatch;
      for (int i = 0; i < 150; ++i) {
        std::unique_ptr<client::Hold> hold;
        stopwatch.Time("", [&] {
          Expect((hold = locks.Lock(goal))->WaitUntilAcquired().state == client::LockState::kHeld,
                 "no lock");
        });
        hold->Release();
        hold->WaitUntilOver();
      }
      return stopwatch[""];
    };
    std::array<std::array<double, 4>, 21> rounds{};
    for (auto& [times, with, without, acquire] : rounds) {
      with = median_of(*redlock);
      without = RequireNoErrors(RunRedlockLoad(without_token)).acquire.p50_ms;
      acquire = median_of(*deployment.client);
      times = with / (without + acquire);
    }
    std::sort(rounds.begin(), rounds.end());
    const auto& [times, with, without, acquire] = rounds[rounds.size() / 2];
    fmt::print(
        "redlock, {}: with token {:.3f} ms; without {:.3f}, one acquire {:.3f}: {:.2f} times their "
        "sum ({:.2f} to {:.2f})\n",
        deployment.mode, with, without, acquire, times, rounds.front()[0], rounds.back()[0]);
  });
}

// In each round all clients send a write, and then all read the response. Each client has its own
// lock, whose token rises if `step` is not 0.
void MeasureWrites(const char* name, int port, int clients, int step) {
  std::vector<FileDescriptor> sockets;
  while (std::ssize(sockets) < clients) {
    sockets.push_back(Must(ConnectTo(port)));
  }
  Stopwatch stopwatch;
  int writes = 0;
  for (const LoadTime end = LoadClock::now() + Seconds(2); LoadClock::now() < end;
       writes += clients) {
    stopwatch.Time("", [&] {
      for (const FileDescriptor& socket : sockets) {
        Must(SendAll(socket, fmt::format("PUT /{0} HTTP/1.1\r\nHost: a\r\nHoldfast-Fence: "
                                         "{1}@{0}\r\nContent-Length: 100\r\n\r\n{2:100}",
                                         fmt::format("{}-{}-{}", clients, step, socket.get()),
                                         1 + step * writes, "")));
      }
      for (const FileDescriptor& socket : sockets) {
        std::string in;
        Must(Receive(socket, in));
        Expect(in.ends_with("\r\n\r\nok"), in);
      }
    });
  }
  fmt::print("http, {} clients, {}: {} writes/s, p50 {:.3f} ms\n", clients, name, writes / 2,
             stopwatch[""]);
}

void MeasureHttp(const PeersBenchOptions& options) {
  const ScratchDirectory folder = Must(ScratchDirectory::Create(options.work_dir));
  const std::vector<int> ports = Must(FreePorts(2));
  std::ofstream(folder.path() + "/conf") << fmt::format(
      "daemon off; master_process off; pid pid; error_log stderr; events {{}} http {{ access_log "
      "off; "
      "keepalive_requests 100000000; server {{ listen {}; return 200 ok; }} }}",
      Listen(ports[0]));
  const auto start = [&](int port, const std::vector<std::string>& command) {
    return Must(LocalServer::Start(
        {command[0], command, folder.path() + "/log", [port] { return ConnectTo(port).ok(); }}));
  };
  const LocalServer nginx = start(ports[0], {"nginx", "-p", folder.path(), "-c", "conf"});
  const LocalServer guard =
      start(ports[1], {options.holdfast, "guard", "--listen", Listen(ports[1]), "--upstream",
                       Listen(ports[0]), "--data-dir", folder.path() + "/guard"});
  for (const int clients : {1, 64}) {
    MeasureWrites("nginx alone", ports[0], clients, 0);
    MeasureWrites("guard", ports[1], clients, 0);
    MeasureWrites("guard, a new token each time", ports[1], clients, 1);
  }
}

void MeasurePostgres(const PeersBenchOptions& options) {
  const ScratchDirectory folder = Must(ScratchDirectory::Create(options.work_dir));
  const PostgresCluster cluster = Must(PostgresCluster::Create(kUsualPostgres, options.work_dir));
  const int port = Must(FreePort());
  const LocalServer server = Must(cluster.Start(port, 10, folder.path() + "/log"));
  const PostgresSession session = Must(OpenSession(port, cluster.password()));
  const auto sql = [&](const std::string& text) { Must(ExecuteSql(session.get(), text)); };
  sql(Must(ReadTextFile(HOLDFAST_GUARDS "/postgresql.sql")));
  for (const char* table : {"plain", "whole", "single"}) {
    sql(
        fmt::format("CREATE TABLE {0} AS SELECT generate_series(0, 99999) id, 0 n; ALTER TABLE {0} "
                    "ADD PRIMARY KEY (id)",
                    table));
  }
  sql("SELECT holdfast.guard('whole', 'all'), holdfast.guard('single', 'row/{id}'); ANALYZE");
  std::minstd_rand random;
  for (const int updates : {1, 10}) {
    Stopwatch stopwatch;
    std::uint64_t id = 0;
    const auto transaction = [&](const char* table, const std::string& fence) {
      stopwatch.Time(table, [&] {
        sql(fence.empty() ? "BEGIN" : "BEGIN; SET LOCAL holdfast.fence = '" + fence + "'");
        for (int update = 0; update < updates; ++update) {
          sql(fmt::format("UPDATE {} SET n = n + 1 WHERE id = {}", table, id));
        }
        sql("COMMIT");
      });
    };
    for (int i = 0; i < 4000; ++i) {
      id = random() % 100'000;
      transaction("plain", "");
      transaction("whole", "42@all");
      transaction("single", fmt::format("{}@row/{}", updates * 10'000 + i, id));
    }
    fmt::print(
        "postgres, {} updates a transaction: {:.3f} ms; one lock for the table {:+.0f} %, a lock "
        "for each row and a new token {:+.0f} %\n",
        updates, stopwatch["plain"], 100 * stopwatch["whole"] / stopwatch["plain"] - 100,
        100 * stopwatch["single"] / stopwatch["plain"] - 100);
  }
}

void Run(const std::vector<std::string>& arguments) {
  const std::map<std::string, void (*)(const PeersBenchOptions&)> parts = {
      {"locks", MeasureLocks},
      {"redlock", MeasureRedlock},
      {"http", MeasureHttp},
      {"postgres", MeasurePostgres}};
  PeersBenchOptions options;
  options.holdfast = std::filesystem::absolute(arguments[0]).parent_path() / "holdfast";
  options.work_dir = std::filesystem::current_path();
  Must(CheckOnDisk(options.work_dir));
  Expect(std::all_of(arguments.begin() + 1, arguments.end(),
                     [&](const std::string& argument) { return parts.contains(argument); }),
         "there are locks, redlock, http and postgres");
  for (const auto& [name, measure] : parts) {
    if (arguments.size() == 1 || std::count(arguments.begin() + 1, arguments.end(), name) > 0) {
      measure(options);
    }
  }
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  // The Holdfast programs turn this off too.
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);
  try {
    holdfast::bench::Run({argv, argv + argc});
    return 0;
  } catch (const std::exception& error) {
    fmt::print(stderr, "fencing: {}\n", error.what());
    return 1;
  }
}
