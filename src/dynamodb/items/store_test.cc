// Tests single writes, commits, table sizes and time to live.
#include "dynamodb/items/store.h"

#include <functional>
#include <string>
#include <vector>

#include "common/base/errors.h"
#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using values::Map;
using values::Number;
using values::String;

class Writes : public StoreTest {
 protected:
  Writes() { AddTable(TableWith("t")); }
};

TEST_F(Writes, OnlyCommittedWritesSurviveACrash) {
  PutItem("t", {{"p", String("a")}, {"x", Number(1)}});
  Commit();
  PutItem("t", {{"p", String("b")}});
  Reopen();
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), (Map{{"p", String("a")}, {"x", Number(1)}}));
  EXPECT_EQ(GetItem("t", {{"p", String("b")}}), std::nullopt);
}

TEST_F(Writes, WritesSeeEarlierUncommittedWrites) {
  const Update increment{
      "t", {{"p", String("a")}}, ParsedUpdate("ADD x :one", {{":one", Number(1)}}), {}};
  for (int i = 0; i < 10; ++i) {
    ExpectOk(store_->Write(increment, kNoon));
  }
  // Readers do not see uncommitted writes.
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), std::nullopt);
  Commit();
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), (Map{{"p", String("a")}, {"x", Number(10)}}));
}

TEST_F(Writes, WritesContinueDuringATwoStepCommit) {
  const values::Map key = {{"p", String("a")}};
  const Update increment{"t", key, ParsedUpdate("ADD x :one", {{":one", Number(1)}}), {}};
  ExpectOk(store_->Write(increment, kNoon));
  const std::function<Status()> write = store_->BeginCommit();
  ExpectOk(store_->Write(increment, kNoon));
  store_->EndCommit(write());
  EXPECT_EQ(GetItem("t", key), (Map{{"p", String("a")}, {"x", Number(1)}}));
  Commit();
  EXPECT_EQ(GetItem("t", key), (Map{{"p", String("a")}, {"x", Number(2)}}));
}

TEST_F(Writes, AFailedTwoStepCommitDropsTheWritesAfterIt) {
  PutItem("t", {{"p", String("a")}});
  store_->BeginCommit();
  PutItem("t", {{"p", String("b")}});
  store_->EndCommit(IoError("the disk failed"));
  PutItem("t", {{"p", String("c")}});
  Commit();
  EXPECT_EQ(GetItem("t", {{"p", String("b")}}), std::nullopt);
  EXPECT_EQ(store_->Read().FindTable("t")->count, 1);
}

TEST_F(Writes, CommitDuringATwoStepCommitAborts) {
  PutItem("t", {{"p", String("a")}});
  store_->BeginCommit();
  EXPECT_DEATH(Commit(), "may precede EndCommit");
}

TEST_F(Writes, AFailedConditionReturnsTheItem) {
  PutItem("t", {{"p", String("a")}, {"x", Number(1)}});
  const Failure failure = ExpectFailure(store_->Write(
      Delete{"t", {{"p", String("a")}}, ParsedCondition("x = :v", {{":v", Number(2)}})}, kNoon));
  EXPECT_EQ(failure.code, FailureCode::kConditionFailed);
  EXPECT_EQ(failure.message, "The conditional request failed");
  EXPECT_EQ(failure.item, (Map{{"p", String("a")}, {"x", Number(1)}}));
}

TEST_F(Writes, RemovingAttributesDoesNotCreateAnItem) {
  ExpectOk(store_->Write(Update{"t", {{"p", String("a")}}, ParsedUpdate("REMOVE x"), {}}, kNoon));
  Commit();
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), std::nullopt);
  ExpectOk(store_->Write(Update{"t", {{"p", String("a")}}, {}, {}}, kNoon));
  Commit();
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), (Map{{"p", String("a")}}));
}

TEST_F(Writes, InvalidKeysAreRejected) {
  const auto message = [this](const Action& action) {
    return ExpectFailure(store_->Write(action, kNoon)).message;
  };
  EXPECT_EQ(message(Put{"t", {{"x", Number(1)}}, {}}),
            "One or more parameter values were invalid: Missing the key p in the item");
  EXPECT_EQ(
      message(Put{"t", {{"p", Number(1)}}, {}}),
      "One or more parameter values were invalid: Type mismatch for key p expected: S actual: N");
  EXPECT_EQ(message(Put{"t", {{"p", String("")}}, {}}),
            "One or more parameter values are not valid. The AttributeValue for a key attribute "
            "cannot contain an "
            "empty string value. Key: p");
  EXPECT_EQ(message(Delete{"t", {{"q", String("a")}}, {}}),
            "The provided key element does not match the schema");
  EXPECT_EQ(message(Update{"t", {{"p", String("a")}}, ParsedUpdate("REMOVE p"), {}}),
            "One or more parameter values were invalid: Cannot update attribute p. This attribute "
            "is part of the key");
  EXPECT_EQ(message(Put{"t", {{"p", String("a")}, {"x", String(std::string(409'600, 'x'))}}, {}}),
            "Item size has exceeded the maximum allowed size");
  EXPECT_EQ(ExpectFailure(store_->Write(Put{"u", {{"p", String("a")}}, {}}, kNoon)).code,
            FailureCode::kNotFound);
}

TEST_F(Writes, CapacityIsRoundedUpToKilobytes) {
  const auto units = [this](const Action& action) {
    return ExpectOk(store_->Write(action, kNoon)).consumed.total() / 2;
  };
  const Map big{{"p", String("a")}, {"x", String(std::string(3000, 'x'))}};
  EXPECT_EQ(units(Put{"t", big, {}}), 3);
  EXPECT_EQ(units(Put{"t", {{"p", String("a")}}, {}}), 3);  // the larger of before and after
  EXPECT_EQ(units(Delete{"t", {{"p", String("a")}}, {}}), 1);
  EXPECT_EQ(units(Delete{"t", {{"p", String("a")}}, {}}), 1);
}

TEST_F(Writes, ClearDeletesEverything) {
  PutItem("t", {{"p", String("a")}});
  Commit();
  ASSERT_TRUE(store_->Clear().ok());
  EXPECT_TRUE(store_->Read().TableNames().empty());
  AddTable(TableWith("t"));
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), std::nullopt);
}

TEST_F(Writes, TableSizesAreTracked) {
  PutItem("t", {{"p", String("a")}, {"x", String("1234")}});
  PutItem("t", {{"p", String("b")}});
  PutItem("t", {{"p", String("b")}});
  Commit();
  Reopen();
  EXPECT_EQ(store_->Read().FindTable("t")->count, 2);
  EXPECT_EQ(store_->Read().FindTable("t")->bytes, 2 + 5 + 2);
  ExpectOk(store_->DeleteTable("t", kNoon));
  Commit();
  RunMaintenance();
  AddTable(TableWith("t"));
  EXPECT_EQ(store_->Read().FindTable("t")->count, 0);
  EXPECT_EQ(GetItem("t", {{"p", String("a")}}), std::nullopt);
}

// ---- Time to live

TEST_F(Writes, ExpiredItemsAreDeleted) {
  PutItem("t", {{"p", String("old")}, {"end", Number(1'800'000'010)}});
  Commit();
  ExpectOk(store_->ChangeTable({.table = "t", .expiry_attribute = "end"}, kNoon));
  PutItem("t", {{"p", String("new")}, {"end", Number(1'800'000'020)}});
  PutItem("t", {{"p", String("moved")}, {"end", Number(1'800'000'010)}});
  PutItem("t", {{"p", String("moved")}, {"end", Number(1'800'000'099)}});
  PutItem("t", {{"p", String("text")}, {"end", String("1")}});
  PutItem("t", {{"p", String("mistake")}, {"end", Number(12)}});  // a time in 1970
  Commit();
  const auto left = [this](std::int64_t seconds) {
    RunMaintenance(kNoon + Seconds(seconds));
    std::vector<std::string> names;
    for (const char* name : {"old", "new", "moved", "text", "mistake"}) {
      if (GetItem("t", {{"p", String(name)}}).has_value()) {
        names.emplace_back(name);
      }
    }
    return names;
  };
  using Names = std::vector<std::string>;
  EXPECT_EQ(left(5), (Names{"old", "new", "moved", "text", "mistake"}));
  EXPECT_EQ(left(15), (Names{"new", "moved", "text", "mistake"}));
  EXPECT_EQ(left(25), (Names{"moved", "text", "mistake"}));
  ExpectOk(store_->ChangeTable({.table = "t", .expiry_attribute = ""}, kNoon));
  Commit();
  EXPECT_EQ(left(200), (Names{"moved", "text", "mistake"}));
  EXPECT_EQ(store_->Read().FindTable("t")->count, 3);
}

TEST_F(Writes, HeldItemsDoNotExpire) {
  ExpectOk(store_->ChangeTable({.table = "t", .expiry_attribute = "end"}, kNoon));
  Transaction transaction;
  for (int i = 0; i < 20; ++i) {
    const Map key{{"p", String("held" + std::to_string(i))}};
    PutItem("t", {{"p", *key.Find("p")}, {"end", Number(1'800'000'010)}});
    transaction.actions.push_back(Delete{"t", key, {}});
  }
  PutItem("t", {{"p", String("other")}, {"end", Number(1'800'000'020)}});
  Commit();
  const std::uint64_t held = ExpectOk(store_->Hold(transaction, kNoon));
  RunMaintenance(kNoon + Seconds(60));
  EXPECT_EQ(store_->Read().FindTable("t")->count, 20);
  ExpectOk(store_->Release(held, kNoon));
  Commit();
  EXPECT_EQ(store_->Read().FindTable("t")->count, 0);
}

}  // namespace
}  // namespace holdfast::items
