// Tests TransactWriteItems and TransactGetItems.
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class TransactOperations : public ServiceFixture {
 protected:
  TransactOperations() { MakeTables(); }

  static std::string Puts(int count, const std::string& more = {}) {
    std::string text;
    for (int i = 0; i < count; ++i) {
      text += (i == 0 ? "" : ",") + (R"({"Put":{"TableName":"t01","Item":{"p":{"S":")" +
                                     std::to_string(i) + R"("})" + more + "}}}");
    }
    return R"({"TransactItems":[)" + text + "]}";
  }
};

TEST_F(TransactOperations, AllActionsTakeEffectTogether) {
  Check(R"--(
TransactWriteItems {"ReturnConsumedCapacity":"INDEXES","TransactItems":[
  {"Put":{"TableName":"t01","Item":{"p":{"S":"a"},"x":{"N":"1"}}}},
  {"Update":{"TableName":"t01","Key":{"p":{"S":"b"}},"UpdateExpression":"ADD x :x",
    "ExpressionAttributeValues":{":x":{"N":"2"}}}},
  {"ConditionCheck":{"TableName":"t01","Key":{"p":{"S":"c"}},"ConditionExpression":"attribute_not_exists(p)"}},
  {"Delete":{"TableName":"s01","Key":{"p":{"S":"d"},"n":{"N":"1"}}}}]}
= {"ConsumedCapacity":[
  {"TableName":"t01","CapacityUnits":6.0,"WriteCapacityUnits":6.0,"Table":{"CapacityUnits":6.0}},
  {"TableName":"s01","CapacityUnits":2.0,"WriteCapacityUnits":2.0,"Table":{"CapacityUnits":2.0}}]}
TransactGetItems {"ReturnConsumedCapacity":"TOTAL","TransactItems":[
  {"Get":{"TableName":"t01","Key":{"p":{"S":"b"}}}},
  {"Get":{"TableName":"t01","Key":{"p":{"S":"c"}}}},
  {"Get":{"TableName":"t01","Key":{"p":{"S":"a"}},"ProjectionExpression":"nothing"}}]}
= {"Responses":[{"Item":{"p":{"S":"b"},"x":{"N":"2"}}},{},{}],
  "ConsumedCapacity":[{"TableName":"t01","CapacityUnits":6.0,"ReadCapacityUnits":6.0}]}
)--");
}

// There is one reason per action, in order. It includes the item only if the action asked for it.
TEST_F(TransactOperations, ReasonsOfACancellation) {
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"N":"42"}}}
= {}
TransactWriteItems {"TransactItems":[
  {"Update":{"TableName":"t01","Key":{"p":{"S":"a"}},"UpdateExpression":"SET x = :x","ConditionExpression":"x = :x",
    "ExpressionAttributeValues":{":x":{"N":"43"}},"ReturnValuesOnConditionCheckFailure":"ALL_OLD"}},
  {"Put":{"TableName":"t01","Item":{"p":{"S":"b"}}}},
  {"Delete":{"TableName":"t01","Key":{"p":{"S":"c"}},"ConditionExpression":"attribute_exists(p)",
    "ReturnValuesOnConditionCheckFailure":"ALL_OLD"}}]}
! TransactionCanceledException: Transaction cancelled, please refer cancellation reasons for specific reasons
  [ConditionalCheckFailed, None, ConditionalCheckFailed] CancellationReasons=[{"Item":{"p":{"S":"a"},"x":{"N":"42"}},"Code":"ConditionalCheckFailed","Message":"The conditional request failed"},{"Code":"None"},{"Code":"ConditionalCheckFailed","Message":"The conditional request failed"}]
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"S":"a"}},
  "ConditionExpression":"attribute_not_exists(p)"}}]}
! TransactionCanceledException: Transaction cancelled, please refer cancellation reasons for specific reasons
  [ConditionalCheckFailed] CancellationReasons=[{"Code":"ConditionalCheckFailed","Message":"The conditional request failed"}]
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"N":"5"}}}}]}
! TransactionCanceledException: Transaction cancelled, please refer cancellation reasons for specific reasons
  [ValidationError] CancellationReasons=[{"Code":"ValidationError","Message":"One or more parameter values were invalid: Type mismatch for key p expected: S actual: N"}]
TransactGetItems {"TransactItems":[{"Get":{"TableName":"t01","Key":{}}}]}
! TransactionCanceledException: Transaction cancelled, please refer cancellation reasons for specific reasons
  [ValidationError] CancellationReasons=[{"Code":"ValidationError","Message":"The provided key element does not match the schema"}]
)--");
}

TEST_F(TransactOperations, ATokenRunsItsRequestOnce) {
  Check(R"--(
TransactWriteItems {"ClientRequestToken":"T","ReturnConsumedCapacity":"TOTAL","TransactItems":[
  {"Update":{"TableName":"t01","Key":{"p":{"S":"a"}},"UpdateExpression":"ADD x :x, s :s",
    "ExpressionAttributeValues":{":x":{"N":"1"},":s":{"SS":["a","b"]}}}}]}
= {"ConsumedCapacity":[{"TableName":"t01","CapacityUnits":2.0,"WriteCapacityUnits":2.0}]}
# The order of members and sets and the spelling of numbers do not make a request different.
TransactWriteItems {"ReturnConsumedCapacity":"TOTAL","TransactItems":[
  {"Update":{"UpdateExpression":"ADD x :x, s :s","ExpressionAttributeValues":{":s":{"SS":["b","a"]},":x":{"N":"1.0"}},
    "Key":{"p":{"S":"a"}},"TableName":"t01","ConditionExpression":null}}],"ClientRequestToken":"T"}
= {"ConsumedCapacity":[{"TableName":"t01","CapacityUnits":2.0,"ReadCapacityUnits":2.0}]}
TransactWriteItems {"ClientRequestToken":"T","TransactItems":[
  {"Update":{"TableName":"t01","Key":{"p":{"S":"a"}},"UpdateExpression":"ADD x :x, s :s",
    "ExpressionAttributeValues":{":x":{"N":"2"},":s":{"SS":["a","b"]}}}}]}
! IdempotentParameterMismatchException: The token was used for a request with other parameters
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}},"ProjectionExpression":"x"}
= {"Item":{"x":{"N":"1"}}}
)--");
}

// Members are checked first, in one message, then the actions in order, then tables and keys.
TEST_F(TransactOperations, TheOrderOfChecks) {
  Check(R"--(
TransactWriteItems {"TransactItems":[]}
! ValidationException: 1 validation error detected: Value '[]' at 'transactItems' failed to satisfy constraint:
  Member must have length greater than or equal to 1
TransactWriteItems {"ClientRequestToken":"1234567890123456789012345678901234567","ReturnConsumedCapacity":"A",
  "ReturnItemCollectionMetrics":"B","TransactItems":[{"Put":{"TableName":"none","Item":{"p":{"S":"a"}}}}]}
! ValidationException: 3 validation errors detected:
  Value '1234567890123456789012345678901234567' at 'clientRequestToken' failed to satisfy constraint:
  Member must have length less than or equal to 36;
  Value 'A' at 'returnConsumedCapacity' failed to satisfy constraint:
  Member must satisfy enum value set: [INDEXES, TOTAL, NONE];
  Value 'B' at 'returnItemCollectionMetrics' failed to satisfy constraint:
  Member must satisfy enum value set: [SIZE, NONE]
TransactWriteItems {"TransactItems":[{"Delete":{"TableName":"none","Key":{"p":{"S":"a"}},
  "ReturnValuesOnConditionCheckFailure":"all_old"}}]}
! ValidationException: 1 validation error detected:
  Value 'all_old' at 'transactItems.1.member.delete.returnValuesOnConditionCheckFailure' failed to satisfy constraint:
  Member must satisfy enum value set: [ALL_OLD, NONE]
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"none","Item":{"p":{"S":"a"}}}},
  {"ConditionCheck":{"TableName":"t01","Key":{"p":{"S":"a"}},"ConditionExpression":"attribute_not_exists("}}]}
! ValidationException: Invalid ConditionExpression: Syntax error; token: "<EOF>", near: "("
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"none","Item":{"p":{"S":"a"}}}},
  {"ConditionCheck":{"TableName":"t01","Key":{"p":{"S":"a"}},"ConditionExpression":"attribute_not_exists(p)",
    "ExpressionAttributeValues":{":v":{"S":"a"}}}}]}
! ValidationException: Value provided in ExpressionAttributeValues unused in expressions: keys: {:v}
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"S":"a"}}}},
  {"Put":{"TableName":"none","Item":{"p":{"S":"a"}}}}]}
! ResourceNotFoundException: Requested resource not found
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"s01","Item":{"p":{"S":"a"},"n":{"N":"1"}}}},
  {"Delete":{"TableName":"s01","Key":{"p":{"S":"a"},"n":{"N":"1.0"}}}}]}
! ValidationException: Transaction request cannot include multiple operations on one item
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"S":""}}}}]}
! ValidationException: One or more parameter values are not valid.
  The AttributeValue for a key attribute cannot contain an empty string value. Key: p
TransactWriteItems {"TransactItems":[{}]}
! ValidationException: TransactItems can only contain one of Check, Put, Update or Delete
TransactGetItems {"TransactItems":[{"Get":{"TableName":"t01","Key":{"p":{"S":"a"}},"ProjectionExpression":"!!!"}}]}
! ValidationException: Invalid ProjectionExpression: Syntax error; token: "!", near: "!!"
# A transaction may have placeholders without an expression.
TransactWriteItems {"TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"S":"a"}},
  "ExpressionAttributeNames":{"#a":"a"},"ExpressionAttributeValues":{":a":{"S":"a"}}}}]}
= {}
)--");
}

TEST_F(TransactOperations, Limits) {
  EXPECT_EQ(Send("TransactWriteItems", Puts(100)).status, 200);
  EXPECT_NE(Send("TransactWriteItems", Puts(101))
                .body.find("' at 'transactItems' failed to satisfy constraint: Member must have "
                           "length less than or equal to 100"),
            std::string::npos);
  const std::string big = R"(,"x":{"S":")" + std::string(100'000, 'x') + R"("})";
  EXPECT_EQ(Send("TransactWriteItems", Puts(30, big)).status, 200);
  EXPECT_NE(Send("TransactWriteItems", Puts(50, big)).body.find("size cannot exceed"),
            std::string::npos);
}

TEST_F(TransactOperations, AHeldTransactionRunsWhenItIsFinished) {
  ApiRequest api_request;
  api_request.operation = "TransactWriteItems";
  api_request.account = "000000000000";
  api_request.body = R"({"ClientRequestToken":"T","ReturnConsumedCapacity":"TOTAL",
    "TransactItems":[{"Put":{"TableName":"t01","Item":{"p":{"S":"a"}}}}]})";
  const ApiResponse pending = service_->Handle(api_request, now_, true);
  ASSERT_TRUE(pending.held.has_value()) << pending.body;
  Check(R"--(
PutItem {"TableName":"t01","Item":{"p":{"S":"a"},"x":{"S":"x"}}}
! TransactionConflictException: Transaction is ongoing for the item
BatchWriteItem {"RequestItems":{"t01":[{"DeleteRequest":{"Key":{"p":{"S":"a"}}}}]}}
= {"UnprocessedItems":{"t01":[{"DeleteRequest":{"Key":{"p":{"S":"a"}}}}]}}
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}}}
= {}
TransactGetItems {"TransactItems":[{"Get":{"TableName":"t01","Key":{"p":{"S":"a"}}}}]}
! TransactionCanceledException: Transaction cancelled, please refer cancellation reasons for specific reasons
  [TransactionConflict] CancellationReasons=[{"Code":"TransactionConflict","Message":"Transaction is ongoing for the item."}]
)--");
  EXPECT_EQ(FormatResponse(Send(api_request.operation, api_request.body)),
            "! TransactionInProgressException: Transaction from previous request is still in "
            "progress");
  EXPECT_EQ(FormatResponse(service_->FinishHeld(*pending.held, now_)),
            R"(= {"ConsumedCapacity":[{"TableName":"t01","CapacityUnits":2.0,)"
            R"("WriteCapacityUnits":2.0}]})");
  Commit();
  Check(R"--(
GetItem {"TableName":"t01","Key":{"p":{"S":"a"}}}
= {"Item":{"p":{"S":"a"}}}
)--");
  EXPECT_EQ(service_->FinishHeld(*pending.held, now_).status, 500);
}

}  // namespace
}  // namespace holdfast::dynamodb
