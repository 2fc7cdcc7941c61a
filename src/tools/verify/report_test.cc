// Reports of small histories.
#include "tools/verify/report.h"

#include <chrono>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace holdfast::verify {
namespace {

using testing::HasSubstr;
using testing::Not;

check::ClientOp Write(core::Token token, int at, bool taken) {
  check::ClientOp op;
  op.kind = check::ClientOpKind::kWrite;
  op.client = "c<1>";
  op.name_space = "default";
  op.resource = "a&b";
  op.token = token;
  op.invoked = BootTime{Seconds(100) + Millis(at)};
  op.answered = op.invoked + Millis(1);
  op.answer = taken ? check::ClientAnswer::kYes : check::ClientAnswer::kNo;
  return op;
}

TEST(VerifyReport, ASoundHistory) {
  History history;
  history.operations = {Write(41, 0, true), Write(42, 10, true), Write(41, 20, false)};
  const Report report = Judge(history);
  EXPECT_STREQ(VerdictOf(report), "SOUND");
  EXPECT_THAT(ToText(report), HasSubstr("\nSOUND\n"));
  EXPECT_THAT(ToText(report), Not(HasSubstr("violations")));
  const auto json = nlohmann::json::parse(ToJson(report));
  EXPECT_EQ(json["verdict"], "SOUND");
  EXPECT_EQ(json["writes"], 2);
  EXPECT_EQ(json["writes_refused"], 1);
  EXPECT_EQ(json["rules"].size(), check::kFirstSharedClientRule);
  EXPECT_FALSE(json.contains("seed"));
}

TEST(VerifyReport, SaysWhetherSharedLocksWereChecked) {
  EXPECT_THAT(ToText(Judge(History{})),
              HasSubstr("shared locks were not checked: the history has no shared grant"));
  WorkloadResult skipped;
  skipped.why_not_shared = "the agent is old";
  EXPECT_EQ(nlohmann::json::parse(ToJson(Judge({}, skipped)))["shared_not_checked"],
            "the agent is old");

  History history;
  check::ClientOp& grant = history.operations.emplace_back(Write(42, 0, true));
  grant.kind = check::ClientOpKind::kAcquire;
  grant.share = core::Share{};
  grant.hold = {.share = {}, .generation = 42};
  const Report report = Judge(history);
  EXPECT_THAT(ToText(report), HasSubstr("\n1 of the grants were shared\n\nSOUND\n"));
  const auto json = nlohmann::json::parse(ToJson(report));
  EXPECT_FALSE(json.contains("shared_not_checked"));
  EXPECT_EQ(json["rules"].size(), check::kClientRules);
}

TEST(VerifyReport, AViolationSaysWhereAndWhen) {
  History history;
  history.limit_reached = true;
  history.operations = {Write(42, 0, true), Write(41, 1'500, true)};
  const Report report = Judge(history);
  EXPECT_STREQ(VerdictOf(report), "VIOLATED");
  EXPECT_THAT(ToText(report),
              HasSubstr("I3 at 1.501 s, a&b: the resource accepted token 41 after 42 "
                        "(lines 3, 2)"));
  EXPECT_THAT(ToText(report), HasSubstr("the limit of recorded operations was reached"));
  const auto json = nlohmann::json::parse(ToJson(report));
  EXPECT_EQ(json["violations"][0]["rule"], "I3");
  EXPECT_EQ(json["violations"][0]["at_ms"], 1'501);
  EXPECT_EQ(json["violations"][0]["lines"], (std::vector<int>{3, 2}));
}

TEST(VerifyReport, UndecidedIsNotSound) {
  Report report;
  report.verdict.undecided.push_back({"default", "a", 7, 8});
  EXPECT_STREQ(VerdictOf(report), "UNDECIDED");
  EXPECT_THAT(ToText(report),
              HasSubstr("undecided: a, 7 responses, the search stopped after 8 steps"));
  EXPECT_EQ(nlohmann::json::parse(ToJson(report))["undecided"][0]["steps"], 8);
}

TEST(VerifyReport, ThePictureEscapesNames) {
  History history;
  check::ClientOp grant = Write(42, 0, true);
  grant.kind = check::ClientOpKind::kAcquire;
  grant.lease = "l";
  grant.remaining = Seconds(1);
  history.operations = {grant, Write(42, 0, true), Write(41, 1'500, true)};
  const std::string svg = ToPlot(Judge(history));
  EXPECT_THAT(svg, HasSubstr("c&lt;1&gt;"));
  EXPECT_THAT(svg, HasSubstr("a&amp;b"));
  EXPECT_THAT(svg, HasSubstr(">I3</text>"));
  EXPECT_THAT(ToPlot(Judge(History{})), HasSubstr("</svg>"));
}

}  // namespace
}  // namespace holdfast::verify
