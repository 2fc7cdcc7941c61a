// Tests the status, headers and body for each kind of decision and limit.
#include "service/front/http/limit_response.h"

#include <chrono>
#include <string>
#include <vector>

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

HttpResponse Described(const Decision& decision, double jitter = 0) {
  return DescribeDecisions({.prices = {{"api"}}}, {&decision, 1}, jitter);
}

HttpResponse DescribedList(const std::vector<limits::Price>& prices,
                           const std::vector<Decision>& decisions) {
  return DescribeDecisions({.prices = prices, .lists_prices = true}, decisions, 0);
}

HttpResponse ResponseTo(const LimitRequest& request, const Result<Decision>& decision) {
  return decision.ok() ? MakeLimitResponse(request, std::vector{*decision})
                       : MakeLimitResponse(request, decision.error());
}

Decision Paid(MilliTokens remaining) {
  return {.admitted = true,
          .mode = Mode::kCentral,
          .remaining = remaining,
          .reset_after = Seconds(30),
          .limit = {.tokens = 100'000, .period = 60, .window = WindowKind::kFixed},
          .used = 100'000 - remaining,
          .window = {120, 180}};
}

Decision Refused(Reason reason, Duration retry_after) {
  return {.reason = reason, .mode = Mode::kCentral, .retry_after = retry_after, .limit = kOneADay};
}

std::string PolicyOf(Mode mode, const LimitSpec& limit) {
  return std::string(
      Described({.admitted = true, .mode = mode, .limit = limit}).Field("RateLimit-Policy"));
}

nlohmann::json BodyOf(const HttpResponse& response) {
  return nlohmann::json::parse(response.body);
}

TEST(LimitResponse, AdmitsWithTheStateOfTheBucket) {
  const auto response = Described({.admitted = true, .remaining = 1'742'999, .limit = kLease});
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body,
            R"({"allowed":true,"capacity":6000,"remaining":1742.999,"reset_after_ms":0})");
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
    "reason": "EMPTY", "violated-policies": ["rate"], "retry_after": "1.6s",
    "capacity": 6000, "remaining": 0.2, "reset_after_ms": 0, "retry_after_ms": 1600})"));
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
  const auto late = Described(refused, 1);
  EXPECT_EQ(BodyOf(late)["retry_after_ms"], 86'400'000) << "the body has no jitter";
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
  EXPECT_EQ(response.Field("Holdfast-Uncounted"), "UNAVAILABLE");
  EXPECT_EQ(response.body, R"({"allowed":true,"counted":false,"reason":"UNAVAILABLE"})");
}

TEST(LimitResponse, AMistakeNamesItsField) {
  const LimitRequest request{.prices = {{"api"}}};
  for (const auto& [reason, field] : {std::pair(Reason::kAboveLimit, "cost"),
                                      {Reason::kKeyMissing, "key"},
                                      {Reason::kKeyUnexpected, "key"},
                                      {Reason::kRefundForbidden, "action"},
                                      {Reason::kNoPool, "pool"},
                                      {Reason::kWrongRegion, "region"}}) {
    const auto response = ResponseTo(request, Decision{.reason = reason});
    const bool not_found = reason == Reason::kNoPool || reason == Reason::kWrongRegion;
    EXPECT_EQ(response.status, not_found ? 404 : 400);
    EXPECT_EQ(BodyOf(response)["field"], field);
    EXPECT_EQ(response.Field("Retry-After"), "");
  }
}

TEST(LimitResponse, AProxyGetsYesOrNoWithoutABody) {
  for (const std::optional<int> chosen : {std::optional<int>(), std::optional(403)}) {
    const LimitRequest request{.prices = {{"api"}}, .from_proxy = true, .refusal_status = chosen};
    const auto expect = [&](const Result<Decision>& decision, int status) {
      const auto response = ResponseTo(request, decision);
      EXPECT_EQ(response.status, status);
      EXPECT_EQ(response.body, "");
      EXPECT_EQ(response.Field("Retry-After"), status == 200 ? "" : "1");
    };
    expect(Decision{.admitted = true}, 200);
    for (const Reason reason : {Reason::kEmpty, Reason::kNoLease, Reason::kNoPool}) {
      expect(Decision{.reason = reason}, chosen.value_or(429));
    }
    expect(UnavailableError("no leader"), chosen.value_or(429));
    const auto no_key = ResponseTo(request, Decision{.reason = Reason::kKeyMissing});
    EXPECT_EQ(no_key.status, chosen.value_or(400));
    EXPECT_EQ(BodyOf(no_key)["field"], "key");
    EXPECT_EQ(ResponseTo(request, Decision{.reason = Reason::kAboveLimit}).status, 400);
  }
}

TEST(LimitResponse, AProxyCanAskFor503ButNeverGetsItForAFlood) {
  const LimitRequest request{
      .prices = {{"api"}}, .from_proxy = true, .refusal_status = 403, .wants_503 = true};
  for (const Reason reason : {Reason::kUnavailable, Reason::kNoLease, Reason::kNoPool}) {
    EXPECT_EQ(ResponseTo(request, Decision{.reason = reason}).status, 503);
  }
  EXPECT_EQ(ResponseTo(request, UnavailableError("no leader")).status, 503);
  for (const Reason reason :
       {Reason::kEmpty, Reason::kKeyLimit, Reason::kOverloaded, Reason::kKeyMissing}) {
    EXPECT_EQ(ResponseTo(request, Decision{.reason = reason}).status, 403);
  }
  EXPECT_EQ(ResponseTo(request, OverloadedError("the lane is full")).status, 403);
}

TEST(LimitResponse, TheWindowOfTheDecisionGivesTheLengthOfAMonth) {
  // This month begins on January 31 and ends on February 28.
  Decision decision = Paid(1000);
  decision.limit = {.tokens = 5000, .window = WindowKind::kMonth, .window_offset = 30 * kDay};
  decision.window = {30 * kDay, 58 * kDay};
  const auto response = Described(decision);
  EXPECT_EQ(response.Field("RateLimit-Policy"), R"("rate";q=5;w=2419200)");
  EXPECT_EQ(BodyOf(response)["window"], 30 * kDay);
}

TEST(LimitResponse, ALimitOfZeroIsKnownButAShareOfZeroIsNot) {
  Decision decision = Refused(Reason::kEmpty, Seconds(60));
  for (const WindowKind window : {WindowKind::kFixed, WindowKind::kNone}) {
    decision.limit = {.period = 60, .window = window};
    const auto response = Described(decision);
    EXPECT_EQ(response.Field("RateLimit-Policy"), R"("rate";q=0;w=60)");
    EXPECT_EQ(response.Field("RateLimit"), R"("rate";r=0;t=60)");
    EXPECT_EQ(BodyOf(response)["capacity"], 0);
    EXPECT_EQ(BodyOf(response)["detail"], "the limit is 0");
  }
  decision.admitted = true;
  EXPECT_EQ(Described(decision).Field("RateLimit"), R"("rate";r=0)");
  decision.mode = Mode::kLeased;
  EXPECT_EQ(Described(decision).fields, "");
}

TEST(LimitResponse, ADebtMayBeReservedTurns) {
  Decision decision = Refused(Reason::kEmpty, Millis(100) + Duration(1));
  decision.debt = 3000;
  EXPECT_EQ(Described(decision).body.find("charge"), std::string::npos);
  EXPECT_EQ(BodyOf(Described(decision))["retry_after"], "0.101s");
  decision.admitted = true;
  decision.turn_after = Millis(2500) + Duration(1);
  EXPECT_EQ(BodyOf(Described(decision))["wait_ms"], 2501);
}

TEST(LimitResponse, ThePriceWithTheFewestRequestsLeftBinds) {
  const auto response =
      DescribedList({{"calls"}, {.pool = "bytes", .cost = 20'000}}, {Paid(5000), Paid(40'050)});
  EXPECT_EQ(response.Field("RateLimit-Policy"), R"("calls";q=100;w=60, "bytes";q=100;w=60)");
  EXPECT_EQ(response.Field("RateLimit"), R"("calls";r=5;t=30, "bytes";r=40;t=30)");
  EXPECT_EQ(BodyOf(response), nlohmann::json::parse(R"({"allowed": true,
    "capacity": 100, "remaining": 40.05, "used": 59.95, "reset_after_ms": 30000, "window": 120,
    "results": [{"pool": "calls", "capacity": 100, "remaining": 5, "used": 95,
                 "reset_after_ms": 30000, "window": 120},
                {"pool": "bytes", "capacity": 100, "remaining": 40.05, "used": 59.95,
                 "reset_after_ms": 30000, "window": 120}]})"));
}

TEST(LimitResponse, TheWindowIsTheOneThatAllWindowsShare) {
  const Decision bucket{.admitted = true, .mode = Mode::kCentral, .limit = kOneADay};
  std::vector decisions{bucket, Paid(5000), Paid(9000)};
  const auto body = [&] { return BodyOf(DescribedList({{"a"}, {"b"}, {"c"}}, decisions)); };
  EXPECT_EQ(body()["capacity"], 1);
  EXPECT_EQ(body()["window"], 120);
  EXPECT_FALSE(body()["results"][0].contains("window"));

  decisions[2].window = {60, 180};
  EXPECT_FALSE(body().contains("window"));
  decisions[0] = Paid(0);
  EXPECT_FALSE(body().contains("window"));
  EXPECT_EQ(body()["results"][1]["window"], 120);
  EXPECT_EQ(body()["results"][2]["window"], 60);
}

TEST(LimitResponse, TheLongestRefusalBindsUnlessItIsAnOutage) {
  const auto response =
      DescribedList({{"a"}, {"b"}, {"c"}, {"d"}},
                    {Paid(0), Refused(Reason::kEmpty, Seconds(2)),
                     Refused(Reason::kEmpty, Seconds(7)), Refused(Reason::kNoLease, Seconds(9))});
  const nlohmann::json body = BodyOf(response);
  EXPECT_EQ(response.status, 429);
  EXPECT_EQ(response.Field("Retry-After"), "7");
  EXPECT_EQ(body["violated-policies"], nlohmann::json::array({"b", "c"}));
  EXPECT_FALSE(body["results"][0].contains("reason"));
  EXPECT_EQ(body["results"][1]["retry_after_ms"], 2000);
  EXPECT_EQ(body["results"][3]["reason"], "NO_LEASE");
}

TEST(LimitResponse, TheHeadersOfManyPricesNameTheEmptiestPoolsOnce) {
  std::vector<limits::Price> prices;
  std::vector<Decision> decisions;
  for (MilliTokens i = 0; i < 20; ++i) {
    prices.push_back({"p" + std::to_string(i / 2)});
    decisions.push_back(Paid((19 - i) * kOneToken));
  }
  const HttpResponse response = DescribedList(prices, decisions);
  const std::string_view field = response.Field("RateLimit");
  EXPECT_TRUE(field.starts_with(R"("p2";r=14;t=30, "p3";r=12;)")) << field;
  EXPECT_TRUE(field.ends_with(R"("p8";r=2;t=30, "p9";r=0;t=30)")) << field;
}

TEST(LimitResponse, AForbiddenWaitBlamesAWindowOnlyIfThereIsNothingElse) {
  Decision window = Paid(0);
  window.admitted = false;
  window.reason = Reason::kWaitForbidden;
  const auto response =
      MakeLimitResponse({.prices = {{"month"}, {"second"}}},
                        std::vector{window, Refused(Reason::kWaitForbidden, Duration::zero())});
  EXPECT_EQ(BodyOf(response)["field"], "wait");
  EXPECT_EQ(response.body.find("month"), std::string::npos) << response.body;
}

}  // namespace
}  // namespace holdfast::http
