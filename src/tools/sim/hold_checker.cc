#include "tools/sim/hold_checker.h"

#include <set>
#include <utility>

#include <fmt/core.h>

namespace holdfast::sim {

std::string Belief::SlotName() const {
  return shared.has_value() && shared->slot.has_value()
             ? fmt::format("{}/{}", resource, *shared->slot)
             : "";
}

std::string FindConflict(const std::vector<Belief>& holds) {
  std::uint64_t permits = 0;
  std::string tokens;
  for (const Belief& hold : holds) {
    permits += hold.shared.has_value() ? hold.shared->share.permits : 0;
    tokens += fmt::format(" {}", hold.token);
  }
  std::set<std::string> slots;
  for (const Belief& hold : holds) {
    std::string conflict;
    if (!hold.shared.has_value()) {
      conflict = holds.size() > 1 ? "is exclusive" : "";
    } else if (const std::uint32_t limit = hold.shared->share.limit;
               limit != 0 && permits > limit) {
      conflict = fmt::format("allows {} permits and not {}", limit, permits);
    } else if (!hold.SlotName().empty() && !slots.insert(hold.SlotName()).second) {
      conflict = "has the slot of another";
    }
    if (!conflict.empty()) {
      return fmt::format("tokens{} are in use, and {} {}", tokens, hold.token, conflict);
    }
  }
  return {};
}

void HoldChecker::OnAccess(const std::string& name_space, const Belief& hold,
                           std::vector<Belief> all) {
  CheckOverlap(name_space, hold, std::move(all));
  CheckGuard(name_space, hold.resource, hold, {hold.Fence(), hold.token, hold.shared.has_value()});
  if (const std::string slot = hold.SlotName(); !slot.empty()) {
    CheckGuard(name_space, slot, hold, {hold.token, hold.token, false});
  }
}

void HoldChecker::CheckOverlap(const std::string& name_space, const Belief& hold,
                               std::vector<Belief> all) {
  if (FindConflict(all).empty()) {
    if (all.size() > 1) {
      ++site_.counts()["access beside another holder"];
    }
    return;
  }
  const char* exemption = nullptr;
  std::erase_if(all, [&](const Belief& other) {
    const char* reason = may_overlap ? may_overlap(name_space, hold.token, other.token) : nullptr;
    exemption = reason != nullptr ? reason : exemption;
    return reason != nullptr;
  });
  if (const std::string conflict = FindConflict(all); !conflict.empty()) {
    site_.Violated(
        fmt::format("I8: a client acts on {}/{} while {}", name_space, hold.resource, conflict));
  } else {
    ++site_.counts()[exemption];
  }
}

// A guard rejects every fence below its highest. It must accept a current hold, and afterwards
// reject every former one that the current one excludes.
void HoldChecker::CheckGuard(const std::string& name_space, const std::string& name,
                             const Belief& hold, const Guard& shown) {
  Guard& guard = guards_[{name_space, name}];
  const bool is_compatible = shown.holder == guard.holder || (shown.is_shared && guard.is_shared);
  if (shown.fence > guard.fence || (shown.fence == guard.fence && is_compatible)) {
    guard = shown;
  } else if (const char* exemption =
                 may_reject ? may_reject(name_space, hold, guard.fence) : nullptr) {
    ++site_.counts()[exemption];
  } else if (shown.fence < guard.fence) {
    site_.Violated(fmt::format("I8: the guard of {}/{} rejects the current token {} after fence {}",
                               name_space, name, hold.token, guard.fence));
  } else {
    site_.Violated(fmt::format("I3: the guard of {}/{} still accepts token {} after token {}",
                               name_space, name, guard.holder, hold.token));
  }
}

}  // namespace holdfast::sim
