// Loop: the part of a front that knows no protocol. It gathers what one turn of the event
// loop brought, hands it to the engine as one vector, and gives replies to their calls.
//
// A turn: the front handles all events that are ready (calls propose and abandon), then EndTurn
// submits, once. Replies come through the mailbox. A submit usually drives the engine on this very
// thread, so that they are there when it returns; those from another thread wake the front.
// Nothing here can grow without bound: calls are admitted up to a limit, and each
// call limits what it has in the engine. Large responses share a budget (response_budget.h).
//
// Everything is for the loop's thread, except where said.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <unordered_map>
#include <unordered_set>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "holdfast/result.h"
#include "service/api/auth.h"
#include "service/api/convert.h"
#include "service/engine/front.h"
#include "service/engine/runner.h"
#include "service/front/agent_hooks.h"
#include "service/front/call.h"
#include "service/front/mailbox.h"
#include "service/front/request_table.h"
#include "service/front/response_budget.h"
#include "service/front/retry_advice.h"
#include "service/observe/front_load.h"

namespace holdfast::observe {
class AuditLog;
class Telemetry;
}  // namespace holdfast::observe

namespace holdfast::quota {
class CoordinatorThread;
}  // namespace holdfast::quota

namespace holdfast::front {

class BackupDownload;
class BackupSender;

// Headers of HTTP, or trailers of gRPC. The names are literals.
using Routing = std::vector<std::pair<std::string_view, std::string>>;

struct LoopOptions {
  std::size_t max_calls = 100'000;
  // The calls that count against that limit. The loops of a front with several threads share it.
  std::shared_ptr<std::atomic<std::size_t>> open_calls =
      std::make_shared<std::atomic<std::size_t>>();
  // Of the whole server; both outlive the loop.
  observe::Telemetry* telemetry = nullptr;
  quota::CoordinatorThread* quota = nullptr;
  api::MemberList members = {};
  api::GlobalEndpoints global_endpoints = {};
  AgentHooks* agent_hooks = nullptr;  // of an agent; outlives the loop
  BackupSender* backups = nullptr;    // An agent has none.
  // The HTTP front sets these itself. The first sends what calls have written, and must touch no
  // call. The second runs a task on the loop's thread after a delay.
  std::function<void()> send_output = {};
  std::function<void(Duration, std::function<void()>)> run_after = {};
};

class Loop : public engine::Front {
 public:
  // `audit` may be null. All must outlive the loop.
  Loop(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
       observe::AuditLog* audit, std::shared_ptr<Mailbox> mailbox, const LoopOptions& options);
  // Detaches from the engine. No call may exist any more.
  ~Loop() override;

  // Any thread.
  void OnReplies(std::vector<engine::Reply>&& replies) override;
  observe::FrontCounters counters(Traffic traffic = Traffic::kPrimary) const;
  const observe::RequestMeter& meter(Traffic traffic = Traffic::kPrimary) const {
    return usage_[static_cast<std::size_t>(traffic)].meter;
  }

  // Makes the calling thread the loop's.
  void Begin();
  // Reads the mailbox, submits what the turn proposed, delivers replies, until there is nothing
  // left to do.
  void EndTurn();
  // The mailbox asked for the end: the front calls Close.
  bool close_wanted() const { return close_wanted_; }
  // From now on no operation may be started; calls end as their events come back.
  void Close();
  bool closed() const { return closed_; }
  // A graceful stop has begun: nothing new is taken on.
  bool stopping() const { return stopping_; }

  // For calls: admission of a new one, and its end. kUnavailable when stopping, kOverloaded when
  // there are too many.
  Status Admit(Traffic traffic = Traffic::kPrimary);
  void Leave(Traffic traffic = Traffic::kPrimary);
  // Counts a call that the front has refused at a limit of its own.
  void RecordTurnedAway() { UsageOf(Traffic::kPrimary).meter.RecordTurnedAway(); }
  // Decides whether an admitted call may wait or watch. `at_connection` is the decision of its
  // connection. It fails with kOverloaded if the room is reserved for probes and renewals.
  Status AdmitLongCall(const Status& at_connection, Traffic traffic = Traffic::kPrimary);
  std::atomic<std::size_t>& streams(Traffic traffic) { return UsageOf(traffic).streams; }
  // The operations of all gRPC streams that are in the engine, and do not wait for a lock.
  std::size_t& stream_operations() { return stream_operations_; }
  std::atomic<std::size_t>& watches(Traffic traffic = Traffic::kPrimary) {
    return UsageOf(traffic).watches;
  }

  // Sends a request to the engine with this turn. The tag is for Abandon.
  std::uint64_t Propose(Call& call, std::uint32_t cookie, engine::Request&& request);
  // The same for a request that may be a list. A list waits until the budget has room for its
  // response, and fails with kOverloaded if that takes too long. Each page takes a turn of its own,
  // so that other requests get in between. A call may have one list at a time.
  std::uint64_t ProposeWithinBudget(Call& call, std::uint32_t cookie, const api::Caller& caller,
                                    engine::Request&& request);
  // The response has been built, and is being sent. This does nothing unless it is that of a list.
  void ChargeResponse(Call& call, std::size_t bytes) {
    if (call.in_budget_) {
      budget_.Charge(&call, bytes, clock_.Now());
    }
  }
  // The response has been sent. Deleting the call has the same effect.
  void ReleaseResponse(Call& call) {
    if (call.in_budget_) {
      call.in_budget_ = false;
      budget_.Release(&call);
      deferred_.erase(&call);
    }
  }
  // While this is true, the front must end a turn at least every ResponseBudget::kCheckInterval.
  bool has_deferred() const { return budget_.has_waiting(); }
  // No reply is wanted any more; if it waits, it is detached.
  void Abandon(std::uint64_t tag);
  // Tells the agent hooks at the end of the turn.
  void NoteClosed(engine::ConnectionId connection) { closed_connections_.push_back(connection); }

  // Returns the fields that tell a client where to send its next request. They are empty at an
  // agent, whose clients must stay with it. `verb` is the name of the API's method.
  Routing RoutingOf(const engine::Reply& reply, std::string_view verb);

  void FlushLater(Call& call);
  void AddWaiting(Call& call);
  // A function for WatchHub::Subscribe that leads to OnWake of this call as long as it lives.
  std::function<void()> AddWakeable(Call& call);
  void RunAfter(Duration delay, const std::function<void()>& task) {
    options_.run_after(delay, task);
  }

  engine::Runner& runner() { return runner_; }
  Clock& clock() { return clock_; }
  const api::Authenticator& authenticator() const { return authenticator_; }
  const observe::Telemetry* telemetry() const { return options_.telemetry; }
  api::Surroundings surroundings(Traffic traffic = Traffic::kPrimary);
  AgentHooks* agent_hooks() const { return options_.agent_hooks; }
  // Decides whether the caller may make the request, and writes a denial to the audit log. Every
  // request of a client passes through here, whichever front or agent it came from.
  Status Permit(const api::Caller& caller, const engine::Request& request,
                Traffic traffic = Traffic::kPrimary) {
    return Permit(caller, api::Access::kUser, "", request, traffic);
  }
  // The same for a method of the API, which may need more than its request shows.
  Status Permit(const api::Caller& caller, api::Access access, const char* verb,
                const engine::Request& request, Traffic traffic = Traffic::kPrimary);
  // Counts a denial and writes its audit line. Fronts call it for credentials that they refuse.
  void AuditDenial(std::string_view principal, const char* verb, std::string_view name_space,
                   const Error& error, Traffic traffic = Traffic::kPrimary);
  // Audits and begins a backup that Permit has allowed. See BackupSender::Begin.
  Result<std::unique_ptr<BackupDownload>> BeginBackup(const std::string& principal,
                                                      std::function<void()> wake);

 private:
  friend class Call;

  // The loop's thread writes these, and any thread reads them.
  struct Usage {
    observe::RequestMeter meter;
    std::atomic<std::size_t> calls{0};
    std::atomic<std::size_t> streams{0};
    std::atomic<std::size_t> watches{0};
    std::atomic<std::size_t> requests_at_turn_end{0};
    std::size_t requests = 0;  // Only the loop's thread reads this.
  };

  Usage& UsageOf(Traffic traffic) { return usage_[static_cast<std::size_t>(traffic)]; }
  void Forget(Call& call);
  void AuditReason(const observe::AdminReason& reason);
  std::shared_ptr<const engine::AliasAuthorizer> AliasAuthorizerFor(
      const engine::Request& request) const;
  void Deliver(std::vector<engine::Reply>&& replies);
  void Flush();
  void HandleLetters(Mailbox::Letters&& letters);
  void ForEachWaiting(const std::function<void(Call&)>& visit);
  void AdvanceBudget();
  void FollowIdentities();
  Status CheckIdentityChange(const core::ChangeIdentity& change);

  engine::Runner& runner_;
  Clock& clock_;
  const api::Authenticator& authenticator_;
  observe::AuditLog* const audit_;
  const std::shared_ptr<Mailbox> mailbox_;
  const LoopOptions options_;
  engine::FrontId front_ = 0;
  // The values of the directory against which all open calls have been authenticated.
  std::uint64_t identities_revision_ = engine::kAnyIdentities;
  std::uint64_t revocations_ = 0;

  std::vector<engine::Proposal> proposals_;
  std::vector<engine::Proposal> submitting_;
  BootTime proposing_since_{};  // when the first of them arrived
  std::vector<std::uint64_t> abandoned_;
  std::vector<engine::ConnectionId> closed_connections_;
  // By principal: the administrators of some namespaces only, as Permit has last seen them.
  std::map<std::string, api::Caller> limited_admins_;
  RequestTable requests_;
  ResponseBudget budget_;
  RetryAdvice retry_advice_;
  // The lists that wait in the budget. They are in `requests_`, but the engine has not seen them.
  std::unordered_map<Call*, engine::Proposal> deferred_;
  std::array<Usage, 2> usage_;
  std::size_t stream_operations_ = 0;
  std::vector<Call*> flushes_;
  std::unordered_set<Call*> waiting_;
  std::map<std::uint64_t, Call*> wakeables_;
  std::uint64_t next_wake_key_ = 1;
  bool stopping_ = false;
  bool close_wanted_ = false;
  bool closed_ = false;
};

}  // namespace holdfast::front
