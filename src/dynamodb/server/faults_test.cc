// Tests the parsing and matching of fault rules.
#include "dynamodb/server/faults.h"

#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::dynamodb_server {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;

RequestSummary Put(const std::string& table, const std::string& key) {
  return {.operation = "PutItem", .targets = {{table, key}}, .token = {}};
}

// Sends `count` identical requests and returns the numbers of those that get the fault.
std::vector<int> FaultedRequests(const std::string& rule, int count = 8) {
  FaultInjector faults;
  EXPECT_TRUE(faults.Add(rule).ok()) << rule;
  std::vector<int> injected;
  for (int i = 1; i <= count; ++i) {
    if (faults.Evaluate(Put("orders", "p=\"a\",s=1")).has_value()) {
      injected.push_back(i);
    }
  }
  return injected;
}

TEST(Faults, CountersSelectRequests) {
  EXPECT_THAT(FaultedRequests("conflict", 3), ElementsAre(1, 2, 3));
  EXPECT_THAT(FaultedRequests("conflict times=2"), ElementsAre(1, 2));
  EXPECT_THAT(FaultedRequests("conflict nth=3"), ElementsAre(3));
  EXPECT_THAT(FaultedRequests("conflict nth=3 times=2"), ElementsAre(3, 4));
  EXPECT_THAT(FaultedRequests("conflict every=3"), ElementsAre(3, 6));
  EXPECT_THAT(FaultedRequests("conflict every=2 times=3"), ElementsAre(2, 4, 6));
}

TEST(Faults, ConditionsSelectRequests) {
  const std::vector<std::string> meant = {"error op=PutItem",
                                          "error table=orders",
                                          R"(error key=p="a")",
                                          "error key=p=a",
                                          "error key=a",
                                          "error key=1",
                                          "error key=s=1",
                                          "error key=p=a,s=1",
                                          R"(error key="a")",
                                          R"(error table="orders")",
                                          R"(error key=s=1,p="a")",
                                          "error op=PutItem table=orders key=a"};
  for (const std::string& rule : meant) {
    EXPECT_THAT(FaultedRequests(rule, 1), ElementsAre(1)) << rule;
  }
  const std::vector<std::string> others = {
      "error op=GetItem",   "error table=order", "error key=b",
      R"(error key=s="1")", "error key=s=a",     "error token=t",
      "in-progress",        "error key=p=a,s=2", "hold",
      "error key=p",        "error key=p=\"\""};
  for (const std::string& rule : others) {
    EXPECT_THAT(FaultedRequests(rule, 1), ElementsAre()) << rule;
  }
}

TEST(Faults, QuotedValuesMayContainSeparators) {
  FaultInjector faults;
  ASSERT_TRUE(faults.Add(R"(drop key=p="a, b" times=1)").ok());
  EXPECT_FALSE(faults.Evaluate(Put("t", R"(p="a")")).has_value());
  EXPECT_TRUE(faults.Evaluate(Put("t", R"(p="a, b")")).has_value());
}

TEST(Faults, ReportTheMatchedAction) {
  FaultInjector faults;
  ASSERT_TRUE(faults.Add("conflict table=stock key=b").ok());
  const RequestSummary transaction{
      .operation = "TransactWriteItems",
      .targets = {{"stock", "p=\"a\""}, {"orders", "p=\"b\""}, {"stock", "p=\"b\""}},
      .token = "t"};
  const auto fault = faults.Evaluate(transaction);
  ASSERT_TRUE(fault.has_value());
  EXPECT_EQ(fault->kind, FaultKind::kConflict);
  EXPECT_EQ(fault->target, 2U);
}

TEST(Faults, TheFirstDueRuleWinsAndAllCount) {
  FaultInjector faults;
  ASSERT_TRUE(faults.Add("delay=200ms nth=2").ok());
  ASSERT_TRUE(faults.Add("throttle every=2").ok());
  EXPECT_FALSE(faults.Evaluate(Put("t", "")).has_value());
  const auto second = faults.Evaluate(Put("t", ""));
  ASSERT_TRUE(second.has_value());
  EXPECT_EQ(second->kind, FaultKind::kDelay);
  EXPECT_EQ(second->delay, Millis(200));
  EXPECT_FALSE(faults.Evaluate(Put("t", "")).has_value());
  EXPECT_EQ(faults.Evaluate(Put("t", ""))->kind, FaultKind::kThrottle);
  EXPECT_EQ(faults.rules()[0].acted, 1U);
  EXPECT_EQ(faults.rules()[1].seen, 4U);
}

TEST(Faults, CanBeRemovedOrCleared) {
  FaultInjector faults;
  const auto first = faults.Add("error");
  const auto second = faults.Add("drop");
  ASSERT_TRUE(first.ok() && second.ok());
  EXPECT_TRUE(faults.Remove(*first));
  EXPECT_FALSE(faults.Remove(*first));
  EXPECT_EQ(faults.Evaluate(Put("t", ""))->kind, FaultKind::kDrop);
  faults.Clear();
  EXPECT_TRUE(faults.empty());
}

TEST(Faults, MistakesAreExplained) {
  const std::vector<std::pair<std::string, std::string>> mistakes = {
      {"", "must begin with the kind of fault"},
      {"conflct", "did you mean conflict?"},
      {"explode", "choose one of conflict, in-progress"},
      {"conflict tabel=x", "did you mean table?"},
      {"conflict PutItem", "unknown condition \"PutItem\""},
      {"conflict op=", "op needs a value"},
      {"conflict nth=0", "positive integer"},
      {"conflict nth=x", "positive integer"},
      {"conflict nth=1 every=2", "but not both"},
      {"delay", "delay=200ms"},
      {"delay=soon", "delay=200ms"},
      {"drop=3", "takes no value"},
      {"conflict op=Query", "conflict does not apply to Query"},
  };
  for (const auto& [rule, message] : mistakes) {
    const auto added = FaultInjector().Add(rule);
    ASSERT_FALSE(added.ok()) << rule;
    EXPECT_THAT(added.error().message, HasSubstr(message));
  }
}

}  // namespace
}  // namespace holdfast::dynamodb_server
