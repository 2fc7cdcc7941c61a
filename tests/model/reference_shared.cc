// The rules of shared locks in the naive model. Everything is recomputed from the lists.
#include <algorithm>

#include "tests/model/reference.h"

namespace holdfast::model {

std::vector<core::SharedHold> Reference::SharedHoldsAt(const Key& at) const {
  std::vector<core::SharedHold> holds;
  for (const Lease& lease : leases_) {
    if (lease.at == at && lease.shared.has_value()) {
      holds.push_back(*lease.shared);
    }
  }
  for (const Delay& delay : delays_) {
    if (delay.at == at && delay.shared.has_value()) {
      holds.push_back(*delay.shared);
    }
  }
  return holds;
}

std::uint32_t Reference::SharedHoldersAt(const Key& at) const {
  return static_cast<std::uint32_t>(std::count_if(
      leases_.begin(), leases_.end(),
      [&](const Lease& lease) { return lease.at == at && lease.shared.has_value(); }));
}

std::optional<core::SharingView> Reference::SharingAt(const Key& at) const {
  const std::vector<core::SharedHold> holds = SharedHoldsAt(at);
  if (holds.empty()) {
    return std::nullopt;
  }
  core::SharingView view{.holders = SharedHoldersAt(at)};
  view.delayed = static_cast<std::uint32_t>(holds.size()) - view.holders;
  for (const core::SharedHold& hold : holds) {
    view.permits += hold.share.permits;
    if (hold.share.limit != 0 && (view.limit == 0 || hold.share.limit < view.limit)) {
      view.limit = hold.share.limit;
    }
  }
  return view;
}

bool Reference::Fits(const Key& at, const std::optional<core::Share>& share) const {
  const std::optional<core::SharingView> sharing = SharingAt(at);
  if (!share.has_value() || !sharing.has_value()) {
    return LeaseAt(at) == nullptr && DelayAt(at) == nullptr;
  }
  const std::uint32_t permits = sharing->permits + share->permits;
  return sharing->holders + sharing->delayed < PolicyOf(at).holders_per_resource &&
         (share->limit == 0 || permits <= share->limit) &&
         (sharing->limit == 0 || permits <= sharing->limit);
}

core::SharedHold Reference::NewSharedHold(const Key& at, const core::Share& share,
                                          core::Token token) const {
  core::SharedHold hold{.share = share, .generation = token};
  for (const Lease& lease : leases_) {
    if (lease.at == at && lease.successors_join != 0) {
      hold.generation = lease.successors_join;
    }
  }
  if (share.limit != 0 && share.permits == 1) {
    const std::vector<core::SharedHold> others = SharedHoldsAt(at);
    std::uint32_t slot = 0;
    while (std::any_of(others.begin(), others.end(),
                       [&](const core::SharedHold& other) { return other.slot == slot; })) {
      ++slot;
    }
    hold.slot = slot;
  }
  return hold;
}

Reference::Waiter* Reference::FirstAttachedAt(const Key& at) {
  const auto first = std::find_if(waiters_.begin(), waiters_.end(), [&](const Waiter& waiter) {
    return waiter.at == at && !waiter.detach_at.has_value();
  });
  return first == waiters_.end() ? nullptr : &*first;
}

core::RefusalCode Reference::ConflictOnSession(const Waiter& claim, bool is_grantable) const {
  const bool is_shared = claim.share.has_value();
  for (const Lease& lease : leases_) {
    if (lease.at == claim.at && lease.session == claim.session &&
        !(is_shared && lease.shared.has_value())) {
      return core::RefusalCode::kAlreadyHeld;
    }
  }
  for (const Waiter& waiter : waiters_) {
    const bool may_coexist =
        is_shared ? waiter.share.has_value() : !waiter.share.has_value() && is_grantable;
    if (waiter.at == claim.at && waiter.session == claim.session && !may_coexist) {
      return core::RefusalCode::kAlreadyWaiting;
    }
  }
  return core::RefusalCode::kNone;
}

// The queue whose first waiter has waited longest goes first.
void Reference::HandOverAfterPolicyChange() {
  std::vector<Key> ready;
  for (Waiter& waiter : waiters_) {
    if (FirstAttachedAt(waiter.at) == &waiter && Fits(waiter.at, waiter.share)) {
      ready.push_back(waiter.at);
    }
  }
  for (const Key& at : ready) {
    HandOver(at);
  }
}

}  // namespace holdfast::model
