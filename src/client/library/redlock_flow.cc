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

Status RedlockFlow::CheckGoal() const {
  if (ttl_ < Millis(100) || ttl_ > options_.redlock.longest_ttl) {
    return InvalidArgument(
        "ttl",
        fmt::format("100 ms to the longest ttl, {} ms", ToMillis(options_.redlock.longest_ttl)),
        fmt::format("ttl is {} ms", ToMillis(ttl_)));
  }
  if (goal_.value.has_value() || !goal_.acquire.session_id.empty()) {
    return InvalidArgument("goal", "a plain lock", "Redlock has neither elections nor sessions");
  }
  return goal_.stop_time >= Duration{} && goal_.stop_time < UsableOf(ttl_) ? Status()
                                                                           : StopTimeTooLong(ttl_);
}

void RedlockFlow::Advance(BootTime now, std::vector<Outgoing>& out) {
  if (const Status valid = rounds_ == 0 ? CheckGoal() : Status(); !valid.ok() && !Done()) {
    update_.error = valid.error();
    Become(LockState::kNotAcquired);
  }
  if (update_.state == LockState::kHeld && now >= update_.deadline) {
    Lose(Cause::kExpired);
  }
  if (Done()) {
    return;
  }
  if (!round_.has_value() && now >= due_) {
    BeginRound(update_.state == LockState::kHeld ? Ballot::Is::kExtend : Ballot::Is::kTake, now);
  } else if (round_.has_value() &&
             (round_->yes >= majority() || Blocks(round_->no) || now >= due_ ||
              round_->yes + round_->no + round_->failed == options_.redlock.masters.size())) {
    const Round round = *std::exchange(round_, std::nullopt);
    round.is == Ballot::Is::kTake     ? OnTaken(round, now)
    : round.is == Ballot::Is::kExtend ? OnExtended(round, now)
                                      : OnGivenBack(round);
  }
  if (allot_.has_value() && !allotted_.has_value()) {
    allot_->Advance(now, out);
  }
  if (allotted_.has_value()) {
    allot_.reset();
    OnToken(*std::exchange(allotted_, std::nullopt), now);
  }
}

BootTime RedlockFlow::NextWake() const {
  return allot_.has_value()                  ? allot_->NextWake()
         : update_.state == LockState::kHeld ? std::min(due_, update_.deadline)
                                             : due_;
}

void RedlockFlow::BeginRound(Ballot::Is is, BootTime now) {
  if (is == Ballot::Is::kTake) {
    value_ = ToHex(shared_.random.Draw());
    update_.error.reset();
    update_.refusal.reset();
  }
  round_ = Round{is, now};
  due_ = now + std::min(options_.redlock.master_timeout, ttl_ / 3);
  options_.ask({is, ++rounds_, update_.resource, value_, ttl_});
}

void RedlockFlow::OnVote(std::uint64_t round, const Vote& vote) {
  if (!IsOpen(round)) {
    return;
  }
  const Duration longest = options_.redlock.longest_ttl;
  const Duration out_for = vote.started_by + longest + MarginOf(longest) - round_->sent;
  std::optional<Error> error = vote.error;
  if (!error && !round_->voters.insert(vote.run_id).second) {
    error = InvalidArgument("masters", "independent masters",
                            "it is the same Redis as another of the masters");
  } else if (!error && vote.yes && round_->is == Ballot::Is::kTake && out_for > Duration{} &&
             !Planted(Bug::kRedlockCountsYoungMasters)) {
    error = UnavailableError(fmt::format(
        "it has just started and may have forgotten locks, so it has no vote for another {} ms",
        ToMillis(out_for)));
  }
  ++(error ? round_->failed : vote.yes ? round_->yes : round_->no);
  if (error && (!round_->error || error->code != ErrorCode::kUnavailable)) {
    round_->error = error->WithContext(vote.master);
  }
}

Error RedlockFlow::NoMajority(const Round& round) const {
  return round.error.value_or(UnavailableError("too few answer in time"))
      .WithContext(fmt::format("no majority of {} Redis masters", options_.redlock.masters.size()));
}

void RedlockFlow::OnTaken(const Round& round, BootTime now) {
  if (round.yes < majority()) {
    const bool misnamed =
        round.error.has_value() && round.error->code == ErrorCode::kInvalidArgument;
    if (!misnamed && (round.yes + round.no >= majority() || Blocks(round.no))) {
      update_.refusal.emplace().code =
          goal_.acquire.wait > Duration{} ? RefusalCode::kWaitTimeout : RefusalCode::kHeld;
    } else {
      update_.error = NoMajority(round);
    }
    return TryAgainOrEnd(now);
  }
  voted_at_ = round.sent;
  update_.deadline = LocalDeadline({round.sent + ttl_, ttl_}, goal_.stop_time);
  due_ = kNever;
  // A token that is allotted and never heard of does no harm, so the outcome is never unknown.
  allot_.emplace(
      shared_, EncodeAllotToken(goal_.acquire.namespace_name, LockNameOfKey(update_.resource)),
      CallOptions{.repeat = Repeat::kRead,
                  .attempt_timeout = options_.service.attempt_timeout,
                  .deadline = std::min(now + options_.service.timeout, update_.deadline)},
      [this](Result<SingleCall::Answer> answer) { allotted_ = std::move(answer); }, now);
}

void RedlockFlow::OnToken(const Result<SingleCall::Answer>& answer, BootTime now) {
  const Result<AllotResult> token = answer.ok() ? DecodeAllotToken(answer->body) : answer.error();
  if (!token.ok()) {
    update_.error = token.error().WithContext("no token, so no lock");
  } else if (token->refusal.has_value()) {
    update_.refusal = token->refusal;
  } else if (now >= update_.deadline && !Planted(Bug::kRedlockTrustsItsMajority)) {
    // Another may hold the lock by now, and with a lower token than this one.
    update_.error = UnavailableError("the lock was over when its token came");
  } else {
    update_.grant = Grant{.lease_id = value_,
                          .fencing_token = token->fencing_token,
                          .ttl = ttl_,
                          .remaining = voted_at_ + ttl_ - now,
                          .lease_fp = Fingerprint(value_)};
    due_ = voted_at_ + (update_.deadline - voted_at_) / 3;
    return Become(LockState::kHeld);
  }
  TryAgainOrEnd(now);
}

void RedlockFlow::TryAgainOrEnd(BootTime now) {
  BeginRound(Ballot::Is::kGiveBack, now);
  const bool may_pass = update_.error.has_value()
                            ? update_.error->code == ErrorCode::kUnavailable ||
                                  update_.error->code == ErrorCode::kOverloaded ||
                                  update_.error->code == ErrorCode::kDeadlineExceeded
                            : update_.refusal->code != RefusalCode::kFencingRequired;
  if (may_pass && now < wait_until_) {
    round_.reset();
    due_ = std::min(now + DrawBetween(shared_.random, Millis(20), Millis(200)), wait_until_);
  }
}

void RedlockFlow::OnExtended(const Round& round, BootTime now) {
  if (round.yes >= majority()) {
    update_.error.reset();
    update_.deadline = LocalDeadline({round.sent + ttl_, ttl_}, goal_.stop_time);
    due_ = round.sent + (update_.deadline - round.sent) / 3;
    Become(LockState::kHeld);
  } else if (Blocks(round.no)) {
    Lose(Cause::kBroken);
  } else {
    update_.error = NoMajority(round);
    due_ = now + std::min(ttl_ / 20, Seconds(1));
  }
}

// Its keys stay until they expire: the work may still be stopping.
void RedlockFlow::Lose(Cause cause) {
  update_.cause = cause;
  Become(LockState::kLost);
}

void RedlockFlow::Release(BootTime now) {
  if (Done() || (round_.has_value() && round_->is == Ballot::Is::kGiveBack)) {
    return;
  }
  if (update_.state == LockState::kHeld && now >= update_.deadline) {
    return Lose(Cause::kExpired);
  }
  allot_.reset();
  allotted_.reset();
  update_.error.reset();
  BeginRound(Ballot::Is::kGiveBack, now);
  if (update_.state == LockState::kHeld) {
    Become(LockState::kReleasing);
  } else {
    update_.refusal.emplace().code = RefusalCode::kCancelled;
  }
}

void RedlockFlow::OnGivenBack(const Round& round) {
  if (update_.state != LockState::kReleasing) {
    return Become(LockState::kNotAcquired);
  }
  if (Blocks(round.no)) {
    return Lose(Cause::kBroken);
  }
  if (round.yes + round.no < majority()) {
    update_.error = NoMajority(round);
  }
  update_.cause = Cause::kReleased;
  Become(LockState::kReleased);
}

void RedlockFlow::Become(LockState state) {
  update_.state = state;
  on_update_(update_);
}

void RedlockFlow::OnReply(AttemptId attempt, const Reply& reply, BootTime now) {
  if (allot_.has_value()) {
    allot_->OnReply(attempt, reply, now);
  }
}

void RedlockFlow::OnFailure(AttemptId attempt, const Failure& failure, BootTime now) {
  if (allot_.has_value()) {
    allot_->OnFailure(attempt, failure, now);
  }
}

}  // namespace holdfast::client
