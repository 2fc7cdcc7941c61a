// Decides where the machines of the global cluster run, which are the voters of the global tier,
// and how long everybody waits for them. A site is a region or a witness. This code has no I/O.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "service/cluster/setup/manifest.h"

namespace holdfast::cluster {

// Beyond this, a renewal of a leased pool would not finish within an agent's timeout.
inline constexpr Duration kRoundTripMax = Millis(300);

Duration ElectionTimeoutFor(Duration round_trip);
Duration ValidityFor(Duration round_trip);

// Returns the voters that run on these machines. They have the same names, and other ports.
Machines VotersOn(Machines machines);

// The manifests of the regions and of their global cluster.
struct Sites {
  std::vector<Manifest> regions;
  Manifest global;

  // Returns null if there is no such region.
  const Manifest* FindRegion(const std::string& name) const;
  // Gives a region these machines. A new one is like the first. Returns its manifest.
  Manifest SetRegion(const std::string& name, const Machines& machines);
  // Returns the region that has a machine of this name. Any other voter is a site of its own.
  std::string SiteOf(const Machine& voter) const;

  // Returns the voters of a new global cluster: one at each site, and five if the machines allow
  // that. `witnesses` are voters already. A region that is `running` gets only one, so that most of
  // its machines serve as before until the tier exists.
  Machines PlaceVoters(const Machines& witnesses, const std::set<std::string>& running) const;
  // These return the voters once a region has been added to `regions`, or without one of them.
  Machines VotersWith(const Manifest& region) const;
  Machines VotersWithout(const std::string& region) const;
  // Returns which site has half of the voters or more, and what to do, or an empty string.
  std::string DescribeImbalance() const;

  // Sets the voters of each region, and the zones of the voters.
  void Link();
  // An error names the flag of `holdfast cluster init` that sets the value.
  Status Check() const;
};

}  // namespace holdfast::cluster
