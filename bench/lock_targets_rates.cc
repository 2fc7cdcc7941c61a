// The scenarios of lock_targets that compare rates: one server with Redis, a cluster with etcd, and
// the state machine with itself.
#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <memory>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "core_load.h"
#include "interrupt.h"
#include "lock_targets.h"
#include "tools/bench/cluster_servers.h"
#include "tools/bench/cpu_per_operation.h"
#include "tools/bench/locks_bench.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/peer_row.h"
#include "tools/bench/peer_servers.h"

namespace holdfast::bench {
namespace {

constexpr int kClients = 64;
constexpr Duration kWarmUp = Millis(200);

enum class System : std::uint8_t { kNow, kBaseline, kEcho, kPeer };
enum class Load : std::uint8_t {
  kNative,
  kSetNx,
  kPipelined,
  kRespTls,
  kHttp,
  kHttps,
  kUnacknowledged,
  kStreams,
  kUnary,
  kOneClient
};
constexpr std::array kSystemNames{"Holdfast", "baseline", "echo server", "peer"};
constexpr std::array kLoadNames{"native RESP",
                                "SET NX",
                                "pipelined",
                                "RESP with TLS",
                                "HTTP",
                                "HTTP with TLS",
                                "HTTP without acknowledgements",
                                "gRPC streams",
                                "unary gRPC",
                                "one client"};

// Returns the load on the peer that a load is compared with.
Load PeerLoadFor(Load load) {
  if (load == Load::kHttps) {
    return Load::kRespTls;
  }
  return load == Load::kSetNx || load == Load::kPipelined ? load : Load::kNative;
}

// The results of each system under each load, one for each round.
class Results {
 public:
  // A rate with failures in it would mean nothing.
  Status Add(System system, Load load, const Result<LoadResult>& result) {
    if (!result.ok()) {
      return result.error();
    }
    if (result->pairs == 0 || !result->errors.empty() || !result->refusals.empty()) {
      return UnavailableError(NameOf({system, load}) + ": some requests failed");
    }
    Measured& measured = measured_[{system, load}];
    measured.pairs_per_s.values.push_back(result->pairs_per_s);
    measured.server_micros.values.push_back(ServerCpuMicros(*result));
    measured.client_micros.values.push_back(ClientCpuMicros(*result));
    measured.cpu_micros.values.push_back(ServerCpuMicros(*result) + ClientCpuMicros(*result));
    return CheckInterrupt();
  }

  // Returns the ratio to the peer in each round, or nothing if the system was not measured.
  Samples RatioToPeer(System system, Load load) const {
    const Samples rates = Of(system, load).pairs_per_s;
    return rates.values.empty() ? rates
                                : rates.DividedBy(Of(System::kPeer, PeerLoadFor(load)).pairs_per_s);
  }
  Samples CpuMicros(System system, Load load) { return Of(system, load).cpu_micros; }

  void Print(const std::string& title) const {
    PrintTableHead(title, {"system and load", "pairs/s", "to the peer",
                           "server CPU µs per operation", "client CPU µs per operation"});
    for (const auto& [key, measured] : measured_) {
      fmt::print("| {} | {:.0f} | {} | {:.1f} | {:.1f} |\n", NameOf(key),
                 measured.pairs_per_s.Median(), RatioToPeer(key.first, key.second).ToString(),
                 measured.server_micros.Median(), measured.client_micros.Median());
    }
  }

 private:
  using Key = std::pair<System, Load>;
  struct Measured {
    Samples pairs_per_s;
    Samples server_micros;
    Samples client_micros;
    Samples cpu_micros;  // The sum of both.
  };

  static std::string NameOf(const Key& key) {
    return fmt::format("{}, {}", kSystemNames.at(static_cast<std::size_t>(key.first)),
                       kLoadNames.at(static_cast<std::size_t>(key.second)));
  }
  Measured Of(System system, Load load) const {
    const auto found = measured_.find({system, load});
    return found == measured_.end() ? Measured{} : found->second;
  }

  std::map<Key, Measured> measured_;
};

PeerLoadOptions PeerLoad(const TargetsOptions& options, int port, pid_t server) {
  PeerLoadOptions load;
  load.port = port;
  load.connections = kClients;
  load.warm_up = kWarmUp;
  load.duration = options.measured;
  load.server_pid = server;
  return load;
}

// Returns the row of `holdfast bench peers` that makes this load, or nothing if the system is not
// measured under it.
std::optional<Contender> ContenderFor(System system, Load load) {
  const bool is_peer = system == System::kPeer;
  const bool is_holdfast = system == System::kNow || system == System::kBaseline;
  const auto only_if = [](bool is_measured, Contender contender) {
    return is_measured ? std::optional(std::move(contender)) : std::nullopt;
  };
  switch (load) {
    case Load::kNative:
      return is_holdfast ? Contender{"holdfast", "resp"} : Contender{"redis", "connections"};
    case Load::kSetNx:
      return Contender{"redis", "connections"};
    case Load::kPipelined:
      return is_holdfast ? Contender{"holdfast", "resp-shared"} : Contender{"redis", "shared"};
    case Load::kRespTls:
      return only_if(is_peer, {"redis", "tls"});
    case Load::kHttp:
    case Load::kUnacknowledged:
      return only_if(!is_peer, {"holdfast", "http"});
    case Load::kHttps:
      return only_if(!is_peer, {"holdfast", "https"});
    case Load::kStreams:
      return only_if(!is_peer, {"holdfast", "stream"});
    case Load::kUnary:
      return only_if(!is_peer, {"holdfast", "unary"});
    case Load::kOneClient:
      break;
  }
  return std::nullopt;
}

// The servers of one round, by their system and transport.
using RoundServers = std::map<std::pair<System, Transport>, std::unique_ptr<Running>>;

// The server remembers every request ID of such a client, as it does for curl or wrk.
Result<LoadResult> MeasureUnacknowledged(const TargetsOptions& options, const Running& server) {
  LocksBenchOptions load;
  load.endpoints = {Listen(server.http_port)};
  load.mode = LoadMode::kHttp;
  load.request_ids = RequestIds::kRemembered;
  load.concurrency = kClients;
  load.warm_up = kWarmUp;
  load.duration = options.measured;
  load.server_pid = server.pid();
  HF_ASSIGN_OR_RETURN(BenchReport report, RunLocksBench(load));
  return std::move(report.load);
}

// Starts the server that the load needs, unless it is already running.
Status MeasureOnServer(const TargetsOptions& options, System system, Load load,
                       const Contender& contender, RoundServers& servers, Results& results) {
  PeersBenchOptions peers;
  peers.holdfast = system == System::kEcho       ? options.echo_server
                   : system == System::kBaseline ? options.baseline
                                                 : options.holdfast;
  peers.work_dir = options.work_dir;
  peers.warm_up = kWarmUp;
  peers.duration = options.measured;
  std::unique_ptr<Running>& server = servers[{system, contender.transport()}];
  if (server == nullptr) {
    PeerPrograms programs;
    programs.redis = kUsualRedis;
    auto started = StartServer(peers, programs, system == System::kPeer ? "redis" : "holdfast",
                               contender.transport());
    if (!started.ok()) {
      return started.error();
    }
    server = std::move(*started);
    server->http_port = system == System::kEcho ? server->resp_port : server->http_port;
  }
  if (load == Load::kUnacknowledged) {
    return results.Add(system, load, MeasureUnacknowledged(options, *server));
  }
  return results.Add(system, load, MeasureRow(peers, contender, kClients, *server));
}

// Each round has new servers, and begins with another load and another system.
Status RunServerRounds(const TargetsOptions& options, std::vector<Load> loads, Results& results) {
  std::vector systems{System::kPeer, System::kNow, System::kBaseline, System::kEcho};
  if (options.baseline.empty()) {
    std::erase(systems, System::kBaseline);
  }
  for (int round = 0; round < options.rounds; ++round) {
    RoundServers servers;
    for (const Load load : loads) {
      for (const System system : systems) {
        const std::optional<Contender> contender = ContenderFor(system, load);
        if (!contender.has_value()) {
          continue;
        }
        if (Status done = MeasureOnServer(options, system, load, *contender, servers, results);
            !done.ok()) {
          return done;
        }
      }
    }
    std::rotate(loads.begin(), loads.begin() + 1, loads.end());
    std::rotate(systems.begin(), systems.begin() + 1, systems.end());
  }
  return {};
}

TargetRow RatioToRedis(const Results& results, const char* name, Load load, double target) {
  return {.name = name,
          .now = results.RatioToPeer(System::kNow, load),
          .baseline = results.RatioToPeer(System::kBaseline, load),
          .target = target,
          .bound = results.RatioToPeer(System::kEcho, load),
          .bound_name = "the echo server"};
}

// A cluster that is idle still commits ticks, so only one of them runs at a time.
Status RunClusterRound(const TargetsOptions& options, const std::string& program,
                       Results& results) {
  const auto started = ClusterServers::Start({.holdfast = program,
                                              .etcd = kUsualEtcd,
                                              .work_dir = options.work_dir,
                                              .snapshot_bytes = "256MiB"});
  if (!started.ok()) {
    return started.error();
  }
  const ClusterServers& cluster = **started;
  const std::optional<int> node = cluster.Leader();
  const std::optional<int> member = cluster.EtcdLeader();
  if (!node.has_value() || !member.has_value()) {
    return UnavailableError("the cluster has lost its leader");
  }
  PeerLoadOptions etcd = PeerLoad(options, cluster.EtcdPort(*member), cluster.EtcdPid(*member));
  const PeerLoadOptions resp = PeerLoad(options, cluster.RespPort(*node), cluster.NodePid(*node));
  HF_RETURN_IF_ERROR(
      results.Add(System::kPeer, Load::kNative, RunEtcdLoad(etcd, EtcdLease::kReused)));
  HF_RETURN_IF_ERROR(
      results.Add(System::kNow, Load::kNative, RunRespLoad(resp, RespSystem::kHoldfast)));
  etcd.connections = 1;
  return results.Add(System::kPeer, Load::kOneClient, RunEtcdLoad(etcd, EtcdLease::kReused));
}

// A state machine that has used each of its resources, and goes on acquiring and releasing them.
class BusyMachine {
 public:
  explicit BusyMachine(std::size_t resources) : load_(resources, Memory::kWatermark) {
    for (std::size_t done = 0; done < 2 * resources; done += CoreLoad::kBatchPairs) {
      ApplyBatch();
    }
  }

  // Only the time in the state machine counts, and not that of making the commands.
  double PairsPerSecond(Duration measured) {
    Duration used{};
    std::size_t pairs = 0;
    for (; used < measured; pairs += CoreLoad::kBatchPairs) {
      used += ApplyBatch();
    }
    return static_cast<double>(pairs) / std::chrono::duration<double>(used).count();
  }

 private:
  Duration ApplyBatch() {
    const core::Batch& batch = load_.NextPairs(Millis(64));
    const LoadTime begin = LoadClock::now();
    machine_.Apply(batch, applied_);
    return LoadClock::now() - begin;
  }

  CoreLoad load_;
  core::Machine machine_;
  core::Applied applied_;
};

}  // namespace

Status MeasureOneServer(const TargetsOptions& options, TargetRows& rows) {
  Results results;
  if (Status done = RunServerRounds(
          options, {Load::kNative, Load::kSetNx, Load::kPipelined, Load::kStreams}, results);
      !done.ok()) {
    return done;
  }
  results.Print("One server, with Redis as the peer");
  rows.push_back(RatioToRedis(results, "Native RESP, to Redis", Load::kNative, 1.25));
  rows.push_back(RatioToRedis(results, "SET NX, to Redis", Load::kSetNx, 1.1));
  rows.push_back(RatioToRedis(results, "Pipelined, to Redis", Load::kPipelined, 1.5));
  rows.push_back({.name = "gRPC, CPU per operation",
                  .unit = " µs",
                  .better = TargetRow::Better::kLower,
                  .now = results.CpuMicros(System::kNow, Load::kStreams),
                  .baseline = results.CpuMicros(System::kBaseline, Load::kStreams),
                  .target_factor = 0.75,
                  .bound = results.CpuMicros(System::kEcho, Load::kStreams),
                  .bound_name = "the echo server"});
  return {};
}

Status MeasureProtocols(const TargetsOptions& options, TargetRows& rows) {
  Results results;
  if (Status done = RunServerRounds(options,
                                    {Load::kHttp, Load::kNative, Load::kStreams, Load::kUnary,
                                     Load::kRespTls, Load::kHttps, Load::kUnacknowledged},
                                    results);
      !done.ok()) {
    return done;
  }
  results.Print("Each protocol, with Redis as the peer");
  rows.push_back(RatioToRedis(results, "HTTP, to Redis", Load::kHttp, 1.1));
  rows.push_back(RatioToRedis(results, "HTTP with TLS, to Redis with TLS", Load::kHttps, 1.0));
  rows.push_back(
      RatioToRedis(results, "Unacknowledged HTTP, to Redis", Load::kUnacknowledged, 0.9));
  rows.push_back(RatioToRedis(results, "gRPC streams, to Redis", Load::kStreams, 0.7));
  rows.push_back(RatioToRedis(results, "Unary gRPC, to Redis", Load::kUnary, 0.55));
  return {};
}

Status MeasureCluster(const TargetsOptions& options, TargetRows& rows) {
  const std::vector<std::string> programs = options.Programs();
  std::array<Results, 2> results;
  if (Status done = RunRounds(
          options.rounds, programs.size(),
          [&](std::size_t i) { return RunClusterRound(options, programs[i], results.at(i)); });
      !done.ok()) {
    return done;
  }
  auto& [now, baseline] = results;
  now.Print("A cluster, with etcd as the peer");
  // Each operation of etcd's single client is one commit, and at best each commit serves all
  // clients.
  Samples bound = now.RatioToPeer(System::kPeer, Load::kOneClient);
  for (double& ratio : bound.values) {
    ratio *= kClients;
  }
  rows.push_back({.name = "Cluster, to etcd's lock",
                  .now = now.RatioToPeer(System::kNow, Load::kNative),
                  .baseline = baseline.RatioToPeer(System::kNow, Load::kNative),
                  .target_factor = 1,
                  .bound = bound,
                  .bound_name = "64 operations in each commit of etcd"});
  return {};
}

Status MeasureStateMachine(const TargetsOptions& options, TargetRows& rows) {
  const auto scaled = [&](double resources) {
    return static_cast<std::size_t>(resources * options.scale);
  };
  std::array machines{std::make_unique<BusyMachine>(scaled(100'000)),
                      std::make_unique<BusyMachine>(scaled(1'000'000))};
  std::array<Samples, 2> rates;
  if (Status done = RunRounds(options.rounds, machines.size(),
                              [&](std::size_t i) {
                                rates.at(i).values.push_back(
                                    machines.at(i)->PairsPerSecond(options.measured / 4));
                                return CheckInterrupt();
                              });
      !done.ok()) {
    return done;
  }
  PrintTableHead("The state machine", {"resources", "pairs/s"});
  fmt::print("| {} | {:.0f} |\n| {} | {:.0f} |\n", scaled(100'000), rates[0].Median(),
             scaled(1'000'000), rates[1].Median());
  rows.push_back({.name = "1,000,000 to 100,000 resources",
                  .now = rates[1].DividedBy(rates[0]),
                  .target = 0.5});
  return {};
}

}  // namespace holdfast::bench
