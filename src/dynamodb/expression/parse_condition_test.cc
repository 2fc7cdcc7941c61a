// Tests the parsing of conditions, reserved words and placeholders.
#include <string>
#include <vector>

#include "dynamodb/expression/reserved_words.h"
#include "dynamodb/expression/test_values.h"

namespace holdfast::expression {
namespace {

Substitutions Defined() {
  return {{{"#n", "name"}, {"#dot", "a.b"}},
          {{":s", S("x")},
           {":t", S("S")},
           {":n", N("5")},
           {":m", N("10")},
           {":b", B("hi")},
           {":true", Bool(true)},
           {":null", NullValue()},
           {":l", L({})},
           {":ss", Strings({"x"})}}};
}

struct ParseConditionCase {
  std::string text;
  std::string outcome;  // without the name of the parameter
};

void ExpectOutcomes(const std::vector<ParseConditionCase>& cases) {
  for (const ParseConditionCase& one : cases) {
    Substitutions substitutions = Defined();
    const std::string outcome =
        Outcome(ParseCondition("FilterExpression", one.text, substitutions));
    EXPECT_EQ(outcome, one.outcome == "OK" ? "OK" : "Invalid FilterExpression: " + one.outcome)
        << one.text.substr(0, 100);
  }
}

std::string Syntax(std::string_view token, std::string_view near) {
  return "Syntax error; token: \"" + std::string(token) + "\", near: \"" + std::string(near) + "\"";
}

TEST(ParseCondition, AcceptsTheWholeGrammar) {
  for (const char* const text : {
           "a = :s",
           ":s=a",
           "a <> :s",
           " a  <\t:n ",
           "a <= b",
           "a.b[3].#n[0][1] > :n",
           "a [ 3 ] . b = :s",
           "#dot = :s",
           "size(a) >= :n",
           "size(:s) = :n",
           "size(a) = size(b)",
           "a IN (:s, b, size(c))",
           "a in (:s)",
           "a bEtWeEn :n aNd :m",
           "a BETWEEN :n AND :m AND b = :s",
           "a BETWEEN b AND c",
           "attribute_exists (a.b)",
           "attribute_not_exists(#n)",
           "attribute_type(a, :t)",
           "attribute_type(:s, :t)",
           "begins_with(a, :s)",
           "begins_with(:s, a)",
           "contains(a, :true)",
           "contains(:ss, a)",
           "NOT a = :s",
           "NOT NOT NOT (a = :s OR b = :s)",
           "a = :s AND b = :s OR NOT c = :s and d = :s",
           "(a = :s AND (b = :s OR c = :s))",
           "(a) = (:s)",
           "(a) IN ((:s), (b))",
           "NOT (a) = :s",
           "((a) = :s)",
           "(a BETWEEN (:n) AND (:m))",
           "(attribute_exists((a)))",
           "(size(a)) = :n",
           "a_1 = :s",
           "size = :s",
       }) {
    ExpectOutcomes({{text, "OK"}});
  }
}

TEST(ParseCondition, ReportsTheUnexpectedToken) {
  ExpectOutcomes({
      {"", "The expression can not be empty;"},
      {"  ", "The expression can not be empty;"},
      {"a", Syntax("<EOF>", "a")},
      {"a =", Syntax("<EOF>", "=")},
      {"a = ", Syntax("<EOF>", "= ")},
      {"a == :s", Syntax("=", "== :s")},
      {"a = = :s", Syntax("=", "= = :s")},
      {"a != :s", Syntax("!", "a !=")},
      {"a = 10", Syntax("10", "= 10")},
      {"_a = :s", Syntax("_", "_a")},
      {"a._b = :s", Syntax("_", "._b")},
      {"a.1b = :s", Syntax("1", ".1b")},
      {"attribute_exists(_x)", Syntax("_", "(_x")},
      {"\xEF\xBB\xBF"
       "a = :s",
       Syntax("\xEF\xBB\xBF",
              "\xEF\xBB\xBF"
              "a")},
      {"a = :s b = :s", Syntax("b", ":s b =")},
      {"a = :s AND", Syntax("<EOF>", "AND")},
      {"a = :s AND NOT", Syntax("<EOF>", "NOT")},
      {"a = :s OR OR b = :s", Syntax("OR", "OR OR b")},
      {"a = :s = :s", Syntax("=", ":s = :s")},
      {"a AND b = :s", Syntax("AND", "a AND b")},
      {"a IN ()", Syntax(")", "()")},
      {"a IN :s", Syntax(":s", "IN :s")},
      {"a IN (:s", Syntax("<EOF>", ":s")},
      {"a BETWEEN :n", Syntax("<EOF>", ":n")},
      {"a BETWEEN :n OR :m", Syntax("OR", ":n OR :m")},
      {"a BETWEEN (:n AND :m)", Syntax("AND", ":n AND :m")},
      {"attribute_exists()", Syntax(")", "()")},
      {"attribute_exists(a = :s)", Syntax("=", "a = :s")},
      {"attribute_exists(NOT a)", Syntax("NOT", "(NOT a")},
      {"a = (NOT b = :s)", Syntax("NOT", "(NOT b")},
      {"a[:n] = :s", Syntax(":n", "[:n]")},
      {"a[#n] = :s", Syntax("#n", "[#n]")},
      {"a.and = :s", Syntax("and", ".and =")},
      {"a + :n = :m", Syntax("+", "a + :n")},
      {"(a)", Syntax("<EOF>", ")")},
      {"(a).b = :s", Syntax(".", ").b")},
      {"(a)[0] = :s", Syntax("[", ")[0")},
      {"a.(b) = :s", Syntax("(", ".(b")},
      {"(a) = :s)", Syntax(")", ":s)")},
      {"(a = :s) = :s", Syntax("=", ") = :s")},
      {"() = :s", Syntax(")", "() =")},
      {"# = :s", Syntax("#", "# =")},
      {"a = :", Syntax(":", "= :")},
      // Syntax errors are reported before all other errors.
      {"foo(:missing) AND year =", Syntax("<EOF>", "=")},
  });
}

TEST(ParseCondition, RejectsRedundantParentheses) {
  const std::string redundant = "The expression has redundant parentheses;";
  ExpectOutcomes({
      {"((a = :s))", redundant},
      {"((a)) = :s", redundant},
      {"((a = :s)) AND (b = :missing)", redundant},
      {"a BETWEEN ((:n)) AND :m", redundant},
      {"attribute_exists(((a)))", redundant},
      {"NOT ((a = :s))", redundant},
  });
}

TEST(ParseCondition, ResolvesNamesFromLeftToRight) {
  const std::string value =
      "An expression attribute value used in expression is not defined; attribute value: ";
  const std::string name =
      "An expression attribute name used in the document path is not defined; attribute name: ";
  const std::string reserved = "Attribute name is a reserved keyword; reserved keyword: ";
  ExpectOutcomes({
      {"a = :v", value + ":v"},
      {"a.#x = :v", name + "#x"},
      {":v = #x", value + ":v"},
      {"year = :v", reserved + "year"},
      {"a = :v AND year = :s", value + ":v"},
      {"a.Year = :s", reserved + "Year"},
      {"foo(#x)", name + "#x"},
      {"attribute_exists(a) OR b = :v", value + ":v"},
      {"begins_with(a, :n) AND b = :v",
       "Incorrect operand type for operator or function; operator or function: begins_with, "
       "operand type: N"},
      {"a[2147483647] = :s", "OK"},
      {"a[2147483648] = :s", "List index is not within the allowable range; index: [2147483648]"},
      {"a[99999999999999999999] = :s",
       "List index is not within the allowable range; index: [99999999999999999999]"},
  });
}

TEST(ParseCondition, ChecksThePositionOfFunctions) {
  const std::string place =
      "The function is not allowed to be used this way in an expression; function: ";
  const std::string path = "Operator or function requires a document path; operator or function: ";
  const auto count = [](const std::string& function, int operands) {
    return "Incorrect number of operands for operator or function; operator or function: " +
           function + ", number of operands: " + std::to_string(operands);
  };
  ExpectOutcomes({
      {"ATTRIBUTE_EXISTS(a)", "Invalid function name; function: ATTRIBUTE_EXISTS"},
      {"foo(a) AND bar(a)", "Invalid function name; function: foo"},
      {"if_not_exists(a, :s) = :s",
       "The function is not allowed in a condition expression; function: if_not_exists"},
      {"attribute_exists(a) = :s", place + "attribute_exists"},
      {"size(a)", place + "size"},
      {"(size(a))", place + "size"},
      {"NOT size(a) OR a = :s", place + "size"},
      {"size(attribute_exists(a)) > :n", place + "attribute_exists"},
      {"attribute_exists(size(a))", path + "attribute_exists"},
      {"attribute_not_exists(:s)", path + "attribute_not_exists"},
      {"attribute_exists(a, b)", count("attribute_exists", 2)},
      {"begins_with(a)", count("begins_with", 1)},
      {"size(a, b) = :n", count("size", 2)},
  });
}

TEST(ParseCondition, ChecksTheTypesOfValues) {
  const auto type = [](const std::string& function, const std::string& name) {
    return "Incorrect operand type for operator or function; operator or function: " + function +
           ", operand type: " + name;
  };
  const std::string types = "{S,SS,N,NS,B,BS,BOOL,NULL,L,M}";
  const std::string bounds = "; lower bound operand: AttributeValue: ";
  const std::string upper = ", upper bound operand: AttributeValue: ";
  const std::string distinct =
      "The first operand must be distinct from the remaining operands for this operator or "
      "function; operator: ";
  ExpectOutcomes({
      {"a = :l", "OK"},
      {"a < :l", type("<", "L")},
      {":true >= a", type(">=", "BOOL")},
      {"a > :ss", type(">", "SS")},
      {"a BETWEEN :null AND :null", type("BETWEEN", "NULL")},
      {"begins_with(size(a), :s)", type("begins_with", "N")},
      {"size(size(a)) = :n", type("size", "N")},
      {"size(:true) = :n", type("size", "BOOL")},
      {"attribute_type(a, :n)", type("attribute_type", "N")},
      {"attribute_type(a, b)", type("attribute_type", types)},
      {"attribute_type(a, :s)",
       "Invalid attribute type name found; type: x, valid types: " + types},
      {"a BETWEEN :m AND :n",
       "The BETWEEN operator requires upper bound to be greater than or equal to lower bound" +
           bounds + "{N:10}" + upper + "{N:5}"},
      {"a BETWEEN :b AND :s",
       "The BETWEEN operator requires same data type for lower and upper bounds" + bounds +
           "{B:aGk=}" + upper + "{S:x}"},
      {"a.b[1] = a.b[1]", distinct + "=, first operand: [a, b, [1]]"},
      {"a BETWEEN a AND :n", distinct + "BETWEEN, first operand: [a]"},
      {"contains(#n, #n)", distinct + "contains, first operand: [name]"},
  });
}

TEST(ParseCondition, LimitsBytesOperatorsAndChoices) {
  const auto operators = [](int count) {
    return "The expression contains too many operators; operator count: " + std::to_string(count);
  };
  const std::string longest = std::string(4091, 'a') + " = :s";
  ExpectOutcomes({
      {longest, "OK"},
      {"b" + longest,
       "Expression size has exceeded the maximum allowed size; expression size: 4097"},
      {"a = :s" + Repeat(" OR a = :s", 149), "OK"},  // 299 operators
      {"NOT a = :s" + Repeat(" OR a = :s", 149), "OK"},
      {"a = :s" + Repeat(" OR a = :s", 150), operators(301)},
      {Repeat("NOT ", 299) + "a = :s", "OK"},
      {Repeat("NOT ", 300) + "a = :s", operators(301)},
      {"size(a) = :n" + Repeat(" OR size(a) = :n", 100), operators(302)},
      {"a IN (:s" + Repeat(",:s", 99) + ")", "OK"},
      {"a IN (:s" + Repeat(",:s", 100) + ")",
       "The IN operator is provided with too many operands; number of operands: 101"},
  });
}

TEST(ParseCondition, HandlesDeepNesting) {
  const std::string missing =
      "An expression attribute value used in expression is not defined; attribute value: :u";
  const auto nested = [](std::string_view open, std::string_view inner, int depth) {
    return Repeat(open, depth) + std::string(inner) + Repeat(")", depth);
  };
  ExpectOutcomes({
      {Repeat("(", 4090) + "a = :s", Syntax("<EOF>", ":s")},
      {nested("(", "a = :s", 2045), "The expression has redundant parentheses;"},
      {"a = :s" + Repeat(")", 1500), Syntax(")", ":s))")},
      {nested("NOT(", "a=:s", 299), "OK"},
      {nested("NOT(", "a=:s", 818),
       "The expression contains too many operators; operator count: 819"},
      {nested("(a=:s OR ", "a=:s", 149), "OK"},
      {nested("(a=:s OR ", "a=:s", 409),
       "The expression contains too many operators; operator count: 819"},
      {nested("(a=:s AND ", "b=:u", 350), missing},
      {nested("f(", "x", 1365), "Invalid function name; function: f"},
      {"a BETWEEN " + Repeat("(", 2000) + ":n AND :m", Syntax("AND", ":n AND :m")},
  });
}

TEST(ParseCondition, LimitsTheExpansionOfPlaceholders) {
  Substitutions substitutions({{"#long", std::string(65'535, 'x')}},
                              {{":large", S(std::string(400'000, 'x'))}, {":s", S("x")}});
  EXPECT_EQ(Outcome(ParseCondition("ConditionExpression", "#long=:s" + Repeat(" OR #long=:s", 20),
                                   substitutions)),
            "Invalid ConditionExpression: Expression size has exceeded the maximum allowed size;");
  EXPECT_EQ(Outcome(ParseCondition("ConditionExpression", "a=:large" + Repeat(" OR a=:large", 100),
                                   substitutions)),
            "Invalid ConditionExpression: Expression size has exceeded the maximum allowed size;");
}

TEST(ReservedWords, IgnoresLetterCase) {
  for (const char* const word : {"ABORT", "abort", "Name", "status", "ZONE", "TIMESTAMP", "ttl"}) {
    EXPECT_TRUE(IsReserved(word)) << word;
  }
  for (const char* const word : {"", "A", "ABORTED", "pk", "size", "ZONES", "name_", "a b"}) {
    EXPECT_FALSE(IsReserved(word)) << word;
  }
  EXPECT_FALSE(IsReserved(std::string(5000, 'A')));
}

TEST(Substitutions, ChecksPlaceholders) {
  const auto check = [](std::map<std::string, std::string> names, values::Map values) {
    const Status status = Substitutions(std::move(names), std::move(values)).Check();
    return status ? "OK" : status.error().message;
  };
  EXPECT_EQ(check({{"#a_1", "b"}}, {{":1", S("x")}}), "OK");
  EXPECT_EQ(check({{"a", "b"}}, {}),
            "ExpressionAttributeNames contains invalid key: Syntax error; key: \"a\"");
  EXPECT_EQ(check({{"#a-b", "b"}}, {}),
            "ExpressionAttributeNames contains invalid key: Syntax error; key: \"#a-b\"");
  EXPECT_EQ(check({}, {{":", S("x")}}),
            "ExpressionAttributeValues contains invalid key: Syntax error; key: \":\"");
  EXPECT_EQ(check({{"#a", ""}}, {}),
            "ExpressionAttributeNames contains invalid value: Empty attribute name for key #a");
  EXPECT_EQ(check({{"#" + std::string(255, 'a'), "b"}}, {}),
            "ExpressionAttributeNames contains invalid key: The expression attribute map contains "
            "a key that is too long; size of key: 256");
  EXPECT_NE(check({{"#a", std::string(65'536, 'a')}}, {}).find("less than 65536 bytes"),
            std::string::npos);
}

TEST(Substitutions, ReportsUnusedPlaceholders) {
  Substitutions substitutions = {{{"#a", "a"}, {"#b", "b"}}, {{":v", S("x")}, {":w", S("x")}}};
  ASSERT_TRUE(ParseCondition("ConditionExpression", "#a = :v OR #a = :v", substitutions));
  EXPECT_EQ(substitutions.CheckAllUsed().error().message,
            "Value provided in ExpressionAttributeNames unused in expressions: keys: {#b}");
  ASSERT_TRUE(ParseUpdate("REMOVE #b", substitutions));
  EXPECT_EQ(substitutions.CheckAllUsed().error().message,
            "Value provided in ExpressionAttributeValues unused in expressions: keys: {:w}");
  ASSERT_TRUE(ParseUpdate("SET a = :w", substitutions));
  EXPECT_TRUE(substitutions.CheckAllUsed());
}

}  // namespace
}  // namespace holdfast::expression
