// Tests the parsing of updates and projections.
#include <string>
#include <vector>

#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

struct ParseUpdateCase {
  std::string text;
  std::string outcome;  // without the name of the parameter
};

void ExpectOutcomes(const std::vector<ParseUpdateCase>& cases) {
  for (const ParseUpdateCase& one : cases) {
    Substitutions substitutions(
        {{"#n", "name"}},
        {{":n", N("1")}, {":s", S("x")}, {":b", B("x")}, {":l", L({})}, {":ss", Strings({"x"})}});
    EXPECT_EQ(Outcome(ParseUpdate(one.text, substitutions)),
              one.outcome == "OK" ? "OK" : "Invalid UpdateExpression: " + one.outcome)
        << one.text.substr(0, 100);
  }
}

std::string Syntax(std::string_view token, std::string_view near) {
  return "Syntax error; token: \"" + std::string(token) + "\", near: \"" + std::string(near) + "\"";
}

TEST(ParseUpdate, AcceptsTheWholeGrammar) {
  for (const char* const text : {
           "SET a = :n",
           "set a=b,#n=:s , c.d[1] = e[2].f",
           "SET a = a + :n, b = :n - b, c = (c - :n), d = (d) + (:n)",
           "SET a = if_not_exists(a, :n) + :n",
           "SET a = if_not_exists(b, if_not_exists(c, :n))",
           "SET a = list_append(a, :l), b = list_append(if_not_exists(b, :l), b)",
           "REMOVE a, b[0], b[1]",
           "ADD a :n, b :ss DELETE c :ss REMOVE d SET e = :n",
           "SET a = b, c = a REMOVE b",
           "SET size = :n",
       }) {
    ExpectOutcomes({{text, "OK"}});
  }
}

TEST(ParseUpdate, ReportsTheUnexpectedToken) {
  ExpectOutcomes({
      {"", "The expression can not be empty;"},
      {"INVALID SYNTAX HERE", Syntax("INVALID", "INVALID SYNTAX")},
      {"SET", Syntax("<EOF>", "SET")},
      {"SET _x = :n", Syntax("_", "SET _x")},
      {"SET 1a = :n", Syntax("1", "SET 1a")},
      {"SET a = ", Syntax("<EOF>", "= ")},
      {"SET a = :n,", Syntax("<EOF>", ",")},
      {"SET a = :n b = :n", Syntax("b", ":n b =")},
      {"SET :n = a", Syntax(":n", "SET :n =")},
      {"SET a-b = :n", Syntax("-", "a-b")},
      {"SET a = :n + :n + :n", Syntax("+", ":n + :n")},
      {"SET a = (:n + :n) + :n", Syntax("+", ") + :n")},
      {"SET a = (:n + :n", Syntax("<EOF>", ":n")},
      {"SET a = :n)", Syntax(")", ":n)")},
      {"SET a = if_not_exists(a, :n + :n)", Syntax("+", ":n + :n")},
      {"SET a = b = c", Syntax("=", "b = c")},
      {"ADD a b", Syntax("b", "a b")},
      {"ADD a", Syntax("<EOF>", "a")},
      {"REMOVE a :n", Syntax(":n", "a :n")},
      {"SET f(a) = :n", Syntax("(", "f(a")},
      {"SET a = ((a - :n))", "The expression has redundant parentheses;"},
  });
}

TEST(ParseUpdate, ChecksInTheOrderOfTheText) {
  const std::string value =
      "An expression attribute value used in expression is not defined; attribute value: ";
  const std::string name =
      "An expression attribute name used in the document path is not defined; attribute name: ";
  const std::string place =
      "The function is not allowed to be used this way in an expression; function: ";
  const std::string once = "The \"SET\" section can only be used once in an update expression;";
  const std::string type =
      "Incorrect operand type for operator or function; operator or function: ";
  const auto amount = [](const std::string& section, const std::string& operand) {
    return "Incorrect operand type for operator or function; operator: " + section +
           ", operand type: " + operand + ", typeSet: ALLOWED_FOR_" + section + "_OPERAND";
  };
  ExpectOutcomes({
      {"SET a = :q, #x = :n", value + ":q"},
      {"SET #x = :q", name + "#x"},
      {"SET a = :n SET b = :q", value + ":q"},
      {"SET a = :n set b = :n ADD c :s", once},
      {"SET a = :n SET b = :s + :n", type + "+, operand type: S"},
      {"SET a = :n - :l", type + "-, operand type: L"},
      {"SET a = list_append(:s, :l)", type + "list_append, operand type: S"},
      {"ADD a :s ADD b :n", amount("ADD", "STRING")},
      {"ADD a :b", amount("ADD", "Binary")},
      {"DELETE a :n", amount("DELETE", "NUMBER")},
      {"DELETE a :l", amount("DELETE", "LIST")},
      {"SET a = IF_NOT_EXISTS(a, :n)", "Invalid function name; function: IF_NOT_EXISTS"},
      {"SET a = f(b, c, d)", "Invalid function name; function: f"},
      {"SET a = f(b, :q)", value + ":q"},
      {"SET a = attribute_exists(a)",
       "The function is not allowed in an update expression; function: attribute_exists"},
      {"SET a = if_not_exists(list_append(:l, :l), :q)", place + "list_append"},
      {"SET a = if_not_exists(list_append(:q, :l), :l)", value + ":q"},
      {"SET a = list_append(:l, :l) + :n", place + "list_append"},
      {"SET a = if_not_exists(:l, :l)",
       "Operator or function requires a document path; operator or function: if_not_exists"},
      {"SET a = if_not_exists(a)",
       "Incorrect number of operands for operator or function; operator or function: "
       "if_not_exists, number of operands: 1"},
      {"REMOVE status", "Attribute name is a reserved keyword; reserved keyword: status"},
  });
}

TEST(ParseUpdate, RejectsOverlappingPaths) {
  const auto clash = [](const std::string& node, const std::string& one, const std::string& two) {
    return "Two document paths " + node +
           " with each other; must remove or rewrite one of these paths; path one: [" + one +
           "], path two: [" + two + "]";
  };
  ExpectOutcomes({
      {"SET a = :n, a.b = :n ADD c :s",
       "Incorrect operand type for operator or function; operator: ADD, operand type: STRING, "
       "typeSet: ALLOWED_FOR_ADD_OPERAND"},
      {"SET a = :n, a.b = :n", clash("overlap", "a", "a, b")},
      {"REMOVE a.b SET a = :n", clash("overlap", "a, b", "a")},
      {"SET #n = :n, b = :n, #n = :n", clash("overlap", "name", "name")},
      {"SET a[1][1] = :n, b = :n, a[0] = :n, a[1] = :n", clash("overlap", "a, [1], [1]", "a, [1]")},
      {"SET a.c = :n, a.b.c = :n, a[1] = :n", clash("conflict", "a, c", "a, [1]")},
      {"SET a.b[2] = :n REMOVE a.b.c", clash("conflict", "a, b, [2]", "a, b, c")},
      {"SET a.b = :n, a.c.d = :n, b[0] = :n, b[1] = :n REMOVE a.x, ab", "OK"},
  });
}

TEST(ParseUpdate, HandlesDeepNesting) {
  ExpectOutcomes({
      {"SET a = " + Repeat("f(", 1361) + "x" + Repeat(")", 1361),
       "Invalid function name; function: f"},
      {"SET a = " + Repeat("if_not_exists(b,", 239) + ":n" + Repeat(")", 239), "OK"},
      {"SET a = " + Repeat("(", 4000) + ":n", Syntax("<EOF>", ":n")},
  });
}

TEST(ParseProjection, IsAListOfPaths) {
  Substitutions substitutions({{"#n", "a.b"}}, {});
  const Result<std::vector<Path>> paths = ParseProjection("a.b[1] , #n,size", substitutions);
  ASSERT_TRUE(paths);
  EXPECT_EQ(*paths, (std::vector<Path>{{"a", {"b", 1U}}, {"a.b", {}}, {"size", {}}}));

  const std::string invalid = "Invalid ProjectionExpression: ";
  for (const ParseUpdateCase& one : std::vector<ParseUpdateCase>{
           {"", "The expression can not be empty;"},
           {"a,", Syntax("<EOF>", ",")},
           {",a", Syntax(",", ",a")},
           {"#n, , #n", Syntax(",", ", , #n")},
           {"!!", Syntax("!", "!!")},
           {"a, _x", Syntax("_", ", _x")},
           {"a = b", Syntax("=", "a = b")},
           {"a, year", "Attribute name is a reserved keyword; reserved keyword: year"},
           {"b, a, a[1].c",
            "Two document paths overlap with each other; must remove or rewrite one of these "
            "paths; path one: [a], path two: [a, [1], c]"},
           {"a.b, a[1]",
            "Two document paths conflict with each other; must remove or rewrite one of these "
            "paths; path one: [a, b], path two: [a, [1]]"},
       }) {
    EXPECT_EQ(Outcome(ParseProjection(one.text, substitutions)), invalid + one.outcome);
  }
}

}  // namespace
}  // namespace holdfast::expression
