// Applies the policy of a namespace to the requests that the agent answers itself.
//
// The service does not announce a changed policy. The agent reads the policy when it needs it and
// its copy is old, so an idle agent adds no load and a busy one adds two reads a second.
#include <algorithm>

#include "agent/sessions/session_proxy.h"
#include "common/base/planted.h"

namespace holdfast::sidecar {
namespace {

// A copy of this age is refreshed in the background, so requests of a busy tenant never wait.
constexpr Duration kPolicyRefreshAge = Millis(500);
// A request waits for the refresh if the copy has reached this age.
constexpr Duration kPolicyMaxAge = Seconds(1);
// After this long the old copy is used, because holders must not notice an outage of the service.
constexpr Duration kPolicyTimeout = Millis(100);

}  // namespace

void Sidecar::RefreshPolicy(const std::shared_ptr<Tenant>& tenant) {
  if (tenant->policy_query_open || now_ < tenant->policy_queried_at + kPolicyRefreshAge) {
    return;
  }
  Identity* identity = links_.UpAs(tenant->principal, now_);
  if (identity == nullptr) {
    return;
  }
  tenant->policy_query_open = true;
  tenant->policy_queried_at = now_;
  links_.Ask(
      *identity, core::Query(core::GetNamespace{tenant->name_space}), {},
      [this, tenant](Heard& heard) {
        tenant->policy_query_open = false;
        tenant->RecordPolicy(heard);
        stirred_ = true;
      },
      now_);
}

bool Sidecar::WaitsForPolicy(const std::shared_ptr<Tenant>& tenant) {
  RefreshPolicy(tenant);
  const BootTime timeout = tenant->policy_queried_at + kPolicyTimeout;
  const bool waits =
      now_ >= tenant->policy_read_at + kPolicyMaxAge && tenant->policy_query_open && now_ < timeout;
  if (waits) {
    policy_timeout_ = std::min(policy_timeout_, timeout);
  }
  return waits;
}

BootTime Sidecar::RefreshPolicyBefore(const std::shared_ptr<Tenant>& tenant, BootTime deadline) {
  if (deadline == kNever) {
    return kNever;
  }
  if (now_ < deadline - kPolicyRefreshAge) {
    return deadline - kPolicyRefreshAge;
  }
  RefreshPolicy(tenant);
  return deadline;
}

// As at the service, a hold on a session is examined only when the limit passes that was in force
// at its grant. Other holds are examined at each renewal.
BootTime Sidecar::EnforceHoldMax(Hold& hold) {
  if (!hold.IsGranted() || hold.provisional || hold.HasEnded() ||
      hold.frozen != core::Cause::kNone) {
    return kNever;
  }
  QueryGrantTime(hold);
  if (IsZero(hold.local_session) || hold.hold_max == Duration{}) {
    return kNever;
  }
  if (now_ >= hold.granted_at + hold.hold_max) {
    hold.hold_max = hold.tenant->HoldMax();
  }
  if (hold.hold_max == Duration{}) {
    return kNever;
  }
  if (now_ < hold.granted_at + hold.hold_max) {
    return RefreshPolicyBefore(hold.tenant, hold.granted_at + hold.hold_max);
  }
  hold.until = UntilOf(hold);
  hold.frozen = core::Cause::kHoldLimit;
  NoteRevoked(hold);
  return kNever;
}

// After a restart or a lost response only the service knows how old a hold is.
void Sidecar::QueryGrantTime(Hold& hold) {
  if (!hold.needs_grant_time || hold.tenant->HoldMax() == Duration{}) {
    return;
  }
  Identity* identity = LinkFor(*hold.tenant, hold.handle);
  if (identity == nullptr) {
    return;
  }
  hold.needs_grant_time = false;
  links_.Ask(
      *identity, core::Query(core::Describe{hold.tenant->name_space, hold.asked.resource}), {},
      [this, handle = hold.handle](Heard& heard) {
        const auto found = holds_.find(handle);
        if (found == holds_.end() || found->second.HasEnded()) {
          return;
        }
        Hold& described = found->second;
        const auto* view = relay::View<core::ResourceView>(heard.reply);
        described.needs_grant_time = view == nullptr;
        if (view != nullptr && view->holder != nullptr && view->holder->token == described.token) {
          described.granted_at = std::min(described.granted_at, now_ - view->holder->held_for);
          WakeAt(handle, now_);
        }
      },
      now_);
}

}  // namespace holdfast::sidecar
