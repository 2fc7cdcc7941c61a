// The four kinds of objects that the session proxy keeps, and their records in the sessions file
// (docs/internals/formats/agent.md):
//
//   SharedSession     The agent's session to the service, for one principal in one namespace.
//   LocalSession      A session of a local process. It exists only in the agent.
//   Hold              A lock that a local process holds or waits for.
//   PassThroughLease  A lease or session that a local process has directly from the service.
//
// In each struct the first group of fields survives a restart of the agent, and the rest does not.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>

#include "agent/sessions/links.h"
#include "agent/sessions/policy_cache.h"
#include "agent/sessions/session_lease.h"
#include "common/base/id.h"
#include "service/core/locks/messages.h"

namespace holdfast::sessions {

// Identifies an unanswered request of a process. Ids increase with arrival, and 0 means none.
using PendingId = std::uint64_t;

// The holds and waiters that a shared session has for one resource. As at the service, they are
// either one exclusive claim or any number of shared ones (rule H9).
struct Claims {
  bool are_shared = false;
  std::size_t count = 0;
};

// The session to the service that all local processes of one principal share in one namespace.
struct SharedSession {
  explicit SharedSession(Duration grace) : lease(grace) {}

  // These are saved once the session is open.
  Id128 key{};  // The agent's own id for it, which is also the request id that opens it.
  std::string principal;
  std::string name_space;
  Id128 session_id{};  // The id that the service gave it. It is zero until then.
  Duration ttl{};
  PolicyCache policy_cache;

  SessionLease lease;
  std::uint64_t revocations = 0;     // How many of its locks the service has revoked.
  MessageId in_flight = 0;           // The first policy query, the open, or a keepalive.
  BootTime send_after{};             // The next of those requests is not sent before this time.
  std::size_t failures = 0;          // How many of them have failed in a row.
  bool keepalive_is_urgent = false;  // The node should not hold the next keepalive.
  // The service refused to open it. Until `send_after`, requests are forwarded unchanged.
  bool refused = false;
  BootTime used_at{};
  std::set<Id128> holds;  // The holds that the service may still have.
  std::set<Id128> local_sessions;
  std::map<std::string, Claims> claims;  // The key is the resource.

  bool IsSafe() const { return lease.state() == SessionState::kSafe; }
  // The policy of the namespace. The session must have been open at some time.
  const core::Policy& policy() const;
  // Whether the agent manages a lease or session with this ttl itself. Any other ttl is left to the
  // service, which also refuses those that the policy forbids.
  bool CanManageTtl(Duration wanted) const;
  // The hold_max of the policy. Zero means no limit.
  Duration HoldMax() const;
  // Counts a claim. Returns false instead if the service would refuse it because of another one.
  bool AddClaim(const core::Acquire& acquire);
  // Undoes a successful AddClaim.
  void RemoveClaim(const core::Acquire& acquire);
};

// A session of a local process. The service never learns of it.
struct LocalSession {
  // These are saved until the session ends.
  Id128 id{};
  std::shared_ptr<SharedSession> shared;
  std::string request_id;
  std::uint64_t fingerprint = 0;  // Of the request that opened it, to recognize a retry.
  std::string owner;
  Duration ttl{};
  std::uint64_t revocations = 0;

  BootTime expires_at{};
  bool disconnected = false;  // Its connection has closed, and `expires_at` ends its linger.
  core::Cause end_cause = core::Cause::kNone;
  // The resource and the handle of each lock that it holds or waits for.
  std::set<std::pair<std::string, Id128>> holds;
  std::size_t releasing = 0;  // How many holds have ended but are still at the service.

  bool HasEnded() const { return end_cause != core::Cause::kNone; }
};

// One acquire of a local process, from its arrival until the agent forgets it:
//
//   requested --> granted --+--> ended (for the process) --> finished (at the service too)
//       +-------------------+
//
// At the service the lock normally belongs to the shared session. A session can have several claims
// to a resource only if all are in shared mode. Any other further claim gets a separate lease,
// which the agent renews. Each claim has its own place in the service's queue.
struct Hold {
  // These are saved until the hold is finished.
  //
  // The process gets the handle in place of the lease id. With the real id it could renew the lease
  // at a node, and obtain promises that the agent knows nothing of.
  Id128 handle{};
  std::shared_ptr<SharedSession> shared;
  core::Acquire acquire;          // The request as the agent sends it to the service.
  std::uint64_t fingerprint = 0;  // Of the request as the process sent it, to recognize a retry.
  Id128 local_session{};          // Zero if the process acquired it without a session.
  Duration ttl{};                 // The ttl that the process sees.
  Id128 lease_id{};               // Zero until the agent has seen the grant.
  core::Token token = 0;
  core::Guarantee guarantee = core::Guarantee::kAdvisory;
  bool provisional = false;  // It was granted after a wait, and no renewal has confirmed it yet.
  core::Cause end_cause = core::Cause::kNone;
  Duration lock_delay{};  // The time between its end and its release at the service.
  std::optional<core::SharedHold> granted_share;  // The generation and slot of a shared grant.

  // When it ends for the process. Its local session, if it has one, may end earlier.
  BootTime expires_at = kNever;
  bool disconnected = false;  // Its connection has closed, and `expires_at` ends its linger.
  BootTime promised_until{};  // The service grants the lock to nobody else before this time.
  // Keepalives of the shared session renew the hold as long as that session has the same count.
  std::uint64_t revocations = 0;
  std::uint64_t revocations_at_send = 0;  // The new count if the renewal in flight succeeds.
  bool needs_renewal = false;             // The service has to confirm that it is still held.
  BootTime granted_at{};                  // This is never earlier than the real grant.
  bool needs_grant_time = false;          // `granted_at` may be much too late.
  Duration hold_max{};                    // The limit in force at its grant or confirmation.
  // A frozen hold lasts until its current expiry but cannot be renewed, because an operator is
  // breaking the lock or because it has reached hold_max.
  core::Cause freeze_cause = core::Cause::kNone;
  std::string freeze_reason;
  bool outcome_unknown = false;  // The service may have acted on an earlier attempt of `acquire`.
  bool granted_despite_cancel = false;  // The service answered the cancel with "still granted".
  PendingId cancelled_by = 0;           // The Cancel request that ended it.
  bool finished = false;
  // The refusal that a retry of the acquire gets once the hold has ended.
  core::RefusalCode refusal = core::RefusalCode::kEnded;
  MessageId in_flight = 0;        // The acquire, renewal, cancel or release at the service.
  PendingId waiting_request = 0;  // The request of the process that waits for that response.
  BootTime send_after{};          // The next renewal or release is not sent before this time.

  bool IsGranted() const { return !IsZero(lease_id); }
  bool HasEnded() const { return end_cause != core::Cause::kNone; }
  bool IsFrozen() const { return freeze_cause != core::Cause::kNone; }
  // Whether it is granted, confirmed and not frozen.
  bool IsRenewable() const { return IsGranted() && !provisional && !IsFrozen(); }
  // False if it has a separate lease at the service.
  bool IsOnSharedSession() const { return !IsZero(acquire.session); }
  bool HasLocalSession() const { return !IsZero(local_session); }
  // Returns why a renewal at `now` is refused, or kNone.
  core::Cause WhyNotRenewed(BootTime now) const;
};

// A lease or session that a process has directly from the service, usually because its ttl is too
// long for the shared session. The agent tracks it only to end it when the process dies.
struct PassThroughLease {
  // These are saved.
  std::string name_space;
  std::string resource;  // Empty if it is a session.
  Duration ttl{};

  std::string authorization;  // The credential of its process.
  BootTime expires_at{};
  bool disconnected = false;  // Its connection has closed, and `expires_at` ends its linger.
  bool released = false;      // The agent has sent the release or the close.
};

// Encode the saved fields of an object as a record of the sessions file.
std::string EncodeRecord(const SharedSession& shared);
std::string EncodeRecord(const LocalSession& session);
std::string EncodeRecord(const Hold& hold);
std::string EncodeRecord(const PassThroughLease& lease);

// The contents of the sessions file.
struct SavedState {
  std::map<Id128, std::shared_ptr<SharedSession>> shared_sessions;
  std::map<Id128, LocalSession> local_sessions;
  std::map<Id128, Hold> holds;
  std::map<Id128, PassThroughLease> pass_through_leases;
};

// Decodes all records and counts the claims of each shared session, or fails with kCorrupt. A
// partial result would be unsafe: a session that is resumed without one of its holds would keep
// that lock forever.
Result<SavedState> DecodeRecords(const std::map<Id128, std::string>& records, Duration grace);

}  // namespace holdfast::sessions
