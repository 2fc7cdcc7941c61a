// Several locks at once. Not atomic: they are taken one after another, in the order of their
// escaped names, so that two callers who want the same locks cannot block each other for ever.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "holdfast/export.h"
#include "holdfast/hold.h"
#include "holdfast/states.h"

namespace holdfast::client {

// A lock with a mode of its own. The options are those of AcquireRequest.
struct LockItem {
  std::string resource;
  bool shared = false;
  std::optional<std::uint32_t> limit = std::nullopt;
  std::optional<std::uint32_t> permits = std::nullopt;
};

// It needs at least one lock in `resources` or `items`. A repeated name is taken once, in its
// strongest mode: exclusive if any is, and otherwise with the lowest limit and the most permits.
struct AcquireAllGoal {
  std::vector<std::string> resources;  // These are taken in the mode of `acquire`.
  // For each of them; `resource` and `request_id` stay empty. `wait` is the time for all together.
  AcquireRequest acquire;
  Duration stop_time{};                             // as in LockGoal
  std::optional<Duration> max_hold = std::nullopt;  // As in LockGoal, from the grant of each lock.
  std::vector<LockItem> items = {};  // If there are any, `acquire` must not set a mode.
};

// Methods are thread-safe.
class HOLDFAST_API HoldSet {
 public:
  // `holds` in the order in which they were taken.
  explicit HoldSet(std::vector<std::unique_ptr<Hold>> holds);
  // As Release.
  ~HoldSet();
  HoldSet(const HoldSet&) = delete;
  HoldSet& operator=(const HoldSet&) = delete;

  // Whether all of them are held.
  bool EnsureHeld() const;
  // In the order of their names.
  const std::vector<std::unique_ptr<Hold>>& holds() const { return holds_; }
  // In reverse order; returns at once.
  void Release();

 private:
  const std::vector<std::unique_ptr<Hold>> holds_;
};

struct AcquireAllResult {
  std::unique_ptr<HoldSet> held;  // null: nothing is held any more
  LockUpdate failed;              // without `held`: the lock that could not be had, and why
};

}  // namespace holdfast::client
