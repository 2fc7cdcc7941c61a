#include "holdfast/hold_set.h"

#include <algorithm>
#include <map>
#include <utility>

#include "client/library/acquire_all.h"
#include "common/base/lock_name.h"
#include "common/base/share.h"

namespace holdfast::client {
namespace {

// Makes `kept` strong enough for `other`, which is a valid item for the same lock.
void Strengthen(LockItem& kept, const LockItem& other) {
  if (!kept.shared || !other.shared) {
    kept = {kept.resource};
    return;
  }
  if (!kept.limit.has_value() || (other.limit.has_value() && other.limit < kept.limit)) {
    kept.limit = other.limit;
  }
  kept.permits = std::max(kept.permits, other.permits);
}

// Returns each lock once, by its escaped name. All callers must agree on the order, however they
// spell the names.
Result<std::map<std::string, LockItem>> LocksOf(const AcquireAllGoal& goal) {
  if (goal.resources.empty() && goal.items.empty()) {
    return InvalidArgument("resources", "at least one", "resources must be at least one");
  }
  if (!goal.acquire.resource.empty() || !goal.acquire.request_id.empty()) {
    const std::string limit = "without resource and request_id, which are set for each lock";
    return InvalidArgument("acquire", limit, "acquire must be " + limit);
  }
  if (!goal.items.empty() && goal.acquire.is_shared()) {
    const std::string limit = "without shared, limit and permits, since each item has its own mode";
    return InvalidArgument("acquire", limit, "acquire must be " + limit);
  }
  std::vector<LockItem> items = goal.items;
  for (const std::string& name : goal.resources) {
    items.push_back({name, goal.acquire.shared, goal.acquire.limit, goal.acquire.permits});
  }
  std::map<std::string, LockItem> locks;
  for (LockItem& item : items) {
    if (const Status valid = CheckShareOptions(item.limit, item.permits); !valid.ok()) {
      return valid.error().WithContext(ReadableLockName(item.resource));
    }
    item.shared |= item.limit.has_value();
    Strengthen(locks.emplace(EscapedLockName(item.resource), item).first->second, item);
  }
  for (const auto& [escaped, item] : locks) {
    if (const Status valid = CheckShareOptions(item.limit, item.permits); !valid.ok()) {
      return valid.error().WithContext(ReadableLockName(item.resource) + " is repeated");
    }
  }
  return locks;
}

}  // namespace

HoldSet::HoldSet(std::vector<std::unique_ptr<Hold>> holds) : holds_(std::move(holds)) {}

HoldSet::~HoldSet() {
  Release();
}

bool HoldSet::EnsureHeld() const {
  return std::all_of(holds_.begin(), holds_.end(),
                     [](const std::unique_ptr<Hold>& hold) { return hold->EnsureHeld(); });
}

void HoldSet::Release() {
  for (auto hold = holds_.rbegin(); hold != holds_.rend(); ++hold) {
    (*hold)->Release();
  }
}

AcquireAllResult AcquireInOrder(const AcquireAllGoal& goal, const std::function<BootTime()>& now,
                                const std::function<std::unique_ptr<Hold>(const LockGoal&)>& lock) {
  LockUpdate failed;
  const auto locks = LocksOf(goal);
  if (!locks.ok()) {
    failed.state = LockState::kNotAcquired;
    failed.error = locks.error();
    return {nullptr, failed};
  }
  const BootTime deadline = now() + goal.acquire.wait;
  std::vector<std::unique_ptr<Hold>> holds;
  for (const auto& [escaped, item] : *locks) {
    LockGoal one{.acquire = goal.acquire,
                 .value = {},
                 .stop_time = goal.stop_time,
                 .max_hold = goal.max_hold};
    one.acquire.resource = item.resource;
    one.acquire.shared = item.shared;
    one.acquire.limit = item.limit;
    one.acquire.permits = item.permits;
    one.acquire.wait = std::max(deadline - now(), Duration::zero());
    holds.push_back(lock(one));
    if (const LockUpdate update = holds.back()->WaitUntilAcquired(); IsFinal(update.state)) {
      failed = update;
      break;
    }
  }
  // One of the first may have been lost while the last was waited for.
  for (const auto& hold : holds) {
    if (failed.resource.empty() && !hold->EnsureHeld()) {
      failed = hold->WaitUntilOver();
    }
  }
  if (failed.resource.empty()) {
    return {std::make_unique<HoldSet>(std::move(holds)), {}};
  }
  HoldSet taken(std::move(holds));
  taken.Release();
  for (const auto& hold : taken.holds()) {
    hold->WaitUntilOver();
  }
  return {nullptr, failed};
}

}  // namespace holdfast::client
