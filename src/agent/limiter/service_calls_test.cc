// Tests lookups and the raising of the feature level against scripted responses.
#include "agent/limiter/service_calls.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"
#include "holdfast/v1/admin.pb.h"
#include "holdfast/v1/central_quota.pb.h"
#include "holdfast/v1/quota.pb.h"

namespace holdfast::agent {
namespace {

class ServiceCallsTest : public testing::Test {
 protected:
  Result<PoolLookup> LookUp(const Result<std::string>& leased, const Result<std::string>& central) {
    responses = {leased, central};
    std::vector<Result<PoolLookup>> results;
    LookUpPool(call, "shop", "api", [&](const Result<PoolLookup>& one) { results.push_back(one); });
    EXPECT_EQ(results.size(), 1U);
    return results.at(0);
  }
  Status Ensure(std::vector<Result<std::string>> script) {
    responses = std::move(script);
    Status status = InternalError("not called");
    EnsureFeatureLevel(call, 5, [&](Status result) { status = std::move(result); });
    EXPECT_TRUE(responses.empty());
    return status;
  }

  std::vector<Result<std::string>> responses;
  const ServiceCaller call = [this](const client::RawRequest&, client::Repeat, const auto& done) {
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
  EXPECT_EQ(LookUp(deleted, UnsupportedError("old"))->kind, PoolLookup::Kind::kMissing);
  EXPECT_EQ(LookUp(PermissionDeniedError("no"), std::string())->kind, PoolLookup::Kind::kMissing);
  EXPECT_FALSE(LookUp(away, std::string()).ok());
  EXPECT_FALSE(LookUp(std::string(), away).ok());

  v1::CentralPool central;
  central.set_exists(true);
  central.mutable_spec()->set_tokens(7000);
  central.mutable_spec()->set_window(v1::LimitSpec::CALENDAR_MONTH);
  EXPECT_EQ(LookUp(away, central.SerializeAsString())->spec.tokens, 7000U);
}

TEST_F(ServiceCallsTest, RaisesTheLevelOnlyOfASingleServer) {
  v1::GetStatusResponse status;
  status.set_feature_level(5);
  EXPECT_TRUE(Ensure({status.SerializeAsString()}).ok());

  status.set_feature_level(1);
  v1::SetFeatureLevelResponse raised;
  raised.set_level(5);
  EXPECT_TRUE(Ensure({status.SerializeAsString(), raised.SerializeAsString()}).ok());
  const Status denied = Ensure({status.SerializeAsString(), PermissionDeniedError("no")});
  status.mutable_node()->add_nodes();
  for (const Status& refused : {denied, Ensure({status.SerializeAsString()})}) {
    EXPECT_EQ(refused.error().code, ErrorCode::kUnsupported);
    EXPECT_NE(refused.error().message.find("`holdfast feature-level 5`"), std::string::npos);
  }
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
