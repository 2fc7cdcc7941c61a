// The subcommand `quota simulate`, which replays recorded demand against a simulated pool. It needs
// no service.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "absl/strings/numbers.h"
#include "common/cmdline/quota_text.h"
#include "programs/holdfast/central_output.h"
#include "programs/holdfast/limit_replay.h"
#include "programs/holdfast/pool_plan.h"
#include "programs/holdfast/verbs.h"
#include "service/core/quota/limits.h"
#include "service/core/quota/messages.h"
#include "tools/quota_sim/replay.h"

namespace holdfast::cli {
namespace {

constexpr Duration kRoundTripMax = Seconds(10);

struct SimulateOptions {
  PoolOptions pool;
  std::string file;
  std::string plot;
  std::string json;
  // These apply only to a leased pool.
  std::optional<Duration> round_trip;
  std::vector<std::string> partitions;
  std::optional<std::uint64_t> seed;
};

struct SimulationReport {
  PoolPlan plan;
  core::PoolSpec spec;  // It is set only for a leased pool.
  quota_sim::Demand demand;
  quota_sim::Replay replay;
  std::vector<std::string> regions;  // In the order of the replay.
  std::vector<KeyTotals> refused_keys;
  MilliTokens refused_by_one_bucket = 0;  // It is set only for a leased pool.
  // The sizes at which nothing and at most 1 % is refused. They are rates per second for a leased
  // pool, and otherwise the tokens of one period or window.
  std::optional<MilliTokens> refuses_nothing;
  std::optional<MilliTokens> refuses_little;

  bool leased() const { return plan.mode == client::LimitMode::kLeased; }
  bool shadow() const { return leased() ? plan.leased.shadow : plan.limit.shadow; }
};

core::PoolSpec StateSpecOf(const client::PoolSpec& spec) {
  core::PoolSpec out;
  out.limit = {spec.limit.rate, spec.limit.burst};
  out.lease = spec.lease;
  out.reserve = spec.reserve;
  out.funded = !spec.unfunded;
  out.shadow = spec.shadow;
  for (const client::PoolRegion& region : spec.regions) {
    out.regions.push_back({region.name, region.weight, {region.floor.rate, region.floor.burst}});
  }
  std::sort(out.regions.begin(), out.regions.end(),
            [](const core::PoolRegion& a, const core::PoolRegion& b) { return a.name < b.name; });
  return out;
}

Status CheckRegions(const SimulateOptions& options, const SimulationReport& report) {
  const std::vector<core::PoolRegion>& regions = report.spec.regions;
  for (std::size_t i = 0; i < report.demand.regions.size(); ++i) {
    const std::string& name = report.demand.regions[i];
    if (std::none_of(regions.begin(), regions.end(),
                     [&](const core::PoolRegion& region) { return region.name == name; })) {
      std::string known;
      for (const core::PoolRegion& region : regions) {
        known += (known.empty() ? "" : ",") + region.name;
      }
      return InvalidArgument("region", "one of --regions " + known,
                             fmt::format("{}: line {}: the pool has no region \"{}\"", options.file,
                                         report.demand.first_lines[i], name));
    }
  }
  return {};
}

// Parses REGION=BEGIN-END.
Result<quota_sim::Partition> ParsePartition(const std::string& text, const core::PoolSpec& spec) {
  const std::size_t equals = text.rfind('=');
  const std::size_t dash = text.find('-', equals);
  std::uint32_t begin = 0;
  std::uint32_t end = 0;
  if (dash == std::string::npos ||
      !absl::SimpleAtoi(text.substr(equals + 1, dash - equals - 1), &begin) ||
      !absl::SimpleAtoi(text.substr(dash + 1), &end) || begin >= end) {
    return InvalidArgument(
        "partition", "REGION=BEGIN-END",
        fmt::format("--partition {} needs a region and two rising seconds, as in eu=20-40", text));
  }
  const std::string region = text.substr(0, equals);
  if (std::ranges::count(spec.regions, region, &core::PoolRegion::name) == 0) {
    return InvalidArgument("partition", "one of --regions",
                           fmt::format("the pool has no region \"{}\"", region));
  }
  return quota_sim::Partition{region, Seconds(begin), Seconds(end)};
}

Result<quota_sim::Conditions> ConditionsOf(const SimulateOptions& options,
                                           const core::PoolSpec& spec) {
  quota_sim::Conditions conditions{.seed = options.seed};
  conditions.round_trip = options.round_trip.value_or(conditions.round_trip);
  if (conditions.round_trip > kRoundTripMax) {
    return InvalidArgument("round-trip", "at most " + ShowDuration(kRoundTripMax),
                           "the round trip is too long");
  }
  for (const std::string& text : options.partitions) {
    auto partition = ParsePartition(text, spec);
    if (!partition.ok()) {
      return partition.error();
    }
    conditions.partitions.push_back(std::move(*partition));
  }
  return conditions;
}

Status SimulateLeased(const SimulateOptions& options, SimulationReport& report) {
  report.spec = StateSpecOf(report.plan.leased);
  if (Status valid = core::Check(core::SetPool{"simulated", report.spec}); !valid.ok()) {
    return valid;
  }
  const auto conditions = ConditionsOf(options, report.spec);
  if (!conditions.ok()) {
    return conditions.error();
  }
  auto demand = quota_sim::ReadDemand(
      options.file,
      {.region = report.spec.regions.size() > 1,
       .agent = true,
       .default_region = report.spec.regions.size() > 1 ? "" : report.spec.regions.front().name});
  if (!demand.ok()) {
    return demand.error();
  }
  report.demand = std::move(*demand);
  if (Status valid = CheckRegions(options, report); !valid.ok()) {
    return valid;
  }
  if (const std::size_t agents = quota_sim::CountAgents(report.spec, report.demand);
      agents > core::kLeasesPerPoolMax) {
    return InvalidArgument("agent", fmt::format("at most {} agents", core::kLeasesPerPoolMax),
                           fmt::format("{}: the file has {} agents", options.file, agents));
  }
  for (const core::PoolRegion& region : report.spec.regions) {
    report.regions.push_back(region.name);
  }
  report.replay = quota_sim::Play(report.spec, report.demand, *conditions);
  report.refused_by_one_bucket = quota_sim::RefusedByOneBucket(report.demand, report.spec.limit);
  report.refuses_nothing = quota_sim::FindRate(report.spec, report.demand, 0, *conditions);
  report.refuses_little = quota_sim::FindRate(report.spec, report.demand, 10, *conditions);
  return {};
}

Status SimulateLimit(const SimulateOptions& options, SimulationReport& report) {
  if (options.round_trip.has_value() || !options.partitions.empty() || options.seed.has_value()) {
    return InvalidArgument("mode", "leased",
                           "--round-trip, --partition and --seed apply only to a leased pool");
  }
  const SimulatedLimit limit{.spec = ToCoreSpec(report.plan.limit),
                             .per_region = report.plan.mode == client::LimitMode::kLocal};
  auto demand = quota_sim::ReadDemand(options.file, {.region = false,
                                                     .key = limit.spec.per_key,
                                                     .seconds_max = kLimitReplaySecondsMax,
                                                     .default_region = "all"});
  if (!demand.ok()) {
    return demand.error();
  }
  report.demand = std::move(*demand);
  if (const Status valid = CheckTimes(limit, report.demand); !valid.ok()) {
    return valid.error().WithContext(options.file);
  }
  report.regions = report.demand.regions;
  LimitReplay played = PlayLimit(limit, report.demand);
  report.replay = std::move(played.replay);
  report.refused_keys = std::move(played.refused_keys);
  report.refuses_nothing = FindTokens(limit, report.demand, 0);
  report.refuses_little = FindTokens(limit, report.demand, 10);
  return {};
}

Result<SimulationReport> Simulate(const SimulateOptions& options) {
  auto plan = PlanNewPool(options.pool);
  if (!plan.ok()) {
    return plan.error();
  }
  SimulationReport report;
  report.plan = std::move(*plan);
  const Status simulated =
      report.leased() ? SimulateLeased(options, report) : SimulateLimit(options, report);
  if (!simulated.ok()) {
    return simulated.error();
  }
  return report;
}

double PercentRefused(const quota_sim::ReplayTotals& served) {
  return served.asked == 0
             ? 0
             : 100 * static_cast<double>(served.refused()) / static_cast<double>(served.asked);
}

Object FieldsOf(const SimulationReport& report, const quota_sim::ReplayTotals& served) {
  Object fields = {{"asked_milli", served.asked},
                   {"admitted_milli", served.admitted},
                   {"refused_milli", served.refused()},
                   {"refused_percent", PercentRefused(served)}};
  if (served.refused() > 0) {
    fields.push_back({"worst_second", report.demand.ShowSecond(served.worst_second)});
    fields.push_back({"worst_refused_milli", served.worst_refused});
    fields.push_back({"longest_from", report.demand.ShowSecond(served.longest_from)});
    fields.push_back({"longest_ms", ToMillis(Seconds(served.longest))});
  }
  return fields;
}

std::vector<Object> RegionRows(const SimulationReport& report) {
  std::vector<Object> rows;
  for (std::size_t i = 0; i < report.regions.size(); ++i) {
    Object row = {{"region", report.regions[i]}};
    for (Field& field : FieldsOf(report, report.replay.regions[i])) {
      row.push_back(std::move(field));
    }
    rows.push_back(std::move(row));
  }
  return rows;
}

// Adds how many keys were refused, and those that were refused most.
void AddKeyFields(const SimulationReport& report, Object& output) {
  constexpr std::size_t kKeysShown = 10;
  if (!report.plan.limit.per_key) {
    return;
  }
  std::vector<Object> rows;
  for (std::size_t i = 0; i < std::min(kKeysShown, report.refused_keys.size()); ++i) {
    const KeyTotals& totals = report.refused_keys[i];
    rows.push_back({{"asked_milli", totals.asked},
                    {"refused_milli", totals.refused},
                    {"key", report.demand.keys[totals.key]}});
  }
  output.push_back({"keys", report.demand.keys.size()});
  output.push_back({"keys_refused", report.refused_keys.size()});
  output.push_back({"most_refused", std::move(rows)});
}

Object JsonOutput(const SimulationReport& report) {
  Object output = {{"outcome", "OK"}, {"mode", Name(report.plan.mode)}};
  const auto append = [&output](const Object& fields) {
    output.insert(output.end(), fields.begin(), fields.end());
  };
  if (report.leased()) {
    append({{"rate_milli", report.spec.limit.rate}, {"burst_milli", report.spec.limit.burst}});
  } else {
    append(LimitFields(report.plan.limit));
  }
  append({{"shadow", report.shadow()},
          {"first_second", report.demand.ShowSecond(0)},
          {"length_ms", ToMillis(Seconds(report.demand.seconds))}});
  append(FieldsOf(report, report.replay.all));
  if (report.leased()) {
    append({{"one_bucket_refused_milli", report.refused_by_one_bucket},
            {"commands", report.replay.commands}});
  }
  output.push_back({"regions", RegionRows(report)});
  const std::string unit = report.leased() ? "rate_milli" : "tokens_milli";
  Object enough;
  if (report.refuses_nothing.has_value()) {
    enough.push_back({"refuses_nothing_" + unit, *report.refuses_nothing});
  }
  if (report.refuses_little.has_value()) {
    enough.push_back({"refuses_1_percent_" + unit, *report.refuses_little});
  }
  output.push_back({"enough", std::move(enough)});
  AddKeyFields(report, output);
  report.plan.AddRemarksTo(output);
  return output;
}

std::string EnoughInWords(const SimulationReport& report) {
  if (!report.refuses_little.has_value()) {
    return "no rate is enough with this burst: try a larger burst";
  }
  const auto show = [&report](MilliTokens size) {
    client::LimitSpec spec = report.plan.limit;
    spec.tokens = size;
    return report.leased() ? ShowRate(size) : ShowLimit(spec);
  };
  const std::string little = show(*report.refuses_little) + " would refuse at most 1 %";
  return report.refuses_nothing.has_value()
             ? fmt::format("{} would refuse nothing, {}", show(*report.refuses_nothing), little)
             : little + "; to refuse nothing, try a larger burst";
}

std::string PoolInWords(const SimulationReport& report) {
  if (report.leased()) {
    return fmt::format("{} with a burst of {}", ShowRate(report.spec.limit.rate),
                       ShowTokens(report.spec.limit.burst));
  }
  return fmt::format("{}, {}: {}", ShowLimit(report.plan.limit),
                     report.plan.mode == client::LimitMode::kLocal
                         ? "local to one agent in each region"
                         : "central",
                     BoundInWords(report.plan.limit));
}

Object TextOutput(const SimulationReport& report) {
  const quota_sim::ReplayTotals& all = report.replay.all;
  const quota_sim::Demand& demand = report.demand;
  Object output = {{"pool", PoolInWords(report)},
                   {"asked", fmt::format("{} within {}", ShowTokens(all.asked),
                                         ShowDuration(Seconds(demand.seconds)))},
                   {"admitted", report.shadow() ? "everything, because the pool is in shadow mode"
                                                : ShowTokens(all.admitted)},
                   {"refused", fmt::format("{}{} ({:.2f} %)", report.shadow() ? "would be " : "",
                                           ShowTokens(all.refused()), PercentRefused(all))}};
  if (all.refused() > 0) {
    output.push_back({"worst", fmt::format("{} refused in second {}", ShowTokens(all.worst_refused),
                                           demand.ShowSecond(all.worst_second))});
    output.push_back({"longest", fmt::format("{} with refusals in each second, from {}",
                                             ShowDuration(Seconds(all.longest)),
                                             demand.ShowSecond(all.longest_from))});
  }
  if (all.refused() > 0 && report.leased()) {
    output.push_back({"ideal", fmt::format("one bucket for all regions would refuse {}",
                                           ShowTokens(report.refused_by_one_bucket))});
  }
  output.push_back({"enough", EnoughInWords(report)});
  report.plan.AddRemarksTo(output);
  output.push_back({"regions", RegionRows(report)});
  AddKeyFields(report, output);
  return output;
}

// Returns the points of the plot as rates per second.
std::vector<Object> PointsOf(const SimulationReport& report) {
  const quota_sim::Replay& replay = report.replay;
  std::vector<Object> points;
  for (std::uint32_t i = 0; i < replay.points.front().size(); ++i) {
    const std::uint32_t begin = i * replay.point_seconds;
    const std::uint32_t seconds = std::min(replay.point_seconds, report.demand.seconds - begin);
    std::vector<Object> regions;
    for (std::size_t region = 0; region < replay.points.size(); ++region) {
      const quota_sim::Point& point = replay.points[region][i];
      regions.push_back({{"region", report.regions[region]},
                         {"offered_rate_milli", point.asked / seconds},
                         {"admitted_rate_milli", point.admitted / seconds}});
      if (report.leased()) {
        regions.back().push_back({"leased_rate_milli", point.leased / seconds});
      }
    }
    points.push_back(
        {{"second", report.demand.ShowSecond(begin)}, {"regions", std::move(regions)}});
  }
  return points;
}

std::string PlotOf(const SimulationReport& report) {
  return report.leased()
             ? quota_sim::ToPlot(report.spec, report.demand, report.replay)
             : quota_sim::ToPlot(quota_sim::PlotLabels{PoolInWords(report), report.regions},
                                 report.demand, report.replay);
}

int RunSimulate(const Invocation& invocation, const SimulateOptions& options) {
  const auto report = Simulate(options);
  if (!report.ok()) {
    PrintError(invocation.format, report.error());
    return ExitCodeOf(report.error());
  }
  Print(invocation.format,
        invocation.format == Format::kJson ? JsonOutput(*report) : TextOutput(*report));
  Status written;
  if (!options.plot.empty()) {
    written = WriteFile(options.plot, PlotOf(*report));
  }
  if (written.ok() && !options.json.empty()) {
    Object output = JsonOutput(*report);
    output.push_back({"points", PointsOf(*report)});
    written = WriteFile(options.json, ToJson(output) + "\n");
  }
  if (!written.ok()) {
    PrintError(invocation.format, written.error());
    return ExitCodeOf(written.error());
  }
  return kDone;
}

}  // namespace

void AddQuotaSimulate(CommandLine& line) {
  auto options = std::make_shared<SimulateOptions>();
  Verb verb = line.Local("quota simulate", "",
                         "Replay recorded demand against a simulated pool. Use it to size a pool "
                         "before you create it. It shows how many requests of each region or key "
                         "would be rejected, and which rate would be enough. It needs no server.");
  verb.Path("FILE", options->file,
            "CSV file with a second, a region or a key, and a number of requests in each row")
      .Required();
  AddPoolOptions(verb, options->pool, PoolCommand::kSimulate);
  verb.Time("--round-trip", options->round_trip,
            "Round trip between the agents of a leased pool and the service (default 80ms)")
      .Texts("--partition", options->partitions,
             "Cut a region off between two seconds of the replay, as in eu=20-40. Can be repeated")
      .Number("--seed", options->seed,
              "Let the requests of each second arrive at random times, drawn with this seed")
      .Path("--plot", options->plot,
            "Plot the offered, admitted and leased rates to this file as SVG")
      .Path("--json", options->json,
            "Write the result to this file as JSON, with the plot's points")
      .Example(
          "holdfast quota simulate demand.csv --rate 30000/min --burst 6000 --regions eu,us\n"
          "  holdfast quota simulate users.csv --per-key --limit 100/h")
      .Exits({})
      .Run([options](const Invocation& invocation) { return RunSimulate(invocation, *options); });
}

}  // namespace holdfast::cli
