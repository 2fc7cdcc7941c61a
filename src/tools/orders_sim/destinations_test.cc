// Tests the relay with several destinations, in virtual time (rule O23).
#include "orders/core/destinations.h"

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "orders/core/recovery.h"
#include "orders/core/replay.h"
#include "orders/core/retention.h"
#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

using Ids = std::vector<std::string>;

// A destination that acknowledges each event after `latency`, unless it is given a failure.
struct ScriptedSink final : Sink {
  Task<Delivery> Deliver(const OutgoingEvent& event) override {
    ++attempts;
    const Delivery result = failure.value_or(Delivery());
    co_await env->Pause(latency);
    if (result.code == Delivery::Code::kAcknowledged) {
      received.push_back(event.id);
      slowest = std::max(slowest, env->Now() - event.committed);
    }
    co_return result;
  }

  Environment* env = nullptr;
  std::optional<Delivery> failure;
  Duration latency = Millis(1);
  int attempts = 0;
  Ids received;
  Duration slowest{0};  // The longest time from a commit to its acknowledgement.
};

class SeveralDestinations : public Scenario {
 public:
  SeveralDestinations() {
    store.Watch(nullptr);
    a.env = b.env = &env;
    Receive(100);
  }

  // Restarts the service with the destinations whose letters are in `names`.
  void Start(const std::string& names, Settings settings = {}) {
    std::vector<Destination> destinations;
    for (const char name : names) {
      settings.destinations.emplace_back(1, name);
      destinations.push_back({{name}, {}, name == 'a' ? &a : &b});
    }
    settings.seal = ParseSeal(store.Peek(SealKey()));
    service.emplace(settings, *this, env);
    if (!destinations.empty()) {
      service->Spawn(service->relay().RunForever(destinations));
    }
    env.Advance(Seconds(2));
  }
  std::string Reserve() {
    return Submit(std::to_string(env.Random()), RopeOrder(1, Kind::kReserve)).operation.id;
  }
  void Confirm(const std::string& order) {
    EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
  }
  std::int64_t Drop(const std::string& name) {
    return *env.Run(DropDestination(service->store(), service->audit(), {name, "test", "test"}));
  }
  static Ids EventsOf(const ScriptedSink& sink, const std::string& order) {
    Ids ids = sink.received;
    std::erase_if(ids, [&](const std::string& id) { return !id.starts_with(order); });
    return ids;
  }

  const Delivery failing{Delivery::Code::kFailed, "HTTP 500"};
  ScriptedSink a;
  ScriptedSink b;
};

TEST_F(SeveralDestinations, ADeadOneWithABacklogDelaysNoEventOfAnother) {
  b.failure = {Delivery::Code::kFailed, "timeout", Delivery::Load::kUnresponsive};
  b.latency = Seconds(15);
  for (int i = 0; i < 600; ++i) {
    Receive(1);
  }
  Start("ab");
  EXPECT_EQ(a.received.size(), 601U);
  a.slowest = {};
  for (int i = 0; i < 20; ++i) {
    Receive(1);
    env.Advance(Millis(1300));
  }
  EXPECT_EQ(a.received.size(), 621U);
  EXPECT_LE(a.slowest, Seconds(1) + Millis(10));  // As with one destination, it is one poll.
  EXPECT_EQ(ReadBacklog().destinations.at(1).unsent, 621);
  b.failure.reset();
  b.latency = Millis(1);
  env.Advance(Seconds(120));
  EXPECT_EQ(b.received.size(), 621U);
}

TEST_F(SeveralDestinations, OneDestinationLeavesNoTraceInTheStore) {
  RespondWith<Transaction>(1, {StoreStatus::kRejected});
  Start("a");
  EXPECT_EQ(a.received.size(), 1U);
  EXPECT_TRUE(intercepted.empty());
  EXPECT_TRUE(store.Peek(DestinationsKey()).empty());
}

TEST_F(SeveralDestinations, EventsWaitWhileAllOfThemAreDropped) {
  Start("ab");
  Drop("a");
  Drop("b");
  const std::string order = Reserve();
  env.Advance(Seconds(5));
  EXPECT_EQ(EventsOf(a, order), Ids());
  EXPECT_EQ(ReadBacklog().destinations.at(0).state, DestinationBacklog::State::kUnregistered);
  Start("ab");
  EXPECT_EQ(EventsOf(a, order), Ids{order + "/1"});
  EXPECT_EQ(EventsOf(b, order), Ids{order + "/1"});
}

TEST_F(SeveralDestinations, TheLastOneLeftGetsItsBacklogBeforeLaterEvents) {
  a.failure = b.failure = failing;
  const std::string order = Reserve();
  Start("ab");
  env.Advance(Seconds(100));
  Start("a");
  EXPECT_EQ(Drop("b"), 2);
  env.Advance(Seconds(2));
  a.failure.reset();  // The first event is still backing off when the second one is found.
  Confirm(order);
  env.Advance(Seconds(65));
  EXPECT_EQ(EventsOf(a, order), (Ids{order + "/1", order + "/2"}));
  const std::string direct = Reserve();
  RespondWith<Transaction>(1, {StoreStatus::kRejected});
  env.Advance(Seconds(2));
  EXPECT_EQ(a.received.back(), direct + "/1");
  EXPECT_TRUE(intercepted.empty());
}

TEST_F(SeveralDestinations, AReplayToOneWaitsForAnEarlierEventThatIsNotDistributed) {
  Start("ab");
  Start("");
  const std::string order = Reserve();
  env.Advance(Seconds(1));
  const ListQuery query{.since = env.NowMillis()};
  Confirm(order);
  EXPECT_EQ(env.Run(ReplayEvents(service->store(), query, "b"))->events, 1);
  RespondWith<Transaction>(1000, {StoreStatus::kRejected});
  Start("ab");
  env.Advance(Seconds(5));
  EXPECT_EQ(EventsOf(b, order), Ids());
  interceptor = nullptr;
  env.Advance(Seconds(5));
  EXPECT_EQ(EventsOf(b, order).at(0), order + "/1");
  EXPECT_EQ(ReadBacklog().unsent, 0);
}

TEST_F(SeveralDestinations, AnAcknowledgementDoesNotCancelALaterReplay) {
  a.latency = Seconds(5);
  for (const char* names : {"a", "ab"}) {
    a.received.clear();
    const std::string order = Reserve();
    Start(names);
    ASSERT_TRUE(env.Run(ReplayEvents(service->store(), {})).ok());
    env.Advance(Seconds(30));
    EXPECT_EQ(EventsOf(a, order).size(), 2U) << names;
  }
}

TEST_F(SeveralDestinations, RetentionTakesNothingFromOneThatIsBehind) {
  b.failure = failing;
  const std::string order = Reserve();
  Record event = store.Peek(EventKey(order, 1));
  event.Set("traceparent", values::String("trace"));
  store.Poke(EventKey(order, 1), event);
  Start("ab", {.retain_events = Seconds(1)});
  ASSERT_TRUE(env.Run(ApplyRetention(service->store(), service->settings())).ok());
  ASSERT_TRUE(store.Peek(EventKey(order, 1)).empty());
  EXPECT_TRUE(env.Run(service->checker().Check())->balanced);
  EXPECT_EQ(GetText(store.Peek({Table::kEvents, "b:" + order + "/1"}), "traceparent"), "trace");
  Confirm(order);
  b.failure.reset();
  env.Advance(Seconds(65));
  EXPECT_EQ(EventsOf(b, order), (Ids{order + "/1", order + "/2"}));
}

TEST_F(SeveralDestinations, ALostEntryIsReviewedAndAnUndoneOneIsForgotten) {
  b.failure = failing;
  const std::string lost = Reserve();
  const std::string undone = Reserve();
  Start("ab");
  for (const Key& key : {LedgerKey(lost), LedgerKey(undone), EventKey(undone, 1)}) {
    store.Poke(key, {});
  }
  b.failure.reset();
  env.Advance(Seconds(65));
  EXPECT_EQ(GetText(store.Peek({Table::kEvents, "b:" + lost + "/1"}), kLane), "b:aside");
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_EQ(ReadBacklog().refused, 1);
}

TEST_F(SeveralDestinations, ARecoveryRepeatsADistributionOfWhichOnlyTheMarkWasRestored) {
  Start("ab");
  env.Advance(Seconds(100));
  b.failure = failing;
  const std::string order = Reserve();
  env.Advance(Seconds(2));
  Start("");
  store.Poke({Table::kEvents, "b:" + order + "/1"}, {});
  const RecoveryOptions options{.seal = service->store().seal(), .lost_history = true};
  ASSERT_TRUE(env.Run(Recover(service->store(), service->checker(), options))->balanced);
  b.failure.reset();
  b.received.clear();
  Start("ab");
  EXPECT_EQ(b.received, Ids{order + "/1"});
}

TEST_F(SeveralDestinations, OneThatIsGoneGetsOneWindowOfRequestsUntilItIsResumed) {
  b.failure = failing;
  b.failure->gone = true;
  for (int i = 0; i < 50; ++i) {
    Receive(1);
  }
  Start("ab");
  Start("ab");
  env.Advance(Seconds(600));
  EXPECT_EQ(b.attempts, 4);
  EXPECT_EQ(a.received.size(), 51U);
  b.failure.reset();
  ASSERT_TRUE(env.Run(ResumeDestination(service->store(), service->audit(), {"b", "t", "t"})).ok());
  env.Advance(Seconds(3));
  EXPECT_EQ(b.received.size(), 51U);
}

TEST_F(SeveralDestinations, ADelayedRegistrationDoesNotUndoADrop) {
  Intercept<Write>(100, [](const StoreRequest&) { return std::nullopt; });
  Start("ab");
  interceptor = nullptr;
  Drop("b");
  for (const StoreRequest& request : intercepted) {
    Apply(request);
  }
  env.Advance(Seconds(5));
  EXPECT_EQ(ReadBacklog().destinations.at(1).state, DestinationBacklog::State::kUnregistered);
}

}  // namespace
}  // namespace holdfast::orders
