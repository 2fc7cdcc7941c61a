// The regions and domains that the global tier describes, as plain data.
//
// A region is a replicated cluster with a log of its own. A domain is a group of namespaces, such
// as "eu" for "eu.equities", that one region serves at a time. The global tier is an etcd that all
// regions share, and that records the owner of each domain. docs/internals/protocols/regions.md has
// the rules.
#pragma once

#include <algorithm>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/namespaces/policy.h"
#include "service/core/terms.h"

namespace holdfast::core {

// A rebuild writes all records of the tier in one etcd transaction, which has at most 128
// operations. That limits the number of regions and domains.
inline constexpr std::size_t kRegionsMax = 16;
inline constexpr std::size_t kDomainsMax = 96;
inline constexpr std::size_t kDomainNamespacesMax = 32;
inline constexpr std::size_t kRegionAddressesMax = 16;
inline constexpr Duration kValidityMin = Seconds(2);
inline constexpr Duration kValidityMax = Seconds(600);
inline constexpr Duration kPromotionBlockMax = Seconds(172'800);

// A clock may run fast or slow by one part in this many, which is 2 %.
inline constexpr std::int64_t kClockErrorOneIn = 50;
// Returns how long to wait on any clock to be sure that at least `real` has passed.
constexpr Duration AddClockDrift(Duration real) {
  return real + real / kClockErrorOneIn;
}
// Returns how long one can wait on any clock and be sure that at most `real` has passed.
constexpr Duration SubtractClockDrift(Duration real) {
  return real / (kClockErrorOneIn + 1) * kClockErrorOneIn;
}

// Returns the first item whose field `name` has this value, or null.
template <typename Items>
auto* FindByName(Items& items, std::string_view name) {
  const auto found =
      std::find_if(items.begin(), items.end(), [&](const auto& item) { return item.name == name; });
  return found == items.end() ? nullptr : &*found;
}

struct Region {
  std::string name = {};
  // Regions are numbered in the order in which they join.
  std::uint64_t number = 0;
  Id128 log_id{};
  // Whether the region has lost a log or was removed before. It may then have given failsafe
  // promises that its log does not know.
  bool had_earlier_log = false;
  // The highest number of a region that this region's log has seen.
  std::uint64_t highest_region_seen = 0;
  // No fencing token of the region's domains is above this value.
  Token ceiling = 0;
  // Where other regions, and where clients, reach its nodes.
  std::vector<std::string> addresses = {};
  std::vector<std::string> client_addresses = {};

  bool operator==(const Region&) const = default;
};

struct DomainNamespace {
  std::string name = {};  // The full name, such as "eu.equities".
  Policy policy = {};
  // How long a promotion blocks grants, called P in the docs. No lease of an advisory namespace,
  // with its lock-delay, lasts longer. It is zero for a fenced namespace.
  Duration promotion_block{};
  // How long grants are blocked at the start of the domain's current epoch.
  Duration initial_block{};

  bool operator==(const DomainNamespace&) const = default;
};

struct Domain {
  std::string name = {};
  // Rises each time the domain starts empty: at a new owner, or after state was lost.
  std::uint64_t epoch = 0;
  // Rises with each write of the record, also across a rebuild of the tier.
  std::uint64_t version = 0;
  std::string owner = {};
  // The owner's fencing tokens are above this value.
  Token floor = 0;
  // Whether the owner took the domain from a silent region, as opposed to a planned move.
  bool promoted = false;
  // Whether the owner has given the domain up in a planned move, and for which region.
  bool released = false;
  std::string successor = {};
  // Whether an operator has forbidden automatic promotions.
  bool frozen = false;
  std::vector<DomainNamespace> namespaces = {};

  // Whether that region owns the domain and has not released it.
  bool IsHeldBy(std::string_view region) const { return owner == region && !released; }
  // Whether a promotion would block none of the namespaces.
  bool IsAllFenced() const {
    return std::all_of(namespaces.begin(), namespaces.end(), [](const DomainNamespace& entry) {
      return entry.promotion_block == Duration{};
    });
  }
  bool operator==(const Domain&) const = default;
};

// Why a domain began a new epoch. These words are stored in the global tier, and shown in the API
// and the audit log.
namespace move_cause {
inline constexpr const char* kCreated = "CREATED";
inline constexpr const char* kPlannedMove = "PLANNED_MOVE";
inline constexpr const char* kPromotion = "PROMOTION";
inline constexpr const char* kRecovery = "RECOVERY";  // A log or the global tier had lost state.
}  // namespace move_cause

// The beginning of one epoch of a domain.
struct DomainMove {
  std::string domain = {};
  std::uint64_t epoch = 0;
  std::string cause = {};
  std::string from = {};  // Empty if the domain is new, or its previous owner is not known.
  std::string to = {};
  WallTime at{};  // For display only.
};

// One response of the global tier, without the fields that change with each renewal.
struct Topology {
  // Identifies the tier. It is zero if nothing is known.
  Id128 id{};
  // The era rises when the tier is rebuilt, and its revisions start again then.
  std::uint64_t era = 0;
  // The etcd revision at which the tier was read.
  std::int64_t revision = 0;
  // How long a renewal lets a region serve its domains, called V in the docs.
  Duration validity{};
  std::vector<Region> regions = {};
  std::vector<Domain> domains = {};

  // These return null if there is no such entry.
  const Region* FindRegion(std::string_view name) const { return FindByName(regions, name); }
  const Domain* FindDomain(std::string_view name) const { return FindByName(domains, name); }
  const DomainNamespace* FindNamespace(std::string_view name) const {
    const Domain* domain = FindDomain(DomainOf(name));
    return domain == nullptr ? nullptr : FindByName(domain->namespaces, name);
  }
  // Compares everything but the revision.
  bool HasSameContent(const Topology& other) const {
    return id == other.id && era == other.era && validity == other.validity &&
           regions == other.regions && domains == other.domains;
  }
};

// Returns the promotion block that a namespace needs once no lease of an earlier policy is left.
inline Duration PromotionBlockOf(const Policy& policy) {
  return policy.protection == Guarantee::kFenced ? Duration{} : policy.ttl_max + policy.lock_delay;
}

// The stored form, in the log and in the global tier.
template <typename A>
void Archive(A& a, Region& r) {
  a(r.name, r.number, r.log_id, r.had_earlier_log, r.highest_region_seen, r.ceiling, r.addresses,
    r.client_addresses);
}
template <typename A>
void Archive(A& a, DomainNamespace& n) {
  a(n.name, n.policy, n.promotion_block, n.initial_block);
}
template <typename A>
void Archive(A& a, Domain& d) {
  a(d.name, d.epoch, d.version, d.owner, d.floor, d.promoted, d.released, d.successor, d.frozen,
    d.namespaces);
}
template <typename A>
void Archive(A& a, DomainMove& m) {
  a(m.domain, m.epoch, m.cause, m.from, m.to, m.at);
}
template <typename A>
void Archive(A& a, Topology& t) {
  a(t.id, t.era, t.revision, t.validity, t.regions, t.domains);
}

}  // namespace holdfast::core
