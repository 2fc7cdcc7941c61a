// What the sidecar knows of each session and lock, and the part of it that a restart finds again
// (docs/formats/agent.md).
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>

#include "agent/sessions/links.h"
#include "agent/sessions/session_lease.h"
#include "common/base/id.h"
#include "service/core/locks/messages.h"

namespace holdfast::sidecar {

using CallId = std::uint64_t;  // a request of a process; rises, 0: none

// One identity in one namespace: its session to the service.
struct Tenant {
  explicit Tenant(Duration grace) : lease(grace) {}

  // Saved, once it is open.
  Id128 key{};
  std::string principal;
  std::string name_space;
  Id128 session{};
  Duration ttl{};
  std::optional<core::Policy> policy;

  BootTime policy_read_at{};     // when the query was sent that returned `policy`
  BootTime policy_queried_at{};  // when the latest query was sent
  bool policy_query_open = false;

  SessionLease lease;
  std::uint64_t revocations = 0;
  AskId asking = 0;  // for its policy, its opening or a keepalive
  BootTime ask_at{};
  bool hurries = false;  // its next keepalive is not to be held
  bool refused = false;  // the service opens none: until `ask_at` requests go there as they are
  BootTime used_at{};
  std::set<Id128> holds;  // that the service may still have
  std::set<Id128> sessions;
  std::set<std::string> claimed;  // resources that the session holds or waits for

  bool IsSafe() const { return lease.standing() == Standing::kSafe; }
  // Between two keepalives the session has about so much left.
  Duration LongestTtl() const { return ttl * 2 / 3; }
  // Whether the agent keeps a lease or session with this ttl itself. Any other ttl is left to the
  // service, which also refuses those that the policy forbids.
  bool KeepsLocally(Duration wanted) const;
  // The hold_max of the policy; zero means no limit.
  Duration HoldMax() const;
  // Takes the policy from the response to a GetNamespace. Returns false if it has none.
  bool RecordPolicy(const Heard& heard);
};

// A session of a process. The service never hears of it.
struct LocalSession {
  // Saved, while it lives.
  Id128 id{};
  std::shared_ptr<Tenant> tenant;
  std::string request_id;
  std::uint64_t fingerprint = 0;
  std::string owner;
  Duration ttl{};
  std::uint64_t revocations = 0;

  BootTime until{};
  bool let_go = false;  // `until` is the end of a linger
  core::Cause ended = core::Cause::kNone;
  std::map<std::string, Id128> holds;  // by resource, held or waited for
  std::size_t leaving = 0;             // have ended with it, and the service still has them
};

// One acquire of a process, from its arrival until it is forgotten:
//
//   asking --granted--> held --+--> ended for its process --let go at the service--> gone
//      +-----------------------+
//
// It hangs on the tenant's session. Only a second claim to one resource, which a session cannot
// have, is a lease of its own that the agent renews: so both stand in the queue of the service.
struct Hold {
  // Saved, until it is gone.
  // What the process has for a lease id. With the true one it could get promises from a node that
  // the agent knows nothing of.
  Id128 handle{};
  std::shared_ptr<Tenant> tenant;
  core::Acquire asked;            // of the service
  std::uint64_t fingerprint = 0;  // of what the process asked
  Id128 local_session{};          // zero: none
  Duration ttl{};
  Id128 lease{};  // zero: not granted, as far as is known
  core::Token token = 0;
  core::Guarantee guarantee = core::Guarantee::kAdvisory;
  bool provisional = false;
  core::Cause ended = core::Cause::kNone;
  Duration delay{};  // between that end and the release, in the place of the lock-delay

  BootTime until = kNever;        // for its process, whatever its local session says
  bool let_go = false;            // `until` is the end of a linger
  BootTime promised{};            // by the service
  std::uint64_t revocations = 0;  // as long as the tenant has this number, keepalives renew it
  std::uint64_t asked_at_revocations = 0;  // what it will be if the renewal on its way succeeds
  bool checks = false;                     // a renewal is wanted
  BootTime granted_at{};                   // never earlier than the real grant
  bool needs_grant_time = false;           // `granted_at` may be much too late
  Duration hold_max{};                     // the limit in force at its grant or confirmation
  core::Cause frozen = core::Cause::kNone;
  std::string reason;
  bool may_be_done = false;  // the service may have acted on `asked`
  bool cancelled = false;    // and says that it is granted all the same
  CallId cancelled_by = 0;
  bool gone = false;
  core::RefusalCode refusal = core::RefusalCode::kEnded;  // what a repetition is told then
  CallId call = 0;                                        // waits for the answer to `asking`
  AskId asking = 0;
  BootTime ask_at{};

  bool IsGranted() const { return !IsZero(lease); }
  bool IsOnSession() const { return !IsZero(asked.session); }
  bool HasEnded() const { return ended != core::Cause::kNone; }
  // Returns why a renewal at `now` is refused, or kNone.
  core::Cause WhyNotRenewed(BootTime now) const;
};

// A lease or session that a process has from the service itself, since its ttl is too long.
struct Passed {
  // Saved.
  std::string name_space;
  std::string resource;  // empty: a session
  Duration ttl{};

  std::string authorization;  // of its process
  BootTime until{};
  bool let_go = false;  // `until` is the end of a linger
  bool ended = false;   // by the agent
};

std::string RecordOf(const Passed& passed);
std::string RecordOf(const Tenant& tenant);
std::string RecordOf(const LocalSession& session);
std::string RecordOf(const Hold& hold);

struct Restored {
  std::map<Id128, std::shared_ptr<Tenant>> tenants;
  std::map<Id128, LocalSession> sessions;
  std::map<Id128, Hold> holds;
  std::map<Id128, Passed> passed;
};
// All or nothing: a session that is taken up without one of its holds would keep that for ever.
Result<Restored> Restore(const std::map<Id128, std::string>& records, Duration grace);

}  // namespace holdfast::sidecar
