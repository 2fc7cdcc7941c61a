// The sessions of the sidecar to the service: opened when they are first needed, kept alive by a
// keepalive that is always on its way, closed when nothing has hung on them for a while.
#include <algorithm>

#include "agent/sessions/session_proxy.h"

namespace holdfast::sidecar {
namespace {

constexpr Duration kIdleFor = Seconds(60);
constexpr Duration kPauseAfterError = Millis(200);
constexpr Duration kRefusedFor = Seconds(1);

bool IsPassing(const engine::Reply& reply) {
  const Error* error = std::get_if<Error>(&reply.answer);
  return error != nullptr &&
         (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kUnknownOutcome ||
          error->code == ErrorCode::kOverloaded);
}

}  // namespace

// No time was saved: whatever was promised before ends within a ttl from now (A2).
void Sidecar::TakeUp(Restored&& restored) {
  tenants_ = std::move(restored.tenants);
  sessions_ = std::move(restored.sessions);
  holds_ = std::move(restored.holds);
  passed_ = std::move(restored.passed);
  for (auto& [id, passed] : passed_) {
    passed.until = now_ + passed.ttl;
    WakeAt(id, passed.until);
  }
  for (const auto& [key, tenant] : tenants_) {
    tenants_by_name_[{tenant->principal, tenant->name_space}] = tenant;
    tenant->lease.Resume(tenant->ttl, now_);
    tenant->used_at = now_;
    WakeAt(key, now_);
  }
  for (auto& [id, session] : sessions_) {
    session.until = now_ + session.ttl;
    session.tenant->sessions.insert(id);
    requests_[KeyOf(*session.tenant, session.request_id)] = id;
    WakeAt(id, now_);
  }
  for (auto& [handle, hold] : holds_) {
    Tenant& tenant = *hold.tenant;
    const bool by_session = !IsZero(hold.local_session) && hold.IsGranted() && !hold.provisional;
    const Duration left =
        hold.IsGranted() ? hold.ttl : std::max(hold.ttl, tenant.policy->detach_grace);
    hold.until = by_session ? kNever : now_ + left;
    AskAfterDelay(hold);
    hold.may_be_done = true;
    hold.granted_at = now_;
    hold.needs_grant_time = true;
    hold.hold_max = tenant.HoldMax();
    hold.checks = hold.IsGranted() && !hold.provisional;
    tenant.holds.insert(handle);
    if (hold.IsOnSession()) {
      tenant.claimed.insert(hold.asked.resource);
    }
    if (hold.HasEnded()) {
      hold.local_session = {};
    } else if (!IsZero(hold.local_session)) {
      sessions_.at(hold.local_session).holds[hold.asked.resource] = handle;
    }
    requests_[KeyOf(tenant, hold.asked.request_id)] = handle;
    WakeAt(handle, now_);
  }
}

// Null: there is none to be had, and the request is the service's.
std::shared_ptr<Tenant> Sidecar::TenantOf(const Asker& asker) {
  const std::pair name(asker.identity.principal, asker.name_space);
  auto found = tenants_by_name_.find(name);
  if (found == tenants_by_name_.end()) {
    if (tenants_.size() >= kTenantsMax) {
      return nullptr;
    }
    const auto tenant = std::make_shared<Tenant>(options_.grace);
    tenant->key = clock_.NewId();
    std::tie(tenant->principal, tenant->name_space) = name;
    tenants_[tenant->key] = tenant;
    found = tenants_by_name_.emplace(name, tenant).first;
    WakeAt(tenant->key, now_);
  }
  found->second->used_at = now_;
  return found->second->refused ? nullptr : found->second;
}

void Sidecar::Tend(const std::shared_ptr<Tenant>& tenant) {
  SessionLease& lease = tenant->lease;
  lease.Advance(now_);
  for (const Standing standing : lease.TakeChanges()) {
    out_.reports.push_back({tenant->principal, tenant->name_space, tenant->session, standing});
    counts_.jeopardies += standing == Standing::kJeopardy ? 1 : 0;
    counts_.expiries += standing == Standing::kExpired ? 1 : 0;
    stirred_ = true;
  }
  if (!tenants_.contains(tenant->key)) {
    return;
  }
  if (!tenant->holds.empty() || !tenant->sessions.empty()) {
    tenant->used_at = now_;
  }
  const bool is_idle = now_ >= tenant->used_at + kIdleFor;
  if (lease.standing() == Standing::kExpired || is_idle ||
      (tenant->refused && now_ >= tenant->ask_at)) {
    Identity* identity = is_idle ? links_.UpAs(tenant->principal, now_) : nullptr;
    if (identity != nullptr && !IsZero(tenant->session)) {
      ++counts_.spent;
      links_.Abandon(tenant->asking);
      links_.Ask(
          *identity, core::Command{{}, tenant->name_space, core::CloseSession{tenant->session}}, {},
          [](Heard& /*it expires otherwise*/) {}, now_);
    }
    return Forget(*tenant);
  }
  const bool pauses = tenant->asking == 0 && now_ < tenant->ask_at;
  if (tenant->asking == 0 && !pauses) {
    if (Identity* identity = LinkFor(*tenant, tenant->key)) {
      lease.standing() == Standing::kOpening ? Open(tenant, *identity)
                                             : KeepAlive(tenant, *identity);
    }
  }
  WakeAt(tenant->key, std::min({lease.NextWake(), tenant->used_at + kIdleFor,
                                pauses ? tenant->ask_at : kNever}));
}

// First the policy, which says what ttl it may have.
void Sidecar::Open(const std::shared_ptr<Tenant>& tenant, Identity& identity) {
  engine::Request request = core::Query(core::GetNamespace{tenant->name_space});
  if (const std::optional<core::Policy>& policy = tenant->policy) {
    ++counts_.spent;
    request = core::Command{
        {},
        tenant->name_space,
        core::OpenSession{.request_id = ToHex(tenant->key),
                          .owner = options_.owner,
                          .ttl = std::clamp(options_.session_ttl, policy->ttl_min, policy->ttl_max),
                          .client = {}}};
  }
  tenant->asking = links_.Ask(
      identity, request, {}, [this, tenant](Heard& heard) { OnOpening(tenant, heard); }, now_);
}

void Sidecar::OnOpening(const std::shared_ptr<Tenant>& tenant, const Heard& heard) {
  tenant->asking = 0;
  if (!tenants_.contains(tenant->key)) {
    return;
  }
  if (const auto* opened = relay::Outcome<core::SessionOpened>(heard.reply)) {
    tenant->session = opened->session_id;
    tenant->ttl = opened->ttl;
    tenant->lease.OnKept(heard.timing, opened->remaining);
    out_.saves.emplace_back(tenant->key, RecordOf(*tenant));
  } else if (!tenant->RecordPolicy(heard)) {
    tenant->refused = !IsPassing(heard.reply);
    tenant->ask_at = now_ + (tenant->refused ? kRefusedFor : kPauseAfterError);
    stirred_ = stirred_ || tenant->refused;
  }
  Tend(tenant);
}

void Sidecar::KeepAlive(const std::shared_ptr<Tenant>& tenant, Identity& identity) {
  // Answered when a third of the ttl has passed: the rest is for a service that is away.
  const Duration spare = tenant->lease.deadline() - now_ - tenant->ttl * 3 / 5;
  const Duration hold = std::exchange(tenant->hurries, false)
                            ? Duration{}
                            : std::clamp(spare, Duration{}, tenant->ttl / 3);
  ++counts_.spent;
  tenant->asking = links_.Ask(
      identity, core::Command{{}, tenant->name_space, core::KeepAlive{tenant->session}}, hold,
      [this, tenant](Heard& heard) {
        tenant->asking = 0;
        if (const auto* kept = relay::Outcome<core::SessionKept>(heard.reply)) {
          OnKept(*tenant, *kept, heard);
        } else if (relay::Outcome<core::NoSuchNamespace>(heard.reply) != nullptr) {
          tenant->lease.OnGone();
        } else {
          tenant->hurries = true;
          tenant->ask_at = now_ + kPauseAfterError;
        }
        Tend(tenant);
      },
      now_);
  RefreshPolicy(tenant);
}

void Sidecar::OnKept(Tenant& tenant, const core::SessionKept& kept, const Heard& heard) {
  if (!kept.alive) {
    return tenant.lease.OnGone();
  }
  tenant.lease.OnKept(heard.timing, kept.remaining);
  tenant.revocations = std::max(tenant.revocations, kept.revocations);
  tenant.ask_at = now_ + tenant.ttl / 100;  // however fast the answers come
  stirred_ = true;
  for (const Id128& handle : tenant.holds) {
    Hold& hold = holds_.at(handle);
    if (!hold.IsGranted() || hold.provisional || hold.HasEnded() ||
        hold.frozen != core::Cause::kNone) {
      continue;
    }
    // The number does not tell which hold it was: each asks for itself.
    const bool may_be_revoked =
        hold.IsOnSession() ? hold.revocations != kept.revocations
                           : std::count(heard.revoked.begin(), heard.revoked.end(), hold.token) > 0;
    if (may_be_revoked) {
      hold.checks = true;
      WakeAt(handle, now_);
    } else if (hold.IsOnSession() && !hold.checks) {
      hold.promised = std::max(hold.promised, tenant.lease.deadline());
    }
  }
}

// With all that hangs on it. What is a lease of its own at the service expires there.
void Sidecar::Forget(Tenant& tenant) {
  for (const Id128& id : std::set(tenant.sessions)) {
    End(sessions_.at(id), core::Cause::kSessionExpired);
  }
  for (const Id128& handle : std::set(tenant.holds)) {
    Finish(holds_.at(handle), core::Cause::kSessionExpired);
  }
  out_.saves.emplace_back(tenant.key, "");
  WakeAt(tenant.key, kNever);
  unlinked_.erase(tenant.key);
  tenants_by_name_.erase({tenant.principal, tenant.name_space});
  tenants_.erase(tenant.key);
  stirred_ = true;
}

}  // namespace holdfast::sidecar
