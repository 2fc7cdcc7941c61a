// The scenarios `central` and `local`, which compare decisions per second with a script in Redis.
#include <deque>
#include <utility>

#include <fmt/format.h>

#include "quota_modes.h"

namespace holdfast::bench {
namespace {

struct SpeedRow {
  DecisionTarget target;
  LoadShape shape;
  std::size_t peer = 0;  // The index of the row that this one is compared with.
  std::vector<DecisionResult> rounds{};

  Samples Collect(const std::function<double(const DecisionResult&)>& value) const {
    Samples samples;
    for (const DecisionResult& round : rounds) {
      samples.values.push_back(value(round));
    }
    return samples;
  }
  Samples Rates() const { return Collect(&DecisionResult::per_second); }
};

void PrintSpeedRow(const SpeedRow& row, const SpeedRow& peer) {
  std::vector<double> cpu_us;
  for (std::size_t i = 0; i < row.target.pids.size(); ++i) {
    cpu_us.push_back(row.Collect([i](const auto& round) { return round.cpu_us[i]; }).Median());
  }
  fmt::print("| {} | {} | {:.0f} | {} | {:.2f} | {:.2f} | {:.1f} | {:.1f} |\n", row.target.name,
             row.shape.ToString(), row.Rates().Median(),
             &row == &peer ? "1" : row.Rates().DividedBy(peer.Rates()).ToString(),
             row.Collect([](const auto& round) { return round.latency.p50_ms; }).Median(),
             row.Collect([](const auto& round) { return round.latency.p99_ms; }).Median(),
             fmt::join(cpu_us, " + "), row.Collect(&DecisionResult::generator_cpu_us).Median());
}

// Measures the rows in alternating rounds, and prints them.
Status CompareSpeeds(const ModesOptions& options, const char* scenario,
                     std::vector<SpeedRow>& rows) {
  KeySequence keys = KeySequence::Random(options.keys);
  Status done = RunRounds(options.rounds, rows.size(), [&](std::size_t i) -> Status {
    Result<DecisionResult> result =
        MeasureDecisions(rows[i].target, rows[i].shape, keys, kWarmUp, options.measured);
    if (!result.ok()) {
      return result.error();
    }
    rows[i].rounds.push_back(std::move(*result));
    return {};
  });
  if (!done.ok()) {
    return done;
  }
  PrintTableHead(fmt::format("{}: random keys out of {}", scenario, options.keys),
                 {"system", "connections x outstanding", "decisions/s", "ratio", "p50 ms", "p99 ms",
                  "server CPU us", "generator CPU us"});
  for (const SpeedRow& row : rows) {
    PrintSpeedRow(row, rows[row.peer]);
  }
  return {};
}

Finding JudgeSpeed(const char* scenario, const std::vector<SpeedRow>& rows, std::size_t index,
                   double ratio_min) {
  const SpeedRow& row = rows[index];
  const Samples ratios = row.Rates().DividedBy(rows[row.peer].Rates());
  return {.subject = fmt::format("{}: {}, {}", scenario, row.target.name, row.shape.ToString()),
          .measured = ratios.ToString(),
          .target = fmt::format("at least {:.1f} times {}", ratio_min, rows[row.peer].target.name),
          .is_met = ratios.Median() >= ratio_min};
}

// Preloads the target, and returns by how many resident bytes it has grown for each key.
Result<double> PreloadAndWeigh(const DecisionTarget& target, const Process* holder,
                               std::uint64_t keys) {
  // The first request allocates what does not depend on the number of keys.
  if (const Status first = Preload(target, holder, 1); !first.ok()) {
    return first.error();
  }
  const Process process{.pid = target.pids.front()};
  const double before = process.ResidentBytes();
  if (const Status all = Preload(target, holder, keys); !all.ok()) {
    return all.error();
  }
  return (process.ResidentBytes() - before) / static_cast<double>(keys);
}

}  // namespace

Status MeasureCentral(const ModesOptions& options, Findings& findings) {
  QuotaTestbed testbed(options.testbed);
  const Result<Process> server = testbed.StartServer();
  const Result<Process> agent =
      server.ok() ? testbed.StartAgent({"--throttle", "central"}) : server.error();
  if (!agent.ok()) {
    return agent.error();
  }
  std::vector<SpeedRow> rows;
  for (const auto persistence : {RedisPersistence::kSyncEveryWrite, RedisPersistence::kNone}) {
    const Result<DecisionTarget> script = StartScriptTarget(testbed, persistence);
    if (Status loaded = script.ok() ? Preload(*script, nullptr, options.keys) : script.error();
        !loaded.ok()) {
      return loaded;
    }
    rows.push_back({*script, kUnpipelined});
  }
  const DecisionTarget direct = ThrottleTarget("server", *server);
  DecisionTarget relayed = ThrottleTarget("agent + server", *agent);
  relayed.pids.push_back(server->pid);
  rows.push_back({direct, kUnpipelined});
  rows.push_back({relayed, kUnpipelined});
  std::deque<QuotaTestbed> http_testbeds;
  for (const Transport transport : {Transport::kPlain, Transport::kTls}) {
    const Result<DecisionTarget> allow =
        StartAllowTarget(http_testbeds.emplace_back(options.testbed), transport, options.keys);
    if (!allow.ok()) {
      return allow.error();
    }
    rows.push_back({*allow, kUnpipelined});
  }
  Status done = Preload(direct, &*server, options.keys);
  if (done.ok()) {
    // The server's count of keys stays the same only if the agent uses the same pool.
    done = Preload(relayed, &*server, options.keys);
  }
  if (done.ok()) {
    done = CompareSpeeds(options, "central", rows);
  }
  if (done.ok()) {
    findings.push_back(JudgeSpeed("central", rows, 2, 1.0));
    findings.push_back(JudgeSpeed("central", rows, 3, 1.0));
  }
  return done;
}

Status MeasureLocal(const ModesOptions& options, Findings& findings) {
  QuotaTestbed testbed(options.testbed);
  const Result<Process> agent = StartLocalAgent(testbed, options.keys);
  const Result<DecisionTarget> script =
      agent.ok() ? StartScriptTarget(testbed, RedisPersistence::kNone) : agent.error();
  if (!script.ok()) {
    return script.error();
  }
  const DecisionTarget local = ThrottleTarget("agent", *agent);
  const Result<double> agent_bytes = PreloadAndWeigh(local, &*agent, options.keys);
  const Result<double> redis_bytes =
      agent_bytes.ok() ? PreloadAndWeigh(*script, nullptr, options.keys) : agent_bytes.error();
  if (!redis_bytes.ok()) {
    return redis_bytes.error();
  }
  std::vector<SpeedRow> rows = {{*script, kUnpipelined, 0},
                                {local, kUnpipelined, 0},
                                {*script, kPipelined, 2},
                                {local, kPipelined, 2}};
  if (Status done = CompareSpeeds(options, "local", rows); !done.ok()) {
    return done;
  }
  findings.push_back(JudgeSpeed("local", rows, 1, 2.0));
  findings.push_back(JudgeSpeed("local", rows, 3, 2.0));
  findings.push_back({.subject = "local: resident bytes per key",
                      .measured = fmt::format("{:.0f} (Redis: {:.0f})", *agent_bytes, *redis_bytes),
                      .target = "at most 100",
                      .is_met = *agent_bytes <= 100});
  return {};
}

}  // namespace holdfast::bench
