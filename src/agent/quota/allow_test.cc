// Tests the Allow method with a fake in place of the agent.
#include "agent/quota/allow.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "holdfast/v1/agent.pb.h"

namespace holdfast::agent {
namespace {

using v1::AllowResponse;

void AddPrice(v1::AllowRequest& request, const std::string& pool, std::uint64_t cost) {
  auto& price = *request.add_prices();
  price.set_pool(pool);
  price.set_cost(cost);
}

TEST(Allow, ChargesAPoolOnceAndReportsEachPrice) {
  v1::AllowRequest request;
  AddPrice(request, "a", 2000);
  request.add_prices()->set_pool("b");
  AddPrice(request, "a", 500);
  std::vector<Price> asked;
  AllowResponse response;
  const Status status = HandleAllow(
      request,
      [&](const std::vector<Price>& prices) -> Result<std::vector<TakeResult>> {
        asked = prices;
        return std::vector<TakeResult>{
            {{.verdict = bucket::Verdict::kAboveBurst, .left = 300, .retry_after = Millis(1500)},
             {1000, 2000}},
            {{.admitted = true, .verdict = bucket::Verdict::kPaid}, {}}};
      },
      response);
  ASSERT_TRUE(status.ok()) << status.error().message;
  ASSERT_EQ(asked.size(), 2U);
  EXPECT_EQ(asked[0].pool, "a");
  EXPECT_EQ(asked[0].cost, 2500U);
  EXPECT_EQ(asked[1].cost, kOneToken);
  EXPECT_FALSE(response.allowed());
  ASSERT_EQ(response.answers_size(), 3);
  EXPECT_EQ(response.answers(0).refusal(), AllowResponse::ABOVE_BURST);
  EXPECT_EQ(response.answers(0).left(), 300U);
  EXPECT_EQ(response.answers(0).lease().burst(), 2000U);
  EXPECT_EQ(response.answers(0).retry_after().seconds(), 1);
  EXPECT_EQ(response.answers(0).retry_after().nanos(), 500'000'000);
  EXPECT_EQ(response.answers(1).refusal(), AllowResponse::NONE);
  EXPECT_FALSE(response.answers(1).has_lease());
  EXPECT_EQ(response.answers(2).refusal(), AllowResponse::ABOVE_BURST);
}

TEST(Allow, RefusesWhatCanNeverBePaid) {
  const TakeFunction never =
      [](const std::vector<Price>& prices) -> Result<std::vector<TakeResult>> {
    return std::vector<TakeResult>(prices.size(),
                                   TakeResult{{.verdict = bucket::Verdict::kAbovePool}, {}});
  };
  const auto field = [&](const v1::AllowRequest& request) {
    AllowResponse response;
    const Status status = HandleAllow(request, never, response);
    return status.ok() ? "" : status.error().field;
  };
  v1::AllowRequest request;
  EXPECT_EQ(field(request), "prices");
  AddPrice(request, "a", 1);
  EXPECT_EQ(field(request), "cost");
  AddPrice(request, "b", kMilliTokensMax + 1);
  EXPECT_EQ(field(request), "cost");
  AddPrice(request, "No Pool", 1);
  request.mutable_prices()->SwapElements(0, 2);
  EXPECT_EQ(field(request), "pool");
  while (request.prices_size() <= 256) {
    AddPrice(request, "a", 1);
  }
  EXPECT_EQ(field(request), "prices");
}

}  // namespace
}  // namespace holdfast::agent
