// The scenarios `central` and `local`, which compare decisions per second with a script in Redis.
#include <deque>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/status_macros.h"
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
  const auto measure = [&](std::size_t i) -> Status {
    HF_ASSIGN_OR_RETURN(DecisionResult result, MeasureDecisions(rows[i].target, rows[i].shape, keys,
                                                                kWarmUp, options.measured));
    rows[i].rounds.push_back(std::move(result));
    return {};
  };
  HF_RETURN_IF_ERROR(RunRounds(options.rounds, rows.size(), measure));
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
  HF_RETURN_IF_ERROR(Preload(target, holder, 1));
  const Process process{.pid = target.pids.front()};
  const double before = process.ResidentBytes();
  HF_RETURN_IF_ERROR(Preload(target, holder, keys));
  return (process.ResidentBytes() - before) / static_cast<double>(keys);
}

}  // namespace

Status MeasureCentral(const ModesOptions& options, Findings& findings) {
  QuotaTestbed testbed(options.testbed);
  HF_ASSIGN_OR_RETURN(const Process server, testbed.StartServer());
  HF_ASSIGN_OR_RETURN(const Process agent, testbed.StartAgent({"--throttle", "central"}));
  std::vector<SpeedRow> rows;
  for (const auto persistence : {RedisPersistence::kSyncEveryWrite, RedisPersistence::kNone}) {
    HF_ASSIGN_OR_RETURN(const DecisionTarget script, StartScriptTarget(testbed, persistence));
    HF_RETURN_IF_ERROR(Preload(script, nullptr, options.keys));
    rows.push_back({script, kUnpipelined});
  }
  const DecisionTarget direct = ThrottleTarget("server", server);
  DecisionTarget relayed = ThrottleTarget("agent + server", agent);
  relayed.pids.push_back(server.pid);
  rows.push_back({direct, kUnpipelined});
  rows.push_back({relayed, kUnpipelined});
  std::deque<QuotaTestbed> http_testbeds;
  for (const Transport transport : {Transport::kPlain, Transport::kTls}) {
    HF_ASSIGN_OR_RETURN(
        const DecisionTarget allow,
        StartAllowTarget(http_testbeds.emplace_back(options.testbed), transport, options.keys));
    rows.push_back({allow, kUnpipelined});
  }
  HF_RETURN_IF_ERROR(Preload(direct, &server, options.keys));
  // The server's count of keys stays the same only if the agent uses the same pool.
  HF_RETURN_IF_ERROR(Preload(relayed, &server, options.keys));
  HF_RETURN_IF_ERROR(CompareSpeeds(options, "central", rows));
  findings.push_back(JudgeSpeed("central", rows, 2, 1.0));
  findings.push_back(JudgeSpeed("central", rows, 3, 1.0));
  return {};
}

Status MeasureLocal(const ModesOptions& options, Findings& findings) {
  QuotaTestbed testbed(options.testbed);
  HF_ASSIGN_OR_RETURN(const Process agent, StartLocalAgent(testbed, options.keys));
  HF_ASSIGN_OR_RETURN(const DecisionTarget script,
                      StartScriptTarget(testbed, RedisPersistence::kNone));
  const DecisionTarget local = ThrottleTarget("agent", agent);
  HF_ASSIGN_OR_RETURN(const double agent_bytes, PreloadAndWeigh(local, &agent, options.keys));
  HF_ASSIGN_OR_RETURN(const double redis_bytes, PreloadAndWeigh(script, nullptr, options.keys));
  std::vector<SpeedRow> rows = {{script, kUnpipelined, 0},
                                {local, kUnpipelined, 0},
                                {script, kPipelined, 2},
                                {local, kPipelined, 2}};
  HF_RETURN_IF_ERROR(CompareSpeeds(options, "local", rows));
  findings.push_back(JudgeSpeed("local", rows, 1, 2.0));
  findings.push_back(JudgeSpeed("local", rows, 3, 2.0));
  findings.push_back({.subject = "local: resident bytes per key",
                      .measured = fmt::format("{:.0f} (Redis: {:.0f})", agent_bytes, redis_bytes),
                      .target = "at most 100",
                      .is_met = agent_bytes <= 100});
  return {};
}

}  // namespace holdfast::bench
