// Tests Query and Scan on tables and indexes.
#include <string>
#include <vector>

#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using values::Map;
using values::Number;
using values::String;

using Numbers = std::vector<std::int64_t>;

Numbers NumbersOf(const std::vector<Map>& items, const char* name = "n") {
  Numbers numbers;
  for (const Map& item : items) {
    std::int64_t number = -1;
    if (const values::Value* value = item.Find(name)) {
      value->As<values::Decimal>()->ToInteger(number);
    }
    numbers.push_back(number);
  }
  return numbers;
}

// The table has partitions "a" and "b" with n from -3 to 6, and x is n modulo 3. Index "g" has the
// keys x and n.
class Queries : public StoreTest {
 protected:
  Queries() {
    Table table = TableWith("t", KeyPart{"n", values::Type::kNumber});
    table.indexes = {{.name = "g",
                      .key = {{{"x", values::Type::kNumber}}, {{"n", values::Type::kNumber}}},
                      .projection = ProjectionType::kKeysOnly},
                     {.name = "l",
                      .key = {{{"p", values::Type::kString}}, {{"x", values::Type::kNumber}}},
                      .local = true,
                      .projection = ProjectionType::kKeysOnly}};
    AddTable(table);
    for (const char* partition : {"a", "b"}) {
      for (int n = -3; n <= 6; ++n) {
        PutItem("t", {{"p", String(partition)},
                      {"n", Number(n)},
                      {"x", Number(((n % 3) + 3) % 3)},
                      {"y", Number(10 * n)}});
      }
    }
    Commit();
  }

  Query Where(const std::string& condition, Map values) {
    Query query;
    query.table = "t";
    query.key_condition = ParsedCondition(condition, std::move(values));
    return query;
  }
  Page Find(const Query& query) { return ExpectOk(store_->Read().Find(query)); }
};

TEST_F(Queries, RangesOfSortKeys) {
  const struct {
    const char* condition;
    Numbers found;
  } cases[] = {
      {"p = :p AND n < :v", {-3, -2, -1, 0, 1}},
      {"p = :p AND n <= :v", {-3, -2, -1, 0, 1, 2}},
      {"p = :p AND n = :v", {2}},
      {"p = :p AND n >= :v", {2, 3, 4, 5, 6}},
      {"p = :p AND n > :v", {3, 4, 5, 6}},
      {"p = :p AND n BETWEEN :v AND :w", {2, 3, 4}},
  };
  for (const auto& [condition, found] : cases) {
    Map values{{":p", String("a")}, {":v", Number(2)}};
    if (std::string(condition).find(":w") != std::string::npos) {
      values.Set(":w", Number(4));
    }
    Query query = Where(condition, values);
    EXPECT_EQ(NumbersOf(Find(query).items), found) << condition;
    query.backward = true;
    EXPECT_EQ(NumbersOf(Find(query).items), Numbers(found.rbegin(), found.rend())) << condition;
  }
}

TEST_F(Queries, PagesReturnEachItemOnce) {
  for (const bool backward : {false, true}) {
    Query query = Where("p = :p", {{":p", String("a")}});
    query.limit = 3;
    query.backward = backward;
    Numbers all;
    do {
      const Page page = Find(query);
      const Numbers numbers = NumbersOf(page.items);
      all.insert(all.end(), numbers.begin(), numbers.end());
      query.start_after = page.last;
    } while (query.start_after.has_value());
    Numbers expected{-3, -2, -1, 0, 1, 2, 3, 4, 5, 6};
    if (backward) {
      expected = Numbers(expected.rbegin(), expected.rend());
    }
    EXPECT_EQ(all, expected);
  }
}

TEST_F(Queries, TheLimitCountsBeforeTheFilter) {
  Query query = Where("p = :p", {{":p", String("a")}});
  query.filter = ParsedCondition("x = :x", {{":x", Number(0)}});
  query.limit = 5;
  const Page page = Find(query);
  EXPECT_EQ(page.scanned, 5U);
  EXPECT_EQ(NumbersOf(page.items), (Numbers{-3, 0}));
  query.filter = ParsedCondition("n = :x", {{":x", Number(0)}});
  EXPECT_EQ(
      ExpectFailure(store_->Read().Find(query)).message,
      "Filter Expression can only contain non-primary key attributes: Primary key attribute: n");
}

TEST_F(Queries, GlobalIndex) {
  Query query = Where("x = :x AND n > :n", {{":x", Number(1)}, {":n", Number(0)}});
  query.index = "g";
  EXPECT_EQ(NumbersOf(Find(query).items), (Numbers{1, 1, 4, 4}));
  EXPECT_EQ(NumbersOf(Find(query).items, "y"), (Numbers{-1, -1, -1, -1}));  // not projected
  query.limit = 1;
  Numbers all;
  do {
    const Page page = Find(query);
    for (const std::int64_t number : NumbersOf(page.items)) {
      all.push_back(number);
    }
    query.start_after = page.last;
  } while (query.start_after.has_value());
  EXPECT_EQ(all, (Numbers{1, 1, 4, 4}));
  query.consistent = true;
  EXPECT_EQ(ExpectFailure(store_->Read().Find(query)).message,
            "Consistent reads are not supported on global secondary indexes");
  query.consistent = false;
  query.projection = std::vector{expression::Path{"y", {}}};
  EXPECT_EQ(
      ExpectFailure(store_->Read().Find(query)).message,
      "One or more parameter values were invalid: Global secondary index g does not project [y]");
}

TEST_F(Queries, ALocalIndexFetchesWhatItLacks) {
  Query query = Where("p = :p AND x = :x", {{":p", String("a")}, {":x", Number(1)}});
  query.index = "l";
  query.consistent = true;
  EXPECT_EQ(NumbersOf(Find(query).items), (Numbers{-2, 1, 4}));
  EXPECT_EQ(Find(query).consumed.table_units, 0);
  query.projection = std::vector{expression::Path{"y", {}}};
  EXPECT_EQ(NumbersOf(Find(query).items, "y"), (Numbers{-20, 10, 40}));
  EXPECT_EQ(Find(query).consumed.table_units / 2, 3);
}

TEST_F(Queries, FetchedItemsCountForTheSizeOfAPage) {
  for (int n = 100; n < 110; ++n) {
    PutItem("t", {{"p", String("big")},
                  {"n", Number(n)},
                  {"x", Number(1)},
                  {"y", String(std::string(300'000, 'y'))}});
  }
  Commit();
  Query query = Where("p = :p", {{":p", String("big")}});
  query.index = "l";
  query.all_attributes = true;
  const Page page = Find(query);
  EXPECT_EQ(page.items.size(), 4U);
  EXPECT_TRUE(page.last.has_value());
}

TEST_F(Queries, IndexesFollowTheirItems) {
  ExpectOk(store_->Write(Update{"t",
                                {{"p", String("a")}, {"n", Number(1)}},
                                ParsedUpdate("SET x = :x", {{":x", Number(7)}}),
                                {}},
                         kNoon));
  ExpectOk(store_->Write(Delete{"t", {{"p", String("a")}, {"n", Number(4)}}, {}}, kNoon));
  ExpectOk(store_->Write(
      Update{"t", {{"p", String("b")}, {"n", Number(4)}}, ParsedUpdate("REMOVE x"), {}}, kNoon));
  Commit();
  Query query = Where("x = :x AND n > :n", {{":x", Number(1)}, {":n", Number(0)}});
  query.index = "g";
  EXPECT_EQ(NumbersOf(Find(query).items), (Numbers{1}));
  query.key_condition = ParsedCondition("x = :x", {{":x", Number(7)}});
  EXPECT_EQ(NumbersOf(Find(query).items), (Numbers{1}));
  EXPECT_EQ(store_->Read().FindTable("t")->indexes[0].count, 18);
}

TEST_F(Queries, ANewIndexIsBackfilled) {
  TableChange change{.table = "t"};
  change.add = Index{.name = "y", .key = {.partition = {{"y", values::Type::kNumber}}}};
  ExpectOk(store_->ChangeTable(change, kNoon));
  PutItem("t", {{"p", String("c")}, {"n", Number(100)}, {"y", Number(20)}});
  Commit();
  Query query = Where("y = :y", {{":y", Number(20)}});
  query.index = "y";
  EXPECT_EQ(ExpectFailure(store_->Read().Find(query)).message,
            "Cannot read from backfilling global secondary index: y");
  store_->RunMaintenance(kNoon, 7);  // backfills only some of the items
  Commit();
  Reopen();
  RunMaintenance();
  EXPECT_EQ(Find(query).items.size(), 3U);
  EXPECT_EQ(store_->Read().FindTable("t")->indexes[2].count, 21);
}

TEST_F(Queries, BackfillSkipsInvalidIndexKeys) {
  AddTable(TableWith("old"));
  const std::vector<std::pair<std::string, std::size_t>> texts = {
      {"empty", 0}, {"longest", kPartitionKeyBytesMax}, {"too long", kPartitionKeyBytesMax + 1}};
  for (const auto& [key, length] : texts) {
    PutItem("old", {{"p", String(key)}, {"x", String(std::string(length, 'x'))}});
  }
  PutItem("old", {{"p", String("number")}, {"x", Number(1)}});
  TableChange change{.table = "old"};
  change.add = Index{.name = "by x", .key = {.partition = {{"x", values::Type::kString}}}};
  ExpectOk(store_->ChangeTable(change, kNoon));
  Commit();
  RunMaintenance();
  const Page page = ExpectOk(store_->Read().Find(Scan{.table = "old", .index = "by x"}));
  ASSERT_EQ(page.items.size(), 1U);
  EXPECT_EQ(*page.items[0].Find("p"), String("longest"));
}

TEST_F(Queries, SegmentsCoverATableOnce) {
  for (int i = 0; i < 200; ++i) {
    PutItem("t", {{"p", String("many" + std::to_string(i))}, {"n", Number(0)}});
  }
  Commit();
  for (const std::uint32_t segments : {1U, 2U, 3U, 7U, 1'000'000U}) {
    std::size_t found = 0;
    for (std::uint32_t segment = 0; segment < std::min(segments, 7U); ++segment) {
      Scan scan;
      scan.table = "t";
      scan.segment = segment;
      scan.segments = segments;
      scan.limit = 10;
      do {
        const Page page = ExpectOk(store_->Read().Find(scan));
        found += page.items.size();
        scan.start_after = page.last;
      } while (scan.start_after.has_value());
    }
    if (segments <= 7) {
      EXPECT_EQ(found, 220U) << segments;
    }
  }
}

TEST_F(Queries, BeginsWithSelectsAPrefix) {
  AddTable(TableWith("s", KeyPart{"s", values::Type::kString}));
  const std::vector<std::string> texts{"", "a", "ab", "ab\xff", "ab\xff\xff", "abc", "ac", "b"};
  for (const std::string& text : texts) {
    if (!text.empty()) {
      PutItem("s", {{"p", String("a")}, {"s", String(text)}});
    }
  }
  Commit();
  Query query = Where("p = :p AND begins_with(s, :s)", {{":p", String("a")}, {":s", String("ab")}});
  query.table = "s";
  EXPECT_EQ(Find(query).items.size(), 4U);
  query.backward = true;
  EXPECT_EQ(*Find(query).items.back().Find("s"), String("ab"));
}

}  // namespace
}  // namespace holdfast::items
