// Tests lookups, listings and takes against scripted responses.
#include "agent/limiter/service_calls.h"

#include <gtest/gtest.h>

#include "agent/limiter/pool_listing.h"
#include "common/base/errors.h"
#include "holdfast/v1/central_quota.pb.h"
#include "holdfast/v1/inspection.pb.h"
#include "holdfast/v1/quota.pb.h"
#include "service/api/central_quota.h"

namespace holdfast::agent {
namespace {

class ServiceCallsTest : public testing::Test {
 protected:
  Result<PoolLookup> LookUp(const Result<std::string>& leased, const Result<std::string>& central) {
    responses = {leased, central};
    std::vector<Result<PoolLookup>> results;
    LookUpPool(call, call, "shop", "api",
               [&](const Result<PoolLookup>& one) { results.push_back(one); });
    EXPECT_EQ(results.size(), 1U);
    return results.at(0);
  }

  std::vector<Result<std::string>> responses;
  std::vector<std::string> requests;
  const ServiceCaller call = [this](const client::RawRequest& request, client::Repeat,
                                    const auto& done) {
    requests.push_back(request.body);
    const Result<std::string> response = responses.at(0);
    responses.erase(responses.begin());
    done(response);
  };
};

TEST_F(ServiceCallsTest, ANameIsMissingOnlyIfBothResponsesSaySo) {
  v1::PoolDescription leased;
  leased.set_exists(true);
  const std::string deleted = leased.SerializeAsString();
  leased.mutable_spec()->mutable_limit()->set_rate(1);
  leased.mutable_spec()->set_shadow(true);
  const Error away = UnavailableError("away");
  EXPECT_TRUE(LookUp(leased.SerializeAsString(), away)->spec.shadow);
  EXPECT_EQ(LookUp(deleted, std::string())->kind, PoolLookup::Kind::kMissing);
  EXPECT_EQ(LookUp(PermissionDeniedError("no"), std::string())->kind, PoolLookup::Kind::kMissing);
  EXPECT_FALSE(LookUp(away, std::string()).ok());
  EXPECT_FALSE(LookUp(std::string(), away).ok());

  v1::CentralPool central;
  central.set_exists(true);
  central.mutable_spec()->set_tokens(7000);
  central.mutable_spec()->set_window(v1::LimitSpec::CALENDAR_MONTH);
  EXPECT_EQ(LookUp(away, central.SerializeAsString())->spec.tokens, 7000U);
}

TEST_F(ServiceCallsTest, AListingCoversThePrefixesOfTheIdentityAndSkipsPoolsOnDemand) {
  v1::WhoAmIResponse identity;
  identity.set_role(v1::WhoAmIResponse::USER);
  for (const char* prefix : {"secret/", "a", "seen/"}) {
    auto& right = *identity.add_allow();
    right.set_prefix(prefix);
    right.set_may_lock(right.prefix() != "seen/");
  }
  v1::ListCentralPoolsResponse page;
  for (const char* name : {"api", "auto/x"}) {
    v1::CentralPool& pool = *page.add_pools();
    pool.set_pool(name);
    pool.set_on_demand(pool.pool() == "auto/x");
    api::WriteLimitSpec({.tokens = 1, .period = 1, .burst = kOneToken}, *pool.mutable_spec());
  }
  page.set_next_page_token("auto/x");
  responses = {identity.SerializeAsString(), page.SerializeAsString(), std::string(),
               PermissionDeniedError("no")};
  PoolListing listing;
  ListUsablePools(call, "shop", [&](const Result<PoolListing>& result) { listing = *result; });
  EXPECT_EQ(listing.pools.size(), 1U);
  EXPECT_EQ(listing.complete_prefixes, std::vector<std::string>{"a"});
  v1::ListCentralPoolsRequest second;
  ASSERT_TRUE(second.ParseFromString(requests.at(2)));
  EXPECT_GT(second.page_token(), "auto/zzz");

  PoolDirectory directory;
  for (const char* name : {"abandoned", "auto/defined", "secret/a"}) {
    directory.Remember({name, listing.pools.at("api")});
  }
  EXPECT_TRUE(directory.Update(listing));
  EXPECT_FALSE(directory.Update(listing));
  EXPECT_EQ(directory.KnownPools().size(), 3U);
  EXPECT_EQ(directory.Find("abandoned", {}).central, nullptr);

  responses.assign(1 + kListingCallsMax, page.SerializeAsString());
  responses[0] = std::string();
  ListUsablePools(call, "shop", [&](const Result<PoolListing>& result) { listing = *result; });
  EXPECT_TRUE(listing.complete_prefixes.empty()) << "a listing that was cut short proves nothing";
}

TEST(TakeResponse, EachResultHasTheLimitThatWasApplied) {
  const core::LimitSpec pool{.tokens = 5000, .period = 60, .window = core::WindowKind::kFixed};
  core::LimitSpec other = pool;
  other.tokens = 9000;
  v1::TakeResponse response;
  for (const char* name : {"plans", "auto/defined"}) {
    api::WriteLimitSpec(pool, (*response.mutable_pools())[name]);
  }
  api::WriteLimitSpec(other, *response.add_results()->mutable_limit());
  const std::vector<core::TakeLine> lines{
      {"plans"}, {"plans"}, {.pool = "auto/defined", .definition = other}};
  while (response.results_size() < 3) {
    response.add_results();
  }
  const Result<TakeResponse> decoded = DecodeTakeResponse(response.SerializeAsString(), lines);
  std::vector<MilliTokens> limits;
  for (const core::TakeResult& result : decoded->results) {
    limits.push_back(result.spec.tokens);
  }
  EXPECT_EQ(limits, (std::vector<MilliTokens>{9000, 5000, 5000}));
  EXPECT_EQ(decoded->definitions.at("plans"), pool);
}

TEST(TakeResponse, MustHaveAResultForEachLine) {
  v1::TakeResponse response;
  response.add_results()->set_verdict(v1::TakeResult::NO_POOL);
  const std::string body = response.SerializeAsString();
  EXPECT_EQ(DecodeTakeResponse(body, {{"a"}})->results[0].verdict, core::TakeVerdict::kNoPool);
  EXPECT_EQ(DecodeTakeResponse(body, {{"a"}, {"b"}}).error().code, ErrorCode::kUnknownOutcome);
}

}  // namespace
}  // namespace holdfast::agent
