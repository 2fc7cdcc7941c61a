// Runs random queries on a global index whose keys have several attributes, and compares the pages
// with the result of filtering and sorting all items.
#include <algorithm>
#include <array>
#include <random>
#include <string>
#include <vector>

#include <fmt/format.h>

#include "common/base/planted.h"
#include "dynamodb/items/consistency_check.h"
#include "dynamodb/items/test_store.h"

namespace holdfast::items {
namespace {

using values::Map;
using values::Type;
using values::Value;

const KeySchema kKey{.partition = {{"g", Type::kString}, {"h", Type::kString}},
                     .sort = {{"x", Type::kString}, {"y", Type::kNumber}, {"z", Type::kBinary}}};

class MultiAttributeKeyTest : public StoreTest {
 protected:
  // Half of the items are written before the index is added, and half while it is backfilled.
  void Fill() {
    AddTable(TableWith("t"));
    for (int i = 0; i < 600; ++i) {
      if (i == 300) {
        ExpectOk(
            store_->ChangeTable({.table = "t", .add = Index{.name = "i", .key = kKey}}, kNoon));
      }
      Map item{{"p", values::String(fmt::format("{:03}", i))}};
      for (const std::vector<KeyPart>* parts : {&kKey.partition, &kKey.sort}) {
        for (const KeyPart& part : *parts) {
          if (Below(20) > 0) {
            item.Set(part.name, AnyValue(part));
          }
        }
      }
      PutItem("t", item);
      Commit();
      store_->RunMaintenance(kNoon, 1);
      if (item.size() == 6) {  // An item that lacks any key attribute is not in the index.
        indexed_.push_back(item);
      }
    }
    Commit();
    RunMaintenance();
    std::stable_sort(indexed_.begin(), indexed_.end(), [](const Map& a, const Map& b) {
      for (const KeyPart& part : kKey.sort) {
        if (const auto order = *values::Compare(*a.Find(part.name), *b.Find(part.name));
            std::is_neq(order)) {
          return std::is_lt(order);
        }
      }
      return false;
    });
  }

  // Returns the number of queries whose result is wrong.
  int RunQueries() {
    int wrong = 0;
    std::size_t found = 0;
    for (int i = 0; i < 500; ++i) {
      Query query{.table = "t",
                  .index = "i",
                  .key_condition = AnyCondition(),
                  .limit = 1 + Below(8),
                  .backward = Below(2) == 0};
      std::vector<Map> expected;
      std::copy_if(indexed_.begin(), indexed_.end(), std::back_inserter(expected),
                   [&](const Map& item) { return expression::Matches(query.key_condition, item); });
      if (query.backward) {
        std::reverse(expected.begin(), expected.end());
      }
      std::vector<Map> items;
      do {
        Page page = ExpectOk(store_->Read().Find(query));
        items.insert(items.end(), page.items.begin(), page.items.end());
        query.start_after = page.last;
      } while (query.start_after.has_value());
      wrong += items == expected ? 0 : 1;
      found += expected.size();
    }
    EXPECT_GT(found, 2000U);
    return wrong;
  }

 private:
  std::uint32_t Below(std::size_t limit) { return static_cast<std::uint32_t>(random_() % limit); }

  // The texts are prefixes of each other, so that an encoding which merely joins them would fail.
  Value AnyValue(const KeyPart& part) {
    const std::array<std::string, 3> texts = {"a", "aa", std::string("a\0", 2)};
    const std::array<std::int64_t, 4> numbers = {-10, -1, 2, 10};
    return part.type == Type::kNumber   ? values::Number(numbers.at(Below(numbers.size())))
           : part.type == Type::kString ? values::String(texts.at(Below(texts.size())))
                                        : Value{values::Binary{texts.at(Below(texts.size()))}};
  }

  expression::Condition AnyCondition() {
    std::string text = "h = :h AND g = :g";
    Map values{{":g", AnyValue(kKey.partition[0])}, {":h", AnyValue(kKey.partition[1])}};
    const std::size_t used = Below(kKey.sort.size() + 1);
    for (std::size_t i = 0; i < used; ++i) {
      const KeyPart& part = kKey.sort[i];
      const std::array<const char*, 7> forms = {"{0} = :{0}",
                                                "{0} < :{0}",
                                                "{0} <= :{0}",
                                                "{0} > :{0}",
                                                "{0} >= :{0}",
                                                "{0} BETWEEN :{0} AND :{0}",
                                                "begins_with({0}, :{0})"};
      const std::size_t choices = i + 1 < used ? 1 : part.type == Type::kNumber ? 6 : 7;
      text += " AND " + fmt::format(fmt::runtime(forms.at(Below(choices))), part.name);
      values.Set(":" + part.name, AnyValue(part));
    }
    return ParsedCondition(text, values);
  }

  std::minstd_rand random_{1};
  std::vector<Map> indexed_;  // in the order of their sort keys, and then of their primary keys
};

TEST_F(MultiAttributeKeyTest, QueriesMatchTheSortedItems) {
  Fill();
  Reopen();
  EXPECT_EQ(RunQueries(), 0);
  EXPECT_EQ(CheckConsistency(*keyspace_)->findings, std::vector<std::string>());
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(MultiAttributeKeyTest, FindsThePlantedBug) {
  const PlantBug bug(Bug::kIndexKeyLacksAttribute);
  Fill();
  EXPECT_GT(RunQueries(), 0);
}
#endif

}  // namespace
}  // namespace holdfast::items
