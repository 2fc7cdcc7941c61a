// Where a region decides to take over a domain from another region.
//
// A domain is a group of lock namespaces that exactly one region serves at a time. The global tier,
// an etcd that all regions share, records the owner of each domain. The leader of each region
// renews the region's record in the tier four times per *validity* (6 s by default), and may serve
// its domains for one validity after it sent a successful renewal. So once a record has not changed
// for a whole validity, that region's right to serve has run out, whether it is dead or cut off.
//
// A region takes over a domain that it does not serve in two cases:
//
// 1. Planned move. The owner has released the domain. The successor that the owner named takes it
//    at once. If the successor has not done so within one validity, the owner takes it back. Only
//    these two have the domain's records of runs, so any other region needs a promotion.
//
// 2. Promotion. The owner has gone silent. All of these must hold:
//    - The owner's record has not changed for one validity, plus an allowance for clock drift.
//    - This region has itself renewed without a gap for half a validity. Otherwise the silence may
//      be an outage of the tier, and the owner gets time to renew after it.
//    - No operator has frozen the domain, and the clocks of the two regions run at the same rate.
//    - If the domain has an advisory namespace (one whose resources do not check fencing tokens),
//      the owner has been silent for the takeover delay (one minute). A promotion blocks such a
//      namespace until its old leases have expired, which usually costs more than waiting for the
//      owner to return.
//    - The domain was not promoted within the last takeover delay, so it cannot bounce around.
//      To know that, this region must have recorded the current owner in its replicated log.
//
// In both cases all other regions must already know that this region exists. A region that cannot
// reach the tier keeps serving if every region that it knows promises not to serve in its place
// (the failsafe), so an unknown region could end up serving beside it.
//
// These are the rules G4, G7, G10 and G11 of docs/internals/protocols/regions.md. The functions
// here are pure. DomainTakeover collects the facts and writes the new owner in a transaction that
// fails if the old owner has renewed meanwhile.
#pragma once

#include <cstdint>
#include <optional>

#include "common/base/planted.h"
#include "common/base/time.h"
#include "service/core/domains/topology.h"

namespace holdfast::region {

// An owner stops serving this much early, and a region that waits for it waits this much longer.
inline constexpr Duration kSafetyMargin = Millis(50);

// Returns how long a region's record must stay unchanged until that region has certainly stopped
// serving: the validity, plus 2 % for clock drift, plus the margin.
constexpr Duration OwnerExpiryTime(Duration validity) {
  return core::AddClockDrift(validity) + kSafetyMargin;
}

// What this region's leader knows about one domain that it does not serve. A record counts as
// unchanged only from the moment at which this leader first saw it.
struct TakeoverFacts {
  Duration validity{};
  Duration takeover_delay{};

  // Whether the replicated logs of all other regions know that this region has joined.
  bool known_to_all_regions = false;
  // For how long this region has renewed without a gap. Empty if it is not renewing now.
  std::optional<Duration> renewing_for = {};

  // For how long the owner's record in the tier has not changed.
  Duration owner_silent_for{};
  // Whether the owner's clock was measured to run more than 2 % faster or slower than this one.
  bool owner_clock_drifts = false;

  // Whether the owner has released the domain in a planned move, and whether for this region.
  bool released = false;
  bool released_to_this_region = false;
  // Whether this region is that owner.
  bool released_by_this_region = false;
  // For how long the domain's record in the tier has not changed.
  Duration domain_unchanged_for{};
  // Whether an operator has forbidden automatic promotions with `holdfast region freeze`.
  bool frozen = false;
  // Whether all namespaces are protected by fencing tokens, so that a promotion blocks none.
  bool all_namespaces_fenced = false;
  // Whether this region's log has recorded the current owner. Until then the next field is unknown.
  bool ownership_logged = false;
  // How long ago the current owner got the domain. Empty unless it got it by a promotion.
  std::optional<Duration> promoted_ago = {};

  bool IsPartyToRelease() const { return released_to_this_region || released_by_this_region; }
};

// Either to take the domain over now, or the first reason not to.
enum class TakeoverDecision : std::uint8_t {
  kTakeOver,
  kNotKnownToAllRegions,
  kWaitForSuccessor,
  kFrozen,
  kOwnerNotExpired,
  kOwnershipNotLogged,
  kWaitForAdvisoryOwner,
  kPromotedRecently,
  kClockDrift,
};

// Returns whether the owner's right to serve has run out while the tier was working. This is the
// safety condition of a promotion, so `holdfast region promote` waits for it too, unless forced.
// Planted() is true only in tests, which enable a deliberate bug to prove that a checker finds it.
inline bool HasOwnerExpired(const TakeoverFacts& facts) {
  const Duration expiry =
      Planted(Bug::kPromotedEarly) ? facts.validity * 3 / 4 : OwnerExpiryTime(facts.validity);
  return facts.owner_silent_for >= expiry && facts.renewing_for.has_value() &&
         *facts.renewing_for >= facts.validity / 2;
}

// Decides whether this region takes the domain over now, without an operator.
inline TakeoverDecision DecideTakeover(const TakeoverFacts& facts) {
  if (!facts.known_to_all_regions) {
    return TakeoverDecision::kNotKnownToAllRegions;
  }
  if (facts.released && !facts.released_to_this_region &&
      facts.domain_unchanged_for < facts.validity) {
    return TakeoverDecision::kWaitForSuccessor;
  }
  if (facts.IsPartyToRelease()) {
    return TakeoverDecision::kTakeOver;
  }
  if (facts.frozen) {
    return TakeoverDecision::kFrozen;
  }
  if (!HasOwnerExpired(facts)) {
    return TakeoverDecision::kOwnerNotExpired;
  }
  if (!facts.ownership_logged) {
    return TakeoverDecision::kOwnershipNotLogged;
  }
  if (!facts.all_namespaces_fenced && facts.owner_silent_for < facts.takeover_delay) {
    return TakeoverDecision::kWaitForAdvisoryOwner;
  }
  if (facts.promoted_ago.has_value() && *facts.promoted_ago < facts.takeover_delay) {
    return TakeoverDecision::kPromotedRecently;
  }
  if (facts.owner_clock_drifts) {
    return TakeoverDecision::kClockDrift;
  }
  return TakeoverDecision::kTakeOver;
}

}  // namespace holdfast::region
