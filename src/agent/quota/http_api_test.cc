// Tests the agent's HTTP API with a fake in place of the agent.
#include "agent/quota/http_api.h"

#include <utility>
#include <vector>

#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

namespace holdfast::agent {
namespace {

class HttpApiTest : public testing::Test {
 protected:
  http::HttpResponse Send(const HttpApiRequest& request) {
    const auto decide = [this](const std::string& pool, MilliTokens cost) {
      asked.emplace_back(pool, cost);
      http::HttpResponse response;
      response.status = status;
      response.AddField("Retry-After", "1");
      response.body = "{}";
      return response;
    };
    return HandleHttpApiRequest(request, decide, [] { return std::string("metrics"); });
  }
  http::HttpResponse Allow(const std::string& body) {
    return Send({.method = "POST",
                 .target = "/v1/allow",
                 .content_type = "application/json",
                 .pool_header = {},
                 .cost_header = {},
                 .body = body});
  }
  http::HttpResponse Check(const std::string& target, const std::string& pool = {},
                           const std::string& cost = {}) {
    return Send({.method = "GET",
                 .target = target,
                 .content_type = {},
                 .pool_header = pool,
                 .cost_header = cost,
                 .body = {}});
  }

  int status = 200;
  std::vector<std::pair<std::string, MilliTokens>> asked;
};

TEST_F(HttpApiTest, ACostIsOneTokenUnlessItIsGiven) {
  EXPECT_EQ(Allow(R"({"pool":"api"})").status, 200);
  EXPECT_EQ(Allow(R"({"pool":"api","cost":0.5})").status, 200);
  EXPECT_EQ(Allow(R"({"pool":"api","cost":0})").status, 200);
  EXPECT_EQ(asked, (std::vector<std::pair<std::string, MilliTokens>>{
                       {"api", 1000}, {"api", 500}, {"api", 0}}));
}

TEST_F(HttpApiTest, BadInputNamesTheField) {
  const std::pair<const char*, const char*> cases[] = {{"", "body"},
                                                       {"[]", "body"},
                                                       {R"({"pool":"api","price":1})", "body"},
                                                       {R"({})", "pool"},
                                                       {R"({"pool":7})", "pool"},
                                                       {R"({"pool":"No Pool"})", "pool"},
                                                       {R"({"pool":"api","cost":"1"})", "cost"},
                                                       {R"({"pool":"api","cost":-1})", "cost"},
                                                       {R"({"pool":"api","cost":1e-9})", "cost"}};
  for (const auto& [body, field] : cases) {
    const auto response = Allow(body);
    EXPECT_EQ(response.status, 400) << body;
    EXPECT_EQ(nlohmann::json::parse(response.body)["field"], field) << body;
  }
  EXPECT_TRUE(asked.empty());
}

TEST_F(HttpApiTest, AProxyGetsYesOrNoWithoutABody) {
  EXPECT_EQ(Check("/v1/check?pool=api&cost=2").status, 200);
  for (const int refused : {429, 503}) {
    status = refused;
    const auto response = Check("/v1/check", "api", "2");
    EXPECT_EQ(response.status, 429);
    EXPECT_EQ(response.body, "");
    EXPECT_EQ(response.fields, "Retry-After: 1\r\n");
  }
  EXPECT_EQ(asked.size(), 3U);
  EXPECT_EQ(asked.front(), asked.back());
}

TEST_F(HttpApiTest, AProxyMayChooseTheStatusOfARefusal) {
  EXPECT_EQ(Check("/v1/check?pool=api&refuse=403").status, 200);
  status = 429;
  EXPECT_EQ(Check("/v1/check?pool=api&refuse=403").status, 403);
  EXPECT_EQ(Check("/v1/check?refuse=401", "api").status, 401);
  EXPECT_EQ(asked.size(), 3U);
  for (const char* status_of_success : {"200", "204", "", "4030"}) {
    const auto response = Check(std::string("/v1/check?pool=api&refuse=") + status_of_success);
    EXPECT_EQ(response.status, 400);
    EXPECT_EQ(nlohmann::json::parse(response.body)["field"], "refuse");
  }
  EXPECT_EQ(asked.size(), 3U);
}

TEST_F(HttpApiTest, HeadersDoNotCountBesideAQuery) {
  Check("/v1/check?pool=api", "other", "0");
  EXPECT_EQ(asked.at(0), (std::pair<std::string, MilliTokens>{"api", 1000}));
}

TEST_F(HttpApiTest, RefusesWhatItDoesNotKnow) {
  EXPECT_EQ(Check("/v1/check").status, 400);
  EXPECT_EQ(Check("/v1/check?pool=%zz").status, 400);
  EXPECT_EQ(Check("/v1/allow").status, 405);
  EXPECT_EQ(Check("/").status, 404);
  EXPECT_EQ(Send({.method = "POST",
                  .target = "/v1/allow",
                  .content_type = "text/plain",
                  .pool_header = {},
                  .cost_header = {},
                  .body = "{}"})
                .status,
            415);
  EXPECT_TRUE(asked.empty());
}

TEST_F(HttpApiTest, MetricsAreRead) {
  const http::HttpResponse response = Check("/metrics");
  EXPECT_EQ(response.status, 200);
  EXPECT_EQ(response.body, "metrics");
  EXPECT_TRUE(asked.empty());
}

}  // namespace
}  // namespace holdfast::agent
