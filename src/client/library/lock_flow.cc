#include "client/library/lock_flow.h"

#include <algorithm>
#include <utility>

#include "client/library/lost_place.h"
#include "client/library/session_flow.h"
#include "client/library/sharing.h"
#include "common/base/lock_name.h"

namespace holdfast::client {

LockFlow::LockFlow(CallShared& shared, const LockGoal& goal, const FlowOptions& options,
                   std::shared_ptr<SessionFlow> session, LockCallback on_update, BootTime now)
    : shared_(shared),
      goal_(goal),
      options_(options),
      session_(std::move(session)),
      on_update_(std::move(on_update)),
      wait_ends_(now + BoundedWait(goal.acquire.wait)),
      key_(KeyOfLockName(goal.acquire.resource)) {
  // The service may not know of a waiting writer, and would let readers overtake it forever. A
  // reader without a wait therefore joins the local queue too, where it is refused at once.
  const auto would_overtake = [&](const LockFlow* other) {
    return is_shared() && !other->is_shared() && other->key_ == key_ && now < other->wait_ends_ &&
           (other->is_queued() || other->phase_ == Phase::kAsking);
  };
  if (session_ != nullptr && session_->queues_locally() && goal.acquire.request_id.empty() &&
      (now < wait_ends_
           ? session_->HasEarlierConflict(*this)
           : std::any_of(session_->holds().begin(), session_->holds().end(), would_overtake))) {
    phase_ = Phase::kQueued;
    current_.resource = goal.acquire.resource;
  } else {
    StartRequest(now);
  }
  if (session_ != nullptr) {
    session_->Attach(*this);
  }
}

LockFlow::~LockFlow() {
  if (session_ != nullptr) {
    session_->Detach(*this);
  }
}

void LockFlow::AdvanceQueued(BootTime now) {
  const SessionState state = session_->current().state;
  if (state != SessionState::kSafe && state != SessionState::kJeopardy) {
    Refuse(RefusalCode::kSessionEnded);
  } else if (now >= wait_ends_) {
    const bool has_wait = goal_.acquire.wait > Duration::zero();
    Refuse(has_wait ? RefusalCode::kWaitTimeout : RefusalCode::kAlreadyWaiting);
  } else if (!session_->HasEarlierConflict(*this)) {
    goal_.acquire.wait = std::max<Duration>(wait_ends_ - now, Millis(1));
    phase_ = Phase::kAsking;
    StartRequest(now);
  }
}

void LockFlow::Refuse(RefusalCode code) {
  LockUpdate update = current_;
  update.refusal.emplace().code = code;
  NotAcquired(std::move(update));
}

void LockFlow::StartRequest(BootTime now) {
  AcquireRequest& acquire = goal_.acquire;
  if (acquire.request_id.empty()) {
    acquire.request_id = ToHex(shared_.random.Draw());
    sequence_ = shared_.identity.Begin(acquire.request_id, now);
  }
  current_.resource = acquire.resource;
  current_.request_id = acquire.request_id;
  ask_.emplace(shared_, OptionsOf(BoundedWait(acquire.wait), now), now);
  if (session_ != nullptr) {
    revocations_ = session_->revocations();
  }
}

bool LockFlow::CanRequeue(BootTime now) const {
  return sequence_ != 0 && !unwanted_ && !IsFinal(current_.state) &&
         now + kRequeuePause < wait_ends_ &&
         (session_ == nullptr || session_->current().state == SessionState::kSafe ||
          session_->current().state == SessionState::kJeopardy);
}

void LockFlow::Requeue(BootTime now) {
  goal_.acquire.request_id.clear();
  goal_.acquire.wait = std::max<Duration>(wait_ends_ - now - kRequeuePause, Millis(1));
  phase_ = Phase::kAsking;
  hold_.reset();
  left_to_session_ = false;
  current_ = {};
  StartRequest(now + kRequeuePause);
  Report(current_);
}

void LockFlow::Advance(BootTime now, std::vector<Outgoing>& out) {
  // What ends one phase may begin another that has something to send at once.
  for (bool changed = true; changed;) {
    const Phase before = phase_;
    AdvanceOnce(now, out);
    changed = phase_ != before;
  }
}

void LockFlow::AdvanceOnce(BootTime now, std::vector<Outgoing>& out) {
  switch (phase_) {
    case Phase::kQueued:
      AdvanceQueued(now);
      return;
    case Phase::kAsking:
    case Phase::kAskingAgain:
      if (const auto order = ask_->Poll(now)) {
        out.push_back({*order, MakeAcquire()});
      }
      if (!ask_->running()) {
        OnAcquireFailed(now);
      }
      return;
    case Phase::kWithdrawing:
      if (const auto order = cancel_->Poll(now)) {
        CancelRequest request{.namespace_name = goal_.acquire.namespace_name,
                              .resource = goal_.acquire.resource,
                              .request_id = goal_.acquire.request_id,
                              .owner = goal_.acquire.owner,
                              .context = {}};
        if (sequence_ != 0) {
          request.context = shared_.identity.Context(sequence_);
        }
        out.push_back({*order, std::move(request)});
      }
      if (!cancel_->running()) {
        EndUnresolved(*cancel_->error(), now);
      }
      return;
    case Phase::kHolding:
      hold_->Advance(now, out);
      ReportHold(now);
      return;
    case Phase::kOver:
      return;
  }
}

BootTime LockFlow::NextWake() const {
  switch (phase_) {
    case Phase::kQueued:
      return wait_ends_;
    case Phase::kAsking:
    case Phase::kAskingAgain:
      return ask_->NextWake();
    case Phase::kWithdrawing:
      return cancel_->NextWake();
    case Phase::kHolding:
      return hold_->NextWake();
    case Phase::kOver:
      return kNever;
  }
  return kNever;
}

void LockFlow::OnReply(AttemptId attempt, const Reply& reply, BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnReply(attempt, reply, now);
    ReportHold(now);
    return;
  }
  if (phase_ == Phase::kOver) {
    return;
  }
  if (const auto* result = std::get_if<AcquireResult>(&reply);
      result != nullptr && ask_->Owns(attempt)) {
    // The answer of an older attempt whose place a newer one of ours has taken says nothing about
    // the request. Nobody else sends a request id that this flow has generated, so then only a
    // delayed attempt of its own can have superseded the latest one.
    const bool superseded =
        result->refused() != nullptr && result->refused()->code == RefusalCode::kSuperseded;
    if (superseded && (sequence_ != 0 || !ask_->IsLatest(attempt))) {
      ask_->OnFailure(attempt, SupersededFailure(), now);
    } else {
      OnAcquireAnswer(*result, ask_->OnReply(attempt, now), now);
    }
    return;
  }
  if (const auto* result = std::get_if<CancelResult>(&reply);
      result != nullptr && phase_ == Phase::kWithdrawing && cancel_->Owns(attempt)) {
    cancel_->OnReply(attempt, now);
    OnCancelAnswer(result->outcome, now);
  }
}

void LockFlow::OnFailure(AttemptId attempt, const Failure& failure, BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnFailure(attempt, failure, now);
    ReportHold(now);
  } else if (ask_->Owns(attempt)) {
    ask_->OnFailure(attempt, failure, now);
  } else if (phase_ == Phase::kWithdrawing && cancel_->Owns(attempt)) {
    cancel_->OnFailure(attempt, failure, now);
  }
}

bool LockFlow::Done() const {
  return phase_ == Phase::kOver || (phase_ == Phase::kHolding && hold_->Done());
}

void LockFlow::Release(BootTime now) {
  unwanted_ = true;
  if (phase_ == Phase::kHolding) {
    hold_->Release(now);
    ReportHold(now);
  } else if (phase_ == Phase::kAsking) {
    Withdraw(now);
  } else if (phase_ == Phase::kQueued) {
    Refuse(RefusalCode::kCancelled);
  }
}

void LockFlow::OnAcquireAnswer(const AcquireResult& result, const ReplyTiming& timing,
                               BootTime now) {
  if (sequence_ != 0) {
    shared_.identity.Answered(sequence_);
  }
  if (const Refusal* refusal = result.refused()) {
    // The flow before this one has ended, but its release or cancel may still be on its way.
    const bool is_early = session_ != nullptr && session_->queues_locally() &&
                          (refusal->code == RefusalCode::kAlreadyHeld ||
                           refusal->code == RefusalCode::kAlreadyWaiting);
    if (CanRequeue(now) && (is_early || LostItsPlace(goal_.acquire, *refusal))) {
      return Requeue(now);
    }
    LockUpdate update = current_;
    update.refusal = *refusal;
    update.cause = refusal->cause;
    NotAcquired(std::move(update));
    return;
  }
  const HoldOptions options = HoldOptionsOf();
  const Duration ttl = result.granted()->ttl;
  if (options.stop_time >= UsableOf(ttl)) {
    unwanted_ = true;
    overdue_ = StopTimeTooLong(ttl);
  }
  hold_.emplace(shared_, options, *result.granted(), timing, now);
  phase_ = Phase::kHolding;
  // This comes first, because the session makes the flow report its state.
  if (unwanted_) {
    hold_->Release(now);
  }
  if (session_ != nullptr) {
    session_->Inform(*this, now);
  }
  ReportHold(now);
}

void LockFlow::OnAcquireFailed(BootTime now) {
  if (phase_ == Phase::kAskingAgain) {
    EndUnresolved(*ask_->error(), now);
  } else if (ask_->may_have_arrived()) {
    overdue_ = ask_->error();
    Withdraw(now);
  } else {
    if (sequence_ != 0) {
      shared_.identity.Answered(sequence_);  // nothing was done, and it is not asked again
    }
    LockUpdate update = current_;
    update.error = *ask_->error();
    NotAcquired(std::move(update));
  }
}

void LockFlow::Withdraw(BootTime now) {
  unwanted_ = true;
  if (!ask_->may_have_arrived()) {
    OnCancelAnswer(CancelOutcome::kCancelledBeforeArrival, now);
    return;
  }
  cancel_.emplace(shared_, OptionsOf({}, now), now);
  phase_ = Phase::kWithdrawing;
}

void LockFlow::OnCancelAnswer(CancelOutcome outcome, BootTime now) {
  switch (outcome) {
    case CancelOutcome::kCancelledBeforeArrival:
    case CancelOutcome::kWaiterRemoved:
    case CancelOutcome::kProvisionalReleased:
    case CancelOutcome::kAlreadyOver: {
      if (sequence_ != 0) {
        shared_.identity.Answered(sequence_);
      }
      LockUpdate update = current_;
      if (overdue_.has_value()) {
        update.error =
            MakeError(ErrorCode::kUnavailable,
                      "the acquire timed out and was cancelled; last error: " + overdue_->message);
      } else {
        update.refusal =
            Refusal{.code = RefusalCode::kCancelled, .holder = {}, .retry_after = {}, .limit = {}};
      }
      NotAcquired(std::move(update));
      return;
    }
    case CancelOutcome::kStillGranted:
      ask_.emplace(shared_, OptionsOf({}, now), now);
      phase_ = Phase::kAskingAgain;
      return;
    case CancelOutcome::kUnspecified:
    case CancelOutcome::kNotYours:
      if (IsFinal(current_.state)) {
        phase_ = Phase::kOver;  // asking again would give the same
        return;
      }
      [[fallthrough]];
    case CancelOutcome::kMemoryFull:
      EndUnresolved(MakeError(ErrorCode::kUnknownOutcome,
                              std::string("the cancel returned ") + Name(outcome)),
                    now);
      return;
  }
}

void LockFlow::EndUnresolved(const Error& why, BootTime now) {
  if (!IsFinal(current_.state)) {
    if (sequence_ != 0) {
      shared_.identity.Unresolved(sequence_, goal_.acquire.request_id, now);
    }
    LockUpdate update = current_;
    update.error = MakeError(ErrorCode::kUnknownOutcome,
                             "the acquire may have succeeded; last error: " + why.message);
    NotAcquired(std::move(update));
  }
  if (session_ != nullptr && !IsFinal(session_->current().state)) {
    // Its keepalives would keep a lock that nobody has: it is withdrawn until that is answered, or
    // asked again on the session (GiveWay).
    const BootTime next = now + options_.timeout;
    cancel_.emplace(shared_, OptionsOf({}, next), next);
    phase_ = Phase::kWithdrawing;
  } else {
    phase_ = Phase::kOver;
  }
}

void LockFlow::GiveWay(const std::string& request_id) {
  if (IsFinal(current_.state) && current_.request_id == request_id) {
    phase_ = Phase::kOver;
  }
}

void LockFlow::OnSessionKept(const LeasePromise& promise, BootTime sent, std::uint64_t revocations,
                             BootTime deadline, BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnSessionKept(promise, sent, revocations, deadline, now);
    ReportHold(now);
  }
}

void LockFlow::OnSessionDeadline(BootTime deadline, BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnSessionDeadline(deadline, now);
    ReportHold(now);
  }
}

void LockFlow::OnSessionClosing(BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnSessionClosing(now);
    ReportHold(now);
  }
}

void LockFlow::OnSessionOver(Cause cause, const std::optional<Error>& error, BootTime now) {
  if (phase_ == Phase::kHolding) {
    hold_->OnSessionOver(cause, error, now);
    ReportHold(now);
  } else if (phase_ == Phase::kQueued) {
    Refuse(RefusalCode::kSessionEnded);
  } else if (IsFinal(current_.state)) {
    phase_ = Phase::kOver;  // what it was still withdrawing went with the session
  }
}

void LockFlow::NotAcquired(LockUpdate update) {
  phase_ = Phase::kOver;
  if (!IsFinal(current_.state)) {  // else this is what became of an acquire that was given up
    update.state = LockState::kNotAcquired;
    Report(std::move(update));
  }
}

// Returns whether the grant has ended before it could be confirmed, which is like a lost place.
bool LockFlow::HasMissedItsTurn() const {
  // A grant that the deadline of its session has ended is released only when that is safe again.
  if (reported_held_ || hold_->state() != LockState::kLost ||
      (session_ != nullptr && hold_->cause() == Cause::kSessionExpired)) {
    return false;
  }
  Refusal ended;
  ended.code = RefusalCode::kEnded;
  ended.cause = hold_->cause();
  return LostItsPlace(goal_.acquire, ended);
}

void LockFlow::ReportHold(BootTime now) {
  const bool unanswered = hold_->state() == LockState::kReleased && hold_->error().has_value();
  if (session_ != nullptr && (hold_->state() == LockState::kLost || unanswered) &&
      !std::exchange(left_to_session_, true)) {
    // The service may still count it as held, and the session's keepalives would keep it so.
    session_->ReleaseLater(hold_->MakeRelease(),
                           unanswered ? now : now + HoldOptionsOf().stop_time);
  }
  if (IsFinal(current_.state)) {
    return;  // an unused lease is still being released
  }
  if (HasMissedItsTurn() && CanRequeue(now)) {
    if (hold_->Done()) {  // Until its release, the old lease would be in the way.
      Requeue(now);
    }
    return;
  }
  LockUpdate update = current_;
  update.state = hold_->state();
  update.grant = hold_->grant();
  update.deadline = hold_->deadline();
  update.cause = hold_->cause();
  update.reason = hold_->reason();
  update.error = hold_->error();
  reported_held_ |= update.state == LockState::kHeld || update.state == LockState::kRevoking;
  if (!reported_held_ && IsFinal(update.state)) {
    update.state = LockState::kNotAcquired;
    if (overdue_.has_value()) {
      update.error = overdue_;
    }
  }
  if (update.state != current_.state || update.deadline != current_.deadline) {
    Report(std::move(update));
  }
}

void LockFlow::Report(LockUpdate update) {
  current_ = std::move(update);
  if (on_update_) {
    on_update_(current_);
  }
}

Request LockFlow::MakeAcquire() const {
  AcquireRequest request = goal_.acquire;
  if (sequence_ != 0) {
    request.context = shared_.identity.Context(sequence_);
  }
  if (goal_.value.has_value()) {
    return CampaignRequest{.acquire = std::move(request), .value = *goal_.value};
  }
  return request;
}

CallOptions LockFlow::OptionsOf(Duration wait, BootTime now) const {
  return CallOptions{
      .repeat = Repeat::kIdempotent,
      .attempt_timeout = wait + options_.attempt_timeout,
      .waits_for_budget = wait <= Duration::zero(),
      .deadline = now + wait + options_.timeout,
      .resend_after = wait > Duration::zero() ? shared_.wait_resend_interval : Duration::zero()};
}

HoldOptions LockFlow::HoldOptionsOf() const {
  Duration stop_time = goal_.stop_time;
  if (session_ != nullptr) {
    stop_time = std::max(stop_time, session_->stop_time());
  }
  return HoldOptions{.namespace_name = goal_.acquire.namespace_name,
                     .resource = goal_.acquire.resource,
                     .stop_time = stop_time,
                     .timeout = options_.timeout,
                     .attempt_timeout = options_.attempt_timeout,
                     .on_session = session_ != nullptr,
                     .revocations = revocations_,
                     .max_hold = goal_.max_hold};
}

}  // namespace holdfast::client
