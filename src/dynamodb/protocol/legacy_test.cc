// Tests the conversion of DynamoDB's legacy parameters.
#include "dynamodb/protocol/legacy.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::dynamodb {
namespace {

JsonObject Request(const std::string& text) {
  const Result<Json> json = ParseJson(text);
  EXPECT_TRUE(json) << text;
  return json ? *json->As<JsonObject>() : JsonObject();
}

values::Map Item() {
  return {{"five", values::Number(5)},
          {"text", values::String("hello")},
          {"set", {values::StringSet{{"a", "b"}}}},
          {"list", {values::List{values::Number(1)}}}};
}

struct Case {
  std::string json;
  std::string outcome;  // "true", "false" or a message
};

// Evaluates each case as the value of `parameter`.
void ExpectOutcomes(const std::string& parameter, const std::vector<Case>& cases) {
  for (const Case& one : cases) {
    const auto condition =
        LegacyCondition(Request("{\"" + parameter + "\":" + one.json + "}"), parameter);
    if (!condition) {
      EXPECT_EQ(condition.error().message, one.outcome) << one.json;
      continue;
    }
    ASSERT_TRUE(condition->has_value()) << one.json;
    EXPECT_EQ(Matches(**condition, Item()) ? "true" : "false", one.outcome) << one.json;
  }
}

const std::string kInvalid = "One or more parameter values were invalid: ";

TEST(Legacy, ComparesAttributesWithValues) {
  const auto filter = [](const std::string& name, const std::string& op, const std::string& list) {
    return R"({")" + name + R"(":{"ComparisonOperator":")" + op + R"(","AttributeValueList":[)" +
           list + "]}}";
  };
  const std::string five = R"({"N":"5.0"})";
  const std::string six = R"({"N":"6"})";
  const std::string a = R"({"S":"a"})";
  ExpectOutcomes("ScanFilter", {
                                   {filter("five", "EQ", five), "true"},
                                   {filter("five", "NE", five), "false"},
                                   {filter("no", "NE", five), "true"},
                                   {filter("five", "LT", six), "true"},
                                   {filter("five", "LE", five), "true"},
                                   {filter("five", "GT", five), "false"},
                                   {filter("five", "GE", six), "false"},
                                   {filter("five", "BETWEEN", five + "," + six), "true"},
                                   {filter("five", "IN", six + "," + five), "true"},
                                   {filter("text", "BEGINS_WITH", R"({"S":"he"})"), "true"},
                                   {filter("text", "CONTAINS", R"({"S":"ell"})"), "true"},
                                   {filter("set", "CONTAINS", a), "true"},
                                   {filter("set", "NOT_CONTAINS", a), "false"},
                                   {filter("set", "NOT_CONTAINS", five), "true"},
                                   {filter("no", "NOT_CONTAINS", a), "false"},
                                   {filter("no", "NULL", ""), "true"},
                                   {filter("five", "NOT_NULL", ""), "true"},
                               });
  const std::string arguments = kInvalid + "Invalid number of argument(s) for the ";
  const std::string not_valid = kInvalid + "ComparisonOperator ";
  const std::string same_type =
      kInvalid + "AttributeValues inside AttributeValueList must be of same type";
  ExpectOutcomes(
      "QueryFilter",
      {
          {filter("a", "eq", a), kInvalid + "Invalid comparison operator"},
          {R"({"a":{}})", kInvalid + "Invalid comparison operator"},
          {filter("a", "EQ", ""), arguments + "EQ ComparisonOperator"},
          {filter("a", "NULL", a), arguments + "NULL ComparisonOperator"},
          {filter("a", "BETWEEN", a), arguments + "BETWEEN ComparisonOperator"},
          {filter("a", "IN", ""), arguments + "IN ComparisonOperator"},
          {filter("a", "BEGINS_WITH", five),
           not_valid + "BEGINS_WITH is not valid for N AttributeValue type"},
          {filter("a", "CONTAINS", R"({"L":[]})"),
           not_valid + "CONTAINS is not valid for L AttributeValue type"},
          {filter("a", "BETWEEN", R"({"L":[]},)" + five),
           not_valid + "BETWEEN is not valid for L AttributeValue type"},
          {filter("a", "BETWEEN", a + "," + five), same_type},
          {filter("a", "IN", a + "," + five), same_type},
          {filter("a", "BETWEEN", six + "," + five),
           kInvalid + "The BETWEEN condition was provided a range where the lower bound is greater "
                      "than the upper bound"},
      });
  const std::string not_indexable =
      kInvalid + "Attempted conditional constraint is not an indexable operation";
  ExpectOutcomes("KeyConditions", {
                                      {filter("five", "EQ", five), "true"},
                                      {filter("a", "NE", a), not_indexable},
                                      {filter("a", "IN", a), not_indexable},
                                      {filter("a", "NOT_NULL", ""), not_indexable},
                                  });
}

TEST(Legacy, AcceptsBothFormsOfExpected) {
  const std::string five = R"("Value":{"N":"5"})";
  const std::string list = R"("AttributeValueList":[{"N":"5"}])";
  const std::string eq = R"("ComparisonOperator":"EQ")";
  const auto entry = [](const std::string& name, const std::string& members) {
    return "{\"" + name + "\":{" + members + "}}";
  };
  ExpectOutcomes(
      "Expected",
      {
          {entry("five", five), "true"},
          {entry("text", five), "false"},
          {entry("five", five + R"(,"Exists":true)"), "true"},
          {entry("no", R"("Exists":false)"), "true"},
          {entry("five", R"("Exists":false)"), "false"},
          {entry("five", eq + "," + five), "true"},
          {entry("five", eq + "," + list), "true"},
          {entry("no", R"("ComparisonOperator":"NULL")"), "true"},
          {entry("a", five + "," + list),
           kInvalid + "Value and AttributeValueList cannot be used together for Attribute: a"},
          {entry("a", eq + R"(,"Exists":true)"),
           kInvalid + "Exists and ComparisonOperator cannot be used together for Attribute: a"},
          {entry("a", eq), kInvalid + "Value or AttributeValueList must be used with "
                                      "ComparisonOperator: EQ for Attribute: a"},
          {entry("a", list),
           kInvalid +
               "AttributeValueList can only be used with a ComparisonOperator for Attribute: a"},
          {entry("a", ""),
           kInvalid + "Value must be provided when Exists is null for Attribute: a"},
          {entry("a", R"("Exists":true)"),
           kInvalid + "Value must be provided when Exists is true for Attribute: a"},
          {entry("a", R"("Exists":false,)" + five),
           kInvalid + "Value cannot be used when Exists is false for Attribute: a"},
          {entry("", five), kInvalid + "An attribute name has 1 to 65535 bytes"},
      });
}

TEST(Legacy, JoinsWithConditionalOperator) {
  const std::string both = R"("Expected":{"no":{"Exists":false},"five":{"Exists":false}})";
  const auto holds = [](const std::string& json) {
    const auto condition = LegacyCondition(Request(json), "Expected");
    return condition && condition->has_value() && Matches(**condition, Item());
  };
  EXPECT_FALSE(holds("{" + both + "}"));
  EXPECT_FALSE(holds("{" + both + R"(,"ConditionalOperator":"AND"})"));
  EXPECT_TRUE(holds("{" + both + R"(,"ConditionalOperator":"OR"})"));

  const auto message = [](const std::string& json) {
    const auto condition = LegacyCondition(Request(json), "Expected");
    return condition ? "" : condition.error().message;
  };
  EXPECT_EQ(message("{}"), "");
  EXPECT_EQ(message(R"({"ConditionalOperator":"OR"})"),
            "ConditionalOperator cannot be used without Filter or Expected");
  EXPECT_EQ(
      message(R"({"ConditionalOperator":"OR","Expected":{"a":{"Exists":false}}})"),
      "ConditionalOperator can only be used when Filter or Expected has two or more elements");
}

TEST(Legacy, UpdatesAttributes) {
  const auto update = LegacyUpdate(Request(R"({"AttributeUpdates":{
        "text":{"Value":{"S":"new"}},
        "five":{"Action":"ADD","Value":{"N":"1"}},
        "six":{"Action":"ADD","Value":{"N":"6"}},
        "set":{"Action":"DELETE","Value":{"SS":["a"]}},
        "list":{"Action":"ADD","Value":{"L":[{"N":"2"}]}},
        "no":{"Action":"DELETE"}}})"));
  ASSERT_TRUE(update);
  values::Map item = Item();
  ASSERT_TRUE(Apply(*update, item));
  EXPECT_EQ(item, (values::Map{{"text", values::String("new")},
                               {"five", values::Number(6)},
                               {"six", values::Number(6)},
                               {"set", {values::StringSet{{"b"}}}},
                               {"list", {values::List{values::Number(1), values::Number(2)}}}}));
  const auto mismatch =
      LegacyUpdate(Request(R"({"AttributeUpdates":{"text":{"Action":"ADD","Value":{"N":"1"}}}})"));
  ASSERT_TRUE(mismatch);
  EXPECT_EQ(Apply(*mismatch, item).error().message, "Type mismatch for attribute to update");
}

TEST(Legacy, RejectsInvalidAttributeUpdates) {
  for (const Case& one : std::vector<Case>{
           {R"({})",
            kInvalid + "Only DELETE action is allowed when no attribute value is specified"},
           {R"({"Action":"ADD","Value":{"S":"x"}})",
            kInvalid + "ADD action is not supported for the type S"},
           {R"({"Action":"DELETE","Value":{"N":"1"}})",
            kInvalid + "DELETE action with value is not supported for the type N"},
           {R"({"Action":"put","Value":{"N":"1"}})",
            "Value 'put' at 'attributeUpdates.a.member.action' failed to satisfy constraint: "
            "Member "
            "must satisfy enum value set: [ADD, DELETE, PUT]"},
       }) {
    const auto update = LegacyUpdate(Request(R"({"AttributeUpdates":{"a":)" + one.json + "}}"));
    ASSERT_FALSE(update) << one.json;
    EXPECT_EQ(update.error().message, one.outcome);
  }
}

TEST(Legacy, ProjectsAttributes) {
  const auto paths = LegacyProjection(Request(R"({"AttributesToGet":["a.b","c"]})"));
  ASSERT_TRUE(paths);
  EXPECT_EQ(**paths, (std::vector<expression::Path>{{"a.b", {}}, {"c", {}}}));
  EXPECT_FALSE(LegacyProjection(Request("{}"))->has_value());
  EXPECT_EQ(LegacyProjection(Request(R"({"AttributesToGet":["a","a"]})")).error().message,
            kInvalid + "Duplicate value in attribute name: a");
  EXPECT_FALSE(LegacyProjection(Request(R"({"AttributesToGet":[]})")));
}

}  // namespace
}  // namespace holdfast::dynamodb
