// Tests the views, the retention and the positions of streams, and the format version that they
// need. model_test.cc tests which writes add records.
#include <string>
#include <vector>

#include "dynamodb/items/consistency_check.h"
#include "dynamodb/items/layout.h"
#include "dynamodb/items/test_consumer.h"
#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using std::chrono::hours;
using std::chrono::minutes;
using values::Map;
using values::String;

class StreamsTest : public StoreTest {
 protected:
  void AddStreamTable(StreamView view = StreamView::kNewImage) {
    Table table = TableWith("t");
    table.stream = {.view = view};
    AddTable(std::move(table));
    name_ = {"t", store_->FindTable("t")->stream->label};
  }
  void PutAt(WallTime now, const std::string& key, const std::string& value = "v") {
    ExpectOk(store_->Write(Put{"t", {{"p", String(key)}, {"v", String(value)}}}, now));
    Commit();
  }
  Stream Described() { return *FindStream(store_->Read().streams(), name_); }
  Outcome<ShardIterator> Seek(ShardStart::Kind kind, SequenceNumber sequence = 0,
                              WallTime now = kNoon) {
    return store_->Read().SeekShard(
        ShardStart{name_, Described().shards.front().id, kind, sequence}, now);
  }
  RecordPage Read(const ShardIterator& iterator, WallTime now = kNoon) {
    return ExpectOk(store_->Read().ReadShard(iterator, 1000, now));
  }
  std::vector<StreamRecord> ReadAll(WallTime now = kNoon) {
    return ExpectOk(TestConsumer(name_).Poll(*store_, now));
  }
  ShardChanges Inject(StreamFault fault, WallTime now = kNoon) {
    fault.stream = name_;
    ShardChanges changes = ExpectOk(store_->InjectStreamFault(fault, now));
    Commit();
    return changes;
  }
  std::vector<keyspace::Change> Dump(const std::string& prefix = "") {
    std::vector<keyspace::Change> all;
    const auto view = keyspace_->NewView();
    const auto cursor = view->NewCursor();
    for (cursor->SeekAtLeast(prefix); cursor->valid() && cursor->key().starts_with(prefix);
         cursor->Next()) {
      all.push_back({std::string(cursor->key()), std::string(cursor->value())});
    }
    return all;
  }
  char StoredFormatVersion() { return Dump(FormatKey()).front().value->front(); }

  StreamName name_;
};

std::string KeysOf(const std::vector<StreamRecord>& records) {
  std::string keys;
  for (const StreamRecord& record : records) {
    keys += *record.key.Find("p")->As<std::string>();
  }
  return keys;
}

TEST_F(StreamsTest, ViewSelectsTheImages) {
  const Map first{{"p", String("a")}, {"v", String("1")}};
  const Map second{{"p", String("a")}, {"v", String("2")}};
  for (const StreamView view : {StreamView::kKeysOnly, StreamView::kNewImage, StreamView::kOldImage,
                                StreamView::kNewAndOldImages}) {
    AddStreamTable(view);
    PutAt(kNoon, "a", "1");
    PutAt(kNoon, "a", "2");
    const bool has_old = view == StreamView::kOldImage || view == StreamView::kNewAndOldImages;
    const bool has_new = view == StreamView::kNewImage || view == StreamView::kNewAndOldImages;
    const std::vector<StreamRecord> records = ReadAll();
    ASSERT_EQ(records.size(), 2U);
    EXPECT_EQ(records[0].old_image, std::nullopt);
    EXPECT_EQ(records[1].key, (Map{{"p", String("a")}}));
    EXPECT_EQ(records[1].old_image, has_old ? std::optional(first) : std::nullopt);
    EXPECT_EQ(records[1].new_image, has_new ? std::optional(second) : std::nullopt);
    EXPECT_EQ(records[1].bytes, 2U + (has_old ? 4 : 0) + (has_new ? 4 : 0));
    ExpectOk(store_->DeleteTable("t", kNoon));
  }
  Commit();
  EXPECT_EQ(store_->Read().streams().size(), 4U) << "labels differ within one millisecond";
}

TEST_F(StreamsTest, TransactionRecordsOnlyTheWritesToTablesWithAStream) {
  AddStreamTable();
  AddTable(TableWith("plain"));
  PutAt(kNoon, "a");
  const Transaction transaction{
      .actions = {
          Put{"plain", {{"p", String("x")}}}, Put{"t", {{"p", String("b")}}},
          ConditionCheck{"t", {{"p", String("a")}}, ParsedCondition("attribute_exists(p)")}}};
  const std::uint64_t held = ExpectOk(store_->Hold(transaction, kNoon));
  Commit();
  EXPECT_EQ(KeysOf(ReadAll()), "a");
  ExpectOk(store_->Release(held, kNoon));
  EXPECT_EQ(KeysOf(ReadAll()), "a") << "the record is not committed yet";
  Commit();
  EXPECT_EQ(KeysOf(ReadAll()), "ab");
}

TEST_F(StreamsTest, HoldingATransactionDoesNotShowAnUncommittedSplit) {
  AddStreamTable();
  ExpectOk(store_->Write(Put{"t", {{"p", String("a")}}}, kNoon));
  ExpectOk(store_->InjectStreamFault({.stream = name_}, kNoon));
  ExpectOk(store_->Hold({.actions = {Put{"t", {{"p", String("b")}}}}}, kNoon));
  EXPECT_TRUE(Read(ExpectOk(Seek(ShardStart::Kind::kOldest))).next.has_value())
      << "the shard must not end before its last record can be read";
}

TEST_F(StreamsTest, IteratorsStartWhereTheyAreAsked) {
  AddStreamTable();
  const ShardIterator latest_of_empty = ExpectOk(Seek(ShardStart::Kind::kLatest));
  const ShardIterator at_start = ExpectOk(Seek(ShardStart::Kind::kAt, Described().shards[0].start));
  PutAt(kNoon, "a");
  PutAt(kNoon, "b");
  const ShardIterator latest = ExpectOk(Seek(ShardStart::Kind::kLatest));
  PutAt(kNoon, "c");
  const SequenceNumber second = ReadAll()[1].sequence;
  Reopen();
  EXPECT_EQ(KeysOf(Read(latest_of_empty).records), "abc");
  EXPECT_EQ(KeysOf(Read(at_start).records), "abc");
  EXPECT_EQ(KeysOf(Read(latest).records), "c");
  EXPECT_EQ(KeysOf(Read(ExpectOk(Seek(ShardStart::Kind::kAt, second))).records), "bc");
  EXPECT_EQ(KeysOf(Read(ExpectOk(Seek(ShardStart::Kind::kAfter, second))).records), "c");
  for (const SequenceNumber outside : {SequenceNumber{1}, SequenceNumberAt(kNoon + hours(1))}) {
    EXPECT_EQ(ExpectFailure(Seek(ShardStart::Kind::kAt, outside)).code, FailureCode::kValidation);
  }
}

TEST_F(StreamsTest, TimeSelectsRecordsByTheirWholeSecond) {
  AddStreamTable();
  PutAt(kNoon + Millis(900), "a");
  PutAt(kNoon + Millis(1000), "b");
  const WallTime now = kNoon + minutes(1);
  const auto keys_since = [&](WallTime time) {
    const ShardStart start{name_, Described().shards[0].id, ShardStart::Kind::kTime, 0, time};
    return KeysOf(Read(ExpectOk(store_->Read().SeekShard(start, now)), now).records);
  };
  EXPECT_EQ(keys_since(kNoon), "ab");
  EXPECT_EQ(keys_since(kNoon + Millis(500)), "b");
  Inject({.kind = StreamFault::Kind::kTrim, .through = ReadAll().front().sequence});
  EXPECT_EQ(keys_since(kNoon - hours(1)), "b");
  const WallTime fraction = now + Millis(100);
  const ShardIterator waiting = ExpectOk(store_->Read().SeekShard(
      {name_, Described().shards[0].id, ShardStart::Kind::kTime, 0, fraction}, fraction));
  PutAt(fraction, "c");
  EXPECT_EQ(KeysOf(Read(waiting, fraction).records), "c");
}

TEST_F(StreamsTest, IteratorLastsFifteenMinutes) {
  AddStreamTable();
  const ShardIterator first = ExpectOk(Seek(ShardStart::Kind::kOldest));
  const ShardIterator second = *Read(first, kNoon + minutes(15)).next;
  EXPECT_EQ(ExpectFailure(store_->Read().ReadShard(first, 1, kNoon + minutes(16))).code,
            FailureCode::kIteratorExpired);
  EXPECT_TRUE(Read(second, kNoon + minutes(16)).next.has_value());
  EXPECT_EQ(ExpectFailure(store_->Read().ReadShard(second, 1, kNoon)).code,
            FailureCode::kIteratorExpired)
      << "the clock was set back";
}

TEST_F(StreamsTest, PageEndsAtOneMegabyte) {
  AddStreamTable();
  for (const char* key : {"a", "b", "c"}) {
    PutAt(kNoon, key, std::string(400'000, 'x'));
  }
  const RecordPage first = Read(ExpectOk(Seek(ShardStart::Kind::kOldest)));
  EXPECT_EQ(KeysOf(first.records), "ab");
  EXPECT_EQ(KeysOf(Read(*first.next).records), "c");
}

TEST_F(StreamsTest, RecordsAreTrimmedAfter24Hours) {
  AddStreamTable();
  PutAt(kNoon, "a");
  PutAt(kNoon + hours(2), "b");
  const SequenceNumber first = ReadAll().front().sequence;
  RunMaintenance(kNoon + hours(23));
  EXPECT_EQ(KeysOf(ReadAll()), "ab");
  const WallTime later = kNoon + hours(25);
  RunMaintenance(later);
  EXPECT_EQ(Dump("R").size(), 1U);
  Reopen();
  EXPECT_EQ(KeysOf(ReadAll(later)), "b");
  EXPECT_EQ(ExpectFailure(Seek(ShardStart::Kind::kAt, first, later)).code, FailureCode::kTrimmed);
  EXPECT_EQ(KeysOf(Read(ExpectOk(Seek(ShardStart::Kind::kAfter, first, later)), later).records),
            "b");
}

TEST_F(StreamsTest, IdleShardIsNeverReportedAsTrimmed) {
  AddStreamTable();
  TestConsumer consumer(name_);
  PutAt(kNoon, "a");
  EXPECT_EQ(KeysOf(ExpectOk(consumer.Poll(*store_, kNoon))), "a");
  const WallTime later = kNoon + hours(100);
  RunMaintenance(later);
  PutAt(later, "b");
  EXPECT_EQ(KeysOf(ExpectOk(consumer.Poll(*store_, later))), "b");
}

TEST_F(StreamsTest, DisabledStreamLeavesNothingAfter24Hours) {
  AddStreamTable();
  PutAt(kNoon, "a");
  Inject({.kind = StreamFault::Kind::kSplit});
  PutAt(kNoon + hours(1), "b");
  ExpectOk(store_->ChangeTable({.table = "t", .disable_stream = true}, kNoon + hours(2)));
  PutAt(kNoon + hours(3), "c");
  EXPECT_FALSE(Described().enabled());
  EXPECT_EQ(KeysOf(ReadAll()), "ab");
  RunMaintenance(kNoon + hours(24) + minutes(30));
  EXPECT_EQ(Described().shards.size(), 2U);
  EXPECT_EQ(KeysOf(ReadAll()), "b");
  RunMaintenance(kNoon + hours(26));
  EXPECT_TRUE(store_->Read().streams().empty());
  EXPECT_EQ(Dump("R").size() + Dump("S").size() + Dump("D").size(), 0U);
  Reopen();
  EXPECT_FALSE(store_->FindTable("t")->has_enabled_stream());
}

TEST_F(StreamsTest, SplitDividesTheKeysAmongTheChildren) {
  AddStreamTable();
  const ShardChanges changes = Inject({.kind = StreamFault::Kind::kSplit});
  ASSERT_EQ(changes.opened.size(), 2U);
  for (int i = 0; i < 40; ++i) {
    PutAt(kNoon, "key" + std::to_string(i));
  }
  for (const std::string& child : changes.opened) {
    EXPECT_EQ(Described().FindShard(child)->parent_id, changes.closed.at(0));
    const auto count =
        Read(ExpectOk(store_->Read().SeekShard(ShardStart{name_, child}, kNoon))).records.size();
    EXPECT_TRUE(count > 0 && count < 40) << count;
  }
  EXPECT_EQ(
      ExpectFailure(store_->InjectStreamFault({.stream = name_, .shard = changes.closed[0]}, kNoon))
          .code,
      FailureCode::kInUse);
}

TEST_F(StreamsTest, SplitsStopAtOneHashAndAtTheShardLimit) {
  AddStreamTable();
  ShardChanges changes;
  for (int i = 0; i < 33; ++i) {
    changes = Inject({.shard = Described().shards.back().id});
  }
  EXPECT_EQ(changes.opened.size(), 1U);
  while (
      std::holds_alternative<ShardChanges>(store_->InjectStreamFault({.stream = name_}, kNoon))) {
    Commit();
  }
  EXPECT_EQ(ExpectFailure(store_->InjectStreamFault({.stream = name_}, kNoon)).code,
            FailureCode::kLimitExceeded);
  EXPECT_LE(Described().shards.size(), kShardsMax);
}

TEST_F(StreamsTest, RestoredStoreDoesNotReuseSequenceNumbers) {
  AddStreamTable();
  PutAt(kNoon, "a");
  const std::vector<keyspace::Change> backup = Dump();
  PutAt(kNoon + minutes(1), "b");
  PutAt(kNoon + minutes(1), "c");
  TestConsumer consumer(name_);
  EXPECT_EQ(KeysOf(ExpectOk(consumer.Poll(*store_, kNoon + minutes(1)))), "abc");
  store_.reset();
  keyspace_ = keyspace::MakeMemoryKeyspace();
  ASSERT_TRUE(keyspace_->Write(backup).ok());
  Open();
  PutAt(kNoon + hours(1), "d");
  EXPECT_EQ(KeysOf(ExpectOk(consumer.Poll(*store_, kNoon + hours(1)))), "d");
}

TEST_F(StreamsTest, AdvanceAgesOnlyWhatExistsAlready) {
  AddStreamTable();
  PutAt(kNoon + minutes(1), "a");
  const ShardIterator iterator = ExpectOk(Seek(ShardStart::Kind::kLatest, 0, kNoon + minutes(1)));
  store_->AdvanceClock(kNoon + minutes(2), hours(10));
  PutAt(kNoon + hours(10) + minutes(3), "b");
  EXPECT_EQ(
      ExpectFailure(store_->Read().ReadShard(iterator, 1, kNoon + hours(10) + minutes(3))).code,
      FailureCode::kIteratorExpired);
  store_->AdvanceClock(kNoon + hours(10) + minutes(4), hours(20));
  const WallTime now = kNoon + hours(30) + minutes(5);
  RunMaintenance(now);
  EXPECT_EQ(KeysOf(ReadAll(now)), "b");
  store_->AdvanceClock(now, hours(4) - minutes(2) - Seconds(10));
  RunMaintenance(kNoon + hours(34) + minutes(3) - Seconds(10));
  EXPECT_EQ(Dump("R").size(), 1U);
  store_->AdvanceClock(kNoon + hours(34) + minutes(3) - Seconds(9), Seconds(20));
  RunMaintenance(kNoon + hours(34) + minutes(3) + Seconds(12));
  EXPECT_EQ(Dump("R").size(), 0U) << "an advance does not wait for the next minute";
}

TEST_F(StreamsTest, RestartForgetsTheAdvances) {
  AddStreamTable();
  store_->AdvanceClock(kNoon + minutes(1), hours(48));
  PutAt(kNoon + hours(48) + minutes(2), "a");
  Inject({.children = 1}, kNoon + hours(48) + minutes(2));
  Reopen();
  PutAt(kNoon + minutes(3), "b");
  EXPECT_EQ(ReadAll(kNoon + minutes(3)).back().sequence, SequenceNumberAt(kNoon + minutes(3)));
  RunMaintenance(kNoon + hours(25));
  EXPECT_EQ(Dump("R").size(), 0U);
  EXPECT_EQ(Described().shards.size(), 1U);
}

TEST_F(StreamsTest, AKeyspaceOfFormat1GetsFormat2WithItsNextChangeOfATable) {
  AddTable(TableWith("old"));
  EXPECT_EQ(StoredFormatVersion(), 2);
  // Format 1 lacks the last byte, which says that the table has no stream.
  const Table table = *store_->FindTable("old");
  std::string definition = EncodeTable(table);
  definition.pop_back();
  ASSERT_TRUE(keyspace_->Write({{FormatKey(), "\1\2"}, {TableKey(table.id), definition}}).ok());
  Reopen();
  EXPECT_EQ(store_->FindTable("old")->key, table.key);
  EXPECT_EQ(StoredFormatVersion(), 1);
  const Index wide{.name = "two", .key = {{{"x"}}, {{"y"}, {"z"}}}};
  ExpectOk(store_->ChangeTable({.table = "old", .add = wide}, kNoon));
  Commit();
  EXPECT_EQ(StoredFormatVersion(), 2);
  Reopen();
  EXPECT_EQ(store_->FindTable("old")->FindIndex("two")->key, wide.key);
  ASSERT_TRUE(keyspace_->Write({{FormatKey(), "\3\1"}}).ok());
  EXPECT_EQ(Store::Open(*keyspace_).error().code, ErrorCode::kUnsupported);
  EXPECT_EQ(CheckConsistency(*keyspace_).error().code, ErrorCode::kUnsupported);
}

TEST_F(StreamsTest, DamageIsReported) {
  AddStreamTable();
  PutAt(kNoon, "a");
  const keyspace::Change record = Dump("R").front();
  for (std::size_t size = 0; size < record.value->size(); ++size) {
    ASSERT_TRUE(keyspace_->Write({{record.key, record.value->substr(0, size)}}).ok());
    EXPECT_EQ(ExpectFailure(TestConsumer(name_).Poll(*store_, kNoon)).code, FailureCode::kStorage);
    EXPECT_EQ(CheckConsistency(*keyspace_)->findings.size(), 1U);
  }
  const keyspace::Change definition = Dump("S").front();
  for (std::size_t size = 0; size < definition.value->size(); ++size) {
    ASSERT_TRUE(keyspace_->Write({{definition.key, definition.value->substr(0, size)}}).ok());
    EXPECT_EQ(Store::Open(*keyspace_).error().code, ErrorCode::kCorrupt);
  }
  ASSERT_TRUE(keyspace_->Write({{definition.key, std::nullopt}}).ok());
  EXPECT_EQ(Store::Open(*keyspace_).error().code, ErrorCode::kCorrupt);
  EXPECT_EQ(CheckConsistency(*keyspace_)->findings.size(), 1U);
}

}  // namespace
}  // namespace holdfast::items
