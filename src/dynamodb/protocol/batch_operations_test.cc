// Tests BatchGetItem and BatchWriteItem.
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class BatchOperations : public ServiceFixture {
 protected:
  BatchOperations() { MakeTables(); }

  // Returns `count` numbered copies of a pattern, separated by commas.
  static std::string Repeated(int count, const std::string& before, const std::string& after) {
    std::string text;
    for (int i = 0; i < count; ++i) {
      text += (i == 0 ? "" : ",") + before + std::to_string(i) + after;
    }
    return text;
  }
};

TEST_F(BatchOperations, ItemsOfSeveralTablesAreWrittenAndRead) {
  Check(R"--(
BatchWriteItem {"ReturnConsumedCapacity":"TOTAL","RequestItems":{
  "t01":[{"PutRequest":{"Item":{"p":{"S":"a"},"x":{"N":"1"}}}},{"DeleteRequest":{"Key":{"p":{"S":"b"}}}}],
  "s01":[{"PutRequest":{"Item":{"p":{"S":"a"},"n":{"N":"1"}}}}]}}
= {"UnprocessedItems":{},"ConsumedCapacity":[{"TableName":"t01","CapacityUnits":2.0},
  {"TableName":"s01","CapacityUnits":1.0}]}
BatchGetItem {"ReturnConsumedCapacity":"TOTAL","RequestItems":{
  "t01":{"Keys":[{"p":{"S":"a"}},{"p":{"S":"b"}}],"ProjectionExpression":"#x","ExpressionAttributeNames":{"#x":"x"}},
  "s01":{"Keys":[{"p":{"S":"b"},"n":{"N":"1"}}],"ConsistentRead":true}}}
= {"Responses":{"t01":[{"x":{"N":"1"}}],"s01":[]},"UnprocessedKeys":{},"ConsumedCapacity":[
  {"TableName":"t01","CapacityUnits":1.0},{"TableName":"s01","CapacityUnits":1.0}]}
BatchWriteItem {"ReturnItemCollectionMetrics":"SIZE","RequestItems":{
  "s01":[{"PutRequest":{"Item":{"p":{"S":"a"},"n":{"N":"1"}}}},{"PutRequest":{"Item":{"p":{"S":"a"},"n":{"N":"2"}}}}]}}
= {"UnprocessedItems":{},"ItemCollectionMetrics":{"s01":[
  {"ItemCollectionKey":{"p":{"S":"a"}},"SizeEstimateRangeGB":[0.0,1.0]}]}}
)--");
}

TEST_F(BatchOperations, NothingIsWrittenIfOneWriteIsInvalid) {
  Check(R"--(
BatchWriteItem {"RequestItems":{"t01":[{"PutRequest":{"Item":{"p":{"S":"a"}}}},{"PutRequest":{"Item":{"x":{"S":"b"}}}}]}}
! ValidationException: The provided key element does not match the schema
BatchWriteItem {"RequestItems":{"t01":[{"PutRequest":{"Item":{"p":{"S":"a"}}}},{"DeleteRequest":{"Key":{"p":{"S":"a"}}}}]}}
! ValidationException: Provided list of item keys contains duplicates
BatchWriteItem {"RequestItems":{"t01":[{"PutRequest":{"Item":{"p":{"S":"a"}}}}],"none":[{"DeleteRequest":{"Key":{"p":{"S":"a"}}}}]}}
! ResourceNotFoundException: Requested resource not found
BatchWriteItem {"RequestItems":{"t01":[{"PutRequest":{"Item":{"p":{"S":"a"},"x":{"SS":["b","a","b"]}}}}]}}
! ValidationException: One or more parameter values were invalid: Input collection [b, a, b] contains duplicates.
BatchWriteItem {"RequestItems":{"s01":[{"PutRequest":{"Item":{"p":{"S":"a"},"n":{"N":"1"}}}},{"PutRequest":{"Item":{"p":{"S":"a"},"n":{"N":"2"},"g":{"N":"1"}}}}]}}
! ValidationException: One or more parameter values were invalid: Type mismatch for Index Key g Expected: S Actual: N
  IndexName: by-g
Scan {"TableName":"t01","Select":"COUNT"}
= {"Count":0,"ScannedCount":0}
Scan {"TableName":"s01","Select":"COUNT"}
= {"Count":0,"ScannedCount":0}
)--");
}

TEST_F(BatchOperations, ValidatesRequestMembers) {
  Check(R"--(
BatchWriteItem {}
! ValidationException: 1 validation error detected: Value null at 'requestItems' failed to satisfy constraint:
  Member must not be null
BatchGetItem {"RequestItems":{}}
! ValidationException: 1 validation error detected: Value at 'RequestItems' failed to satisfy constraint:
  Member must have length greater than or equal to 1
BatchWriteItem {"RequestItems":{"t01":[]}}
! ValidationException: 1 validation error detected: Value '{t01=[]}' at 'requestItems' failed to satisfy constraint:
  Map value must satisfy constraint: [Member must have length less than or equal to 25,
  Member must have length greater than or equal to 1]
BatchGetItem {"RequestItems":{"t01":{"Keys":[]}}}
! ValidationException: 1 validation error detected: Value at 'RequestItems.t01.member.Keys' failed to satisfy constraint:
  Member must have length greater than or equal to 1
BatchGetItem {"RequestItems":{"bad!name":{"Keys":[{"pk":{"S":"a"}}]}},"ReturnConsumedCapacity":"BOGUS"}
! ValidationException: 2 validation errors detected:
  Value '{"bad!name":{"Keys":[{"pk":{"S":"a"}}]}}' at 'requestItems' failed to satisfy constraint:
  Map keys must satisfy constraint: [Member must have length less than or equal to 255,
  Member must have length greater than or equal to 3,
  Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+];
  Value 'BOGUS' at 'returnConsumedCapacity' failed to satisfy constraint:
  Member must satisfy enum value set: [INDEXES, TOTAL, NONE]
BatchWriteItem {"RequestItems":{"bad!name":[{"DeleteRequest":{"Key":{}}}]},"ReturnConsumedCapacity":"BOGUS"}
! ValidationException: 1 validation error detected: Value 'BOGUS' at 'returnConsumedCapacity' failed to satisfy
  constraint: Member must satisfy enum value set: [INDEXES, TOTAL, NONE]
BatchWriteItem {"RequestItems":{"t01":[{"PutRequest":{}}]}}
! ValidationException: 1 validation error detected: Value null at 'requestItems.t01.member.1.member.putRequest.item'
  failed to satisfy constraint: Member must not be null
BatchWriteItem {"RequestItems":{"t01":[{}]}}
! ValidationException: Supplied AttributeValue is empty, must contain exactly one of the supported datatypes
BatchWriteItem {"RequestItems":{"t01":[null]}}
! SerializationException: Unexpected value type in payload
BatchGetItem {"RequestItems":{"t01":{"Keys":[{"p":{"S":"a"}},{"p":{"S":"a"}}]}}}
! ValidationException: Provided list of item keys contains duplicates
BatchGetItem {"RequestItems":{"t01":{"Keys":[{"p":{"S":"a"}}],"AttributesToGet":["p"],"ProjectionExpression":"p"}}}
! ValidationException: Can not use both expression and non-expression parameters in the same request:
  Non-expression parameters: {AttributesToGet} Expression parameters: {ProjectionExpression}
)--");
}

TEST_F(BatchOperations, Limits) {
  const std::string put = R"({"PutRequest":{"Item":{"p":{"S":")";
  EXPECT_EQ(
      Send("BatchWriteItem", R"({"RequestItems":{"t01":[)" + Repeated(25, put, R"("}}}})") + "]}}")
          .status,
      200);
  const ApiResponse writes =
      Send("BatchWriteItem", R"({"RequestItems":{"t01":[)" + Repeated(26, put, R"("}}}})") + "]}}");
  EXPECT_NE(writes.body.find("Member must have length less than or equal to 25"),
            std::string::npos);
  const std::string key = R"({"p":{"S":")";
  EXPECT_EQ(Send("BatchGetItem",
                 R"({"RequestItems":{"t01":{"Keys":[)" + Repeated(100, key, R"("}})") + "]}}}")
                .status,
            200);
  const ApiResponse reads = Send("BatchGetItem", R"({"RequestItems":{"t01":{"Keys":[)" +
                                                     Repeated(101, key, R"("}})") + "]}}}");
  EXPECT_NE(reads.body.find("Member must have length less than or equal to 100"),
            std::string::npos);
}

TEST_F(BatchOperations, UpTo16MegabytesAreReadAtOnce) {
  constexpr int kItems = 45;  // Each has 400,000 bytes.
  for (int i = 0; i < kItems; ++i) {
    Send("PutItem", R"({"TableName":"t01","Item":{"p":{"S":")" + std::to_string(i) +
                        R"("},"x":{"S":")" + std::string(400'000, 'x') + R"("}}})");
  }
  const ApiResponse response =
      Send("BatchGetItem", R"({"RequestItems":{"t01":{"Keys":[)" +
                               Repeated(kItems, R"({"p":{"S":")", R"("}})") +
                               R"(],"ProjectionExpression":"p"}}})");
  EXPECT_EQ(response.body.substr(response.body.find(R"("UnprocessedKeys")")),
            R"("UnprocessedKeys":{"t01":{"ProjectionExpression":"p","Keys":[)"
            R"({"p":{"S":"41"}},{"p":{"S":"42"}},{"p":{"S":"43"}},{"p":{"S":"44"}}]}}})");
}

TEST_F(BatchOperations, RejectsDifferentProjectionStylesAcrossTables) {
  Check(R"(
BatchGetItem {"RequestItems":{"t01":{"Keys":[{"p":{"S":"a"}}],"ProjectionExpression":"x"},
  "s01":{"Keys":[{"p":{"S":"a"},"n":{"N":"1"}}],"AttributesToGet":["x"]}}}
! ValidationException: Can not use both expression and non-expression parameters in the same request:
  Non-expression parameters: {AttributesToGet} Expression parameters: {ProjectionExpression}
)");
}

}  // namespace
}  // namespace holdfast::dynamodb
