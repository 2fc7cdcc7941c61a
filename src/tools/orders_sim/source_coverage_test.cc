// Tests that a roll forward notices missing events, and reports none if all are there (rule O27 in
// docs/internals/protocols/orders.md).
#include "orders/core/source_coverage.h"

#include <random>

#include <gtest/gtest.h>

#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class Coverage : public Scenario {
 public:
  Coverage() {
    Start();
    Receive(1000);
    env.Advance(Seconds(3));
  }

  Task<StoreResponse> Send(const StoreRequest& request) override {
    co_await env.Pause(Millis(env.Between(1, 20)));
    co_return Apply(request);
  }
  Task<Delivery> Deliver(const OutgoingEvent& outgoing) override {
    events.push_back(*FromJson<Event>(outgoing.text));
    return Scenario::Deliver(outgoing);
  }

  void Start() {
    service.emplace(Settings(), *this, env);
    env.Run(service->operations().StartChain());
    service->Spawn(service->relay().RunForever(*this));
  }
  // Places so many orders at once, and waits for their events.
  void Sell(std::size_t orders) {
    const std::string actor = kByCaller;
    std::deque<KeyedRequest> requests;
    std::vector<Task<SubmitResult>> buyers;
    while (buyers.size() < orders) {
      const std::string key = std::to_string(env.Random());
      checker.OnRequest(requests.emplace_back(KeyedRequest{"shop", key, RopeOrder()}));
      buyers.push_back(service->operations().Submit(requests.back(), actor));
    }
    env.Run(All(buyers));
    env.Advance(Seconds(3));
  }
  // Rolls forward from `source` a store that has only the first event.
  ImportedEvents RollForward(const std::vector<Event>& source) {
    const Seal seal{.role = Role::kMirror};
    MemoryStore tables(env, true, seal);
    OrderService restored({.role = Role::kMirror, .seal = seal}, tables, env);
    EXPECT_TRUE(env.Run(restored.mirror().Apply(events.front())).ok());
    SourceCoverage coverage;
    EXPECT_TRUE(env.Run(coverage.Begin(restored.store())).ok());
    for (const Event& event : source) {
      const ApplyResult result = *env.Run(restored.mirror().Apply(event));
      EXPECT_TRUE(
          env.Run(coverage.Add(restored.store(), event, result, SourceCoverage::Source::kFile))
              .ok());
    }
    return coverage.GetReport();
  }

  std::vector<Event> events;
};

TEST_F(Coverage, EachMissingEventIsNoticedOnceTheLoadHasFallen) {
  for (const std::size_t at_once : {1U, 8U, 3U, 12U}) {
    Sell(at_once);
  }
  const std::size_t sold = events.size();
  for (int i = 0; i < 12; ++i) {
    Sell(1);
  }
  for (std::size_t lost = 1; lost < sold; ++lost) {
    std::vector<Event> source = events;
    source.erase(source.begin() + static_cast<std::ptrdiff_t>(lost));
    EXPECT_EQ(RollForward(source).gaps, 1) << lost;
  }
}

TEST_F(Coverage, TheOrderOfEventsAndCopiesOfThemDoNotMatter) {
  Sell(10);
  Sell(10);
  std::vector<Event> source(events.begin() + 1, events.end());
  source.insert(source.end(), events.begin() + 5, events.end());
  std::shuffle(source.begin(), source.end(), std::mt19937_64(env.Random()));
  const ImportedEvents report = RollForward(source);
  EXPECT_EQ(report.applied, 20);
  EXPECT_EQ(report.ListDoubts(), std::vector<std::string>());
}

TEST_F(Coverage, ARestartDoesNotHideTheEventsBeforeIt) {
  Sell(1);
  Start();
  Sell(1);
  EXPECT_EQ(RollForward({events.back()}).gaps, 1);
  EXPECT_TRUE(RollForward(events).ListDoubts().empty());
}

TEST_F(Coverage, EventsOfAnOlderReleaseMustOverlapWithTheBackup) {
  Sell(1);
  Sell(1);
  for (Event& event : events) {
    event.follows.reset();
  }
  EXPECT_TRUE(RollForward(events).ListDoubts().empty());
  EXPECT_EQ(RollForward(events).unverified, 2);
  EXPECT_TRUE(RollForward({events.back()}).unconnected);
  EXPECT_TRUE(RollForward({events.back(), events.back()}).unconnected);
}

TEST_F(Coverage, AnEmptySourceShowsNothing) {
  Sell(1);
  EXPECT_TRUE(RollForward({}).unconnected);
}

}  // namespace
}  // namespace holdfast::orders
