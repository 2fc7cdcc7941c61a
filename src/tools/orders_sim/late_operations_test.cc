// Tests what becomes of each kind of operation that is answered with 202 and finishes after others
// (rules O24 to O26 in docs/internals/protocols/orders.md).
#include "orders/core/late_operations.h"

#include <gtest/gtest.h>

#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class LateOperations : public Scenario {
 public:
  // Submits a request while the store throttles transactions, and returns its ID.
  std::string Accept(const Request& request) {
    RespondWith<Transaction>(1000, {StoreStatus::kThrottled});
    const SubmitResult result = Submit(std::to_string(env.Random()), request);
    EXPECT_EQ(result.code, Code::kAccepted);
    interceptor = nullptr;
    return result.operation.id;
  }
  // Lets the reconciler run, and returns the reason of the operation's failure, or "" for a commit.
  std::string Finish(const std::string& id) {
    env.Advance(Seconds(10));
    Reconcile();
    EXPECT_TRUE(Stored(id).has_ended());
    const Result<Failure> failure = FromJson<Failure>(Stored(id).failure);
    return failure.ok() ? failure->reason : "";
  }
  std::string Buy(std::int64_t units) {
    return Submit(std::to_string(env.Random()), RopeOrder(units)).operation.id;
  }
  // Reserves two of five ropes, and lets time pass until the hold has 8 seconds left.
  std::string ReserveUntilSoon() {
    Receive(5);
    std::string order = Submit("cart", RopeOrder(2, Kind::kReserve)).operation.id;
    env.Advance(Seconds(892));
    return order;
  }
  // Returns what a reconciler does whose clock is past the hold, and which resumes nothing.
  std::vector<Decision> ExpireElsewhere(Store& through) {
    SkewedEnvironment ahead(env);
    ahead.Jump(Seconds(9));
    OrderService other({.reconcile_after = Seconds(1000)}, through, ahead);
    return env.Run(other.reconciler().RunOnce(100, false))->decisions;
  }
  std::int64_t SumAvailable() {
    RetryContext retry(service->store());
    return env.Run(service->stock().ReadStock(retry, Cause::kLookup, "rope"))->Sum().available;
  }
  static Request Stock(Kind kind, std::int64_t units) {
    return {.kind = kind, .item = "rope", .quantity = units};
  }
  static Request Change(const std::string& order, std::int64_t units) {
    return {.kind = Kind::kChange, .lines = {{"rope", units, 100}}, .order = order};
  }
};

TEST_F(LateOperations, ACountSubtractsTheSalesSinceItArrived) {
  Receive(12, 4);
  Buy(2);
  const std::string count = Accept(Stock(Kind::kCount, 9));
  Buy(6);
  EXPECT_EQ(Try(RopeOrder(1, Kind::kReserve)), "");
  EXPECT_EQ(Finish(count), "");
  EXPECT_EQ(SumAvailable(), 2);
}

TEST_F(LateOperations, ACountPutsNothingOnSaleIfMoreWasSoldThanCounted) {
  Receive(10);
  const std::string count = Accept(Stock(Kind::kCount, 4));
  Buy(7);
  EXPECT_EQ(Finish(count), "");
  EXPECT_EQ(Rope().available, 0);
}

TEST_F(LateOperations, ACountAddsTheCancellationsSinceItArrived) {
  Receive(10);
  const std::string order = Buy(3);
  const std::string count = Accept(Stock(Kind::kCount, 6));
  EXPECT_EQ(Try({.kind = Kind::kCancel, .order = order}), "");
  EXPECT_EQ(Finish(count), "");
  EXPECT_EQ(Rope().available, 9);
}

TEST_F(LateOperations, ACountFailsAfterAnyCorrectionOfTheStock) {
  Receive(10, 2);
  const Request comes_back{.kind = Kind::kReturn, .order = Buy(1)};
  for (const Request& correction :
       {Stock(Kind::kReceive, 5), Stock(Kind::kAdjust, -1), Stock(Kind::kCount, 14), comes_back}) {
    const std::string count = Accept(Stock(Kind::kCount, 3));
    EXPECT_EQ(Try(correction), "");
    const std::int64_t corrected = SumAvailable();
    EXPECT_EQ(Finish(count), "OVERTAKEN") << NameOf(correction.kind);
    EXPECT_EQ(SumAvailable(), corrected);
  }
}

TEST_F(LateOperations, UnitsThatACountMayIncludeAreNotBookedAgain) {
  Receive(10, 2);
  const Request comes_back{.kind = Kind::kReturn, .order = Buy(1)};
  for (const Request& late : {Stock(Kind::kReceive, 5), Stock(Kind::kAdjust, -1), comes_back}) {
    const std::string id = Accept(late);
    EXPECT_EQ(Try(Stock(Kind::kCount, 14)), "");
    EXPECT_EQ(Finish(id), "OVERTAKEN") << NameOf(late.kind);
    EXPECT_EQ(SumAvailable(), 14);
  }
}

TEST_F(LateOperations, ReceiptsAndRefundsCommuteWithSalesAndWithEachOther) {
  Receive(10);
  const std::string sold = Buy(2);
  const std::vector<std::string> late = {
      Accept(Stock(Kind::kReceive, 5)), Accept(Stock(Kind::kAdjust, -1)),
      Accept({.kind = Kind::kReturn, .order = sold, .parts = {{"rope", 1}}})};
  Buy(3);
  Receive(1);
  for (const std::string& id : late) {
    EXPECT_EQ(Finish(id), "");
  }
  EXPECT_EQ(Rope().available, 11);
}

TEST_F(LateOperations, ACancellationAndAWriteOffIgnoreACount) {
  Receive(10);
  const std::string cancel = Accept({.kind = Kind::kCancel, .order = Buy(2)});
  Request damaged{.kind = Kind::kReturn, .order = Buy(1)};
  damaged.write_off = true;
  const std::string write_off = Accept(damaged);
  EXPECT_EQ(Try(Stock(Kind::kCount, 7)), "");
  EXPECT_EQ(Finish(cancel), "");
  EXPECT_EQ(Finish(write_off), "");
  EXPECT_EQ(Rope().available, 9);
}

TEST_F(LateOperations, ARemovalDoesNotWriteOffALaterDelivery) {
  Receive(1);
  const std::string removal = Accept({.kind = Kind::kRemove, .item = "rope"});
  Receive(20);
  EXPECT_EQ(Finish(removal), "OVERTAKEN");
  EXPECT_EQ(Rope().available, 21);
}

TEST_F(LateOperations, ACountThatAnOlderReleaseLeftPendingFails) {
  Receive(10);
  const std::string count = Accept(Stock(Kind::kCount, 10));
  Record older = store.Peek(OperationKey(count));
  older.Erase(kArrival);
  store.Poke(OperationKey(count), older);
  EXPECT_EQ(Finish(count), "OVERTAKEN");
}

TEST_F(LateOperations, ACountSeesAReceiptOfAnOlderRelease) {
  Receive(10);
  const std::string count = Accept(Stock(Kind::kCount, 10));
  const Record before = store.Peek(ShardKey("rope", 0));
  Receive(50);
  Record after = store.Peek(ShardKey("rope", 0));
  after.Set(kCorrections, *before.Find(kCorrections));
  store.Poke(ShardKey("rope", 0), after);
  EXPECT_EQ(Finish(count), "OVERTAKEN");
}

TEST_F(LateOperations, ACountFailsIfUnitsCouldBeSoldBeforeItReadsTheStock) {
  Receive(10);
  OrderService other({}, store, env);
  const BootTime end = env.MonotonicNow() + Seconds(2);
  interceptor = [&](const StoreRequest&) -> std::optional<StoreResponse> {
    if (env.MonotonicNow() < end) {
      return StoreResponse{StoreStatus::kThrottled};
    }
    Submit("all", RopeOrder(10), &other);
    return std::nullopt;
  };
  EXPECT_EQ(Try(Stock(Kind::kCount, 10)), "OVERTAKEN");
  EXPECT_EQ(Rope().available, 0);
}

TEST_F(LateOperations, AStoredConfirmationWinsOverTheExpiry) {
  const std::string order = ReserveUntilSoon();
  const std::string confirm = Accept({.kind = Kind::kConfirm, .order = order});
  EXPECT_EQ(ExpireElsewhere(store).at(0).state, State::kFailed);
  EXPECT_EQ(Stored(confirm).state, State::kCommitted);
  EXPECT_EQ(Rope(), (Counts{.received = 5, .available = 3, .sold = 2}));
}

TEST_F(LateOperations, AStoredExtensionWinsOverTheExpiry) {
  const std::string order = ReserveUntilSoon();
  Accept({.kind = Kind::kExtend, .hold_seconds = 600, .order = order});
  ExpireElsewhere(store);
  EXPECT_EQ(StoredOrder(order).state, OrderState::kHeld);
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
}

TEST_F(LateOperations, AConfirmationThatIsStoredWhileTheExpiryIsPlannedWins) {
  const std::string order = ReserveUntilSoon();
  // The claim is written, and the put is delayed until the expiry is about to commit.
  interceptor = [&](const StoreRequest& request) -> std::optional<StoreResponse> {
    const auto* write = std::get_if<Write>(&request);
    if (write == nullptr || write->key.table != Table::kOperations) {
      return std::nullopt;
    }
    intercepted.push_back(request);
    return StoreResponse{StoreStatus::kUnknown};
  };
  const Request confirm{.kind = Kind::kConfirm, .order = order};
  EXPECT_EQ(Submit("paid", confirm).code, Code::kUnknown);
  const StoreRequest put = intercepted.front();
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    Apply(put);
    return std::nullopt;
  });
  ExpireElsewhere(*this);
  EXPECT_EQ(StoredOrder(order).state, OrderState::kSold);
}

TEST_F(LateOperations, AClaimWithoutARequestDoesNotDelayTheExpiry) {
  const std::string order = ReserveUntilSoon();
  Apply(ClaimWrite(order, HashOfKey("shop", "its instance has crashed")));
  EXPECT_EQ(ExpireElsewhere(store).at(0).state, State::kCommitted);
  EXPECT_EQ(Rope().available, 5);
}

TEST_F(LateOperations, AConfirmationSellsTheCartAsItWasLastChanged) {
  Receive(10);
  const std::string order = Submit("cart", RopeOrder(1, Kind::kReserve)).operation.id;
  const std::string first = Accept(Change(order, 2));
  const std::string second = Accept(Change(order, 3));
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
  EXPECT_EQ(Stored(first).state, State::kCommitted);
  EXPECT_EQ(Stored(second).state, State::kCommitted);
  EXPECT_EQ(Rope().sold, 3);
}

TEST_F(LateOperations, ARetryFollowsARequestThatWasAcceptedAfterItsFirstAttempt) {
  Receive(10);
  const std::string order = Submit("cart", RopeOrder(1, Kind::kReserve)).operation.id;
  Apply(ClaimWrite(order, HashOfKey("shop", "paid")));
  Accept(Change(order, 2));
  Submit("paid", {.kind = Kind::kConfirm, .order = order});
  EXPECT_EQ(Rope().sold, 2);
}

TEST_F(LateOperations, AReleaseWaitsForNothing) {
  const std::string order = ReserveUntilSoon();
  const std::string confirm = Accept({.kind = Kind::kConfirm, .order = order});
  EXPECT_EQ(Try({.kind = Kind::kRelease, .order = order}), "");
  EXPECT_EQ(Finish(confirm), "WRONG_STATE");
}

TEST_F(LateOperations, ATimelyConfirmationNeedsOneWrite) {
  Receive(5);
  const std::string order = Submit("cart", RopeOrder(2, Kind::kReserve)).operation.id;
  int writes = 0;
  interceptor = [&](const StoreRequest& request) {
    writes += std::holds_alternative<Key>(request) ? 0 : 1;
    return std::nullopt;
  };
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
  EXPECT_EQ(writes, 1);
}

}  // namespace
}  // namespace holdfast::orders
