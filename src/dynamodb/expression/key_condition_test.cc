// Tests the validation of key conditions and their conversion to ranges.
#include <string>
#include <vector>

#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

Result<Condition> Parse(const std::string& text) {
  Substitutions substitutions(
      {{"#p", "p"}, {"#s", "s"}},
      {{":a", S("a")}, {":b", S("b")}, {":n", N("1")}, {":true", Bool(true)}});
  return ParseCondition("KeyConditionExpression", text, substitutions);
}

struct KeyCase {
  std::string text;
  std::string outcome;
};

TEST(KeyCondition, RejectsUnsupportedConditions) {
  const std::string one = "KeyConditionExpressions must only contain one condition per key";
  const std::string nested = "KeyConditionExpressions cannot have conditions on nested attributes";
  const std::string no_operator = "Invalid operator used in KeyConditionExpression: ";
  const std::string attributes = "Invalid condition in KeyConditionExpression: ";
  for (const KeyCase& invalid : std::vector<KeyCase>{
           {"p = :a AND p = :b", one},
           {"p = :a AND #p > :b", one},
           {"p = :a AND s <> :b AND s = :a", one},
           {"p = :a AND contains(p, :b)", one},
           {"p = :a AND p.x = :b", nested},
           {"p = :a AND begins_with(s[0], :b)", nested},
           {"p = :a OR s = :b", no_operator + "OR"},
           {"NOT s = :b AND p = :a", no_operator + "NOT"},
           {"p = :a AND s <> :b", no_operator + "<>"},
           {"p = :a AND s IN (:b)", no_operator + "IN"},
           {"p = :a AND attribute_exists(s)", no_operator + "attribute_exists"},
           {"p = :a AND contains(s, :b)", no_operator + "contains"},
           {"p = :a AND begins_with(:b, s)", no_operator + "begins_with"},
           {"p = :a AND size(s) > :n", "KeyConditionExpressions cannot contain nested operations"},
           {"p = s", attributes + "Multiple attribute names used in one condition"},
           {":a = :b", attributes + "No attribute names used in a condition"},
           {"p = :a AND s < :true",
            "Incorrect operand type for operator or function; operator or function: <, operand "
            "type: BOOL"},
           {"p = :a AND dog(s, :b)", "Invalid function name; function: dog"},
       }) {
    EXPECT_EQ(Outcome(Parse(invalid.text)), "Invalid KeyConditionExpression: " + invalid.outcome)
        << invalid.text;
  }
}

TEST(KeyCondition, MustMatchTheKeySchema) {
  const std::string missed = "Query condition missed key schema element: ";
  const std::string unsupported = "Query key condition not supported";
  for (const KeyCase& one : std::vector<KeyCase>{
           {"p = :a", "OK"},
           {"(s = :a) AND (#p = :a)", "OK"},
           {"s = :a", missed + "p"},
           {"s > :a AND z > :b", missed + "p"},
           {"p = :a AND z = :b", missed + "s"},
           {"p > :a", unsupported},
           {"begins_with(p, :a) AND s = :b", unsupported},
           {"z = :a AND p BETWEEN :a AND :b", unsupported},
           {"p = :a AND s > :a AND z = :b",
            "The number of query conditions (3) exceeds the number of key attributes defined in "
            "the schema (2)"},
       }) {
    const Result<Condition> condition = Parse(one.text);
    ASSERT_TRUE(condition) << one.text;
    EXPECT_EQ(Outcome(ToKeyRange(*condition, {{"p"}, {"s"}})), one.outcome) << one.text;
  }
  EXPECT_EQ(Outcome(ToKeyRange(*Parse("p = :a AND s = :b"), {{"p"}, {}})),
            "The number of query conditions (2) exceeds the number of key attributes defined in "
            "the schema (1)");
  EXPECT_EQ(Outcome(ToKeyRange(*Parse("p = :a AND s = :b"), {{"p"}, {}, true})), unsupported);
}

TEST(KeyCondition, UsesSeveralAttributesFromLeftToRight) {
  const std::string equal = " must have equality conditions specified in the query";
  const std::string because = equal + " because a condition is present on key attribute ";
  for (const KeyCase& one : std::vector<KeyCase>{
           {"q = :a AND p = :a", "OK"},
           {"p = :a AND q = :a AND x > :a", "OK"},
           {"begins_with(z, :a) AND y = :a AND x = :a AND p = :a AND q = :a", "OK"},
           {"p = :a", "HASH key attributes q" + equal},
           {"p > :a AND x = :a", "HASH key attributes p, q" + equal},
           {"p = :a AND q = :a AND z = :a", "RANGE key attributes x, y" + because + "z"},
           {"p = :a AND q = :a AND x > :a AND y = :a", "RANGE key attributes x" + because + "y"},
           {"p = :a AND q = :a AND x = :a AND s = :a",
            "Query condition missed key schema element: y"},
       }) {
    const KeyNames names{.partition = {"p", "q"}, .sort = {"x", "y", "z"}, .is_index = true};
    EXPECT_EQ(Outcome(ToKeyRange(*Parse(one.text), names)), one.outcome) << one.text;
  }
}

// Formats the range in interval notation.
std::string Show(const KeyRange& range) {
  const auto text = [](const Value& value) { return *value.As<std::string>(); };
  std::string shown = text(range.partition.front()) + " ";
  if (range.prefix) {
    return shown + text(*range.prefix) + "*";
  }
  shown += range.low ? (range.low->inclusive ? "[" : "(") + text(range.low->value) : "(";
  shown += ",";
  return shown + (range.high ? text(range.high->value) + (range.high->inclusive ? "]" : ")") : ")");
}

TEST(KeyCondition, ConvertsToARange) {
  for (const KeyCase& one : std::vector<KeyCase>{
           {"p = :a", "a (,)"},
           {":a = p AND s = :b", "a [b,b]"},
           {"p = :a AND s < :b", "a (,b)"},
           {"p = :a AND s <= :b", "a (,b]"},
           {"p = :a AND s > :b", "a (b,)"},
           {"p = :a AND s >= :b", "a [b,)"},
           {"p = :a AND :b < s", "a (b,)"},
           {"p = :a AND :b <= s", "a [b,)"},
           {"p = :a AND :b > s", "a (,b)"},
           {":b >= s AND p = :a", "a (,b]"},
           {"p = :b AND s BETWEEN :a AND :b", "b [a,b]"},
           {"p = :a AND begins_with(s, :b)", "a b*"},
       }) {
    const Result<KeyRange> range = ToKeyRange(*Parse(one.text), {{"p"}, {"s"}});
    ASSERT_TRUE(range) << one.text;
    EXPECT_EQ(Show(*range), one.outcome) << one.text;
  }
}

}  // namespace
}  // namespace holdfast::expression
