#include "tools/bench/peers_bench.h"

#include <algorithm>
#include <filesystem>
#include <map>
#include <memory>
#include <optional>
#include <system_error>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/net/descriptors.h"
#include "common/process/local_server.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/peer_row.h"
#include "tools/bench/peer_servers.h"
#include "tools/load/postgres_server.h"

namespace holdfast::bench {
namespace {

Status Validate(const PeersBenchOptions& options) {
  if (options.repetitions < 1 || options.repetitions > 1000) {
    return InvalidArgument("repetitions", "1..1000", "the number of repetitions is out of range");
  }
  if (options.duration < Millis(100) || options.warm_up < Duration(0)) {
    return InvalidArgument("duration", "at least 100 ms, and no negative warm-up",
                           "the duration or the warm-up is out of range");
  }
  const auto bad = [](int connections) { return connections < 1 || connections > 4096; };
  if (std::any_of(options.concurrency.begin(), options.concurrency.end(), bad)) {
    return InvalidArgument("concurrency", "1..4096", "the number of connections is out of range");
  }
  if (options.shared < 0 || options.shared > 4096) {
    return InvalidArgument("shared", "0..4096", "the number of operations is out of range");
  }
  if (options.zookeeper_warm_up < Duration(0) || options.zookeeper_warm_up > Seconds(600)) {
    return InvalidArgument("zookeeper_warm_up", "0s..600s", "the warm-up time is out of range");
  }
  for (const std::string& mode : options.modes) {
    if (std::ranges::find(kHoldfastModes, mode) == kHoldfastModes.end()) {
      return InvalidArgument("modes", fmt::format("{}", fmt::join(kHoldfastModes, ", ")),
                             "there is no mode " + mode);
    }
  }
  return CheckOnDisk(options.work_dir);
}

// Java passes over a jar that is not there and then finds no program, which says less.
bool HasZooKeeper(const std::string& jar) {
  std::error_code ignored;
  return std::filesystem::is_regular_file(jar, ignored) && ProgramExists("java");
}

// Java compiles while it runs, so a fresh server is first of all slow.
Status WarmZooKeeper(const PeersBenchOptions& options, const Running& running) {
  if (options.zookeeper_warm_up == Duration(0)) {
    return {};
  }
  PeerLoadOptions load;
  load.port = running.port;
  load.connections = MostConnections(options);
  load.warm_up = Duration(0);
  load.duration = options.zookeeper_warm_up;
  const Result<LoadResult> warmed = RunZooKeeperLoad(load);
  if (!warmed.ok()) {
    return warmed.error().WithContext("zookeeper, warming up");
  }
  if (options.progress != nullptr) {
    fmt::print(options.progress, "zookeeper was warmed up with {} pairs\n", warmed->pairs);
    std::fflush(options.progress);
  }
  return {};
}

class PeersRun {
 public:
  explicit PeersRun(const PeersBenchOptions& options) : options_(options) {
    report_.options = options;
  }

  Result<PeersReport> Run() {
    if (Status found = FindPeers(); !found.ok()) {
      return found.error();
    }
    AddSystem("redis", !programs_.redis.empty(), RedisModes(), {"shared"});
    AddSystem(
        "etcd", !programs_.etcd.empty(),
        options_.lease_per_lock ? Modes{"connections", "lease-per-lock"} : Modes{"connections"},
        {"shared"});
    AddSystem("zookeeper", !programs_.zookeeper.empty(), {"connections"}, {"shared"});
    AddSystem("redlock", !programs_.redlock.empty(), {"connections"}, {"shared"});
    AddSystem("postgresql", programs_.postgres.has_value(), {"advisory"}, {});
    AddSystem("holdfast", !options_.holdfast.empty(), HoldfastModes(), {"shared", "resp-shared"});
    for (int repetition = 1; repetition <= options_.repetitions; ++repetition) {
      if (Status done = Repeat(repetition); !done.ok()) {
        return done.error();
      }
    }
    return report_;
  }

 private:
  using Modes = std::vector<std::string>;
  using Servers = std::map<std::pair<std::string, Transport>, std::unique_ptr<Running>>;

  bool WantsMode(std::string_view mode) const {
    return std::ranges::find(options_.modes, mode) != options_.modes.end();
  }

  // Redis can be built without TLS, which shows only when it is started.
  Modes RedisModes() {
    if (programs_.redis.empty() || !WantsMode("https")) {
      return {"connections"};
    }
    const auto trial = StartServer(options_, programs_, "redis", Transport::kTls);
    if (!trial.ok()) {
      LeaveOut("redis tls", trial.error().message);
      return {"connections"};
    }
    return {"connections", "tls"};
  }

  Modes HoldfastModes() {
    Modes modes(kHoldfastModes.begin(), kHoldfastModes.end());
    std::erase_if(modes, [this](const std::string& mode) { return !WantsMode(mode); });
    if (options_.running_holdfast != 0 && options_.running_https == 0 &&
        std::erase(modes, "https") > 0) {
      LeaveOut("holdfast https", "no running server with TLS was given");
    }
    return modes;
  }

  Status FindPeers() {
    const Result<std::string> redis =
        Find("redis", "redis", options_.redis, kUsualRedis, ProgramExists);
    const Result<std::string> etcd = Find("etcd", "etcd", options_.etcd, kUsualEtcd, ProgramExists);
    const Result<std::string> postgres =
        Find("postgresql", "postgres", options_.postgres, kUsualPostgres, HasPostgres);
    const Result<std::string> zookeeper =
        Find("zookeeper", "zookeeper", options_.zookeeper, "", HasZooKeeper);
    const Result<std::string> redlock =
        Find("redlock", "redlock", options_.redlock, "", ProgramExists);
    for (const Result<std::string>* found : {&redis, &etcd, &postgres, &zookeeper, &redlock}) {
      if (!found->ok()) {
        return found->error();
      }
    }
    programs_.redis = *redis;
    programs_.etcd = *etcd;
    programs_.zookeeper = *zookeeper;
    programs_.redlock = *redlock;
    if (postgres->empty()) {
      return {};
    }
    Result<PostgresCluster> cluster = PostgresCluster::Create(*postgres, options_.work_dir);
    if (cluster.ok()) {
      programs_.postgres.emplace(std::move(*cluster));
    } else if (options_.postgres.has_value()) {
      return cluster.error();
    } else {
      // Such as for root, in a directory that the user postgres cannot reach.
      LeaveOut("postgresql", cluster.error().message);
    }
    return {};
  }

  // The program of a peer; empty if it is left out, which only one that was named refuses.
  Result<std::string> Find(const std::string& system, const std::string& option,
                           const std::optional<std::string>& named, const std::string& usual,
                           bool (*exists)(const std::string&)) {
    const std::string program = named.value_or(usual);
    if (program.empty() || exists(program)) {
      return program;
    }
    if (named.has_value()) {
      return InvalidArgument(option, "an installed program, or empty to skip it",
                             program + " was not found");
    }
    LeaveOut(system, program + " is not installed");
    return std::string();
  }

  void LeaveOut(const std::string& system, const std::string& reason) {
    report_.left_out.push_back({system, reason});
    if (options_.progress != nullptr) {
      fmt::print(options_.progress, "{} is skipped: {}\n", system, reason);
    }
  }

  void AddSystem(const std::string& system, bool runs, const Modes& separate, const Modes& shared) {
    if (!runs) {
      return;
    }
    for (const std::string& mode : separate) {
      separate_.push_back({system, mode});
    }
    if (options_.shared == 0) {
      return;
    }
    for (const std::string& mode : shared) {
      shared_.push_back({system, mode});
    }
  }

  // Starts the servers that the contenders need, unless they are among `servers`.
  Status StartServers(const std::vector<Contender>& contenders, Servers& servers) {
    for (const Contender& contender : contenders) {
      std::unique_ptr<Running>& running = servers[{contender.system, contender.transport()}];
      if (running != nullptr) {
        continue;
      }
      auto started = StartServer(options_, programs_, contender.system, contender.transport());
      if (!started.ok()) {
        return started.error();
      }
      running = std::move(*started);
      if (contender.system == "zookeeper") {
        if (Status warmed = WarmZooKeeper(options_, *running); !warmed.ok()) {
          return warmed;
        }
      }
    }
    return {};
  }

  Status Repeat(int repetition) {
    Servers servers;
    for (const std::vector<Contender>* contenders : {&separate_, &shared_}) {
      if (Status started = StartServers(*contenders, servers); !started.ok()) {
        return started;
      }
    }
    for (const int concurrency : options_.concurrency) {
      for (const Contender& contender : Ordered(separate_, repetition)) {
        if (Status row = Row(contender, concurrency, repetition, servers); !row.ok()) {
          return row;
        }
      }
    }
    for (const Contender& contender : Ordered(shared_, repetition)) {
      if (Status row = Row(contender, options_.shared, repetition, servers); !row.ok()) {
        return row;
      }
    }
    return {};
  }

  // Nobody always comes right after the same other one.
  static std::vector<Contender> Ordered(std::vector<Contender> contenders, int repetition) {
    if (!contenders.empty()) {
      const auto by = static_cast<std::size_t>(repetition - 1) % contenders.size();
      std::rotate(contenders.begin(), contenders.begin() + static_cast<std::ptrdiff_t>(by),
                  contenders.end());
    }
    if (repetition % 2 == 0) {
      std::reverse(contenders.begin(), contenders.end());
    }
    return contenders;
  }

  Status Row(const Contender& contender, int concurrency, int repetition, const Servers& servers) {
    const Running& running = *servers.at({contender.system, contender.transport()});
    Result<LoadResult> load = MeasureRow(options_, contender, concurrency, running);
    if (!load.ok()) {
      return load.error().WithContext(
          fmt::format("{} {} x {}", contender.system, contender.mode, concurrency));
    }
    if (options_.progress != nullptr) {
      fmt::print(options_.progress,
                 "{}/{}  {:<10} {:<14} {:>4}  {:9.0f} pairs/s  p50 {:8.3f} ms  p99 {:8.3f} ms{}\n",
                 repetition, options_.repetitions, contender.system, contender.mode, concurrency,
                 load->pairs_per_s, load->pair.p50_ms, load->pair.p99_ms,
                 IsDurable(contender.system) ? "" : "  no durability");
      std::fflush(options_.progress);
    }
    report_.rows.push_back(
        {contender.system, contender.mode, concurrency, repetition, std::move(*load)});
    return {};
  }

  const PeersBenchOptions& options_;
  PeerPrograms programs_;
  std::vector<Contender> separate_;
  std::vector<Contender> shared_;
  PeersReport report_;
};

}  // namespace

Result<PeersReport> RunPeersBench(const PeersBenchOptions& options) {
  if (Status valid = Validate(options); !valid.ok()) {
    return valid.error();
  }
  for (const int clients : options.concurrency) {
    const int connections = clients * (options.redlock.empty() ? 1 : kRedlockServers);
    if (Status fits = net::RequireDescriptors(static_cast<std::size_t>(connections)); !fits.ok()) {
      return fits.error();
    }
  }
  return PeersRun(options).Run();
}

}  // namespace holdfast::bench
