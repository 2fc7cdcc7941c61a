// Tests cost parsing, and the status, headers and body for each kind of decision.
#include "agent/quota/limit_response.h"

#include <algorithm>
#include <string>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace holdfast::agent {
namespace {

using bucket::Decision;
using bucket::Verdict;

constexpr QuotaSize kLease{500'000, 6'000'000};

std::string Header(const http::HttpResponse& response, const std::string& name) {
  return std::string(response.Field(name));
}

TEST(LimitResponse, ReadsCostsExactly) {
  EXPECT_EQ(*ParseCost("1"), 1000U);
  EXPECT_EQ(*ParseCost("0"), 0U);
  EXPECT_EQ(*ParseCost("0.001"), 1U);
  EXPECT_EQ(*ParseCost("2.50"), 2500U);
  EXPECT_EQ(*ParseCost("1000000000000"), kMilliTokensMax);
  for (const char* text : {"", ".5", "-1", "+1", "1e3", "0.0001", "1000000000000.001", "1 ", "x",
                           "99999999999999999999999", "1.2.3", "nan"}) {
    const auto cost = ParseCost(text);
    ASSERT_FALSE(cost.ok()) << text;
    EXPECT_EQ(cost.error().field, "cost");
  }
}

TEST(LimitResponse, RoundsUpWhenToRetry) {
  EXPECT_EQ(RetryAfterSeconds({}, 0), 1);
  EXPECT_EQ(RetryAfterSeconds(Millis(1), 0), 1);
  EXPECT_EQ(RetryAfterSeconds(Seconds(2), 0), 2);
  EXPECT_EQ(RetryAfterSeconds(Millis(2001), 0), 3);
  EXPECT_EQ(RetryAfterSeconds(Seconds(20), 1), 22);
  EXPECT_EQ(RetryAfterSeconds(bucket::kRetryMax, 1), 305);
  EXPECT_EQ(RetryAfterSeconds(Duration::max(), 0), 300);
}

TEST(LimitResponse, AdmitsWithTheStateOfTheBucket) {
  const auto response = MakeLimitResponse(
      Decision{.admitted = true, .verdict = Verdict::kPaid, .left = 1'742'999}, kLease, 0);
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(Header(response, "RateLimit-Policy"), R"("rate";q=30000;w=60, "burst";q=6000;w=12)");
  EXPECT_EQ(Header(response, "RateLimit"), R"("rate";r=1742;t=1)");
  EXPECT_EQ(Header(response, "Retry-After"), "");
}

TEST(LimitResponse, RefusesWithAProblem) {
  const auto response = MakeLimitResponse(
      Decision{.verdict = Verdict::kEmpty, .left = 200, .retry_after = Millis(1600)}, kLease, 0);
  EXPECT_EQ(response.status, 429);
  EXPECT_EQ(response.content_type, "application/problem+json");
  EXPECT_EQ(Header(response, "Retry-After"), "2");
  EXPECT_EQ(Header(response, "RateLimit"), R"("rate";r=0;t=2)");
  const auto problem = nlohmann::json::parse(response.body);
  EXPECT_EQ(problem["type"], "https://iana.org/assignments/http-problem-types#quota-exceeded");
  EXPECT_EQ(problem["status"], 429);
  EXPECT_EQ(problem["violated-policies"], nlohmann::json::array({"rate"}));
}

TEST(LimitResponse, TellsWhichLimitACostIsAbove) {
  const auto above_burst = MakeLimitResponse(
      Decision{.verdict = Verdict::kAboveBurst, .retry_after = Seconds(3)}, kLease, 0);
  EXPECT_EQ(above_burst.status, 429);
  EXPECT_EQ(nlohmann::json::parse(above_burst.body)["violated-policies"],
            nlohmann::json::array({"burst"}));
  const auto above_pool = MakeLimitResponse(Decision{.verdict = Verdict::kAbovePool}, kLease, 0);
  EXPECT_EQ(above_pool.status, 400);
  EXPECT_EQ(Header(above_pool, "Retry-After"), "");
  EXPECT_EQ(nlohmann::json::parse(above_pool.body)["field"], "cost");
}

TEST(LimitResponse, WithoutALeaseSaysNothingOfLimits) {
  const auto response =
      MakeLimitResponse(Decision{.verdict = Verdict::kNoLease, .retry_after = Seconds(1)}, {}, 0);
  EXPECT_EQ(response.status, 503);
  EXPECT_EQ(Header(response, "Retry-After"), "1");
  EXPECT_EQ(Header(response, "RateLimit"), "");
  EXPECT_EQ(nlohmann::json::parse(response.body)["type"],
            "https://iana.org/assignments/http-problem-types#temporary-reduced-capacity");
}

}  // namespace
}  // namespace holdfast::agent
