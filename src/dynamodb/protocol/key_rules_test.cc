// Tests the rules that follow from a table's keys: the schemas of global indexes, the sizes of
// keys, and what expressions may do with key attributes.
#include <array>
#include <string>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gmock/gmock.h>

#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

using testing::HasSubstr;

class KeyRules : public ServiceFixture {
 protected:
  KeyRules() { MakeTables(); }

  // Adds the index "wide" to table t01. Each letter of `key` is a string attribute: a capital one
  // is a HASH element, and a small one is a RANGE element.
  std::string AddIndex(std::string_view key) {
    std::vector<std::string> elements;
    std::vector<std::string> definitions;
    for (const char letter : key) {
      const bool is_hash = letter < 'a';
      const char name = is_hash ? static_cast<char>(letter - 'A' + 'a') : letter;
      elements.push_back(fmt::format(R"({{"AttributeName":"{}","KeyType":"{}"}})", name,
                                     is_hash ? "HASH" : "RANGE"));
      definitions.push_back(fmt::format(R"({{"AttributeName":"{}","AttributeType":"S"}})", name));
    }
    const std::string response = FormatResponse(
        Send("UpdateTable",
             fmt::format(R"({{"TableName":"t01","AttributeDefinitions":[{}],)"
                         R"("GlobalSecondaryIndexUpdates":[{{"Create":{{"IndexName":"wide",)"
                         R"("KeySchema":[{}],"Projection":{{"ProjectionType":"KEYS_ONLY"}}}}}}]}})",
                         fmt::join(definitions, ","), fmt::join(elements, ","))));
    RunMaintenance();
    return response;
  }
};

TEST_F(KeyRules, GlobalIndexHasUpToFourAttributesInEachKey) {
  EXPECT_THAT(AddIndex("ABCDE"), HasSubstr("maximum allowed number of HASH key attributes"));
  EXPECT_THAT(AddIndex("Abcdef"), HasSubstr("maximum allowed number of RANGE key attributes"));
  EXPECT_THAT(AddIndex("ABCDefghi"), HasSubstr("length less than or equal to 8"));
  EXPECT_THAT(AddIndex("AbC"), HasSubstr("All HASH key attributes must precede RANGE"));
  EXPECT_THAT(AddIndex("ab"), HasSubstr("The first KeySchemaElement is not a HASH key type"));
  EXPECT_THAT(AddIndex("AA"), HasSubstr("multiple key attributes with the same name"));
  EXPECT_THAT(AddIndex("ABa"), HasSubstr("multiple key attributes with the same name"));
  EXPECT_THAT(AddIndex("DCBAhgfe"), HasSubstr(R"({"AttributeName":"b","KeyType":"HASH"},)"
                                              R"({"AttributeName":"a","KeyType":"HASH"},)"
                                              R"({"AttributeName":"h","KeyType":"RANGE"},)"));
}

TEST_F(KeyRules, SizeLimitsApplyToAllAttributesOfAKeyTogether) {
  AddIndex("ABcd");
  const auto put = [this](std::size_t a, std::size_t c) {
    return FormatResponse(Send(
        "PutItem", fmt::format(R"({{"TableName":"t01","Item":{{"p":{{"S":"1"}},"a":{{"S":"{}"}},)"
                               R"("b":{{"S":"b"}},"c":{{"S":"{}"}},"d":{{"S":"d"}}}}}})",
                               std::string(a, 'a'), std::string(c, 'c'))));
  };
  EXPECT_EQ(put(2047, 1023), "= {}");
  EXPECT_THAT(put(2048, 1), HasSubstr("Aggregated size of all hash keys has exceeded"));
  EXPECT_THAT(put(1, 1024), HasSubstr("Aggregated size of all range keys has exceeded"));
  EXPECT_THAT(put(1, 0), HasSubstr("IndexName: wide, IndexKey: c"));
  EXPECT_THAT(Send("Query",
                   fmt::format(R"({{"TableName":"t01","IndexName":"wide","KeyConditionExpression":)"
                               R"("a = :v AND b = :v AND c = :v AND d > :v",)"
                               R"("ExpressionAttributeValues":{{":v":{{"S":"{}"}}}}}})",
                               std::string(513, 'v')))
                  .body,
              HasSubstr("Aggregated size of all range keys has exceeded"));
}

TEST_F(KeyRules, QueriesAnIndexWithSeveralAttributes) {
  AddIndex("ABcd");
  Check(R"(
PutItem {"TableName":"t01","Item":{"p":{"S":"1"},"a":{"S":"a"},"b":{"S":"b"},"c":{"S":"c"},"d":{"S":"d"},"e":{"S":"e"}}}
= {}
PutItem {"TableName":"t01","Item":{"p":{"S":"2"},"d":{"N":"1"}}}
! ValidationException: One or more parameter values were invalid: Type mismatch for Index Key d
  Expected: S Actual: N IndexName: wide
Query {"TableName":"t01","IndexName":"wide","Limit":1,"KeyConditions":{
  "a":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]},
  "b":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"b"}]},
  "c":{"ComparisonOperator":"GE","AttributeValueList":[{"S":"c"}]}}}
= {"Items":[{"a":{"S":"a"},"b":{"S":"b"},"c":{"S":"c"},"d":{"S":"d"},"p":{"S":"1"}}],"Count":1,
  "ScannedCount":1,"LastEvaluatedKey":{"a":{"S":"a"},"b":{"S":"b"},"c":{"S":"c"},"d":{"S":"d"},"p":{"S":"1"}}}
Query {"TableName":"t01","IndexName":"wide","KeyConditionExpression":"a = :v AND b = :v",
  "FilterExpression":"d = :v","ExpressionAttributeValues":{":v":{"S":"a"}}}
! ValidationException: Filter Expression can only contain non-primary key attributes: Primary key attribute: d
Scan {"TableName":"t01","IndexName":"wide",
  "ExclusiveStartKey":{"a":{"S":"a"},"b":{"S":"b"},"c":{"S":"c"},"p":{"S":"1"}}}
! ValidationException: The provided starting key is invalid: The provided key element does not match the schema
)");
}

TEST_F(KeyRules, UpdateReadsTheKeyOfANewItemButItsConditionDoesNot) {
  Check(R"spec(
UpdateItem {"TableName":"s01","Key":{"p":{"S":"a"},"n":{"N":"1"}},"ReturnValues":"ALL_NEW",
  "UpdateExpression":"SET a = if_not_exists(p, :v), b = n + n",
  "ConditionExpression":"attribute_not_exists(p)","ExpressionAttributeValues":{
  ":v" : {
    "S" : "other"
  }}}
= {"Attributes":{"a":{"S":"a"},"b":{"N":"2"},"n":{"N":"1"},"p":{"S":"a"}}}
TransactWriteItems {"TransactItems":[{"Update":{"TableName":"t01","Key":{"p":{"S":"b"}},
  "UpdateExpression":"SET twin = p"}}]}
= {}
GetItem {"TableName":"t01","Key":{"p":{"S":"b"}}}
= {"Item":{"p":{"S":"b"},"twin":{"S":"b"}}}
)spec");
}

TEST_F(KeyRules, RejectsPathsIntoKeysInEveryOperation) {
  const std::string key = R"({"p":{"S":"a"},"n":{"N":"1"}})";
  const std::string get = R"("TableName":"s01","Key":)" + key;
  const std::string query = R"("TableName":"s01","KeyConditionExpression":"p = :p",)"
                            R"("ExpressionAttributeValues":{":p":{"S":"a"}},)";
  for (const auto& [operation, body, attribute] : std::vector<std::array<std::string, 3>>{
           {"GetItem", get + R"(,"ProjectionExpression":"a, p.x")", "Key: p"},
           {"GetItem", get + R"(,"ProjectionExpression":"g[0]")", "IndexKey: g"},
           {"BatchGetItem",
            R"("RequestItems":{"s01":{"ProjectionExpression":"n.x","Keys":[)" + key + "]}}",
            "Key: n"},
           {"TransactGetItems",
            R"("TransactItems":[{"Get":{)" + get + R"(,"ProjectionExpression":"p.x"}}])", "Key: p"},
           {"Query", query + R"("ProjectionExpression":"l.x")", "IndexKey: l"},
           {"Scan", R"("TableName":"s01","IndexName":"by-g","FilterExpression":"size(g.x) > a")",
            "IndexKey: g"},
           {"PutItem", R"("TableName":"s01","ConditionExpression":"p[1] = a","Item":)" + key,
            "Key: p"},
           {"DeleteItem", get + R"(,"ConditionExpression":"NOT a IN (b, n.x) ")", "Key: n"},
           {"UpdateItem", get + R"(,"UpdateExpression":"REMOVE g.x")", "IndexKey: g"},
           {"TransactWriteItems",
            R"("TransactItems":[{"Update":{)" + get +
                R"(,"UpdateExpression":"SET a = b + if_not_exists(c, n.x) "}}])",
            "Key: n"},
       }) {
    EXPECT_EQ(FormatResponse(Send(operation, "{" + body + "}")),
              "! ValidationException: Key attributes must be scalars; list random access '[]' and "
              "map lookup '.' are not allowed: " +
                  attribute)
        << body;
  }
  Check(R"(
# The key of an index that is not read is an ordinary attribute for a filter.
Scan {"TableName":"s01","FilterExpression":"g.x = a"}
= *
Query {"TableName":"s01","KeyConditionExpression":"p = :p","FilterExpression":"p[1] = :p",
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
! ValidationException: Filter Expression can only contain non-primary key attributes: Primary key attribute: p
)");
}

TEST_F(KeyRules, QueryOfATableWithoutSortKeyHasOnePage) {
  Check(R"(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"}}}
= {}
Query {"TableName":"t01","KeyConditionExpression":"p = :p","Limit":1,
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
= {"Items":[{"p":{"S":"a"}}],"Count":1,"ScannedCount":1}
Query {"TableName":"t01","KeyConditionExpression":"p = :p","ExclusiveStartKey":{"p":{"S":"a"}},
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
! ValidationException: The provided exclusive start key is invalid
Query {"TableName":"s01","IndexName":"by-g","KeyConditionExpression":"g = :p AND p = :p",
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
! ValidationException: Query key condition not supported
)");
}

}  // namespace
}  // namespace holdfast::dynamodb
