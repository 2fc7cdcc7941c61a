// Tests the application of updates to items.
#include "dynamodb/expression/update.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

const values::Map& Values() {
  static const values::Map values = {{":n", N("7")},      {":s", S("new")},
                                     {":l", L({S("x")})}, {":ab", Strings({"a", "b"})},
                                     {":m", M({})},       {":12", Numbers({"1", "2"})}};
  return values;
}

struct UpdateCase {
  std::string text;
  values::Map before;
  values::Map after;
};

void ExpectUpdates(const std::vector<UpdateCase>& cases) {
  for (const UpdateCase& one : cases) {
    Substitutions substitutions({}, Values());
    const Result<Update> update = ParseUpdate(one.text, substitutions);
    ASSERT_EQ(Outcome(update), "OK") << one.text;
    values::Map item = one.before;
    const Status status = Apply(*update, item);
    EXPECT_TRUE(status) << one.text << ": " << status.error().message;
    EXPECT_EQ(item, one.after) << one.text;
  }
}

std::string ErrorMessage(const std::string& text, values::Map item) {
  Substitutions substitutions({}, Values());
  const Result<Update> update = ParseUpdate(text, substitutions);
  EXPECT_EQ(Outcome(update), "OK") << text;
  const Status status = Apply(*update, item);
  return status ? "OK" : status.error().message;
}

TEST(Update, AssignmentsSeeTheOriginalItem) {
  ExpectUpdates({
      {"SET a = :s", {}, {{"a", S("new")}}},
      {"SET a = b, b = a", {{"a", N("1")}, {"b", N("2")}}, {{"a", N("2")}, {"b", N("1")}}},
      {"REMOVE a SET b = a", {{"a", N("1")}}, {{"b", N("1")}}},
      {"SET a = a + :n, b = :n - a", {{"a", N("1.5")}}, {{"a", N("8.5")}, {"b", N("5.5")}}},
      {"SET a = if_not_exists(a, :n) + :n", {}, {{"a", N("14")}}},
      {"SET a = if_not_exists(b, if_not_exists(c, :n))",
       {{"c", S("c")}},
       {{"a", S("c")}, {"c", S("c")}}},
      {"SET a = list_append(a, :l)", {{"a", L({N("1")})}}, {{"a", L({N("1"), S("x")})}}},
      {"SET a = list_append(:l, a)", {{"a", L({N("1")})}}, {{"a", L({S("x"), N("1")})}}},
      {"SET a = list_append(if_not_exists(a, :l), :l)", {}, {{"a", L({S("x"), S("x")})}}},
  });
}

TEST(Update, ChangesNestedValues) {
  const Value list = L({N("0"), N("1"), N("2")});
  ExpectUpdates({
      {"SET a.b = :n REMOVE a.c", {{"a", M({{"c", N("1")}})}}, {{"a", M({{"b", N("7")}})}}},
      {"SET a[0].b[1] = :n",
       {{"a", L({M({{"b", list}})})}},
       {{"a", L({M({{"b", L({N("0"), N("7"), N("2")})}})})}}},
      {"SET a[9] = :n, a[5] = :s",
       {{"a", list}},
       {{"a", L({N("0"), N("1"), N("2"), S("new"), N("7")})}}},
      {"REMOVE a[0], a[2]", {{"a", list}}, {{"a", L({N("1")})}}},
      // Indexes refer to the list before the update.
      {"REMOVE a[0] SET a[2] = :n", {{"a", list}}, {{"a", L({N("1"), N("7")})}}},
      {"REMOVE a[3] SET a[9] = :n", {{"a", list}}, {{"a", L({N("0"), N("1"), N("2"), N("7")})}}},
      {"REMOVE a[17], b, c.d", {{"a", list}, {"c", M({})}}, {{"a", list}, {"c", M({})}}},
      {"REMOVE a.b", {{"a", M({{"b", N("1")}})}}, {{"a", M({})}}},
      {"REMOVE a[0]", {{"a", L({N("1")})}}, {{"a", L({})}}},
      {"ADD a[0] :n, a[9] :n", {{"a", list}}, {{"a", L({N("7"), N("1"), N("2"), N("7")})}}},
  });
}

TEST(Update, AddsAndDeletesMembers) {
  ExpectUpdates({
      {"ADD a :n", {{"a", N("-7")}}, {{"a", N("0")}}},
      {"ADD a :n, b :ab", {}, {{"a", N("7")}, {"b", Strings({"a", "b"})}}},
      {"ADD a :ab", {{"a", Strings({"b", "c", "A"})}}, {{"a", Strings({"A", "a", "b", "c"})}}},
      {"ADD a :12", {{"a", Numbers({"1.0", "-3"})}}, {{"a", Numbers({"-3", "1", "2"})}}},
      {"DELETE a :ab", {{"a", Strings({"b", "c"})}}, {{"a", Strings({"c"})}}},
      {"DELETE a :ab", {{"a", Strings({"c"})}}, {{"a", Strings({"c"})}}},
      // A set that becomes empty is removed.
      {"DELETE a :ab, m.b :12",
       {{"a", Strings({"a"})}, {"m", M({{"b", Numbers({"2"})}})}},
       {{"m", M({})}}},
      {"DELETE a :ab", {{"b", N("1")}}, {{"b", N("1")}}},
  });
}

TEST(Update, ReportsErrors) {
  const std::string type = "An operand in the update expression has an incorrect data type";
  const std::string attribute =
      "The provided expression refers to an attribute that does not exist in the item";
  const std::string path =
      "The document path provided in the update expression is invalid for update";
  const values::Map item = {
      {"n", N("1")}, {"s", S("x")}, {"l", L({})}, {"m", M({})}, {"ss", Strings({"a"})}};
  struct FailureCase {
    std::string text;
    std::string message;
  };
  for (const FailureCase& one : std::vector<FailureCase>{
           {"SET a = b", attribute},
           {"SET x = :s, y = x", attribute},
           {"SET a = a + :n", attribute},
           {"SET a = list_append(:l, m.l)", attribute},
           {"SET a = s + :n", type},
           {"SET a = list_append(s, :l)", type},
           {"ADD s :n", type},
           {"ADD n :ab", type},
           {"ADD ss :12", type},
           {"DELETE l :ab", type},
           {"DELETE ss :12", type},
           {"SET a.b = :n", path},
           {"SET s.b = :n", path},
           {"SET l.b = :n", path},
           {"SET m[0] = :n", path},
           {"SET l[0].a = :n", path},
           {"REMOVE a.b", path},
           {"REMOVE s[0]", path},
           {"ADD a.b :n", path},
           {"DELETE a.b :ab", path},
       }) {
    EXPECT_EQ(ErrorMessage(one.text, item), one.message) << one.text;
  }
  const std::string largest = std::string(38, '9') + std::string(88, '0');
  EXPECT_EQ(ErrorMessage("SET a = a + a", {{"a", N(largest)}}),
            "Number overflow. Attempting to store a number with magnitude larger than supported "
            "range");
}

TEST(Update, RemovingFromAMissingItemSucceeds) {
  EXPECT_EQ(ErrorMessage("REMOVE a.b, c[0]", {}), "OK");
  EXPECT_NE(ErrorMessage("SET a.b = :n", {}), "OK");
}

TEST(Update, ListsUpdatedPaths) {
  Substitutions substitutions({}, Values());
  const Result<Update> update =
      ParseUpdate("ADD a :n DELETE b.c :ab REMOVE d[1] SET e = f", substitutions);
  ASSERT_TRUE(update);
  EXPECT_EQ(UpdatedPaths(*update),
            (std::vector<Path>{{"e", {}}, {"d", {1U}}, {"a", {}}, {"b", {"c"}}}));
}

// Compares an update with several removals and assignments with applying them one by one.
RC_GTEST_PROP(Update, ListIndexesReferToTheOriginalItem, ()) {
  const int size = *rc::gen::inRange(0, 6);
  values::List list;
  values::List expected;
  std::string set;
  std::string remove;
  for (int i = 0; i < size + 3; ++i) {
    const int node = *rc::gen::inRange(0, 3);
    const std::string element = " l[" + std::to_string(i) + "]";
    if (i < size) {
      list.push_back(values::Number(i));
    }
    if (node == 1) {
      set += (set.empty() ? " SET" : ",") + element + " = :n";
      expected.push_back(N("7"));
    } else if (node == 2) {
      remove += (remove.empty() ? " REMOVE" : ",") + element;
    } else if (i < size) {
      expected.push_back(values::Number(i));
    }
  }
  if (set.empty() && remove.empty()) {
    return;
  }
  Substitutions substitutions({}, Values());
  const Result<Update> update =
      ParseUpdate(*rc::gen::arbitrary<bool>() ? set + remove : remove + set, substitutions);
  values::Map item = {{"l", L(list)}};
  RC_ASSERT(update.ok());
  RC_ASSERT(Apply(*update, item).ok());
  RC_ASSERT(item == (values::Map{{"l", L(expected)}}));
}

}  // namespace
}  // namespace holdfast::expression
