#include "service/front/loop.h"

#include <utility>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/net/connection_limiter.h"
#include "service/api/alarms.h"
#include "service/api/table.h"
#include "service/front/backup_sender.h"
#include "service/observe/audit.h"
#include "service/observe/telemetry.h"
#include "service/rights/log_identities.h"

namespace holdfast::front {
namespace {

// Returns the room that is reserved for the response to a list, or 0 for any other request.
std::size_t ReservationFor(const engine::Request& request) {
  constexpr std::size_t kPageBytes = std::size_t{1} << 20U;
  // The Kubernetes API joins pages up to this size.
  constexpr std::size_t kLeaseListBytes = std::size_t{16} << 20U;
  const auto* query = std::get_if<core::Query>(&request);
  if (query == nullptr) {
    return 0;
  }
  if (const auto* leases = std::get_if<core::ReadLeases>(query)) {
    return leases->name.empty() && leases->page_size != 1 ? kLeaseListBytes : 0;
  }
  if (const auto* holders = std::get_if<core::ListHolders>(query)) {
    return holders->page_size != 1 ? kPageBytes : 0;
  }
  const auto is_one_of = [query]<typename... Lists>(core::Types<Lists...> /*lists*/) {
    return (std::holds_alternative<Lists>(*query) || ...);
  };
  using Pages = core::Types<core::List, core::ListNamespaces, core::ListPools,
                            core::ListCentralPools, core::ListKeyUsage, core::ListBlocks,
                            core::ListIdentities, core::ListRevokedTokens, core::ListRuns>;
  return is_one_of(core::Joined<Pages, core::InspectionMessages::Queries>{}) ? kPageBytes : 0;
}

}  // namespace

Error TokenRevokedError() {
  return UnavailableError(
      "the token of this call was revoked, or its rights have changed; retry with a valid token "
      "and the same request id");
}

Call::Call(Loop& loop, Traffic traffic) : loop_(loop), traffic_(traffic) {}

Call::~Call() {
  loop_.Forget(*this);
}

engine::WatchHub& Call::WatchesOf(const std::string& name_space) const {
  return sender_ != nullptr ? loop_.agent_hooks()->WatchesOf(*sender_, name_space)
                            : loop_.runner().watches();
}

void Call::Settle() {
  if (owed_ == 0 && requests_ == 0 && !flushing_) {
    delete this;
  }
}

Loop::Loop(engine::Runner& runner, Clock& clock, const api::Authenticator& authenticator,
           observe::AuditLog* audit, std::shared_ptr<Mailbox> mailbox, const LoopOptions& options)
    : runner_(runner),
      clock_(clock),
      authenticator_(authenticator),
      audit_(audit),
      mailbox_(std::move(mailbox)),
      options_(options),
      front_(runner.Attach(*this)) {
  if (options_.telemetry != nullptr) {
    for (const Usage& usage : usage_) {
      options_.telemetry->AddMeter(usage.meter);
    }
  }
}

Loop::~Loop() {
  if (options_.telemetry != nullptr) {
    for (const Usage& usage : usage_) {
      options_.telemetry->RemoveMeter(usage.meter);
    }
  }
  runner_.Detach(front_);
}

void Loop::OnReplies(std::vector<engine::Reply>&& replies) {
  // Even the loop's own thread sends nothing here, because it would hold up the engine meanwhile.
  mailbox_->PostReplies(std::move(replies));
}

observe::FrontCounters Loop::counters(Traffic traffic) const {
  const Usage& usage = usage_[static_cast<std::size_t>(traffic)];
  return {usage.calls, usage.streams, usage.watches, usage.requests_at_turn_end};
}

void Loop::Begin() {
  mailbox_->SetReader();
  if (!authenticator_.IsOpen() && options_.agent_hooks == nullptr) {
    authenticator_.directory().Subscribe([mailbox = mailbox_] { mailbox->PostRevocation(); });
    FollowIdentities();
  }
}

void Loop::EndTurn() {
  if (closed_) {
    Flush();
    return;
  }
  if (budget_.has_waiting()) {
    AdvanceBudget();
  }
  for (;;) {
    auto letters = mailbox_->Take();
    const bool idle = letters.empty();
    HandleLetters(std::move(letters));
    Flush();
    if (idle && flushes_.empty() && abandoned_.empty() && proposals_.empty() &&
        closed_connections_.empty()) {
      break;
    }
    // First the proposals: one of them may have been abandoned in the same turn, and its waiter
    // must be found.
    if (!proposals_.empty()) {
      submitting_.swap(proposals_);  // Both vectors keep their memory.
      runner_.Submit(front_, std::move(submitting_));
      submitting_.clear();  // its memory stays, if the runner has left it
    }
    if (!abandoned_.empty()) {
      runner_.Abandon(front_, std::exchange(abandoned_, {}));
    }
    for (const engine::ConnectionId connection : std::exchange(closed_connections_, {})) {
      options_.agent_hooks->OnConnectionClosed(connection);
    }
  }
  if (budget_.can_admit()) {
    mailbox_->RingAgain();
  }
  for (Usage& usage : usage_) {
    usage.requests_at_turn_end = usage.requests;
  }
}

void Loop::AdvanceBudget() {
  const ResponseBudget::Decisions decisions = budget_.Advance(clock_.Now());
  const auto take = [this](ResponseBudget::Owner owner) {
    auto deferred = deferred_.extract(static_cast<Call*>(owner));
    HF_CHECK(!deferred.empty(), "a call that waits in the budget has a deferred request");
    return std::move(deferred.mapped());
  };
  for (ResponseBudget::Owner owner : decisions.admitted) {
    proposals_.push_back(take(owner));
  }
  for (ResponseBudget::Owner owner : decisions.stalled) {
    static_cast<Call*>(owner)->OnResponseStalled();
  }
  std::vector<engine::Reply> refusals;
  for (ResponseBudget::Owner owner : decisions.refused) {
    UsageOf(static_cast<Call*>(owner)->traffic_).meter.RecordTurnedAway();
    engine::Reply& refusal = refusals.emplace_back();
    refusal.tag = take(owner).tag;
    refusal.answer = OverloadedError(
        "too many lists are being sent, and their clients have not read them yet; retry later");
  }
  Deliver(std::move(refusals));
}

void Loop::ForEachWaiting(const std::function<void(Call&)>& visit) {
  // A copy: calls take themselves out of the set when they end.
  for (Call* call : std::vector<Call*>(waiting_.begin(), waiting_.end())) {
    visit(*call);
    call->Settle();
  }
}

void Loop::FollowIdentities() {
  const std::uint64_t revision = authenticator_.directory().revision();
  const std::uint64_t revocations = authenticator_.directory().revocations();
  if (std::exchange(revocations_, revocations) != revocations) {
    ForEachWaiting(&Call::OnRevocation);
  }
  identities_revision_ = revision;
}

void Loop::HandleLetters(Mailbox::Letters&& letters) {
  Deliver(std::move(letters.replies));
  for (const std::uint64_t key : letters.wakes) {
    const auto found = wakeables_.find(key);
    if (found != wakeables_.end()) {
      Call& call = *found->second;
      call.OnWake();
      call.Settle();
    }
  }
  if (letters.revocation) {
    FollowIdentities();
  }
  if (letters.drain) {
    retry_advice_.Withdraw(clock_.Now());
    const Error why = UnavailableError(
        "this node cannot serve requests; reconnect, and retry with the same request id");
    ForEachWaiting([&why](Call& call) { call.OnDrain(why); });
  }
  if (letters.stop && !stopping_) {
    stopping_ = true;
    ForEachWaiting(&Call::OnStop);
  }
  close_wanted_ = close_wanted_ || letters.close;
}

void Loop::Deliver(std::vector<engine::Reply>&& replies) {
  if (replies.empty()) {
    return;
  }
  const BootTime now = clock_.Now();
  const auto deliver = [this, now](engine::Reply& reply) {
    const auto request = requests_.Remove(reply.tag);
    if (request.has_value()) {
      Call& call = *request->call;
      Usage& usage = UsageOf(call.traffic_);
      usage.meter.Record(request->verb, reply, now - request->arrived);
      --usage.requests;
      --call.requests_;
      call.OnReply(request->cookie, reply);
      call.Settle();
    }
  };
  // A contended lock is idle until its next holder knows of the grant, so waiters are answered
  // before those who released. A call with several requests keeps the order of the log.
  for (engine::Reply& reply : replies) {
    const Call* call = reply.waited ? requests_.CallOf(reply.tag) : nullptr;
    if (call != nullptr && call->requests_ == 1) {
      deliver(reply);
    }
  }
  for (engine::Reply& reply : replies) {
    deliver(reply);
  }
}

void Loop::Flush() {
  for (Call* call : std::exchange(flushes_, {})) {
    call->flushing_ = false;
    call->OnTurnEnd();
    call->Settle();
  }
  if (options_.send_output) {
    options_.send_output();
  }
}

void Loop::Close() {
  closed_ = true;
  stopping_ = true;
  mailbox_->Close();
  // The engine owes replies that nobody can send any more: the calls must not wait for them.
  for (const std::uint64_t tag : requests_.Tags()) {
    std::vector<engine::Reply> lost(1);
    lost.front().tag = tag;
    lost.front().answer = UnknownOutcomeError("the server has stopped");
    abandoned_.push_back(tag);
    Deliver(std::move(lost));
  }
  Flush();
  ForEachWaiting(&Call::OnClose);
  runner_.Abandon(front_, std::exchange(abandoned_, {}));
}

Status Loop::Admit(Traffic traffic) {
  if (stopping_) {
    return UnavailableError("the server is stopping");
  }
  if (*options_.open_calls >= options_.max_calls) {
    UsageOf(traffic).meter.RecordTurnedAway();
    return OverloadedError("too many open calls, the limit is " +
                           std::to_string(options_.max_calls));
  }
  ++*options_.open_calls;
  ++UsageOf(traffic).calls;
  return {};
}

void Loop::Leave(Traffic traffic) {
  --*options_.open_calls;
  --UsageOf(traffic).calls;
}

Status Loop::AdmitLongCall(const Status& at_connection, Traffic traffic) {
  const std::size_t room = net::LimitWithoutReserve(options_.max_calls);
  if (at_connection.ok() && *options_.open_calls <= room) {
    return {};
  }
  UsageOf(traffic).meter.RecordTurnedAway();
  HF_RETURN_IF_ERROR(at_connection);
  return OverloadedError("too many open calls to take another that waits, the limit for those is " +
                         std::to_string(room));
}

std::uint64_t Loop::Propose(Call& call, std::uint32_t cookie, engine::Request&& request) {
  if (proposals_.empty()) {
    proposing_since_ = clock_.Now();
  }
  const std::uint64_t tag =
      requests_.Add({&call, cookie, observe::MeterVerbOf(request), proposing_since_});
  ++call.requests_;
  ++UsageOf(call.traffic_).requests;
  auto authorizer = limited_admins_.empty() ? nullptr : AliasAuthorizerFor(request);
  proposals_.push_back(
      {tag, std::move(request), call.sender_, std::move(authorizer), identities_revision_});
  return tag;
}

std::uint64_t Loop::ProposeWithinBudget(Call& call, std::uint32_t cookie, const api::Caller& caller,
                                        engine::Request&& request) {
  const std::size_t bytes = ReservationFor(request);
  const std::uint64_t tag = Propose(call, cookie, std::move(request));
  if (bytes > 0) {
    call.in_budget_ = true;
    budget_.Reserve(&call, caller.principal, bytes, clock_.Now());
    deferred_.emplace(&call, std::move(proposals_.back()));
    proposals_.pop_back();
  }
  return tag;
}

// An alias lets a user lock in its target, but gives an administrator no rights over the target or
// over the alias itself. Only the engine knows whether a name is an alias.
std::shared_ptr<const engine::AliasAuthorizer> Loop::AliasAuthorizerFor(
    const engine::Request& request) const {
  const auto* command = std::get_if<core::Command>(&request);
  const auto admin =
      command == nullptr ? limited_admins_.end() : limited_admins_.find(command->principal);
  if (admin == limited_admins_.end() || api::AccessOf(request) != api::Access::kAdmin) {
    return nullptr;
  }
  return std::make_shared<const engine::AliasAuthorizer>(
      [caller = admin->second, audit = audit_, method = api::AuditedMethodOf(request, ""),
       alias = std::string(api::NamespaceOf(request).value_or(""))](
          const engine::Request& resolved) -> Status {
        const Status status = api::Authorize(caller, api::Access::kAdmin, resolved);
        if (status.ok()) {
          return {};
        }
        const Error denial = status.error().WithContext(alias + " is an alias");
        if (audit != nullptr) {
          audit->Denied(caller.principal, method.c_str(), alias, denial);
        }
        return denial;
      });
}

void Loop::Abandon(std::uint64_t tag) {
  const auto request = requests_.Remove(tag);
  if (!request.has_value()) {
    return;
  }
  --request->call->requests_;
  --UsageOf(request->call->traffic_).requests;
  if (const auto list = deferred_.find(request->call);
      list != deferred_.end() && list->second.tag == tag) {
    ReleaseResponse(*request->call);
  } else {
    abandoned_.push_back(tag);
  }
}

Routing Loop::RoutingOf(const engine::Reply& reply, std::string_view verb) {
  Routing routing;
  if (options_.agent_hooks != nullptr) {
    return routing;
  }
  if (const auto* error = std::get_if<Error>(&reply.answer)) {
    // A take cannot wait for a failover, so its client should try another node in case this one
    // is cut off.
    const bool can_wait = verb != "Take" || error->code == ErrorCode::kOverloaded;
    const bool may_advise = can_wait && runner_.Replicated() && !stopping_;
    if (const auto pause = may_advise ? retry_advice_.Advise(*error, clock_.Now()) : std::nullopt) {
      routing.emplace_back("Holdfast-Retry-Here", std::to_string(ToMillis(*pause)));
    }
    return routing;
  }
  if (reply.home != nullptr) {
    routing.emplace_back("Holdfast-Home", reply.home->domain + "@" + reply.home->region);
  }
  // A client may follow this name at once. After a failover, every holder of a lock, a
  // session or a quota would then connect a second time.
  const bool is_renewal = verb == "Renew" || verb == "KeepAlive";
  if (std::string leader = is_renewal ? "" : runner_.LeaderForClients(); !leader.empty()) {
    routing.emplace_back("Holdfast-Leader", std::move(leader));
  }
  return routing;
}

void Loop::FlushLater(Call& call) {
  if (!call.flushing_) {
    call.flushing_ = true;
    flushes_.push_back(&call);
  }
}

void Loop::AddWaiting(Call& call) {
  call.waiting_ = true;
  waiting_.insert(&call);
}

std::function<void()> Loop::AddWakeable(Call& call) {
  call.wake_key_ = next_wake_key_++;
  wakeables_.emplace(call.wake_key_, &call);
  return [mailbox = mailbox_, key = call.wake_key_] { mailbox->PostWake(key); };
}

void Loop::Forget(Call& call) {
  ReleaseResponse(call);
  if (call.waiting_) {
    waiting_.erase(&call);
  }
  if (call.wake_key_ != 0) {
    wakeables_.erase(call.wake_key_);
  }
}

api::Surroundings Loop::surroundings(Traffic traffic) {
  return {.runner = runner_,
          .clock = clock_,
          .telemetry = *options_.telemetry,
          .quota = *options_.quota,
          .members = options_.members,
          .global_endpoints = options_.global_endpoints,
          .identities = authenticator_.directory(),
          .is_agent = options_.agent_hooks != nullptr,
          .has_audit_log = audit_ != nullptr,
          .audit_denial =
              [this, traffic](const api::Caller& caller, const char* verb,
                              std::string_view name_space, const Error& error) {
                AuditDenial(caller.principal, verb, name_space, error, traffic);
              },
          .audit_reason = [this](const observe::AdminReason& reason) { AuditReason(reason); }};
}

// The server's log gets the reason too, because the audit log is optional.
void Loop::AuditReason(const observe::AdminReason& reason) {
  log::Info("an administrator requests a change verb={} subject={} principal={} reason=\"{}\"",
            reason.verb, reason.resource, reason.principal, reason.reason);
  if (audit_ != nullptr) {
    audit_->AddReason(reason);
  }
}

Status Loop::Permit(const api::Caller& caller, api::Access access, const char* verb,
                    const engine::Request& request, Traffic traffic) {
  if (options_.agent_hooks != nullptr && api::IsAboutNode(verb)) {
    return Error{ErrorCode::kUnsupported,
                 "an agent does not serve this request: send it to a Holdfast server",
                 "endpoints",
                 {}};
  }
  HF_RETURN_IF_ERROR(authenticator_.directory().CheckCurrent(caller));
  if (caller.role == api::Role::kAdmin && api::AccessOf(request) == api::Access::kAdmin) {
    limited_admins_.erase(caller.principal);
    if (!caller.namespaces.empty()) {
      limited_admins_.emplace(caller.principal, caller);
    }
  }
  Status status = api::Authorize(caller, access, request);
  if (const auto* command = std::get_if<core::Command>(&request);
      command != nullptr && std::holds_alternative<core::ChangeIdentity>(command->body) &&
      status.ok()) {
    status = CheckIdentityChange(std::get<core::ChangeIdentity>(command->body));
  }
  if (!status.ok()) {
    AuditDenial(caller.principal, api::AuditedMethodOf(request, verb).c_str(),
                api::NamespaceOf(request).value_or(""), status.error(), traffic);
  }
  return status;
}

Status Loop::CheckIdentityChange(const core::ChangeIdentity& change) {
  if (change.action == core::IdentityAction::kImport &&
      !authenticator_.directory().IsInLog(change.name)) {
    const engine::MemberStatus member = runner_.Stats().member.value_or(engine::MemberStatus{});
    const std::vector<std::string> others =
        api::NodesWithOtherIdentities(&member, *authenticator_.directory().file_identities());
    if (!others.empty()) {
      return UnsupportedError(
          "the files of node " + others.front() +
          " give other rights or tokens than this node's: make them equal first");
    }
  }
  return auth::CheckAgainstFile(authenticator_, change);
}

Result<std::unique_ptr<BackupDownload>> Loop::BeginBackup(const std::string& principal,
                                                          std::function<void()> wake) {
  HF_CHECK(options_.backups != nullptr, "only a server permits a backup");
  log::Info("an administrator requests a backup principal={}", principal);
  if (audit_ != nullptr) {
    audit_->AddReason({principal, "BACKUP", {}, {}, {}});
  }
  return options_.backups->Begin(std::move(wake));
}

void Loop::AuditDenial(std::string_view principal, const char* verb, std::string_view name_space,
                       const Error& error, Traffic traffic) {
  if (error.code == ErrorCode::kUnavailable) {
    return;  // This node could not check the credential, so it has denied nothing.
  }
  UsageOf(traffic).meter.RecordDenied();
  if (audit_ != nullptr) {
    audit_->Denied(principal, verb, name_space, error);
  }
}

}  // namespace holdfast::front
