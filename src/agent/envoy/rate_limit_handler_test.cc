// Tests the responses to Envoy's rate limit requests, with a fake limiter.
#include "agent/envoy/rate_limit_handler.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <limits>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "agent/envoy/rules_file.h"
#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/hex.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"
#include "service/core/central/limit_meter.h"

namespace holdfast::envoy {
namespace {

namespace rls = ::envoy::service::ratelimit::v3;
using Response = rls::RateLimitResponse;
using limits::Mode;
using limits::Reason;

// Decides with the real arithmetic of limits, at a time that stands still.
class MeteredLimiter : public limits::Limiter {
 public:
  // It is 10.25 seconds into a minute, an hour and a day.
  static constexpr WallTime kWall{Seconds(1'728'000'010) + Millis(250)};

  void Decide(std::vector<limits::Price> prices, BootTime deadline, Callback done) override {
    ++calls;
    deadlines[prices.front().pool] = deadline;
    if (holds_responses) {
      held.emplace_back([this, prices, done] { done(DecideNow(prices)); });
    } else {
      done(DecideNow(prices));
    }
  }

  MilliTokens Spent(const std::string& pool, const std::string& key = "") {
    return static_cast<MilliTokens>(full_at_[{pool, key}] / 1'000'000'000);
  }

  std::map<std::string, limits::Definition> pools;
  std::map<std::string, Reason> refusing;  // These pools refuse every price.
  std::set<std::string> failing;           // A call that names one of these pools fails.
  bool holds_responses = false;
  std::vector<std::function<void()>> held;
  std::map<std::string, BootTime> deadlines;  // By the first pool of each call.
  int calls = 0;

 private:
  using Bucket = std::pair<std::string, std::string>;

  Result<std::vector<limits::Decision>> DecideNow(const std::vector<limits::Price>& prices) {
    std::map<Bucket, core::BucketChange> changes;
    overrides_.clear();
    for (const limits::Price& price : prices) {
      EXPECT_TRUE(core::Check(limits::ToTakeLine(price)).ok()) << price.pool;
      if (failing.contains(price.pool)) {
        return UnsupportedError("the service refuses the request");
      }
      if (price.is_override) {
        pools.try_emplace(price.pool, *price.definition);
        overrides_[{price.pool, price.key}] = *price.definition;
      } else if (price.definition != nullptr) {
        pools[price.pool] = *price.definition;
      }
      changes[{price.pool, price.key}].Add(price.action, price.cost);
    }
    bool all = true;
    for (const auto& [bucket, change] : changes) {
      all = all && DecideBucket(bucket, change, /*spends=*/false).admitted;
    }
    std::map<Bucket, limits::Decision> decided;
    for (const auto& [bucket, change] : changes) {
      decided[bucket] = DecideBucket(bucket, change, all);
    }
    std::vector<limits::Decision> decisions;
    for (const limits::Price& price : prices) {
      decisions.push_back(decided[{price.pool, price.key}]);
    }
    return decisions;
  }

  limits::Decision DecideBucket(const Bucket& bucket, const core::BucketChange& change,
                                bool spends) {
    const auto pool = pools.find(bucket.first);
    if (pool == pools.end()) {
      return {.reason = Reason::kNoPool};
    }
    const auto& [mode, spec] = overrides_.contains(bucket) ? overrides_[bucket] : pool->second;
    if (const auto found = refusing.find(bucket.first); found != refusing.end()) {
      return {.admitted = found->second == Reason::kUnavailable && spec.allow_when_unavailable,
              .reason = found->second,
              .mode = mode,
              .retry_after = Millis(2500)};
    }
    core::LimitMeter meter(spec, Timestamp{});
    static_cast<void>(meter.Advance(Timestamp{}, kWall));
    const auto decision = meter.Decide(full_at_[bucket], !bucket.second.empty(), change);
    if (spends) {
      full_at_[bucket] = decision.full_at;
    }
    return limits::ToDecision(meter.Describe(full_at_[bucket], decision.verdict, change), mode);
  }

  std::map<Bucket, core::FineTokens> full_at_;
  std::map<Bucket, limits::Definition> overrides_;  // Those of the current call.
};

class HandlerTest : public testing::Test {
 protected:
  struct Sent {
    std::string key;
    std::string value = "x";
    std::optional<std::uint64_t> hits{};
  };

  void Load(const std::string& text, Mode mode, bool counts_refused = false) {
    auto rules = ParseRules({{"r.yaml", text}},
                            {.defaults = {.mode = mode, .counts_refused = counts_refused}});
    ASSERT_TRUE(rules.ok()) << rules.error().message;
    rules_ = std::make_shared<const Rules>(std::move(*rules));
  }

  static rls::RateLimitRequest RequestOf(const std::vector<Sent>& descriptors,
                                         std::uint32_t hits = 0) {
    rls::RateLimitRequest request;
    request.set_domain("shop");
    request.set_hits_addend(hits);
    for (const Sent& sent : descriptors) {
      auto& descriptor = *request.add_descriptors();
      auto& entry = *descriptor.add_entries();
      entry.set_key(sent.key);
      entry.set_value(sent.value);
      if (sent.hits) {
        descriptor.mutable_hits_addend()->set_value(*sent.hits);
      }
    }
    return request;
  }

  void Start(const rls::RateLimitRequest& request) {
    result_.reset();
    HandleRateLimitRequest(request, rules_, limiter_, deadline_, 0,
                           [this](Result<Response> result) {
                             EXPECT_FALSE(result_.has_value()) << "a second response";
                             result_ = std::move(result);
                           });
  }

  // Returns the overall code followed by each descriptor's code, such as "OVER: OK OVER", or the
  // error's code and field.
  std::string Codes() const {
    if (!result_.has_value()) {
      return "waiting";
    }
    if (!result_->ok()) {
      const Error& error = result_->error();
      return ErrorCodeName(error.code) + (error.field.empty() ? "" : " " + error.field);
    }
    const auto name = [](int code) { return code == Response::OK ? "OK" : "OVER"; };
    std::string codes = std::string(name((*result_)->overall_code())) + ":";
    for (const auto& status : (*result_)->statuses()) {
      codes += std::string(" ") + name(status.code());
    }
    return codes;
  }

  std::string Handle(const rls::RateLimitRequest& request) {
    Start(request);
    return Codes();
  }
  std::string Send(const std::vector<Sent>& descriptors, std::uint32_t hits = 0) {
    return Handle(RequestOf(descriptors, hits));
  }

  // Describes a status of the last response, such as "2 of 5/MINUTE, reset 1200ms".
  std::string Status(int index) const {
    const auto& status = (*result_)->statuses(index);
    std::string text = std::to_string(status.limit_remaining());
    if (status.has_current_limit()) {
      text += " of " + std::to_string(status.current_limit().requests_per_unit()) + "/" +
              Response::RateLimit::Unit_Name(status.current_limit().unit());
    }
    if (status.has_duration_until_reset()) {
      const auto& reset = status.duration_until_reset();
      text += ", reset " +
              (reset.nanos() == 0
                   ? std::to_string(reset.seconds()) + "s"
                   : std::to_string(reset.seconds() * 1000 + reset.nanos() / 1'000'000) + "ms");
    }
    return text;
  }

  std::string RetryHeader() const {
    const auto& headers = (*result_)->response_headers_to_add();
    return headers.empty() ? "none" : headers[0].key() + ": " + headers[0].value();
  }

  std::shared_ptr<const Rules> rules_;
  MeteredLimiter limiter_;
  BootTime deadline_ = BootTime::max();
  std::optional<Result<Response>> result_;
};

class PoolRules : public HandlerTest {
 protected:
  void SetUp() override {
    Load(R"(
domain: shop
descriptors:
  - {key: all, pool: all}
  - {key: big, pool: all, cost: 2}
  - {key: tenant, pool: 't/{tenant}', rate_limit: {unit: minute, requests_per_unit: 120, name: t}}
  - {key: free, rate_limit: {unlimited: true}}
  - {key: banned, rate_limit: {unit: day, requests_per_unit: 0}}
  - {key: soft, pool: soft, shadow_mode: true}
  - {key: vip, pool: vip, rate_limit: {unit: hour, requests_per_unit: 9, replaces: [{name: t}]}}
  - {key: user, pool: plan, pool_key: '{user}'}
  - {key: llm, pool: all, charge: true}
)",
         Mode::kLeased);
    for (const auto& [pool, burst] : std::map<std::string, MilliTokens>{
             {"all", 5000}, {"t/acme", 3000}, {"soft", 1000}, {"vip", 1000}}) {
      limiter_.pools[pool] = {Mode::kLeased, {.tokens = 2000, .period = 1, .burst = burst}};
    }
  }
};

TEST_F(PoolRules, ReadsWhatEnvoySends) {
  const std::string digits =
      "0a0473686f70"  // domain: shop
                      // (cluster, proxy), (user_id, 42)
      "12210a100a07636c7573746572120570726f78790a0d0a07757365725f696412023432"
      // (tenant, acme), with a limit of its own and 3 hits
      "121a0a0e0a0674656e616e74120461636d651204080510021a020803"
      // (tenant, acme), with 0 hits: google.protobuf.UInt64Value leaves the 0 out
      "12120a0e0a0674656e616e74120461636d651a00"
      "7a056c61746572";  // An unknown field.
  std::vector<std::uint8_t> bytes(digits.size() / 2);
  ASSERT_TRUE(DecodeHex(digits, bytes));
  rls::RateLimitRequest request;
  ASSERT_TRUE(request.ParseFromString(std::string(bytes.begin(), bytes.end())));
  EXPECT_EQ(Handle(request), "OK: OK OK OK");
  EXPECT_EQ(limiter_.Spent("t/acme"), 3000U);
  EXPECT_EQ(Status(0), "0");
  EXPECT_EQ(Status(1), "0 of 120/MINUTE, reset 500ms") << "a request cannot change a pool's limit";
}

TEST_F(PoolRules, ReportsTheLimitAndTheRemainder) {
  EXPECT_EQ(Send({{"tenant", "acme"}, {"big"}, {"free"}, {"none"}}), "OK: OK OK OK OK");
  EXPECT_EQ(RetryHeader(), "none");
  EXPECT_EQ((*result_)->statuses(0).current_limit().name(), "t");
  EXPECT_EQ(Status(0), "2 of 120/MINUTE, reset 500ms") << "one hit at 2 tokens a second";
  EXPECT_EQ(Status(1), "1 of 60/MINUTE, reset 1s") << "of the lease, at 2 tokens a hit";
  EXPECT_EQ(Status(2), "4294967295");
  EXPECT_EQ(Status(3), "0");
}

TEST_F(PoolRules, AllPoolsPayOrNone) {
  EXPECT_EQ(Send({{"tenant", "acme"}}, 3), "OK: OK");
  EXPECT_EQ(Send({{"all"}, {"tenant", "acme"}}, 3), "OVER: OK OVER");
  EXPECT_EQ(limiter_.Spent("all"), 0U);
  EXPECT_EQ(Status(1), "0 of 120/MINUTE, reset 1500ms");
  EXPECT_EQ(RetryHeader(), "retry-after: 2");
}

TEST_F(PoolRules, AddsUpWhatOnePoolPaysTwice) {
  EXPECT_EQ(Send({{"all"}, {"big"}}, 2), "OVER: OVER OVER") << "2 + 4 of 5";
  EXPECT_EQ(Send({{"all", "x", 1}, {"big", "x", 2}}), "OK: OK OK");
  EXPECT_EQ(limiter_.Spent("all"), 5000U);
}

TEST_F(PoolRules, ZeroHitsOnlyCheck) {
  EXPECT_EQ(Send({{"tenant", "acme", 0}}, 7), "OK: OK");
  EXPECT_EQ(Send({{"tenant", "acme"}}, 3), "OK: OK");
  EXPECT_EQ(Send({{"all", "x", 1}, {"tenant", "acme", 0}}), "OVER: OK OVER");
  EXPECT_EQ(limiter_.Spent("all"), 0U) << "nobody pays for a request that is refused";
  EXPECT_EQ(RetryHeader(), "retry-after: 1");
}

TEST_F(PoolRules, WithoutALeaseNothingIsAdmitted) {
  limiter_.refusing["t/acme"] = Reason::kNoLease;
  EXPECT_EQ(Send({{"tenant", "acme"}}), "OVER: OVER");
  EXPECT_EQ(RetryHeader(), "retry-after: 3");
  EXPECT_EQ(Send({{"tenant", "acme", 0}}), "OVER: OVER");
}

TEST_F(PoolRules, OmitsRetryAfterWhenARetryCannotHelp) {
  for (const rls::RateLimitRequest& request :
       {RequestOf({{"banned"}, {"all"}}), RequestOf({{"tenant", std::string(300, 'a')}}),
        RequestOf({{"tenant", "missing"}}), RequestOf({{"all"}}, 11),
        RequestOf({{"big", "x", std::numeric_limits<std::uint64_t>::max()}})}) {
    EXPECT_EQ(Handle(request).substr(0, 10), "OVER: OVER");
    EXPECT_EQ(RetryHeader(), "none");
    EXPECT_FALSE((*result_)->statuses(0).has_duration_until_reset());
  }
  EXPECT_EQ(limiter_.Spent("all"), 0U);
}

TEST_F(PoolRules, RulesInShadowModeNeverFailARequest) {
  EXPECT_EQ(Send({{"soft"}, {"banned"}}), "OVER: OK OVER");
  EXPECT_EQ(limiter_.Spent("soft"), 0U);
  EXPECT_EQ(Send({{"soft"}}), "OK: OK");
  EXPECT_EQ(limiter_.Spent("soft"), 1000U);
  EXPECT_EQ(Send({{"soft"}, {"all"}}), "OK: OK OK");
  limiter_.failing = {"soft"};
  EXPECT_EQ(Send({{"soft"}, {"all"}}), "OK: OK OK");
  EXPECT_EQ(limiter_.Spent("all"), 2000U);
  limiter_.failing = {"all"};
  EXPECT_EQ(Send({{"soft"}, {"all"}}), "UNSUPPORTED");
}

TEST_F(PoolRules, RulesInShadowModeGetHalfOfTheRemainingTime) {
  deadline_ = BootNow() + Seconds(1000);
  EXPECT_EQ(Send({{"soft"}, {"all"}}), "OK: OK OK");
  EXPECT_EQ(limiter_.deadlines["all"], deadline_);
  EXPECT_GE(limiter_.deadlines["soft"], deadline_ - Seconds(500));
  EXPECT_LT(limiter_.deadlines["soft"], deadline_ - Seconds(400));
}

TEST_F(PoolRules, AFailedChargeDoesNotHideARefusal) {
  limiter_.failing = {"all"};
  EXPECT_EQ(Send({{"vip"}, {"llm", "x", 5}}), "UNSUPPORTED");
  EXPECT_EQ(Send({{"vip"}, {"llm", "x", 5}}), "OVER: OVER OK");
}

TEST_F(PoolRules, ARuleReplacesAnother) {
  EXPECT_EQ(Send({{"tenant", "acme"}, {"vip"}}), "OK: OK OK");
  EXPECT_EQ(limiter_.Spent("t/acme"), 0U);
  EXPECT_EQ(limiter_.Spent("vip"), 1000U);
}

TEST_F(PoolRules, ReportsTheRealLimitOfAPerKeyPool) {
  using core::WindowKind;
  for (const auto& [spec, status] : std::vector<std::pair<core::LimitSpec, std::string>>{
           {{.tokens = 1'000'000, .window = WindowKind::kMonth},
            "999 of 1000/MONTH, reset 2419190s"},
           {{.tokens = 5000, .period = 900, .burst = 5000}, "4 of 20/HOUR, reset 180s"},
           {{.tokens = 1000, .period = 86'400, .burst = 2000}, "1 of 1/DAY, reset 86400s"},
           {{.tokens = 500, .period = 1, .burst = 2000}, "1 of 30/MINUTE, reset 2s"}}) {
    limiter_.pools["plan"] = {Mode::kCentral, spec};
    limiter_.pools["plan"].spec.per_key = true;
    EXPECT_EQ(Send({{"user", status}}), "OK: OK");
    EXPECT_EQ(Status(0), status);
    EXPECT_EQ(limiter_.Spent("plan", status), 1000U);
  }
}

TEST_F(PoolRules, AChargeLeavesADebtThatRefusesTheNextCheck) {
  EXPECT_EQ(Send({{"llm", "x", 0}}), "OK: OK");
  EXPECT_EQ(Send({{"llm"}}), "OK: OK") << "a request without hits takes one";
  EXPECT_EQ(Send({{"llm", "x", 7}, {"banned"}}), "OVER: OK OVER");
  EXPECT_EQ(limiter_.Spent("all"), 8000U) << "another refusal does not drop the charge";
  EXPECT_EQ(Send({{"llm", "x", 0}}), "OVER: OVER");
  EXPECT_EQ(RetryHeader(), "retry-after: 2");
  EXPECT_EQ(Send({{"llm"}}), "OVER: OVER");
  EXPECT_EQ(Send({{"llm"}}, 1), "OK: OK");
  limiter_.pools.erase("all");
  EXPECT_EQ(Send({{"llm"}}, 1), "OVER: OVER");
}

TEST_F(PoolRules, RejectsEmptyAndOversizedRequests) {
  rls::RateLimitRequest request;
  EXPECT_EQ(Handle(request), "INVALID_ARGUMENT domain");
  request.set_domain("shop");
  EXPECT_EQ(Handle(request), "INVALID_ARGUMENT descriptors");
  request.add_descriptors();
  EXPECT_EQ(Handle(request), "OK: OK");
  while (request.descriptors_size() <= 256) {
    request.add_descriptors();
  }
  EXPECT_EQ(Handle(request), "INVALID_ARGUMENT descriptors");
}

class OnDemandRules : public HandlerTest {
 protected:
  void SetUp() override {
    Load(R"(
domain: shop
descriptors:
  - {key: ip, rate_limit: {unit: minute, requests_per_unit: 2}}
  - {key: slow, rate_limit: {unit: day, requests_per_unit: 1}, mode: local}
  - {key: open, rate_limit: {unit: minute, requests_per_unit: 2}, on_unavailable: allow}
  - {key: shut, rate_limit: {unit: minute, requests_per_unit: 2}, on_unavailable: deny}
  - {key: soft, rate_limit: {unit: minute, requests_per_unit: 1}, shadow_mode: true}
  - {key: back, rate_limit: {unit: minute, requests_per_unit: 5}, allow_refund: true}
  - {key: banned, rate_limit: {unit: minute, requests_per_unit: 0}}
  - {key: a, rate_limit: {unit: minute, requests_per_unit: 1}, quota_mode: true}
  - {key: b, rate_limit: {unit: hour, requests_per_unit: 2}, quota_mode: true}
  - key: backend_name
    rate_limit: {unit: minute, requests_per_unit: 9}
    quota_mode: true
    descriptors: [{key: a, rate_limit: {unit: minute, requests_per_unit: 1}, quota_mode: true}]
)",
         Mode::kCentral);
  }
  static std::string PoolOf(const std::string& key, const std::string& unit = "minute") {
    return "auto/envoy/shop/" + key + "/:any/" + unit;
  }
};

TEST_F(OnDemandRules, EachValueHasItsOwnWindow) {
  EXPECT_EQ(Send({{"ip", "10.0.0.1"}}), "OK: OK");
  EXPECT_EQ(Status(0), "1 of 2/MINUTE, reset 50s");
  EXPECT_EQ(Send({{"ip", "10.0.0.1"}}), "OK: OK");
  EXPECT_EQ(Send({{"ip", "10.0.0.1"}}), "OVER: OVER");
  EXPECT_EQ(Status(0), "0 of 2/MINUTE, reset 50s");
  EXPECT_EQ(RetryHeader(), "retry-after: 50");
  for (const std::string& value : {std::string("10.0.0.2"), std::string(), std::string(999, 'a')}) {
    EXPECT_EQ(Send({{"ip", value}}, 2), "OK: OK");
  }
}

TEST_F(OnDemandRules, TheRetryTimeOfASlowRateIsTrue) {
  EXPECT_EQ(Send({{"slow"}}), "OK: OK");
  EXPECT_EQ(Send({{"slow"}}), "OVER: OVER");
  EXPECT_EQ(Status(0), "0 of 1/DAY, reset 86400s");
  EXPECT_EQ(RetryHeader(), "retry-after: 86400");
}

TEST_F(OnDemandRules, EachRuleSaysWhatHappensWithoutTheService) {
  for (const char* key : {"ip", "open", "shut", "soft"}) {
    limiter_.refusing[PoolOf(key)] = Reason::kUnavailable;
  }
  EXPECT_EQ(Send({{"ip"}}), "UNAVAILABLE");
  EXPECT_EQ(Send({{"open"}, {"soft"}}), "OK: OK OK");
  EXPECT_EQ(Status(0), "0") << "the remainder is unknown, so no limit is reported";
  EXPECT_EQ(Send({{"ip"}, {"open"}, {"shut"}}), "OVER: OK OK OVER");
  EXPECT_EQ(RetryHeader(), "retry-after: 3");
  for (const Reason reason : {Reason::kOverloaded, Reason::kKeyLimit}) {
    limiter_.refusing = {{PoolOf("ip"), reason}, {PoolOf("open"), reason}};
    EXPECT_EQ(Send({{"ip"}, {"open"}}), "OVER: OVER OVER") << "a flood does not disable a limit";
  }
}

TEST_F(OnDemandRules, ARefusedRequestDoesNotReachTheService) {
  EXPECT_EQ(Send({{"banned"}, {"ip"}, {"soft"}}), "OVER: OVER OK OK");
  EXPECT_EQ(limiter_.calls, 0);
}

TEST_F(OnDemandRules, ADescriptorCanCarryItsOwnLimit) {
  for (const char* key : {"ip", "banned", "unknown"}) {
    rls::RateLimitRequest request = RequestOf({{key}}, 7);
    auto& limit = *request.mutable_descriptors(0)->mutable_limit();
    limit.set_requests_per_unit(10);
    EXPECT_EQ(Handle(request), "INVALID_ARGUMENT limit.unit");
    limit.set_unit(Response::RateLimit::HOUR);
    EXPECT_EQ(Handle(request), "OK: OK");
    EXPECT_EQ(Status(0), "3 of 10/HOUR, reset 3590s");
    EXPECT_EQ(Handle(request), "OVER: OVER");
    EXPECT_EQ(limiter_.Spent("auto/envoy/shop/override/hour", key + std::string("=x")), 7000U);
    limit.set_requests_per_unit(0);
    EXPECT_EQ(Handle(request), "OVER: OVER");
    request.set_domain("other");
    EXPECT_EQ(Handle(request), "OK: OK") << "a domain without rules has no limits";
  }
}

TEST_F(OnDemandRules, OverridesOfOnePoolInOneRequestKeepTheirLimitsAndPayTogether) {
  rls::RateLimitRequest request = RequestOf({{"ip", "small"}, {"ip", "large"}});
  auto& limit = *request.mutable_descriptors(1)->mutable_limit();
  limit.set_requests_per_unit(10);
  limit.set_unit(Response::RateLimit::MINUTE);
  EXPECT_EQ(Handle(request), "OK: OK OK");
  EXPECT_EQ(Handle(request), "OK: OK OK");
  EXPECT_EQ(Handle(request), "OVER: OVER OK");
  EXPECT_EQ(Status(1), "8 of 10/MINUTE, reset 50s");
  EXPECT_EQ(limiter_.calls, 3) << "no other request can come between a check and its payment";
  EXPECT_EQ(Send({{"ip", "large"}}), "OVER: OVER") << "the key has one count";
}

TEST_F(OnDemandRules, NothingIsLeftIfTheHitsDoNotFit) {
  EXPECT_EQ(Send({{"back"}, {"ip"}}), "OK: OK OK");
  EXPECT_EQ(Send({{"back"}, {"ip"}}, 2), "OVER: OK OVER");
  EXPECT_EQ(Status(0), "4 of 5/MINUTE, reset 50s");
  EXPECT_EQ(Status(1), "0 of 2/MINUTE, reset 50s");
}

TEST_F(HandlerTest, CountingAsRatelimitAddsEveryHit) {
  Load(R"(
domain: shop
descriptors:
  - {key: a, rate_limit: {unit: minute, requests_per_unit: 9}}
  - {key: b, rate_limit: {unit: minute, requests_per_unit: 2}, on_unavailable: deny}
  - {key: soft, rate_limit: {unit: minute, requests_per_unit: 1}, shadow_mode: true}
)",
       Mode::kCentral, /*counts_refused=*/true);
  EXPECT_EQ(Send({{"a"}, {"b"}, {"soft"}}, 2), "OK: OK OK OK");
  EXPECT_EQ(Send({{"b", "x", 0}}), "OK: OK") << "the count has only reached the limit";
  EXPECT_EQ(Send({{"a"}, {"b"}}, 5), "OVER: OK OVER");
  EXPECT_EQ(Status(0), "2 of 9/MINUTE, reset 50s");
  EXPECT_EQ(Status(1), "0 of 2/MINUTE, reset 50s");
  EXPECT_EQ(RetryHeader(), "retry-after: 50");
  EXPECT_EQ(limiter_.Spent("auto/envoy/shop/b/:any/minute", "x"), 7000U);
  EXPECT_EQ(Send({{"a"}, {"b", "x", 0}}), "OVER: OK OVER");
  EXPECT_EQ(Status(0), "1 of 9/MINUTE, reset 50s");
  limiter_.refusing = {{"auto/envoy/shop/a/:any/minute", Reason::kUnavailable},
                       {"auto/envoy/shop/b/:any/minute", Reason::kOverloaded}};
  EXPECT_EQ(Send({{"a"}}), "UNAVAILABLE");
  EXPECT_EQ(Send({{"b", "y"}}), "OVER: OVER") << "a flood does not disable a limit";
}

TEST_F(OnDemandRules, AValueCannotImitateSeveralEntriesOfAnOverride) {
  rls::RateLimitRequest request = RequestOf({{"tenant", "4:acme,user=3:bob"}});
  auto& descriptor = *request.mutable_descriptors(0);
  descriptor.mutable_limit()->set_requests_per_unit(1);
  descriptor.mutable_limit()->set_unit(Response::RateLimit::HOUR);
  EXPECT_EQ(Handle(request), "OK: OK");
  descriptor.mutable_entries(0)->set_value("acme");
  auto& user = *descriptor.add_entries();
  user.set_key("user");
  user.set_value("bob");
  EXPECT_EQ(Handle(request), "OK: OK");
  EXPECT_EQ(Handle(request), "OVER: OVER");
}

TEST_F(OnDemandRules, NegativeHitsNeedPermission) {
  EXPECT_EQ(Send({{"ip"}, {"back"}}, 2), "OK: OK OK");
  rls::RateLimitRequest request = RequestOf({{"ip"}, {"back"}, {"banned"}});
  for (auto& descriptor : *request.mutable_descriptors()) {
    descriptor.set_is_negative_hits(true);
  }
  EXPECT_EQ(Handle(request), "OK: OK OK OK");
  EXPECT_EQ(limiter_.Spent(PoolOf("ip"), "x"), 2000U);
  EXPECT_EQ(limiter_.Spent(PoolOf("back"), "x"), 1000U);
}

TEST_F(OnDemandRules, QuotaModeRefusesOnlyIfAllQuotasAreExhausted) {
  EXPECT_EQ(Send({{"a"}, {"b"}, {"unknown"}}), "OK: OK OK OK");
  EXPECT_EQ(Send({{"a"}, {"b"}, {"unknown"}}), "OK: OVER OK OK");
  EXPECT_EQ(RetryHeader(), "none");
  EXPECT_EQ(Send({{"a"}, {"b"}, {"unknown"}}), "OVER: OVER OVER OK");
  EXPECT_EQ(RetryHeader(), "retry-after: 50") << "the first quota that returns is enough";
  EXPECT_EQ(Send({{"a"}, {"ip"}}), "OVER: OVER OK");
  EXPECT_EQ(limiter_.Spent(PoolOf("ip"), "x"), 0U);
  EXPECT_EQ(Send({{"a", "y"}, {"b", "y"}, {"banned"}}), "OVER: OK OK OVER");
  limiter_.refusing[PoolOf("b", "hour")] = Reason::kUnavailable;
  EXPECT_EQ(Send({{"a", "y"}, {"b", "y"}}), "OK: OK OK");
  EXPECT_EQ(Send({{"a", "y"}, {"b", "y"}}), "UNAVAILABLE");
}

TEST_F(OnDemandRules, TheDescriptorsOfOneBackendAreOneQuota) {
  rls::RateLimitRequest request = RequestOf({{"backend_name"}, {"backend_name"}});
  request.mutable_descriptors(1)->add_entries()->set_key("a");
  EXPECT_EQ(Handle(request), "OK: OK OK");
  EXPECT_EQ(Handle(request), "OVER: OK OVER");
}

TEST_F(OnDemandRules, RespondsAfterTheLastDecisionEvenIfTheRulesAreGone) {
  limiter_.holds_responses = true;
  Start(RequestOf({{"ip"}, {"a"}, {"b"}, {"soft"}}));
  rules_.reset();
  for (const std::size_t batches : {1U, 2U, 1U}) {
    EXPECT_EQ(Codes(), "waiting");
    const auto held = std::exchange(limiter_.held, {});
    ASSERT_EQ(held.size(), batches);
    for (auto respond = held.rbegin(); respond != held.rend(); ++respond) {
      (*respond)();
    }
  }
  EXPECT_EQ(Codes(), "OK: OK OK OK OK");
  EXPECT_EQ(Status(3), "0 of 1/MINUTE, reset 50s");
}

}  // namespace
}  // namespace holdfast::envoy
