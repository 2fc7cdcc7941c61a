// Tests that corrupt stored records lead to errors or are skipped, and never to a crash.
#include <string>
#include <vector>

#include "dynamodb/items/consistency_check.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/test_store.h"
#include "dynamodb/values/codec.h"

namespace holdfast::items {
namespace {

// Table "t" has one item, a time to live in "end", and the local index "by-g".
class CorruptRecords : public StoreTest {
 protected:
  CorruptRecords() {
    Table definition = TableWith("t", KeyPart{"n", values::Type::kNumber});
    definition.indexes.push_back({.name = "by-g",
                                  .key = {{{"p", values::Type::kString}}, {{"g"}}},
                                  .local = true,
                                  .projection = ProjectionType::kKeysOnly});
    AddTable(definition);
    ExpectOk(store_->ChangeTable({.table = "t", .expiry_attribute = "end"}, kNoon));
    PutItem("t", item_);
    Commit();
    RunMaintenance();
    table_ = *store_->FindTable("t");
  }

  // Overwrites a record with an item that decodes, but lacks its sort key.
  void Corrupt(const std::string& storage_key) {
    values::Map corrupt = item_;
    corrupt.Erase("n");
    ASSERT_TRUE(keyspace_->Write({{storage_key, values::Encode(corrupt)}}).ok());
  }

  const values::Map item_ = {{"p", values::String("a")},
                             {"n", values::Number(1)},
                             {"g", values::String("x")},
                             {"end", values::Number(1'800'000'100)}};
  Table table_;
};

TEST_F(CorruptRecords, AWriteOfAnItemWithoutItsKeyFails) {
  Corrupt(StorageKeyForStoredItem(table_, item_));
  EXPECT_EQ(ExpectFailure(store_->Write(Put{"t", item_, {}}, kNoon)).code, FailureCode::kStorage);
}

TEST_F(CorruptRecords, AFetchThroughAnIndexEntryWithoutItsKeyFails) {
  Corrupt(IndexEntryKey(table_, table_.indexes.front(), item_));
  const Scan scan{.table = "t", .index = "by-g", .all_attributes = true};
  EXPECT_EQ(ExpectFailure(store_->Read().Find(scan)).code, FailureCode::kStorage);
}

TEST_F(CorruptRecords, BackfillAndExpirySkipAnItemWithoutItsKey) {
  Corrupt(StorageKeyForStoredItem(table_, item_));
  ExpectOk(store_->ChangeTable(
      {.table = "t", .add = Index{.name = "new", .key = {.partition = {{"g"}}}}}, kNoon));
  Commit();
  RunMaintenance(kNoon + Seconds(200));
  EXPECT_EQ(store_->FindTable("t")->FindIndex("new")->state, IndexState::kActive);
  const Result<ConsistencyReport> report = CheckConsistency(*keyspace_);
  ASSERT_TRUE(report.ok());
  EXPECT_EQ(report->items, 1U);
  EXPECT_FALSE(report->findings.empty());
}

TEST_F(CorruptRecords, MaintenanceRemovesTruncatedKeys) {
  std::string expiry_key = ExpiryPrefix(table_.id, table_.expiry_id);
  AppendBigEndian(1'799'000'000, 8, expiry_key);
  expiry_key.pop_back();
  const std::string age_key(1, kTokenAgeTag);
  ASSERT_TRUE(keyspace_->Write({{expiry_key, ""}, {age_key, ""}}).ok());
  RunMaintenance();
  EXPECT_EQ(keyspace_->Get(expiry_key).value(), std::nullopt);
  EXPECT_EQ(keyspace_->Get(age_key).value(), std::nullopt);
}

}  // namespace
}  // namespace holdfast::items
