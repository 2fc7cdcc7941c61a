// `holdfast quota simulate`: what a pool would do with a recorded demand, without any service.
#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"
#include "programs/holdfast/pool_options.h"
#include "programs/holdfast/verbs.h"
#include "service/core/quota/messages.h"
#include "tools/quota_sim/replay.h"

namespace holdfast::cli {
namespace {

struct SimulateOptions {
  PoolOptions pool;
  std::string file;
  std::string plot;
  std::string json;
};

struct Simulation {
  core::PoolSpec spec;
  rehearsal::Demand demand;
  rehearsal::Replay replay;
  std::optional<MilliTokens> refuses_nothing;  // the rate that would
  std::optional<MilliTokens> refuses_little;   // a hundredth at most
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

Status CheckRegions(const SimulateOptions& options, const Simulation& simulation) {
  const std::vector<core::PoolRegion>& regions = simulation.spec.regions;
  for (std::size_t i = 0; i < simulation.demand.regions.size(); ++i) {
    const std::string& name = simulation.demand.regions[i];
    if (std::none_of(regions.begin(), regions.end(),
                     [&](const core::PoolRegion& region) { return region.name == name; })) {
      std::string known;
      for (const core::PoolRegion& region : regions) {
        known += (known.empty() ? "" : ",") + region.name;
      }
      return InvalidArgument("region", "one of --regions " + known,
                             fmt::format("{}: line {}: the pool has no region \"{}\"", options.file,
                                         simulation.demand.first_lines[i], name));
    }
  }
  return {};
}

Result<Simulation> Simulate(const SimulateOptions& options) {
  client::PoolSpec typed;
  if (const Status valid = Apply(options.pool, typed); !valid.ok()) {
    return valid.error();
  }
  Simulation simulation;
  simulation.spec = StateSpecOf(typed);
  if (const Status valid = core::Check(core::SetPool{"simulated", simulation.spec}); !valid.ok()) {
    return valid.error();
  }
  auto demand = rehearsal::ReadDemand(options.file);
  if (!demand.ok()) {
    return demand.error();
  }
  simulation.demand = std::move(*demand);
  if (const Status valid = CheckRegions(options, simulation); !valid.ok()) {
    return valid.error();
  }
  simulation.replay = rehearsal::Play(simulation.spec, simulation.demand);
  simulation.refuses_nothing = rehearsal::FindRate(simulation.spec, simulation.demand, 0);
  simulation.refuses_little = rehearsal::FindRate(simulation.spec, simulation.demand, 10);
  return simulation;
}

double PercentRefused(const rehearsal::Served& served) {
  return served.asked == 0
             ? 0
             : 100 * static_cast<double>(served.refused()) / static_cast<double>(served.asked);
}

Object FieldsOf(const Simulation& simulation, const rehearsal::Served& served) {
  Object fields = {{"asked_milli", served.asked},
                   {"admitted_milli", served.admitted},
                   {"refused_milli", served.refused()},
                   {"refused_percent", PercentRefused(served)}};
  if (served.refused() > 0) {
    fields.push_back({"worst_second", simulation.demand.ShowSecond(served.worst_second)});
    fields.push_back({"worst_refused_milli", served.worst_refused});
    fields.push_back({"longest_from", simulation.demand.ShowSecond(served.longest_from)});
    fields.push_back({"longest_ms", ToMillis(Seconds(served.longest))});
  }
  return fields;
}

std::vector<Object> RegionRows(const Simulation& simulation) {
  std::vector<Object> rows;
  for (std::size_t i = 0; i < simulation.spec.regions.size(); ++i) {
    Object row = {{"region", simulation.spec.regions[i].name}};
    for (Field& field : FieldsOf(simulation, simulation.replay.regions[i])) {
      row.push_back(std::move(field));
    }
    rows.push_back(std::move(row));
  }
  return rows;
}

Object JsonAnswer(const Simulation& simulation) {
  Object answer = {{"outcome", "OK"},
                   {"rate_milli", simulation.spec.limit.rate},
                   {"burst_milli", simulation.spec.limit.burst},
                   {"shadow", simulation.spec.shadow},
                   {"first_second", simulation.demand.ShowSecond(0)},
                   {"length_ms", ToMillis(Seconds(simulation.demand.seconds))}};
  for (Field& field : FieldsOf(simulation, simulation.replay.all)) {
    answer.push_back(std::move(field));
  }
  answer.push_back({"regions", RegionRows(simulation)});
  Object enough;
  if (simulation.refuses_nothing.has_value()) {
    enough.push_back({"refuses_nothing_rate_milli", *simulation.refuses_nothing});
  }
  if (simulation.refuses_little.has_value()) {
    enough.push_back({"refuses_1_percent_rate_milli", *simulation.refuses_little});
  }
  answer.push_back({"enough", std::move(enough)});
  return answer;
}

std::string EnoughInWords(const Simulation& simulation) {
  if (!simulation.refuses_little.has_value()) {
    return "no rate with that burst: try a larger one";
  }
  const std::string little = ShowRate(*simulation.refuses_little) + " would refuse 1 % at most";
  return simulation.refuses_nothing.has_value()
             ? fmt::format("{} would refuse nothing, {}", ShowRate(*simulation.refuses_nothing),
                           little)
             : little + "; to refuse nothing, try a larger burst";
}

Object TextAnswer(const Simulation& simulation) {
  const rehearsal::Served& all = simulation.replay.all;
  const rehearsal::Demand& demand = simulation.demand;
  Object answer = {
      {"pool", fmt::format("{} with a burst of {}", ShowRate(simulation.spec.limit.rate),
                           ShowTokens(simulation.spec.limit.burst))},
      {"asked",
       fmt::format("{} within {}", ShowTokens(all.asked), ShowDuration(Seconds(demand.seconds)))},
      {"admitted",
       simulation.spec.shadow ? "everything, since it is a shadow" : ShowTokens(all.admitted)},
      {"refused", fmt::format("{}{} ({:.2f} %)", simulation.spec.shadow ? "would be " : "",
                              ShowTokens(all.refused()), PercentRefused(all))}};
  if (all.refused() > 0) {
    answer.push_back({"worst", fmt::format("{} refused in second {}", ShowTokens(all.worst_refused),
                                           demand.ShowSecond(all.worst_second))});
    answer.push_back({"longest", fmt::format("{} with refusals in each second, from {}",
                                             ShowDuration(Seconds(all.longest)),
                                             demand.ShowSecond(all.longest_from))});
  }
  answer.push_back({"enough", EnoughInWords(simulation)});
  answer.push_back({"regions", RegionRows(simulation)});
  return answer;
}

// Rates of the plot, for one second each.
std::vector<Object> PointsOf(const Simulation& simulation) {
  const rehearsal::Replay& replay = simulation.replay;
  std::vector<Object> points;
  for (std::uint32_t i = 0; i < replay.points.front().size(); ++i) {
    const std::uint32_t begin = i * replay.point_seconds;
    const std::uint32_t seconds = std::min(replay.point_seconds, simulation.demand.seconds - begin);
    std::vector<Object> regions;
    for (std::size_t region = 0; region < replay.points.size(); ++region) {
      const rehearsal::Point& point = replay.points[region][i];
      regions.push_back({{"region", simulation.spec.regions[region].name},
                         {"offered_rate_milli", point.asked / seconds},
                         {"admitted_rate_milli", point.admitted / seconds},
                         {"leased_rate_milli", point.leased / seconds}});
    }
    points.push_back(
        {{"second", simulation.demand.ShowSecond(begin)}, {"regions", std::move(regions)}});
  }
  return points;
}

int RunSimulate(const Invocation& invocation, const SimulateOptions& options) {
  const auto simulation = Simulate(options);
  if (!simulation.ok()) {
    PrintError(invocation.format, simulation.error());
    return ExitCodeOf(simulation.error());
  }
  Print(invocation.format,
        invocation.format == Format::kJson ? JsonAnswer(*simulation) : TextAnswer(*simulation));
  Status written;
  if (!options.plot.empty()) {
    written = WriteFile(
        options.plot, rehearsal::ToPlot(simulation->spec, simulation->demand, simulation->replay));
  }
  if (written.ok() && !options.json.empty()) {
    Object answer = JsonAnswer(*simulation);
    answer.push_back({"points", PointsOf(*simulation)});
    written = WriteFile(options.json, ToJson(answer) + "\n");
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
                         "Try a pool with a recorded demand, to size it before it is made: who "
                         "would be refused how much, and which rate would be enough. Needs no "
                         "service.");
  verb.Path("FILE", options->file,
            "CSV with a second, a region and a number of requests in each row")
      .Required();
  AddPoolOptions(verb, options->pool, true);
  verb.Path("--plot", options->plot, "Write what was offered, admitted and leased as SVG")
      .Path("--json", options->json,
            "Write the answer to this file as JSON, with the plot's points")
      .Example("holdfast quota simulate demand.csv --rate 30000/min --burst 6000 --regions eu,us")
      .Exits({})
      .Run([options](const Invocation& invocation) { return RunSimulate(invocation, *options); });
}

}  // namespace holdfast::cli
