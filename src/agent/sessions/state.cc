// Encodes and decodes the records of the sessions file. The kinds and the order of the fields are a
// stored format (docs/internals/formats/agent.md).
#include "agent/sessions/state.h"

#include <algorithm>
#include <utility>

#include "common/base/archive.h"
#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/planted.h"
#include "service/core/locks/fields.h"

namespace holdfast::sessions {
namespace {

constexpr std::uint32_t kSharedSessionRecord = 1;
constexpr std::uint32_t kLocalSessionRecord = 2;
constexpr std::uint32_t kHoldRecord = 3;
constexpr std::uint32_t kPassThroughRecord = 4;  // This kind has no key of a shared session.
// Releases without shared locks reject a file that has this kind. If it were a kHoldRecord with
// more fields, they could take the hold for an exclusive one.
constexpr std::uint32_t kSharedHoldRecord = 5;

template <typename A, typename T, typename Policy>
void SharedSessionFields(A& a, T& x, Policy& policy) {
  a(x.principal, x.name_space, x.session_id, x.ttl, policy);
}
template <typename A, typename T>
void LocalSessionFields(A& a, T& x) {
  a(x.request_id, x.fingerprint, x.owner, x.ttl, x.revocations);
}
template <typename A, typename T>
void HoldFields(A& a, T& x) {
  a(x.acquire, x.fingerprint, x.local_session, x.ttl, x.lease_id, x.token, x.guarantee,
    x.provisional, x.end_cause, x.lock_delay);
}
template <typename A, typename T>
void SharedHoldFields(A& a, T& x) {
  HoldFields(a, x);
  a(x.acquire.share, x.granted_share);
}

// A record consists of its kind, the key of its shared session, and its fields.
template <typename Fields>
std::string WriteRecord(std::uint32_t kind, const SharedSession& shared, const Fields& fields) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kind, shared.key);
  fields(writer);
  return out.Take();
}

}  // namespace

const core::Policy& SharedSession::policy() const {
  HF_CHECK(policy_cache.policy().has_value(), "the policy is read before the session is opened");
  return *policy_cache.policy();
}

bool SharedSession::CanManageTtl(Duration wanted) const {
  // Between two keepalives, the session has at least about two thirds of its ttl left.
  return wanted >= policy().ttl_min && wanted <= std::min(policy().ttl_max, ttl * 2 / 3);
}

Duration SharedSession::HoldMax() const {
  return Planted(Bug::kAgentIgnoresHoldMax) ? Duration{} : policy().hold_max;
}

bool SharedSession::AddClaim(const core::Acquire& acquire) {
  Claims& known = claims[acquire.resource];
  if (known.count > 0 && !(known.are_shared && acquire.share.has_value())) {
    return false;
  }
  known = {acquire.share.has_value(), known.count + 1};
  return true;
}

void SharedSession::RemoveClaim(const core::Acquire& acquire) {
  const auto found = claims.find(acquire.resource);
  HF_CHECK(found != claims.end() && found->second.are_shared == acquire.share.has_value(),
           "a shared session counts each claim that it has at the service");
  if (--found->second.count == 0) {
    claims.erase(found);
  }
}

core::Cause Hold::WhyNotRenewed(BootTime now) const {
  const Duration limit = shared->HoldMax();
  const bool is_past_limit = limit > Duration{} && now >= granted_at + limit;
  return !IsFrozen() && is_past_limit ? core::Cause::kHoldLimit : freeze_cause;
}

std::string EncodeRecord(const SharedSession& shared) {
  // Only the service enforces the later fields, so the record leaves them out.
  std::optional<core::Policy> policy = shared.policy_cache.policy();
  if (policy.has_value()) {
    core::ResetAddedFields(*policy);
  }
  return WriteRecord(kSharedSessionRecord, shared,
                     [&](ArchiveWriter& writer) { SharedSessionFields(writer, shared, policy); });
}

std::string EncodeRecord(const LocalSession& session) {
  return WriteRecord(kLocalSessionRecord, *session.shared,
                     [&](ArchiveWriter& writer) { LocalSessionFields(writer, session); });
}

std::string EncodeRecord(const Hold& hold) {
  if (hold.acquire.share.has_value()) {
    return WriteRecord(kSharedHoldRecord, *hold.shared,
                       [&](ArchiveWriter& writer) { SharedHoldFields(writer, hold); });
  }
  return WriteRecord(kHoldRecord, *hold.shared,
                     [&](ArchiveWriter& writer) { HoldFields(writer, hold); });
}

std::string EncodeRecord(const PassThroughLease& lease) {
  ByteWriter out;
  ArchiveWriter writer(out);
  writer(kPassThroughRecord, lease.name_space, lease.resource, lease.ttl);
  return out.Take();
}

Result<SavedState> DecodeRecords(const std::map<Id128, std::string>& records, Duration grace) {
  SavedState state;
  bool valid = true;
  for (const auto& [key, record] : records) {
    ByteReader in(record);
    ArchiveReader reader(in);
    std::uint32_t kind = 0;
    reader(kind);
    if (kind == kPassThroughRecord) {
      PassThroughLease& lease = state.pass_through_leases[key];
      reader(lease.name_space, lease.resource, lease.ttl);
      valid = valid && in.ok();
      continue;
    }
    Id128 shared_key{};
    reader(shared_key);
    std::shared_ptr<SharedSession>& shared = state.shared_sessions[shared_key];
    if (shared == nullptr) {
      shared = std::make_shared<SharedSession>(grace);
      shared->key = shared_key;
    }
    if (kind == kSharedSessionRecord) {
      std::optional<core::Policy> policy;
      SharedSessionFields(reader, *shared, policy);
      shared->policy_cache.Restore(policy);
    } else if (kind == kLocalSessionRecord) {
      LocalSession& session = state.local_sessions[key];
      session.id = key;
      session.shared = shared;
      LocalSessionFields(reader, session);
    } else if (kind == kHoldRecord || kind == kSharedHoldRecord) {
      Hold& hold = state.holds[key];
      hold.handle = key;
      hold.shared = shared;
      kind == kHoldRecord ? HoldFields(reader, hold) : SharedHoldFields(reader, hold);
    } else {
      valid = false;
    }
    valid = valid && in.ok() && in.AtEnd();
  }
  for (const auto& [key, shared] : state.shared_sessions) {
    valid = valid && shared->policy_cache.policy().has_value();
  }
  for (const auto& [handle, hold] : state.holds) {
    valid = valid && (!hold.HasLocalSession() || hold.HasEnded() ||
                      state.local_sessions.contains(hold.local_session));
    valid = valid && (!hold.IsOnSharedSession() || hold.shared->AddClaim(hold.acquire));
  }
  if (!valid) {
    return CorruptError("the saved sessions are damaged or inconsistent");
  }
  return state;
}

}  // namespace holdfast::sessions
