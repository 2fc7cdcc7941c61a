// Acquires, extends and releases a Redlock lock in rounds of votes.
#include "client/library/redlock_flow.h"

#include <fmt/core.h>

#include "client/library/wire.h"
#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/planted.h"

namespace holdfast::client {

RedlockFlow::RedlockFlow(CallShared& shared, LockGoal goal, Options options, LockCallback on_update,
                         BootTime now)
    : shared_(shared),
      goal_(std::move(goal)),
      options_(std::move(options)),
      on_update_(std::move(on_update)),
      ttl_(Millis(ToMillis(
          goal_.acquire.ttl.value_or(std::min(Seconds(30), options_.redlock.longest_ttl))))),
      wait_until_(now + BoundedWait(goal_.acquire.wait)),
      due_(now) {
  update_.resource = goal_.acquire.resource;
}

Status RedlockFlow::ValidateGoal() const {
  if (ttl_ < Millis(100) || ttl_ > options_.redlock.longest_ttl) {
    return InvalidArgument(
        "ttl",
        fmt::format("100 ms to the longest ttl, {} ms", ToMillis(options_.redlock.longest_ttl)),
        fmt::format("ttl is {} ms", ToMillis(ttl_)));
  }
  if (goal_.value.has_value() || !goal_.acquire.session_id.empty()) {
    return InvalidArgument("goal", "a plain lock",
                           "Redlock does not support elections or sessions");
  }
  return goal_.stop_time >= Duration{} && goal_.stop_time < UsableOf(ttl_) ? Status()
                                                                           : StopTimeTooLong(ttl_);
}

void RedlockFlow::Advance(BootTime now, std::vector<Outgoing>& out) {
  if (const Status valid = rounds_ == 0 ? ValidateGoal() : Status(); !valid.ok() && !Done()) {
    update_.error = valid.error();
    SetState(LockState::kNotAcquired);
  }
  if (update_.state == LockState::kHeld && now >= update_.deadline) {
    Lose(Cause::kExpired);
  }
  if (Done()) {
    return;
  }
  if (!round_.has_value() && now >= due_) {
    BeginRound(update_.state == LockState::kHeld ? RedlockRequest::Type::kExtend
                                                 : RedlockRequest::Type::kAcquire,
               now);
  } else if (round_.has_value() &&
             (round_->yes >= majority() || PreventsMajority(round_->no) || now >= due_ ||
              round_->yes + round_->no + round_->failed == options_.redlock.masters.size())) {
    const Round round = *std::exchange(round_, std::nullopt);
    round.type == RedlockRequest::Type::kAcquire  ? OnAcquireRound(round, now)
    : round.type == RedlockRequest::Type::kExtend ? OnExtendRound(round, now)
                                                  : OnReleaseRound(round);
  }
  if (token_call_.has_value() && !token_response_.has_value()) {
    token_call_->Advance(now, out);
  }
  if (token_response_.has_value()) {
    token_call_.reset();
    OnToken(*std::exchange(token_response_, std::nullopt), now);
  }
}

BootTime RedlockFlow::NextWake() const {
  return token_call_.has_value()             ? token_call_->NextWake()
         : update_.state == LockState::kHeld ? std::min(due_, update_.deadline)
                                             : due_;
}

void RedlockFlow::BeginRound(RedlockRequest::Type type, BootTime now) {
  if (type == RedlockRequest::Type::kAcquire) {
    value_ = ToHex(shared_.random.Draw());
    update_.error.reset();
    update_.refusal.reset();
  }
  round_ = Round{type, now};
  due_ = now + std::min(options_.redlock.master_timeout, ttl_ / 3);
  options_.broadcast({type, ++rounds_, update_.resource, value_, ttl_});
}

void RedlockFlow::OnVote(std::uint64_t round, const Vote& vote) {
  if (!IsOpen(round)) {
    return;
  }
  const Duration longest = options_.redlock.longest_ttl;
  const Duration quarantine_left = vote.started_by + longest + MarginOf(longest) - round_->sent;
  std::optional<Error> error = vote.error;
  if (!error && !round_->voters.insert(vote.run_id).second) {
    error = InvalidArgument("masters", "independent masters",
                            "it is the same Redis server as another master");
  } else if (!error && vote.yes && round_->type == RedlockRequest::Type::kAcquire &&
             quarantine_left > Duration{} && !Planted(Bug::kRedlockCountsYoungMasters)) {
    error = UnavailableError(fmt::format(
        "it started recently and may have lost locks, so its vote does not count for another {} ms",
        ToMillis(quarantine_left)));
  }
  ++(error ? round_->failed : vote.yes ? round_->yes : round_->no);
  if (error && (!round_->error || error->code != ErrorCode::kUnavailable)) {
    round_->error = error->WithContext(vote.master);
  }
}

Error RedlockFlow::NoMajorityError(const Round& round) const {
  return round.error.value_or(UnavailableError("too few masters responded in time"))
      .WithContext(fmt::format("no majority of {} Redis masters", options_.redlock.masters.size()));
}

void RedlockFlow::OnAcquireRound(const Round& round, BootTime now) {
  if (round.yes < majority()) {
    const bool has_duplicate_master =
        round.error.has_value() && round.error->code == ErrorCode::kInvalidArgument;
    if (!has_duplicate_master &&
        (round.yes + round.no >= majority() || PreventsMajority(round.no))) {
      update_.refusal.emplace().code =
          goal_.acquire.wait > Duration{} ? RefusalCode::kWaitTimeout : RefusalCode::kHeld;
    } else {
      update_.error = NoMajorityError(round);
    }
    return RetryOrFail(now);
  }
  voted_at_ = round.sent;
  update_.deadline = LocalDeadline({round.sent + ttl_, ttl_}, goal_.stop_time);
  due_ = kNever;
  // An allocated token that never reaches the client is harmless, so the call is retried like a
  // read and its outcome is never unknown.
  token_call_.emplace(
      shared_, EncodeAllotToken(goal_.acquire.namespace_name, LockNameOfKey(update_.resource)),
      CallOptions{.repeat = Repeat::kRead,
                  .attempt_timeout = options_.service.attempt_timeout,
                  .deadline = std::min(now + options_.service.timeout, update_.deadline)},
      [this](Result<SingleCall::Answer> answer) { token_response_ = std::move(answer); }, now);
}

void RedlockFlow::OnToken(const Result<SingleCall::Answer>& answer, BootTime now) {
  const Result<AllotResult> token = answer.ok() ? DecodeAllotToken(answer->body) : answer.error();
  if (!token.ok()) {
    update_.error = token.error().WithContext(
        "the lock was not acquired because no fencing token could be obtained");
  } else if (token->refusal.has_value()) {
    update_.refusal = token->refusal;
  } else if (now >= update_.deadline && !Planted(Bug::kRedlockTrustsItsMajority)) {
    // Another client may hold the lock by now, with a lower token than this one.
    update_.error = UnavailableError("the lock expired before its fencing token arrived");
  } else {
    update_.grant = Grant{.lease_id = value_,
                          .fencing_token = token->fencing_token,
                          .ttl = ttl_,
                          .remaining = voted_at_ + ttl_ - now,
                          .lease_fp = Fingerprint(value_)};
    due_ = voted_at_ + (update_.deadline - voted_at_) / 3;
    return SetState(LockState::kHeld);
  }
  RetryOrFail(now);
}

void RedlockFlow::RetryOrFail(BootTime now) {
  BeginRound(RedlockRequest::Type::kRelease, now);
  const bool is_transient = update_.error.has_value()
                                ? update_.error->code == ErrorCode::kUnavailable ||
                                      update_.error->code == ErrorCode::kOverloaded ||
                                      update_.error->code == ErrorCode::kDeadlineExceeded
                                : update_.refusal->code != RefusalCode::kFencingRequired;
  if (is_transient && now < wait_until_) {
    round_.reset();
    due_ = std::min(now + DrawBetween(shared_.random, Millis(20), Millis(200)), wait_until_);
  }
}

void RedlockFlow::OnExtendRound(const Round& round, BootTime now) {
  if (round.yes >= majority()) {
    update_.error.reset();
    update_.deadline = LocalDeadline({round.sent + ttl_, ttl_}, goal_.stop_time);
    due_ = round.sent + (update_.deadline - round.sent) / 3;
    SetState(LockState::kHeld);
  } else if (PreventsMajority(round.no)) {
    Lose(Cause::kBroken);
  } else {
    update_.error = NoMajorityError(round);
    due_ = now + std::min(ttl_ / 20, Seconds(1));
  }
}

// The keys are left to expire, because the protected work may still be stopping.
void RedlockFlow::Lose(Cause cause) {
  update_.cause = cause;
  SetState(LockState::kLost);
}

void RedlockFlow::Release(BootTime now) {
  if (Done() || (round_.has_value() && round_->type == RedlockRequest::Type::kRelease)) {
    return;
  }
  if (update_.state == LockState::kHeld && now >= update_.deadline) {
    return Lose(Cause::kExpired);
  }
  token_call_.reset();
  token_response_.reset();
  update_.error.reset();
  BeginRound(RedlockRequest::Type::kRelease, now);
  if (update_.state == LockState::kHeld) {
    SetState(LockState::kReleasing);
  } else {
    update_.refusal.emplace().code = RefusalCode::kCancelled;
  }
}

void RedlockFlow::OnReleaseRound(const Round& round) {
  if (update_.state != LockState::kReleasing) {
    return SetState(LockState::kNotAcquired);
  }
  if (PreventsMajority(round.no)) {
    return Lose(Cause::kBroken);
  }
  if (round.yes + round.no < majority()) {
    update_.error = NoMajorityError(round);
  }
  update_.cause = Cause::kReleased;
  SetState(LockState::kReleased);
}

void RedlockFlow::SetState(LockState state) {
  update_.state = state;
  on_update_(update_);
}

void RedlockFlow::OnReply(AttemptId attempt, const Reply& reply, BootTime now) {
  if (token_call_.has_value()) {
    token_call_->OnReply(attempt, reply, now);
  }
}

void RedlockFlow::OnFailure(AttemptId attempt, const Failure& failure, BootTime now) {
  if (token_call_.has_value()) {
    token_call_->OnFailure(attempt, failure, now);
  }
}

}  // namespace holdfast::client
