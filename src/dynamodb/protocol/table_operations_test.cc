// Tests the operations on tables, indexes, settings and tags.
#include <string>
#include <utility>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "dynamodb/items/test_store.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

std::string Invalid(const std::string& rule) {
  return "One or more parameter values were invalid: " + rule;
}

class TableOperations : public items::StoreTest {
 protected:
  TableOperations() {
    call_.account = "000000000000";
    call_.region = "eu-west-1";
    call_.host = "localhost:8000";
  }

  ApiResponse Send(std::string_view operation, const std::string& request) {
    const Result<Json> json = ParseJson(request);
    if (!json.ok()) {
      ADD_FAILURE() << request << ": " << json.error().message;
      return {};
    }
    const Context context{.store = *store_, .options = options_, .api_request = call_, .now = now_};
    ApiResponse response = FindTableOperation(operation)(context, *json->As<JsonObject>());
    Commit();
    return response;
  }
  std::string ExpectOk(std::string_view operation, const std::string& request) {
    const ApiResponse response = Send(operation, request);
    EXPECT_EQ(response.status, 200) << request << ": " << response.body;
    return response.body;
  }
  // Returns the error as "ValidationException: ...", without the namespace.
  std::string ExpectFailure(std::string_view operation, const std::string& request) {
    const ApiResponse response = Send(operation, request);
    EXPECT_EQ(response.status, 400) << request << ": " << response.body;
    const Result<Json> json = ParseJson(response.body);
    const Json* message = json->As<JsonObject>()->Find("message");
    if (message == nullptr) {
      message = json->As<JsonObject>()->Find("Message");
    }
    return response.error + ": " + *message->As<std::string>();
  }

  Service::Options options_;
  ApiRequest call_;
  WallTime now_ = items::kNoon;
};

// These helpers build the minimal requests that most tests need.
std::string Definitions(const std::string& names) {
  std::string list;
  for (const char name : names) {
    list += std::string(list.empty() ? "" : ",") + R"({"AttributeName":")" + name +
            R"(","AttributeType":"S"})";
  }
  return R"("AttributeDefinitions":[)" + list + "]";
}
// "ab" gives HASH a and RANGE b.
std::string Key(const std::string& names) {
  std::string key =
      R"("KeySchema":[{"AttributeName":")" + names.substr(0, 1) + R"(","KeyType":"HASH"})";
  if (names.size() > 1) {
    key += R"(,{"AttributeName":")" + names.substr(1) + R"(","KeyType":"RANGE"})";
  }
  return key + "]";
}
std::string Index(const std::string& name, const std::string& key, const std::string& more = {}) {
  return R"({"IndexName":")" + name + R"(",)" + Key(key) +
         R"(,"Projection":{"ProjectionType":"ALL"})" + more + "}";
}
std::string Table(const std::string& definitions, const std::string& key,
                  const std::string& more = {}) {
  return R"({"TableName":"orders","BillingMode":"PAY_PER_REQUEST",)" + Definitions(definitions) +
         "," + Key(key) + more + "}";
}
std::string Change(const std::string& what) {
  return R"({"TableName":"orders",)" + what + "}";
}

constexpr char kProvisioned[] = R"("ProvisionedThroughput":{"ReadCapacityUnits":2,)"
                                R"("WriteCapacityUnits":3})";

TEST_F(TableOperations, DescribesAnOnDemandTable) {
  const std::string made = ExpectOk("CreateTable", Table("pc", "pc"));
  EXPECT_THAT(made, HasSubstr(R"("TableStatus":"CREATING")"));
  std::string described = ExpectOk("DescribeTable", R"({"TableName":"orders"})");
  const std::size_t id = described.find(R"("TableId":")") + 11;
  EXPECT_EQ(described[id + 14], '4');
  described.replace(id, 36, "UUID");
  EXPECT_EQ(
      described,
      R"({"Table":{"AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"},)"
      R"({"AttributeName":"c","AttributeType":"S"}],)"
      R"("KeySchema":[{"AttributeName":"p","KeyType":"HASH"},)"
      R"({"AttributeName":"c","KeyType":"RANGE"}],"TableName":"orders","TableStatus":"ACTIVE",)"
      R"("TableArn":"arn:aws:dynamodb:eu-west-1:000000000000:table/orders","TableId":"UUID",)"
      R"("TableSizeBytes":0,"ItemCount":0,"ProvisionedThroughput":{"NumberOfDecreasesToday":0,)"
      R"("ReadCapacityUnits":0,"WriteCapacityUnits":0},)"
      R"("BillingModeSummary":{"BillingMode":"PAY_PER_REQUEST",)"
      R"("LastUpdateToPayPerRequestDateTime":1800000000.000},)"
      R"("DeletionProtectionEnabled":false,"CreationDateTime":1800000000.000,)"
      R"("WarmThroughput":{"ReadUnitsPerSecond":12000,"WriteUnitsPerSecond":4000,)"
      R"("Status":"ACTIVE"}}})");
}

TEST_F(TableOperations, DescribesIndexes) {
  const std::string made = ExpectOk(
      "CreateTable",
      R"({"TableName":"orders",)" + Definitions("pcx") + "," + Key("pc") + "," + kProvisioned +
          R"(,"LocalSecondaryIndexes":[)" + Index("by_x", "px") +
          R"(],"GlobalSecondaryIndexes":[{"IndexName":"all_x",)" + Key("x") + "," + kProvisioned +
          R"(,"Projection":{"ProjectionType":"INCLUDE","NonKeyAttributes":["a"]}}]})");
  EXPECT_THAT(made, Not(HasSubstr("BillingModeSummary")));
  const std::string described = ExpectOk("DescribeTable", R"({"TableName":"orders"})");
  EXPECT_THAT(
      described,
      AllOf(HasSubstr(R"("LocalSecondaryIndexes":[{"IndexName":"by_x",)"
                      R"("KeySchema":[{"AttributeName":"p","KeyType":"HASH"},)"
                      R"({"AttributeName":"x","KeyType":"RANGE"}],)"
                      R"("Projection":{"ProjectionType":"ALL"},"IndexSizeBytes":0,"ItemCount":0,)"
                      R"("IndexArn":"arn:aws:dynamodb:eu-west-1:000000000000:table/orders/)"
                      R"(index/by_x"}])"),
            HasSubstr(R"("Projection":{"ProjectionType":"INCLUDE","NonKeyAttributes":["a"]},)"
                      R"("IndexStatus":"ACTIVE","ProvisionedThroughput":)"
                      R"({"NumberOfDecreasesToday":0,"ReadCapacityUnits":2,)"
                      R"("WriteCapacityUnits":3},"WarmThroughput":{"ReadUnitsPerSecond":2,)"
                      R"("WriteUnitsPerSecond":3,"Status":"ACTIVE"})")));
}

TEST_F(TableOperations, RejectsInconsistentDefinitions) {
  const std::string provisioned = std::string(",") + kProvisioned;
  const auto global = [](const std::string& indexes) {
    return R"(,"GlobalSecondaryIndexes":[)" + indexes + "]";
  };
  const auto local = [](const std::string& indexes) {
    return R"(,"LocalSecondaryIndexes":[)" + indexes + "]";
  };
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"({"TableName":"orders",)" + Definitions("p") + "," + Key("p") + "}",
       Invalid("ReadCapacityUnits and WriteCapacityUnits must both be specified when BillingMode "
               "is PROVISIONED")},
      {Table("p", "p", provisioned),
       Invalid("Neither ReadCapacityUnits nor WriteCapacityUnits can be specified when BillingMode "
               "is PAY_PER_REQUEST")},
      {Table("pp", "p"), "Attribute Name is duplicated: p"},
      {Table("p", "pc"), "Invalid KeySchema: Some index key attribute have no definition"},
      {Table("a", "p"), Invalid("Some index key attributes are not defined in "
                                "AttributeDefinitions. Keys: [p], AttributeDefinitions: [a]")},
      {Table("pc", "pp"),
       "Both the Hash Key and the Range Key element in the KeySchema have the same name"},
      {Table("pc", "p"),
       Invalid("Number of attributes in KeySchema does not exactly match number of attributes "
               "defined in AttributeDefinitions")},
      {Table("pcx", "p", global(Index("all_c", "c"))),
       Invalid("Some AttributeDefinitions are not used. AttributeDefinitions: [p, c, x], keys "
               "used: [p, c]")},
      {Table("p", "p", global("")), Invalid("List of GlobalSecondaryIndexes is empty")},
      {Table("pc", "p", local(Index("by_c", "pc"))),
       Invalid("Table KeySchema does not have a range key, which is required when specifying a "
               "LocalSecondaryIndex")},
      {Table("pc", "pc", local(Index("by_c", "cp"))),
       Invalid("Index KeySchema does not have the same leading hash key as table KeySchema for "
               "index: by_c. index hash key: c, table hash key: p")},
      {Table("pc", "pc", local(Index("by_c", "p"))),
       Invalid("Index KeySchema does not have a range key for index: by_c")},
      {Table("pc", "pc", local(Index("by_c", "pc")) + global(Index("by_c", "c"))),
       Invalid("Duplicate index name: by_c")},
      {Table("pc", "p", global(Index("all_c", "c", provisioned))),
       Invalid("ProvisionedThroughput should not be specified for index: all_c when BillingMode is "
               "PAY_PER_REQUEST")},
      {Table("pc", "p", global(R"({"IndexName":"all_c",)" + Key("c") + R"(,"Projection":{}})")),
       Invalid("Unknown ProjectionType: null")},
      {Table("pc", "p",
             global(R"({"IndexName":"all_c",)" + Key("c") +
                    R"(,"Projection":{"ProjectionType":"INCLUDE"}})")),
       Invalid("ProjectionType is INCLUDE, but NonKeyAttributes is not specified")},
      {Table("p", "p", R"(,"TableClass":"standard")"),
       "Invalid table-class parameter provided. Please try again with a valid table-class value: "
       "[STANDARD, STANDARD_INFREQUENT_ACCESS]."},
      {Table("p", "p", R"(,"Tags":[{"Key":"a"}])"),
       "The Tag Value provided is invalid, Value: null"},
  };
  for (const auto& [request, message] : cases) {
    EXPECT_EQ(ExpectFailure("CreateTable", request), "ValidationException: " + message) << request;
  }
  EXPECT_EQ(ExpectOk("ListTables", "{}"), R"({"TableNames":[]})");
}

TEST_F(TableOperations, NamesEachMemberThatBreaksAConstraint) {
  EXPECT_EQ(ExpectFailure("CreateTable", R"({"TableName":"a!","BillingMode":"FREE",)" +
                                             Definitions("p") + R"(,"KeySchema":[]})"),
            "ValidationException: 4 validation errors detected: Value 'a!' at 'tableName' failed "
            "to satisfy constraint: Member must have length greater than or equal to 3; Value 'a!' "
            "at 'tableName' failed to satisfy constraint: Member must satisfy regular expression "
            "pattern: [a-zA-Z0-9_.-]+; Value 'FREE' at 'billingMode' failed to satisfy constraint: "
            "Member must satisfy enum value set: [PROVISIONED, PAY_PER_REQUEST]; Value '[]' at "
            "'keySchema' failed to satisfy constraint: Member must have length greater than or "
            "equal to 1");
  EXPECT_EQ(ExpectFailure("ListTables", R"({"Limit":101})"),
            "ValidationException: 1 validation error detected: Value '101' at 'limit' failed to "
            "satisfy constraint: Member must have value less than or equal to 100");
  EXPECT_EQ(ExpectFailure("DescribeTable", R"({"TableName":3})"),
            "SerializationException: NUMBER_VALUE cannot be converted to String");
}

TEST_F(TableOperations, ListsInPages) {
  for (const std::string name : {"ccc", "aaa", "bbb"}) {
    std::string request = Table("p", "p");
    ExpectOk("CreateTable", request.replace(request.find("orders"), 6, name));
  }
  EXPECT_EQ(ExpectOk("ListTables", R"({"Limit":2})"),
            R"({"TableNames":["aaa","bbb"],"LastEvaluatedTableName":"bbb"})");
  EXPECT_EQ(ExpectOk("ListTables", R"({"Limit":2,"ExclusiveStartTableName":"bbb"})"),
            R"({"TableNames":["ccc"]})");
}

TEST_F(TableOperations, DeletesUnlessProtected) {
  ExpectOk("CreateTable", Table("p", "p", R"(,"DeletionProtectionEnabled":true)"));
  EXPECT_EQ(ExpectFailure("CreateTable", Table("p", "p")),
            "ResourceInUseException: Table already exists: orders");
  EXPECT_EQ(ExpectFailure("DeleteTable", R"({"TableName":"orders"})"),
            "ValidationException: Resource cannot be deleted as it is currently protected against "
            "deletion. Disable deletion protection first.");
  ExpectOk("UpdateTable", Change(R"("DeletionProtectionEnabled":false)"));
  EXPECT_THAT(ExpectOk("DeleteTable", R"({"TableName":"orders"})"),
              AllOf(HasSubstr(R"("TableStatus":"DELETING")"), Not(HasSubstr("KeySchema"))));
  EXPECT_EQ(ExpectFailure("DescribeTable", R"({"TableName":"orders"})"),
            "ResourceNotFoundException: Requested resource not found: Table: orders not found");
}

TEST_F(TableOperations, AddsAndRemovesAnIndex) {
  ExpectOk("CreateTable", Table("p", "p"));
  const auto create = [](const std::string& index) {
    return R"("GlobalSecondaryIndexUpdates":[{"Create":)" + index + "}]";
  };
  const std::string all_x = create(Index("all_x", "x"));
  EXPECT_EQ(
      ExpectFailure("UpdateTable", Change(all_x)),
      "ValidationException: " + Invalid("AttributeDefinitions is not specified for index: all_x"));
  // A definition that no key uses is ignored, as DynamoDB does.
  EXPECT_THAT(ExpectOk("UpdateTable", Change(Definitions("xy") + "," + all_x)),
              AllOf(HasSubstr(R"("TableStatus":"UPDATING")"),
                    HasSubstr(R"("IndexStatus":"CREATING","Backfilling":true)"),
                    Not(HasSubstr(R"("AttributeName":"y")"))));
  RunMaintenance();
  EXPECT_THAT(ExpectOk("DescribeTable", R"({"TableName":"orders"})"),
              AllOf(HasSubstr(R"("TableStatus":"ACTIVE")"), HasSubstr(R"("IndexStatus":"ACTIVE")"),
                    Not(HasSubstr("Backfilling"))));
  EXPECT_EQ(ExpectFailure("UpdateTable", Change(Definitions("x") + "," + all_x)),
            "ValidationException: Attempting to create an index which already exists");
  EXPECT_THAT(
      ExpectFailure(
          "UpdateTable",
          Change(R"("AttributeDefinitions":[{"AttributeName":"x","AttributeType":"N"}],)" +
                 create(Index("more_x", "x")))),
      HasSubstr("Attributes cannot be redefined. Please check that your attribute has the same "
                "type as previously defined. Existing schema: Schema:[SchemaElement: "
                "key{x:S:HASH}] New schema: Schema:[SchemaElement: key{x:N:HASH}]"));
  const std::string remove = R"("GlobalSecondaryIndexUpdates":[{"Delete":{"IndexName":"all_x"}}])";
  EXPECT_THAT(ExpectOk("UpdateTable", Change(remove)), Not(HasSubstr("all_x")));
  EXPECT_EQ(
      ExpectFailure("UpdateTable", Change(remove)),
      "ResourceNotFoundException: Requested resource not found: Index all_x for table orders");
}

TEST_F(TableOperations, ChangesOneThingAtATime) {
  ExpectOk("CreateTable", Table("p", "p"));
  const std::vector<std::pair<std::string, std::string>> cases = {
      {R"("GlobalSecondaryIndexUpdates":[])",
       "At least one of ProvisionedThroughput, BillingMode, UpdateStreamEnabled, "
       "GlobalSecondaryIndexUpdates, SSESpecification, ReplicaUpdates, MultiAccountReplicaReady, "
       "ReplicaTransitRoleArn, MultiRegionConsistency, DeletionProtectionEnabled, "
       "OnDemandThroughput, WarmThroughput or TableClass is required"},
      {R"("TableClass":"STANDARD","SSESpecification":{"Enabled":true})",
       Invalid("Server-Side Encryption modification must be the only operation in the request")},
      {R"("GlobalSecondaryIndexUpdates":[{}])",
       Invalid("One of GlobalSecondaryIndexUpdate.Update, GlobalSecondaryIndexUpdate.Create, "
               "GlobalSecondaryIndexUpdate.Delete must not be null")},
      {R"("StreamSpecification":{"StreamEnabled":false},)"
       R"("GlobalSecondaryIndexUpdates":[{"Delete":{"IndexName":"all"}}])",
       Invalid("You cannot create or delete index while changing stream status")},
      {kProvisioned, Invalid("Neither ReadCapacityUnits nor WriteCapacityUnits can be specified "
                             "when BillingMode is PAY_PER_REQUEST")},
  };
  for (const auto& [change, message] : cases) {
    EXPECT_EQ(ExpectFailure("UpdateTable", Change(change)), "ValidationException: " + message)
        << change;
  }
  EXPECT_THAT(
      ExpectFailure("UpdateTable",
                    Change(R"("GlobalSecondaryIndexUpdates":[{"Delete":{"IndexName":"one"}},)"
                           R"({"Delete":{"IndexName":"two"}}])")),
      HasSubstr("LimitExceededException: Subscriber limit exceeded"));
}

TEST_F(TableOperations, ChangesHowATableIsBilled) {
  ExpectOk("CreateTable",
           Table("px", "p", R"(,"GlobalSecondaryIndexes":[)" + Index("all", "x") + "]"));
  const std::string provisioned = std::string(R"("BillingMode":"PROVISIONED",)") + kProvisioned;
  EXPECT_EQ(
      ExpectFailure("UpdateTable", Change(provisioned)),
      "ValidationException: " + Invalid("ProvisionedThroughput must be specified for index: all"));
  const std::string changed = ExpectOk(
      "UpdateTable",
      Change(provisioned + R"(,"GlobalSecondaryIndexUpdates":[{"Update":{"IndexName":"all",)" +
             kProvisioned + "}}]"));
  EXPECT_THAT(changed, AllOf(HasSubstr(R"("BillingModeSummary":{"BillingMode":"PROVISIONED",)"),
                             Not(HasSubstr(R"("ReadCapacityUnits":0)"))));
  EXPECT_THAT(
      ExpectFailure("UpdateTable", Change(kProvisioned)),
      HasSubstr("The provisioned throughput for the table will not change. The requested "
                "value equals the current value. Current ReadCapacityUnits provisioned for "
                "the table: 2. Requested ReadCapacityUnits: 2. Current WriteCapacityUnits"));
  now_ += Seconds(60);
  EXPECT_THAT(ExpectOk("UpdateTable", Change(R"("BillingMode":"PAY_PER_REQUEST")")),
              AllOf(HasSubstr(R"("LastUpdateToPayPerRequestDateTime":1800000060.000)"),
                    Not(HasSubstr(R"("ReadCapacityUnits":2)"))));
}

TEST_F(TableOperations, StoresPassiveSettings) {
  ExpectOk("CreateTable",
           Table("p", "p",
                 R"(,"TableClass":"STANDARD_INFREQUENT_ACCESS","SSESpecification":{"Enabled":true,)"
                 R"("SSEType":"KMS","KMSMasterKeyId":"k1"},"OnDemandThroughput":)"
                 R"({"MaxReadRequestUnits":5},"WarmThroughput":{"ReadUnitsPerSecond":13000})"));
  EXPECT_THAT(
      ExpectOk("DescribeTable", R"({"TableName":"orders"})"),
      AllOf(HasSubstr(R"("TableClassSummary":{"TableClass":"STANDARD_INFREQUENT_ACCESS"})"),
            HasSubstr(R"("SSEDescription":{"Status":"ENABLED","SSEType":"KMS","KMSMasterKeyArn":)"
                      R"("arn:aws:kms:eu-west-1:000000000000:key/k1"})"),
            HasSubstr(R"("OnDemandThroughput":{"MaxReadRequestUnits":5})"),
            HasSubstr(R"("WarmThroughput":{"ReadUnitsPerSecond":13000,"WriteUnitsPerSecond":4000,)"
                      R"("Status":"ACTIVE"})")));
  ExpectOk("UpdateTable", Change(R"("SSESpecification":{"Enabled":false})"));
  EXPECT_THAT(ExpectOk("DescribeTable", R"({"TableName":"orders"})"),
              Not(HasSubstr("SSEDescription")));
}

TEST_F(TableOperations, IgnoresStreamsIfAsked) {
  const std::string stream =
      R"("StreamSpecification":{"StreamEnabled":true,"StreamViewType":"NEW_IMAGE"})";
  options_.ignore_streams = true;
  EXPECT_THAT(ExpectOk("CreateTable", Table("p", "p", "," + stream)),
              AllOf(HasSubstr(R"("StreamSpecification":{"StreamEnabled":false})"),
                    Not(HasSubstr("LatestStreamArn"))));
  options_.ignore_streams = false;
  EXPECT_THAT(ExpectOk("UpdateTable", Change(stream)),
              AllOf(HasSubstr(stream), Not(HasSubstr(R"("StreamEnabled":false)"))));
}

TEST_F(TableOperations, TurnsTimeToLiveOnAndOff) {
  ExpectOk("CreateTable", Table("p", "p"));
  const auto set = [](const std::string& name, bool enabled) {
    return Change(R"("TimeToLiveSpecification":{"AttributeName":")" + name + R"(","Enabled":)" +
                  (enabled ? "true}" : "false}"));
  };
  const auto described = [this] {
    return ExpectOk("DescribeTimeToLive", R"({"TableName":"orders"})");
  };
  EXPECT_EQ(described(), R"({"TimeToLiveDescription":{"TimeToLiveStatus":"DISABLED"}})");
  EXPECT_EQ(ExpectFailure("UpdateTimeToLive", set("end", false)),
            "ValidationException: TimeToLive is already disabled");
  EXPECT_EQ(ExpectOk("UpdateTimeToLive", set("end", true)),
            R"({"TimeToLiveSpecification":{"Enabled":true,"AttributeName":"end"}})");
  EXPECT_EQ(described(),
            R"({"TimeToLiveDescription":{"TimeToLiveStatus":"ENABLED","AttributeName":"end"}})");
  EXPECT_EQ(ExpectFailure("UpdateTimeToLive", set("end", true)),
            "ValidationException: TimeToLive is already enabled");
  EXPECT_EQ(ExpectFailure("UpdateTimeToLive", set("other", false)),
            "ValidationException: TimeToLive is active on a different AttributeName: current "
            "AttributeName is end");
  ExpectOk("UpdateTimeToLive", set("end", false));
  EXPECT_EQ(described(), R"({"TimeToLiveDescription":{"TimeToLiveStatus":"DISABLED"}})");
}

TEST_F(TableOperations, KeepsTags) {
  ExpectOk("CreateTable", Table("p", "p", R"(,"Tags":[{"Key":"a","Value":"1"}])"));
  const std::string arn = R"({"ResourceArn":"arn:aws:dynamodb:eu-west-1:000000000000:table/orders)";
  ExpectOk("TagResource", arn + R"(","Tags":[{"Key":"b","Value":""},{"Key":"a","Value":"ё"}]})");
  EXPECT_EQ(ExpectOk("ListTagsOfResource", arn + "\"}"),
            R"({"Tags":[{"Key":"b","Value":""},{"Key":"a","Value":"ё"}]})");
  ExpectOk("UntagResource", arn + R"(","TagKeys":["b","c"]})");
  EXPECT_EQ(ExpectOk("ListTagsOfResource", arn + "\"}"), R"({"Tags":[{"Key":"a","Value":"ё"}]})");
  EXPECT_THAT(ExpectFailure("ListTagsOfResource", arn + "/index/i\"}"),
              HasSubstr("Invalid ResourceArn provided as input"));
  EXPECT_THAT(ExpectFailure("ListTagsOfResource", arn + "x\"}"),
              HasSubstr("ResourceNotFoundException: Requested resource not found: ResourcArn: "));
  EXPECT_EQ(ExpectFailure("TagResource", arn + R"(","Tags":[{"Key":"a!","Value":""}]})"),
            "ValidationException: The Tag Key provided is invalid, Key: a!");
}

TEST_F(TableOperations, SupportsTheCallsOfInfrastructureTools) {
  ExpectOk("CreateTable", Table("p", "p"));
  const std::string orders = R"({"TableName":"orders"})";
  EXPECT_EQ(ExpectOk("DescribeEndpoints", "{}"),
            R"({"Endpoints":[{"Address":"localhost:8000","CachePeriodInMinutes":1440}]})");
  EXPECT_THAT(ExpectOk("DescribeContinuousBackups", orders),
              HasSubstr(R"("PointInTimeRecoveryStatus":"DISABLED")"));
  ExpectOk("UpdateContinuousBackups",
           Change(R"("PointInTimeRecoverySpecification":{"PointInTimeRecoveryEnabled":true})"));
  EXPECT_THAT(ExpectOk("DescribeContinuousBackups", orders),
              HasSubstr(R"("PointInTimeRecoveryStatus":"ENABLED","RecoveryPeriodInDays":35)"));
  for (const std::string_view operation :
       {"DescribeContributorInsights", "DescribeKinesisStreamingDestination", "DescribeLimits",
        "DescribeTableReplicaAutoScaling", "ListBackups", "ListGlobalTables"}) {
    ExpectOk(operation, orders);
  }
  EXPECT_EQ(FindTableOperation("CreateBackup"), nullptr);
}

}  // namespace
}  // namespace holdfast::dynamodb
