// Checks the invariants that hold between regions, which no single log can show:
//
// - Two regions never respond for one domain at the same time (I13).
// - Fencing tokens keep rising from one epoch of a domain to the next (I2).
// - A new owner grants no advisory lock while a lease of an earlier epoch still runs (I7).
//
// It needs the true time of each response, so only simulations can use it. Not thread-safe.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "common/base/id.h"
#include "common/base/time.h"
#include "service/core/terms.h"

namespace holdfast::check {

class DomainRules {
 public:
  // A region that serves a domain, and the epoch under which it does.
  struct Owner {
    std::string region;
    std::uint64_t epoch = 0;
  };
  struct Lock {
    std::string name_space;
    std::string resource;
    bool operator<(const Lock& other) const {
      return std::tie(name_space, resource) < std::tie(other.name_space, other.resource);
    }
  };

  // These two return the broken invariant, or an empty string. `others` lists everyone who would
  // respond for the domain at this moment.
  std::string OnResponse(const std::string& domain, const Owner& by,
                         const std::vector<Owner>& others);
  std::string OnGrant(const Lock& lock, std::uint64_t epoch, core::Token token, BootTime now);
  // Records that a client relies on a lease in an advisory namespace until `until`, or until
  // OnLeaseEnded.
  void OnAdvisoryLease(const Lock& lock, std::uint64_t epoch, const Id128& lease, BootTime until);
  void OnLeaseEnded(const Id128& lease) { ended_leases_.insert(lease); }
  // Records a planned release. A deposed leader may still deliver replies that had committed before
  // it, so this epoch may overlap with the next.
  void OnDomainReleased(const std::string& domain, std::uint64_t epoch) {
    released_.emplace(domain, epoch);
  }

 private:
  struct TokenRange {
    core::Token lowest = 0;
    core::Token highest = 0;
  };
  struct AdvisoryLease {
    std::uint64_t epoch = 0;
    Id128 lease{};
    BootTime until{};
  };

  std::map<std::string, std::map<std::uint64_t, std::string>> regions_;  // By domain and epoch.
  std::map<std::string, std::map<std::uint64_t, TokenRange>> tokens_;
  std::map<Lock, std::vector<AdvisoryLease>> advisory_leases_;
  std::set<Id128> ended_leases_;
  std::set<std::pair<std::string, std::uint64_t>> released_;
};

}  // namespace holdfast::check
