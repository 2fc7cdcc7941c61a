#include <algorithm>
#include <cstdint>
#include <cstdio>
#include <cstdlib>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "common/base/endpoints.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/process/local_server.h"
#include "common/process/program_path.h"
#include "programs/holdfast/bench_program.h"
#include "programs/holdfast/verbs.h"
#include "tools/bench/built_in_etcd_cluster.h"
#include "tools/bench/capacity_bench.h"
#include "tools/bench/fleet_bench.h"
#include "tools/bench/locks_bench.h"
#include "tools/bench/peers_bench.h"

namespace holdfast::cli {
namespace {

// The server that the benches start.
std::string HoldfastProgram() {
  const char* caller = std::getenv(kBenchCaller);  // NOLINT(concurrency-mt-unsafe): nobody sets it
  if (caller != nullptr) {
    return caller;
  }
  const std::string beside = PathBeside("holdfast");
  return bench::ProgramExists(beside) ? beside : "holdfast";
}

// What is too large for any option of the benches stays so.
int IntOr(const std::optional<std::uint64_t>& number, int fallback) {
  return number.has_value() ? static_cast<int>(std::min<std::uint64_t>(*number, INT32_MAX))
                            : fallback;
}

std::vector<int> IntsOf(const std::vector<std::uint64_t>& numbers) {
  std::vector<int> ints;
  ints.reserve(numbers.size());
  for (const std::uint64_t number : numbers) {
    ints.push_back(IntOr(number, 0));
  }
  return ints;
}

template <typename Report>
int Finish(const Invocation& invocation, const Result<Report>& report, const std::string& file) {
  if (!report.ok()) {
    PrintError(invocation.format, report.error());
    return ExitCodeOf(report.error());
  }
  const std::string json = ToJson(*report);
  PrintRaw(invocation.format == Format::kJson ? json : ToText(*report));
  if (file.empty()) {
    return kDone;
  }
  const Status written = WriteFile(file, json);
  if (!written.ok()) {
    PrintError(invocation.format, written.error());
    return ExitCodeOf(written.error());
  }
  return kDone;
}

struct LocksOptions {
  bench::LocksBenchOptions bench;
  std::optional<std::string> mode;
  std::optional<std::string> choice;
  std::optional<std::string> request_ids;
  std::optional<std::uint64_t> concurrency;
  std::optional<std::uint64_t> resources;
  std::optional<std::uint64_t> renewals;
  std::optional<std::uint64_t> holds;
  std::optional<std::uint64_t> seed;
  std::optional<std::uint64_t> server_pid;
  std::optional<double> rate;
  std::optional<Duration> warm_up;
  std::optional<Duration> duration;
  std::optional<Duration> ttl;
  std::optional<Duration> wait;
  std::string prefix;
  std::string json;
  bool quiet = false;
};

bench::LocksBenchOptions BenchOf(const Connection& connection, const LocksOptions& options) {
  bench::LocksBenchOptions bench;
  bench.endpoints = connection.endpoints;
  bench.name_space = connection.name_space;
  if (connection.tls || !connection.ca.empty() || !connection.cert.empty() ||
      !connection.key.empty()) {
    bench.tls = {.certificate = connection.cert, .key = connection.key, .ca = connection.ca};
  }
  if (options.mode.has_value()) {
    bench.mode = *options.mode == "unary"    ? bench::LoadMode::kUnary
                 : *options.mode == "http"   ? bench::LoadMode::kHttp
                 : *options.mode == "shared" ? bench::LoadMode::kShared
                                             : bench::LoadMode::kStream;
  }
  if (options.choice.has_value()) {
    bench.choice = *options.choice == "random"        ? bench::ResourceChoice::kRandom
                   : *options.choice == "round-robin" ? bench::ResourceChoice::kRoundRobin
                                                      : bench::ResourceChoice::kOwn;
  }
  if (options.request_ids.has_value()) {
    bench.request_ids = *options.request_ids == "none"         ? bench::RequestIds::kNone
                        : *options.request_ids == "remembered" ? bench::RequestIds::kRemembered
                                                               : bench::RequestIds::kWatermark;
  }
  bench.concurrency = IntOr(options.concurrency, bench.concurrency);
  bench.renewals = IntOr(options.renewals, bench.renewals);
  bench.holds = IntOr(options.holds, bench.holds);
  bench.server_pid = IntOr(options.server_pid, bench.server_pid);
  bench.resources = options.resources.value_or(bench.resources);
  bench.seed = options.seed.value_or(bench.seed);
  bench.rate = options.rate.value_or(bench.rate);
  bench.warm_up = options.warm_up.value_or(bench.warm_up);
  bench.duration = options.duration.value_or(bench.duration);
  bench.ttl = options.ttl.value_or(bench.ttl);
  bench.wait = options.wait.value_or(bench.wait);
  bench.prefix = options.prefix.empty() ? bench.prefix : options.prefix;
  bench.progress = options.quiet ? nullptr : stderr;
  return bench;
}

Result<std::string> ReadBenchToken(const Connection& connection, bool has_tls) {
  if (connection.token_file.empty()) {
    return std::string();
  }
  if (!has_tls && !connection.allow_cleartext_token) {
    HF_RETURN_IF_ERROR(CheckCleartextSecret(connection.endpoints, "endpoints"));
  }
  return ReadTokenFile(connection.token_file);
}

int RunLocks(const Invocation& invocation, const LocksOptions& options) {
  const Connection& connection = invocation.connection;
  bench::LocksBenchOptions bench = BenchOf(connection, options);
  const Result<std::string> token = ReadBenchToken(connection, bench.tls.has_value());
  if (!token.ok()) {
    PrintError(invocation.format, token.error());
    return ExitCodeOf(token.error());
  }
  bench.token = *token;
  return Finish(invocation, bench::RunLocksBench(bench), options.json);
}

void AddLocksBench(CommandLine& line) {
  auto options = std::make_shared<LocksOptions>();
  line.OnService(
          "bench locks", "",
          "Measure the throughput and latency of locks on a running server. Each client sends "
          "pairs of acquire and release. The report shows pairs per second and latency percentiles "
          "(p50, p95, p99, p99.9). The load is a closed loop unless --rate is given.")
      .Choice("--mode", options->mode, {"stream", "unary", "shared", "http"},
              "With stream, unary or http, each concurrent operation has its own connection. With "
              "shared, all of them use one gRPC stream. With unary, there is no TLS and no token. "
              "With http, it "
              "runs only a closed loop of uncontended pairs (stream)")
      .Number("--concurrency", options->concurrency, "Number of operations in flight (64)")
      .Time("--warm-up", options->warm_up, "Time under load before the measurement starts (2s)")
      .Time("--duration", options->duration, "Duration of the measurement (10s)")
      .Decimal("--rate", options->rate, "Run an open loop at this many pairs per second")
      .Number("--resources", options->resources,
              "Number of resources (one for each concurrent operation)")
      .Choice("--choice", options->choice, {"own", "round-robin", "random"},
              "How a client picks its next resource; own has no contention (own)")
      .Text("--prefix", options->prefix, "Resources are named PREFIX/NUMBER (bench)")
      .Time("--ttl", options->ttl, "TTL of each lease (30s)")
      .Time("--wait", options->wait, "How long each acquire may wait in the queue (0s)")
      .Number("--renewals", options->renewals,
              "Number of renewals of each lease before its release (0)")
      .Choice("--request-ids", options->request_ids, {"watermark", "remembered", "none"},
              "With watermark, request IDs are acknowledged as the client library does it. With "
              "remembered, the server keeps them for the namespace's request memory. With none, no "
              "IDs are sent (watermark)")
      .Number("--holds", options->holds,
              "Number of additional leases that are held and renewed during the run (0)")
      .Number("--seed", options->seed, "Random seed for --choice random (1)")
      .Number("--server-pid", options->server_pid,
              "Process ID of a local server whose CPU usage is also reported")
      .Path("--json", options->json, "Write the report to this file as JSON")
      .Flag("--quiet", options->quiet, "Do not print progress to standard error")
      .Example("holdfast bench locks --mode shared --duration 30s --json locks.json")
      .Exits({})
      .Run([options](const Invocation& invocation) { return RunLocks(invocation, *options); });
}

struct PeersOptions {
  bench::PeersBenchOptions bench;
  std::vector<std::uint64_t> concurrency;
  std::optional<std::uint64_t> shared;
  std::optional<std::uint64_t> repetitions;
  std::optional<Duration> warm_up;
  std::optional<Duration> duration;
  std::optional<Duration> zookeeper_warm_up;
  std::optional<std::uint64_t> running_etcd;
  std::optional<std::uint64_t> running_holdfast;
  std::optional<std::uint64_t> running_resp;
  std::optional<std::uint64_t> running_https;
  std::vector<std::uint64_t> running_etcd_pids;
  std::vector<std::uint64_t> running_holdfast_pids;
  std::vector<std::string> modes;
  std::string json;
  bool no_unary = false;
  bool no_lease_per_lock = false;
  bool quiet = false;
};

int RunPeers(const Invocation& invocation, const PeersOptions& options) {
  bench::PeersBenchOptions bench = options.bench;
  if (!options.concurrency.empty()) {
    bench.concurrency = IntsOf(options.concurrency);
  }
  if (!options.modes.empty()) {
    bench.modes = options.modes;
  }
  if (options.no_unary) {
    std::erase(bench.modes, "unary");
  }
  bench.running_etcd_pids = IntsOf(options.running_etcd_pids);
  bench.running_holdfast_pids = IntsOf(options.running_holdfast_pids);
  bench.running_https = IntOr(options.running_https, 0);
  bench.running_etcd = IntOr(options.running_etcd, 0);
  bench.running_holdfast = IntOr(options.running_holdfast, 0);
  bench.running_resp = IntOr(options.running_resp, 0);
  if ((bench.running_holdfast == 0) != (bench.running_resp == 0)) {
    const Error error =
        InvalidArgument("running-resp", "together with --running-holdfast",
                        "--running-holdfast and --running-resp must be given together");
    PrintError(invocation.format, error);
    return ExitCodeOf(error);
  }
  bench.shared = IntOr(options.shared, bench.shared);
  bench.repetitions = IntOr(options.repetitions, bench.repetitions);
  bench.warm_up = options.warm_up.value_or(bench.warm_up);
  bench.duration = options.duration.value_or(bench.duration);
  bench.zookeeper_warm_up = options.zookeeper_warm_up.value_or(bench.zookeeper_warm_up);
  bench.lease_per_lock = !options.no_lease_per_lock;
  bench.holdfast = HoldfastProgram();
  bench.progress = options.quiet ? nullptr : stderr;
  return Finish(invocation, bench::RunPeersBench(bench), options.json);
}

void AddPeersBench(CommandLine& line) {
  auto options = std::make_shared<PeersOptions>();
  line.Local("bench peers", "",
             "Compare Holdfast with Redis, etcd and PostgreSQL on this machine. Holdfast, Redis 7 "
             "(appendfsync always) and single-node etcd (v3lock) respond only after an fsync. "
             "PostgreSQL's advisory locks are not durable. ZooKeeper and Redlock are optional. "
             "Each server is started fresh on loopback. A system that is not installed is skipped, "
             "unless its option is given. Only the ratios carry over to other machines.")
      .Numbers("--concurrency", options->concurrency,
               "Numbers of connections to measure, each with one operation in flight (1,16,64,256)")
      .Number("--shared", options->shared,
              "Also measure one connection with this many operations in flight; 0 skips it (64)")
      .Names("--modes", options->modes,
             "Holdfast's rows with separate connections; https also adds Redis with TLS "
             "(resp,http,https,stream,unary)")
      .Flag("--no-unary", options->no_unary, "Skip Holdfast's unary calls")
      .Flag("--no-lease-per-lock", options->no_lease_per_lock,
            "Skip the etcd variant that grants and revokes a lease for each lock")
      .Number("--repetitions", options->repetitions,
              "How many times to repeat all measurements (3)")
      .Time("--warm-up", options->warm_up, "Time under load before each measurement (1s)")
      .Time("--duration", options->duration, "Duration of each measurement (3s)")
      .Path("--redis", options->bench.redis, "Redis executable; '' skips Redis (redis-server)")
      .Path("--etcd", options->bench.etcd, "etcd executable; '' skips etcd (etcd)")
      .Path("--postgres", options->bench.postgres,
            "Directory of the PostgreSQL executables; '' skips PostgreSQL "
            "(/usr/lib/postgresql/15/bin)")
      .Path("--zookeeper", options->bench.zookeeper,
            "ZooKeeper's jar, such as Debian's /usr/share/java/zookeeper.jar, to measure its lock "
            "recipe on three servers ('')")
      .Time("--zookeeper-warm-up", options->zookeeper_warm_up,
            "Time under load before ZooKeeper's first measurement (15s)")
      .Path("--redlock", options->bench.redlock,
            "Redis executable, such as redis-server, to measure Redlock on five servers with "
            "appendfsync always ('')")
      .Number("--running-etcd", options->running_etcd,
              "Use the etcd that already runs on this loopback port, such as a member of a cluster")
      .Number(
          "--running-holdfast", options->running_holdfast,
          "Use the Holdfast server that already runs at this main port, such as a cluster's leader")
      .Number("--running-resp", options->running_resp,
              "RESP port of the server given by --running-holdfast")
      .Number("--running-https", options->running_https,
              "With --running-holdfast, the main port of a second server that requires TLS")
      .Path("--running-ca", options->bench.running_ca,
            "CA of the certificate of the server given by --running-https")
      .Numbers("--running-etcd-pids", options->running_etcd_pids,
               "Processes whose CPU time is reported for --running-etcd")
      .Numbers("--running-holdfast-pids", options->running_holdfast_pids,
               "Processes whose CPU time is reported for --running-holdfast and --running-https")
      .Path("--work-dir", options->bench.work_dir,
            "Directory for the servers' data, which must be on a disk (.)")
      .Path("--json", options->json, "Write the report to this file as JSON")
      .Flag("--quiet", options->quiet, "Do not print progress to standard error")
      .Example("holdfast bench peers --repetitions 5 --json peers.json")
      .Exits({})
      .Run([options](const Invocation& invocation) { return RunPeers(invocation, *options); });
}

struct CapacityOptions {
  bench::CapacityOptions bench;
  std::optional<double> rate;
  std::optional<std::uint64_t> resources;
  std::optional<std::uint64_t> holds;
  std::optional<Duration> warm_up;
  std::optional<Duration> duration;
  std::string json;
  std::string plot;
  std::optional<std::string> protocol;
  bool no_fault = false;
  bool quiet = false;
  std::string server;
  bench::FleetOptions fleet;
  std::optional<std::uint64_t> holders;
  std::optional<std::uint64_t> extra_clients;
  std::optional<std::uint64_t> times;
  std::optional<Duration> ttl;
  std::vector<std::string> trials;
};

// Returns whether an option was given that only a fleet has.
bool HasFleetOptions(const CapacityOptions& options) {
  return options.holders || options.extra_clients || options.times || options.ttl ||
         !options.trials.empty() || !options.fleet.generator.empty() || options.fleet.balancer ||
         options.fleet.etcd_peer;
}

int RunFleet(const Invocation& invocation, const CapacityOptions& options,
             const bench::CapacityOptions& servers) {
  bench::FleetOptions fleet = options.fleet;
  fleet.holdfast = servers.holdfast;
  fleet.etcd = servers.etcd;
  fleet.work_dir = servers.work_dir;
  fleet.holders = IntOr(options.holders, 0);
  fleet.extra_clients = IntOr(options.extra_clients, fleet.extra_clients);
  fleet.times = IntOr(options.times, fleet.times);
  fleet.ramp_rate = options.rate.value_or(fleet.ramp_rate);
  fleet.ttl = options.ttl.value_or(fleet.ttl);
  fleet.overload_duration = options.duration.value_or(fleet.overload_duration);
  if (!options.trials.empty() || options.no_fault) {
    fleet.trials = options.trials;
  }
  fleet.progress = options.quiet ? nullptr : stderr;
  const Result<bench::FleetReport> report = bench::RunFleetBench(fleet);
  const int code = Finish(invocation, report, options.json);
  return code == kDone && !report->passed() ? static_cast<int>(kFailed) : code;
}

int RunCapacity(const Invocation& invocation, const CapacityOptions& options) {
  bench::CapacityOptions bench = options.bench;
  bench.holdfast = options.server.empty() ? HoldfastProgram() : options.server;
  const bool is_fleet = HasFleetOptions(options);
  if ((bench.built_in_etcd || is_fleet) && bench.etcd == bench::CapacityOptions().etcd) {
    bench.etcd = bench::DefaultBuiltInEtcd();
  }
  if (is_fleet) {
    return RunFleet(invocation, options, bench);
  }
  bench.rate = options.rate.value_or(bench.rate);
  bench.resources = options.resources.value_or(bench.resources);
  bench.holds = IntOr(options.holds, bench.holds);
  bench.warm_up = options.warm_up.value_or(bench.warm_up);
  bench.duration = options.duration.value_or(bench.duration);
  bench.http = options.protocol == "http";
  bench.fault = !options.no_fault;
  bench.progress = options.quiet ? nullptr : stderr;
  const Result<bench::CapacityReport> report = bench::RunCapacityBench(bench);
  int code = Finish(invocation, report, options.json);
  if (code == kDone && !options.plot.empty()) {
    if (const Status written = WriteFile(options.plot, ToPlot(*report)); !written.ok()) {
      PrintError(invocation.format, written.error());
      code = ExitCodeOf(written.error());
    }
  }
  return code == kDone && !Shortcomings(*report).empty() ? static_cast<int>(kFailed) : code;
}

void AddCapacityBench(CommandLine& line) {
  auto options = std::make_shared<CapacityOptions>();
  line.Local("bench capacity", "",
             "Test that a replicated cluster sustains a given load. The test starts three etcd "
             "members and three nodes on this machine, fills the memory of request IDs, and "
             "applies an open-loop load while etcd's leader is killed and restarted. It fails if "
             "the p99 latency of an uncontended acquire exceeds 200 ms, if anything is lost, or if "
             "no operation completes for more than 5 s.")
      .Decimal("--rate", options->rate,
               "Acquires per second, and as many renewals and releases; a fifth of the acquires is "
               "contended (2000)")
      .Time("--duration", options->duration, "Duration of the measurement (5m)")
      .Number("--resources", options->resources, "Number of resources (100000)")
      .Number("--holds", options->holds,
              "Number of leases that are held during the run and renewed at --rate; each lasts 10s "
              "to 10m (20000)")
      .Time("--warm-up", options->warm_up, "Time under load before the measurement starts (25s)")
      .Flag("--built-in-etcd", options->bench.built_in_etcd,
            "Test a cluster from `holdfast cluster init`, whose machines run their own etcd with "
            "mutual TLS; the clients use neither TLS nor tokens")
      .Path("--etcd", options->bench.etcd,
            "etcd executable; --built-in-etcd prefers the one that came with Holdfast (etcd)")
      .Path("--work-dir", options->bench.work_dir,
            "Directory for the servers' data, which must be on a disk (.)")
      .Flag("--until-it-breaks", options->bench.until_it_breaks,
            "Afterwards, raise the rate by 50 % every 20s until the cluster cannot sustain it, and "
            "report the bottleneck")
      .Flag("--shared", options->bench.shared,
            "Use one connection for all clients, so that their operations share frames")
      .Choice("--protocol", options->protocol, {"grpc", "http"},
              "Send the load over gRPC streams, or over HTTP/1.1 as the client libraries do (grpc)")
      .Flag("--unbounded", options->bench.unbounded,
            "Send every request when it is due, however many are outstanding; needs gRPC")
      .Flag("--cold-cache", options->bench.cold_cache,
            "Drop etcd's database files from the page cache every 3s, as a memory limit would")
      .Flag("--no-fault", options->no_fault, "Do not kill etcd's leader")
      .Path("--server", options->server, "The holdfast executable to test (this one)")
      .Number(
          "--fleet", options->holders,
          "Instead of that load, run this many clients that each hold a lock over their own "
          "TLS connection to a cluster from `holdfast cluster init`. --rate is then the clients "
          "that start each second (400), and --duration that of an overload (1m)")
      .Names("--trials", options->trials,
             "What the fleet goes through: kill, freeze, restart, redeploy, queue, overload (kill)")
      .Number("--times", options->times, "How many times in a row each trial runs (1)")
      .Number("--extra-clients", options->extra_clients,
              "Number of sessions in the trial redeploy, and of waiters in the trial queue (5000)")
      .Time("--ttl", options->ttl, "TTL of the fleet's locks and sessions (30s)")
      .Flag("--balancer", options->fleet.balancer, "Connect the fleet through HAProxy in TCP mode")
      .Path("--generator", options->fleet.generator,
            "Program that runs the fleet's holders and waiters, such as one with a real client "
            "library")
      .Flag("--etcd-peer", options->fleet.etcd_peer,
            "Make --generator hold its locks in the cluster's etcd, for comparison")
      .Path("--json", options->json, "Write the report to this file as JSON")
      .Path("--plot", options->plot, "Write latency over time to this file as SVG")
      .Flag("--quiet", options->quiet, "Do not print progress to standard error")
      .Example("holdfast bench capacity --json capacity.json --plot capacity.svg")
      .Example("holdfast bench capacity --fleet 8000 --trials kill,freeze,restart --times 3")
      .Exits({kFailed})
      .Run([options](const Invocation& invocation) { return RunCapacity(invocation, *options); });
}

}  // namespace

void AddBenchVerbs(CommandLine& line) {
  AddLocksBench(line);
  AddPeersBench(line);
  AddCapacityBench(line);
}

}  // namespace holdfast::cli
