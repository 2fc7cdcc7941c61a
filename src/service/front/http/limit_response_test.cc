// Tests the status, headers and body for each kind of decision and limit.
#include "service/front/http/limit_response.h"

#include <chrono>
#include <string>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/base/errors.h"

namespace holdfast::http {
namespace {

using core::LimitSpec;
using core::WindowKind;
using limits::Decision;
using limits::Mode;
using limits::Reason;

constexpr std::int64_t kDay = 86'400;
constexpr LimitSpec kLease{.tokens = 500'000, .period = 1, .burst = 6'000'000};
constexpr LimitSpec kOneADay{.tokens = 1000, .period = kDay, .burst = 1000};

WallTime MidnightOf(int year, unsigned month, unsigned day) {
  namespace chrono = std::chrono;
  const chrono::sys_days date(chrono::year(year) / chrono::month(month) / chrono::day(day));
  return WallTime(date.time_since_epoch());
}

HttpResponse Described(const Decision& decision, WallTime now = {}) {
  return DescribeDecision(decision, now, 0);
}

std::string PolicyOf(Mode mode, const LimitSpec& limit, Duration reset_after = {},
                     WallTime now = {}) {
  return std::string(
      Described({.admitted = true, .mode = mode, .reset_after = reset_after, .limit = limit}, now)
          .Field("RateLimit-Policy"));
}

nlohmann::json BodyOf(const HttpResponse& response) {
  return nlohmann::json::parse(response.body);
}

TEST(LimitResponse, AdmitsWithTheStateOfTheBucket) {
  const auto response = Described({.admitted = true, .remaining = 1'742'999, .limit = kLease});
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, R"({"allowed":true})");
  EXPECT_EQ(response.Field("RateLimit-Policy"), R"("rate";q=30000;w=60, "burst";q=6000;w=12)");
  EXPECT_EQ(response.Field("RateLimit"), R"("rate";r=1742;t=1)");
  EXPECT_EQ(response.Field("Retry-After"), "");
}

TEST(LimitResponse, RefusesWithAProblem) {
  const auto response = Described(
      {.reason = Reason::kEmpty, .remaining = 200, .retry_after = Millis(1600), .limit = kLease});
  EXPECT_EQ(response.status, 429);
  EXPECT_EQ(response.content_type, "application/problem+json");
  EXPECT_EQ(response.Field("Retry-After"), "2");
  EXPECT_EQ(response.Field("RateLimit"), R"("rate";r=0;t=2)");
  EXPECT_EQ(BodyOf(response), nlohmann::json::parse(R"({
    "type": "https://iana.org/assignments/http-problem-types#quota-exceeded",
    "title": "Quota exceeded", "status": 429, "detail": "not enough tokens are left",
    "reason": "EMPTY", "violated-policies": ["rate"], "retry_after": "2s"})"));
  EXPECT_EQ(
      BodyOf(Described({.reason = Reason::kAboveBurst, .limit = kLease}))["violated-policies"],
      nlohmann::json::array({"burst"}));
}

TEST(LimitResponse, StatesEveryRateInWholeNumbers) {
  EXPECT_EQ(PolicyOf(Mode::kCentral, kOneADay), R"("rate";q=1;w=86400, "burst";q=1;w=86400)");
  EXPECT_EQ(PolicyOf(Mode::kLocal, {.tokens = 2500, .period = 1, .burst = 5000}),
            R"("rate";q=5;w=2, "burst";q=5;w=2)");
  EXPECT_EQ(PolicyOf(Mode::kLeased, {.tokens = 1, .period = 1, .burst = 5000}),
            R"("rate";q=3;w=3000, "burst";q=5;w=5000)");
  EXPECT_EQ(PolicyOf(Mode::kLeased, {.tokens = 33'333, .period = 1, .burst = 5000}),
            R"("rate";q=1999;w=60, "burst";q=5;w=1)");
  EXPECT_EQ(PolicyOf(Mode::kLeased, {.tokens = 0, .period = 1, .burst = 5000}),
            R"("rate";q=0;w=60)");
  EXPECT_EQ(
      PolicyOf(Mode::kCentral,
               {.tokens = 1, .period = core::kLimitPeriodSecondsMax, .burst = kMilliTokensMax}),
      R"("rate";q=1;w=1000000000000, "burst";q=1000000000000;w=999999999999999)");
}

TEST(LimitResponse, StatesTheLengthOfTheCurrentWindow) {
  LimitSpec limit{.tokens = 1'000'000, .period = 900, .window = WindowKind::kFixed};
  EXPECT_EQ(PolicyOf(Mode::kCentral, limit), R"("rate";q=1000;w=900)");
  const auto days = [&](Duration reset_after, WallTime now) {
    const std::string policy = PolicyOf(Mode::kCentral, limit, reset_after, now);
    return std::stoll(policy.substr(policy.rfind('=') + 1)) / kDay;
  };
  limit.period = 0;
  limit.window = WindowKind::kMonth;
  EXPECT_EQ(days(Seconds(29 * kDay), MidnightOf(2028, 2, 1)), 29);
  EXPECT_EQ(days(Duration::zero(), MidnightOf(2028, 2, 1)), 29);
  // The server's clock is still in January.
  EXPECT_EQ(days(Seconds(1), MidnightOf(2028, 2, 1)), 31);
  // The window from February 15 to March 15 is as long as February.
  limit.window_offset = 14 * kDay;
  EXPECT_EQ(days(Seconds(5 * kDay), MidnightOf(2027, 3, 10)), 28);
  limit = {.tokens = 1'000'000, .window = WindowKind::kYear};
  EXPECT_EQ(days(Seconds(kDay), MidnightOf(2028, 12, 31)), 366);
}

TEST(LimitResponse, SaysWhenThereIsMore) {
  const auto field = [](Decision decision) {
    decision.admitted = true;
    decision.mode = Mode::kCentral;
    return std::string(Described(decision).Field("RateLimit"));
  };
  EXPECT_EQ(field({.reset_after = Seconds(kDay), .limit = kOneADay}), R"("rate";r=0;t=86400)");
  EXPECT_EQ(field({.remaining = 750, .reset_after = Seconds(21'599), .limit = kOneADay}),
            R"("rate";r=0;t=21599)");
  const LimitSpec slow{.tokens = 1000, .period = 60, .burst = 10'000};
  EXPECT_EQ(field({.remaining = 2500, .reset_after = Seconds(450), .limit = slow}),
            R"("rate";r=2;t=30)");
  EXPECT_EQ(field({.debt = 4000, .reset_after = Seconds(840), .limit = slow}),
            R"("rate";r=0;t=300)");
  EXPECT_EQ(field({.remaining = 999'000,
                   .reset_after = Seconds(20 * kDay) - Millis(1),
                   .limit = {.tokens = 1'000'000, .window = WindowKind::kMonth}}),
            R"("rate";r=999;t=1728000)");
}

TEST(LimitResponse, DoesNotShortenALongWait) {
  const Decision refused{.reason = Reason::kEmpty,
                         .mode = Mode::kCentral,
                         .retry_after = Seconds(kDay),
                         .limit = kOneADay};
  EXPECT_EQ(Described(refused).Field("Retry-After"), "86400");
  const auto late = DescribeDecision(refused, {}, 1);
  EXPECT_EQ(late.Field("Retry-After"), "86405");
  EXPECT_EQ(late.Field("RateLimit"), R"("rate";r=0;t=86405)");
}

TEST(LimitResponse, OnlyAMissingServiceIsA503) {
  for (const auto& [reason, status] : {std::pair(Reason::kNoLease, 503),
                                       {Reason::kUnavailable, 503},
                                       {Reason::kKeyLimit, 429},
                                       {Reason::kOverloaded, 429}}) {
    const auto response = Described({.reason = reason, .retry_after = Seconds(3)});
    EXPECT_EQ(response.status, status);
    EXPECT_EQ(BodyOf(response)["reason"], limits::ReasonName(reason));
    EXPECT_EQ(response.fields, "Retry-After: 3\r\n") << "no limit is known";
  }
}

TEST(LimitResponse, InventsNoBalanceWithoutTheService) {
  const auto response = Described({.admitted = true,
                                   .reason = Reason::kUnavailable,
                                   .mode = Mode::kCentral,
                                   .limit = kOneADay});
  EXPECT_EQ(response.status, 200);
  EXPECT_NE(response.Field("RateLimit-Policy"), "");
  EXPECT_EQ(response.Field("RateLimit"), "");
}

TEST(LimitResponse, AMistakeNamesItsField) {
  const LimitRequest request{.price = {"api"}};
  for (const auto& [reason, field] : {std::pair(Reason::kAboveLimit, "cost"),
                                      {Reason::kKeyMissing, "key"},
                                      {Reason::kKeyUnexpected, "key"},
                                      {Reason::kRefundForbidden, "action"},
                                      {Reason::kNoPool, "pool"},
                                      {Reason::kWrongRegion, "region"}}) {
    const auto response = MakeLimitResponse(request, Decision{.reason = reason});
    const bool not_found = reason == Reason::kNoPool || reason == Reason::kWrongRegion;
    EXPECT_EQ(response.status, not_found ? 404 : 400);
    EXPECT_EQ(BodyOf(response)["field"], field);
    EXPECT_EQ(response.Field("Retry-After"), "");
  }
}

TEST(LimitResponse, AProxyGetsYesOrNoWithoutABody) {
  for (const std::optional<int> chosen : {std::optional<int>(), std::optional(403)}) {
    const LimitRequest request{.price = {"api"}, .from_proxy = true, .refusal_status = chosen};
    const auto expect = [&](const Result<Decision>& decision, int status) {
      const auto response = MakeLimitResponse(request, decision);
      EXPECT_EQ(response.status, status);
      EXPECT_EQ(response.body, "");
      EXPECT_EQ(response.Field("Retry-After"), status == 200 ? "" : "1");
    };
    expect(Decision{.admitted = true}, 200);
    for (const Reason reason : {Reason::kEmpty, Reason::kNoLease, Reason::kNoPool}) {
      expect(Decision{.reason = reason}, chosen.value_or(429));
    }
    expect(UnavailableError("no leader"), chosen.value_or(429));
    const auto no_key = MakeLimitResponse(request, Decision{.reason = Reason::kKeyMissing});
    EXPECT_EQ(no_key.status, chosen.value_or(400));
    EXPECT_EQ(BodyOf(no_key)["field"], "key");
    EXPECT_EQ(MakeLimitResponse(request, Decision{.reason = Reason::kAboveLimit}).status, 400);
  }
}

}  // namespace
}  // namespace holdfast::http
