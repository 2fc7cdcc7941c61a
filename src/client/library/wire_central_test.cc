// Tests how takes are encoded, and how the responses of servers and agents are decoded.
#include "client/library/wire_central.h"

#include <gtest/gtest.h>

#include "holdfast/v1/agent.pb.h"
#include "holdfast/v1/central_quota.pb.h"

namespace holdfast::client {
namespace {

TEST(WireCentral, AnyKeyCanBeSent) {
  for (const std::string& key : {std::string("\xff\xfe"), std::string(256, 'k')}) {
    const RawRequest raw = EncodeAllow({{"api", key, 2500, TakeAction::kCharge}});
    v1::AllowRequest request;
    ASSERT_TRUE(raw.is_text && request.ParseFromString(raw.body));
    EXPECT_TRUE(request.prices(0).key().starts_with("sha256:"));
    EXPECT_EQ(request.prices(0).cost(), 2500U);
    EXPECT_EQ(request.prices(0).action(), v1::TakeRequest::CHARGE);
  }
}

TEST(WireCentral, ARefusalWaitsForTheSlowestBucket) {
  v1::AllowResponse response;
  for (const int seconds : {3, 7, 5}) {
    v1::AllowResponse::Answer& answer = *response.add_answers();
    answer.set_refusal(v1::AllowResponse::EMPTY);
    answer.set_mode(v1::AllowResponse::LOCAL);
    answer.mutable_retry_after()->set_seconds(seconds);
  }
  const auto result = DecodeAllow(response.SerializeAsString(), {{"a"}, {"b"}, {"c"}});
  ASSERT_TRUE(result.ok());
  EXPECT_FALSE(result->admitted);
  EXPECT_EQ(result->retry_after, Seconds(7));
  EXPECT_EQ(result->prices[2].mode, LimitMode::kLocal);
  EXPECT_EQ(DecodeAllow(response.SerializeAsString(), {{"a"}}).error().code, ErrorCode::kInternal);
}

TEST(WireCentral, APoolInShadowModeDoesNotDelayARetry) {
  v1::TakeResponse response;
  for (const int seconds : {900, 3}) {
    v1::TakeResult& result = *response.add_results();
    result.set_verdict(v1::TakeResult::EMPTY);
    result.mutable_retry_after()->set_seconds(seconds);
  }
  (*response.mutable_pools())["trial"].set_shadow(true);
  const auto result = DecodeTake(response.SerializeAsString(), {{"trial"}, {"api"}});
  EXPECT_EQ(result->retry_after, Seconds(3));
  EXPECT_EQ(result->binding.retry_after, Seconds(3));
}

TEST(WireCentral, RefusalsHaveTheNamesOfTheApi) {
  for (int number = 0; number <= v1::AllowResponse::Refusal_MAX + 1; ++number) {
    const auto refusal = static_cast<v1::AllowResponse::Refusal>(number);
    v1::AllowResponse response;
    response.set_allowed(true);
    response.add_answers()->set_waived(refusal);
    const auto result = DecodeAllow(response.SerializeAsString(), {{"a"}});
    ASSERT_TRUE(result.ok());
    EXPECT_EQ(Name(result->prices[0].refusal), v1::AllowResponse::Refusal_IsValid(number)
                                                   ? v1::AllowResponse::Refusal_Name(refusal)
                                                   : "OTHER");
  }
}

TEST(WireCentral, AMistakeIsAnErrorUnlessShadowModeAdmittedIt) {
  v1::TakeResponse response;
  response.add_results()->set_verdict(v1::TakeResult::ABOVE_LIMIT);
  EXPECT_EQ(DecodeTake(response.SerializeAsString(), {{"a"}}).error().field, "cost");
  response.set_admitted(true);
  EXPECT_TRUE(DecodeTake(response.SerializeAsString(), {{"a"}})->admitted);
}

}  // namespace
}  // namespace holdfast::client
