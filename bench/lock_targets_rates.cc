// The scenarios of lock_targets that compare rates: one server with Redis, a cluster with etcd, and
// the state machine with itself.
#include <algorithm>
#include <array>
#include <chrono>
#include <map>
#include <memory>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "core_load.h"
#include "interrupt.h"
#include "lock_targets.h"
#include "tools/bench/cluster_servers.h"
#include "tools/bench/locks_bench.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/peer_servers.h"

namespace holdfast::bench {
namespace {

constexpr int kClients = 64;
constexpr Duration kWarmUp = Millis(200);

enum class System : std::uint8_t { kNow, kBaseline, kEcho, kPeer };
enum class Load : std::uint8_t { kNative, kSetNx, kPipelined, kStreams, kOneClient };
constexpr std::array kSystemNames{"Holdfast", "baseline", "echo server", "peer"};
constexpr std::array kLoadNames{"native RESP", "SET NX", "pipelined", "gRPC streams", "one client"};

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
    const double cores = (result->server_cpu_percent + result->client_cpu_percent) / 100;
    measured.cpu_micros.values.push_back(cores * 1e6 / result->ops_per_s);
    return CheckInterrupt();
  }

  // Returns the ratio to the peer in each round, or nothing if the system was not measured.
  Samples RatioToPeer(System system, Load load, Load of_peer) {
    const Samples rates = Of(system, load).pairs_per_s;
    return rates.values.empty() ? rates : rates.DividedBy(Of(System::kPeer, of_peer).pairs_per_s);
  }
  Samples CpuMicros(System system, Load load) { return Of(system, load).cpu_micros; }

  void Print(const std::string& title) const {
    PrintTableHead(title, {"system and load", "pairs/s", "CPU µs per operation, with the client"});
    for (const auto& [key, measured] : measured_) {
      fmt::print("| {} | {:.0f} | {:.1f} |\n", NameOf(key), measured.pairs_per_s.Median(),
                 measured.cpu_micros.Median());
    }
  }

 private:
  using Key = std::pair<System, Load>;
  struct Measured {
    Samples pairs_per_s;
    Samples cpu_micros;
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

Result<LoadResult> RunOnServer(const TargetsOptions& options, System system, Load load,
                               const Running& server) {
  if (load == Load::kStreams) {
    LocksBenchOptions streams;
    streams.endpoints = {Listen(server.port)};
    streams.concurrency = kClients;
    streams.warm_up = kWarmUp;
    streams.duration = options.measured;
    streams.server_pid = server.pid();
    Result<BenchReport> report = RunLocksBench(streams);
    return report.ok() ? Result<LoadResult>(std::move(report->load)) : report.error();
  }
  PeerLoadOptions resp =
      PeerLoad(options, system == System::kPeer ? server.port : server.second_port, server.pid());
  if (load == Load::kPipelined) {
    resp.outstanding = std::exchange(resp.connections, 1);
  }
  const bool is_native = load != Load::kSetNx && system <= System::kBaseline;
  return RunRespLoad(resp, is_native ? RespSystem::kHoldfast : RespSystem::kRedis);
}

// Starts each server, and then measures them one after the other under each load.
Status RunServerRound(const TargetsOptions& options, int round, Results& results) {
  std::vector<std::pair<System, std::unique_ptr<Running>>> servers;
  for (const auto& [system, program] :
       {std::pair(System::kPeer, std::string()), std::pair(System::kNow, options.holdfast),
        std::pair(System::kBaseline, options.baseline),
        std::pair(System::kEcho, options.echo_server)}) {
    if (system == System::kBaseline && program.empty()) {
      continue;
    }
    PeersBenchOptions start;
    start.holdfast = program;
    start.work_dir = options.work_dir;
    PeerPrograms peers;
    peers.redis = kUsualRedis;
    auto server = StartServer(start, peers, system == System::kPeer ? "redis" : "holdfast");
    if (!server.ok()) {
      return server.error();
    }
    servers.emplace_back(system, std::move(*server));
  }
  std::rotate(servers.begin(), servers.begin() + round % std::ssize(servers), servers.end());
  for (const Load load : {Load::kNative, Load::kSetNx, Load::kPipelined, Load::kStreams}) {
    for (const auto& [system, server] : servers) {
      if (system == System::kPeer && load == Load::kStreams) {
        continue;
      }
      if (Status added = results.Add(system, load, RunOnServer(options, system, load, *server));
          !added.ok()) {
        return added;
      }
    }
  }
  return {};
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
  Status done = results.Add(System::kPeer, Load::kNative, RunEtcdLoad(etcd, EtcdLease::kReused));
  done = done.ok()
             ? results.Add(System::kNow, Load::kNative, RunRespLoad(resp, RespSystem::kHoldfast))
             : done;
  etcd.connections = 1;
  return done.ok()
             ? results.Add(System::kPeer, Load::kOneClient, RunEtcdLoad(etcd, EtcdLease::kReused))
             : done;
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
  for (int round = 0; round < options.rounds; ++round) {
    if (Status done = RunServerRound(options, round, results); !done.ok()) {
      return done;
    }
  }
  results.Print("One server, with Redis as the peer");
  const auto add_ratio = [&](const char* name, Load load, double target) {
    rows.push_back({.name = name,
                    .now = results.RatioToPeer(System::kNow, load, load),
                    .baseline = results.RatioToPeer(System::kBaseline, load, load),
                    .target = target,
                    .bound = results.RatioToPeer(System::kEcho, load, load),
                    .bound_name = "the echo server"});
  };
  add_ratio("Native RESP, to Redis", Load::kNative, 1.25);
  add_ratio("SET NX, to Redis", Load::kSetNx, 1.1);
  add_ratio("Pipelined, to Redis", Load::kPipelined, 1.5);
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
  Samples bound = now.RatioToPeer(System::kPeer, Load::kOneClient, Load::kNative);
  for (double& ratio : bound.values) {
    ratio *= kClients;
  }
  rows.push_back({.name = "Cluster, to etcd's lock",
                  .now = now.RatioToPeer(System::kNow, Load::kNative, Load::kNative),
                  .baseline = baseline.RatioToPeer(System::kNow, Load::kNative, Load::kNative),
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
