// Tests that an error about a legacy parameter does not name the expression that replaces it.
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class LegacyErrors : public ServiceFixture {
 protected:
  LegacyErrors() { MakeTables(); }

  // Sends a request about the table s01. Returns whether it was refused as invalid.
  bool IsRefused(const std::string& operation, const std::string& members) {
    const ApiResponse response = Send(operation, R"({"TableName":"s01",)" + members + "}");
    EXPECT_THAT(response.body, ::testing::Not(::testing::HasSubstr("xpression"))) << members;
    return response.error == "ValidationException";
  }
};

TEST_F(LegacyErrors, NameTheParameterOfTheRequest) {
  Check(R"(
Scan {"TableName":"t01","Select":"ALL_ATTRIBUTES","AttributesToGet":["p"]}
! ValidationException: Cannot specify the AttributesToGet when choosing to get ALL_ATTRIBUTES
Query {"TableName":"t01","Select":"COUNT","AttributesToGet":["p"],
  "KeyConditions":{"p":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]}}}
! ValidationException: Cannot specify the AttributesToGet when choosing to get only the Count
Query {"TableName":"t01","QueryFilter":{"p":{"ComparisonOperator":"NULL"}},
  "KeyConditions":{"p":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]}}}
! ValidationException: QueryFilter can only contain non-primary key attributes: Primary key
  attribute: p
Query {"TableName":"t01","FilterExpression":"p = n",
  "KeyConditions":{"p":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]}}}
! ValidationException: Filter Expression can only contain non-primary key attributes: Primary key
  attribute: p
)");
}

// The attributes are the keys of the table and of an index, another attribute, and an invalid name.
TEST_F(LegacyErrors, NeverNameAnExpression) {
  const std::string key = R"("Key":{"p":{"S":"a"},"n":{"N":"1"}},)";
  const std::string partition =
      R"("KeyConditions":{"p":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]})";
  const std::vector<std::pair<std::string, std::string>> parameters = {
      {"Scan", R"("ScanFilter":{)"},
      {"Scan", R"("ConditionalOperator":"OR","ScanFilter":{)"},
      {"Query", R"("KeyConditions":{)"},
      {"Query", partition + ","},
      {"Query", partition + R"(},"QueryFilter":{)"},
      {"DeleteItem", key + R"("Expected":{)"},
      {"UpdateItem", key + R"("AttributeUpdates":{)"}};
  std::vector<std::string> entries;
  for (const char* value : {R"({"S":"a"})", R"({"S":""})", R"({"N":"1"})", R"({"SS":["a"]})",
                            R"({"NULL":true})", "{}"}) {
    for (const char* comparison : {"EQ", "NE", "LT", "BEGINS_WITH", "BETWEEN", "NULL", "?"}) {
      entries.push_back(fmt::format(R"({{"ComparisonOperator":"{}","AttributeValueList":[{}]}})",
                                    comparison, value));
    }
    for (const char* action : {"PUT", "ADD", "DELETE"}) {
      entries.push_back(fmt::format(R"({{"Action":"{}","Value":{}}})", action, value));
    }
  }
  for (const auto& [operation, start] : parameters) {
    int refusals = 0;
    for (const char* attribute : {"p", "n", "g", "other", ""}) {
      for (const std::string& entry : entries) {
        refusals +=
            IsRefused(operation, fmt::format(R"({}"{}":{}}})", start, attribute, entry)) ? 1 : 0;
      }
    }
    EXPECT_GT(refusals, 0) << start;
  }
}

}  // namespace
}  // namespace holdfast::dynamodb
