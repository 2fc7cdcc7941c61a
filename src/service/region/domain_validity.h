// Tracks until when this leader may serve each of the region's domains.
//
// A domain may be served if the log has activated it and its validity has not ended. Two things
// extend the validity: a renewal in the global tier, and, while the tier is unreachable, a promise
// from every other region not to serve the domain (the failsafe). These are the rules G1 and G9 of
// docs/internals/protocols/regions.md. Validity is measured on this node's clock, so a new leader
// starts with none. No I/O; not thread-safe.
#pragma once

#include <algorithm>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "service/engine/status.h"
#include "service/region/internal_client.h"
#include "service/region/local_region.h"
#include "service/region/peer_regions.h"
#include "service/region/renewer.h"
#include "service/region/tier_cache.h"
#include "service/region/tier_membership.h"

namespace holdfast::region {

class DomainValidity {
 public:
  // All arguments must outlive this object.
  DomainValidity(const LocalRegion& local, InternalClient& client, const TierCache& tier,
                 const TierMembership& membership, const Renewer& renewer)
      : local_(local), client_(client), tier_(tier), membership_(membership), renewer_(renewer) {}

  // Extends the validity of the domains that `topology`, the response to a renewal, shows as this
  // region's. The log must have committed it. Returns the domains whose epoch had no validity yet.
  std::vector<core::Domain> ExtendByRenewal(const core::Topology& topology, BootTime valid_from);
  // While renewals fail, asks the other regions for promises, and extends the validity of each
  // domain for which all of them have promised.
  void ExtendByPromises(PeerRegions& peers, BootTime now);
  // Logs which domains have no validity whenever that changes, so that every node can end their
  // watches.
  void LogLapses(BootTime now);

  // Returns whether this leader may respond for the domain under this epoch now.
  bool Serves(std::string_view domain, std::uint64_t epoch, BootTime now) const;
  // Explains why a domain of this region is not served. The text continues the sentence "domain D
  // is in region R, and ...".
  std::string WhyNotServed(std::string_view domain) const;

  // These add the remaining validity to a status response and to the metrics.
  void Describe(core::ActiveDomainView& view, BootTime now) const;
  void Describe(engine::RegionStats& stats, BootTime now) const;

 private:
  struct Validity {
    std::uint64_t epoch = 0;
    BootTime renewed_until{};
    BootTime promised_until{};
    BootTime until() const { return std::max(renewed_until, promised_until); }
  };

  const Validity* Find(std::string_view domain, std::uint64_t epoch) const;
  Validity& FindOrReset(const std::string& domain, std::uint64_t epoch);
  std::vector<core::DomainEpoch> ListActiveDomains() const;

  const LocalRegion& local_;
  InternalClient& client_;
  const TierCache& tier_;
  const TierMembership& membership_;
  const Renewer& renewer_;
  std::map<std::string, Validity, std::less<>> validities_;  // By domain.
  bool logging_lapses_ = false;
};

}  // namespace holdfast::region
