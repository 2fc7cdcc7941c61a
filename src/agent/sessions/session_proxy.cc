// The way of a request through the sidecar, and the way of time.
#include "agent/sessions/session_proxy.h"

#include <algorithm>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/planted.h"
#include "service/rights/rights.h"

namespace holdfast::sidecar {
namespace {

// It is woken at least so often, and has stood still if it was not.
constexpr Duration kPulse = Millis(250);
constexpr Duration kWorthAWarning = Seconds(2);

}  // namespace

Sidecar::Sidecar(Options options, Clock& clock, Restored restored)
    : options_(std::move(options)),
      clock_(clock),
      client_id_(ToHex(clock.NewId())),
      now_(clock.Now()),
      links_({options_.endpoints, options_.level, options_.has_tls, options_.has_credential},
             {.on_change =
                  [this](Identity& identity) {
                    stirred_ = true;
                    feeds_.OnChange(identity);
                    for (const Id128& id :
                         identity.up ? std::exchange(unlinked_, {}) : std::set<Id128>()) {
                      WakeAt(id, now_);
                    }
                  },
              .on_fed = [this](Identity& identity,
                               relay::Fed&& fed) { feeds_.OnFed(identity, std::move(fed)); }},
             out_),
      feeds_(links_, out_) {
  links_.Use("", now_);
  TakeUp(std::move(restored));
}

// Time goes before every input.
void Sidecar::Enter() {
  const BootTime before = std::exchange(now_, std::max(now_, clock_.Now()));
  if (const Duration gap = now_ - before; gap > 2 * kPulse) {
    links_.OnPause(now_);
    processes_.OnPause(gap, now_);
    if (gap > kWorthAWarning) {
      out_.warnings.push_back(fmt::format(
          "the agent has stood still, or its clock has jumped, for {} ms", ToMillis(gap)));
    }
  }
  TendDue();
}

void Sidecar::TendDue() {
  while (!timers_.empty() && timers_.begin()->first <= now_) {
    const Id128 id = timers_.begin()->second;
    WakeAt(id, kNever);
    Tend(id);
  }
}

void Sidecar::Tend(const Id128& id) {
  if (const auto hold = holds_.find(id); hold != holds_.end()) {
    Tend(hold->second);
  } else if (const auto session = sessions_.find(id); session != sessions_.end()) {
    Tend(session->second);
  } else if (const auto tenant = tenants_.find(id); tenant != tenants_.end()) {
    Tend(std::shared_ptr(tenant->second));
  } else if (const auto passed = passed_.find(id); passed != passed_.end()) {
    Tend(id, passed->second);
  }
}

void Sidecar::WakeAt(const Id128& id, BootTime at) {
  if (const auto set = timer_of_.find(id); set != timer_of_.end()) {
    timers_.erase({set->second, id});
    timer_of_.erase(set);
  }
  if (at != kNever) {
    timers_.emplace(at, id);
    timer_of_.emplace(id, at);
  }
}

// Null: `who` is tended again when there is one.
Identity* Sidecar::LinkFor(const Tenant& tenant, const Id128& who) {
  Identity* identity = links_.UpAs(tenant.principal, now_);
  if (identity == nullptr) {
    stirred_ = unlinked_.insert(who).second || stirred_;
  }
  return identity;
}

void Sidecar::Closed(ConnectionId connection) {
  Enter();
  const Estate estate = processes_.Close(connection, now_);
  for (const auto& [id, linger] : estate.tied) {
    const auto let_go = [&, &id = id, &linger = linger](auto& what) {
      if (estate.HasLetGo(what.ttl) && now_ + linger < what.until &&
          !Planted(Bug::kDeadProcessKeepsLock)) {
        what.until = now_ + linger;
        what.let_go = true;
        ++counts_.let_go;
        WakeAt(id, now_);
      }
    };
    if (const auto hold = holds_.find(id); hold != holds_.end()) {
      if (!hold->second.IsGranted()) {
        // Nothing was promised, so nothing lingers.
        hold->second.until = estate.HasLetGo(hold->second.ttl) ? now_ : hold->second.until;
        WakeAt(id, now_);
      } else {
        let_go(hold->second);
      }
    } else if (const auto session = sessions_.find(id); session != sessions_.end()) {
      let_go(session->second);
    } else if (const auto passed = passed_.find(id); passed != passed_.end()) {
      let_go(passed->second);
    }
  }
}

void Sidecar::Take(engine::FrontId front, engine::Proposal&& proposal) {
  Enter();
  if (calls_.size() >= kCallsMax) {
    out_.answers.replies.emplace_back(
        front,
        engine::Reply{proposal.tag, OverloadedError("too many requests are open at the agent")});
    return;
  }
  const CallId id = ++last_call_;
  Call& call = calls_[id];
  call = {id, {front, proposal.tag}, std::move(proposal.request), std::move(proposal.sender), now_};
  calls_by_tag_[{front, proposal.tag}] = id;
  if (const auto* acquire = relay::Asked<core::Acquire>(call.request)) {
    call.waits = acquire->wait;
  }
  const ConnectionId connection = call.sender->connection;
  if (call.waits == Duration{}) {
    processes_.Begin(connection, now_);
  }
  if (parked_of_.contains(connection) || !Decide(call)) {
    call.parked = true;
    parked_.insert(id);
    ++parked_of_[connection];
  }
}

bool Sidecar::Decide(Call& call) {
  const engine::Sender& sender = *call.sender;
  const auto fail = [&](Error error) { return Answer(call.id, {.answer = std::move(error)}); };
  if (sender.authorization.empty() && options_.has_credential && !sender.on_socket) {
    return fail({ErrorCode::kUnauthenticated,
                 "the identity of the agent is only for its socket: bring a token",
                 {},
                 {}});
  }
  Identity* identity = links_.Use(sender.authorization, now_);
  if (identity == nullptr) {
    return fail(
        {ErrorCode::kOverloaded,
         fmt::format("the agent has too many identities, the limit is {}", Links::kIdentitiesMax),
         {},
         {}});
  }
  if (identity->IsRefused() && now_ < identity->since) {
    return fail(*identity->trouble);
  }
  const std::string* scope =
      std::visit([](const auto& any) { return core::ScopeOf(any); }, call.request);
  const std::string name_space = scope != nullptr ? *scope : std::string();
  if (!identity->principal.empty() && !identity->IsRefused() &&
      Dispatch({call, *identity, name_space})) {
    return true;
  }
  // After so long it is no failover, and whoever asks had better hear why before its time is over.
  const bool is_hopeless = identity->trouble.has_value() && !identity->IsRefused() &&
                           now_ >= identity->down_since + kPatience;
  return is_hopeless && fail(*identity->trouble);
}

// A request that the identity has no right to goes to the service unchanged, so that it is denied
// and audited there like the request of any other client.
bool Sidecar::Dispatch(const Asker& asker) {
  const engine::Request& request = asker.call.request;
  if (const std::optional<auth::Caller>& rights = asker.identity.rights;
      rights.has_value() && !auth::Authorize(*rights, auth::Access::kUser, request).ok()) {
    return PassOn(asker, request);
  }
  const auto decide = [&](const auto& body) { return Decide(asker, body); };
  const auto* command = std::get_if<core::Command>(&request);
  return command != nullptr ? std::visit(decide, command->body)
                            : std::visit(decide, std::get<core::Query>(request));
}

// Before it runs a script, the RESP front sends this query without a digest to check the right to
// use scripts. Dispatch has made that check if the rights are known.
bool Sidecar::Decide(const Asker& asker, const core::FindScript& query) {
  return query.sha1.empty() && asker.identity.rights.has_value()
             ? Answer(asker.call.id, {.answer = core::View(core::ScriptView{})})
             : PassOn(asker, asker.call.request);
}

bool Sidecar::Decide(const Asker& asker, const core::GetNamespace& query) {
  if (query.watches.has_value()) {
    feeds_.Follow(asker.identity, query.name, now_);
  }
  return PassOn(asker, asker.call.request);
}

bool Sidecar::Decide(const Asker& asker, const core::Leader& query) {
  const std::shared_ptr<Tenant> tenant = options_.caches_leaders ? TenantOf(asker) : nullptr;
  if (tenant == nullptr || !tenant->IsSafe() || !asker.identity.up) {
    return PassOn(asker, asker.call.request);
  }
  if (std::optional<engine::Reply> known = feeds_.Leader(asker.identity, query, now_)) {
    ++counts_.cached_reads;
    return Answer(asker.call.id, std::move(*known));
  }
  const auto learn = feeds_.Learner(asker.identity, query);
  asker.call.asking = links_.Ask(
      asker.identity, asker.call.request, {},
      [this, learn, id = asker.call.id](Heard& heard) {
        learn(heard);
        Answer(id, std::move(heard.reply));
      },
      now_);
  return true;
}

void Sidecar::DecideParked() {
  std::set<ConnectionId> blocked;
  for (const CallId id : std::vector<CallId>(parked_.begin(), parked_.end())) {
    const auto call = calls_.find(id);
    if (call == calls_.end()) {
      continue;
    }
    const ConnectionId connection = call->second.sender->connection;
    if (blocked.contains(connection) || !Decide(call->second)) {
      blocked.insert(connection);
    } else if (const auto asked = calls_.find(id); asked != calls_.end()) {
      Unpark(asked->second);
    }
  }
}

void Sidecar::Unpark(Call& call) {
  if (std::exchange(call.parked, false)) {
    parked_.erase(call.id);
    if (const auto count = parked_of_.find(call.sender->connection); --count->second == 0) {
      parked_of_.erase(count);
    } else {
      stirred_ = true;
    }
  }
}

bool Sidecar::Answer(CallId id, engine::Reply&& reply) {
  if (const auto found = calls_.find(id); found != calls_.end()) {
    Call& call = found->second;
    if (const auto* command = std::get_if<core::Command>(&call.request)) {
      feeds_.Invalidate(*command);
    }
    if (auto* error = std::get_if<Error>(&reply.answer);
        error != nullptr && call.has_effect &&
        (error->code == ErrorCode::kUnavailable || error->code == ErrorCode::kOverloaded)) {
      *error =
          UnknownOutcomeError("the agent has accepted this and will pass it on: " + error->message);
    }
    reply.tag = call.to.tag;
    out_.answers.replies.emplace_back(call.to.front, std::move(reply));
    Drop(call);
  }
  return true;
}

bool Sidecar::Answer(const Asker& asker, core::Outcome outcome) {
  return Answer(asker.call.id, {.answer = std::move(outcome)});
}

// What would have been a command in the log.
bool Sidecar::AnswerSaving(const Asker& asker, core::Outcome outcome) {
  ++counts_.saved;
  return Answer(asker, std::move(outcome));
}

void Sidecar::Drop(Call& call) {
  Unpark(call);
  if (call.waits == Duration{}) {
    processes_.End(call.sender->connection, call.arrived, now_);
  }
  calls_by_tag_.erase({call.to.front, call.to.tag});
  calls_.erase(CallId(call.id));
}

void Sidecar::Abandon(engine::FrontId front, std::uint64_t tag) {
  Enter();
  const auto found = calls_by_tag_.find({front, tag});
  if (found == calls_by_tag_.end()) {
    return;
  }
  Call& call = calls_.at(found->second);
  links_.Abandon(call.asking);
  if (const auto hold = holds_.find(call.hold);
      hold != holds_.end() && hold->second.call == call.id) {
    hold->second.call = 0;
    Detach(hold->second);
  }
  Drop(call);
}

void Sidecar::Follow(const std::string& authorization, const std::string& name_space) {
  Enter();
  if (Identity* identity = links_.Use(authorization, now_)) {
    feeds_.Follow(*identity, name_space, now_);
  }
}

void Sidecar::OnFrame(LinkId link, std::string_view frame) {
  Enter();
  links_.OnFrame(link, frame, now_);
}

void Sidecar::OnBroken(LinkId link, const Error& why) {
  Enter();
  links_.OnBroken(link, why, now_);
}

void Sidecar::SetRoutes(Routes routes) {
  Enter();
  links_.SetRoutes(std::move(routes), now_);
}

Output Sidecar::Advance() {
  Enter();
  links_.Advance(now_);
  TendDue();
  while (!parked_.empty() && now_ >= calls_.at(*parked_.begin()).arrived + kPatience) {
    const Call& call = calls_.at(*parked_.begin());
    const Identity* identity = links_.Use(call.sender->authorization, now_);
    Error late{ErrorCode::kUnavailable, "the session of the agent is not safe", {}, {}};
    Answer(call.id, {.answer = identity != nullptr ? identity->trouble.value_or(late) : late});
  }
  if (now_ >= policy_timeout_) {
    policy_timeout_ = kNever;
    stirred_ = true;
  }
  while (std::exchange(stirred_, false)) {
    DecideParked();
    TendDue();
  }
  feeds_.Advance(now_);
  links_.Flush();
  return std::exchange(out_, {});
}

BootTime Sidecar::NextWake() const {
  BootTime wake = std::min({now_ + kPulse, links_.NextWake(), policy_timeout_});
  if (!timers_.empty()) {
    wake = std::min(wake, timers_.begin()->first);
  }
  return parked_.empty() ? wake : std::min(wake, calls_.at(*parked_.begin()).arrived + kPatience);
}

Sidecar::RequestKey Sidecar::KeyOf(const Tenant& tenant, const std::string& request_id) {
  return {tenant.principal, tenant.name_space, request_id};
}

// Of a hold or session that is over. The oldest one is forgotten for it.
void Sidecar::Remember(const Id128& id) {
  processes_.Untie(id);
  WakeAt(id, kNever);
  unlinked_.erase(id);
  out_.saves.emplace_back(id, "");
  remembered_.push_back(id);
  if (remembered_.size() <= kRememberedMax) {
    return;
  }
  const Id128 oldest = remembered_.front();
  remembered_.pop_front();
  const auto forget = [&](const Tenant& tenant, const std::string& request_id) {
    const auto request = requests_.find(KeyOf(tenant, request_id));
    if (request != requests_.end() && request->second == oldest) {
      requests_.erase(request);
    }
  };
  if (const auto hold = holds_.find(oldest); hold != holds_.end()) {
    forget(*hold->second.tenant, hold->second.asked.request_id);
    holds_.erase(hold);
  } else if (const auto session = sessions_.find(oldest); session != sessions_.end()) {
    forget(*session->second.tenant, session->second.request_id);
    sessions_.erase(session);
  }
}

Counts Sidecar::Count() const {
  Counts counts = counts_;
  counts.processes = processes_.size();
  counts.links = links_.up();
  counts.reaches_service = counts.links > 0 || (!options_.has_credential && links_.WantsToken());
  for (const auto& [key, tenant] : tenants_) {
    counts.safe += tenant->IsSafe() ? 1 : 0;
    counts.in_jeopardy += tenant->lease.standing() == Standing::kJeopardy ? 1 : 0;
    counts.local_sessions += tenant->sessions.size();
    counts.holds += tenant->holds.size();
  }
  return counts;
}

}  // namespace holdfast::sidecar
