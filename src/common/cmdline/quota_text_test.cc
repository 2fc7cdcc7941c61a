// Tests the parsing and formatting of rates and tokens.
#include "common/cmdline/quota_text.h"

#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

constexpr const char* kRates = "a number per unit of time, such as 500/s, 30000/min or 1.5k/s";
constexpr const char* kRateRange = "0.001/s to 1,000,000,000,000/s";

MilliTokens Rate(std::string_view text) {
  const auto rate = ParseRate("rate", text, 1);
  EXPECT_TRUE(rate.ok()) << text << ": " << (rate.ok() ? "" : rate.error().message);
  return rate.ok() ? *rate : 0;
}

void ExpectInvalid(const Result<MilliTokens>& result, const std::string& message,
                   const std::string& limit) {
  ASSERT_FALSE(result.ok()) << message;
  EXPECT_EQ(result.error().code, ErrorCode::kInvalidArgument);
  EXPECT_EQ(result.error().message, message);
  EXPECT_EQ(result.error().limit, limit);
}

void ExpectNoRate(const std::string& text, const std::string& why, const std::string& limit) {
  const auto result = ParseRate("rate", text, 1);
  ExpectInvalid(result, "rate \"" + text + "\" " + why, limit);
  EXPECT_EQ(result.error().field, "rate");
}

TEST(QuotaText, ReadsRatesAsPeopleTypeThem) {
  for (const char* text :
       {"500/s", "500/sec", "500 / s", "500/second", "30000/min", "30,000/min", "30k/min", "30K/m",
        "0.5k/s", ".5k/s", "500.000/s", "1,800,000/h", "1.8M/hour", "43.2M/day", " 500/S "}) {
    EXPECT_EQ(Rate(text), 500'000U) << text;
  }
  EXPECT_EQ(Rate("1.5k/s"), 1'500'000U);
  EXPECT_EQ(Rate("0.001/s"), 1U);
  EXPECT_EQ(Rate("3.6/h"), 1U);
  EXPECT_EQ(Rate("1000G/s"), kMilliTokensMax);
  EXPECT_EQ(Rate("86400000G/day"), kMilliTokensMax);
  EXPECT_EQ(*ParseRate("floor", "0", 0), 0U);
  EXPECT_EQ(*ParseRate("floor", "0/min", 0), 0U);
}

TEST(QuotaText, RejectsMalformedRates) {
  ExpectNoRate("500", "has no unit of time: write 500/s or 500/min", kRates);
  for (const char* text : {"", "fast", "/s", "1,5k/s", "30,00/min", "3,0000/s", ",500/s", "5./s",
                           "1.2.3/s", "500 s", "5m/s", "0x10/s", "1e3/s", "+5/s"}) {
    ExpectNoRate(text, "is not a rate", kRates);
  }
  ExpectNoRate("500/", "has a unit of time other than s, min, h or d", kRates);
  ExpectNoRate("500/week", "has a unit of time other than s, min, h or d", kRates);
}

TEST(QuotaText, RefusesRatesOutOfRange) {
  for (const char* text : {"0", "0/s", "0.000/min", "-5/s", "-0/s"}) {
    ExpectNoRate(text, "is too low", kRateRange);
  }
  for (const char* text :
       {"1000.000000001G/s", "1001G/s", "99999999999999999999999999999999999999999/s",
        "340282366920938463463374607431768211457/day"}) {
    ExpectNoRate(text, "is too high", kRateRange);
  }
  ExpectInvalid(ParseRate("floor", "-1/s", 0), "floor \"-1/s\" is too low", kRateRange);
}

TEST(QuotaText, NamesTheNearestRateThatIsWhole) {
  struct Case {
    const char* text;
    const char* nearest;
  };
  for (const Case& test :
       {Case{"2/h", "3.6/h"}, Case{"100/min", "100.02/min"}, Case{"100/minute", "100.02/min"},
        Case{"0.0004/s", "0.001/s"}, Case{"1.00049/s", "1/s"}, Case{"1M/day", "999,993.6/d"},
        Case{"10/h", "10.8/h"}}) {
    ExpectNoRate(test.text,
                 std::string("is not a whole number of thousandths of a token per second; the "
                             "nearest valid rate is ") +
                     test.nearest,
                 "whole thousandths of a token a second");
    EXPECT_GT(Rate(test.nearest), 0U);
  }
}

TEST(QuotaText, ReadsTokens) {
  const auto tokens = [](const char* text) { return *ParseTokens("burst", text, 0); };
  EXPECT_EQ(tokens("6000"), 6'000'000U);
  EXPECT_EQ(tokens("6,000"), 6'000'000U);
  EXPECT_EQ(tokens("6k"), 6'000'000U);
  EXPECT_EQ(tokens("0.5"), 500U);
  EXPECT_EQ(tokens("0"), 0U);
  const std::string range = "1 to 1,000,000,000,000";
  ExpectInvalid(ParseTokens("burst", "0", kOneToken), "burst \"0\" is too low", range);
  ExpectInvalid(ParseTokens("burst", "-7", kOneToken), "burst \"-7\" is too low", range);
  ExpectInvalid(ParseTokens("burst", "0.5", kOneToken), "burst \"0.5\" is too low", range);
  ExpectInvalid(ParseTokens("burst", "9999G", kOneToken), "burst \"9999G\" is too high", range);
  ExpectInvalid(ParseTokens("burst", "1.0005", kOneToken), "burst \"1.0005\" has too many decimals",
                "whole thousandths of a token");
  ExpectInvalid(ParseTokens("burst", "500/s", kOneToken),
                "burst \"500/s\" is not a number of tokens", "a number such as 500, 6,000 or 1.5k");
}

TEST(QuotaText, ShowsWhatCanBeTypedAgain) {
  EXPECT_EQ(ShowTokens(36'000'000), "36,000");
  EXPECT_EQ(ShowTokens(999'000), "999");
  EXPECT_EQ(ShowTokens(1'234'567'890), "1,234,567.89");
  EXPECT_EQ(ShowRate(500'000), "500/s");
  EXPECT_EQ(ShowRate(1'500), "90/min");
  EXPECT_EQ(ShowRate(5), "18/h");
  EXPECT_EQ(ShowRate(1), "0.001/s");
  EXPECT_EQ(ShowRate(0), "0/s");
  for (MilliTokens rate = 1; rate < kMilliTokensMax; rate = rate * 7 + 3) {
    EXPECT_EQ(Rate(ShowRate(rate)), rate);
    EXPECT_EQ(*ParseTokens("burst", ShowTokens(rate), 0), rate);
  }
}

}  // namespace
}  // namespace holdfast::cli
