// Tests Query and Scan through the protocol.
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class QueryOperations : public ServiceFixture {
 protected:
  QueryOperations() {
    MakeTables();
    Check(R"--(
PutItem {"TableName":"s01","Item":{"p":{"S":"a"},"n":{"N":"1"},"g":{"S":"g"},"x":{"S":"one"}}}
= {}
PutItem {"TableName":"s01","Item":{"p":{"S":"a"},"n":{"N":"2"},"x":{"S":"two"}}}
= {}
PutItem {"TableName":"s01","Item":{"p":{"S":"a"},"n":{"N":"10"},"x":{"S":"ten"}}}
= {}
PutItem {"TableName":"s01","Item":{"p":{"S":"b"},"n":{"N":"1"}}}
= {}
)--");
  }
};

TEST_F(QueryOperations, AQueryReadsOnePartitionInOrder) {
  Check(R"--(
Query {"TableName":"s01","KeyConditionExpression":"p = :p","ProjectionExpression":"n",
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
= {"Items":[{"n":{"N":"1"}},{"n":{"N":"2"}},{"n":{"N":"10"}}],"Count":3,"ScannedCount":3}
Query {"TableName":"s01","KeyConditionExpression":"p = :p AND n > :n","FilterExpression":"x <> :x",
  "ExpressionAttributeValues":{":p":{"S":"a"},":n":{"N":"1"},":x":{"S":"ten"}},
  "ScanIndexForward":false,"ReturnConsumedCapacity":"TOTAL"}
= {"Items":[{"n":{"N":"2"},"p":{"S":"a"},"x":{"S":"two"}}],"Count":1,"ScannedCount":2,
  "ConsumedCapacity":{"TableName":"s01","CapacityUnits":0.5}}
Query {"TableName":"s01","IndexName":"by-g","KeyConditionExpression":"g = :g","Select":"COUNT",
  "ExpressionAttributeValues":{":g":{"S":"g"}}}
= {"Count":1,"ScannedCount":1}
)--");
}

TEST_F(QueryOperations, PagesBeginWhereTheLastOneEnded) {
  Check(R"--(
Query {"TableName":"s01","KeyConditionExpression":"p = :p","ProjectionExpression":"n",
  "ExpressionAttributeValues":{":p":{"S":"a"}},"Limit":2.5}
= {"Items":[{"n":{"N":"1"}},{"n":{"N":"2"}}],"Count":2,"ScannedCount":2,
  "LastEvaluatedKey":{"n":{"N":"2"},"p":{"S":"a"}}}
Query {"TableName":"s01","KeyConditionExpression":"p = :p","ProjectionExpression":"n",
  "ExpressionAttributeValues":{":p":{"S":"a"}},"Limit":2,"ExclusiveStartKey":{"n":{"N":"2"},"p":{"S":"a"}}}
= {"Items":[{"n":{"N":"10"}}],"Count":1,"ScannedCount":1}
)--");
}

TEST_F(QueryOperations, AScanReadsAllOrOneSegment) {
  Check(R"--(
Scan {"TableName":"s01","Select":"COUNT"}
= {"Count":4,"ScannedCount":4}
Scan {"TableName":"s01","FilterExpression":"x = :x","ExpressionAttributeValues":{":x":{"S":"two"}}}
= {"Items":[{"n":{"N":"2"},"p":{"S":"a"},"x":{"S":"two"}}],"Count":1,"ScannedCount":4}
Scan {"TableName":"s01","Segment":2}
! ValidationException: The TotalSegments parameter is required but was not present in the request when Segment
  parameter is present
Scan {"TableName":"s01","TotalSegments":2}
! ValidationException: The Segment parameter is required but was not present in the request when parameter
  TotalSegments is present
Scan {"TableName":"s01","Segment":4,"TotalSegments":4}
! ValidationException: The Segment parameter is zero-based and must be less than parameter TotalSegments:
  Segment: 4 is not less than TotalSegments: 4
)--");
  std::int64_t count = 0;
  for (int segment = 0; segment < 3; ++segment) {
    const ApiResponse response =
        Send("Scan", R"({"TableName":"s01","Select":"COUNT","TotalSegments":3,"Segment":)" +
                         std::to_string(segment) + "}");
    count += response.body.find(R"("Count":)") == std::string::npos
                 ? 0
                 : std::stoll(response.body.substr(response.body.find(':') + 1));
  }
  EXPECT_EQ(count, 4);
}

TEST_F(QueryOperations, LegacyParameters) {
  Check(R"--(
Query {"TableName":"s01","AttributesToGet":["n"],
  "KeyConditions":{"p":{"ComparisonOperator":"EQ","AttributeValueList":[{"S":"a"}]},
    "n":{"ComparisonOperator":"LE","AttributeValueList":[{"N":"2"}]}},
  "QueryFilter":{"x":{"ComparisonOperator":"NE","AttributeValueList":[{"S":"one"}]}}}
= {"Items":[{"n":{"N":"2"}}],"Count":1,"ScannedCount":2}
Scan {"TableName":"s01","Select":"COUNT","ScanFilter":{"x":{"ComparisonOperator":"NULL"}}}
= {"Count":1,"ScannedCount":4}
)--");
}

TEST_F(QueryOperations, RejectsInvalidRequests) {
  Check(R"--(
Query {"TableName":"none","Limit":0,"ReturnConsumedCapacity":"A"}
! ValidationException: 1 validation error detected: Value at 'Limit' failed to satisfy constraint:
  Member must have value greater than or equal to 1
Query {"TableName":"none","Limit":"dog"}
! SerializationException: STRING_VALUE cannot be converted to Integer
Scan {"TableName":"none","Limit":0}
! ValidationException: 1 validation error detected: Value '0' at 'limit' failed to satisfy constraint:
  Member must have value greater than or equal to 1
Query {"TableName":"none"}
! ValidationException: Either the KeyConditions or KeyConditionExpression parameter must be specified in the
  request.
Query {"TableName":"none","KeyConditionExpression":"p = :p","ExpressionAttributeValues":{":p":{"N":""}}}
! ValidationException: The parameter cannot be converted to a numeric value: 
Scan {"TableName":"none","FilterExpression":"p = :p","ExpressionAttributeValues":{":p":{"N":""}}}
! ValidationException: ExpressionAttributeValues contains invalid value:
  The parameter cannot be converted to a numeric value for key :p
Query {"TableName":"s01","IndexName":"none","KeyConditionExpression":"p = :p",
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
! ValidationException: The table does not have the specified index: none
Query {"TableName":"s01","IndexName":"by-g","ConsistentRead":true,"KeyConditionExpression":"g = :p",
  "ExpressionAttributeValues":{":p":{"S":"a"}}}
! ValidationException: Consistent reads are not supported on global secondary indexes
Scan {"TableName":"s01","Select":"SPECIFIC_ATTRIBUTES"}
! ValidationException: Must specify the AttributesToGet or ProjectionExpression when choosing to get
  SPECIFIC_ATTRIBUTES
Scan {"TableName":"s01","Select":"COUNT","ProjectionExpression":"x"}
! ValidationException: Cannot specify the ProjectionExpression when choosing to get only the Count
)--");
}

}  // namespace
}  // namespace holdfast::dynamodb
