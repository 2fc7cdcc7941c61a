// Tests the times and the count of throughput changes in a table's description.
#include <string>

#include <fmt/format.h>
#include <gmock/gmock.h>

#include "dynamodb/protocol/test_service.h"

namespace holdfast::dynamodb {
namespace {

using testing::HasSubstr;

class ThroughputHistory : public ServiceFixture {
 protected:
  ThroughputHistory() {
    Check(R"(
CreateTable {"TableName":"t01","ProvisionedThroughput":{"ReadCapacityUnits":5,"WriteCapacityUnits":5},
  "KeySchema":[{"AttributeName":"p","KeyType":"HASH"}],
  "AttributeDefinitions":[{"AttributeName":"p","AttributeType":"S"},{"AttributeName":"g","AttributeType":"S"}],
  "GlobalSecondaryIndexes":[{"IndexName":"by-g","Projection":{"ProjectionType":"ALL"},
    "ProvisionedThroughput":{"ReadCapacityUnits":7,"WriteCapacityUnits":7},
    "KeySchema":[{"AttributeName":"g","KeyType":"HASH"}]}]}
= *
)");
  }

  static std::string Units(int read, int write) {
    return fmt::format(
        R"("ProvisionedThroughput":{{"ReadCapacityUnits":{},"WriteCapacityUnits":{}}})", read,
        write);
  }
  // Applies the change one second after the previous one, and returns the new description.
  std::string Update(const std::string& change) {
    now_ += Seconds(1);
    EXPECT_EQ(Send("UpdateTable", R"({"TableName":"t01",)" + change + "}").error, "");
    return Describe();
  }
  std::string Describe() { return Send("DescribeTable", R"({"TableName":"t01"})").body; }
};

TEST_F(ThroughputHistory, CountsTheDecreasesOfEachDay) {
  EXPECT_THAT(Update(Units(9, 5)),
              HasSubstr(R"({"LastIncreaseDateTime":1800000001.000,"NumberOfDecreasesToday":0,)"));
  Update(Units(2, 2));
  EXPECT_THAT(Update(Units(3, 1)),
              HasSubstr(R"({"LastIncreaseDateTime":1800000003.000,)"
                        R"("LastDecreaseDateTime":1800000003.000,"NumberOfDecreasesToday":2,)"));
  now_ += std::chrono::hours(16);
  EXPECT_THAT(Describe(), HasSubstr(R"(1800000003.000,"NumberOfDecreasesToday":0,)"));
  EXPECT_THAT(Update(Units(1, 1)), HasSubstr(R"("NumberOfDecreasesToday":1,)"));
}

TEST_F(ThroughputHistory, IsSeparateForEachIndexAndIgnoresTheBillingMode) {
  const std::string described = Update(
      R"("GlobalSecondaryIndexUpdates":[{"Update":{"IndexName":"by-g",)" + Units(6, 7) + "}}]");
  EXPECT_THAT(described, HasSubstr(R"({"NumberOfDecreasesToday":0,"ReadCapacityUnits":5,)"));
  EXPECT_THAT(described, HasSubstr(R"("NumberOfDecreasesToday":1,"ReadCapacityUnits":6,)"));
  EXPECT_THAT(Update(R"("BillingMode":"PAY_PER_REQUEST")"),
              HasSubstr(R"({"NumberOfDecreasesToday":0,"ReadCapacityUnits":0,)"));
}

}  // namespace
}  // namespace holdfast::dynamodb
