// Tests the removal of an item, and its races with orders and receipts.
#include <optional>

#include <gtest/gtest.h>

#include "tools/orders_sim/scenario_fixture.h"

namespace holdfast::orders {
namespace {

class ItemRemoval : public Scenario {
 public:
  Item StoredItem() { return ParseItem("rope", store.Peek(ShardKey("rope", 0))); }

  const Request removal{.kind = Kind::kRemove, .item = "rope"};
  OrderService other{{}, store, env};
};

TEST_F(ItemRemoval, ItWritesOffEveryShardAndAReceiptCreatesTheItemAgain) {
  EXPECT_EQ(
      Try({.kind = Kind::kCount, .currency = "USD", .item = "rope", .quantity = 7, .shards = 3}),
      "");
  EXPECT_EQ(Try(removal), "");
  EXPECT_TRUE(env.Run(service->checker().Check())->items.empty());
  EXPECT_EQ(Submit("a", RopeOrder()).code, Code::kInvalid);
  EXPECT_EQ(Submit("b", removal).code, Code::kInvalid);
  EXPECT_EQ(Try({.kind = Kind::kReceive, .currency = "EUR", .item = "rope", .quantity = 1}), "");
  EXPECT_EQ(Try(RopeOrder()), "");
  EXPECT_TRUE(env.Run(service->checker().Check())->balanced);
}

TEST_F(ItemRemoval, AReservationThatHasEndedKeepsTheItem) {
  Receive(5);
  const std::string order = Submit("a", RopeOrder(1, Kind::kReserve)).operation.id;
  EXPECT_EQ(Try(removal), "ITEM_ORDERED");
  EXPECT_EQ(Try({.kind = Kind::kRelease, .order = order}), "");
  EXPECT_EQ(Try(removal), "ITEM_ORDERED");
}

TEST_F(ItemRemoval, AReservationBetweenThePlanAndItsCommitKeepsTheItem) {
  Receive(5);
  Intercept<Transaction>(1, [&](const StoreRequest& /*commit*/) {
    const std::string order = Submit("a", RopeOrder(1, Kind::kReserve), &other).operation.id;
    Submit("b", {.kind = Kind::kRelease, .order = order}, &other);
    return std::nullopt;
  });
  EXPECT_EQ(Try(removal), "ITEM_ORDERED");
}

TEST_F(ItemRemoval, AReceiptThatItOvertakesCreatesTheItemAgainWhicheverShardItChose) {
  Receive(5, 8);
  for (int round = 0; round < 8; ++round) {
    Intercept<Transaction>(1, [&](const StoreRequest& /*commit*/) {
      EXPECT_EQ(Submit(std::to_string(round), removal, &other).operation.state, State::kCommitted);
      return std::nullopt;
    });
    Receive(1, 8);
    EXPECT_TRUE(StoredItem().exists());
  }
}

TEST_F(ItemRemoval, AnAdjustmentThatItOvertakesFails) {
  Receive(5);
  Intercept<Transaction>(1, [&](const StoreRequest& /*commit*/) {
    Submit("a", removal, &other);
    return std::nullopt;
  });
  EXPECT_EQ(Try({.kind = Kind::kAdjust, .item = "rope", .quantity = 1}), "ITEM_REMOVED");
}

TEST_F(ItemRemoval, ARepairKeepsTheItemRemoved) {
  Receive(5);
  const Record before = store.Peek(ShardKey("rope", 0));
  EXPECT_EQ(Try(removal), "");
  store.Watch(nullptr);
  store.Poke(ShardKey("rope", 0), before);
  EXPECT_TRUE(env.Run(service->checker().Repair())->balanced);
  EXPECT_TRUE(StoredItem().removed);
}

}  // namespace
}  // namespace holdfast::orders
