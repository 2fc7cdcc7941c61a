// Tests the operations on carts and counts one situation at a time, and their cost on DynamoDB.
#include <gtest/gtest.h>

#include "tools/orders_sim/money_checker.h"
#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class Carts : public Scenario {
 public:
  // Returns the id of an order of three ropes at 100, with shipping of 50 and a discount of 30.
  std::string PlaceCart(Kind kind) {
    Receive(10);
    Request request = RopeOrder(3, kind);
    request.charges = {{ChargeType::kShipping, "", 50}, {ChargeType::kDiscount, "", -30}};
    return Submit("cart", request).operation.id;
  }
  static Request Ropes(Kind kind, const std::string& order, std::int64_t units) {
    return {.kind = kind, .order = order, .parts = {{"rope", units}}};
  }
  double SumWriteUnits(bool lists) {
    double sum = 0;
    for (const auto& [labels, units] : service->metrics().capacity) {
      const auto& [cause, table, index, writes] = labels;
      const bool of_lists = table == Table::kMovements || index == Index::kByTime;
      sum += writes && of_lists == lists ? units : 0;
    }
    return sum;
  }
};

TEST_F(Carts, RefundsNeverExceedTheOrder) {
  const std::string order = PlaceCart(Kind::kBuy);
  EXPECT_EQ(StoredOrder(order).total, 320);
  EXPECT_EQ(Try(Ropes(Kind::kCancel, order, 1)), "");
  Request damaged = Ropes(Kind::kReturn, order, 1);
  damaged.write_off = true;
  EXPECT_EQ(Try(damaged), "");
  EXPECT_EQ(Try(Ropes(Kind::kReturn, order, 2)), "EXCEEDS_ORDER");
  EXPECT_EQ(StoredOrder(order).refunded, 200);
  EXPECT_EQ(Try({.kind = Kind::kCancel, .order = order}), "");
  EXPECT_EQ(StoredOrder(order).refunded, 320);
  EXPECT_EQ(Try(Ropes(Kind::kReturn, order, 1)), "WRONG_STATE");
  EXPECT_EQ(Rope(), (Counts{.received = 9, .available = 9, .sold = 3, .returned = 3}));
}

TEST_F(Carts, ADiscountLimitsTheRefundOfLines) {
  Receive(1);
  Request request = RopeOrder();
  request.charges = {{ChargeType::kDiscount, "", -30}};
  const std::string order = Submit("a", request).operation.id;
  Request refund = Ropes(Kind::kCancel, order, 1);
  EXPECT_EQ(Try(refund), "EXCEEDS_ORDER");
  refund.charges = request.charges;
  EXPECT_EQ(Try(refund), "");
  EXPECT_EQ(StoredOrder(order).state, OrderState::kClosed);
}

TEST_F(Carts, TwoRefundsOfTheLastUnitRace) {
  const std::string order = PlaceCart(Kind::kBuy);
  OrderService other({}, store, env);
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    EXPECT_EQ(Submit("first", Ropes(Kind::kCancel, order, 2), &other).operation.state,
              State::kCommitted);
    return std::nullopt;
  });
  EXPECT_EQ(Try(Ropes(Kind::kReturn, order, 2)), "EXCEEDS_ORDER");
}

TEST_F(Carts, AReturnSeesAnAmountThatIsRefundedWhileItIsPlanned) {
  Receive(3);
  Request request = RopeOrder(3);
  request.charges = {{ChargeType::kDiscount, "", -100}};
  request.share_discount = true;
  const std::string order = Submit("cart", request).operation.id;
  EXPECT_EQ(Try(Ropes(Kind::kReturn, order, 1)), "");
  EXPECT_EQ(StoredOrder(order).refunded, 67);
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    EXPECT_EQ(Try({.kind = Kind::kRefund, .order = order, .amount = 100}), "");
    return std::nullopt;
  });
  const SubmitResult last = Submit("rest", Ropes(Kind::kReturn, order, 2));
  EXPECT_EQ(GetPosting(*FromJson<LedgerEntry>(last.operation.entry), "receivable"), -33);
  EXPECT_EQ(StoredOrder(order).refunded, 200);
}

TEST_F(Carts, APartialConfirmReleasesTheRest) {
  const std::string order = PlaceCart(Kind::kReserve);
  EXPECT_EQ(Try(Ropes(Kind::kConfirm, order, 4)), "EXCEEDS_ORDER");
  EXPECT_EQ(Try(Ropes(Kind::kConfirm, order, 1)), "");
  EXPECT_EQ(StoredOrder(order).total, 120);
  EXPECT_EQ(Rope(), (Counts{.received = 10, .available = 9, .sold = 1}));
}

TEST_F(Carts, AChangeThatLacksUnitsKeepsTheReservation) {
  const std::string order = PlaceCart(Kind::kReserve);
  Request change{.kind = Kind::kChange, .lines = {{"rope", 11, 100}}, .order = order};
  EXPECT_EQ(Try(change), "OUT_OF_STOCK");
  EXPECT_EQ(Rope().reserved, 3);
  change.lines[0].quantity = 10;
  EXPECT_EQ(Try(change), "");
  EXPECT_EQ(Rope().reserved, 10);
}

TEST_F(Carts, AnExtensionBeatsAnExpiryThatWasDecidedBeforeIt) {
  const std::string order = PlaceCart(Kind::kReserve);
  SkewedEnvironment ahead(env);
  ahead.Jump(Seconds(901));
  OrderService other({}, *this, ahead);
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    EXPECT_EQ(Try({.kind = Kind::kExtend, .hold_seconds = 2000, .order = order}), "");
    return std::nullopt;
  });
  EXPECT_EQ(env.Run(other.reconciler().RunOnce(100, false))->decisions.at(0).state, State::kFailed);
  EXPECT_EQ(StoredOrder(order).state, OrderState::kHeld);
  env.Advance(Seconds(2001));
  EXPECT_EQ(Reconcile().at(0).state, State::kCommitted);
}

TEST_F(Carts, AnOrderThatWasChangedTooOftenCanStillEnd) {
  const std::string order = PlaceCart(Kind::kReserve);
  const Request extend{.kind = Kind::kExtend, .hold_seconds = 5, .order = order};
  while (StoredOrder(order).seq < kPartialSeqMax) {
    ASSERT_EQ(Try(extend), "");
  }
  EXPECT_EQ(Try(extend), "TOO_MANY_CHANGES");
  EXPECT_EQ(Try({.kind = Kind::kConfirm, .order = order}), "");
  EXPECT_EQ(Try({.kind = Kind::kCancel, .order = order}), "");
  EXPECT_EQ(StoredOrder(order).seq, kSeqMax);
}

TEST_F(Carts, ACountIncludesReservedUnitsAndSeesAConcurrentReceipt) {
  PlaceCart(Kind::kReserve);
  EXPECT_EQ(Try({.kind = Kind::kCount, .item = "rope", .quantity = 2}), "BELOW_RESERVED");
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    Receive(5);
    return std::nullopt;
  });
  EXPECT_EQ(Try({.kind = Kind::kCount, .item = "rope", .quantity = 8}), "");
  EXPECT_EQ(Rope(), (Counts{.received = 8, .available = 5, .reserved = 3}));
}

TEST_F(Carts, AReturnThatIsWrittenOffDoesNotHideAReceiptFromACount) {
  Request damaged = Ropes(Kind::kReturn, PlaceCart(Kind::kBuy), 1);
  damaged.write_off = true;
  Intercept<Transaction>(1, [&](const StoreRequest&) {
    Receive(1);
    EXPECT_EQ(Try(damaged), "");
    return std::nullopt;
  });
  EXPECT_EQ(Try({.kind = Kind::kCount, .item = "rope", .quantity = 8}), "");
  EXPECT_EQ(Rope().available, 8);
}

TEST_F(Carts, ASingleCommitThatIsDelayedCannotRepeatTheOperation) {
  service.emplace(Settings{.single_commit = true}, *this, env);
  Receive(5);
  EXPECT_EQ((service->metrics().responses[{Cause::kBegin, StoreOutcome::kDone}]), 0);
  RespondWith<Transaction>(
      1, {StoreStatus::kRefused, {CancelReason::kNone, CancelReason::kCondition}});
  EXPECT_EQ(Submit("a", RopeOrder()).operation.state, State::kCommitted);
  EXPECT_EQ(ClassifyResponse(Apply(intercepted.front())), StoreOutcome::kGuardFailed);
  EXPECT_EQ(Rope().sold, 1);
}

// Each of its items needs a gathering first. They used to run one by one, and without a deadline.
TEST_F(Carts, TheLargestOrderIsAnsweredInTimeByASlowStore) {
  struct SlowStore : Store {
    explicit SlowStore(Carts& carts) : test(carts) {}
    Task<StoreResponse> Send(const StoreRequest& request) override {
      co_await test.env.Pause(delay);
      co_return test.Apply(request);
    }
    Carts& test;
    Duration delay = Millis(100);
  } slow(*this);
  Request request{.customer = "c", .currency = "EUR"};
  for (int i = 0; i < 64; ++i) {
    Receive(4, 4, std::to_string(i));
    request.lines.push_back({std::to_string(i), 4, 1});
  }
  OrderService other({}, slow, env);
  const BootTime begin = env.MonotonicNow();
  slow.delay = Millis(400);
  EXPECT_EQ(Submit("a", request, &other).code, Code::kAccepted);
  EXPECT_LE(env.MonotonicNow() - begin, Seconds(11));
  env.Advance(Seconds(10));
  slow.delay = Millis(50);
  EXPECT_EQ(Submit("a", request, &other).operation.state, State::kCommitted);
}

TEST_F(Carts, AnOrderOfThreeLinesCostsAtMost22WriteUnits) {
  const Seal seal{.compress = true};
  service.emplace(Settings{.seal = seal}, *this, env);
  Request request{.customer = "customer-1234567", .currency = "EUR"};
  for (const char* item : {"SKU-1000-BLUE-XL", "SKU-2000-RED-M", "SKU-3000-BLACK-S"}) {
    Receive(10, 1, item);
    request.lines.push_back({item, 2, 1999});
  }
  service->Spawn(service->relay().RunForever(*this));
  env.Advance(Seconds(2));
  service->metrics().capacity.clear();
  Submit("0b9f6c1e-5b1a-4c53-9d6e-3f2a7c8d9e10", request);
  env.Advance(Seconds(2));
  EXPECT_EQ(ReadBacklog().unsent, 0);
  EXPECT_EQ(SumWriteUnits(false), 21);
  EXPECT_EQ(SumWriteUnits(true), 7);
}

}  // namespace
}  // namespace holdfast::orders
