#include "client/library/call.h"

#include <map>

#include <gtest/gtest.h>

#include "client/library/test_stage.h"

namespace holdfast::client {
namespace {

constexpr BootTime kStart{Seconds(1000)};

struct CallTest : ::testing::Test {
  Call Make(const CallOptions& options) { return Call(shared, options, kStart); }

  SeededRandom random{3};
  CallShared shared{random, 3};
};

TEST_F(CallTest, FailuresAreClassified) {
  struct Case {
    const char* name;
    Repeat repeat;
    std::vector<FailureKind> failures;
    ErrorCode expected;
  };
  const Case cases[] = {
      {"nothing done",
       Repeat::kIdempotent,
       {FailureKind::kNothingDone, FailureKind::kNothingDone},
       ErrorCode::kUnavailable},
      {"unknown once is unknown",
       Repeat::kIdempotent,
       {FailureKind::kUnknown, FailureKind::kNothingDone},
       ErrorCode::kUnknownOutcome},
      {"refused", Repeat::kIdempotent, {FailureKind::kFinal}, ErrorCode::kPermissionDenied},
      {"refused after an unknown is unknown",
       Repeat::kIdempotent,
       {FailureKind::kUnknown, FailureKind::kFinal},
       ErrorCode::kUnknownOutcome},
      {"a read is never unknown",
       Repeat::kRead,
       {FailureKind::kUnknown, FailureKind::kUnknown},
       ErrorCode::kUnavailable},
      {"once: not repeated after an unknown",
       Repeat::kOnce,
       {FailureKind::kNothingDone, FailureKind::kUnknown},
       ErrorCode::kUnknownOutcome},
  };
  for (const Case& test : cases) {
    SCOPED_TRACE(test.name);
    Call call = Make({.repeat = test.repeat, .deadline = kStart + Seconds(10)});
    BootTime now = kStart;
    for (const FailureKind kind : test.failures) {
      const auto order = call.Poll(now);
      ASSERT_TRUE(order.has_value());
      const Failure failure = kind == FailureKind::kFinal     ? Final()
                              : kind == FailureKind::kUnknown ? Unknown()
                                                              : NothingDone();
      call.OnFailure(order->id, failure, now);
      now = std::max(now, std::min(call.NextWake(), kStart + Seconds(9)));
    }
    EXPECT_FALSE(call.Poll(kStart + Seconds(10)).has_value());
    ASSERT_TRUE(call.error().has_value());
    EXPECT_EQ(ErrorCodeName(call.error()->code), std::string(ErrorCodeName(test.expected)));
  }
}

TEST_F(CallTest, EveryEndpointGetsOneQuickTryThenPausesGrowAndJitter) {
  Call call = Make(
      {.backoff_first = Millis(100), .backoff_max = Millis(400), .deadline = kStart + Seconds(60)});
  BootTime now = kStart;
  std::vector<std::size_t> endpoints;
  std::vector<Duration> pauses;
  for (int i = 0; i < 7; ++i) {
    const auto order = call.Poll(now);
    ASSERT_TRUE(order.has_value());
    endpoints.push_back(order->endpoint);
    EXPECT_EQ(order->deadline, now + Seconds(3));
    call.OnFailure(order->id, NothingDone(), now);
    pauses.push_back(call.NextWake() - now);
    now = call.NextWake();
  }
  EXPECT_EQ(endpoints, (std::vector<std::size_t>{0, 1, 2, 0, 1, 2, 0}));
  const Duration most[] = {{}, {}, Millis(100), Millis(200), Millis(400), Millis(400), Millis(400)};
  for (std::size_t i = 0; i < 7; ++i) {
    EXPECT_LE(pauses[i], most[i]) << i;
    EXPECT_GE(pauses[i], most[i] / 2) << i;
  }
  EXPECT_NE(pauses[4], pauses[5]);
}

void NameLeader(EndpointSet& endpoints, std::size_t leader, BootTime now,
                int times = EndpointSet::kBusyResponses) {
  for (int i = 0; i < times; ++i) {
    endpoints.Prefer(leader, now);
  }
}

TEST(EndpointSet, TheLeaderIsPreferredUnlessItHasJustFailed) {
  EndpointSet endpoints(3);
  const BootTime begin{Seconds(100)};
  NameLeader(endpoints, 2, begin);
  EXPECT_EQ(endpoints.current(), 2U);
  endpoints.Failed(2, begin);
  EXPECT_EQ(endpoints.current(), 0U);
  NameLeader(endpoints, 2, begin + EndpointSet::kAvoided - Millis(1));
  EXPECT_EQ(endpoints.current(), 0U);
  NameLeader(endpoints, 2, begin + EndpointSet::kAvoided);
  EXPECT_EQ(endpoints.current(), 2U);
}

TEST(EndpointSet, OnlyABusyClientFollowsTheLeader) {
  EndpointSet endpoints(3);
  NameLeader(endpoints, 2, kStart, 15);
  NameLeader(endpoints, 2, kStart + Seconds(1), 15);
  EXPECT_EQ(endpoints.current(), 0U);
  NameLeader(endpoints, 2, kStart + Millis(1999), 1);
  EXPECT_EQ(endpoints.current(), 2U);
}

TEST(EndpointSet, ReturnsBecomeRarerWhileTheFirstEndpointIsDown) {
  SeededRandom random(1);
  EndpointSet endpoints(3);
  EndpointSet of_agent(3);
  endpoints.AllowReturn(random);
  EXPECT_FALSE(endpoints.BeginReturn(kStart));
  endpoints.Failed(0, kStart);
  endpoints.Failed(1, kStart + Seconds(14));
  of_agent.Failed(0, kStart);
  std::vector<int> tries;
  for (int second = 0; second < 3600; ++second) {
    if (endpoints.BeginReturn(kStart + Seconds(second))) {
      tries.push_back(second);
    }
    ASSERT_FALSE(of_agent.BeginReturn(kStart + Seconds(second)));
  }
  ASSERT_GT(tries.size(), 2U);
  EXPECT_TRUE(tries[0] >= 15 && tries[0] <= 30) << tries[0];
  EXPECT_GE(tries[1] - tries[0], 2 * tries[0] - 2);
  EXPECT_EQ(tries.back() - tries[tries.size() - 2], 300);
}

TEST_F(CallTest, OnlyASuccessfulRenewalWithTimeToSpareReturnsToTheFirstEndpoint) {
  shared.endpoints.AllowReturn(random);
  BootTime now = kStart;
  NameLeader(shared.endpoints, 2, now);
  EXPECT_FALSE(shared.endpoints.BeginReturn(now + Seconds(149))) << "it may still be busy";
  // This returns the endpoint of a call's first attempt, and then that of all other calls.
  const auto call_after_an_hour = [&](bool renews, Duration left, bool succeeds) {
    now += Seconds(3600);
    Call call(shared, {.urgent = true, .may_return = renews, .deadline = now + left}, now);
    const AttemptOrder order = call.Poll(now).value();
    EXPECT_EQ(shared.endpoints.current(), 2U);
    if (succeeds) {
      call.OnReply(order.id, now);
    } else {
      Failure failure = NothingDone();
      failure.retry_here = failure.retry_after = Seconds(1);
      call.OnFailure(order.id, failure, now);
      EXPECT_EQ(call.Poll(now).value().endpoint, 2U);
    }
    return std::vector{order.endpoint, shared.endpoints.current()};
  };
  using Endpoints = std::vector<std::size_t>;
  EXPECT_EQ(call_after_an_hour(false, Seconds(9), true), (Endpoints{2, 2}));
  EXPECT_EQ(call_after_an_hour(true, Millis(8999), true), (Endpoints{2, 2}));
  EXPECT_EQ(call_after_an_hour(true, Seconds(9), false), (Endpoints{0, 2}));
  EXPECT_EQ(call_after_an_hour(true, Seconds(9), true), (Endpoints{0, 0}));
}

TEST(ShuffleEndpoints, DrawsEveryOrderUnlessThereIsAnAgent) {
  SeededRandom random(1);
  std::map<std::vector<std::string>, int> orders;
  for (int i = 0; i < 600; ++i) {
    std::vector<std::string> nodes = {"a:1", "b:1", "c:1"};
    ShuffleEndpoints(nodes, random);
    ++orders[nodes];
    const std::vector<std::string> listed = {"a:1", "unix:/agent", "c:1"};
    nodes = listed;
    ShuffleEndpoints(nodes, random);
    ASSERT_EQ(nodes, listed);
  }
  EXPECT_EQ(orders.size(), 6U);
  for (const auto& [order, count] : orders) {
    EXPECT_NEAR(count, 100, 35);
  }
}

struct RetryHereTest : CallTest {
  // Fails the next attempt after `silence`, with the advice to retry after `pause`. Returns whether
  // the client stays at its node.
  bool Advise(Call& call, Duration pause, Duration silence = {}, Failure failure = NothingDone()) {
    now = std::max(now, call.NextWake());
    const AttemptOrder order = call.Poll(now).value();
    now += silence;
    failure.retry_here = pause;
    call.OnFailure(order.id, failure, now);
    const bool stays = shared.StaysAfter(order.id, failure);
    EXPECT_EQ(shared.endpoints.current() == order.endpoint, stays);
    return stays;
  }

  BootTime now = kStart;
};

TEST_F(RetryHereTest, ThePauseReplacesRetryAfterAndGivesWayToALongerBackoff) {
  Call call = Make({.backoff_first = Millis(100), .deadline = kStart + Seconds(60)});
  ASSERT_TRUE(Advise(call, Millis(300), {}, NothingDone(Seconds(7))));
  EXPECT_GE(call.NextWake() - now, Millis(300));
  EXPECT_LE(call.NextWake() - now, Millis(600));
  for (const Duration backoff : {Millis(200), Millis(400), Millis(800)}) {
    ASSERT_TRUE(Advise(call, Millis(1)));
    EXPECT_GE(call.NextWake() - now, backoff / 2);
    EXPECT_LE(call.NextWake() - now, backoff);
  }
}

TEST_F(RetryHereTest, ItIsFollowedForAThirdOfTheTimeLeftAndAtMostFiveSeconds) {
  for (const auto& [timeout, window] : {std::pair(9, 3), std::pair(60, 5)}) {
    now = kStart;
    Call call = Make({.deadline = kStart + Seconds(timeout)});
    ASSERT_TRUE(Advise(call, Seconds(5)));
    EXPECT_EQ(call.NextWake(), kStart + Seconds(window));
    // Each of the other endpoints still gets its immediate attempt.
    for (int other = 0; other < 2; ++other) {
      EXPECT_FALSE(Advise(call, Seconds(5)));
      EXPECT_EQ(call.NextWake(), now);
    }
  }
}

TEST_F(RetryHereTest, ARenewalPausesForAtMostAQuarterOfItsTime) {
  Call call = Make({.urgent = true, .deadline = kStart + Seconds(4)});
  ASSERT_TRUE(Advise(call, Seconds(2)));
  EXPECT_EQ(call.NextWake(), kStart + Seconds(1));
}

TEST_F(RetryHereTest, AWaiterFollowsItAgainInASecondFailover) {
  Call call = Make({.attempt_timeout = Seconds(600), .deadline = kStart + Seconds(600)});
  ASSERT_TRUE(Advise(call, Millis(10)));
  EXPECT_FALSE(Advise(call, Millis(10), Seconds(5)));
  EXPECT_TRUE(Advise(call, Millis(10), Seconds(6)));
}

TEST_F(RetryHereTest, ATakeKeepsItsNodeWithoutBeingSentAgain) {
  Call unknown = Make({.repeat = Repeat::kOnce});
  EXPECT_TRUE(Advise(unknown, Millis(10), {}, Unknown()));
  EXPECT_EQ(unknown.error().value().code, ErrorCode::kUnknownOutcome);
  Call hurried = Make({.repeat = Repeat::kOnce, .on_outage = OnOutage::kFailAfterOneRound});
  EXPECT_TRUE(Advise(hurried, Millis(10)));
  EXPECT_EQ(hurried.error().value().code, ErrorCode::kUnavailable);
}

TEST_F(CallTest, AnOutageDoesNotHideThatTheTokenWasRefused) {
  Call call = Make({.repeat = Repeat::kOnce, .on_outage = OnOutage::kFailAfterOneRound});
  call.OnFailure(call.Poll(kStart)->id, {FailureKind::kNothingDone, UnauthenticatedError("old")},
                 kStart);
  call.OnFailure(call.Poll(kStart).value().id, Unknown(), kStart);
  EXPECT_EQ(call.error().value().code, ErrorCode::kUnauthenticated);
}

TEST_F(CallTest, TheServiceMayAskForAPause) {
  Call call = Make({.deadline = kStart + Seconds(60)});
  call.OnFailure(call.Poll(kStart)->id, NothingDone(Seconds(7)), kStart);
  EXPECT_EQ(call.NextWake(), kStart + Seconds(7));
  EXPECT_FALSE(call.Poll(kStart + Seconds(6)).has_value());
}

TEST_F(CallTest, EndsAtOnceWhenNoFurtherAttemptFits) {
  Call call = Make({.deadline = kStart + Seconds(5)});
  call.OnFailure(call.Poll(kStart)->id, NothingDone(Seconds(7)), kStart);
  ASSERT_TRUE(call.error().has_value());
  EXPECT_EQ(call.error()->code, ErrorCode::kUnavailable);
}

TEST_F(CallTest, AnAttemptNeverOutlivesTheCall) {
  Call call = Make({.deadline = kStart + Seconds(1)});
  EXPECT_EQ(call.Poll(kStart)->deadline, kStart + Seconds(1));
}

TEST_F(CallTest, ALateReplyToAnOlderAttemptAnswersWithItsOwnTiming) {
  Call call = Make({.deadline = kStart + Seconds(30)});
  const auto first = call.Poll(kStart);
  call.OnFailure(first->id, Unknown(), kStart + Seconds(3));
  const auto second = call.Poll(kStart + Seconds(3));
  ASSERT_TRUE(second.has_value());
  call.OnFailure(second->id, Unknown(), kStart + Seconds(6));
  const auto third = call.Poll(kStart + Seconds(6));
  ASSERT_TRUE(third.has_value());
  const ReplyTiming timing = call.OnReply(second->id, kStart + Seconds(7));
  EXPECT_TRUE(call.answered());
  EXPECT_EQ(timing.first_sent, kStart);
  EXPECT_EQ(timing.sent, kStart + Seconds(3));
  EXPECT_EQ(timing.received, kStart + Seconds(7));
  call.OnFailure(third->id, Unknown(), kStart + Seconds(8));
  EXPECT_FALSE(call.error().has_value());
}

TEST_F(CallTest, ManyFailingCallsStayWithinTheRetryBudget) {
  std::vector<Call> calls;
  for (int i = 0; i < 200; ++i) {
    calls.push_back(Make({.backoff_first = Millis(10),
                          .backoff_max = Millis(50),
                          .deadline = kStart + Seconds(10)}));
  }
  int attempts = 0;
  for (BootTime now = kStart; now < kStart + Seconds(10); now += Millis(10)) {
    for (Call& call : calls) {
      if (const auto order = call.Poll(now)) {
        ++attempts;
        call.OnFailure(order->id, NothingDone(), now);
      }
    }
  }
  // Each call's first attempt is free; the retries are what the budget held and what it regains.
  EXPECT_LE(attempts, 200 + 2 * RetryBudget::kCapacity + 10 * RetryBudget::kRefillPerSecond);
  EXPECT_GE(attempts, 200 + RetryBudget::kCapacity);
}

TEST_F(CallTest, AnUrgentCallDoesNotWaitForTheBudget) {
  for (int i = 0; i < 1000; ++i) {
    shared.budget.Spend(kStart);
  }
  EXPECT_GT(shared.budget.Reserve(kStart), kStart);
  Call call = Make({.urgent = true, .deadline = kStart + Seconds(10)});
  call.OnFailure(call.Poll(kStart)->id, Unknown(), kStart + Seconds(1));
  EXPECT_EQ(call.NextWake(), kStart + Seconds(1));
}

TEST_F(CallTest, AWaitComesBackWithoutWaitingForTheBudget) {
  for (int i = 0; i < 1000; ++i) {
    shared.budget.Spend(kStart);
  }
  Call call = Make({.waits_for_budget = false, .deadline = kStart + Seconds(60)});
  for (int i = 0; i < 10; ++i) {
    const BootTime at = std::max(call.NextWake(), kStart);
    call.OnFailure(call.Poll(at)->id, Unknown(), at);
    EXPECT_LE(call.NextWake(), at + Seconds(2)) << "else its place in the queue is gone";
  }
}

TEST_F(CallTest, DelayedRetriesAreSentOnceOtherCallsHaveSucceeded) {
  constexpr int kCalls = 400;
  std::vector<Call> calls;
  for (int i = 0; i < kCalls; ++i) {
    Call& call = calls.emplace_back(Make({.deadline = kStart + Seconds(10)}));
    call.OnFailure(call.Poll(kStart)->id, Unknown(), kStart);
  }
  // The next endpoint answers 500 other calls a second. The refill alone would take over a minute.
  int answered = 0;
  for (BootTime now = kStart; now < kStart + Seconds(5); now += Millis(2)) {
    shared.budget.Succeeded();
    for (Call& call : calls) {
      if (const auto order = call.Poll(now)) {
        call.OnReply(order->id, now);
        ++answered;
      }
    }
  }
  EXPECT_EQ(answered, kCalls);
}

TEST_F(CallTest, ARetryThatTheBudgetNeverAllowsEndsWithTheLastFailure) {
  for (int i = 0; i < 1000; ++i) {
    shared.budget.Reserve(kStart);
  }
  Call call = Make({.deadline = kStart + Seconds(10)});
  call.OnFailure(call.Poll(kStart)->id, Unknown(), kStart);
  for (int wakes = 0; call.running(); ++wakes) {
    ASSERT_LT(wakes, 50);
    ASSERT_LE(call.NextWake(), kStart + Seconds(10));
    ASSERT_FALSE(call.Poll(call.NextWake()).has_value());
  }
  EXPECT_EQ(call.error()->code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(call.error()->message, "no answer");
}

TEST_F(CallTest, CallsThatEndInsteadOfTryingAgainLeaveNoDebt) {
  for (int i = 0; i < 1000; ++i) {
    Call call = Make({.deadline = kStart + Millis(500)});
    call.OnFailure(call.Poll(kStart)->id, NothingDone(Seconds(1)), kStart);
    EXPECT_FALSE(call.running());
  }
  EXPECT_EQ(shared.budget.Reserve(kStart), kStart);
}

TEST(RetryBudget, SuccessesEarnRetries) {
  RetryBudget budget;
  const BootTime now = kStart;
  while (budget.Reserve(now) == now) {
  }
  for (int i = 0; i < 20; ++i) {
    budget.Succeeded();
  }
  EXPECT_EQ(budget.Reserve(now), now);
}

TEST(Watermark, RisesOverAnswersOutOfOrder) {
  ClientIdentity identity(Id128{1});
  const auto a = identity.Begin("a", kStart);
  const auto b = identity.Begin("b", kStart);
  const auto c = identity.Begin("c", kStart);
  EXPECT_EQ(a, 1U);
  EXPECT_EQ(identity.answered_below(), a);
  identity.Answered(b);
  EXPECT_EQ(identity.answered_below(), a);
  identity.Answered(a);
  EXPECT_EQ(identity.answered_below(), c);
  identity.Answered(c);
  EXPECT_EQ(identity.answered_below(), c + 1);
  const ClientContext context = identity.Context(c);
  EXPECT_EQ(context.client_id, "01000000000000000000000000000000");
  EXPECT_EQ(context.sequence, c);
  EXPECT_EQ(context.answered_below, c + 1);
}

TEST(Watermark, AnUnresolvedRequestHoldsItBackUntilAskedAgain) {
  ClientIdentity identity(Id128{1});
  const auto a = identity.Begin("a", kStart);
  identity.Unresolved(a, "a", kStart);
  identity.Answered(identity.Begin("b", kStart));
  EXPECT_EQ(identity.answered_below(), a);
  EXPECT_TRUE(identity.IsUnresolved("a"));
  EXPECT_EQ(identity.Begin("a", kStart + Seconds(60)), a);  // the same number
  EXPECT_FALSE(identity.IsUnresolved("a"));
  identity.Answered(a);
  EXPECT_EQ(identity.answered_below(), 3U);
}

TEST(Watermark, AnUnresolvedRequestIsGivenUpWhenTheServiceHasForgottenIt) {
  ClientIdentity identity(Id128{1});
  identity.Unresolved(identity.Begin("a", kStart), "a", kStart);
  const BootTime later = kStart + ClientIdentity::kUnresolvedFor;
  identity.Answered(identity.Begin("b", later - Seconds(1)));
  EXPECT_EQ(identity.answered_below(), 1U);
  identity.Answered(identity.Begin("c", later));
  EXPECT_EQ(identity.answered_below(), 4U);
}

TEST(Watermark, UnresolvedRequestsAreBoundedAndTheOldestIsGivenUpFirst) {
  ClientIdentity identity(Id128{1});
  for (std::size_t i = 0; i <= ClientIdentity::kUnresolvedMax; ++i) {
    const BootTime now = kStart + Millis(static_cast<std::int64_t>(i));
    const std::string id = std::to_string(i);
    identity.Unresolved(identity.Begin(id, now), id, now);
  }
  EXPECT_FALSE(identity.IsUnresolved("0"));
  EXPECT_TRUE(identity.IsUnresolved("1"));
  EXPECT_EQ(identity.answered_below(), 2U);
}

TEST(LeaseDeadline, CountsFromTheSendingOfTheAnsweredAttempt) {
  const ReplyTiming timing{
      .first_sent = kStart, .sent = kStart + Seconds(4), .received = kStart + Seconds(6)};
  const LeasePromise promise = PromiseOf(timing, Seconds(20), Seconds(30));
  EXPECT_EQ(promise.until, kStart + Seconds(24));
  EXPECT_EQ(LocalDeadline(promise, Seconds(2)), kStart + Seconds(24) - Millis(1500) - Seconds(2));
}

}  // namespace
}  // namespace holdfast::client
