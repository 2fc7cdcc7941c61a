#include "tools/check/lock_rules.h"

#include <algorithm>
#include <utility>

#include "service/core/limits.h"

namespace holdfast::check {
namespace {

// The command was meant for an epoch of a domain that this log does not serve. It did nothing.
bool MissedItsEpoch(const core::Command& command, const core::Outcome& outcome) {
  return command.domain_epoch != 0 && std::holds_alternative<core::NoSuchNamespace>(outcome);
}

bool IsRenewal(const core::Command& command) {
  return std::holds_alternative<core::Renew>(command.body) ||
         std::holds_alternative<core::KeepAlive>(command.body);
}

}  // namespace

void LockRules::Fail(const std::string& rule) {
  if (violation_.empty() && !rule.empty()) {
    violation_ = rule + " (batch " + std::to_string(index_) + ")";
  }
}

std::string LockRules::Observe(const core::Batch& batch, const core::Applied& applied,
                               bool backlog) {
  Begin(batch, applied);
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (std::holds_alternative<core::KeepAlive>(batch.commands[i].body) &&
        !MissedItsEpoch(batch.commands[i], applied.outcomes[i])) {
      OnKeepAlive(batch.commands[i], applied.outcomes[i]);
    }
  }
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (std::holds_alternative<core::Renew>(batch.commands[i].body)) {
      OnRenew(batch.commands[i], applied.outcomes[i]);
    }
  }
  for (const core::Event& event : applied.events) {
    OnEvent(event);
    Fail(sharing_.violation());
  }
  if (!asked_.messages.empty()) {
    Fail("a change of keys is applied without its message");
  }
  // An acquire that is queued and answered in one batch is both in the outcomes and in the
  // resolutions.
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    if (!IsRenewal(batch.commands[i]) && !MissedItsEpoch(batch.commands[i], applied.outcomes[i])) {
      OnOutcome(batch.commands[i], applied.outcomes[i]);
    }
  }
  for (const core::Resolution& resolution : applied.resolutions) {
    if (const auto* granted = std::get_if<core::Granted>(&resolution.outcome)) {
      OnGrantAnswer(*granted);
    }
  }
  sharing_.EndBatch(batch, applied, backlog);
  Fail(sharing_.violation());
  Fail(requests_.EndBatch());
  ForgetEndedDomains();
  CheckEnd(backlog);
  blocks_.EndBatch(batch);
  for (const core::Outcome& outcome : applied.outcomes) {
    if (const auto* set = std::get_if<core::FeatureLevelSet>(&outcome); set != nullptr) {
      feature_level_ = set->level;
    }
  }
  previous_ = now_;
  return violation_;
}

void LockRules::Begin(const core::Batch& batch, const core::Applied& applied) {
  if (batch.time < now_ || batch.time - now_ > core::kTimeStepMax || batch.index <= index_) {
    Fail("I7: state time or the index jumps");
  }
  now_ = batch.time;
  index_ = batch.index;
  asked_ = Asked{};
  asked_.highest_before = highest_token_;
  asked_.recoveries_before = recoveries_;
  policies_.BeginBatch();
  new_leases_.clear();
  for (std::size_t i = 0; i < batch.commands.size(); ++i) {
    NoteCommand(batch.commands[i], applied.outcomes[i]);
  }
  for (const core::Resolution& resolution : applied.resolutions) {
    if (const auto* granted = std::get_if<core::Granted>(&resolution.outcome)) {
      asked_.handed_over.emplace(granted->lease_id, granted->ttl);
    }
  }
  blocks_.BeginBatch(batch, applied);
  requests_.BeginBatch(applied.resolutions, now_);
  sharing_.BeginBatch(batch, applied);
}

void LockRules::NoteCommand(const core::Command& command, const core::Outcome& outcome) {
  if (const auto* start = std::get_if<core::EpochStart>(&command.body); start != nullptr) {
    last_epoch_ = now_;
    longest_grace_ = std::max(longest_grace_, start->grace);
  } else if (std::holds_alternative<core::BeginRecovery>(command.body) ||
             std::holds_alternative<core::RecoverState>(command.body)) {
    ++recoveries_;
  } else if (const auto* release = std::get_if<core::Release>(&command.body); release != nullptr) {
    asked_.released.insert(release->lease_id);
  } else if (const auto* close = std::get_if<core::CloseSession>(&command.body); close != nullptr) {
    asked_.closed_sessions.insert(close->session_id);
  } else if (const auto* cancel = std::get_if<core::Cancel>(&command.body); cancel != nullptr) {
    asked_.cancelled_at.insert(Key(command.name_space, cancel->resource));
  } else if (const auto* acquire = std::get_if<core::Acquire>(&command.body); acquire != nullptr) {
    claims_.emplace(acquire->lease_id, Claim{acquire->session, acquire->share, recoveries_, now_});
  } else if (std::holds_alternative<core::Break>(command.body)) {
    NoteBreak(command, outcome);
  } else if (std::holds_alternative<core::ChangeKeys>(command.body)) {
    NoteKeys(command, outcome);
  } else if (std::holds_alternative<core::FlushKeys>(command.body)) {
    asked_.flushed.insert(command.name_space);
  } else if (const auto* changed = std::get_if<core::LeaseChanged>(&outcome)) {
    NoteLeaseChange(command, *changed);
  } else if (const auto* change = std::get_if<core::ChangeNamespace>(&command.body);
             change != nullptr) {
    NoteNamespace(*change, outcome);
  } else if (const auto* learn = std::get_if<core::LearnTopology>(&command.body);
             learn != nullptr) {
    RecordTopology(learn->topology);
  } else if (const auto* alias = std::get_if<core::SetAlias>(&command.body); alias != nullptr) {
    NoteAlias(*alias, outcome);
  } else if (const auto* opened = std::get_if<core::SessionOpened>(&outcome); opened != nullptr) {
    NoteSession(command.name_space, *opened);
  }
}

void LockRules::NoteNamespace(const core::ChangeNamespace& command, const core::Outcome& outcome) {
  const auto* changed = std::get_if<core::NamespaceChanged>(&outcome);
  if (changed == nullptr || changed->result != core::NamespaceResult::kOk) {
    return;
  }
  if (core::DomainOf(command.name).empty()) {  // The global tier has the policies of domains.
    NotePolicy(command.name, changed->policy);
  }
  if (command.verb == core::NamespaceVerb::kDelete) {
    CheckNoDelay(command.name);
    ForgetNamespace(command.name);
  }
}

void LockRules::CheckNoDelay(const std::string& name) {
  const std::optional<std::string> delayed = sharing_.FindDelayed(name, now_);
  if (delayed.has_value() && feature_level_ >= core::kStrictRulesLevel) {
    Fail("the lock-delay of " + Named({name, *delayed}) + " ends early, with its namespace");
  }
}

void LockRules::ForgetNamespace(const std::string& name) {
  sharing_.ForgetNamespace(name);
  requests_.OnNamespaceDeleted(name);
}

void LockRules::NoteSession(const std::string& name_space, const core::SessionOpened& opened) {
  const auto [at, is_new] = sessions_.try_emplace(opened.session_id);
  Session& session = at->second;
  session.promised = std::max(session.promised, now_ + opened.remaining);
  if (is_new) {
    session.name_space = name_space;
    session.ttl = opened.ttl;
    session.deadline = now_ + opened.remaining;
    session.renewed_at = now_;
  }
}

void LockRules::NotePolicy(const std::string& name, const core::Policy& policy) {
  policies_.Set(name, policy);
  for (auto& [id, lease] : current_) {
    if (lease.lock.first == name) {
      const bool none = lease.hold_max == Duration{} || policy.hold_max == Duration{};
      lease.hold_max = none ? Duration{} : std::max(lease.hold_max, policy.hold_max);
      const Duration shortest = lease.shortest_limit;
      if (policy.hold_max > Duration{} && (shortest == Duration{} || policy.hold_max < shortest)) {
        lease.shortest_limit = policy.hold_max;
      }
    }
  }
}

Timestamp LockRules::Latest(Timestamp deadline, Timestamp renewed_at, Duration promise) const {
  const bool floored = last_epoch_.has_value() && *last_epoch_ >= renewed_at;
  return deadline + (floored ? std::min(promise, longest_grace_) : Duration{});
}

Timestamp LockRules::Latest(const Lease& lease) const {
  if (IsZero(lease.session)) {
    return Latest(lease.deadline, lease.renewed_at, lease.promise);
  }
  const Session& session = sessions_.at(lease.session);
  const Timestamp session_end = Latest(session.deadline, session.renewed_at, session.ttl);
  if (!lease.provisional && !lease.revoking) {
    return session_end;
  }
  return std::min(session_end, Latest(lease.deadline, lease.renewed_at, lease.promise));
}

LockRules::Lease* LockRules::CurrentLease(const Key& resource, const Id128& id) {
  const auto found = current_.find(id);
  return found == current_.end() || found->second.lock != resource ? nullptr : &found->second;
}

LockRules::Lease* LockRules::CurrentLease(const Key& resource, core::Token token) {
  const auto found = std::ranges::find_if(
      current_, [&](const auto& entry) { return entry.second.token == token; });
  return found == current_.end() ? nullptr : CurrentLease(resource, found->first);
}

void LockRules::OnKeepAlive(const core::Command& command, const core::Outcome& outcome) {
  const Id128& id = std::get<core::KeepAlive>(command.body).session_id;
  const auto* kept = std::get_if<core::SessionKept>(&outcome);
  const auto found = sessions_.find(id);
  if (kept == nullptr || !kept->alive) {
    if (found != sessions_.end() && found->second.name_space == command.name_space &&
        !found->second.over && !found->second.recovered && found->second.promised >= previous_) {
      Fail("I7: a keepalive is refused before the session's promise is over");
    }
    return;
  }
  if (found == sessions_.end() || found->second.over) {
    return Fail("I4: a session that is over is kept alive");
  }
  Session& session = found->second;
  if (session.recovered) {
    Fail("I4: a session from before a recovery is kept alive");
  }
  if (Latest(session.deadline, session.renewed_at, session.ttl) < previous_) {
    Fail("I7: a session is revived after its deadline");
  }
  session.promised = std::max(session.promised, now_ + kept->remaining);
  session.deadline = now_ + kept->remaining;
  session.renewed_at = now_;
}

void LockRules::OnRenew(const core::Command& command, const core::Outcome& outcome) {
  const auto& renew = std::get<core::Renew>(command.body);
  const Key key(command.name_space, renew.resource);
  Lease* lease = CurrentLease(key, renew.lease_id);
  if (const auto* refused = std::get_if<core::NotRenewed>(&outcome); refused != nullptr) {
    if (lease != nullptr) {
      const bool reason =
          refused->cause == core::Cause::kRevoking || refused->cause == core::Cause::kHoldLimit;
      if (reason && refused->remaining > Duration{}) {
        lease->promised = std::max(lease->promised, now_ + refused->remaining);
      }
      const bool on_live_session =
          !IsZero(lease->session) && !lease->provisional && !lease->revoking &&
          sessions_.at(lease->session).promised >= now_ && !sessions_.at(lease->session).over;
      const bool promised = IsZero(lease->session) ? lease->promised >= now_ : on_live_session;
      if (!reason && promised && refused->remaining == Duration{} && !IsVoided(*lease)) {
        Fail("I7: a renewal of " + Named(key) + " is refused before its promise is over");
      }
    }
    return;
  }
  const auto* renewed = std::get_if<core::Renewed>(&outcome);
  if (renewed == nullptr) {
    return;
  }
  if (lease == nullptr) {
    return Fail("I4: a lease id that does not hold " + Named(key) + " is renewed");
  }
  if (Latest(*lease) < previous_) {
    Fail("I4: a lease of " + Named(key) + " is revived after its deadline");
  }
  if (IsVoided(*lease)) {
    Fail("I4: a lease of " + Named(key) + " is renewed although a recovery has ended it");
  }
  if (lease->revoking) {
    Fail("I7: a lease of " + Named(key) + " is renewed while it is revoked");
  }
  const Duration hold_max = PolicyOf(key.first).hold_max;
  if (hold_max > Duration{} && !policies_.HasChanged(key.first) &&
      lease->granted_at + hold_max < now_) {
    Fail("a lease of " + Named(key) + " is renewed after its maximum hold");
  }
  if (now_ + renewed->remaining < lease->deadline && IsZero(lease->session)) {
    Fail("I7: a renewal of " + Named(key) + " shortens its lease");
  }
  lease->promised = std::max(lease->promised, now_ + renewed->remaining);
  lease->deadline = now_ + renewed->remaining;
  lease->renewed_at = now_;
  lease->promise = lease->ttl;
  lease->provisional = false;
}

void LockRules::OnEvent(const core::Event& event) {
  std::optional<DelayRange> delay;
  if (event.kind == core::DomainMessages::kEnded) {
    asked_.ended_domains.insert(event.name_space);
  } else if (event.kind == core::KeyMessages::kPublished) {
    OnPublished(event);
  } else if (event.kind == core::EventKind::kGranted) {
    OnGranted(event);
  } else if (event.kind == core::EventKind::kEnded) {
    delay = OnEnded(event);
  } else if (event.kind == core::EventKind::kSessionEnded) {
    OnSessionEnded(event);
  } else if (event.kind == core::EventKind::kRevoking) {
    OnRevoking(event);
  }
  const auto claim = claims_.find(event.capability);
  sharing_.OnEvent(event, claim == claims_.end() ? Claim{} : claim->second, delay);
}

void LockRules::OnGranted(const core::Event& event) {
  const Key key(event.name_space, event.resource);
  if (event.token <= highest_token_ || event.token > core::kTokenMax) {
    Fail("I2: token " + std::to_string(event.token) + " of " + Named(key) + " after " +
         std::to_string(highest_token_));
  }
  if (past_.contains(event.capability) || current_.contains(event.capability)) {
    Fail("I4: a lease id of " + Named(key) + " is used again");
  }
  if (now_ <= blocked_until_ || blocks_.Left(key.first, now_).locks > Duration{}) {
    Fail("I2: " + Named(key) + " is granted while a recovery blocks grants");
  }
  highest_token_ = std::max(highest_token_, event.token);
  asked_.tokens.insert(event.token);
  Lease& lease = current_[event.capability];
  lease = Lease{};
  lease.id = event.capability;
  lease.token = event.token;
  lease.lock = key;
  lease.shared = event.shared.has_value();
  lease.has_slot = lease.shared && event.shared->slot.has_value();
  if (const auto claim = claims_.find(event.capability); claim != claims_.end()) {
    lease.session = claim->second.session;
    lease.recoveries = claim->second.recoveries;
    lease.provisional = IsProvisional(event, claim->second);
  } else {
    Fail("I6: " + Named(key) + " is granted to a lease that nobody asked for");
  }
  lease.granted_at = now_;
  lease.renewed_at = now_;
  lease.deadline = now_;
  lease.hold_max = PolicyOf(key.first).hold_max;
  lease.shortest_limit = lease.hold_max;
  new_leases_.insert(lease.id);
}

// A grant from the queue is provisional, unless it is shared and has waited only briefly (H5).
bool LockRules::IsProvisional(const core::Event& event, const Claim& claim) const {
  const auto ttl = asked_.handed_over.find(event.capability);
  const bool is_prompt = claim.share.has_value() && ttl != asked_.handed_over.end() &&
                         now_ - claim.asked_at <= std::min<Duration>(Seconds(1), ttl->second / 10);
  return event.cause == core::Cause::kHandedOver && !is_prompt;
}

// Once the maximum hold has passed, the session's keepalives may not count any more.
Timestamp LockRules::PromiseOnSession(const Lease& lease) const {
  const bool limited =
      lease.shortest_limit > Duration{} && lease.granted_at + lease.shortest_limit < now_;
  return limited ? lease.promised : std::max(lease.promised, sessions_.at(lease.session).promised);
}

std::optional<DelayRange> LockRules::OnEnded(const core::Event& event) {
  const Key key(event.name_space, event.resource);
  if (CurrentLease(key, event.capability) == nullptr) {
    Fail("I1: a lease of " + Named(key) + " ends that is not a current one");
    return std::nullopt;
  }
  const Lease lease = current_.extract(event.capability).mapped();
  past_[lease.id] = Past{event.cause, index_};
  asked_.ended.insert(lease.token);
  Timestamp promised = lease.promised;
  if (!IsZero(lease.session) && !lease.provisional && !lease.revoking) {
    promised = PromiseOnSession(lease);
  }
  const bool flushed = event.of_key && asked_.flushed.contains(event.name_space);
  if (event.cause == core::Cause::kReleased) {
    if (asked_.released.count(lease.id) == 0 &&
        !(event.of_key && asked_.released_keys.contains(lease.token))) {
      Fail("I4: " + Named(key) + " is released by somebody else");
    }
  } else if (event.cause == core::Cause::kSessionClosed) {
    if (IsZero(lease.session) || !sessions_.at(lease.session).closed) {
      Fail("I7: " + Named(key) + " ends with a session that was not closed");
    }
  } else if (event.cause == core::Cause::kCancelled) {
    if (!lease.provisional || asked_.cancelled_at.count(key) == 0) {
      Fail("I7: a cancel ends a confirmed lease of " + Named(key));
    }
  } else if (event.cause == core::Cause::kBroken && (IsBrokenNow(lease) || flushed)) {
    // A revoked lease that was over already has ended by itself, with its lock-delay.
    return lease.revoking && promised < now_ ? DelayAfter(event, std::nullopt) : std::nullopt;
  } else if (!EndsWithDomain(event)) {
    if (promised >= now_) {
      Fail("I7: the lease of " + Named(key) + " ends before its promise, with " +
           core::CauseName(event.cause));
    }
    return DelayAfter(event, promised);
  }
  return std::nullopt;
}

std::optional<DelayRange> LockRules::DelayAfter(const core::Event& event,
                                                std::optional<Timestamp> promised) const {
  const Duration longest = policies_.RangeOf(event.name_space, &core::Policy::lock_delay).max;
  if (event.cause == core::Cause::kUnconfirmed || event.of_key || longest == Duration{}) {
    return std::nullopt;
  }
  DelayRange range{.latest_end = now_ + longest};
  // A change in this batch may also have been the deletion of the namespace.
  if (promised.has_value() && !policies_.HasChanged(event.name_space)) {
    range.earliest_end = *promised + longest;
  }
  return range;
}

void LockRules::OnSessionEnded(const core::Event& event) {
  const auto found = sessions_.find(event.capability);
  if (found == sessions_.end() || found->second.over) {
    if (asked_.closed_sessions.count(event.capability) == 0) {
      Fail("a session ends that is not open");
    }
    return;
  }
  Session& session = found->second;
  session.over = true;
  session.closed = event.cause == core::Cause::kSessionClosed;
  if (session.closed ? asked_.closed_sessions.count(event.capability) == 0
                     : session.promised >= now_ && !EndsWithDomain(event)) {
    Fail("I7: a session ends before its promise");
  }
}

void LockRules::OnOutcome(const core::Command& command, const core::Outcome& outcome) {
  const Duration memory = PolicyOf(command.name_space).request_memory;
  if (std::holds_alternative<core::Acquire>(command.body)) {
    OnAcquire(command, outcome);
  } else if (std::holds_alternative<core::Release>(command.body)) {
    OnRelease(command, outcome);
  } else if (const auto* keys = std::get_if<core::KeysChanged>(&outcome);
             keys != nullptr && keys->done && !keys->repeated) {
    OnKeysChanged(command, *keys);
  } else if (const auto* changed = std::get_if<core::LeaseChanged>(&outcome);
             changed != nullptr && changed->ttl > Duration{}) {
    OnLeaseWritten(command, *changed);
  } else if (const auto* allotted = std::get_if<core::TokenAllotted>(&outcome)) {
    OnAllotted(allotted->token);
  } else if (std::holds_alternative<core::Cancel>(command.body)) {
    requests_.OnCancel(command, outcome, memory);
  } else if (std::holds_alternative<core::OpenSession>(command.body)) {
    Fail(requests_.OnOpenSession(command, outcome, memory));
  } else if (const auto* recover = std::get_if<core::RecoverState>(&command.body);
             recover != nullptr) {
    // Grants of this very batch came before: after it, nothing is granted at this time.
    highest_token_ = std::max(highest_token_, recover->token_floor);
    blocked_until_ = std::max(blocked_until_, now_ + recover->block);
    tier_position_ = {};
  } else if (const auto* begin = std::get_if<core::BeginRecovery>(&command.body)) {
    OnRecovery(*begin);
  } else if (const auto* broken = std::get_if<core::Broken>(&outcome)) {
    OnBroken(command, *broken);
  }
}

void LockRules::OnAcquire(const core::Command& command, const core::Outcome& outcome) {
  const auto lookup = [&](const Id128& id) {
    const auto past = past_.find(id);
    const auto at = current_.find(id);
    const Lease* lease = at == current_.end() ? nullptr : &at->second;
    const bool recovered = lease != nullptr && IsOnRecoveredSession(*lease);
    return RequestChecker::LeaseState{
        new_leases_.count(id) != 0, lease != nullptr && lease->promised >= now_ && !recovered,
        recovered || (past != past_.end() && past->second.index < index_),
        blocks_.Left(command.name_space, now_).locks > Duration{}};
  };
  const Duration memory = PolicyOf(command.name_space).request_memory;
  Fail(requests_.OnAcquire(command, outcome, memory, lookup));
  if (const auto* granted = std::get_if<core::Granted>(&outcome); granted != nullptr) {
    OnGrantAnswer(*granted);
  }
}

// The lease that an answer to its owner describes: what it may rely on from now on.
void LockRules::OnGrantAnswer(const core::Granted& granted) {
  const auto at = current_.find(granted.lease_id);
  if (at == current_.end()) {
    return;  // granted and ended in one batch, or wrong: then the request checker has said so
  }
  Lease& lease = at->second;
  if (granted.token != lease.token) {
    Fail("I2: the answer's token is not the token of the grant of " + Named(lease.lock));
  }
  lease.promised = std::max(lease.promised, now_ + granted.remaining);
  if (!lease.seen) {
    lease.seen = true;
    lease.ttl = granted.ttl;
    lease.promise =
        granted.provisional ? std::min(granted.ttl, core::kProvisionalMax) : granted.ttl;
    lease.deadline = now_ + lease.promise;  // its session may end before
    lease.renewed_at = now_;
    if (granted.provisional != lease.provisional) {
      Fail("H5: the grant of " + Named(lease.lock) +
           (lease.provisional ? " must be provisional" : " must be final"));
    } else if (granted.remaining > lease.promise) {
      Fail("I7: the grant of " + Named(lease.lock) + " promises more than its ttl");
    }
    const auto session = sessions_.find(lease.session);
    if (!IsZero(lease.session) && (session == sessions_.end() || session->second.closed ||
                                   Latest(session->second.deadline, session->second.renewed_at,
                                          session->second.ttl) < now_)) {
      Fail("I7: " + Named(lease.lock) + " is granted on a session that is over");
    }
  }
}

void LockRules::OnRelease(const core::Command& command, const core::Outcome& outcome) {
  const auto& release = std::get<core::Release>(command.body);
  const auto* released = std::get_if<core::Released>(&outcome);
  if (released == nullptr) {
    return;
  }
  const Key key(command.name_space, release.resource);
  const auto past = past_.find(release.lease_id);
  const bool ended_by_release = past != past_.end() && past->second.cause == core::Cause::kReleased;
  if (released->released && !ended_by_release) {
    Fail("I4: a lease id that was never released is answered as released at " + Named(key));
  }
  if (CurrentLease(key, release.lease_id) != nullptr) {
    Fail("I4: " + Named(key) + " is still held after its holder's release");
  }
}

void LockRules::CheckEnd(bool backlog) {
  for (const Id128& id : new_leases_) {
    if (const auto lease = current_.find(id); lease != current_.end() && !lease->second.seen) {
      Fail("I9: a grant of " + Named(lease->second.lock) + " is told to nobody");
    }
  }
  if (backlog) {
    return;
  }
  for (const auto& [id, lease] : current_) {
    const Key& key = lease.lock;
    Timestamp latest = Latest(lease);
    if (lease.hold_max > Duration{} && !IsZero(lease.session)) {
      const Timestamp frozen = lease.granted_at + lease.hold_max + core::kTimeStepMax;
      const Duration ttl = sessions_.at(lease.session).ttl;
      latest = std::min(latest, frozen + ttl + std::min(ttl, longest_grace_));
    }
    if (latest < now_) {
      Fail("I7: the lease of " + Named(key) + " outlives its deadline");
    }
    if (!IsZero(lease.session) && sessions_.at(lease.session).over) {
      Fail("I7: the hold of " + Named(key) + " outlives its session");
    }
  }
  for (const auto& [id, session] : sessions_) {
    if (!session.over && Latest(session.deadline, session.renewed_at, session.ttl) < now_) {
      Fail("I7: a session outlives its deadline");
    }
  }
}

}  // namespace holdfast::check
