// The rules that hold between regions, judged by what their leaders answer and when: I13, and I2
// and I7 over promotions. No single log can show them. Times are true ones, so this is for
// simulations. Not thread-safe.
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
  struct Tenant {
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

  // Each gives the rule that is broken, or nothing. `others`: who else would answer at this moment.
  std::string OnAnswer(const std::string& domain, const Tenant& by,
                       const std::vector<Tenant>& others);
  std::string OnGrant(const Lock& lock, std::uint64_t epoch, core::Token token, BootTime now);
  // In an advisory namespace somebody relies on this lease until then, or until OnLetGo.
  void OnPromise(const Lock& lock, std::uint64_t epoch, const Id128& lease, BootTime until);
  void OnLetGo(const Id128& lease) { let_go_.insert(lease); }
  // A leader that is deposed may still give what had committed before the release.
  void OnRelease(const std::string& domain, std::uint64_t epoch) {
    released_.emplace(domain, epoch);
  }

 private:
  struct Tokens {
    core::Token lowest = 0;
    core::Token highest = 0;
  };
  struct Promise {
    std::uint64_t epoch = 0;
    Id128 lease{};
    BootTime until{};
  };

  std::map<std::string, std::map<std::uint64_t, std::string>> regions_;  // by domain and epoch
  std::map<std::string, std::map<std::uint64_t, Tokens>> tokens_;
  std::map<Lock, std::vector<Promise>> promises_;
  std::set<Id128> let_go_;
  std::set<std::pair<std::string, std::uint64_t>> released_;
};

}  // namespace holdfast::check
