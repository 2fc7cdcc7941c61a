// Declares the pool options and applies them to a pool's configuration.
#include "programs/holdfast/pool_options.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <utility>

#include <fmt/format.h>

#include "common/cmdline/quota_text.h"

namespace holdfast::cli {
namespace {

Result<std::uint32_t> ParseWeight(const std::string& text) {
  std::uint32_t weight = 0;
  const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), weight);
  if (error != std::errc() || end != text.data() + text.size() || weight < 1 || weight > 1000) {
    return InvalidArgument("weight", "1 to 1000",
                           fmt::format("weight \"{}\" is not a whole number from 1 to 1000", text));
  }
  return weight;
}

using Regions = std::vector<client::PoolRegion>;

// Applies REGION=VALUE pairs, such as "a=2" from --weight, to the named regions.
template <typename Parse, typename Set>
Status SetEach(Regions& regions, const char* field, const std::map<std::string, std::string>& pairs,
               const Parse& parse, const Set& set) {
  for (const auto& [name, text] : pairs) {
    const auto region = std::find_if(
        regions.begin(), regions.end(),
        [&wanted = name](const client::PoolRegion& one) { return one.name == wanted; });
    if (region == regions.end()) {
      std::string known;
      for (const client::PoolRegion& one : regions) {
        known += (known.empty() ? "" : ", ") + one.name;
      }
      return InvalidArgument(field, "REGION=VALUE with a region of the pool: " + known,
                             fmt::format("the pool has no region \"{}\"", name));
    }
    const auto value = parse(text);
    if (!value.ok()) {
      return value.error();
    }
    set(*region, *value);
  }
  return {};
}

// Replaces the list of regions. Those that remain keep their weight and floor.
void SetRegions(Regions& regions, const std::vector<std::string>& names) {
  Regions next;
  for (const std::string& name : names) {
    const auto known = std::find_if(
        regions.begin(), regions.end(),
        [&wanted = name](const client::PoolRegion& one) { return one.name == wanted; });
    next.push_back(known == regions.end()
                       ? client::PoolRegion{.name = name, .weight = 1, .floor = {}}
                       : *known);
  }
  regions = std::move(next);
}

}  // namespace

Status Apply(const PoolOptions& options, client::PoolSpec& spec) {
  const auto set = [](const auto& option, auto& field) { field = option.value_or(field); };
  set(options.rate, spec.limit.rate);
  set(options.burst, spec.limit.burst);
  set(options.lease, spec.lease);
  set(options.reserve, spec.reserve);
  set(options.unfunded, spec.unfunded);
  set(options.shadow, spec.shadow);
  if (!options.regions.empty()) {
    SetRegions(spec.regions, options.regions);
  }
  using Region = client::PoolRegion;
  for (const Status& status :
       {SetEach(spec.regions, "weight", options.weights, ParseWeight,
                [](Region&region, std::uint32_t weight) { region.weight = weight; }),
        SetEach(
            spec.regions, "floor", options.floors,
            [](const std::string&text) { return ParseRate("floor", text, 0); },
            [](Region&region, MilliTokens rate) { region.floor.rate = rate; }),
        SetEach(
            spec.regions, "floor_burst", options.burst_floors,
            [](const std::string&text) { return ParseTokens("floor_burst", text, 0); },
            [](Region&region, MilliTokens burst) { region.floor.burst = burst; })}) {
    if (!status.ok()) {
      return status;
    }
  }
  return {};
}

void AddPoolOptions(Verb& verb, PoolOptions& options, bool create) {
  const auto needed = [&] {
    if (create) {
      verb.Required();
    }
  };
  verb.Rate("--rate", options.rate, 1, "Rate that all regions share: 500/s, 30000/min, 30k/min");
  needed();
  verb.Tokens("--burst", options.burst, kOneToken,
              "Tokens that may be spent at once, beyond the rate");
  needed();
  verb.Names("--regions", options.regions,
             create ? "Regions whose agents may spend the pool"
                    : "New list of regions; regions that remain keep their weight");
  needed();
  verb.Time("--lease", options.lease,
            "How long a region keeps admitting requests while the service is unreachable (10s)")
      .Tokens("--reserve", options.reserve, 0,
              "Tokens that each region may spend after its lease expires; 0 means none")
      .Flag(create ? "--unfunded" : "--unfunded,!--funded", options.unfunded,
            "Add the reserves on top of the burst instead of taking them out of it")
      .Flag(create ? "--shadow" : "--shadow,!--no-shadow", options.shadow,
            "Shadow mode: admit every request, and count those that would be rejected")
      .Pairs("--weight", options.weights, "Relative share of a region, such as a=2 (1)")
      .Pairs("--floor", options.floors, "Guaranteed rate of a region, such as a=15/s")
      .Pairs("--floor-burst", options.burst_floors, "Guaranteed burst of a region, such as a=100");
}

}  // namespace holdfast::cli
