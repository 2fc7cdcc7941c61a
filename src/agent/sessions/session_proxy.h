// The sessions of `holdfast agent`: many processes, one session to the service for each identity
// and namespace (docs/AGENT.md). Grants and releases are the service's; sessions, keepalives and
// renewals of processes are answered here. Two rules make that safe:
//
//   A1  No process is promised more than the service has promised to the agent.
//   A2  Nothing is released before the promise to its process has ended, unless that has let go.
//
// A request that cannot be decided yet is parked, and decided again when anything has changed.
// What the agent owes the service, each session and hold sees to by itself (`Tend`), from its state
// alone: so a broken link and a restart need no code of their own.
//
// No I/O; time and ids come from the clock. Not thread-safe. After inputs, Advance is to be called.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "agent/sessions/connection_table.h"
#include "agent/sessions/links.h"
#include "agent/sessions/output.h"
#include "agent/sessions/state.h"
#include "agent/sessions/subscriptions.h"
#include "common/base/clock.h"
#include "service/core/limits.h"

namespace holdfast::sidecar {

struct Options {
  std::vector<std::string> endpoints;  // at least one
  std::string owner;                   // of its sessions, for people
  Duration session_ttl = Seconds(45);  // as far as the policy of a namespace allows
  Duration grace = Seconds(45);
  bool caches_leaders = false;
  bool has_tls = false;
  bool has_credential = false;  // of its own, which it lends only to processes on its socket
  std::uint32_t level = core::kFeatureLevelMax;
};

struct Counts {
  // Now.
  std::size_t processes = 0;
  std::size_t links = 0;
  bool reaches_service = false;
  std::size_t safe = 0;  // sessions to the service
  std::size_t in_jeopardy = 0;
  std::size_t local_sessions = 0;
  std::size_t holds = 0;  // and waits
  // Since the start.
  std::uint64_t jeopardies = 0;
  std::uint64_t expiries = 0;
  std::uint64_t saved = 0;   // commands that were answered here
  std::uint64_t spent = 0;   // of the same kinds, that the agent has sent instead
  std::uint64_t let_go = 0;  // leases and sessions that ended with their connections
  std::uint64_t cached_reads = 0;
};

class Sidecar {
 public:
  // For how long a request is parked.
  static constexpr Duration kPatience = Seconds(2);
  static constexpr std::size_t kCallsMax = 100'000;
  static constexpr std::size_t kTenantsMax = 1024;
  static constexpr std::size_t kSessionsMax = 100'000;
  // Leases and sessions that are over, for repeated requests.
  static constexpr std::size_t kRememberedMax = 16'384;

  // `clock` outlives it.
  Sidecar(Options options, Clock& clock, Restored restored);
  Sidecar(const Sidecar&) = delete;
  Sidecar& operator=(const Sidecar&) = delete;
  ~Sidecar() = default;

  // From processes. Each proposal has its sender.
  void Connected(ConnectionId connection) { processes_.Connected(connection); }
  void Closed(ConnectionId connection);
  void Take(engine::FrontId front, engine::Proposal&& proposal);
  void Abandon(engine::FrontId front, std::uint64_t tag);
  // Somebody watches; to be said again every few seconds.
  void Follow(const std::string& authorization, const std::string& name_space);
  bool Follows(const std::string& authorization, const std::string& name_space) const {
    return feeds_.Has(authorization, name_space);
  }

  // From the network.
  void OnFrame(LinkId link, std::string_view frame);
  void OnBroken(LinkId link, const Error& why);
  void SetRoutes(Routes routes);

  Output Advance();
  BootTime NextWake() const;

  Counts Count() const;
  const std::string& cluster() const { return links_.cluster(); }

 private:
  struct Call {
    CallId id = 0;
    engine::ReplyTo to;
    engine::Request request;
    std::shared_ptr<const engine::Sender> sender;
    BootTime arrived{};
    Duration waits{};
    bool parked = false;
    // It has ended a hold or session here, so an error can no longer say that nothing was done.
    bool has_effect = false;
    AskId asking = 0;  // it was passed on as it is
    Id128 hold{};      // or waits for what this one has asked
  };
  // A request with the identity that asks. To decide is to answer it or to ask the service; false:
  // it cannot be decided yet.
  struct Asker {
    Call& call;
    Identity& identity;
    const std::string& name_space;
  };
  using RequestKey = std::tuple<std::string, std::string, std::string>;

  // sidecar.cc: requests, time.
  void Enter();
  void TendDue();
  void Tend(const Id128& id);
  void WakeAt(const Id128& id, BootTime at);
  bool Decide(Call& call);
  bool Dispatch(const Asker& asker);
  template <typename Body>
  bool Decide(const Asker& asker, const Body& /*body*/) {
    return PassOn(asker, asker.call.request);
  }
  bool Decide(const Asker& asker, const core::GetNamespace& query);
  bool Decide(const Asker& asker, const core::Leader& query);
  bool Decide(const Asker& asker, const core::FindScript& query);
  void DecideParked();
  void Unpark(Call& call);
  bool Answer(CallId id, engine::Reply&& reply);
  bool Answer(const Asker& asker, core::Outcome outcome);
  bool AnswerSaving(const Asker& asker, core::Outcome outcome);
  void Drop(Call& call);
  Identity* LinkFor(const Tenant& tenant, const Id128& who);
  static RequestKey KeyOf(const Tenant& tenant, const std::string& request_id);
  void Remember(const Id128& id);

  // passed.cc: what goes to the service as it is.
  bool PassOn(const Asker& asker, const engine::Request& request);
  void NotePassed(const Call& call, engine::Reply& reply);
  bool PassAcquire(const Asker& asker, const core::Acquire& command);
  bool PassRenewal(const Asker& asker, const Id128& id, core::Outcome if_ended);
  void ForgetPassed(const Id128& id);
  void Tend(const Id128& id, Passed& passed);

  // tenants.cc: the sessions to the service.
  void TakeUp(Restored&& restored);
  std::shared_ptr<Tenant> TenantOf(const Asker& asker);
  void Tend(const std::shared_ptr<Tenant>& tenant);
  void Open(const std::shared_ptr<Tenant>& tenant, Identity& identity);
  void OnOpening(const std::shared_ptr<Tenant>& tenant, const Heard& heard);
  void KeepAlive(const std::shared_ptr<Tenant>& tenant, Identity& identity);
  void OnKept(Tenant& tenant, const core::SessionKept& kept, const Heard& heard);
  void Forget(Tenant& tenant);

  // policies.cc
  // Reads the tenant's policy again, unless that was done a moment ago.
  void RefreshPolicy(const std::shared_ptr<Tenant>& tenant);
  // The same for a request that depends on the policy. Returns true if it has to be parked.
  bool WaitsForPolicy(const std::shared_ptr<Tenant>& tenant);
  // The same for a timer that depends on the policy. Returns the time to set that timer to.
  BootTime RefreshPolicyBefore(const std::shared_ptr<Tenant>& tenant, BootTime deadline);
  // Freezes a hold on a local session at its hold_max. Returns when to call it again.
  BootTime EnforceHoldMax(Hold& hold);
  void QueryGrantTime(Hold& hold);

  // local_sessions.cc
  bool Decide(const Asker& asker, const core::OpenSession& command);
  bool Decide(const Asker& asker, const core::KeepAlive& command);
  bool Decide(const Asker& asker, const core::CloseSession& command);
  bool Decide(const Asker& asker, const core::DescribeSession& query);
  LocalSession* FindSession(const Asker& asker, const Id128& id);
  std::optional<Duration> Prolong(const Asker& asker, LocalSession& session);
  void Tend(LocalSession& session);
  void End(LocalSession& session, core::Cause cause);

  // acquire.cc: from the request for a lock to its grant.
  bool Decide(const Asker& asker, const core::Acquire& command);
  bool Decide(const Asker& asker, const core::Cancel& command);
  bool Begin(const Asker& asker, const core::Acquire& command, LocalSession* session);
  bool Repeat(const Asker& asker, Hold& hold);
  Hold& NewHold(const std::shared_ptr<Tenant>& tenant, const core::Acquire& command);
  bool AskFor(const Asker& asker, Hold& hold);
  bool AskToCancel(const Asker& asker, const Hold& hold);
  void OnAcquired(Hold& hold, Heard& heard);
  void TellOfDelay(core::Refused& refused) const;
  void NoteGrant(Hold& hold, const core::Granted& granted, const Timing& timing);
  core::Granted GrantOf(const Hold& hold, Duration remaining);
  void Detach(Hold& hold);
  Hold* FindRequest(const Asker& asker, const std::string& request_id);

  // holds.cc: from the grant on.
  bool Decide(const Asker& asker, const core::Renew& command);
  bool Decide(const Asker& asker, const core::Release& command);
  bool Decide(const Asker& asker, const core::Proclaim& command);
  Hold* FindHold(const Asker& asker, const Id128& handle, const std::string& resource);
  BootTime UntilOf(const Hold& hold) const;
  bool IsPromised(Hold& hold);
  bool IsSeenEnded(const Hold& hold) const;
  Duration LeftOf(const Hold& hold, Duration at_most) const;
  void Tend(Hold& hold);
  void Ask(Hold& hold, Identity& identity, core::CommandBody body, Duration waits,
           void (Sidecar::*on_heard)(Hold&, Heard&));
  void OnRenewed(Hold& hold, Heard& heard);
  void Leave(Hold& hold, Identity& identity);
  void OnLeft(Hold& hold, Heard& heard);
  void End(Hold& hold, core::Cause cause);
  void AskAfterDelay(Hold& hold);
  void Finish(Hold& hold, core::Cause cause);
  void NoteRevoked(const Hold& hold);

  const Options options_;
  Clock& clock_;
  const std::string client_id_;  // of this start
  BootTime now_;
  Output out_;
  Links links_;
  Feeds feeds_;
  Processes processes_;
  Counts counts_;

  std::map<CallId, Call> calls_;
  std::map<std::pair<engine::FrontId, std::uint64_t>, CallId> calls_by_tag_;
  CallId last_call_ = 0;
  std::set<CallId> parked_;
  std::map<ConnectionId, std::size_t> parked_of_;  // what follows them waits, too
  bool stirred_ = false;                           // what is parked may be decidable
  BootTime policy_timeout_ = kNever;               // when a parked call stops waiting for a policy

  std::map<std::pair<std::string, std::string>, std::shared_ptr<Tenant>> tenants_by_name_;
  std::map<Id128, std::shared_ptr<Tenant>> tenants_;
  std::map<Id128, LocalSession> sessions_;
  std::map<Id128, Hold> holds_;
  std::map<Id128, Passed> passed_;
  // Leases that are kept for their lock-delay, and until when.
  std::map<core::Token, BootTime> delayed_;
  std::map<RequestKey, Id128> requests_;  // of holds and sessions
  std::deque<Id128> remembered_;
  std::set<RequestKey> passed_requests_;
  std::deque<std::set<RequestKey>::iterator> passed_in_order_;
  std::uint64_t last_sequence_ = 0;
  std::set<std::uint64_t> undecided_;  // sequences of acquires

  std::set<std::pair<BootTime, Id128>> timers_;
  std::map<Id128, BootTime> timer_of_;
  std::set<Id128> unlinked_;  // to be tended when a link is up
};

}  // namespace holdfast::sidecar
