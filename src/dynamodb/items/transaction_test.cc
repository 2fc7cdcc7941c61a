// Tests atomicity, tokens, holding and capacity of transactions.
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
    AddTable(TableWith("t"));
    AddTable(TableWith("u", KeyPart{"n", values::Type::kNumber}));
  }

  static Update Increment(const std::string& key) {
    return {"t", {{"p", String(key)}}, ParsedUpdate("ADD n :one", {{":one", Number(1)}}), {}};
  }
  static Put New(const std::string& key) {
    return {"t", {{"p", String(key)}}, ParsedCondition("attribute_not_exists(p)")};
  }
  static std::vector<std::string> CodesOf(const Failure& failure) {
    std::vector<std::string> codes;
    for (const CancellationReason& reason : failure.reasons) {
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
  ExpectOk(store_->Transact({.actions = {New("a"), New("b")}}, kNoon));
  const Failure failure = ExpectFailure(
      store_->Transact({.actions = {New("c"), New("a"), Increment("d"), New("b")}}, kNoon));
  EXPECT_EQ(failure.message,
            "Transaction cancelled, please refer cancellation reasons for specific reasons [None, "
            "ConditionalCheckFailed, None, ConditionalCheckFailed]");
  EXPECT_EQ(failure.reasons[1].item, (Map{{"p", String("a")}}));
  Commit();
  EXPECT_TRUE(GetItem("t", {{"p", String("a")}}).has_value());
  EXPECT_FALSE(GetItem("t", {{"p", String("c")}}).has_value());
  EXPECT_FALSE(GetItem("t", {{"p", String("d")}}).has_value());
}

TEST_F(Transactions, AValidationErrorEndsTheReasons) {
  const Put wrong{"t", {{"p", Number(7)}}, {}};
  const Put also_fails{"t", {{"p", String("b")}}, ParsedCondition("attribute_exists(p)")};
  const Put fails{"t", {{"p", String("a")}}, ParsedCondition("attribute_exists(p)")};
  EXPECT_EQ(CodesOf(ExpectFailure(
                store_->Transact({.actions = {fails, wrong, wrong, also_fails}}, kNoon))),
            (Codes{"None", "ValidationError", "None", "None"}));
  PutItem("t", {{"p", String("text")}, {"n", String("x")}});
  EXPECT_EQ(CodesOf(ExpectFailure(
                store_->Transact({.actions = {fails, Increment("text"), also_fails}}, kNoon))),
            (Codes{"ConditionalCheckFailed", "ValidationError", "None"}));
}

TEST_F(Transactions, RejectsTwoActionsOnOneItem) {
  const auto numbered = [](const char* number) {
    return Put{"u",
               {{"p", String("a")},
                {"n", values::Value{std::get<values::Decimal>(values::Decimal::Parse(number))}}},
               {}};
  };
  for (const std::vector<Action>& actions :
       {std::vector<Action>{New("a"), New("a")}, std::vector<Action>{New("a"), Increment("a")},
        std::vector<Action>{numbered("1"), numbered("1.0")}}) {
    const Failure failure = ExpectFailure(store_->Transact({.actions = actions}, kNoon));
    EXPECT_EQ(failure.code, FailureCode::kValidation);
    EXPECT_EQ(failure.message,
              "Transaction request cannot include multiple operations on one item");
  }
}

TEST_F(Transactions, ATokenRunsOnceForTenMinutes) {
  const Transaction one{.actions = {Increment("a")}, .token = "T", .fingerprint = "one"};
  const Transaction other{.actions = {Increment("a")}, .token = "T", .fingerprint = "other"};
  EXPECT_EQ(ExpectOk(store_->Transact(one, kNoon)).consumed[0].total() / 2, 2);
  const TransactionResult again = ExpectOk(store_->Transact(one, kNoon));  // before the commit
  EXPECT_TRUE(again.replayed);
  EXPECT_FALSE(again.consumed[0].writes);
  EXPECT_EQ(again.consumed[0].total() / 2, 2);
  Commit();
  Reopen();
  EXPECT_TRUE(ExpectOk(store_->Transact(one, kNoon + Seconds(599))).replayed);
  EXPECT_EQ(ExpectFailure(store_->Transact(other, kNoon + Seconds(599))).code,
            FailureCode::kTokenReused);
  RunMaintenance(kNoon + Seconds(599));
  EXPECT_TRUE(ExpectOk(store_->Transact(one, kNoon + Seconds(599))).replayed);
  EXPECT_EQ(CountOf("a"), 1);
  EXPECT_FALSE(ExpectOk(store_->Transact(one, kNoon + Seconds(601))).replayed);
  Commit();
  EXPECT_EQ(CountOf("a"), 2);
  RunMaintenance(kNoon + Seconds(700));  // The record of the second run stays.
  EXPECT_TRUE(ExpectOk(store_->Transact(one, kNoon + Seconds(700))).replayed);
}

TEST_F(Transactions, AFailedTransactionDoesNotUseItsToken) {
  PutItem("t", {{"p", String("a")}});
  const Transaction one{.actions = {New("a")}, .token = "T", .fingerprint = "one"};
  ExpectFailure(store_->Transact(one, kNoon));
  ExpectOk(store_->Write(Delete{"t", {{"p", String("a")}}, {}}, kNoon));
  EXPECT_FALSE(ExpectOk(store_->Transact(one, kNoon)).replayed);
}

TEST_F(Transactions, AHeldTransactionLocksItsItems) {
  PutItem("t", {{"p", String("a")}, {"n", Number(5)}});
  Commit();
  const Transaction one{.actions = {Increment("a")}, .token = "T", .fingerprint = "one"};
  const std::uint64_t held = ExpectOk(store_->Hold(one, kNoon));
  EXPECT_EQ(ExpectFailure(store_->Write(Put{"t", {{"p", String("a")}}, {}}, kNoon)).code,
            FailureCode::kConflict);
  EXPECT_EQ(
      CodesOf(ExpectFailure(store_->Transact({.actions = {New("b"), Increment("a")}}, kNoon))),
      (Codes{"None", "TransactionConflict"}));
  EXPECT_EQ(ExpectFailure(store_->Transact(one, kNoon)).code, FailureCode::kInProgress);
  EXPECT_EQ(CountOf("a"), 5);  // Single reads see the old item.
  EXPECT_EQ(CodesOf(ExpectFailure(store_->Read().TransactGet({{"t", {{"p", String("a")}}}}))),
            (Codes{"TransactionConflict"}));

  ExpectOk(store_->Release(held, kNoon + Seconds(30)));
  Commit();
  EXPECT_EQ(CountOf("a"), 6);
  // The token's ten minutes start when the transaction completes.
  EXPECT_TRUE(ExpectOk(store_->Transact(one, kNoon + Seconds(625))).replayed);
  EXPECT_FALSE(ExpectOk(store_->Transact(one, kNoon + Seconds(631))).replayed);
  PutItem("t", {{"p", String("a")}});
  EXPECT_EQ(ExpectFailure(store_->Release(held, kNoon)).code, FailureCode::kNotFound);
}

TEST_F(Transactions, CapacityIsTwiceForTheTableAndOnceForIndexes) {
  Table indexed = TableWith("i");
  indexed.indexes.push_back({.name = "g", .key = {.partition = {{"x", values::Type::kString}}}});
  AddTable(indexed);
  const auto run = [this](const char* x) {
    return ExpectOk(store_->Transact(
                        {.actions = {Put{"i", {{"p", String("a")}, {"x", String(x)}}, {}}}}, kNoon))
        .consumed[0];
  };
  const ConsumedCapacity made = run("1");
  EXPECT_EQ(made.table_units / 2, 2);
  EXPECT_EQ(made.global_index_units.at("g") / 2, 1);
  const ConsumedCapacity moved = run("2");
  EXPECT_EQ(moved.table_units / 2, 2);
  EXPECT_EQ(moved.global_index_units.at("g") / 2, 2);
}

}  // namespace
}  // namespace holdfast::items
