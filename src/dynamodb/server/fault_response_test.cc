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
  dynamodb::Call call;
  call.body = body;
  std::vector<std::string> targets;
  for (const auto& target : SubjectOf(call, {{}, std::move(keys)}).targets) {
    targets.push_back(target.table + " " + target.key);
  }
  return targets;
}

TEST(FaultReply, EachKeyHasItsTable) {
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

TEST(FaultReply, TheActionThatIsMeantHasTheConflict) {
  const Subject subject{.operation = "TransactWriteItems",
                        .targets = {{"a", "k"}, {"b", "l"}, {"c", "m"}},
                        .token = {}};
  const dynamodb::Reply reply =
      FaultReply({.kind = FaultKind::kConflict, .delay = {}, .target = 1}, subject);
  EXPECT_EQ(reply.error, "TransactionCanceledException");
  EXPECT_THAT(reply.body, HasSubstr("[None, TransactionConflict, None]"));
  EXPECT_EQ(reply.table, "b");
  EXPECT_EQ(reply.key, "l");
}

}  // namespace
}  // namespace holdfast::dynamodb_server
