// Tests batching, timeouts, retries and cached refusals of central takes, in virtual time.
#include "agent/limiter/central_takes.h"

#include <deque>
#include <random>

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "common/base/planted.h"

namespace holdfast::agent {
namespace {

class CentralTakesTest : public testing::Test {
 protected:
  using Outcome = CentralTakes::Outcome;
  using Action = core::TakeAction;

  CentralTakesTest() {
    // The first response shows that the service can be reached.
    Submit({"warm-up"});
    Admit(commands.back());
    commands.clear();
    completions.clear();
  }

  void Advance(Duration by = {}) {
    now += by;
    CentralTakes::Output output = takes.Advance(now);
    commands.insert(commands.end(), output.commands.begin(), output.commands.end());
    for (const CentralTakes::Completion& completion : output.completions) {
      EXPECT_TRUE(completions.emplace(completion.id, completion).second);
    }
  }
  std::uint64_t Queue(const core::TakeLine& line, BootTime deadline = BootTime::max()) {
    takes.Submit({++last_id, {line}, {spec}, deadline}, now);
    return last_id;
  }
  std::uint64_t Submit(const core::TakeLine& line, BootTime deadline = BootTime::max()) {
    Queue(line, deadline);
    Advance();
    return last_id;
  }
  void Respond(const CentralTakes::Command& command, const core::TakeResult& result) {
    takes.OnResponse(command.id, std::vector(command.lines.size(), result), now);
    Advance();
  }
  void Admit(const CentralTakes::Command& command) {
    Respond(command, {.admitted = true, .spec = spec});
  }
  void Refuse(const CentralTakes::Command& command, Duration retry_after = Seconds(10)) {
    Respond(command, {.verdict = core::TakeVerdict::kEmpty,
                      .retry_after = retry_after,
                      .reset_after = Seconds(50),
                      .spec = spec});
  }
  void Fail(const CentralTakes::Command& command, const Error& error) {
    takes.OnFailure(command.id, error, now);
    Advance();
  }

  // One token in ten seconds.
  core::LimitSpec spec{.tokens = kOneToken, .period = 10, .burst = 5 * kOneToken, .per_key = true};
  BootTime now{Seconds(100)};
  CentralTakes takes{{.waiting_lines_max = 1000, .cached_refusals_max = 2}};
  std::uint64_t last_id = 0;
  std::vector<CentralTakes::Command> commands;
  std::map<std::uint64_t, CentralTakes::Completion> completions;
};

TEST_F(CentralTakesTest, BatchesWhatArrivesWhileTwoCommandsAreInFlight) {
  for (int i = 0; i < 602; ++i) {
    Submit({"api", std::to_string(i)});
  }
  ASSERT_EQ(commands.size(), 2U);
  Admit(commands[0]);
  Admit(commands[1]);
  ASSERT_EQ(commands.size(), 4U);
  ASSERT_EQ(commands[2].lines.size(), core::kTakeLinesMax);
  EXPECT_EQ(commands[2].lines[7].key, "9");
  EXPECT_EQ(commands[2].lines[7].group, 7U);
  EXPECT_TRUE(core::Check(core::TakeTokens{commands[2].lines}).ok());
  Admit(commands[2]);
  Refuse(commands[3]);
  EXPECT_EQ(completions.size(), 602U);
  EXPECT_TRUE(completions.at(last_id - 88).admitted);
  EXPECT_FALSE(completions.at(last_id - 87).admitted);
  EXPECT_EQ(takes.waiting_lines(), 0U);
  EXPECT_EQ(takes.NextWake(), BootTime::max());
}

TEST_F(CentralTakesTest, NeverResendsATakeThatMayHaveArrived) {
  const std::uint64_t id = Submit({"api", "a"});
  Fail(commands[0], UnknownOutcomeError("lost"));
  ASSERT_EQ(commands.size(), 2U);
  EXPECT_TRUE(commands[1].lines.empty());
  EXPECT_EQ(commands[1].probe->cost, 0U);
  Admit(commands[1]);
  Advance(Seconds(5));
  EXPECT_EQ(commands.size(), 2U);
  EXPECT_EQ(completions.at(id).outcome, Outcome::kUnavailable);
  EXPECT_FALSE(completions.at(id).admitted);

  const PlantBug bug(Bug::kTakeResent);
  Submit({"api", "a"});
  Fail(commands[2], UnknownOutcomeError("lost"));
  EXPECT_EQ(commands.at(3).lines.size(), 1U);
}

TEST_F(CentralTakesTest, ProbesWithOneTakeAfterNothingWasDone) {
  Queue({"api", "a"}, now + Millis(100));
  Queue({"api", "b"}, now + Millis(300));
  Submit({"api", "c"}, now + Millis(200));
  Fail(commands[0], UnavailableError("refused"));
  ASSERT_EQ(commands.size(), 2U);
  ASSERT_EQ(commands[1].lines.size(), 1U);
  EXPECT_EQ(commands[1].lines[0].key, "b");
  EXPECT_EQ(commands[1].deadline, now + Millis(300));
  Advance(Millis(150));
  Admit(commands[1]);
  ASSERT_EQ(commands.size(), 3U);
  ASSERT_EQ(commands[2].lines.size(), 1U) << "the caller of a has timed out";
  EXPECT_EQ(commands[2].lines[0].key, "c");
}

TEST_F(CentralTakesTest, PausesBetweenRepeatedFailuresUntilTheTimeout) {
  const BootTime start = now;
  const std::uint64_t id = Submit({"api", "a", kOneToken, Action::kCharge});
  for (std::size_t failed = 0; !completions.contains(id);) {
    if (failed < commands.size()) {
      Fail(commands[failed++], UnavailableError("refused"));
    } else {
      Advance(takes.NextWake() - now);
    }
  }
  EXPECT_EQ(now - start, spec.timeout);
  EXPECT_LT(commands.size(), 30U);
  EXPECT_EQ(takes.counts().dropped_charges, 1U);
}

TEST_F(CentralTakesTest, ARequestPassesWithoutTheServiceOnlyIfAllItsPoolsAllowIt) {
  const core::LimitSpec denying = spec;
  core::LimitSpec shadow = spec;
  shadow.shadow = true;
  shadow.timeout = Millis(1);
  spec.allow_when_unavailable = true;
  takes.Submit({100, {{"a"}, {"b"}}, {spec, shadow}}, now);
  takes.Submit({101, {{"a"}, {"c"}}, {spec, denying}}, now);
  const std::uint64_t refund = Submit({"a", "k", kOneToken, Action::kRefund});
  Advance(spec.timeout - Millis(1));
  EXPECT_TRUE(completions.empty());
  Advance(Millis(1));
  EXPECT_TRUE(completions.at(100).admitted);
  EXPECT_FALSE(completions.at(101).admitted);
  EXPECT_FALSE(completions.at(refund).admitted);
  Admit(commands[0]);  // A late response completes nothing twice.
}

TEST_F(CentralTakesTest, OverloadDeniesEvenIfThePoolAllows) {
  spec.allow_when_unavailable = true;
  const std::uint64_t first = Submit({"api", "a"});
  Fail(commands[0], OverloadedError("full"));
  for (int i = 0; i < 1001; ++i) {
    Submit({"api", "b"});
  }
  ASSERT_EQ(completions.size(), 2U);
  for (const std::uint64_t id : {first, last_id}) {
    EXPECT_EQ(completions.at(id).outcome, Outcome::kOverloaded);
    EXPECT_FALSE(completions.at(id).admitted);
  }
  takes.ExpireAll();
  Advance();
  EXPECT_EQ(completions.size(), 1002U);
}

// Takes arrive faster than the commands carry them, and wait for longer than their timeout before
// the queue is full.
TEST_F(CentralTakesTest, ABacklogDeniesInsteadOfTimingOut) {
  spec.allow_when_unavailable = true;
  spec.timeout = Millis(200);
  CentralTakes flooded;
  std::deque<std::pair<BootTime, CentralTakes::Command>> due;
  std::map<Outcome, int> outcomes;
  for (int millisecond = 0; millisecond < 700; ++millisecond) {
    now += Millis(1);
    for (int i = 0; i < 40; ++i) {
      ++last_id;
      flooded.Submit({last_id, {{"api", std::to_string(last_id)}}, {spec}}, now);
    }
    for (; !due.empty() && due.front().first <= now; due.pop_front()) {
      const CentralTakes::Command& command = due.front().second;
      const core::TakeResult paid{.admitted = true, .spec = spec};
      flooded.OnResponse(command.id, std::vector(command.lines.size(), paid), now);
    }
    const CentralTakes::Output output = flooded.Advance(now);
    for (const CentralTakes::Command& command : output.commands) {
      due.emplace_back(now + Millis(40), command);
    }
    for (const CentralTakes::Completion& completion : output.completions) {
      ++outcomes[completion.outcome];
    }
  }
  EXPECT_EQ(outcomes[Outcome::kUnavailable], 0);
  EXPECT_GT(outcomes[Outcome::kOverloaded], 0);
  EXPECT_GT(outcomes[Outcome::kDecided], 15'000) << "the commands stay full";
}

TEST_F(CentralTakesTest, HotKeysKeepTheirOrderAndNeverTimeOutAtAHealthyService) {
  for (const auto& [keys, per_round] :
       std::vector<std::pair<unsigned, int>>{{10, 1}, {3, 20}, {10, 20}, {2, 80}, {10, 80}}) {
    CentralTakes hot;
    std::minstd_rand random(keys);
    std::deque<std::pair<BootTime, CentralTakes::Command>> due;
    std::map<std::string, MilliTokens> last_sent;
    std::map<Outcome, int> outcomes;
    for (int round = 0; round < (per_round == 1 ? 2000 : 500); ++round) {
      now += Millis(2);
      for (int i = 0; i < per_round; ++i) {
        ++last_id;
        hot.Submit({.id = last_id,
                    .lines = {{"api", std::to_string(random() % keys), last_id}},
                    .specs = {spec},
                    .pipeline = 1},
                   now);
      }
      for (; !due.empty() && due.front().first <= now; due.pop_front()) {
        const CentralTakes::Command& command = due.front().second;
        const core::TakeResult paid{.admitted = true, .spec = spec};
        hot.OnResponse(command.id, std::vector(command.lines.size(), paid), now);
      }
      const CentralTakes::Output output = hot.Advance(now);
      for (const CentralTakes::Command& command : output.commands) {
        due.emplace_back(now + Millis(40), command);
        for (const core::TakeLine& line : command.lines) {
          ASSERT_LT(std::exchange(last_sent[line.key], line.cost), line.cost);
        }
      }
      for (const CentralTakes::Completion& completion : output.completions) {
        ++outcomes[completion.outcome];
      }
    }
    EXPECT_EQ(outcomes[Outcome::kUnavailable], 0) << keys << " keys, " << per_round;
    EXPECT_EQ(outcomes[Outcome::kOverloaded] > 0, per_round == 80) << keys << " keys";
  }
}

TEST_F(CentralTakesTest, ATakeThatExpiresInTheQueueOfARespondingServiceIsDenied) {
  spec.allow_when_unavailable = true;
  Submit({"api", "a"});
  const std::uint64_t crowded_out = Submit({"api", "a"});
  Submit({"api", "b"});
  ASSERT_EQ(commands.size(), 2U) << "another bucket passes the one that waits";
  Admit(commands[1]);
  Advance(spec.timeout);
  EXPECT_EQ(completions.at(crowded_out).outcome, Outcome::kOverloaded);
  EXPECT_FALSE(completions.at(crowded_out).admitted);
}

TEST_F(CentralTakesTest, CachesARefusalForThatCostOrMoreWithTheTrueRetryTime) {
  spec.allow_when_unavailable = true;
  Submit({"api", "a", 2000});
  Refuse(commands[0]);
  Advance(Millis(400));
  const CentralTakes::Completion same = completions.at(Submit({"api", "a", 2000}));
  EXPECT_EQ(same.outcome, Outcome::kCached);
  EXPECT_FALSE(same.admitted);
  EXPECT_EQ(same.results[0].retry_after, Millis(9600));
  EXPECT_EQ(same.results[0].reset_after, Millis(49'600));
  EXPECT_EQ(completions.at(Submit({"api", "a", 3000})).results[0].retry_after, Millis(19'600));

  for (const core::TakeLine& line :
       std::vector<core::TakeLine>{{"api", "a", 1000},
                                   {"api", "b", 2000},
                                   {"api", "a", 6000},
                                   {"api", "a", 2000, Action::kCharge},
                                   {"api", "a", 2000, Action::kTake, 0, spec}}) {
    Submit(line);
    Admit(commands.back());
  }
  EXPECT_EQ(commands.size(), 6U);
  Advance(Millis(600));
  Submit({"api", "a", 2000});
  EXPECT_EQ(commands.size(), 7U);
  EXPECT_EQ(takes.counts().cached_refusals, 2U);
}

TEST_F(CentralTakesTest, ACachedRefusalEndsWithItsRetryTime) {
  Submit({"api", "a"});
  Refuse(commands[0], Millis(100));
  Advance(Millis(99));
  EXPECT_TRUE(completions.contains(Submit({"api", "a"})));
  Advance(Millis(1));
  EXPECT_FALSE(completions.contains(Submit({"api", "a"})));
}

TEST_F(CentralTakesTest, TheCacheIsBoundedAndOmitsShadowPools) {
  for (const char* key : {"a", "b", "c"}) {
    Submit({"api", key});
    Refuse(commands.back());
  }
  EXPECT_TRUE(completions.contains(Submit({"api", "b"})));
  EXPECT_FALSE(completions.contains(Submit({"api", "a"})));
  spec.shadow = true;
  Refuse(commands.back());
  EXPECT_FALSE(completions.contains(Submit({"api", "a"})));
}

TEST_F(CentralTakesTest, ARefundDropsEvenARefusalThatArrivesAfterIt) {
  Submit({"api", "a"});
  Submit({"api", "a", 0, Action::kReset});
  Refuse(commands[0]);
  EXPECT_FALSE(completions.contains(Submit({"api", "a"})));
  Admit(commands[1]);
  Refuse(commands[2]);
  EXPECT_TRUE(completions.contains(Submit({"api", "a"})));
  Submit({"api", "a", 1000, Action::kRefund});
  EXPECT_FALSE(completions.contains(Submit({"api", "a"})));
}

TEST_F(CentralTakesTest, TheTakesForOneBucketKeepTheirOrder) {
  Submit({"api", "a", 1000});
  Fail(commands[0], UnavailableError("refused"));
  Advance(Millis(1));
  Submit({"api", "a", 2000});
  Fail(commands[1], UnavailableError("refused"));
  EXPECT_EQ(commands[2].lines[0].cost, 1000U);
  Admit(commands[2]);
  Submit({"api", "a", 3000});
  EXPECT_EQ(commands.size(), 4U) << "a second command could overtake the first";
  Admit(commands[3]);
  EXPECT_EQ(commands.at(4).lines[0].cost, 3000U);
}

TEST_F(CentralTakesTest, ACachedRefusalDoesNotApplyToALongerWait) {
  core::TakeLine line{.pool = "api", .key = "a"};
  Submit(line);
  Refuse(commands[0]);
  line.wait = Seconds(4);
  EXPECT_FALSE(completions.contains(Submit(line)));
  Refuse(commands.at(1), Seconds(6));
  EXPECT_EQ(completions.at(Submit(line)).results[0].retry_after, Seconds(6));
  line.wait = {};
  EXPECT_EQ(completions.at(Submit(line)).results[0].retry_after, Seconds(10));
  line.wait = Seconds(5);
  EXPECT_FALSE(completions.contains(Submit(line)));
}

TEST_F(CentralTakesTest, ACachedRefusalHasTheLimitThatWasApplied) {
  const core::LimitSpec zero{.period = 1, .per_key = true};
  Submit({"api", "suspended"});
  Respond(commands[0],
          {.verdict = core::TakeVerdict::kEmpty, .retry_after = Seconds(60), .spec = zero});
  const core::TakeResult cached = completions.at(Submit({"api", "suspended", 9000})).results.at(0);
  EXPECT_EQ(cached.spec, zero);
  EXPECT_EQ(cached.retry_after, Seconds(60));

  core::TakeLine line{.pool = "auto/a", .key = "a", .definition = spec, .is_override = true};
  Submit(line);
  Refuse(commands.at(1));
  EXPECT_TRUE(completions.contains(Submit(line)));
  line.definition->burst += kOneToken;
  EXPECT_FALSE(completions.contains(Submit(line)));
}

TEST_F(CentralTakesTest, ACachedRefusalReportsWhatTheOtherBucketsHaveLeft) {
  const auto both = [&] {
    takes.Submit({++last_id, {{"site", "a"}, {"user", "a"}}, {spec, spec}}, now);
    Advance();
    return last_id;
  };
  both();
  takes.OnResponse(
      commands[0].id,
      {{.remaining = 4000, .spec = spec},
       {.verdict = core::TakeVerdict::kEmpty, .retry_after = Seconds(9), .spec = spec}},
      now);
  EXPECT_EQ(completions.at(both()).results.at(0).remaining, 4000U);
  Submit({"site", "a"});
  Respond(commands.at(1), {.admitted = true, .remaining = 3000, .spec = spec});
  const core::TakeResult site = completions.at(both()).results.at(0);
  EXPECT_EQ(site.remaining, 3000U);
  EXPECT_FALSE(site.admitted);
}

TEST_F(CentralTakesTest, TheFirstTakeThatWaitsSharesACommandWithOthers) {
  Queue({.pool = "api", .key = "a", .wait = Seconds(1)});
  Submit({"api", "b"});
  ASSERT_EQ(commands.size(), 1U);
  EXPECT_EQ(commands[0].lines.size(), 2U);
}

TEST_F(CentralTakesTest, AForbiddenPoolFailsOnlyItsOwnCallers) {
  std::size_t served = 0;
  std::size_t denials_of_permitted_takes = 0;
  for (int round = 0; round < 3; ++round) {
    std::map<std::uint64_t, bool> is_forbidden;
    for (int i = 0; i < 30; ++i) {
      is_forbidden[Queue({i % 3 == 0 ? "secret" : i % 3 == 1 ? "a" : "b", "k"})] = i % 3 == 0;
    }
    Advance();
    for (; served < commands.size(); ++served) {
      const CentralTakes::Command command = commands[served];
      const auto secret = static_cast<std::size_t>(
          std::count_if(command.lines.begin(), command.lines.end(),
                        [](const core::TakeLine& line) { return line.pool == "secret"; }));
      if (secret == 0) {
        Admit(command);
      } else {
        denials_of_permitted_takes += secret < command.lines.size() ? 1 : 0;
        Fail(command, PermissionDeniedError("no"));
      }
    }
    for (const auto& [id, forbidden] : is_forbidden) {
      EXPECT_EQ(completions.at(id).outcome, forbidden ? Outcome::kFailed : Outcome::kDecided);
    }
  }
  EXPECT_EQ(denials_of_permitted_takes, 1U);
  EXPECT_LE(commands.size(), 8U);
}

}  // namespace
}  // namespace holdfast::agent
