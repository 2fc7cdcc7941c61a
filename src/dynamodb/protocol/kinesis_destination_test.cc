// Tests the Kinesis streaming destination of a table, which is remembered but has no effect.
#include <string>

#include <absl/strings/str_replace.h>
#include <gtest/gtest.h>

#include "dynamodb/items/schema.h"
#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

class KinesisDestination : public ServiceFixture {
 protected:
  KinesisDestination() { MakeTables(); }

  // Expands the abbreviations of the long names, and checks the requests.
  void CheckExpanded(const std::string& spec) {
    Check(absl::StrReplaceAll(
        spec, {{"~", "KinesisStreamingDestination"},
               {"ARN/", "arn:aws:kinesis:eu-west-1:000000000000:stream/"},
               {"PRECISION", "ApproximateCreationDateTimePrecision"},
               {"STATE:",
                "ValidationException: Table is not in a valid state to enable Kinesis "
                "Streaming Destination:"}}));
  }
};

TEST_F(KinesisDestination, IsEnabledUpdatedDisabledAndReplaced) {
  CheckExpanded(R"(
Describe~ {"TableName":"t01"}
= {"TableName":"t01","KinesisDataStreamDestinations":[]}
Enable~ {"TableName":"t01","StreamArn":"ARN/a"}
= {"TableName":"t01","StreamArn":"ARN/a","DestinationStatus":"ENABLING"}
Update~ {"TableName":"t01","StreamArn":"ARN/a",
  "UpdateKinesisStreamingConfiguration":{"PRECISION":"MICROSECOND"}}
= {"TableName":"t01","StreamArn":"ARN/a","DestinationStatus":"UPDATING",
  "UpdateKinesisStreamingConfiguration":{"PRECISION":"MICROSECOND"}}
Describe~ {"TableName":"t01"}
= {"TableName":"t01","KinesisDataStreamDestinations":[
  {"StreamArn":"ARN/a","DestinationStatus":"ACTIVE","PRECISION":"MICROSECOND"}]}
Disable~ {"TableName":"t01","StreamArn":"ARN/a"}
= {"TableName":"t01","StreamArn":"ARN/a","DestinationStatus":"DISABLING"}
Describe~ {"TableName":"t01"}
= {"TableName":"t01","KinesisDataStreamDestinations":[
  {"StreamArn":"ARN/a","DestinationStatus":"DISABLED"}]}
Enable~ {"TableName":"t01","StreamArn":"ARN/\"b",
  "EnableKinesisStreamingConfiguration":{"PRECISION":"MILLISECOND"}}
= *
Describe~ {"TableName":"t01"}
= {"TableName":"t01","KinesisDataStreamDestinations":[
  {"StreamArn":"ARN/\"b","DestinationStatus":"ACTIVE","PRECISION":"MILLISECOND"}]}
Describe~ {"TableName":"s01"}
= {"TableName":"s01","KinesisDataStreamDestinations":[]}
)");
}

TEST_F(KinesisDestination, RefusesAChangeThatItsStateDoesNotAllow) {
  CheckExpanded(R"(
Enable~ {"TableName":"t01","StreamArn":"ARN/a",
  "EnableKinesisStreamingConfiguration":{"PRECISION":"MICROSECOND"}}
= *
Enable~ {"TableName":"t01","StreamArn":"ARN/b"}
! STATE: Enable~ must be DISABLED or ENABLE_FAILED to perform ENABLE operation.
Disable~ {"TableName":"t01","StreamArn":"ARN/b"}
! STATE: ~ must be ACTIVE to perform DISABLE operation.
Update~ {"TableName":"t01","StreamArn":"ARN/b",
  "UpdateKinesisStreamingConfiguration":{"PRECISION":"MICROSECOND"}}
! STATE: No streaming destination with streamArn: ARN/b found for table with tableName: t01
Update~ {"TableName":"t01","StreamArn":"ARN/a",
  "UpdateKinesisStreamingConfiguration":{"PRECISION":"MICROSECOND"}}
! ValidationException: Invalid Request: Precision is already set to the desired value of
  MICROSECOND for tableId: )" +
                store_->Read().FindTable("t01")->uuid + R"(, kdsArn: ARN/a
Disable~ {"TableName":"t01","StreamArn":"ARN/a"}
= *
Disable~ {"TableName":"t01","StreamArn":"ARN/a"}
! STATE: ~ must be ACTIVE to perform DISABLE operation.
Update~ {"TableName":"t01","StreamArn":"ARN/a",
  "UpdateKinesisStreamingConfiguration":{"PRECISION":"MILLISECOND"}}
! STATE: Kinesis streaming is not in ACTIVE state. Updates are only allowed in ACTIVE state.
  TableName: t01, kdsArn: ARN/a
)");
}

TEST_F(KinesisDestination, RefusesInvalidRequests) {
  CheckExpanded(R"(
Enable~ {"TableName":"t01"}
! ValidationException: 1 validation error detected: Value null at 'streamArn' failed to satisfy
  constraint: Member must not be null
Enable~ {"TableName":"t01","StreamArn":"changes"}
! ValidationException: 1 validation error detected: Value 'changes' at 'streamArn' failed to satisfy
  constraint: Member must have length greater than or equal to 37
Enable~ {"TableName":"t01","StreamArn":"ARN/a",
  "EnableKinesisStreamingConfiguration":{"PRECISION":"SECOND"}}
! ValidationException: 1 validation error detected: Value 'SECOND' at
  'enableKinesisStreamingConfiguration.approximateCreationDateTimePrecision' failed to satisfy
  constraint: Member must satisfy enum value set: [MILLISECOND, MICROSECOND]
Update~ {"TableName":"t01","StreamArn":"ARN/a"}
! ValidationException: One or more parameter values were invalid:
  UpdateKinesisStreamingConfiguration must contain PRECISION
Enable~ {"TableName":"missing","StreamArn":"ARN/a"}
! ResourceNotFoundException: Requested resource not found: Table: missing not found
)");
}

}  // namespace
}  // namespace holdfast::dynamodb
