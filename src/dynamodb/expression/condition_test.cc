// Tests the evaluation of conditions.
#include "dynamodb/expression/condition.h"

#include <set>
#include <string>
#include <vector>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

const values::Map& Item() {
  static const values::Map item = {
      {"five", N("5")},
      {"ten", N("10")},
      {"word", S("hello")},
      {"photo", B("\x80\x01")},
      {"happy", Bool(true)},
      {"blank", NullValue()},
      {"basket", L({N("5"), S("x"), Strings({"a", "b"})})},
      {"tree", M({{"branch", M({{"and", N("1")}})}, {"basket", L({N("-1"), N("2")})}})},
      {"tags", Strings({"a", "b", "c"})},
      {"digits", Numbers({"1", "2.0", "3"})},
      {"blobs", Binaries({"a", "b"})},
      {"wide", S("\xC3\xA9\xF0\x9D\x84\x9E")},
  };
  return item;
}

bool Evaluate(const std::string& text, const values::Map& values,
              const values::Map& item = Item()) {
  Substitutions substitutions({{"#and", "and"}}, values);
  const Result<Condition> condition = ParseCondition("ConditionExpression", text, substitutions);
  EXPECT_EQ(Outcome(condition), "OK") << text;
  return condition && Matches(*condition, item);
}

struct Case {
  std::string text;
  bool holds;
};

void ExpectAll(const values::Map& values, const std::vector<Case>& cases) {
  for (const Case& one : cases) {
    EXPECT_EQ(Evaluate(one.text, values), one.holds) << one.text;
  }
}

TEST(Condition, Compares) {
  const values::Map values = {{":v", N("5.00")}, {":s", S("5")}, {":b", B("\x7F")}};
  const std::vector<Case> cases = {
      {"five = :v", true},
      {"five <> :v", false},
      {"five <= :v", true},
      {"five >= :v", true},
      {"five < :v", false},
      {"five > :v", false},
      {"five < ten", true},
      {":v < ten", true},
      {"ten > :v", true},
      {"photo > :b", true},
      {"word > :s", true},
      {"tree.basket[0] < tree.basket[1]", true},
      // Values of different types are unequal and unordered.
      {"five = :s", false},
      {"five <> :s", true},
      {"five < :s", false},
      {"five >= :s", false},
      {"basket < ten", false},
      {"happy <= basket", false},
  };
  ExpectAll(values, cases);
}

TEST(Condition, MissingValueMatchesOnlyNotEqual) {
  const std::vector<Case> cases = {
      {"gone = :v", false},           {"gone = gone2", false},
      {"gone <> :v", true},           {"gone <> gone2", true},
      {"gone < :v", false},           {":v < gone", false},
      {"gone >= gone2", false},       {"gone BETWEEN :v AND ten", false},
      {"gone IN (:v, gone2)", false}, {"NOT gone = :v", true},
      {"contains(gone, :v)", false},  {"begins_with(gone, no2)", false},
      {"size(gone) = :v", false},     {"tree.branch.gone = :v", false},
      {"basket[9] = :v", false},      {"five.a = :v", false},
      {"basket.a = :v", false},       {"tree[0] = :v", false},
  };
  ExpectAll({{":v", N("5")}}, cases);
}

TEST(Condition, EvaluatesBetweenAndIn) {
  const values::Map values = {
      {":low", N("4")}, {":v", N("5")}, {":s", S("x")}, {":set", Strings({"b", "a"})}};
  const std::vector<Case> cases = {
      {"five BETWEEN :low AND :v", true},   {"five BETWEEN :v AND :v", true},
      {"ten BETWEEN :low AND :v", false},   {"word BETWEEN :low AND :v", false},
      {"five BETWEEN ten AND :low", false}, {"five BETWEEN basket AND tree", false},
      {"five IN (:s, word, :v)", true},     {"five IN (:s, word)", false},
      {"basket[2] IN (:set)", true},        {"size(word) IN (five)", true},
  };
  ExpectAll(values, cases);
}

TEST(Condition, TestsAttributes) {
  const values::Map values = {{":n", S("N")}, {":ss", S("SS")}, {":null", S("NULL")}};
  const std::vector<Case> cases = {
      {"attribute_exists(tree.branch.#and)", true},
      {"attribute_exists(tree.gone)", false},
      {"attribute_not_exists(gone.gone)", true},
      {"attribute_not_exists(blank)", false},
      {"attribute_type(five, :n)", true},
      {"attribute_type(word, :n)", false},
      {"attribute_type(tags, :ss)", true},
      {"attribute_type(blank, :null)", true},
      {"attribute_type(gone, :null)", false},
      {"attribute_type(size(word), :n)", true},
      {"attribute_type(:n, :n)", false},
  };
  ExpectAll(values, cases);
}

TEST(Condition, EvaluatesBeginsWithAndContains) {
  const values::Map values = {{":he", S("he")},
                              {":ll", S("ll")},
                              {":a", S("a")},
                              {":b", B("\x01")},
                              {":ab", B("a")},
                              {":two", N("2")},
                              {":set", Strings({"b", "a"})},
                              {":five", N("5")}};
  const std::vector<Case> cases = {
      {"begins_with(word, :he)", true},   {"begins_with(word, :ll)", false},
      {"begins_with(:he, word)", false},  {"begins_with(photo, :b)", false},
      {"begins_with(word, :b)", false},   {"begins_with(five, :he)", false},
      {"contains(word, :ll)", true},      {"contains(word, :a)", false},
      {"contains(photo, :b)", true},      {"contains(word, :b)", false},
      {"contains(tags, :a)", true},       {"contains(tags, :he)", false},
      {"contains(tags, :two)", false},    {"contains(digits, :two)", true},
      {"contains(digits, :five)", false}, {"contains(blobs, :a)", false},
      {"contains(basket, :set)", true},   {"contains(basket, :a)", false},
      {"contains(tree, :a)", false},
  };
  ExpectAll(values, cases);
}

TEST(Condition, EvaluatesSize) {
  const values::Map values = {{":5", N("5")}, {":3", N("3")}, {":2", N("2")}, {":s", S("x")}};
  const std::vector<Case> cases = {
      {"size(word) = :5", true},   {"size(word) = five", true}, {"size(word) = :s", false},
      {"size(word) <> :s", true},  {"size(word) > :2", true},   {"size(tags) = :3", true},
      {"size(digits) = :3", true}, {"size(blobs) = :2", true},  {"size(basket) = :3", true},
      {"size(tree) = :2", true},   {"size(photo) = :2", true},  {"size(five) = :2", false},
      {"size(five) <> :2", true},  {"size(blank) < :2", false}, {"size(happy) < :2", false},
      {"size(wide) = :3", true},  // in UTF-16
  };
  ExpectAll(values, cases);
}

TEST(Condition, BindsNotThenAndThenOr) {
  const std::vector<Case> cases = {
      {"five < ten OR ten < five AND ten < five", true},
      {"(five < ten OR ten < five) AND ten < five", false},
      {"NOT five < ten AND ten < five", false},
      {"NOT (five < ten AND ten < five)", true},
      {"NOT NOT five < ten", true},
      {"five BETWEEN five2 AND ten AND five < ten", false},
      {"ten < five OR ten < five OR five < ten", true},
  };
  ExpectAll({}, cases);
}

TEST(Condition, SearchesLongValuesInLinearTime) {
  const std::string half(200'000, 'a');
  const values::Map item = {{"word", S(half + half)}};
  EXPECT_FALSE(Evaluate("contains(word, :v)", {{":v", S(half + "b")}}, item));
  EXPECT_TRUE(Evaluate("contains(word, :v)", {{":v", S(half)}}, item));
  EXPECT_TRUE(Evaluate("contains(word, :v)", {{":v", S("")}}, item));
}

TEST(Condition, VisitsEveryPath) {
  Substitutions substitutions({{"#and", "and"}}, {{":v", S("S")}});
  const Result<Condition> condition = ParseCondition(
      "FilterExpression",
      "a.b = :v AND NOT (size(c[0]) IN (d, :v) OR e BETWEEN f AND :v) AND attribute_exists(#and) "
      "AND attribute_type(g, :v) AND begins_with(h, i) AND contains(a, j)",
      substitutions);
  ASSERT_TRUE(condition);
  std::set<std::string> attributes;
  ForEachPath(*condition, [&](const Path& path) { attributes.insert(path.attribute); });
  EXPECT_EQ(attributes,
            (std::set<std::string>{"a", "and", "c", "d", "e", "f", "g", "h", "i", "j"}));
}

// The text of a condition and its expected result.
struct Formula {
  std::string text;
  bool holds = false;
};

// Uses parentheses only where the grammar needs them, so that precedence is tested.
Formula MakeFormula(int depth, int outer) {
  const int kind = depth == 0 ? 0 : *rc::gen::inRange(0, 4);
  if (kind == 0) {
    const bool holds = *rc::gen::arbitrary<bool>();
    return {holds ? "five < ten" : "ten < five", holds};
  }
  const int strength = 4 - kind;  // OR 1, AND 2, NOT 3
  Formula made;
  if (strength == 3) {
    const Formula inner = MakeFormula(depth - 1, 3);
    made = {"NOT " + inner.text, !inner.holds};
  } else {
    const Formula left = MakeFormula(depth - 1, strength);
    const Formula right = MakeFormula(depth - 1, strength + 1);
    made = strength == 2 ? Formula{left.text + " AND " + right.text, left.holds && right.holds}
                         : Formula{left.text + " OR " + right.text, left.holds || right.holds};
  }
  return strength < outer ? Formula{"(" + made.text + ")", made.holds} : made;
}

RC_GTEST_PROP(Condition, RandomFormulasEvaluateCorrectly, ()) {
  const Formula formula = MakeFormula(5, 0);
  RC_ASSERT(Evaluate(formula.text, {}) == formula.holds);
}

}  // namespace
}  // namespace holdfast::expression
