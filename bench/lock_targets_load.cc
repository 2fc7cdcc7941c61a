// The scenarios of lock_targets at the design load: a cluster's latency, and the memory and restart
// time of a single server.
#include <algorithm>
#include <array>
#include <chrono>
#include <csignal>
#include <cstdio>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/process/free_port.h"
#include "interrupt.h"
#include "lock_targets.h"
#include "tools/bench/capacity_bench.h"
#include "tools/bench/peer_load.h"
#include "tools/bench/peer_servers.h"

namespace holdfast::bench {
namespace {

using Better = TargetRow::Better;

constexpr double kDesignResources = 100'000;
constexpr double kDesignRequestIds = 1'200'000;

Duration Scaled(Duration time, double factor) {
  return std::chrono::round<Duration>(time * factor);
}

Result<CapacityReport> RunCapacity(const TargetsOptions& options, const std::string& program) {
  CapacityOptions capacity;
  capacity.holdfast = program;
  capacity.work_dir = options.work_dir;
  capacity.duration = Scaled(capacity.duration, options.scale);
  capacity.warm_up = Scaled(capacity.warm_up, options.scale);
  capacity.remembered = Scaled(capacity.remembered, options.scale);
  Result<CapacityReport> report = RunCapacityBench(capacity);
  if (report.ok()) {
    fmt::print("\nCapacity of {}:\n\n{}", program, ToText(*report));
    std::fflush(stdout);
  }
  return report;
}

// A single server that can be killed and started again on the same data.
class SingleServer {
 public:
  static Result<SingleServer> Create(const std::string& program, const std::string& work_dir) {
    HF_ASSIGN_OR_RETURN(ScratchDirectory directory, ScratchDirectory::Create(work_dir));
    HF_ASSIGN_OR_RETURN(const std::vector<int> ports, FreePorts(2));
    return SingleServer(program, std::move(directory), ports);
  }

  // Starts the server, after `kill -9` if it is running. Returns the seconds until it responds.
  Result<double> Restart() {
    const LoadTime begin = LoadClock::now();
    process_.reset();
    Result<LocalServer> started = LocalServer::Start(
        {.name = "holdfast",
         .command = {program_, "server", "--data-dir", directory_.path() + "/data", "--listen",
                     Listen(ports_[0]), "--resp", Listen(ports_[1])},
         .log_file = directory_.path() + "/log",
         .ready = [this] { return RespAnswers(ports_[1]); },
         .start_timeout = Seconds(120),
         .stop_signal = SIGKILL});
    if (!started.ok()) {
      return started.error();
    }
    process_.emplace(std::move(*started));
    return std::chrono::duration<double>(LoadClock::now() - begin).count();
  }

  // Runs pairs until the server remembers this share of the design load's request IDs.
  Status Fill(double scale) const {
    LocksBenchOptions load;
    load.endpoints = {Listen(ports_[0])};
    load.mode = LoadMode::kShared;
    load.concurrency = 256;
    load.request_ids = RequestIds::kRemembered;
    load.resources = static_cast<std::uint64_t>(kDesignResources * scale);
    load.warm_up = Duration{};
    load.duration = std::max(Scaled(Seconds(4), scale), Millis(100));
    for (double left = kDesignRequestIds * scale; left > 0 && !was_interrupted;) {
      HF_ASSIGN_OR_RETURN(const BenchReport report, RunLocksBench(load));
      if (report.load.pairs == 0) {
        return UnavailableError("the server grants no locks");
      }
      left -= static_cast<double>(report.load.pairs);
      load.duration =
          std::clamp(Scaled(Seconds(1), left / report.load.pairs_per_s), Millis(100), Seconds(4));
    }
    return CheckInterrupt();
  }

  // Returns the most resident memory that the process has had since its start.
  Result<double> PeakMegabytes() const {
    const Result<std::string> status =
        ReadTextFile(fmt::format("/proc/{}/status", process_->pid()));
    const std::string_view key = "VmHWM:";
    const std::size_t at = status.ok() ? status->find(key) : std::string::npos;
    if (at == std::string::npos) {
      return UnavailableError("cannot read the memory of the server");
    }
    return std::stod(status->substr(at + key.size())) * 1024 / 1e6;
  }

 private:
  SingleServer(std::string program, ScratchDirectory directory, std::vector<int> ports)
      : program_(std::move(program)), directory_(std::move(directory)), ports_(std::move(ports)) {}

  std::string program_;
  ScratchDirectory directory_;
  std::vector<int> ports_;
  std::optional<LocalServer> process_;  // It is last, so that it ends before its data is removed.
};

struct FullServerSamples {
  Samples empty_megabytes;
  Samples empty_restart;
  Samples megabytes;
  Samples restart;
};

Status Record(const Result<double>& value, Samples& samples) {
  if (!value.ok()) {
    return value.error();
  }
  samples.values.push_back(*value);
  return CheckInterrupt();
}

Status FillAndRestart(const TargetsOptions& options, const std::string& program,
                      FullServerSamples& samples) {
  HF_ASSIGN_OR_RETURN(SingleServer server, SingleServer::Create(program, options.work_dir));
  HF_RETURN_IF_ERROR(server.Restart());
  HF_RETURN_IF_ERROR(Record(server.Restart(), samples.empty_restart));
  HF_RETURN_IF_ERROR(Record(server.PeakMegabytes(), samples.empty_megabytes));
  HF_RETURN_IF_ERROR(server.Fill(options.scale));
  HF_ASSIGN_OR_RETURN(const double peak_when_filled, server.PeakMegabytes());
  // Together, the runs restart at least once for each round.
  for (int i = 0; i * options.long_runs < options.rounds; ++i) {
    HF_RETURN_IF_ERROR(Record(server.Restart(), samples.restart));
  }
  // The server builds its shadow copy after it is ready, which takes about as long as the restart.
  HF_RETURN_IF_ERROR(
      SleepUntil(LoadClock::now() + Scaled(Seconds(2), samples.restart.values.back())));
  HF_ASSIGN_OR_RETURN(const double peak_after_restart, server.PeakMegabytes());
  return Record(std::max(peak_when_filled, peak_after_restart), samples.megabytes);
}

}  // namespace

Status MeasureCapacity(const TargetsOptions& options, TargetRows& rows) {
  TargetRow row{.name = "Capacity, p99 of an acquire",
                .unit = " ms",
                .better = Better::kLower,
                .now = {},
                .target_factor = 1.0 / 3,
                .every_run_must_meet = true,
                .bound_name = "a plain write to the same etcd"};
  // A run takes six minutes, so the baseline runs only between the others.
  for (int run = 0; run < 2 * options.long_runs - 1 || run < 2; ++run) {
    const bool is_baseline = run % 2 == 1;
    if (is_baseline && options.baseline.empty()) {
      continue;
    }
    const std::string& program = is_baseline ? options.baseline : options.holdfast;
    HF_ASSIGN_OR_RETURN(const CapacityReport report, RunCapacity(options, program));
    HF_RETURN_IF_ERROR(CheckInterrupt());
    const LoadResult& load = report.loads.uncontended.load;
    (is_baseline ? row.baseline : row.now).values.push_back(load.acquire.p99_ms);
    if (!is_baseline) {
      row.bound.values.push_back(report.figures.etcd_write.p99_ms);
    }
  }
  rows.push_back(std::move(row));
  return {};
}

Status MeasureFullServer(const TargetsOptions& options, TargetRows& rows) {
  const std::vector<std::string> programs = options.Programs();
  std::array<FullServerSamples, 2> samples;
  if (Status done = RunRounds(
          options.long_runs, programs.size(),
          [&](std::size_t i) { return FillAndRestart(options, programs[i], samples.at(i)); });
      !done.ok()) {
    return done;
  }
  const auto& [now, baseline] = samples;
  rows.push_back({.name = "Peak memory, design load",
                  .unit = " MB",
                  .better = Better::kLower,
                  .now = now.megabytes,
                  .baseline = baseline.megabytes,
                  .target = 250,
                  .bound = now.empty_megabytes,
                  .bound_name = "an empty server"});
  rows.push_back({.name = "Restart, design load",
                  .unit = " s",
                  .better = Better::kLower,
                  .now = now.restart,
                  .baseline = baseline.restart,
                  .target_factor = 0.25,
                  .bound = now.empty_restart,
                  .bound_name = "an empty server"});
  return {};
}

}  // namespace holdfast::bench
