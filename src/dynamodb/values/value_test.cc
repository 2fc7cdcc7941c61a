// Tests Map, and the comparison, size and depth of values.
#include "dynamodb/values/value.h"

#include <gtest/gtest.h>

namespace holdfast::values {
namespace {

TEST(Type, ConvertsToAndFromWireNames) {
  for (int i = 0; i <= static_cast<int>(Type::kBinarySet); ++i) {
    const auto type = static_cast<Type>(i);
    EXPECT_EQ(ParseType(TypeName(type)), type);
  }
  EXPECT_STREQ(TypeName(Type::kBinarySet), "BS");
  EXPECT_EQ(ParseType("s"), std::nullopt);
  EXPECT_EQ(ParseType(""), std::nullopt);
}

TEST(Map, KeepsAttributesByName) {
  Map map{{"b", Number(1)}, {"a", Number(2)}, {"b", Number(3)}};
  EXPECT_EQ(map.size(), 2U);
  EXPECT_EQ(*map.Find("b"), Number(3));
  EXPECT_EQ(map.Find("c"), nullptr);
  EXPECT_EQ(Map().Find("a"), nullptr);

  map.Set("\xc3\xa4", String("after all of ASCII"));
  map.Set("aa", String("between"));
  map.Set("a", String("replaced"));
  std::string names;
  for (const Attribute& attribute : map) {
    names += attribute.name + " ";
  }
  EXPECT_EQ(names, "a aa b \xc3\xa4 ");
  EXPECT_EQ(*map.Find("a"), String("replaced"));

  EXPECT_TRUE(map.Erase("aa"));
  EXPECT_FALSE(map.Erase("aa"));
  EXPECT_FALSE(map.Erase("z"));
  EXPECT_EQ(map.size(), 3U);
}

TEST(Value, ComparesOnlyOrderedTypes) {
  EXPECT_EQ(Compare(String("a"), String("\xff")), std::strong_ordering::less);
  EXPECT_EQ(Compare(Number(10), Number(9)), std::strong_ordering::greater);
  EXPECT_EQ(Compare(Value{Binary{"\x80"}}, Value{Binary{"\x7f"}}), std::strong_ordering::greater);
  EXPECT_EQ(Compare(String("1"), String("1")), std::strong_ordering::equal);
  EXPECT_EQ(Compare(String("1"), Number(1)), std::nullopt);
  EXPECT_EQ(Compare(Value{true}, Value{true}), std::nullopt);
  EXPECT_EQ(Compare(Value{List{}}, Value{List{}}), std::nullopt);
}

TEST(Value, RejectsEmptySetsAndDuplicates) {
  std::vector<std::string> members{"b", "a"};
  EXPECT_TRUE(SortMembers(members));
  EXPECT_EQ(members, (std::vector<std::string>{"a", "b"}));
  members.emplace_back("a");
  EXPECT_FALSE(SortMembers(members));
  members.clear();
  EXPECT_FALSE(SortMembers(members));
}

TEST(Value, HasTheSizeThatDynamoDbCounts) {
  const std::pair<Value, std::size_t> kCases[] = {
      {String(""), 0},
      {String("\xc3\xa4"), 2},
      {Number(-42), 3},
      {Value{Binary{"abc"}}, 3},
      {Value{false}, 1},
      {Value{Null()}, 1},
      {Value{Map()}, 3},
      {Value{Map{{"ab", String("c")}, {"d", Value{Null()}}}}, 3 + 2 + 3 + 2},
      {Value{List{}}, 3},
      {Value{List{String("abc"), Value{List{}}}}, 3 + 2 + 3 + 3},
      {Value{StringSet{{"a", "bc"}}}, 3},
      {Value{NumberSet{{Decimal(1), Decimal(22)}}}, 4},
      {Value{BinarySet{{"a", "bc"}}}, 3},
  };
  for (const auto& [value, size] : kCases) {
    EXPECT_EQ(SizeOf(value), size) << TypeName(value.type());
  }
  EXPECT_EQ(SizeOf(Map{{"pk", String("abc")}, {"n", Number(1)}}), 2U + 3 + 1 + 2);
}

TEST(Value, DepthCountsEnclosingContainers) {
  Value value = String("leaf");
  for (int depth = 0; depth <= kDepthMax; ++depth) {
    EXPECT_EQ(DepthOf(value), depth);
    if (depth % 2 == 0) {
      value = Value{Map{{"a", Number(1)}, {"n", value}}};
    } else {
      value = Value{List{value}};
    }
  }
  EXPECT_EQ(DepthOf(Value{Map()}), 0);
  EXPECT_EQ(DepthOf(Value{List{Value{List{}}, Number(1)}}), 1);
}

}  // namespace
}  // namespace holdfast::values
