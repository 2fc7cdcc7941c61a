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
  for (const char* text : {"500/", "500/fortnight", "500/15", "500/1.5h", "500/ms"}) {
    ExpectNoRate(text, "has a unit of time other than s, min, h, d, week, month or year", kRates);
  }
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

TEST(QuotaText, ReadsExactRates) {
  struct Case {
    const char* text;
    ExactRate rate;
    const char* shown;
  };
  for (const Case& test :
       {Case{"100/min", {100'000, 60}, "100/min"}, Case{"100 per Minute", {100'000, 60}, "100/min"},
        Case{"5/15min", {5'000, 900}, "5/15min"}, Case{"5 per 15 minutes", {5'000, 900}, "5/15min"},
        Case{"0.5/90s", {500, 90}, "0.5/90s"}, Case{"1/d", {1'000, 86'400}, "1/d"},
        Case{"2/7d", {2'000, 604'800}, "2/week"},
        Case{"1k/month", {1'000'000, 2'592'000}, "1,000/30d"},
        Case{"3/year", {3'000, 31'536'000}, "3/365d"},
        Case{"86400000G/day", {kMilliTokensMax, 1}, "1,000,000,000,000/s"}}) {
    const auto rate = ParseExactRate("rate", test.text);
    ASSERT_TRUE(rate.ok()) << test.text;
    EXPECT_EQ(*rate, test.rate) << test.text;
    EXPECT_EQ(ShowExactRate(*rate), test.shown);
    EXPECT_EQ(*ParseExactRate("rate", test.shown), test.rate);
  }
}

TEST(QuotaText, RejectsExactRatesOutOfRange) {
  for (const auto& [text, why] : {std::pair{"0/d", "is too low"},
                                  {"-1/d", "is too low"},
                                  {"1001G/s", "is too high"},
                                  {"99999999999999999999999999999999999999/year", "is too high"},
                                  {"1.0005/d", "has too many decimals"},
                                  {"5/0min", "has a period of 0"},
                                  {"5/32years", "has a period that is too long"},
                                  {"5/18446744073709551617s", "has a period that is too long"}}) {
    const auto rate = ParseExactRate("rate", text);
    ASSERT_FALSE(rate.ok()) << text;
    EXPECT_EQ(rate.error().message, std::string("rate \"") + text + "\" " + why);
    EXPECT_EQ(rate.error().field, "rate");
  }
}

TEST(QuotaText, OnlyMonthsAndYearsAreCalendarWindows) {
  EXPECT_EQ(ParseWindowLimit("limit", "1000/month")->months, 1U);
  EXPECT_EQ(ParseWindowLimit("limit", "1000 per year")->months, 12U);
  EXPECT_EQ(ParseWindowLimit("limit", "1000/30d")->months, 0U);
  EXPECT_EQ(ParseWindowLimit("limit", "1000/30d")->rate, (ExactRate{1'000'000, 2'592'000}));
  EXPECT_EQ(ParseWindowLimit("limit", "1000/3months").error().field, "limit");
  // Unlike a rate, the limit of a window cannot be reduced to a shorter period.
  EXPECT_FALSE(ParseWindowLimit("limit", "86400000G/day").ok());
}

TEST(QuotaText, ALimitOfZeroMustBeAskedFor) {
  EXPECT_EQ(*ParseExactRateOrZero("rate", "0/min"), (ExactRate{0, 60}));
  EXPECT_EQ(ParseWindowLimitOrZero("limit", "0/month")->months, 1U);
  EXPECT_FALSE(ParseWindowLimit("limit", "0/month").ok());
  EXPECT_FALSE(ParseExactRateOrZero("rate", "-5/s").ok());
  for (const char* text : {"0", "-5/month", "0.0001/month"}) {
    EXPECT_FALSE(ParseWindowLimitOrZero("limit", text).ok()) << text;
  }
}

TEST(QuotaText, ReadsOffsets) {
  for (const auto& [text, seconds] : {std::pair{"2h", 7200},
                                      {"-5h30m", -19'800},
                                      {"0", 0},
                                      {"+05:30", 19'800},
                                      {"4d 1h", 349'200}}) {
    EXPECT_EQ(*ParseOffset("window_offset", text), seconds) << text;
  }
  for (const char* text : {"", "-", "5", "h", "1month", "1.5h", "--1h", "1:2:3", "99999999999d"}) {
    const auto offset = ParseOffset("window_offset", text);
    ASSERT_FALSE(offset.ok()) << text;
    EXPECT_EQ(offset.error().field, "window_offset");
  }
}

}  // namespace
}  // namespace holdfast::cli
