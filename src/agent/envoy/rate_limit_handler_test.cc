// Tests the responses to Envoy's rate limit requests, with fake pools.
#include "agent/envoy/rate_limit_handler.h"

#include <algorithm>
#include <cstddef>
#include <limits>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "absl/strings/escaping.h"
#include "agent/envoy/rules_file.h"
#include "envoy/service/ratelimit/v3/rls.pb.h"

namespace holdfast::envoy {
namespace {

namespace rls = ::envoy::service::ratelimit::v3;
using Response = rls::RateLimitResponse;

// Behaves like an agent's pools: all are charged or none, and a cost of 0 takes nothing.
struct Pools {
  struct Pool {
    MilliTokens balance = 0;
    bool shadow = false;
  };
  std::map<std::string, Pool> pools;

  static constexpr QuotaSize kLease{2000, 10'000};

  Result<std::vector<agent::TakeResult>> operator()(const std::vector<agent::Price>& prices) {
    std::vector<agent::TakeResult> taken;
    bool all = true;
    for (const agent::Price& price : prices) {
      const auto found = pools.find(price.pool);
      bucket::Decision decision{.retry_after = Millis(2500)};
      if (found != pools.end()) {
        const bool pays = price.cost <= found->second.balance;
        decision = {.admitted = pays || found->second.shadow,
                    .verdict = pays ? bucket::Verdict::kPaid : bucket::Verdict::kEmpty,
                    .left = found->second.balance,
                    .retry_after = Millis(pays ? 0 : 1200)};
        if (price.cost > kLease.burst) {
          decision.verdict = bucket::Verdict::kAbovePool;
          decision.retry_after = {};
        }
      }
      all = all && decision.admitted;
      taken.push_back({decision, found == pools.end() ? QuotaSize{} : kLease});
    }
    for (std::size_t i = 0; all && i < prices.size(); ++i) {
      Pool& pool = pools[prices[i].pool];
      pool.balance -= pool.balance >= prices[i].cost ? prices[i].cost : 0;
      taken[i].decision.left = pool.balance;
    }
    return taken;
  }
};

constexpr const char* kRules = R"(
domain: shop
descriptors:
  - {key: all, pool: all}
  - {key: big, pool: all, cost: 2}
  - {key: tenant, pool: 't/{tenant}', rate_limit: {unit: minute, requests_per_unit: 120, name: t}}
  - {key: free, rate_limit: {unlimited: true}}
  - {key: banned, rate_limit: {unit: day, requests_per_unit: 0}}
  - {key: soft, pool: soft, shadow_mode: true}
  - {key: vip, pool: vip, rate_limit: {unit: hour, requests_per_unit: 9, replaces: [{name: t}]}}
)";

class RateLimitHandlerTest : public testing::Test {
 protected:
  using Descriptor = std::pair<std::string, std::string>;

  Response Send(const std::vector<Descriptor>& descriptors, std::uint32_t hits = 0,
                std::vector<int> own_hits = {}) {
    rls::RateLimitRequest request;
    request.set_domain("shop");
    request.set_hits_addend(hits);
    for (const auto& [key, value] : descriptors) {
      auto& descriptor = *request.add_descriptors();
      auto& entry = *descriptor.add_entries();
      entry.set_key(key);
      entry.set_value(value);
      if (!own_hits.empty()) {
        descriptor.mutable_hits_addend()->set_value(static_cast<std::uint64_t>(own_hits.front()));
        own_hits.erase(own_hits.begin());
      }
    }
    return Handle(request);
  }

  Response Handle(const rls::RateLimitRequest& request) {
    Response response;
    const Status status = HandleRateLimitRequest(
        request, rules_, [this](const auto& prices) { return pools_(prices); }, 0, response);
    EXPECT_TRUE(status.ok()) << status.error().message;
    return response;
  }

  // Returns the overall code followed by each descriptor's code, such as "OVER: OK OVER".
  static std::string CodesOf(const Response& response) {
    const auto name = [](int code) { return code == Response::OK ? "OK" : "OVER"; };
    std::string codes = std::string(name(response.overall_code())) + ":";
    for (const auto& status : response.statuses()) {
      codes += std::string(" ") + name(status.code());
    }
    return codes;
  }

  MilliTokens Left(const std::string& pool) { return pools_.pools[pool].balance; }

  const Rules rules_ = *ParseRules({{"r.yaml", kRules}});
  Pools pools_{{{"all", {5000}}, {"t/acme", {3000}}, {"soft", {0}}, {"vip", {1000}}}};
};

TEST_F(RateLimitHandlerTest, ReadsWhatEnvoySends) {
  rls::RateLimitRequest request;
  ASSERT_TRUE(request.ParseFromString(absl::HexStringToBytes(
      "0a0473686f70"  // domain: shop
                      // (cluster, proxy), (user_id, 42)
      "12210a100a07636c7573746572120570726f78790a0d0a07757365725f696412023432"
      // (tenant, acme), with a limit of its own and 3 hits
      "121a0a0e0a0674656e616e74120461636d651204080510021a020803"
      // (tenant, acme), with 0 hits: google.protobuf.UInt64Value leaves the 0 out
      "12120a0e0a0674656e616e74120461636d651a00"
      "7a056c61746572")));  // An unknown field.
  const Response response = Handle(request);
  EXPECT_EQ(CodesOf(response), "OK: OK OK OK");
  EXPECT_EQ(Left("t/acme"), 0U);
  EXPECT_FALSE(response.statuses(0).has_current_limit());
  EXPECT_EQ(response.statuses(1).current_limit().requests_per_unit(), 120U);
}

TEST_F(RateLimitHandlerTest, ReportsTheLimitAndTheRemainder) {
  const Response response = Send({{"tenant", "acme"}, {"big", "x"}, {"free", "x"}, {"none", "x"}});
  EXPECT_EQ(CodesOf(response), "OK: OK OK OK OK");
  EXPECT_EQ(response.response_headers_to_add_size(), 0);
  const auto& tenant = response.statuses(0);
  EXPECT_EQ(tenant.current_limit().unit(), Response::RateLimit::MINUTE);
  EXPECT_EQ(tenant.current_limit().name(), "t");
  EXPECT_EQ(tenant.limit_remaining(), 2U);
  EXPECT_EQ(tenant.duration_until_reset().nanos(), 500'000'000) << "one hit at 2 tokens a second";
  const auto& big = response.statuses(1);
  EXPECT_EQ(big.current_limit().requests_per_unit(), 60U) << "of the lease, at 2 tokens a hit";
  EXPECT_EQ(big.limit_remaining(), 1U);
  EXPECT_EQ(response.statuses(2).limit_remaining(), std::numeric_limits<std::uint32_t>::max());
  EXPECT_FALSE(response.statuses(3).has_current_limit());
}

TEST_F(RateLimitHandlerTest, AllPoolsPayOrNone) {
  const Response response = Send({{"all", "x"}, {"tenant", "acme"}}, 4);
  EXPECT_EQ(CodesOf(response), "OVER: OK OVER");
  EXPECT_EQ(Left("all"), 5000U);
  EXPECT_EQ(Left("t/acme"), 3000U);
  EXPECT_EQ(response.statuses(1).duration_until_reset().seconds(), 1);
  EXPECT_EQ(response.statuses(1).duration_until_reset().nanos(), 200'000'000);
  ASSERT_EQ(response.response_headers_to_add_size(), 1);
  EXPECT_EQ(response.response_headers_to_add(0).key(), "retry-after");
  EXPECT_EQ(response.response_headers_to_add(0).value(), "2");
}

TEST_F(RateLimitHandlerTest, AddsUpWhatOnePoolPaysTwice) {
  EXPECT_EQ(CodesOf(Send({{"all", "x"}, {"big", "x"}}, 2)), "OVER: OVER OVER") << "2 + 4 of 5";
  EXPECT_EQ(Left("all"), 5000U);
  EXPECT_EQ(CodesOf(Send({{"all", "x"}, {"big", "x"}}, 0, {1, 2})), "OK: OK OK");
  EXPECT_EQ(Left("all"), 0U);
}

TEST_F(RateLimitHandlerTest, ZeroHitsOnlyCheck) {
  EXPECT_EQ(CodesOf(Send({{"tenant", "acme"}}, 7, {0})), "OK: OK");
  EXPECT_EQ(Left("t/acme"), 3000U);
  EXPECT_EQ(CodesOf(Send({{"tenant", "acme"}}, 3)), "OK: OK");
  const Response empty = Send({{"all", "x"}, {"tenant", "acme"}}, 0, {1, 0});
  EXPECT_EQ(CodesOf(empty), "OVER: OK OVER") << "one hit would not pass";
  EXPECT_EQ(Left("all"), 5000U) << "nobody pays for a request that is refused";
  EXPECT_EQ(empty.response_headers_to_add(0).value(), "1");
  pools_.pools["t/acme"].shadow = true;
  EXPECT_EQ(CodesOf(Send({{"tenant", "acme"}}, 0, {0})), "OK: OK");
}

TEST_F(RateLimitHandlerTest, WithoutALeaseNothingIsAdmitted) {
  const Response response = Send({{"tenant", "new"}});
  EXPECT_EQ(CodesOf(response), "OVER: OVER");
  EXPECT_EQ(response.response_headers_to_add(0).value(), "3");
  EXPECT_EQ(CodesOf(Send({{"tenant", "new"}}, 0, {0})), "OVER: OVER");
}

TEST_F(RateLimitHandlerTest, OmitsRetryAfterWhenARetryCannotHelp) {
  for (const Response& response :
       {Send({{"banned", "x"}, {"all", "x"}}), Send({{"tenant", std::string(300, 'a')}}),
        Send({{"all", "x"}}, 11),
        Send({{"all", "x"}}, std::numeric_limits<std::uint32_t>::max())}) {
    EXPECT_EQ(CodesOf(response).substr(0, 10), "OVER: OVER");
    EXPECT_EQ(response.response_headers_to_add_size(), 0);
    EXPECT_FALSE(response.statuses(0).has_duration_until_reset());
  }
  EXPECT_EQ(Left("all"), 5000U);
}

TEST_F(RateLimitHandlerTest, RulesInShadowModeRefuseNothing) {
  EXPECT_EQ(CodesOf(Send({{"soft", "x"}, {"all", "x"}})), "OK: OK OK");
  EXPECT_EQ(Left("all"), 4000U);
  pools_.pools["soft"].balance = 1000;
  EXPECT_EQ(CodesOf(Send({{"soft", "x"}, {"banned", "x"}})), "OVER: OK OVER");
  EXPECT_EQ(Left("soft"), 1000U);
  EXPECT_EQ(CodesOf(Send({{"soft", "x"}})), "OK: OK");
  EXPECT_EQ(Left("soft"), 0U);
}

TEST_F(RateLimitHandlerTest, ARuleReplacesAnother) {
  EXPECT_EQ(CodesOf(Send({{"tenant", "acme"}, {"vip", "x"}})), "OK: OK OK");
  EXPECT_EQ(Left("t/acme"), 3000U);
  EXPECT_EQ(Left("vip"), 0U);
}

TEST_F(RateLimitHandlerTest, RejectsEmptyAndOversizedRequests) {
  rls::RateLimitRequest request;
  const auto field = [&] {
    Response response;
    const Status status = HandleRateLimitRequest(request, rules_, pools_, 0, response);
    return status.ok() ? "" : status.error().field;
  };
  EXPECT_EQ(field(), "domain");
  request.set_domain("shop");
  EXPECT_EQ(field(), "descriptors");
  request.add_descriptors();
  EXPECT_EQ(field(), "");
  while (request.descriptors_size() <= 256) {
    request.add_descriptors();
  }
  EXPECT_EQ(field(), "descriptors");
}

}  // namespace
}  // namespace holdfast::envoy
