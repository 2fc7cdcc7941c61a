// Tests the Allow method with a fake in place of the agent.
#include "agent/quota/allow.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "agent/quota/testing/fake_limiter.h"
#include "holdfast/v1/agent.pb.h"

namespace holdfast::agent {
namespace {

using limits::Decision;
using limits::Reason;
using v1::AllowResponse;

class AllowTest : public testing::Test {
 protected:
  v1::AllowRequest::Price& AddPrice(const std::string& pool) {
    auto& price = *request.add_prices();
    price.set_pool(pool);
    return price;
  }
  // Sends the request, and returns the field of its error, or "" after a success.
  std::string Send(const std::vector<Decision>& decisions = {}) {
    limiter.RespondWith(decisions);
    std::string field = "no response";
    Allow(limiter)(request.SerializeAsString(), kDeadline, [&](const Result<std::string>& bytes) {
      field = bytes.ok() ? "" : bytes.error().field;
      EXPECT_TRUE(!bytes.ok() || response.ParseFromString(*bytes));
    });
    return field;
  }

  static constexpr BootTime kDeadline{Seconds(7)};
  FakeLimiter limiter;
  v1::AllowRequest request;
  AllowResponse response;
};

TEST_F(AllowTest, PassesEveryPriceAndTheDeadlineToTheLimiter) {
  AddPrice("a");
  auto& second = AddPrice("b");
  second.set_key(std::string(300, 'k'));
  second.set_cost(0);
  second.set_action(v1::TakeRequest::RESET);
  ASSERT_EQ(Send({{.admitted = true}, {.admitted = true}}), "");
  EXPECT_TRUE(response.allowed());
  const FakeLimiter::Request asked = limiter.requests().at(0);
  EXPECT_EQ(asked.deadline, kDeadline);
  ASSERT_EQ(asked.prices.size(), 2U);
  EXPECT_EQ(asked.prices[0].cost, kOneToken);
  EXPECT_EQ(asked.prices[0].action, core::TakeAction::kTake);
  EXPECT_EQ(asked.prices[1].pool, "b");
  EXPECT_EQ(asked.prices[1].key, core::NormalizeLimitKey(second.key()));
  EXPECT_EQ(asked.prices[1].cost, 0U);
  EXPECT_EQ(asked.prices[1].action, core::TakeAction::kReset);
}

TEST_F(AllowTest, ReportsEachPriceInItsMode) {
  for (const char* pool : {"leased", "central", "new"}) {
    AddPrice(pool);
  }
  ASSERT_EQ(Send({{.reason = Reason::kAboveBurst,
                   .remaining = 300,
                   .retry_after = Millis(1500),
                   .limit = {.tokens = 1000, .period = 1, .burst = 2000}},
                  {.admitted = true,
                   .reason = Reason::kEmpty,
                   .mode = limits::Mode::kCentral,
                   .debt = 700,
                   .reset_after = Seconds(90),
                   .limit = {.tokens = 5000, .window = core::WindowKind::kMonth}},
                  {.admitted = true}}),
            "");
  EXPECT_FALSE(response.allowed());
  ASSERT_EQ(response.answers_size(), 3);
  const AllowResponse::Answer& leased = response.answers(0);
  EXPECT_EQ(leased.refusal(), AllowResponse::ABOVE_BURST);
  EXPECT_EQ(leased.left(), 300U);
  EXPECT_EQ(leased.lease().rate(), 1000U);
  EXPECT_EQ(leased.lease().burst(), 2000U);
  EXPECT_EQ(leased.retry_after().seconds(), 1);
  EXPECT_EQ(leased.retry_after().nanos(), 500'000'000);
  const AllowResponse::Answer& central = response.answers(1);
  EXPECT_EQ(central.refusal(), AllowResponse::NONE);
  EXPECT_EQ(central.waived(), AllowResponse::EMPTY);
  EXPECT_EQ(central.mode(), AllowResponse::CENTRAL);
  EXPECT_EQ(central.debt(), 700U);
  EXPECT_EQ(central.reset_after().seconds(), 90);
  EXPECT_EQ(central.limit().window(), v1::LimitSpec::CALENDAR_MONTH);
  EXPECT_FALSE(central.has_lease());
  EXPECT_FALSE(response.answers(2).has_lease() || response.answers(2).has_limit());
}

TEST_F(AllowTest, ReportsTheTurnAndTheUsage) {
  AddPrice("second");
  AddPrice("month");
  request.mutable_wait()->set_seconds(30);
  ASSERT_EQ(Send({{.admitted = true, .turn_after = Seconds(4)},
                  {.admitted = true,
                   .mode = limits::Mode::kCentral,
                   .limit = {.window = core::WindowKind::kMonth},
                   .used = 7000,
                   .window = {100, 200}}}),
            "");
  EXPECT_EQ(limiter.requests().at(0).prices.at(1).wait, Seconds(30));
  EXPECT_EQ(response.turn_after().seconds(), 4);
  const AllowResponse::Answer& month = response.answers(1);
  EXPECT_TRUE(month.has_limit()) << "a limit of 0 is known";
  EXPECT_EQ(month.used(), 7000U);
  EXPECT_EQ(month.window_start(), 100);
  EXPECT_EQ(month.window_end(), 200);
}

TEST_F(AllowTest, OnlyARefundNamesAWindow) {
  auto& price = AddPrice("month");
  price.set_window(100);
  EXPECT_EQ(Send(), "window");
  price.set_action(v1::TakeRequest::REFUND);
  ASSERT_EQ(Send({{.admitted = true}}), "");
  EXPECT_EQ(limiter.requests().at(0).prices.at(0).window, 100);
}

TEST_F(AllowTest, ARefusalHasTheNameOfItsReason) {
  AddPrice("a");
  for (const Reason reason : {Reason::kEmpty, Reason::kAboveBurst, Reason::kNoLease,
                              Reason::kKeyLimit, Reason::kUnavailable, Reason::kOverloaded}) {
    ASSERT_EQ(Send({{.reason = reason}}), "");
    EXPECT_EQ(AllowResponse::Refusal_Name(response.answers(0).refusal()),
              limits::ReasonName(reason));
    EXPECT_EQ(response.answers(0).not_found(), "");
  }
}

TEST_F(AllowTest, AnUnknownPoolIsARefusalAndOtherMistakesAreErrors) {
  AddPrice("a");
  for (const Reason reason : {Reason::kNoPool, Reason::kWrongRegion}) {
    ASSERT_EQ(Send({{.reason = reason}}), "");
    EXPECT_EQ(response.answers(0).refusal(), AllowResponse::NO_LEASE);
    EXPECT_NE(response.answers(0).not_found(), "");
    EXPECT_EQ(response.answers(0).retry_after().seconds(), 1);
  }
  EXPECT_EQ(Send({{.reason = Reason::kAboveLimit}}), "cost");
  EXPECT_EQ(Send({{.reason = Reason::kKeyMissing}}), "key");
  EXPECT_EQ(Send({{.reason = Reason::kRefundForbidden}}), "action");
}

TEST_F(AllowTest, BadInputNeverReachesTheLimiter) {
  EXPECT_EQ(Send(), "prices");
  AddPrice("a");
  auto& price = AddPrice("No Pool");
  EXPECT_EQ(Send(), "pool");
  price.set_pool("b");
  price.set_cost(kMilliTokensMax + 1);
  EXPECT_EQ(Send(), "cost");
  price.set_cost(1);
  price.set_action(static_cast<v1::TakeRequest::Action>(256));
  EXPECT_EQ(Send(), "action");
  price.clear_action();
  for (const std::int64_t seconds : {-1, 86'401}) {
    request.mutable_wait()->set_seconds(seconds);
    EXPECT_EQ(Send(), "wait");
  }
  while (request.prices_size() <= 256) {
    AddPrice("a");
  }
  EXPECT_EQ(Send(), "prices");
  EXPECT_TRUE(limiter.requests().empty());
}

}  // namespace
}  // namespace holdfast::agent
