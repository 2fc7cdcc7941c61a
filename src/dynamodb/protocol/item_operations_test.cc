// Tests PutItem, GetItem, UpdateItem and DeleteItem.
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class ItemOperations : public ServiceFixture {
 protected:
  ItemOperations() { MakeTables(); }
};

TEST_F(ItemOperations, AnItemIsPutReadUpdatedAndDeleted) {
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"N":"01.50"},"l":{"L":[{"BOOL":true}]}}}
= {}
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}}}
= {"Item":{"l":{"L":[{"BOOL":true}]},"p":{"S":"a"},"x":{"N":"1.5"}}}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},
  "UpdateExpression":"SET x = x + :d REMOVE l","ExpressionAttributeValues":{":d":{"N":"1"}}}
= {}
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ProjectionExpression":"x,nothing"}
= {"Item":{"x":{"N":"2.5"}}}
# A projection that finds nothing leaves an item without attributes.
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ProjectionExpression":"nothing"}
= {"Item":{}}
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}}}
= {}
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}}}
= {}
# An ARN can be used as the table name.
GetItem {"TableName":"arn:aws:dynamodb:local:000000000000:table/t01","Key":{"p":{"S":"a"}}}
= {}
)--");
}

TEST_F(ItemOperations, ReturnValuesOfUpdates) {
  Check(R"--(
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"ALL_OLD"}
= {}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"UPDATED_NEW",
  "UpdateExpression":"SET m = :m, x = :x",
  "ExpressionAttributeValues":{":m":{"M":{"b":{"N":"1"},"c":{"L":[{"N":"7"},{"N":"8"}]}}},":x":{"S":"x"}}}
= {"Attributes":{"m":{"M":{"b":{"N":"1"},"c":{"L":[{"N":"7"},{"N":"8"}]}}},"x":{"S":"x"}}}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"UPDATED_OLD",
  "UpdateExpression":"SET m.c[1] = :x, fresh = :x","ExpressionAttributeValues":{":x":{"N":"9"}}}
= {"Attributes":{"m":{"M":{"c":{"L":[{"N":"8"}]}}}}}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"UPDATED_NEW",
  "UpdateExpression":"REMOVE fresh"}
= {}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"ALL_NEW",
  "UpdateExpression":"REMOVE m"}
= {"Attributes":{"p":{"S":"a"},"x":{"S":"x"}}}
# An update that only removes attributes does not create the item.
UpdateItem {"TableName":"t01","Key":{"p":{"S":"b"}},"ReturnValues":"ALL_NEW",
  "UpdateExpression":"REMOVE m"}
= {}
)--");
}

TEST_F(ItemOperations, ReturnValuesOfPutAndDelete) {
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"}},"ReturnValues":"ALL_OLD"}
= {}
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"S":""}},"ReturnValues":"ALL_OLD"}
= {"Attributes":{"p":{"S":"a"}}}
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"ALL_OLD"}
= {"Attributes":{"p":{"S":"a"},"x":{"S":""}}}
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"ALL_OLD"}
= {}
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"ALL_NEW"}
! ValidationException: 1 validation error detected: ReturnValues can only be ALL_OLD or NONE
PutItem {"TableName":"t01","Item":{"p":{"S":"a"}},"ReturnValues":"none"}
! ValidationException: 1 validation error detected: Value 'none' at 'returnValues' failed to satisfy constraint:
  Member must satisfy enum value set: [ALL_NEW, UPDATED_OLD, ALL_OLD, NONE, UPDATED_NEW]
)--");
}

TEST_F(ItemOperations, AFailedConditionReturnsTheItemOnRequest) {
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"N":"1"}}}
= {}
PutItem {"TableName":"t01","Item":{"p":{"S":"a"}},"ConditionExpression":"attribute_not_exists(p)"}
! ConditionalCheckFailedException: The conditional request failed
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ConditionExpression":"x > :x",
  "ExpressionAttributeValues":{":x":{"N":"1"}},"ReturnValuesOnConditionCheckFailure":"ALL_OLD"}
! ConditionalCheckFailedException: The conditional request failed Item={"p":{"S":"a"},"x":{"N":"1"}}
UpdateItem {"TableName":"t01","Key":{"p":{"S":"b"}},"ConditionExpression":"attribute_exists(p)",
  "ReturnValuesOnConditionCheckFailure":"ALL_OLD"}
! ConditionalCheckFailedException: The conditional request failed
)--");
}

TEST_F(ItemOperations, CapacityIsCountedOnRequest) {
  const std::string kilobyte(1100, 'x');
  Check(R"--(
PutItem {"TableName":"t01","ReturnConsumedCapacity":"TOTAL","Item":{"p":{"S":"a"},"x":{"S":")--" +
        kilobyte + R"--("}}}
= {"ConsumedCapacity":{"TableName":"t01","CapacityUnits":2.0}}
GetItem {"TableName":"t01","ReturnConsumedCapacity":"TOTAL","Key":{"p":{"S":"none"}}}
= {"ConsumedCapacity":{"TableName":"t01","CapacityUnits":0.5}}
GetItem {"TableName":"t01","ReturnConsumedCapacity":"INDEXES","Key":{"p":{"S":"none"}},"ConsistentRead":true}
= {"ConsumedCapacity":{"TableName":"t01","CapacityUnits":1.0,"Table":{"CapacityUnits":1.0}}}
PutItem {"TableName":"s01","ReturnConsumedCapacity":"INDEXES",
  "Item":{"p":{"S":"a"},"n":{"N":"1"},"g":{"S":"g"},"l":{"S":"l"}}}
= {"ConsumedCapacity":{"TableName":"s01","CapacityUnits":3.0,"Table":{"CapacityUnits":1.0},
  "LocalSecondaryIndexes":{"by-l":{"CapacityUnits":1.0}},
  "GlobalSecondaryIndexes":{"by-g":{"CapacityUnits":1.0}}}}
DeleteItem {"TableName":"t01","ReturnConsumedCapacity":"NONE","Key":{"p":{"S":"none"}}}
= {}
)--");
}

TEST_F(ItemOperations, TablesWithLocalIndexesHaveCollections) {
  Check(R"--(
PutItem {"TableName":"s01","ReturnItemCollectionMetrics":"SIZE","Item":{"p":{"S":"a"},"n":{"N":"1"}}}
= {"ItemCollectionMetrics":{"ItemCollectionKey":{"p":{"S":"a"}},"SizeEstimateRangeGB":[0.0,1.0]}}
PutItem {"TableName":"t01","ReturnItemCollectionMetrics":"SIZE","Item":{"p":{"S":"a"}}}
= {}
)--");
}

// All invalid members are reported in one message, in an order that depends on the operation.
TEST_F(ItemOperations, ConstraintsAreCheckedFirst) {
  Check(R"--(
PutItem {"Item":{"p":{"S":"a"}}}
! ValidationException: 1 validation error detected: Value null at 'tableName' failed to satisfy constraint:
  Member must not be null
PutItem {"TableName":"","Item":{"p":{"S":"a"}}}
! ValidationException: 1 validation error detected: Value '' at 'tableName' failed to satisfy constraint:
  Member must have length greater than or equal to 1
PutItem {"TableName":"x!","Item":{"p":{"S":"a"}}}
! ValidationException: 1 validation error detected: Value 'x!' at 'tableName' failed to satisfy constraint:
  Member must have length greater than or equal to 3
PutItem {"TableName":"bad table!@#","Item":{"p":{"S":"a"}}}
! ValidationException: 1 validation error detected: Value 'bad table!@#' at 'tableName' failed to satisfy constraint:
  Member must satisfy regular expression pattern: [a-zA-Z0-9_.-]+
PutItem {"TableName":"none","ReturnConsumedCapacity":"A","ReturnValues":"B","Item":null}
! ValidationException: 3 validation errors detected:
  Value 'B' at 'returnValues' failed to satisfy constraint:
  Member must satisfy enum value set: [ALL_NEW, UPDATED_OLD, ALL_OLD, NONE, UPDATED_NEW];
  Value null at 'item' failed to satisfy constraint: Member must not be null;
  Value 'A' at 'returnConsumedCapacity' failed to satisfy constraint:
  Member must satisfy enum value set: [INDEXES, TOTAL, NONE]
UpdateItem {"TableName":"","ReturnConsumedCapacity":"A","UpdateExpression":"!"}
! ValidationException: 3 validation errors detected:
  Value 'A' at 'returnConsumedCapacity' failed to satisfy constraint:
  Member must satisfy enum value set: [INDEXES, TOTAL, NONE];
  Value '' at 'tableName' failed to satisfy constraint: Member must have length greater than or equal to 1;
  Value null at 'key' failed to satisfy constraint: Member must not be null
)--");
}

TEST_F(ItemOperations, WrongJsonTypesTakePrecedence) {
  Check(R"--(
PutItem {"TableName":"none","ReturnValues":"B","Item":{"p":{"S":1}}}
! SerializationException: NUMBER_VALUE cannot be converted to String
PutItem {"TableName":"none","Item":{"p":{"M":{"x":{"L":[{"SS":[true]}]}}}}}
! SerializationException: TRUE_VALUE cannot be converted to String
PutItem {"TableName":"none","Item":{"p":"a"}}
! SerializationException: Unexpected value type in payload
PutItem {"TableName":"none","Item":{"p":{"B":"YWJjZGVmZ2g"}}}
! SerializationException: Base64 encoded length is expected a multiple of 4 bytes but found: 11
PutItem {"TableName":"none","Item":{"p":{"B":5}}}
! SerializationException: only base-64-encoded strings are convertible to bytes
PutItem {"TableName":"none","Item":{"p":{"BOOL":"dog"}}}
! SerializationException: Unexpected token received from parser
GetItem {"TableName":7,"Key":{"p":{"S":"a"}}}
! SerializationException: NUMBER_VALUE cannot be converted to String
GetItem {"TableName":"t01","Key":"a"}
! SerializationException: Unexpected field type
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ConsistentRead":1}
! SerializationException: NUMBER_VALUE cannot be converted to Boolean
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"UpdateExpression":{}}
! SerializationException: Start of structure or map found where not expected
GetItem []
! SerializationException: Unexpected value type in payload
Dance {}
! UnknownOperationException: holdfast-dynamodb has no operation Dance
)--");
  EXPECT_EQ(Send("PutItem", "{broken").error, "SerializationException");
  EXPECT_EQ(Send("PutItem", "").error, "SerializationException");
}

// Single writes prefix errors in the request with "1 validation error detected". Reads do not, and
// errors that depend on the table never have the prefix.
TEST_F(ItemOperations, ValuesAndExpressions) {
  Check(R"--(
PutItem {"TableName":"none","Item":{"p":{"S":"a"},"x":{"N":"abc"}}}
! ValidationException: 1 validation error detected: The parameter cannot be converted to a numeric value: abc
GetItem {"TableName":"none","Key":{"p":{"N":"abc"}}}
! ValidationException: The parameter cannot be converted to a numeric value: abc
PutItem {"TableName":"none","Item":{"p":{"S":"a"}},"ConditionExpression":""}
! ValidationException: 1 validation error detected: Invalid ConditionExpression: The expression can not be empty;
PutItem {"TableName":"none","Item":{"p":{"S":"a"}},"ExpressionAttributeValues":{":v":{"S":"a"}}}
! ValidationException: 1 validation error detected:
  ExpressionAttributeValues can only be specified when using expressions
GetItem {"TableName":"none","Key":{"p":{"S":"a"}},"ExpressionAttributeNames":{"#a":"a"}}
! ValidationException: ExpressionAttributeNames can only be specified when using expressions
DeleteItem {"TableName":"none","Key":{"p":{"S":"a"}},"ConditionExpression":"a = b","ExpressionAttributeNames":{}}
! ValidationException: 1 validation error detected: ExpressionAttributeNames must not be empty
UpdateItem {"TableName":"none","Key":{"p":{"S":"a"}},"UpdateExpression":"SET a = :v",
  "ExpressionAttributeValues":{":v":{"S":"a"},":u":{"S":"a"}}}
! ValidationException: 1 validation error detected:
  Value provided in ExpressionAttributeValues unused in expressions: keys: {:u}
PutItem {"TableName":"none","Item":{"p":{"S":"a"}},"Expected":{},"ConditionExpression":"a = b"}
! ValidationException: 1 validation error detected: Can not use both expression and non-expression parameters
  in the same request: Non-expression parameters: {Expected} Expression parameters: {ConditionExpression}
PutItem {"TableName":"none","Item":{"p":{"S":"a"}}}
! ResourceNotFoundException: Requested resource not found
PutItem {"TableName":"t01","Item":{"p":{"S":""}}}
! ValidationException: One or more parameter values are not valid.
  The AttributeValue for a key attribute cannot contain an empty string value. Key: p
PutItem {"TableName":"t01","Item":{"x":{"S":"a"}}}
! ValidationException: One or more parameter values were invalid: Missing the key p in the item
GetItem {"TableName":"t01","Key":{"p":{"N":"1"}}}
! ValidationException: The provided key element does not match the schema
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"UpdateExpression":"REMOVE p"}
! ValidationException: One or more parameter values were invalid: Cannot update attribute p. This attribute is
  part of the key
)--");
}

TEST_F(ItemOperations, LegacyParameters) {
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"N":"1"}},"Expected":{"p":{"Exists":false}}}
= {}
PutItem {"TableName":"t01","Item":{"p":{"S":"a"}},"Expected":{"x":{"Value":{"N":"2"}}}}
! ConditionalCheckFailedException: The conditional request failed
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ReturnValues":"UPDATED_NEW",
  "AttributeUpdates":{"x":{"Action":"ADD","Value":{"N":"2"}},"y":{"Value":{"S":"y"}}}}
= {"Attributes":{"x":{"N":"3"},"y":{"S":"y"}}}
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"AttributesToGet":["y","none"]}
= {"Item":{"y":{"S":"y"}}}
DeleteItem {"TableName":"t01","Key":{"p":{"S":"a"}},
  "Expected":{"x":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":123}]}}}
! SerializationException: NUMBER_VALUE cannot be converted to String
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"AttributeUpdates":{"y":{"Action":123}}}
! SerializationException: NUMBER_VALUE cannot be converted to String
UpdateItem {"TableName":"t01","Key":{"p":{"S":"a"}},"AttributeUpdates":{"y":3}}
! SerializationException: Unexpected field type
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"AttributesToGet":"y"}
! SerializationException: Unexpected field type
)--");
}

TEST_F(ItemOperations, AnItemHasUpTo409600Bytes) {
  const auto put = [this](std::size_t bytes) {
    return Send("PutItem", R"({"TableName":"t01","Item":{"p":{"S":"a"},"x":{"S":")" +
                               std::string(bytes - 3, 'x') + R"("}}})");
  };
  EXPECT_EQ(FormatResponse(put(409'600)), "= {}");
  EXPECT_EQ(FormatResponse(put(409'601)),
            "! ValidationException: Item size has exceeded the maximum allowed size");
}

TEST_F(ItemOperations, ResponsesRecordTableAndKey) {
  const ApiResponse put = Send(
      "PutItem", R"({"TableName":"s01","Item":{"p":{"S":"a"},"n":{"N":"1.0"},"x":{"S":"x"}}})");
  EXPECT_EQ(put.table, "s01");
  EXPECT_EQ(put.key, R"(n=1,p="a")");
  EXPECT_EQ(put.half_units, 2);
  EXPECT_EQ(Send("GetItem", R"({"TableName":"t01","Key":{"p":{"S":"b"}}})").key, R"(p="b")");
}

TEST(FindTargets, TablesAndKeysOfARequest) {
  const auto targets = [](const char* operation, const char* body) {
    ApiRequest api_request;
    api_request.operation = operation;
    api_request.body = body;
    return FindTargets(api_request);
  };
  const RequestTargets put = targets(
      "PutItem", R"({"TableName":"t","Item":{"p":{"S":"a"},"n":{"N":"2.0"},"l":{"L":[]}}})");
  EXPECT_EQ(put.tables, std::vector<std::string>{"t"});
  EXPECT_EQ(put.keys, std::vector<std::string>{R"(n=2,p="a")"});
  const RequestTargets transaction = targets("TransactWriteItems", R"({"TransactItems":[
    {"Put":{"TableName":"t","Item":{"p":{"S":"a"}}}},{"Delete":{"TableName":"u","Key":{"p":{"B":"AA=="}}}}]})");
  EXPECT_EQ(transaction.tables, (std::vector<std::string>{"t", "u"}));
  EXPECT_EQ(transaction.keys, (std::vector<std::string>{R"(p="a")", R"(p="AA==")"}));
  const RequestTargets batch = targets(
      "BatchGetItem", R"({"RequestItems":{"t":{"Keys":[{"p":{"S":"a"}},{"p":{"S":"b"}}]}}})");
  EXPECT_EQ(batch.tables, std::vector<std::string>{"t"});
  EXPECT_EQ(batch.keys.size(), 2U);
  EXPECT_TRUE(targets("PutItem", "{").tables.empty());
}

}  // namespace
}  // namespace holdfast::dynamodb
