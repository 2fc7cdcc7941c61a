#include "service/cluster/setup/sites.h"

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "service/core/checks.h"
#include "service/core/domains/topology.h"

namespace holdfast::cluster {
namespace {

// The ports in between belong to the region's machine and to an agent.
constexpr int kVoterPortDistance = 30;
constexpr std::size_t kVotersWanted = 5;
// Further regions get no voter, which leaves room for replacing one.
constexpr std::size_t kVotersMax = 7;

using VotersBySite = std::map<std::string, std::size_t>;

VotersBySite CountVoters(const Sites& sites, const Machines& voters) {
  VotersBySite counts;
  for (const Machine& voter : voters) {
    ++counts[sites.SiteOf(voter)];
  }
  return counts;
}

// Returns a site whose loss would cost the quorum, or an empty string.
std::string FindDominantSite(const Sites& sites, const Machines& voters) {
  for (const auto& [site, count] : CountVoters(sites, voters)) {
    if (2 * count >= voters.size()) {
      return site;
    }
  }
  return {};
}

}  // namespace

// etcd's tuning guide asks for ten round trips.
Duration ElectionTimeoutFor(Duration round_trip) {
  return std::max<Duration>(Millis(500), 10 * round_trip);
}

// If etcd's leader can send but not receive, it takes up to two timeouts to step down, and the
// election takes two more. A promotion follows one validity later, which must be within two in all.
Duration ValidityFor(Duration round_trip) {
  return std::max<Duration>(Seconds(6), 5 * ElectionTimeoutFor(round_trip));
}

Machines VotersOn(Machines machines) {
  for (Machine& machine : machines) {
    machine.port += kVoterPortDistance;
  }
  return machines;
}

const Manifest* Sites::FindRegion(const std::string& name) const {
  const auto found = std::ranges::find(regions, name, &Manifest::region);
  return found == regions.end() ? nullptr : &*found;
}

Manifest Sites::SetRegion(const std::string& name, const Machines& machines) {
  if (FindRegion(name) == nullptr) {
    regions.push_back(CreateLike(regions.empty() ? global : regions.front(), name));
  }
  Manifest& region = *std::ranges::find(regions, name, &Manifest::region);
  region.machines = machines;
  Link();
  return region;
}

std::string Sites::SiteOf(const Machine& voter) const {
  for (const Manifest& region : regions) {
    if (FindMachine(region.machines, voter.name) != nullptr) {
      return region.region;
    }
  }
  const auto zone = global.zones.find(voter.name);
  return zone == global.zones.end() ? voter.name : zone->second;
}

Machines Sites::PlaceVoters(const Machines& witnesses, const std::set<std::string>& running) const {
  Machines chosen;
  Machines seconds;
  for (const Manifest& region : regions) {
    const Machines voters = VotersOn(region.machines);
    if (chosen.size() + witnesses.size() < kVotersMax) {
      chosen.push_back(voters.front());
    }
    if (voters.size() > 1 && !running.contains(region.region)) {
      seconds.push_back(voters[1]);
    }
  }
  chosen.insert(chosen.end(), witnesses.begin(), witnesses.end());
  if (chosen.size() >= 3 && chosen.size() + seconds.size() >= kVotersWanted) {
    for (auto second = seconds.begin(); chosen.size() < kVotersWanted; ++second) {
      chosen.push_back(*second);
    }
  }
  return chosen;
}

Machines Sites::VotersWith(const Manifest& region) const {
  Machines voters = global.machines;
  if (voters.size() < kVotersMax && !CountVoters(*this, voters).contains(region.region)) {
    voters.push_back(VotersOn(region.machines).front());
  }
  return voters;
}

Machines Sites::VotersWithout(const std::string& region) const {
  Machines voters = global.machines;
  std::erase_if(voters, [&](const Machine& voter) { return SiteOf(voter) == region; });
  // With three sites or more, one that has half of the voters has at least two.
  while (CountVoters(*this, voters).size() >= 3 && !FindDominantSite(*this, voters).empty()) {
    const std::string site = FindDominantSite(*this, voters);
    const auto last = std::find_if(voters.rbegin(), voters.rend(),
                                   [&](const Machine& voter) { return SiteOf(voter) == site; });
    voters.erase(std::next(last).base());
  }
  return voters;
}

std::string Sites::DescribeImbalance() const {
  const std::string site = FindDominantSite(*this, global.machines);
  return site.empty() || regions.size() < 2
             ? ""
             : site + " has half of the voters or more, so its loss would stop all domains";
}

void Sites::Link() {
  for (Manifest& region : regions) {
    region.voters = global.machines;
    std::stable_partition(region.voters.begin(), region.voters.end(),
                          [&](const Machine& voter) { return SiteOf(voter) == region.region; });
    for (const Machine& machine : region.machines) {
      global.zones[machine.name] = region.region;
    }
  }
}

Status Sites::Check() const {
  if (global.round_trip < Millis(1) || global.round_trip > kRoundTripMax) {
    return InvalidArgument("--round-trip", fmt::format("1ms to {}ms", ToMillis(kRoundTripMax)),
                           "regions need the longest round trip between any two of their sites");
  }
  HF_RETURN_IF_ERROR(core::CheckRange(regions.size(), 1, core::kRegionsMax, "--region"));
  std::set<std::string> used;
  for (const Manifest& region : regions) {
    HF_RETURN_IF_ERROR(names::ValidateLabel(region.region, "--region"));
    HF_RETURN_IF_ERROR(CheckManifest(region));
    if (region.is_global()) {
      return InvalidArgument("--region", "another name", "global is the global cluster's name");
    }
    for (const Machine& machine : region.machines) {
      if (!used.insert(machine.name).second ||
          !used.insert(machine.Address(Port::kClients)).second) {
        return InvalidArgument("--region", "each machine once",
                               machine.name + " is listed in two regions");
      }
    }
  }
  HF_RETURN_IF_ERROR(ParseMachines(FormatMachines(global.machines), "the global cluster"));
  return CheckManifest(global);
}

}  // namespace holdfast::cluster
