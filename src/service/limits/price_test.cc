// Tests the parsing of prices and the conversion of the core's results.
#include "service/limits/price.h"

#include <gtest/gtest.h>

namespace holdfast::limits {
namespace {

TEST(Price, ParsesCostsExactly) {
  EXPECT_EQ(*ParseCost("0"), 0U);
  EXPECT_EQ(*ParseCost("2.5"), 2500U);
  EXPECT_EQ(*ParseCost("0.0010"), 1U);
  EXPECT_EQ(*ParseCost("1000000000000"), kMilliTokensMax);
  for (const char* text :
       {"", ".5", "-1", "+1", "1.2.3", "1000000000000.001", "1000000000000.0005",
        "99999999999999999999", "1e13", "1e2147483647", "1e", "e1", "1e+-1", "1e1.5", "nan"}) {
    ASSERT_FALSE(ParseCost(text).ok()) << text;
    EXPECT_EQ(ParseCost(text).error().field, "cost");
  }
}

TEST(Price, RoundsCostsButMakesNoneFree) {
  EXPECT_EQ(*ParseCost("0.30000000000000004"), 300U);
  EXPECT_EQ(*ParseCost("0.29999999999999993"), 300U);
  EXPECT_EQ(*ParseCost("0.0014"), 1U);
  EXPECT_EQ(*ParseCost("0.0015"), 2U);
  EXPECT_EQ(*ParseCost("1e3"), 1'000'000U);
  EXPECT_EQ(*ParseCost("1.25E+2"), 125'000U);
  EXPECT_EQ(*ParseCost("25e-1"), 2500U);
  EXPECT_EQ(*ParseCost("1e-7"), 1U);
  EXPECT_EQ(*ParseCost("9e-2147483648"), 1U);
  EXPECT_EQ(*ParseCost("0.0000e2147483647"), 0U);
}

TEST(Price, NamesTheFieldOfBadInput) {
  EXPECT_EQ(MakePrice("Bad Name", "", 1, core::TakeAction::kTake).error().field, "pool");
  EXPECT_EQ(MakePrice("p", "", kMilliTokensMax + 1, core::TakeAction::kTake).error().field, "cost");
  EXPECT_EQ(ParseAction("steal").error().field, "action");
  EXPECT_EQ(*ParseAction("Charge"), core::TakeAction::kCharge);
  EXPECT_EQ(ParseMode("global", "mode").error().field, "mode");
  EXPECT_EQ(MistakeError({"p"}, {.reason = Reason::kKeyMissing}).field, "key");
}

TEST(Price, HashesKeysThatTheServiceCannotCarry) {
  EXPECT_EQ(MakePrice("p", "Zoë", 1, core::TakeAction::kTake)->key, "Zoë");
  EXPECT_TRUE(MakePrice("p", "\xff", 1, core::TakeAction::kTake)->key.starts_with("sha256:"));
}

TEST(Decision, ShadowModeWaivesARefusalButNotAMistake) {
  core::TakeResult result{.verdict = core::TakeVerdict::kEmpty};
  EXPECT_FALSE(ToDecision(result, Mode::kCentral).admitted);
  result.spec.shadow = true;
  EXPECT_TRUE(ToDecision(result, Mode::kCentral).admitted);
  EXPECT_EQ(ToDecision(result, Mode::kCentral).reason, Reason::kEmpty);
  result.verdict = core::TakeVerdict::kKeyMissing;
  EXPECT_FALSE(ToDecision(result, Mode::kCentral).admitted);
}

TEST(Decision, RetryAfterIsNeverEarlyAndHasNoCap) {
  EXPECT_EQ(RetryAfterSeconds(Duration{}, 0), 1);
  EXPECT_EQ(RetryAfterSeconds(Millis(2001), 0), 3);
  EXPECT_EQ(RetryAfterSeconds(Seconds(10), 1), 11);
  EXPECT_EQ(RetryAfterSeconds(Seconds(86'400), 1), 86'405);
}

}  // namespace
}  // namespace holdfast::limits
