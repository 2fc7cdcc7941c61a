// What Redis locks, Redlock's tokens and guards cost, each beside the same without Holdfast in the
// same run. Starts its servers on loopback, with their data below the working directory.
//
//   fencing [locks] [redlock] [http] [postgres]      all of them take three minutes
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

void Expect(bool is, const std::string& otherwise) {
  if (!is) {
    throw std::runtime_error(otherwise);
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
LoadResult Clean(Result<LoadResult> result) {
  Expect(!result.ok() || Total(result->errors) + Total(result->refusals) == 0,
         "a load was refused");
  return Must(std::move(result));
}

// Medians of one client. What is compared takes turns, since the speed of a machine drifts.
class Watch {
 public:
  template <typename Act>
  void Time(const std::string& name, const Act& act) {
    const LoadTime from = LoadClock::now();
    act();
    times_[name].Record(LoadClock::now() - from);
  }
  double operator[](const std::string& name) { return ToMillisExact(times_[name].Quantile(0.5)); }

 private:
  std::map<std::string, Histogram> times_;
};

struct Service {
  const char* shape = "";
  int resp = 0;
  std::unique_ptr<client::Client> client;
};

void ForBothShapes(const PeersBenchOptions& options,
                   const std::function<void(const Service&)>& measure) {
  const auto at = [&](const char* shape, const std::string& endpoint, int resp) {
    client::ClientOptions where;
    where.endpoints = {endpoint};
    const Service service{shape, resp, Must(client::Client::Create(where))};
    Must(service.client->SetFeatureLevel(3));
    measure(service);
  };
  auto server = Must(StartServer(options, {}, "holdfast"));
  at("embedded", Listen(server->port), server->second_port);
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
  ForBothShapes(options, [&](const Service& service) {
    for (int round = 0; round < 7; ++round) {
      PeerLoadOptions load;
      load.connections = 64;
      load.warm_up = Millis(300);
      load.duration = Millis(1500);
      load.port = redis->port;
      const LoadResult theirs = Clean(RunRespLoad(load, RespSystem::kRedis));
      load.port = service.resp;
      const LoadResult ours = Clean(RunRespLoad(load, RespSystem::kRedis));
      fmt::print(
          "locks, {}, 64 clients: {:.0f} pairs/s, p99 {:.1f} ms; durable Redis {:.0f}, {:.1f} ms: "
          "{:.2f} times\n",
          service.shape, ours.pairs_per_s, ours.pair.p99_ms, theirs.pairs_per_s, theirs.pair.p99_ms,
          ours.pairs_per_s / theirs.pairs_per_s);
    }
    const FileDescriptor socket = Must(ConnectTo(service.resp));
    Watch watch;
    for (int i = 0; i < 2000; ++i) {
      for (const std::string answer : {"+OK", "$"}) {
        watch.Time(answer, [&] {
          Expect(Must(Call(socket, {"SET", std::to_string(i), "v", "NX", "EX", "60"})) == answer,
                 "SET");
        });
      }
    }
    fmt::print("locks, {}, one client: grant {:.3f} ms, refusal {:.3f} ms: {:.2f} of it\n",
               service.shape, watch["+OK"], watch["$"], watch["$"] / watch["+OK"]);
  });
}

void MeasureRedlock(const PeersBenchOptions& options) {
  const auto masters = StartPeer(options, "redlock");
  client::RedlockOptions where{.masters = {}, .longest_ttl = Seconds(2)};
  std::transform(masters->ports.begin(), masters->ports.end(), std::back_inserter(where.masters),
                 Listen);
  PeerLoadOptions lean;
  lean.ports = masters->ports;
  lean.warm_up = Millis(20);
  lean.duration = Millis(200);
  ForBothShapes(options, [&](const Service& service) {
    const auto redlock = Must(service.client->UseRedlock(where));
    client::LockGoal goal;
    goal.acquire.resource = "fenced";
    goal.acquire.wait = Seconds(10);  // until the masters have a vote
    const auto median_of = [&](auto& locks) {
      Watch watch;
      for (int i = 0; i < 150; ++i) {
        std::unique_ptr<client::Hold> hold;
        watch.Time("", [&] {
          Expect((hold = locks.Lock(goal))->WaitUntilAcquired().state == client::LockState::kHeld,
                 "no lock");
        });
        hold->Release();
        hold->WaitUntilOver();
      }
      return watch[""];
    };
    std::array<std::array<double, 4>, 21> rounds{};
    for (auto& [times, with, without, acquire] : rounds) {
      with = median_of(*redlock);
      without = Clean(RunRedlockLoad(lean)).acquire.p50_ms;
      acquire = median_of(*service.client);
      times = with / (without + acquire);
    }
    std::sort(rounds.begin(), rounds.end());
    const auto& [times, with, without, acquire] = rounds[rounds.size() / 2];
    fmt::print(
        "redlock, {}: with token {:.3f} ms; without {:.3f}, one acquire {:.3f}: {:.2f} times their "
        "sum ({:.2f} to {:.2f})\n",
        service.shape, with, without, acquire, times, rounds.front()[0], rounds.back()[0]);
  });
}

// All clients send, then all read. Each has a lock of its own, whose token rises by `step`.
void MeasureWrites(const char* name, int port, int clients, int step) {
  std::vector<FileDescriptor> sockets;
  while (std::ssize(sockets) < clients) {
    sockets.push_back(Must(ConnectTo(port)));
  }
  Watch watch;
  int writes = 0;
  for (const LoadTime end = LoadClock::now() + Seconds(2); LoadClock::now() < end;
       writes += clients) {
    watch.Time("", [&] {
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
             watch[""]);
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
  std::minstd_rand dice;
  for (const int updates : {1, 10}) {
    Watch watch;
    std::uint64_t id = 0;
    const auto transaction = [&](const char* table, const std::string& fence) {
      watch.Time(table, [&] {
        sql(fence.empty() ? "BEGIN" : "BEGIN; SET LOCAL holdfast.fence = '" + fence + "'");
        for (int update = 0; update < updates; ++update) {
          sql(fmt::format("UPDATE {} SET n = n + 1 WHERE id = {}", table, id));
        }
        sql("COMMIT");
      });
    };
    for (int i = 0; i < 4000; ++i) {
      id = dice() % 100'000;
      transaction("plain", "");
      transaction("whole", "42@all");
      transaction("single", fmt::format("{}@row/{}", updates * 10'000 + i, id));
    }
    fmt::print(
        "postgres, {} updates a transaction: {:.3f} ms; one lock for the table {:+.0f} %, a lock "
        "for each row and a new token {:+.0f} %\n",
        updates, watch["plain"], 100 * watch["whole"] / watch["plain"] - 100,
        100 * watch["single"] / watch["plain"] - 100);
  }
}

void Run(const std::vector<std::string>& words) {
  const std::map<std::string, void (*)(const PeersBenchOptions&)> parts = {
      {"locks", MeasureLocks},
      {"redlock", MeasureRedlock},
      {"http", MeasureHttp},
      {"postgres", MeasurePostgres}};
  PeersBenchOptions options;
  options.holdfast = std::filesystem::absolute(words[0]).parent_path() / "holdfast";
  options.work_dir = std::filesystem::current_path();
  Must(CheckOnDisk(options.work_dir));
  Expect(std::all_of(words.begin() + 1, words.end(),
                     [&](const std::string& word) { return parts.contains(word); }),
         "there are locks, redlock, http and postgres");
  for (const auto& [name, measure] : parts) {
    if (words.size() == 1 || std::count(words.begin() + 1, words.end(), name) > 0) {
      measure(options);
    }
  }
}

}  // namespace
}  // namespace holdfast::bench

int main(int argc, char** argv) {
  absl::SetMutexDeadlockDetectionMode(absl::OnDeadlockCycle::kIgnore);  // as the programs do
  try {
    holdfast::bench::Run({argv, argv + argc});
    return 0;
  } catch (const std::exception& error) {
    fmt::print(stderr, "fencing: {}\n", error.what());
    return 1;
  }
}
