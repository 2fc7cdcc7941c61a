// Tests the decisions about requests with the headers that browsers and proxies send.
#include "common/http/request_origin.h"

#include <vector>

#include <gtest/gtest.h>

namespace holdfast::http {
namespace {

using Fields = std::vector<std::pair<std::string, std::string>>;
using enum SiteRules::Route;

constexpr int kAccepted = 0;

int StatusOf(SiteRules::Route route, const Fields& fields, bool is_loopback = true,
             bool keep_alive = true) {
  const auto refusal = RefuseOtherSite(fields, keep_alive, {route, is_loopback, 7420});
  return refusal.has_value() ? refusal->status : kAccepted;
}

Fields Local(Fields fields) {
  fields.emplace_back("Host", "127.0.0.1:7420");
  return fields;
}

TEST(RequestOrigin, RecognizesTheFieldsOfProxies) {
  for (const char* name : {"forwarded", "Via", "X-Forwarded-For", "x-forwarded-proto", "X-Real-IP",
                           "x-envoy-internal", "X-Original-URI"}) {
    EXPECT_TRUE(HasProxyField(Local({{name, ""}}))) << name;
  }
  EXPECT_FALSE(HasProxyField(Local({{"user-agent", "curl"}, {"x-amz-target", "a"}})));
}

TEST(RequestOrigin, AcceptsProgramsAndPagesOfThisMachine) {
  for (const Fields& fields : std::vector<Fields>{
           {},
           {{"sec-fetch-site", "none"}},
           {{"sec-fetch-site", "same-origin"}, {"origin", "http://127.0.0.1:7420"}},
           {{"sec-fetch-site", "cross-site"}, {"origin", "http://localhost:3000"}}}) {
    EXPECT_EQ(StatusOf(kApi, Local(fields)), kAccepted);
  }
}

TEST(RequestOrigin, RefusesOtherSitesOnEveryRouteAndAddress) {
  for (const Fields& fields :
       std::vector<Fields>{{{"Sec-Fetch-Site", "cross-site"}, {"Sec-Fetch-Dest", "image"}},
                           {{"sec-fetch-site", "cross-site"}, {"sec-fetch-dest", "iframe"}},
                           {{"origin", "https://news.example"}},
                           {{"origin", "http://localhost.news.example"}},
                           {{"origin", "null"}}}) {
    for (const SiteRules::Route route : {kApi, kPage, kForProxies}) {
      EXPECT_EQ(StatusOf(route, Local(fields)), 403) << fields.front().second;
      EXPECT_EQ(StatusOf(route, Local(fields), /*is_loopback=*/false), 403);
    }
  }
}

TEST(RequestOrigin, ALinkOnAnotherSiteMayLeadOnlyToAPage) {
  const Fields link = Local({{"sec-fetch-site", "cross-site"}, {"sec-fetch-dest", "document"}});
  EXPECT_EQ(StatusOf(kPage, link), kAccepted);
  EXPECT_EQ(StatusOf(kApi, link), 403);
  EXPECT_EQ(StatusOf(kForProxies, link), 403);
}

TEST(RequestOrigin, RefusesADomainThatResolvesToLoopbackEvenIfItPosesAsAProxy) {
  const Fields rebound = {{"host", "news.example:7420"}, {"x-forwarded-for", "10.0.0.1"}};
  for (const SiteRules::Route route : {kApi, kPage, kForProxies}) {
    EXPECT_EQ(StatusOf(route, rebound), 421);
  }
  EXPECT_EQ(StatusOf(kApi, {{"host", "news.example"}}), 421);
  EXPECT_EQ(StatusOf(kApi, {{"host", "holdfast.internal:7420"}}, /*is_loopback=*/false), kAccepted);
}

TEST(RequestOrigin, AcceptsProxiesThatPassOnTheHeadersOfABrowser) {
  const std::pair<std::string, std::string> other_site{"sec-fetch-site", "cross-site"};
  EXPECT_EQ(StatusOf(kForProxies, {{"host", "shop.example"}, other_site}), kAccepted);
  EXPECT_EQ(StatusOf(kForProxies, {{"host", "shop.example:8443"}, other_site}), kAccepted);
  EXPECT_EQ(StatusOf(kForProxies, Local({{"x-forwarded-for", "10.0.0.1"}, other_site})), kAccepted);
  EXPECT_EQ(StatusOf(kForProxies, Local({other_site}), true, /*keep_alive=*/false), kAccepted);
}

}  // namespace
}  // namespace holdfast::http
