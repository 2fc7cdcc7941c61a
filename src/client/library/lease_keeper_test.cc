// Tests the installed LeaseKeeper by playing the service's part with serialized messages.
#include "holdfast/lease_keeper.h"

#include <algorithm>
#include <cstdint>
#include <memory>
#include <string>

#include <gtest/gtest.h>

#include "holdfast/v1/quota.pb.h"

namespace holdfast::client {
namespace {

constexpr std::uint64_t kToken = 1000;

// A bucket that never refills, so that a test knows its balance.
class FixedBucket final : public bucket::ForeignBucket {
 public:
  bool TryTake(std::uint64_t cost) override {
    const bool enough = tokens >= cost;
    tokens -= enough ? cost : 0;
    return enough;
  }
  std::uint64_t Balance() override { return tokens; }
  std::uint64_t Change(const bucket::LeaseTerms& terms) override {
    const std::uint64_t cut = tokens - std::min(tokens, terms.burst);
    tokens = tokens - cut + terms.credit;
    return cut;
  }

  std::uint64_t tokens = 0;
};

v1::RenewQuotaRequest RequestIn(const LeaseMessage& message) {
  EXPECT_EQ(message.method, "/holdfast.v1.Quota/Renew");
  v1::RenewQuotaRequest request;
  EXPECT_TRUE(request.ParseFromString(message.body));
  return request;
}

std::string Offering(std::uint64_t epoch, std::uint64_t burst, std::uint64_t credit) {
  v1::RenewQuotaResponse response;
  response.mutable_renewed()->mutable_length()->set_seconds(10);
  auto& offer = *response.mutable_renewed()->add_offers();
  offer.set_pool("api");
  offer.set_epoch(epoch);
  offer.mutable_lease()->mutable_size()->set_burst(burst);
  offer.set_credit(credit);
  offer.set_pool_burst(100 * kToken);
  return response.SerializeAsString();
}

std::string Refusing(v1::RenewQuotaResponse::Refusal refusal) {
  v1::RenewQuotaResponse response;
  response.set_refused(refusal);
  return response.SerializeAsString();
}

TEST(LeaseKeeper, WorksWithMessagesAlone) {
  LeaseKeeper keeper({.namespace_name = {}, .region = "eu"});
  const auto fixed = std::make_shared<FixedBucket>();
  fixed->tokens = 7 * kToken;
  const auto api = keeper.Add("api", fixed);
  ASSERT_TRUE(api.ok());
  EXPECT_EQ(fixed->tokens, 0) << "no lease covers the initial tokens";
  EXPECT_EQ(api->TryTake().verdict, bucket::Verdict::kNoLease);
  EXPECT_FALSE(keeper.Renewed().ok());

  const auto message = keeper.Poll();
  ASSERT_TRUE(message.has_value());
  const auto request = RequestIn(*message);
  EXPECT_EQ(request.namespace_(), "default");
  EXPECT_EQ(request.region(), "eu");
  EXPECT_TRUE(request.first());
  EXPECT_FALSE(keeper.Poll().has_value());
  EXPECT_GT(keeper.TimeToWait(), Duration{});

  keeper.Take(message->id, Offering(1, 50 * kToken, 20 * kToken));
  EXPECT_TRUE(keeper.Renewed().ok());
  EXPECT_TRUE(api->TryTake(8 * kToken).admitted);
  EXPECT_EQ(fixed->tokens, 12 * kToken);
  keeper.Take(message->id, Offering(2, 50 * kToken, 20 * kToken));
  EXPECT_EQ(fixed->tokens, 12 * kToken) << "a response is applied once";

  v1::LeaveQuotaRequest leave;
  ASSERT_TRUE(leave.ParseFromString(keeper.End().body));
  ASSERT_EQ(leave.balances_size(), 1);
  EXPECT_EQ(leave.balances(0).tokens(), 12 * kToken);
  EXPECT_FALSE(api->TryTake().admitted);
  EXPECT_FALSE(keeper.Poll().has_value());
}

TEST(LeaseKeeper, BeginsANewIncarnationAfterExpiry) {
  LeaseKeeper keeper({.namespace_name = "shop", .region = "eu"});
  const auto api = keeper.Add("api");
  const auto first = keeper.Poll();
  keeper.Take(first->id, Refusing(v1::RenewQuotaResponse::OVER));
  const auto second = keeper.Poll();
  ASSERT_TRUE(second.has_value());
  EXPECT_TRUE(RequestIn(*second).first());
  EXPECT_GT(RequestIn(*second).start(), RequestIn(*first).start());
  keeper.Take(second->id, Offering(1, 50 * kToken, 20 * kToken));
  EXPECT_TRUE(api->TryTake().admitted);
}

TEST(LeaseKeeper, ReportsErrors) {
  LeaseKeeper keeper({.namespace_name = {}, .region = "eu"});
  for (const char* name : {"", "API", "a b", "-a", "caf\xc3\xa9"}) {
    const auto refused = keeper.Add(name);
    ASSERT_FALSE(refused.ok()) << name;
    EXPECT_EQ(refused.error().field, "pool");
  }
  EXPECT_TRUE(keeper.Add("api").ok());
  EXPECT_TRUE(keeper.Add("api").ok());
  EXPECT_EQ(keeper.Add("api", std::make_shared<FixedBucket>()).error().code,
            ErrorCode::kAlreadyExists);

  keeper.Take(keeper.Poll()->id, Refusing(v1::RenewQuotaResponse::AGENT_LIMIT));
  EXPECT_EQ(keeper.Renewed().error().code, ErrorCode::kOverloaded);
}

}  // namespace
}  // namespace holdfast::client
