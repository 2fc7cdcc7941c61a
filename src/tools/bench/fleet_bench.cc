#include "tools/bench/fleet_bench.h"

#include <algorithm>
#include <cmath>
#include <csignal>
#include <map>
#include <thread>

#include <fmt/core.h>
#include <nlohmann/json.hpp>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/process/program_path.h"
#include "tools/bench/dialer.h"
#include "tools/bench/fleet_cluster.h"
#include "tools/bench/fleet_generator.h"
#include "tools/bench/locks_bench.h"

namespace holdfast::bench {
namespace {

// The targets, which docs/reference/benchmarks.md lists.
constexpr double kConnectionsPerDisplacedMax = 1.5;
constexpr double kProbeP99MaxMs = 200;
constexpr double kRedeploySeconds = 20;
constexpr double kDetachGraceSeconds = 10;
constexpr double kOverloadFactor = 3;
constexpr double kOverloadedThroughputMin = 0.8;

// With fewer connections, a few stray ones dominate the ratios.
constexpr int kConnectionsForRatios = 1000;
// Holders have returned and closed their other connections by then, even after one failed attempt.
constexpr double kSpreadSecondsMax = 180;
constexpr Duration kProbeWindow = Seconds(5);

using GroupReport = ClientGroup::Report;

double SecondsSince(LoadTime start) {
  return std::chrono::duration<double>(LoadClock::now() - start).count();
}

// Polls the group until `is_done` accepts its report. The clients' own timeouts bound the wait.
Result<GroupReport> AwaitGroup(const ClientGroup& group, bool (*is_done)(GroupReport&)) {
  for (;; std::this_thread::sleep_for(Millis(100))) {
    Result<GroupReport> report = group.Read();
    if (!report.ok() || is_done(*report)) {
      return report;
    }
  }
}

bool AllHaveStarted(GroupReport& report) {
  return report["held"] >= report["running"];
}

bool AllHaveEnded(GroupReport& report) {
  return report["running"] == 0;
}

std::string TrialToText(const FleetTrial& trial) {
  std::string text =
      fmt::format("{}: {}\n", trial.name, trial.shortcomings.empty() ? "passed" : "FAILED");
  for (const auto& [name, value] : trial.figures) {
    text += fmt::format("  {:<30}{}\n", name, value);
  }
  for (const std::string& shortcoming : trial.shortcomings) {
    text += fmt::format("  missed: {}\n", shortcoming);
  }
  return text;
}

class FleetRun {
 public:
  using Trial = Status (FleetRun::*)();

  explicit FleetRun(const FleetOptions& options) : options_(options) {}

  // Returns null for a name that cannot be chosen.
  static Trial FindTrial(const std::string& name) {
    const std::map<std::string, Trial> trials = {
        {"kill", &FleetRun::Kill},       {"freeze", &FleetRun::Freeze},
        {"restart", &FleetRun::Restart}, {"redeploy", &FleetRun::Redeploy},
        {"queue", &FleetRun::Queue},     {"overload", &FleetRun::Overload}};
    return trials.contains(name) ? trials.at(name) : nullptr;
  }

  Result<FleetReport> Run() {
    HF_RETURN_IF_ERROR(cluster_.Start(options_));
    bool goes_on = RunTrial("ramp", &FleetRun::Ramp) && RunTrial("steady", &FleetRun::Steady);
    for (const std::string& name : options_.trials) {
      for (int i = 0; goes_on && i < options_.times; ++i) {
        goes_on = RunTrial(name, FindTrial(name));
      }
    }
    return FleetReport{options_, trials_};
  }

 private:
  // Returns false if the trial could not be completed.
  bool RunTrial(const std::string& name, Trial trial) {
    trials_.push_back({name});
    Status status = (this->*trial)();
    if (status.ok()) {
      status = CountLosses();
    }
    if (!status.ok()) {
      Require(false, "the trial was not completed: " + status.error().message);
    }
    if (options_.progress != nullptr) {
      fmt::print(options_.progress, "{}", TrialToText(trials_.back()));
    }
    return status.ok();
  }

  void Record(const std::string& name, double value) {
    trials_.back().figures.emplace_back(name, std::round(value * 100) / 100);
  }

  void Require(bool is_met, const std::string& shortcoming) {
    if (!is_met) {
      trials_.back().shortcomings.push_back(shortcoming);
    }
  }

  // Each loss belongs to some trial, even if it happens while a machine returns.
  Status CountLosses() {
    HF_ASSIGN_OR_RETURN(GroupReport report, holders_.Read());
    const double lost = report["lost"] - std::exchange(lost_before_, report["lost"]);
    Record("holders", report["held"]);
    Record("locks_lost", lost);
    Record("least_lease_left_s", std::max(report["least_left_ms"], 0.0) / 1000);
    Require(lost == 0, "holders lost their locks");
    return holders_.Send("reset");
  }

  Status StartGroup(ClientGroup& group, const std::string& role, int count, double rate) {
    BuiltInEtcdCluster& servers = cluster_.servers();
    std::vector<std::string> command = {cli::ProgramPath(), kGeneratorArgument};
    if ((role == "hold" || role == "wait") && !options_.generator.empty()) {
      command = {options_.generator};
    }
    command.insert(command.end(), {options_.etcd_peer ? "etcd" : "holdfast", cluster_.endpoints(),
                                   kFleetTenant, std::to_string(ToMillis(options_.ttl))});
    if (const tls::TlsFiles files = servers.EtcdClientFiles(); options_.etcd_peer) {
      command.insert(command.end(), {files.ca, files.certificate, files.key});
    } else {
      command.insert(command.end(), {servers.AdminFile("ca.pem"), servers.TokenFile(kFleetTenant)});
    }
    HF_RETURN_IF_ERROR(group.Start(command, role, count, rate));
    for (const pid_t pid : group.pids()) {
      cpu_["generator"][pid] = {};
    }
    return {};
  }

  // Returns the CPU seconds of each kind of process. One that has ended keeps its last sample.
  std::map<std::string, double> SampleCpuSeconds() {
    cpu_["generator"].try_emplace(getpid());
    if (options_.balancer) {
      cpu_["balancer"].try_emplace(cluster_.BalancerPid());
    }
    for (int machine = 0; machine < FleetCluster::kSize; ++machine) {
      cpu_["nodes"].try_emplace(cluster_.servers().NodePid(machine));
      cpu_["etcd"].try_emplace(cluster_.servers().FindEtcd(machine));
    }
    std::map<std::string, double> seconds;
    for (auto& [kind, processes] : cpu_) {
      for (auto& [pid, used] : processes) {
        used = std::max(used, SampleProcess(pid).value_or(ProcessUsage()).cpu);
        seconds[kind] += std::chrono::duration<double>(used).count();
      }
    }
    return seconds;
  }

  Result<double> CountOpenedConnections() const {
    HF_ASSIGN_OR_RETURN(GroupReport report, holders_.Read());
    return report.contains("connections") ? report["connections"] : CountAcceptedConnections();
  }

  Status BeginMeasurement() {
    cpu_at_start_ = SampleCpuSeconds();
    HF_ASSIGN_OR_RETURN(opened_at_start_, CountOpenedConnections());
    start_ = LoadClock::now();
    return {};
  }

  // Returns the number of the holders' new connections.
  Result<double> EndMeasurement() {
    const double seconds = SecondsSince(start_);
    HF_ASSIGN_OR_RETURN(const double opened, CountOpenedConnections());
    Record("seconds", seconds);
    Record("new_connections", opened - opened_at_start_);
    for (const auto& [kind, used] : SampleCpuSeconds()) {
      Record(kind + "_cpu_percent", 100 * (used - cpu_at_start_[kind]) / seconds);
    }
    return opened - opened_at_start_;
  }

  // Waits until every holder has lost its lock, or has succeeded with a renewal sent from now on.
  Status AwaitRenewals() {
    HF_RETURN_IF_ERROR(holders_.Send("mark"));
    HF_RETURN_IF_ERROR(AwaitGroup(holders_, [](GroupReport& now) { return now["stale"] == 0; }));
    return {};
  }

  double ResidentKilobytes(int machine) const {
    const pid_t pid = options_.etcd_peer ? cluster_.servers().FindEtcd(machine)
                                         : cluster_.servers().NodePid(machine);
    return static_cast<double>(SampleProcess(pid).value_or(ProcessUsage()).resident_bytes) / 1000;
  }

  Status Ramp() {
    for (int machine = 0; machine < FleetCluster::kSize; ++machine) {
      kilobytes_at_start_.push_back(ResidentKilobytes(machine));
    }
    HF_RETURN_IF_ERROR(BeginMeasurement());
    HF_RETURN_IF_ERROR(StartGroup(holders_, "hold", options_.holders, options_.ramp_rate));
    HF_ASSIGN_OR_RETURN(GroupReport report, AwaitGroup(holders_, AllHaveStarted));
    if (report.contains("connections")) {
      opened_at_start_ = 0;  // Before there was a generator, it was the host's count.
    }
    HF_RETURN_IF_ERROR(EndMeasurement());
    Record("failed_clients", report["failed"]);
    Require(report["failed"] == 0, "some clients did not get their lock");
    return report["held"] > 0 ? Status() : UnavailableError("no client holds a lock");
  }

  Status Steady() {
    HF_RETURN_IF_ERROR(BeginMeasurement());
    HF_RETURN_IF_ERROR(AwaitRenewals());
    HF_RETURN_IF_ERROR(EndMeasurement());
    HF_ASSIGN_OR_RETURN(const int leader, cluster_.AwaitLeader());
    Record("leader", leader);
    const auto connections = cluster_.CountConnections();
    for (std::size_t i = 0; i < connections.size(); ++i) {
      const double kilobytes = ResidentKilobytes(static_cast<int>(i));
      const double each = (kilobytes - kilobytes_at_start_[i]) / std::max(connections[i], 1);
      Record(fmt::format("n{}_connections", i), connections[i]);
      Record(fmt::format("n{}_resident_mb", i), kilobytes / 1000);
      Record(fmt::format("n{}_kb_per_connection", i), each);
    }
    return {};
  }

  // Waits until the holders have returned after the previous trial, so that each has one connection
  // and no machine has much more than its share. Other clients stay where they are.
  Status AwaitSpread() {
    HF_ASSIGN_OR_RETURN(GroupReport report, holders_.Read());
    const auto is_spread = [&] {
      const auto counts = cluster_.CountConnections();
      return *std::max_element(counts.begin(), counts.end()) <=
             1.08 * report["held"] / FleetCluster::kSize;
    };
    const bool returns = !options_.balancer && !options_.etcd_peer;
    const LoadTime start = LoadClock::now();
    while (returns && is_displaced_ && report["held"] >= kConnectionsForRatios && !is_spread() &&
           SecondsSince(start) < kSpreadSecondsMax) {
      std::this_thread::sleep_for(Seconds(2));
    }
    Record("spread_again_after_s", SecondsSince(start));
    is_displaced_ = true;
    return {};
  }

  // Returns the machine with the most connections, which now leads.
  Result<int> ChooseVictim() {
    const auto connections = cluster_.CountConnections();
    const auto* most = std::max_element(connections.begin(), connections.end());
    const int victim = static_cast<int>(most - connections.begin());
    HF_RETURN_IF_ERROR(cluster_.MoveLeadership(victim));
    displaced_ = cluster_.CountConnections()[static_cast<std::size_t>(victim)];
    Record("displaced", displaced_);
    return victim;
  }

  Status Kill() { return FailMachine(SIGKILL); }
  Status Freeze() { return FailMachine(SIGSTOP); }

  Status FailMachine(int signal) {
    HF_RETURN_IF_ERROR(AwaitSpread());
    HF_ASSIGN_OR_RETURN(const int victim, ChooseVictim());
    HF_RETURN_IF_ERROR(BeginMeasurement());
    cluster_.servers().SignalMachine(victim, signal);
    HF_RETURN_IF_ERROR(AwaitRenewals());
    HF_ASSIGN_OR_RETURN(const double opened, EndMeasurement());
    const double each = opened / std::max(displaced_, 1);
    Record("connections_per_displaced", each);
    Require(displaced_ < kConnectionsForRatios || options_.balancer ||
                each <= kConnectionsPerDisplacedMax,
            fmt::format("a displaced client opened more than {} connections",
                        kConnectionsPerDisplacedMax));
    if (signal == SIGKILL) {
      return cluster_.servers().RestartMachine(victim);
    }
    cluster_.servers().SignalMachine(victim, SIGCONT);
    return cluster_.servers().AwaitHealthy();
  }

  Status Restart() {
    HF_RETURN_IF_ERROR(AwaitSpread());
    HF_ASSIGN_OR_RETURN(const int leader, cluster_.AwaitLeader());
    HF_RETURN_IF_ERROR(BeginMeasurement());
    // As the manual advises, the leader is last, and each machine's clients get time to move.
    for (int i = 1; i <= FleetCluster::kSize; ++i) {
      SampleCpuSeconds();
      HF_RETURN_IF_ERROR(cluster_.servers().RestartMachine((leader + i) % FleetCluster::kSize));
      HF_RETURN_IF_ERROR(AwaitRenewals());
    }
    HF_RETURN_IF_ERROR(EndMeasurement());
    return {};
  }

  // Records the latencies since the group's last reset, and returns its report.
  Result<GroupReport> RecordLatencies(const std::string& prefix, const ClientGroup& group) {
    HF_ASSIGN_OR_RETURN(GroupReport report, group.Read());
    for (const char* name : {"p50_ms", "p99_ms", "max_ms", "failed"}) {
      Record(prefix + "_" + name, report[name]);
    }
    HF_RETURN_IF_ERROR(group.Send("reset"));
    return report;
  }

  // Returns once the probe has made its first call, which pays for a handshake.
  Status StartProbe(ClientGroup& probe) {
    HF_RETURN_IF_ERROR(StartGroup(probe, "probe", 1, 1));
    HF_RETURN_IF_ERROR(
        AwaitGroup(probe, [](GroupReport& now) { return now["max_ms"] + now["failed"] > 0; }));
    return probe.Send("reset");
  }

  Status EndGroup(const ClientGroup& group) const {
    HF_RETURN_IF_ERROR(group.Close(options_.ramp_rate));
    HF_RETURN_IF_ERROR(AwaitGroup(group, AllHaveEnded));
    return {};
  }

  Status Redeploy() {
    ClientGroup old_clients;
    ClientGroup new_clients;
    ClientGroup probe;
    HF_RETURN_IF_ERROR(
        StartGroup(old_clients, "session", options_.extra_clients, options_.ramp_rate));
    HF_RETURN_IF_ERROR(AwaitGroup(old_clients, AllHaveStarted));
    HF_RETURN_IF_ERROR(StartProbe(probe));
    HF_RETURN_IF_ERROR(BeginMeasurement());
    // The last clients have a second to finish.
    const double rate = std::max(options_.extra_clients / (kRedeploySeconds - 1), 50.0);
    HF_RETURN_IF_ERROR(old_clients.Close(rate));
    HF_RETURN_IF_ERROR(StartGroup(new_clients, "session", options_.extra_clients, rate));
    HF_RETURN_IF_ERROR(AwaitGroup(new_clients, AllHaveStarted));
    HF_ASSIGN_OR_RETURN(GroupReport ended, AwaitGroup(old_clients, AllHaveEnded));
    Require(SecondsSince(start_) <= kRedeploySeconds, "the redeployment took too long");
    HF_RETURN_IF_ERROR(EndMeasurement());
    HF_ASSIGN_OR_RETURN(GroupReport probed, RecordLatencies("probe", probe));
    HF_ASSIGN_OR_RETURN(GroupReport started, RecordLatencies("new_client", new_clients));
    Require(IsProbeFast(probed), "the probe's acquires were slow, or failed");
    Require(ended["failed"] + ended["lost"] + started["failed"] + started["lost"] == 0,
            "some sessions did not get or keep their lock");
    return EndGroup(new_clients);
  }

  static bool IsProbeFast(GroupReport& report) {
    return report["failed"] == 0 && report["p99_ms"] > 0 && report["p99_ms"] <= kProbeP99MaxMs;
  }

  // Returns the owners of all waiters once they are attached, or of the first ones after 30 s.
  std::vector<std::string> AwaitWaiters(int leader) const {
    std::vector<std::string> owners;
    for (const LoadTime start = LoadClock::now(); SecondsSince(start) < 3 * kDetachGraceSeconds;) {
      const Result<std::vector<std::string>> listed = cluster_.ListAttachedWaiters(leader);
      owners = listed.ok() ? *listed : owners;
      if (std::ssize(owners) == options_.extra_clients) {
        break;
      }
      std::this_thread::sleep_for(Millis(200));
    }
    return owners;
  }

  Status Queue() {
    HF_RETURN_IF_ERROR(AwaitSpread());
    // The first client gets the lock, and the others wait.
    ClientGroup waiters;
    HF_RETURN_IF_ERROR(StartGroup(waiters, "wait", options_.extra_clients + 1, options_.ramp_rate));
    std::this_thread::sleep_for(
        std::chrono::duration<double>(options_.extra_clients / options_.ramp_rate));
    HF_ASSIGN_OR_RETURN(const int victim, ChooseVictim());
    const std::vector<std::string> before = AwaitWaiters(victim);
    Require(std::ssize(before) == options_.extra_clients, "the queue did not fill");
    HF_RETURN_IF_ERROR(BeginMeasurement());
    cluster_.servers().SignalMachine(victim, SIGKILL);
    HF_ASSIGN_OR_RETURN(const int leader, cluster_.AwaitLeader(victim));
    const double leader_seconds = SecondsSince(start_);
    const std::vector<std::string> after = AwaitWaiters(leader);
    const double attached_seconds = SecondsSince(start_) - leader_seconds;
    Record("new_leader_s", leader_seconds);
    Record("attached_after_leader_s", attached_seconds);
    Record("waiters", static_cast<double>(after.size()));
    Record("order_kept", after == before ? 1 : 0);
    Require(attached_seconds <= kDetachGraceSeconds,
            "some waiters were not back within detach_grace");
    Require(after == before, "the queue has changed");
    HF_RETURN_IF_ERROR(AwaitRenewals());
    HF_RETURN_IF_ERROR(EndMeasurement());
    HF_RETURN_IF_ERROR(cluster_.servers().RestartMachine(victim));
    return EndGroup(waiters);
  }

  // Returns the options of a closed loop in which the busy tenant reaches its best throughput.
  Result<LocksBenchOptions> MakeBusyLoad() const {
    LocksBenchOptions load;
    HF_ASSIGN_OR_RETURN(const int leader, cluster_.AwaitLeader());
    HF_ASSIGN_OR_RETURN(load.token, ReadTokenFile(cluster_.servers().TokenFile(kBusyTenant)));
    load.endpoints = {cluster_.servers().NodeEndpoint(leader)};
    load.tls = TrustOnly(cluster_.servers().AdminFile("ca.pem"));
    load.name_space = kBusyTenant;
    load.prefix = std::to_string(trials_.size());
    load.mode = LoadMode::kShared;
    load.duration = std::min(options_.overload_duration, Seconds(8));
    return load;
  }

  Status Overload() {
    HF_ASSIGN_OR_RETURN(LocksBenchOptions load, MakeBusyLoad());
    ClientGroup probe;
    HF_RETURN_IF_ERROR(StartProbe(probe));
    std::this_thread::sleep_for(kProbeWindow);
    HF_ASSIGN_OR_RETURN(GroupReport before, RecordLatencies("probe_before", probe));
    double best = 1;
    for (const int outstanding : {256, 2048}) {
      load.concurrency = outstanding;
      HF_ASSIGN_OR_RETURN(const BenchReport closed, RunLocksBench(load));
      best = std::max(best, closed.load.pairs_per_s);
    }
    // Several streams keep the flow control of one from holding the load back.
    load.mode = LoadMode::kStream;
    load.concurrency = 8;
    load.rate = kOverloadFactor * best;
    load.unbounded = load.independent_pairs = true;
    load.warm_up = {};
    load.duration = options_.overload_duration;
    HF_RETURN_IF_ERROR(probe.Send("reset"));
    HF_RETURN_IF_ERROR(BeginMeasurement());
    HF_ASSIGN_OR_RETURN(const BenchReport open, RunLocksBench(load));
    HF_RETURN_IF_ERROR(EndMeasurement());
    Record("best_pairs_per_s", best);
    Record("pairs_per_s", open.load.pairs_per_s);
    Record("share_of_best", open.load.pairs_per_s / best);
    Record("grants_per_s", static_cast<double>(open.load.acquire.count) / open.load.seconds);
    for (const auto& counts : {open.load.refusals, open.load.errors}) {
      for (const auto& [kind, count] : counts) {
        Record(kind + "_per_s", static_cast<double>(count) / open.load.seconds);
      }
    }
    Record("unanswered", static_cast<double>(open.unanswered + open.backlog));
    Require(open.load.pairs_per_s >= kOverloadedThroughputMin * best, "the throughput collapsed");
    HF_ASSIGN_OR_RETURN(GroupReport during, RecordLatencies("probe_during", probe));
    std::this_thread::sleep_for(kProbeWindow);
    HF_RETURN_IF_ERROR(probe.Send("reset"));
    std::this_thread::sleep_for(kProbeWindow);
    HF_ASSIGN_OR_RETURN(GroupReport after, RecordLatencies("probe_after", probe));
    after["failed"] -= during["failed"];
    Require(IsProbeFast(after) && after["p50_ms"] <= 2 * before["p50_ms"],
            "the latency did not return to normal");
    // A holder that the overload has harmed may notice it only at its next renewal.
    return AwaitRenewals();
  }

  const FleetOptions& options_;
  FleetCluster cluster_;
  ClientGroup holders_;
  std::vector<FleetTrial> trials_;
  std::vector<double> kilobytes_at_start_;
  std::map<std::string, std::map<pid_t, Duration>> cpu_;
  double lost_before_ = 0;
  bool is_displaced_ = false;  // An earlier trial has stopped a machine.
  // These describe the current measurement.
  LoadTime start_;
  std::map<std::string, double> cpu_at_start_;
  double opened_at_start_ = 0;
  int displaced_ = 0;
};

Status ValidateFleet(const FleetOptions& options) {
  for (const auto& [name, count] :
       {std::pair("fleet", options.holders), std::pair("extra-clients", options.extra_clients),
        std::pair("times", options.times)}) {
    if (count < 1 || count > kFleetGroupMax) {
      return InvalidArgument(name, fmt::format("1..{}", kFleetGroupMax),
                             "the number is out of range");
    }
  }
  if (!(options.ramp_rate >= 1)) {
    return InvalidArgument("rate", "at least 1", "the rate is out of range");
  }
  if (options.etcd_peer && (options.generator.empty() || options.balancer)) {
    return InvalidArgument("etcd-peer", "with --generator, and without --balancer",
                           "only an external generator can connect to etcd, and only directly");
  }
  for (const std::string& name : options.trials) {
    if (FleetRun::FindTrial(name) == nullptr) {
      return InvalidArgument("trials", "kill, freeze, restart, redeploy, queue or overload",
                             "there is no trial " + name);
    }
    if (options.etcd_peer && name != "kill" && name != "freeze" && name != "restart") {
      return InvalidArgument("trials", "kill, freeze or restart", "etcd has no trial " + name);
    }
  }
  return CheckOnDisk(options.work_dir);
}

}  // namespace

bool FleetReport::passed() const {
  return std::all_of(trials.begin(), trials.end(),
                     [](const FleetTrial& trial) { return trial.shortcomings.empty(); });
}

Result<FleetReport> RunFleetBench(const FleetOptions& options) {
  HF_RETURN_IF_ERROR(ValidateFleet(options));
  return FleetRun(options).Run();
}

std::string ToJson(const FleetReport& report) {
  const FleetOptions& options = report.options;
  nlohmann::ordered_json all = {
      {"fleet", options.holders},        {"extra_clients", options.extra_clients},
      {"ttl_ms", ToMillis(options.ttl)}, {"balancer", options.balancer},
      {"etcd_peer", options.etcd_peer},  {"passed", report.passed()}};
  for (const FleetTrial& trial : report.trials) {
    nlohmann::ordered_json entry = {{"name", trial.name}, {"shortcomings", trial.shortcomings}};
    for (const auto& [name, value] : trial.figures) {
      entry[name] = value;
    }
    all["trials"].push_back(entry);
  }
  // A shortcoming may quote a part of a log.
  return all.dump(2, ' ', false, nlohmann::json::error_handler_t::replace) + "\n";
}

std::string ToText(const FleetReport& report) {
  std::string text;
  for (const FleetTrial& trial : report.trials) {
    text += TrialToText(trial);
  }
  return text + fmt::format("The fleet of {} clients {}.\n", report.options.holders,
                            report.passed() ? "passed" : "failed");
}

}  // namespace holdfast::bench
