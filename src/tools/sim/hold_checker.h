// Checks locks from the side of their clients, by what these believe at the moment of an access to
// the protected resource. It needs no log, so it also sees across agents, regions and restores.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "service/core/locks/messages.h"
#include "tools/sim/site.h"

namespace holdfast::sim {

// A hold whose deadline has not passed on its client's clock.
struct Belief {
  std::string resource;
  core::Token token = 0;
  std::optional<core::SharedHold> shared = {};

  // Returns the token that the guard of the whole lock is shown.
  core::Token Fence() const { return shared.has_value() ? shared->generation : token; }
  // Returns the name of the slot's guard, or an empty text if the hold has no slot.
  std::string SlotName() const;
};

// Returns why these holds of one lock cannot exist together (H1, H2, H8), or an empty text.
std::string FindConflict(const std::vector<Belief>& holds);

class HoldChecker {
 public:
  explicit HoldChecker(Site& site) : site_(site) {}

  // A client accesses the resource under `hold`. `all` are the holds of that lock on which any
  // client relies now, including this one.
  void OnAccess(const std::string& name_space, const Belief& hold, std::vector<Belief> all);

  // These two are optional, and return the name under which to count an exemption, or null. The
  // first allows two holds to overlap. The second allows a guard that has seen `fence` to misjudge
  // a current hold.
  std::function<const char*(const std::string& name_space, core::Token a, core::Token b)>
      may_overlap;
  std::function<const char*(const std::string& name_space, const Belief& hold, core::Token fence)>
      may_reject;

 private:
  // The highest fence that a guard has seen, and the latest hold that came with it.
  struct Guard {
    core::Token fence = 0;
    core::Token holder = 0;
    bool is_shared = false;
  };

  void CheckOverlap(const std::string& name_space, const Belief& hold, std::vector<Belief> all);
  void CheckGuard(const std::string& name_space, const std::string& name, const Belief& hold,
                  const Guard& shown);

  Site& site_;
  std::map<std::pair<std::string, std::string>, Guard> guards_;  // By namespace and name.
};

}  // namespace holdfast::sim
