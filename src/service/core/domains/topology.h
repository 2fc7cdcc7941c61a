// What the global tier says about regions and domains, as plain data. docs/REGIONS.md has the
// rules, G1 to G12, which the comments name.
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

// All records of the tier are written in one transaction of etcd, which has 128 operations.
inline constexpr std::size_t kRegionsMax = 16;
inline constexpr std::size_t kDomainsMax = 96;
inline constexpr std::size_t kDomainNamespacesMax = 32;
inline constexpr std::size_t kRegionAddressesMax = 16;
inline constexpr Duration kValidityMin = Seconds(2);
inline constexpr Duration kValidityMax = Seconds(600);

// A clock may be wrong by one part in so many: rho is 2 %.
inline constexpr std::int64_t kClockErrorOneIn = 50;
// On any clock, at least `real` has passed after this.
constexpr Duration Stretched(Duration real) {
  return real + real / kClockErrorOneIn;
}
// On any clock, at most `real` has passed after this.
constexpr Duration Shrunk(Duration real) {
  return real / (kClockErrorOneIn + 1) * kClockErrorOneIn;
}

template <typename Items>
auto* FindNamed(Items& items, std::string_view name) {
  const auto found =
      std::find_if(items.begin(), items.end(), [&](const auto& item) { return item.name == name; });
  return found == items.end() ? nullptr : &*found;
}

struct Region {
  std::string name = {};
  std::uint64_t number = 0;  // in the order of joining
  Id128 log_id{};
  bool reborn = false;     // a log before this one may have given promises (G12)
  std::uint64_t roll = 0;  // the highest number of a region that its log has seen (G11)
  Token ceiling = 0;       // no token of its domains is above it (G3)
  std::vector<std::string> addresses = {};  // for the other regions
  std::vector<std::string> client_addresses = {};

  bool operator==(const Region&) const = default;
};

struct DomainNamespace {
  std::string name = {};  // "eu.equities"
  Policy policy = {};
  Duration promise{};  // P: nothing that was promised in it lasts longer (G8)
  Duration block{};    // that the epoch begins with

  bool operator==(const DomainNamespace&) const = default;
};

struct Domain {
  std::string name = {};
  std::uint64_t epoch = 0;
  std::uint64_t version = 0;  // rises with each write, also over a tier that was rebuilt
  std::string owner = {};
  Token floor = 0;        // the owner's tokens are above it
  bool promoted = false;  // the epoch began by gate one, and not by a release
  bool released = false;
  std::string successor = {};  // for whom it is released
  bool frozen = false;
  std::vector<DomainNamespace> namespaces = {};

  bool operator==(const Domain&) const = default;
};

// Why a domain began a new epoch. These words are stored in the global tier, and shown in the API
// and the audit log.
namespace move_cause {
inline constexpr const char* kCreated = "CREATED";
inline constexpr const char* kPlannedMove = "PLANNED_MOVE";
inline constexpr const char* kPromotion = "PROMOTION";
inline constexpr const char* kRecovery = "RECOVERY";  // a log or the global tier had lost state
}  // namespace move_cause

// The beginning of one epoch of a domain.
struct DomainMove {
  std::string domain = {};
  std::uint64_t epoch = 0;
  std::string cause = {};
  std::string from = {};  // empty: the domain is new, or its previous owner is not known
  std::string to = {};
  WallTime at{};  // for display only
};

// One answer of the tier, without what changes with each renewal.
struct World {
  Id128 id{};                 // zero: nothing is known
  std::uint64_t era = 0;      // rises when the tier is rebuilt; its revisions begin anew then
  std::int64_t revision = 0;  // at which it was read
  Duration validity{};        // V
  std::vector<Region> regions = {};
  std::vector<Domain> domains = {};

  bool SaysTheSame(const World& other) const {
    return id == other.id && era == other.era && validity == other.validity &&
           regions == other.regions && domains == other.domains;
  }
};

// P of a namespace in which nothing is left of an earlier policy.
inline Duration PromiseOf(const Policy& policy) {
  return policy.protection == Guarantee::kFenced ? Duration{} : policy.ttl_max + policy.lock_delay;
}

template <typename A>
void Archive(A& a, Region& r) {
  a(r.name, r.number, r.log_id, r.reborn, r.roll, r.ceiling, r.addresses, r.client_addresses);
}
template <typename A>
void Archive(A& a, DomainNamespace& n) {
  a(n.name, n.policy, n.promise, n.block);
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
void Archive(A& a, World& w) {
  a(w.id, w.era, w.revision, w.validity, w.regions, w.domains);
}

}  // namespace holdfast::core
