// One lock by Redlock: the votes of a majority, then a token from Holdfast, then a look whether the
// votes still count. No I/O, no clock.
#pragma once

#include <set>

#include "client/library/lock_flow.h"
#include "client/library/single_call.h"
#include "holdfast/redlock.h"

namespace holdfast::client {

// For all masters.
struct Ballot {
  enum class Is { kTake, kExtend, kGiveBack };
  Is is = Is::kTake;
  std::uint64_t round = 0;
  std::string key = {};
  std::string value = {};
  Duration ttl{};
};

struct Vote {
  bool yes = false;
  std::optional<Error> error = {};
  std::string master = {};  // for people
  std::string run_id = {};  // equal if two addresses lead to one master
  BootTime started_by{};
};

class RedlockFlow final : public HoldMachine {
 public:
  struct Options {
    RedlockOptions redlock;
    FlowOptions service;
    std::function<void(const Ballot&)> ask;  // votes come later, at most one of each master
  };

  RedlockFlow(CallShared& shared, LockGoal goal, Options options, LockCallback on_update,
              BootTime now);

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
    Ballot::Is is = Ballot::Is::kTake;
    BootTime sent{};
    std::set<std::string> voters = {};
    std::size_t yes = 0;
    std::size_t no = 0;
    std::size_t failed = 0;
    std::optional<Error> error = {};
  };

  void BeginRound(Ballot::Is is, BootTime now);
  void OnTaken(const Round& round, BootTime now);
  void OnExtended(const Round& round, BootTime now);
  void OnGivenBack(const Round& round);
  void OnToken(const Result<SingleCall::Answer>& answer, BootTime now);
  void TryAgainOrEnd(BootTime now);
  void Lose(Cause cause);
  void Become(LockState state);
  Status CheckGoal() const;
  Error NoMajority(const Round& round) const;
  std::size_t majority() const { return options_.redlock.masters.size() / 2 + 1; }
  bool Blocks(std::size_t masters) const {
    return masters + majority() > options_.redlock.masters.size();
  }

  CallShared& shared_;
  const LockGoal goal_;
  const Options options_;
  const LockCallback on_update_;
  const Duration ttl_;
  const BootTime wait_until_;
  LockUpdate update_;
  std::string value_;  // a new one for each try, so that a late release cannot hit the next
  std::uint64_t rounds_ = 0;
  std::optional<Round> round_;
  BootTime due_;  // the end of the round, or the beginning of the next
  BootTime voted_at_{};
  std::optional<SingleCall> allot_;
  std::optional<Result<SingleCall::Answer>> allotted_;
};

}  // namespace holdfast::client
