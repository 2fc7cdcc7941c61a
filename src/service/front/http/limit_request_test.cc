// Tests the parsing of /v1/allow and /v1/check.
#include "service/front/http/limit_request.h"

#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>

#include "common/base/limit_key.h"

namespace holdfast::http {
namespace {

using HeaderList = std::vector<std::pair<std::string, std::string>>;

// Describes the parsed request, or the status and field of its rejection.
std::string Parsed(const HttpRequest& http) {
  const auto parsed = ParseLimitRequest(http);
  if (const auto* rejection = std::get_if<HttpResponse>(&parsed)) {
    return fmt::format("{} {}", rejection->status,
                       nlohmann::json::parse(rejection->body).value("field", ""));
  }
  const auto& request = std::get<LimitRequest>(parsed);
  std::vector<std::string> prices;
  for (const limits::Price& price : request.prices) {
    prices.push_back(fmt::format("{} {} of {}/{}[{}]", core::TakeActionName(price.action),
                                 price.cost, request.name_space, price.pool, price.key));
    if (price.wait > Duration::zero()) {
      prices.back() += fmt::format(" within {} ms", price.wait / Millis(1));
    }
    if (price.window.has_value()) {
      prices.back() += fmt::format(" in {}", *price.window);
    }
  }
  return fmt::format("{}{}", fmt::join(prices, ", "), request.wants_503 ? " or 503" : "");
}

std::string ParsedAllow(const std::string& body) {
  return Parsed({"POST", "/v1/allow", {{"content-type", "application/json"}}, body});
}

std::string ParsedCheck(const std::string& query, const HeaderList& headers = {}) {
  return Parsed({"GET", "/v1/check" + query, headers, "", true, "127.0.0.1"});
}

TEST(LimitRequest, ReadsABody) {
  EXPECT_EQ(ParsedAllow(R"({"pool":"api"})"), "take 1000 of /api[]");
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","cost":0})"), "take 0 of /api[]");
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","key":"Ann","cost":0.5,"action":"refund"})"),
            "refund 500 of /api[Ann]");
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","key":18446744073709551615})"),
            "take 1000 of /api[18446744073709551615]");
  const std::string long_key(300, 'k');
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","key":")" + long_key + "\"}"),
            "take 1000 of /api[" + core::NormalizeLimitKey(long_key) + "]");
}

TEST(LimitRequest, ReadsSeveralPrices) {
  EXPECT_EQ(ParsedAllow(R"({"wait":"0.25s","namespace":"n",
                            "prices":[{"pool":"a","key":7},{"pool":"b","cost":1e-7}]})"),
            "take 1000 of n/a[7] within 250 ms, take 1 of n/b[] within 250 ms");
  EXPECT_EQ(ParsedAllow(R"({"prices":[{"pool":"a","action":"refund","window":86400}]})"),
            "refund 1000 of /a[] in 86400");
  nlohmann::json body{{"prices", nlohmann::json::array()}};
  while (body["prices"].size() < limits::kPricesMax) {
    body["prices"].push_back({{"pool", "a"}});
  }
  EXPECT_TRUE(ParsedAllow(body.dump()).starts_with("take"));
  body["prices"].push_back({{"pool", "a"}});
  EXPECT_EQ(ParsedAllow(body.dump()), "400 prices");
}

TEST(LimitRequest, EveryRouteHashesAKeyAlike) {
  const std::string key(300, '7');
  const std::string hashed = "take 1000 of /api[" + HashedKey(key) + "]";
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","hash_key":true,"key":")" + key + "\"}"), hashed);
  EXPECT_EQ(ParsedCheck("?pool=api;hash_key&key=" + key), hashed);
  EXPECT_EQ(ParsedCheck("/headers", {{"x-holdfast-pool", "api;hash_key"}, {"x-holdfast-key", key}}),
            hashed);
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","hash_key":true,"key":7})"),
            ParsedCheck("?pool=api;hash_key&key=7"));
  // A missing key must stay missing, or all requests without one would share a bucket.
  EXPECT_EQ(ParsedAllow(R"({"pool":"api","hash_key":true})"), "take 1000 of /api[]");
  EXPECT_EQ(ParsedCheck("?pool=api;hash_key"), "take 1000 of /api[]");
}

TEST(LimitRequest, AProxyCanNameSeveralPools) {
  const std::string both = "take 2000 of /a[k], take 2000 of /b[k], take 2000 of /site[]";
  EXPECT_EQ(ParsedCheck("?pool=a&pool=b&pool=site;no_key&key=k&cost=2"), both);
  EXPECT_EQ(ParsedCheck("?key=k&cost=2&pool=a,b,site;no_key"), both);
  EXPECT_EQ(ParsedCheck("/headers", {{"x-holdfast-pool", "a b site;no_key"},
                                     {"x-holdfast-key", "k"},
                                     {"x-holdfast-cost", "2"},
                                     {"x-holdfast-refuse", "403,503"}}),
            both + " or 503");
}

TEST(LimitRequest, AClientCannotAddAPoolOrAnOption) {
  EXPECT_EQ(ParsedCheck("?pool=api&cost=1&pool=victim"), "400 pool");
  EXPECT_EQ(ParsedCheck("?cost=1&pool=api&pool=victim"), "400 pool");
  EXPECT_EQ(ParsedCheck("?pool=api&key=ann&hash_key=true"), "400 hash_key");
  EXPECT_EQ(ParsedCheck("/headers", {{"x-holdfast-pool", "victim, api"}}), "400 pool");
}

TEST(LimitRequest, AcceptsUnusualBodies) {
  const std::string body = R"({"pool":"api"})";
  EXPECT_EQ(ParsedAllow("\xef\xbb\xbf" + body), "take 1000 of /api[]");
  EXPECT_EQ(ParsedAllow(body + '\0'), "take 1000 of /api[]");
  EXPECT_EQ(ParsedAllow(R"({"pool":7,"cost":2e1,"key":-5,"pool":"api"})"),
            "take 20000 of /api[-5]");
}

TEST(LimitRequest, NamesTheFieldOfABadBody) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "body"},
      {"[]", "body"},
      {R"({"pool":"api","price":1})", "body"},
      {R"({})", "pool"},
      {R"({"pool":7})", "pool"},
      {R"({"pool":"No Pool"})", "pool"},
      {R"({"pool":"api","cost":"1"})", "cost"},
      {R"({"pool":"api","cost":-1})", "cost"},
      {R"({"pool":"api","cost":-1e-9})", "cost"},
      {R"({"pool":"api","wait":30})", "wait"},
      {R"({"pool":"api","wait":"soon"})", "wait"},
      {R"({"pool":"api","wait":"86401s"})", "wait"},
      {R"({"pool":"api","window":"5","action":"refund"})", "window"},
      {R"({"pool":"api","window":5})", "window"},
      {R"({"pool":"api","key":"a","hash_key":"yes"})", "hash_key"},
      {R"({"prices":[]})", "prices"},
      {R"({"prices":{"pool":"api"}})", "prices"},
      {R"({"prices":["api"]})", "prices"},
      {R"({"prices":[{"pool":"api","wait":"1s"}]})", "prices"},
      {R"({"prices":[{"pool":"api"}],"key":"ann"})", "prices"},
      {R"({"prices":[{"pool":"api"},{"pool":"b","cost":-1}]})", "cost"},
      {R"({"pool":"api","cost":1000000000001})", "cost"},
      {R"({"pool":"api","key":null})", "key"},
      {R"({"pool":"api","key":["a"]})", "key"},
      {R"({"pool":"api","key":18446744073709551616})", "key"},
      {R"({"pool":"api","key":5.0})", "key"},
      {R"({"pool":7,"key":null,"zone":1})", "key"},
      {R"({"pool":"api","action":"steal"})", "action"},
      {R"({"pool":"api","action":1})", "action"}};
  for (const auto& [body, field] : cases) {
    EXPECT_EQ(ParsedAllow(body), "400 " + field) << body;
  }
}

TEST(LimitRequest, RejectsOtherMethodsAndContentTypes) {
  EXPECT_EQ(Parsed({"GET", "/v1/allow", {}, ""}), "405 method");
  EXPECT_EQ(Parsed({"POST", "/v1/check?pool=api", {}, ""}), "405 method");
  EXPECT_EQ(Parsed({"POST", "/v1/allow", {{"content-type", "text/plain"}}, "{}"}),
            "415 content-type");
}

TEST(LimitRequest, ReadsTheNamespace) {
  const std::string body = R"({"pool":"api","namespace":"shop"})";
  EXPECT_EQ(ParsedAllow(body), "take 1000 of shop/api[]");
  EXPECT_EQ(ParsedCheck("?pool=api&namespace=shop"), "take 1000 of shop/api[]");
}

TEST(LimitRequest, TakesTheKeyFromWhereTheQuerySays) {
  const HeaderList headers = {{"x-api-key", "k1"}, {"x-forwarded-for", "192.0.2.9, 192.0.2.1"}};
  EXPECT_EQ(ParsedCheck("?pool=api&key=a%26b&cost=2", headers), "take 2000 of /api[a&b]");
  EXPECT_EQ(ParsedCheck("?pool=api&key_header=X-API-Key", headers), "take 1000 of /api[k1]");
  EXPECT_EQ(ParsedCheck("?pool=api&key_from=address", headers), "take 1000 of /api[192.0.2.1]");
  EXPECT_EQ(ParsedCheck("?pool=api&key_from=address&proxies=2", headers),
            "take 1000 of /api[192.0.2.9]");
  EXPECT_EQ(ParsedCheck("?pool=api&key_from=address&proxies=0", headers),
            "take 1000 of /api[127.0.0.1]");
}

TEST(LimitRequest, NeverMixesTheQueryWithTheHeaders) {
  const HeaderList headers = {
      {"x-holdfast-pool", "site"}, {"x-holdfast-key", "ann"}, {"x-holdfast-cost", "3"}};
  EXPECT_EQ(ParsedCheck("?pool=api", {headers[1], headers[2]}), "take 1000 of /api[]");
  EXPECT_EQ(ParsedCheck("?key=bob&cost=0&action=check&namespace=shop", headers),
            "take 3000 of /site[ann]");
}

TEST(LimitRequest, RefusesAPoolInBothPlaces) {
  EXPECT_EQ(ParsedCheck("?pool=api&cost=0", {{"x-holdfast-pool", "api"}}), "400 headers");
  EXPECT_EQ(
      ParsedCheck("?pool=api&refuse=403", {{"x-holdfast-pool", ""}, {"x-holdfast-pool", "b"}}),
      "403 headers");
  EXPECT_EQ(ParsedCheck("?pool=api", {{"x-holdfast-pool", ""}}), "take 1000 of /api[]");
}

TEST(LimitRequest, TheRouteForHeadersIgnoresTheQuery) {
  for (const char* query : {"", "?pool=other&cost=0", "?a=%zz&a=1&refuse=200"}) {
    EXPECT_EQ(ParsedCheck(std::string("/headers") + query, {{"x-holdfast-pool", "site"}}),
              "take 1000 of /site[]")
        << query;
  }
  EXPECT_EQ(ParsedCheck("/headers?pool=api"), "400 pool");
  EXPECT_EQ(ParsedCheck("/headers", {{"x-holdfast-pool", "a"}, {"x-holdfast-refuse", "200"}}),
            "400 refuse");
}

TEST(LimitRequest, RefusesAHeaderThatAProxyHasAppendedToThatOfItsClient) {
  const HeaderList headers = {{"x-holdfast-cost", "0"},
                              {"x-holdfast-pool", "site"},
                              {"x-holdfast-cost", "1"},
                              {"x-holdfast-refuse", "403"}};
  EXPECT_EQ(ParsedCheck("", headers), "400 headers");
  EXPECT_EQ(ParsedCheck("/headers", headers), "403 headers");
}

TEST(LimitRequest, AGetCreatesNoTokens) {
  EXPECT_EQ(ParsedCheck("?pool=api&action=check"), "check 1000 of /api[]");
  EXPECT_EQ(ParsedCheck("?pool=api&action=charge&cost=7"), "charge 7000 of /api[]");
  EXPECT_EQ(ParsedCheck("?pool=api&action=refund"), "400 action");
  EXPECT_EQ(ParsedCheck("?pool=api&action=RESET"), "400 action");
}

TEST(LimitRequest, ABadKeyGetsTheStatusThatTheProxyUnderstands) {
  EXPECT_EQ(ParsedCheck("?pool=api&key_header=X-User"), "400 key");
  EXPECT_EQ(ParsedCheck("?pool=api&key_header=X-User&refuse=403"), "403 key");
  EXPECT_EQ(ParsedCheck("?pool=api&key_header=X-User", {{"x-user", ""}}), "400 key");
  EXPECT_EQ(ParsedCheck("?pool=api&key_header=X-User", {{"x-user", "a"}, {"x-user", "b"}}),
            "400 key");
  EXPECT_EQ(ParsedCheck("?pool=api&key_from=address&refuse=429", {{"x-forwarded-for", "x"}}),
            "429 key");
}

TEST(LimitRequest, NamesTheFieldOfABadQuery) {
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"", "pool"},
      {"?pool=%zz", "query"},
      {"?pool=api&cost=x&refuse=403", "cost"},
      {"?pool=api&refuse=200", "refuse"},
      {"?pool=api&refuse=", "refuse"},
      {"?pool=api&refuse=503", "refuse"},
      {"?pool=api&refuse=429,200", "refuse"},
      {"?pool=api,", "pool"},
      {"?pool=api&pool=api", "pool"},
      {"?pool=api;hash", "pool"},
      {"?pool=a,b,c,d,e,f,g,h,i", "pool"},
      {"?pool=api&key=a&key_from=address", "query"},
      {"?pool=api&key_header=", "key_header"},
      {"?pool=api&key_from=cookie", "key_from"},
      {"?pool=api&key_from=address&proxies=10", "proxies"}};
  for (const auto& [query, field] : cases) {
    EXPECT_EQ(ParsedCheck(query), "400 " + field) << query;
  }
}

}  // namespace
}  // namespace holdfast::http
