#include "dynamodb/items/transaction.h"

#include <string>
#include <vector>

#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using values::Map;
using values::Number;
using values::String;

class Transactions : public StoreTest {
 protected:
  Transactions() {
    Make(TableWith("t"));
    Make(TableWith("u", KeyPart{"n", values::Type::kNumber}));
  }

  static Update Increment(const std::string& key) {
    return {"t", {{"p", String(key)}}, ParsedUpdate("ADD n :one", {{":one", Number(1)}}), {}};
  }
  static Put New(const std::string& key) {
    return {"t", {{"p", String(key)}}, Parsed("attribute_not_exists(p)")};
  }
  static std::vector<std::string> CodesOf(const Refused& refused) {
    std::vector<std::string> codes;
    for (const Reason& reason : refused.reasons) {
      codes.emplace_back(ReasonName(reason.code));
    }
    return codes;
  }
  std::int64_t CountOf(const std::string& key) {
    const std::optional<Map> item = GetItem("t", {{"p", String(key)}});
    std::int64_t count = 0;
    if (item.has_value()) {
      item->Find("n")->As<values::Decimal>()->ToInteger(count);
    }
    return count;
  }
};

using Codes = std::vector<std::string>;

TEST_F(Transactions, AllOrNothing) {
  Good(store_->Run({.actions = {New("a"), New("b")}}, kNoon));
  const Refused refused =
      Bad(store_->Run({.actions = {New("c"), New("a"), Increment("d"), New("b")}}, kNoon));
  EXPECT_EQ(refused.message,
            "Transaction cancelled, please refer cancellation reasons for specific reasons [None, "
            "ConditionalCheckFailed, None, ConditionalCheckFailed]");
  EXPECT_EQ(refused.reasons[1].item, (Map{{"p", String("a")}}));
  Commit();
  EXPECT_TRUE(GetItem("t", {{"p", String("a")}}).has_value());
  EXPECT_FALSE(GetItem("t", {{"p", String("c")}}).has_value());
  EXPECT_FALSE(GetItem("t", {{"p", String("d")}}).has_value());
}

TEST_F(Transactions, WhatDoesNotFitEndsTheListOfReasons) {
  const Put wrong{"t", {{"p", Number(7)}}, {}};
  const Put also_fails{"t", {{"p", String("b")}}, Parsed("attribute_exists(p)")};
  const Put fails{"t", {{"p", String("a")}}, Parsed("attribute_exists(p)")};
  EXPECT_EQ(CodesOf(Bad(store_->Run({.actions = {fails, wrong, wrong, also_fails}}, kNoon))),
            (Codes{"None", "ValidationError", "None", "None"}));
  PutItem("t", {{"p", String("text")}, {"n", String("x")}});
  EXPECT_EQ(CodesOf(Bad(store_->Run({.actions = {fails, Increment("text"), also_fails}}, kNoon))),
            (Codes{"ConditionalCheckFailed", "ValidationError", "None"}));
}

TEST_F(Transactions, OneItemOnlyOnce) {
  const auto numbered = [](const char* number) {
    return Put{"u",
               {{"p", String("a")},
                {"n", values::Value{std::get<values::Decimal>(values::Decimal::Parse(number))}}},
               {}};
  };
  for (const std::vector<Action>& actions :
       {std::vector<Action>{New("a"), New("a")}, std::vector<Action>{New("a"), Increment("a")},
        std::vector<Action>{numbered("1"), numbered("1.0")}}) {
    const Refused refused = Bad(store_->Run({.actions = actions}, kNoon));
    EXPECT_EQ(refused.why, Refusal::kValidation);
    EXPECT_EQ(refused.message,
              "Transaction request cannot include multiple operations on one item");
  }
}

TEST_F(Transactions, ATokenRunsOnceForTenMinutes) {
  const Transaction one{.actions = {Increment("a")}, .token = "T", .fingerprint = "one"};
  const Transaction other{.actions = {Increment("a")}, .token = "T", .fingerprint = "other"};
  EXPECT_EQ(Good(store_->Run(one, kNoon)).consumed[0].total() / 2, 2);
  const Transacted again = Good(store_->Run(one, kNoon));  // in the same turn
  EXPECT_TRUE(again.repeated);
  EXPECT_FALSE(again.consumed[0].writes);
  EXPECT_EQ(again.consumed[0].total() / 2, 2);
  Commit();
  Reopen();
  EXPECT_TRUE(Good(store_->Run(one, kNoon + Seconds(599))).repeated);
  EXPECT_EQ(Bad(store_->Run(other, kNoon + Seconds(599))).why, Refusal::kTokenReused);
  DoChores(kNoon + Seconds(599));
  EXPECT_TRUE(Good(store_->Run(one, kNoon + Seconds(599))).repeated);
  EXPECT_EQ(CountOf("a"), 1);
  EXPECT_FALSE(Good(store_->Run(one, kNoon + Seconds(601))).repeated);
  Commit();
  EXPECT_EQ(CountOf("a"), 2);
  DoChores(kNoon + Seconds(700));  // the record of its second run stays
  EXPECT_TRUE(Good(store_->Run(one, kNoon + Seconds(700))).repeated);
}

TEST_F(Transactions, AFailedOneMayRunAgain) {
  PutItem("t", {{"p", String("a")}});
  const Transaction one{.actions = {New("a")}, .token = "T", .fingerprint = "one"};
  Bad(store_->Run(one, kNoon));
  Good(store_->Write(Delete{"t", {{"p", String("a")}}, {}}));
  EXPECT_FALSE(Good(store_->Run(one, kNoon)).repeated);
}

TEST_F(Transactions, AHeldOneKeepsItsItems) {
  PutItem("t", {{"p", String("a")}, {"n", Number(5)}});
  Commit();
  const Transaction one{.actions = {Increment("a")}, .token = "T", .fingerprint = "one"};
  const std::uint64_t held = Good(store_->Hold(one, kNoon));
  EXPECT_EQ(Bad(store_->Write(Put{"t", {{"p", String("a")}}, {}})).why, Refusal::kConflict);
  EXPECT_EQ(CodesOf(Bad(store_->Run({.actions = {New("b"), Increment("a")}}, kNoon))),
            (Codes{"None", "TransactionConflict"}));
  EXPECT_EQ(Bad(store_->Run(one, kNoon)).why, Refusal::kInProgress);
  EXPECT_EQ(CountOf("a"), 5);  // single reads see what was
  EXPECT_EQ(CodesOf(Bad(store_->Read().FindTogether({{"t", {{"p", String("a")}}}}))),
            (Codes{"TransactionConflict"}));

  Good(store_->Release(held, kNoon + Seconds(30)));
  Commit();
  EXPECT_EQ(CountOf("a"), 6);
  // The ten minutes begin when it was done.
  EXPECT_TRUE(Good(store_->Run(one, kNoon + Seconds(625))).repeated);
  EXPECT_FALSE(Good(store_->Run(one, kNoon + Seconds(631))).repeated);
  PutItem("t", {{"p", String("a")}});
  EXPECT_EQ(Bad(store_->Release(held, kNoon)).why, Refusal::kNotFound);
}

TEST_F(Transactions, CapacityIsTwiceForTheTableAndOnceForIndexes) {
  Table indexed = TableWith("i");
  indexed.indexes.push_back({.name = "g", .key = {{"x", values::Type::kString}, {}}});
  Make(indexed);
  const auto run = [this](const char* x) {
    return Good(store_->Run({.actions = {Put{"i", {{"p", String("a")}, {"x", String(x)}}, {}}}},
                            kNoon))
        .consumed[0];
  };
  const Consumed made = run("1");
  EXPECT_EQ(made.of_table / 2, 2);
  EXPECT_EQ(made.of_global.at("g") / 2, 1);
  const Consumed moved = run("2");
  EXPECT_EQ(moved.of_table / 2, 2);
  EXPECT_EQ(moved.of_global.at("g") / 2, 2);
}

}  // namespace
}  // namespace holdfast::items
