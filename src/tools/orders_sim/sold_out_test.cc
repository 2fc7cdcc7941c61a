// Tests what the refusal of a sold-out item costs, and that it is never outdated (rule O9 in
// docs/internals/protocols/orders.md).
#include <gtest/gtest.h>

#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class SoldOut : public Scenario {
 public:
  SoldOut() {
    Receive(64, 64);
    sale = Submit("all", RopeOrder(64)).operation.id;
    EXPECT_EQ(Try(RopeOrder()), "OUT_OF_STOCK");
  }

  // Holds the response to each batch for a second after the store has read it.
  Task<StoreResponse> Send(const StoreRequest& request) override {
    ++requests;
    std::optional<StoreResponse> scripted = interceptor ? interceptor(request) : std::nullopt;
    if (scripted.has_value()) {
      co_return std::move(*scripted);
    }
    StoreResponse response = Apply(request);
    if (std::holds_alternative<BatchRead>(request)) {
      ++batches;
      co_await env.Pause(Seconds(1));
    }
    co_return response;
  }
  Task<SubmitResult> StartOrder(const std::string& key) {
    checker.OnRequest(started.emplace_back(KeyedRequest{"shop", key, RopeOrder()}));
    return service->operations().Submit(started.back(), actor);
  }

  const std::string actor = kByCaller;
  std::string sale;
  int requests = 0;
  int batches = 0;
  std::deque<KeyedRequest> started;
  OrderService other{{}, store, env};
};

TEST_F(SoldOut, ARefusalNeedsThreeRequests) {
  requests = 0;
  EXPECT_EQ(Try(RopeOrder()), "OUT_OF_STOCK");
  EXPECT_EQ(requests, 3);
}

TEST_F(SoldOut, ConcurrentRefusalsShareTheirReads) {
  batches = 0;
  std::vector<Task<SubmitResult>> buyers;
  for (int i = 0; i < 100; ++i) {
    buyers.push_back(StartOrder(std::to_string(i)));
  }
  for (const SubmitResult& result : env.Run(All(buyers))) {
    EXPECT_EQ(result.operation.state, State::kFailed);
  }
  EXPECT_EQ(batches, 2);
}

TEST_F(SoldOut, UnitsThatAnotherInstanceHasBookedAreSoldAtOnce) {
  for (const Request& restock :
       {Request{.kind = Kind::kReceive, .item = "rope", .quantity = 1},
        Request{.kind = Kind::kCount, .item = "rope", .quantity = 1},
        Request{.kind = Kind::kCancel, .order = sale, .parts = {{"rope", 1}}}}) {
    EXPECT_EQ(Submit(NameOf(restock.kind), restock, &other).operation.state, State::kCommitted);
    EXPECT_EQ(Try(RopeOrder()), "");
    EXPECT_EQ(Try(RopeOrder()), "OUT_OF_STOCK");
  }
}

TEST_F(SoldOut, ABuyerDoesNotShareAReadFromBeforeADelivery) {
  Task<SubmitResult> early = StartOrder("early");
  Submit("delivery", {.kind = Kind::kReceive, .item = "rope", .quantity = 1}, &other);
  EXPECT_FALSE(early.done());
  EXPECT_EQ(Try(RopeOrder()), "");
  EXPECT_EQ(env.Run(std::move(early)).operation.state, State::kFailed);
}

TEST_F(SoldOut, OnlyTheThrottledPartOfABatchIsReadAgain) {
  Submit("delivery", {.kind = Kind::kReceive, .item = "rope", .quantity = 64}, &other);
  Intercept<BatchRead>(100, [&](const StoreRequest& request) {
    BatchRead batch = std::get<BatchRead>(request);
    const std::vector<std::string> rest(batch.ids.begin() + 16, batch.ids.end());
    batch.ids.resize(16);
    StoreResponse response = Apply(batch);
    response.unread = rest;
    return response;
  });
  EXPECT_EQ(Try(RopeOrder(64)), "");
  EXPECT_EQ(intercepted.size(), 4U);
}

TEST_F(SoldOut, TheTimeoutOfOneBuyerDoesNotEndTheReadsOfAnother) {
  RespondWith<BatchRead>(1000, {StoreStatus::kThrottled});
  Task<SubmitResult> first = StartOrder("first");
  env.Advance(Seconds(1));
  Task<SubmitResult> second = StartOrder("second");
  env.Advance(Seconds(5));
  Task<SubmitResult> third = StartOrder("third");
  EXPECT_EQ(env.Run(std::move(first)).code, Code::kAccepted);
  EXPECT_EQ(env.Run(std::move(second)).code, Code::kAccepted);
  interceptor = nullptr;
  EXPECT_EQ(env.Run(std::move(third)).code, Code::kEnded);
}

TEST_F(SoldOut, ABuyerWhoLeavesDoesNotStopTheOthers) {
  std::optional<Task<SubmitResult>> leaving = StartOrder("leaves");
  Task<SubmitResult> staying = StartOrder("stays");
  leaving.reset();
  EXPECT_EQ(env.Run(std::move(staying)).operation.state, State::kFailed);
}

}  // namespace
}  // namespace holdfast::orders
