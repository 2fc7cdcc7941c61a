// The state machine of one Redlock lock. It collects the votes of a majority of the Redis masters,
// gets a fencing token from Holdfast, and then checks that the votes have not expired. It does no
// I/O and reads no clock.
#pragma once

#include <set>

#include "client/library/lock_flow.h"
#include "client/library/single_call.h"
#include "holdfast/redlock.h"

namespace holdfast::client {

// The request that one round sends to all masters.
struct RedlockRequest {
  enum class Type { kAcquire, kExtend, kRelease };
  Type type = Type::kAcquire;
  std::uint64_t round = 0;
  std::string key = {};
  std::string value = {};
  Duration ttl{};
};

// One master's response to a RedlockRequest.
struct Vote {
  bool yes = false;
  std::optional<Error> error = {};
  std::string master = {};  // This names the master in error messages.
  // Two addresses that lead to the same master have equal run ids.
  std::string run_id = {};
  // The master started no later than this.
  BootTime started_by{};
};

class RedlockFlow final : public HoldMachine {
 public:
  struct Options {
    RedlockOptions redlock;
    FlowOptions service;
    // This sends a request to all masters. Their votes must arrive later through OnVote, at most
    // one from each.
    std::function<void(const RedlockRequest&)> broadcast;
  };

  RedlockFlow(CallShared& shared, LockGoal goal, Options options, LockCallback on_update,
              BootTime now);

  // Returns whether the round is still collecting votes.
  bool IsOpen(std::uint64_t round) const { return round_.has_value() && round == rounds_; }
  void OnVote(std::uint64_t round, const Vote& vote);
  void Release(BootTime now) override;
  const LockUpdate& current() const { return update_; }

  void Advance(BootTime now, std::vector<Outgoing>& out) override;
  BootTime NextWake() const override;
  void OnReply(AttemptId attempt, const Reply& reply, BootTime now) override;
  void OnFailure(AttemptId attempt, const Failure& failure, BootTime now) override;
  bool Done() const override { return IsFinal(update_.state); }

 private:
  struct Round {
    RedlockRequest::Type type = RedlockRequest::Type::kAcquire;
    BootTime sent{};
    std::set<std::string> voters = {};
    std::size_t yes = 0;
    std::size_t no = 0;
    std::size_t failed = 0;
    std::optional<Error> error = {};
  };

  void BeginRound(RedlockRequest::Type type, BootTime now);
  void OnAcquireRound(const Round& round, BootTime now);
  void OnExtendRound(const Round& round, BootTime now);
  void OnReleaseRound(const Round& round);
  void OnToken(const Result<SingleCall::Answer>& answer, BootTime now);
  void RetryOrFail(BootTime now);
  void Lose(Cause cause);
  void SetState(LockState state);
  Status ValidateGoal() const;
  Error NoMajorityError(const Round& round) const;
  std::size_t majority() const { return options_.redlock.masters.size() / 2 + 1; }
  bool PreventsMajority(std::size_t masters) const {
    return masters + majority() > options_.redlock.masters.size();
  }

  CallShared& shared_;
  const LockGoal goal_;
  const Options options_;
  const LockCallback on_update_;
  const Duration ttl_;
  const BootTime wait_until_;
  LockUpdate update_;
  // Each attempt uses a new value, so that a delayed release cannot free the next attempt's lock.
  std::string value_;
  std::uint64_t rounds_ = 0;
  std::optional<Round> round_;
  BootTime due_;  // The current round times out, or the next one starts, at this time.
  BootTime voted_at_{};
  std::optional<SingleCall> token_call_;
  std::optional<Result<SingleCall::Answer>> token_response_;
};

}  // namespace holdfast::client
