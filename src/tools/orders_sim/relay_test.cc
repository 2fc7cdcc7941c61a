// Tests how the relay paces its deliveries to slow, busy and failing sinks, in virtual time.
#include <gtest/gtest.h>

#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class Relay : public Scenario {
 public:
  Task<Delivery> Deliver(const OutgoingEvent& event) override {
    requests.push_back({event, env.MonotonicNow()});
    peak = std::max(peak, ++in_flight);
    Delivery delivery = co_await respond(event);
    --in_flight;
    co_return delivery;
  }

  // Stores `count` events of different orders, and returns the key of the last.
  Key StoreEvents(int count) {
    store.Watch(nullptr);
    std::string id;
    for (int i = 0; i < count; ++i) {
      const std::string item = std::to_string(env.Random());
      id = Submit(item, {.kind = Kind::kReceive, .item = item, .quantity = 1}).operation.id;
    }
    return EventKey(id, 1);
  }
  void RunRelay(Duration time) {
    service->Spawn(service->relay().RunForever({{"webhook", limits, this}}));
    env.Advance(time);
  }
  // Returns `result` after `delay`, or times out like a webhook.
  Task<Delivery> After(Duration delay, Delivery result = {}) {
    const Duration timeout = limits.timeout;
    co_await env.Pause(std::min(delay, timeout));
    co_return delay < timeout ? result : Failure(0, Delivery::Load::kUnresponsive);
  }
  // Acts as a receiver that works off its requests in turn, even those whose sender has given up.
  Task<Delivery> Enqueue(Duration each) {
    free_at = std::max(free_at, env.MonotonicNow()) + each;
    return After(free_at - env.MonotonicNow());
  }
  static Delivery Failure(int status, Delivery::Load load = Delivery::Load::kNormal,
                          Duration retry_after = {}) {
    return {Delivery::Code::kFailed, "HTTP " + std::to_string(status), load, retry_after, status};
  }

  struct Arrival {
    OutgoingEvent event;
    BootTime at;
  };
  std::function<Task<Delivery>(const OutgoingEvent&)> respond;
  DeliveryLimits limits;
  std::vector<Arrival> requests;
  int in_flight = 0;
  int peak = 0;
  BootTime free_at{};
};

TEST_F(Relay, ASlowReceiverIsKeptBusyAndGetsNoDuplicates) {
  StoreEvents(200);
  respond = [&](const auto&) { return Enqueue(Millis(200)); };
  RunRelay(Seconds(41));
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_EQ(requests.size(), 200U);
}

TEST_F(Relay, AReceiverThatSuddenlySlowsDownGetsOneWindowOfDuplicates) {
  StoreEvents(400);
  respond = [&](const auto&) {
    return requests.size() < 100 ? After(Millis(10)) : Enqueue(Millis(200));
  };
  RunRelay(Seconds(100));
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_LE(std::ssize(requests), 400 + peak);
}

TEST_F(Relay, ADistantReceiverGetsTheConfiguredConcurrency) {
  limits.concurrency = 20;
  StoreEvents(100);
  respond = [&](const auto&) { return After(Seconds(4)); };
  RunRelay(Seconds(32));
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_EQ(peak, 20);
}

TEST_F(Relay, RetriesBackOffAndTheRecordShowsWhy) {
  const Key key = StoreEvents(1);
  respond = [&](const auto&) { return After(Millis(1), Failure(500)); };
  RunRelay(Seconds(300));
  ASSERT_GE(requests.size(), 10U);
  for (std::size_t i = 1; i < requests.size(); ++i) {
    const Duration bound = Seconds(std::min(1 << (i - 1), 60));
    EXPECT_GE(requests[i].at - requests[i - 1].at, bound / 2);
    EXPECT_LE(requests[i].at - requests[i - 1].at, bound + Seconds(2));
  }
  EXPECT_EQ(GetText(store.Peek(key), kLastError), "HTTP 500");
  EXPECT_EQ(GetNumber(store.Peek(key), kFailedAttempts), std::ssize(requests));
  respond = [&](const auto&) { return After(Millis(1)); };
  env.Advance(Seconds(62));
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_EQ(store.Peek(key).Find(kLastError), nullptr);
}

TEST_F(Relay, ALateFailureLeavesASentEventAlone) {
  const Key key = StoreEvents(1);
  respond = [&](const auto&) { return After(Seconds(5), Failure(500)); };
  RunRelay(Seconds(2));
  Apply(Write{.key = key, .remove = {kLane, kDue}});
  env.Advance(Seconds(10));
  EXPECT_EQ(requests.size(), 1U);
  EXPECT_EQ(store.Peek(key).Find(kLastError), nullptr);
}

TEST_F(Relay, RetryAfterOfABusyReceiverDelaysAllEvents) {
  StoreEvents(50);
  respond = [&](const auto&) {
    return After(Millis(1), Failure(429, Delivery::Load::kBusy, Seconds(120)));
  };
  RunRelay(Seconds(120));
  EXPECT_EQ(requests.size(), 4U);
  respond = [&](const auto&) { return After(Millis(1)); };
  env.Advance(Seconds(4));
  EXPECT_EQ(ReadBacklog().unsent, 0);
}

TEST_F(Relay, RetryAfterOfAnotherFailureDelaysOnlyItsEvent) {
  const Key key = StoreEvents(50);
  respond = [&](const OutgoingEvent& event) {
    return After(Millis(1), event.id == key.id ? Failure(409, {}, Seconds(120)) : Delivery());
  };
  RunRelay(Seconds(120));
  EXPECT_EQ(requests.size(), 50U);
  EXPECT_EQ(ReadBacklog().unsent, 1);
}

TEST_F(Relay, AReceiverThatIsDownIsOnlyProbed) {
  StoreEvents(300);
  respond = [&](const auto&) { return After({}, Failure(0, Delivery::Load::kUnresponsive)); };
  RunRelay(Seconds(600));
  EXPECT_LE(requests.size(), 30U);
  respond = [&](const auto&) { return After(Millis(10)); };
  env.Advance(Seconds(65));
  EXPECT_EQ(ReadBacklog().unsent, 0);
}

TEST_F(Relay, AnEventThatKeepsTimingOutDoesNotDelayOthers) {
  const Key key = StoreEvents(1);
  respond = [&](const OutgoingEvent& event) {
    return After(event.id == key.id ? Seconds(60) : Millis(1));
  };
  RunRelay(Seconds(25));
  for (int i = 0; i < 20; ++i) {
    StoreEvents(1);
    env.Advance(Millis(1500));
    ASSERT_EQ(service->metrics().events["acknowledged"], i + 1);
    env.Advance(Seconds(i));
  }
}

TEST_F(Relay, TheStoredTraceparentReachesTheSink) {
  const Key key = StoreEvents(1);
  Record record = store.Peek(key);
  record.Set("traceparent", values::String("trace"));
  store.Poke(key, record);
  respond = [&](const auto&) { return After(Millis(1)); };
  RunRelay(Seconds(2));
  EXPECT_EQ(requests.at(0).event.traceparent, "trace");
}

}  // namespace
}  // namespace holdfast::orders
