#include "agent/sessions/state.h"

#include <algorithm>
#include <utility>

#include "common/base/archive.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "service/core/locks/fields.h"

namespace holdfast::sidecar {
namespace {

constexpr std::uint32_t kTenant = 1;
constexpr std::uint32_t kSession = 2;
constexpr std::uint32_t kHold = 3;
constexpr std::uint32_t kPassed = 4;  // has no tenant

template <typename A, typename T>
void TenantFields(A& a, T& x) {
  a(x.principal, x.name_space, x.session, x.ttl, x.policy);
}
template <typename A, typename T>
void SessionFields(A& a, T& x) {
  a(x.request_id, x.fingerprint, x.owner, x.ttl, x.revocations);
}
template <typename A, typename T>
void HoldFields(A& a, T& x) {
  a(x.asked, x.fingerprint, x.local_session, x.ttl, x.lease, x.token, x.guarantee, x.provisional,
    x.ended, x.delay);
}

// Its kind, the key of its tenant, its fields.
template <typename Fields>
std::string Record(std::uint32_t kind, const Tenant& tenant, const Fields& fields) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kind, tenant.key);
  fields(writer);
  return out.Take();
}

}  // namespace

bool Tenant::KeepsLocally(Duration wanted) const {
  return wanted >= policy->ttl_min && wanted <= std::min(policy->ttl_max, LongestTtl());
}

Duration Tenant::HoldMax() const {
  return Planted(Bug::kAgentIgnoresHoldMax) ? Duration{} : policy->hold_max;
}

bool Tenant::RecordPolicy(const Heard& heard) {
  const auto* view = relay::View<core::NamespaceView>(heard.reply);
  if (view == nullptr || view->result != core::NamespaceResult::kOk) {
    return false;
  }
  policy = view->policy;
  policy_read_at = heard.timing.sent;
  policy_queried_at = std::max(policy_queried_at, heard.timing.sent);
  return true;
}

core::Cause Hold::WhyNotRenewed(BootTime now) const {
  const Duration limit = tenant->HoldMax();
  const bool is_past_limit = limit > Duration{} && now >= granted_at + limit;
  return frozen == core::Cause::kNone && is_past_limit ? core::Cause::kHoldLimit : frozen;
}

std::string RecordOf(const Tenant& tenant) {
  return Record(kTenant, tenant, [&](ArchiveWriter& writer) { TenantFields(writer, tenant); });
}

std::string RecordOf(const LocalSession& session) {
  return Record(kSession, *session.tenant,
                [&](ArchiveWriter& writer) { SessionFields(writer, session); });
}

std::string RecordOf(const Hold& hold) {
  return Record(kHold, *hold.tenant, [&](ArchiveWriter& writer) { HoldFields(writer, hold); });
}

std::string RecordOf(const Passed& passed) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kPassed, passed.name_space, passed.resource, passed.ttl);
  return out.Take();
}

Result<Restored> Restore(const std::map<Id128, std::string>& records, Duration grace) {
  Restored all;
  bool whole = true;
  for (const auto& [key, record] : records) {
    ByteReader in(record);
    ArchiveReader reader(in);
    std::uint32_t kind = 0;
    reader(kind);
    if (kind == kPassed) {
      Passed& passed = all.passed[key];
      reader(passed.name_space, passed.resource, passed.ttl);
      whole = whole && in.ok();
      continue;
    }
    Id128 tenant_key{};
    reader(tenant_key);
    std::shared_ptr<Tenant>& tenant = all.tenants[tenant_key];
    if (tenant == nullptr) {
      tenant = std::make_shared<Tenant>(grace);
      tenant->key = tenant_key;
    }
    if (kind == kTenant) {
      TenantFields(reader, *tenant);
    } else if (kind == kSession) {
      LocalSession& session = all.sessions[key];
      session.id = key;
      session.tenant = tenant;
      SessionFields(reader, session);
    } else if (kind == kHold) {
      Hold& hold = all.holds[key];
      hold.handle = key;
      hold.tenant = tenant;
      HoldFields(reader, hold);
    }
    whole = whole && in.ok() && in.AtEnd() && kind >= kTenant && kind <= kHold;
  }
  for (const auto& [key, tenant] : all.tenants) {
    whole = whole && tenant->policy.has_value();
  }
  for (const auto& [handle, hold] : all.holds) {
    whole = whole && (IsZero(hold.local_session) || hold.HasEnded() ||
                      all.sessions.contains(hold.local_session));
  }
  if (!whole) {
    return CorruptError("the saved sessions do not decode, or do not fit");
  }
  return all;
}

}  // namespace holdfast::sidecar
