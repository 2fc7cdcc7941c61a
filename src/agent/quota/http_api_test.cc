// Tests the routing of the agent's HTTP API, with a fake in place of the agent. The tests in
// service/front/http cover the syntax of requests and responses.
#include "agent/quota/http_api.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "agent/quota/testing/fake_limiter.h"
#include "common/base/errors.h"

namespace holdfast::agent {
namespace {

class HttpApiTest : public testing::Test {
 protected:
  // Returns the status, or 0 if there is no response yet.
  int Send(const std::string& method, const std::string& target, const std::string& body = "") {
    response = {.status = 0};
    MakeHttpHandler(api)({method, target, {{"content-type", "application/json"}}, body},
                         [this](http::HttpResponse sent) { response = std::move(sent); });
    return response.status;
  }

  FakeLimiter limiter;
  HttpApi api{.limiter = &limiter,
              .metrics = [] { return "metrics"; },
              .check_health = [] { return Status(); },
              .check_ready = [] { return UnavailableError("no lease yet"); }};
  http::HttpResponse response;
};

TEST_F(HttpApiTest, RespondsWhenTheLimiterHasDecided) {
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api","key":7,"action":"charge"})"), 0);
  const FakeLimiter::Request asked = limiter.requests().at(0);
  ASSERT_EQ(asked.prices.size(), 1U);
  EXPECT_EQ(asked.prices[0].key, "7");
  EXPECT_EQ(asked.prices[0].action, core::TakeAction::kCharge);
  asked.done(std::vector<limits::Decision>{{.admitted = true}});
  EXPECT_EQ(response.status, 200);
}

TEST_F(HttpApiTest, ARequestMayNameOnlyTheAgentsOwnNamespace) {
  api.name_space = "shop";
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api","namespace":"default"})"), 400);
  EXPECT_TRUE(limiter.requests().empty());
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api","namespace":"shop"})"), 0);
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api"})"), 0);
  EXPECT_EQ(Send("GET", "/v1/check?pool=api&namespace=other"), 400);
  EXPECT_EQ(Send("GET", "/v1/check?pool=api&namespace=shop"), 0);
  EXPECT_EQ(limiter.requests().size(), 3U);
}

TEST_F(HttpApiTest, AnErrorOfTheLimiterIsARefusalForAProxy) {
  limiter.RespondWith(MakeError(ErrorCode::kUnsupported, "the service refuses the request"));
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api"})"), 409);
  EXPECT_EQ(Send("GET", "/v1/check?pool=api"), 429);
}

TEST_F(HttpApiTest, BadInputNeverReachesTheLimiter) {
  EXPECT_EQ(Send("POST", "/v1/allow", R"({"pool":"api","cost":-1})"), 400);
  EXPECT_EQ(Send("GET", "/v1/check?pool=api&action=reset"), 400);
  EXPECT_EQ(Send("GET", "/v1/allow"), 405);
  EXPECT_EQ(Send("GET", "/"), 404);
  EXPECT_TRUE(limiter.requests().empty());
}

TEST_F(HttpApiTest, AnAgentWithoutQuotaNamesTheMissingFlag) {
  api.limiter = nullptr;
  EXPECT_EQ(Send("GET", "/v1/check?pool=api"), 400);
  EXPECT_EQ(nlohmann::json::parse(response.body)["field"], "region");
}

TEST_F(HttpApiTest, ServesMetricsAndHealthChecks) {
  EXPECT_EQ(Send("GET", "/metrics"), 200);
  EXPECT_EQ(response.body, "metrics");
  EXPECT_EQ(Send("GET", "/healthz"), 200);
  EXPECT_EQ(Send("GET", "/readyz"), 503);
  EXPECT_EQ(Send("POST", "/metrics"), 405);
}

}  // namespace
}  // namespace holdfast::agent
