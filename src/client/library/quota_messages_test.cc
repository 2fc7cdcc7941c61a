// Tests the conversion between the LeaseManager's messages and protobuf messages.
#include "client/library/quota_messages.h"

#include <gtest/gtest.h>

#include "holdfast/v1/quota.pb.h"

namespace holdfast::client {
namespace {

const QuotaAgentInfo kAgent{"shop", "agent-1", "eu"};

v1::RenewQuotaRequest Encoded(const bucket::RenewRequest& renew) {
  const BootTime now{Seconds(100)};
  const auto get_local_state = [&](const std::string& pool) {
    LocalPoolState local{.balance = 7, .last_refusal = {}};
    if (pool == "api") {
      local.last_refusal = PoolRefusal{bucket::Verdict::kEmpty, 1000, 20, now - Millis(1500)};
    }
    return local;
  };
  const client::RawRequest raw = Encode(kAgent, renew, get_local_state, now, Millis(2500));
  v1::RenewQuotaRequest request;
  EXPECT_TRUE(request.ParseFromString(raw.body));
  return request;
}

TEST(QuotaMessages, OnlyTheFirstRenewalIsMarkedFirst) {
  EXPECT_TRUE(Encoded({.start = 3, .seq = 1, .acknowledged = {}, .demand = {}}).first());
  EXPECT_FALSE(Encoded({.start = 3, .seq = 2, .acknowledged = {}, .demand = {}}).first());
}

TEST(QuotaMessages, ReportsIdlePoolsToo) {
  const auto request =
      Encoded({.start = 1,
               .seq = 5,
               .acknowledged = {{"api", 4, 20}, {"idle", 2, 0}},
               .demand = {{.pool = "api", .requested = 90, .refused = 1, .largest = 50}},
               .idle = {"idle"}});
  EXPECT_EQ(request.namespace_(), "shop");
  EXPECT_EQ(request.region(), "eu");
  EXPECT_EQ(request.clock().seconds(), 2);
  ASSERT_EQ(request.receipts_size(), 2);
  EXPECT_EQ(request.receipts(0).cut(), 20U);
  ASSERT_EQ(request.demand_size(), 2);
  EXPECT_EQ(request.demand(0).rate(), 90U);
  EXPECT_EQ(request.demand(0).largest_cost(), 50U);
  EXPECT_EQ(request.demand(0).balance(), 7U);
  EXPECT_TRUE(request.demand(0).denied());
  EXPECT_EQ(request.demand(0).refused(), 1U);
  const v1::QuotaRefusal& refusal = request.demand(0).last_refusal();
  EXPECT_EQ(refusal.reason(), v1::QuotaRefusal::EMPTY);
  EXPECT_EQ(refusal.cost(), 1000U);
  EXPECT_EQ(refusal.balance(), 20U);
  EXPECT_EQ(refusal.ago().seconds(), 1);
  EXPECT_EQ(refusal.ago().nanos(), 500'000'000);
  EXPECT_EQ(request.demand(1).pool(), "idle");
  EXPECT_FALSE(request.demand(1).has_last_refusal());
  EXPECT_EQ(request.demand(1).rate(), 0U);
}

TEST(QuotaMessages, DecodesResponses) {
  v1::RenewQuotaResponse response;
  response.mutable_renewed()->mutable_length()->set_seconds(10);
  auto& offer = *response.mutable_renewed()->add_offers();
  offer.set_pool("api");
  offer.set_epoch(4);
  offer.mutable_lease()->mutable_size()->set_burst(60);
  offer.set_pool_burst(100);
  const auto decoded = Decode(kAgent, 2, 9, response.SerializeAsString());
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->start, 2U);
  EXPECT_EQ(decoded->seq, 9U);
  EXPECT_EQ(decoded->valid_for, Seconds(10));
  ASSERT_EQ(decoded->offers.size(), 1U);
  EXPECT_EQ(decoded->offers[0].size.burst, 60U);
  EXPECT_EQ(decoded->offers[0].pool_burst, 100U);
}

TEST(QuotaMessages, DistinguishesRefusals) {
  v1::RenewQuotaResponse response;
  response.set_refused(v1::RenewQuotaResponse::OVER);
  EXPECT_TRUE(Decode(kAgent, 1, 1, response.SerializeAsString())->expired);
  response.set_refused(v1::RenewQuotaResponse::OLDER_START);
  EXPECT_EQ(Decode(kAgent, 1, 1, response.SerializeAsString()).error().code, ErrorCode::kBusy);
  response.set_refused(v1::RenewQuotaResponse::AGENT_LIMIT);
  EXPECT_EQ(Decode(kAgent, 1, 1, response.SerializeAsString()).error().code,
            ErrorCode::kOverloaded);
  EXPECT_FALSE(Decode(kAgent, 1, 1, "").ok());
  EXPECT_FALSE(Decode(kAgent, 1, 1, "\xff\xff").ok());
}

}  // namespace
}  // namespace holdfast::client
