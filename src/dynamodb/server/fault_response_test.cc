// Tests request summaries and the responses of injected faults.
#include "dynamodb/server/fault_response.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

std::vector<std::string> TargetsOf(const std::string& body, std::vector<std::string> keys) {
  dynamodb::ApiRequest api_request;
  api_request.body = body;
  std::vector<std::string> targets;
  for (const auto& target : SummarizeRequest(api_request, {{}, std::move(keys)}).targets) {
    targets.push_back(target.table + " " + target.key);
  }
  return targets;
}

TEST(FaultResponse, EachKeyHasItsTable) {
  EXPECT_THAT(TargetsOf(R"({"TableName":"a"})", {"k"}), ElementsAre("a k"));
  EXPECT_THAT(TargetsOf(R"({"TableName":"a"})", {}), ElementsAre("a "));
  EXPECT_THAT(TargetsOf(R"({"TransactItems":[{"Put":{"TableName":"a"}},{"Delete":{"TableName":"a"}},
                                             {"Update":{"TableName":"b"}}]})",
                        {"k", "l", "m"}),
              ElementsAre("a k", "a l", "b m"));
  EXPECT_THAT(
      TargetsOf(R"({"RequestItems":{"a":{"Keys":[{},{}]},"b":{"Keys":[{}]}}})", {"k", "l", "m"}),
      ElementsAre("a k", "a l", "b m"));
  EXPECT_THAT(TargetsOf(R"({"RequestItems":{"a":[{}],"b":[{}]}})", {"k", "l"}),
              ElementsAre("a k", "b l"));
  EXPECT_THAT(TargetsOf(R"({"TransactItems":[1,{}]})", {}), ElementsAre(" ", " "));
  EXPECT_THAT(TargetsOf("{", {"k"}), ElementsAre());
}

TEST(FaultResponse, AnArnNamesItsTable) {
  const std::string arn = "arn:aws:dynamodb:local:000000000000:table/orders";
  EXPECT_THAT(TargetsOf(R"({"TableName":")" + arn + R"("})", {}), ElementsAre("orders "));
  EXPECT_THAT(TargetsOf(R"({"StreamArn":")" + arn + R"(/stream/1"})", {}), ElementsAre("orders "));
  EXPECT_THAT(TargetsOf(R"({"ShardIterator":")" + arn + R"(/stream/1|1|AA=="})", {}),
              ElementsAre("orders "));
}

TEST(FaultResponse, TheMatchedActionGetsTheConflict) {
  const RequestSummary summary{.operation = "TransactWriteItems",
                               .targets = {{"a", "k"}, {"b", "l"}, {"c", "m"}},
                               .token = {}};
  const dynamodb::ApiResponse response =
      FaultResponse({.kind = FaultKind::kConflict, .delay = {}, .target = 1}, summary);
  EXPECT_EQ(response.error, "TransactionCanceledException");
  EXPECT_THAT(response.body, HasSubstr("[None, TransactionConflict, None]"));
  EXPECT_EQ(response.table, "b");
  EXPECT_EQ(response.key, "l");
}

}  // namespace
}  // namespace holdfast::dynamodb_server
