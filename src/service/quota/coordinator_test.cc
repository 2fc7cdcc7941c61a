// Tests how the coordinator tracks demand and when it decides again.
#include "service/quota/coordinator.h"

#include <gtest/gtest.h>

namespace holdfast::quota {
namespace {

constexpr Timestamp kNow{Seconds(1000)};

core::PoolLeaseView LeaseOf(const std::string& agent, QuotaSize size) {
  core::PoolLeaseView lease;
  lease.agent = agent;
  lease.region = agent;
  lease.lease.size = lease.offered.size = size;
  return lease;
}

class CoordinatorTest : public testing::Test {
 protected:
  CoordinatorTest() {
    view_.pool = "p";
    view_.exists = true;
    view_.spec.limit = view_.in_force = {10'000, 10'000};
    view_.spec.regions = {{"a", 1, {}}, {"b", 1, {}}};
  }
  void Report(const std::string& agent, std::vector<DemandReport> reports) {
    coordinator_.RecordDemand("default", agent, agent, reports, kNow);
  }
  // Returns the rate that the agent is offered, or nothing if its lease stays as it is.
  std::optional<MilliTokens> RateOf(const std::string& agent) {
    const auto offer = coordinator_.DecideOffers("default", view_, kNow);
    if (offer.has_value()) {
      for (const core::QuotaTarget& target : offer->targets) {
        if (target.agent == agent) {
          return target.size.rate;
        }
      }
    }
    return std::nullopt;
  }

  Coordinator coordinator_;
  core::PoolView view_;
};

TEST_F(CoordinatorTest, FreeRateIsOfferedWhenNoBurstIsFree) {
  view_.leases = {LeaseOf("a", {5'000, 5'000}), LeaseOf("b", {0, 5'000})};
  view_.free = {5'000, 0};
  Report("a", {{.pool = "p", .rate = 50'000, .denied = true}});
  Report("b", {{.pool = "p", .rate = 50'000, .denied = true}});
  EXPECT_EQ(RateOf("b"), 5'000U);
}

TEST_F(CoordinatorTest, AnOfferWithoutEffectIsRepeatedAlthoughTheDemandIsTheSame) {
  view_.free = {10'000, 10'000};
  for (int report = 0; report < 3; ++report) {
    Report("a", {{.pool = "p", .rate = 50'000, .denied = true}});
    ASSERT_EQ(coordinator_.TakePoolQueries(10).size(), 1U) << report;
    EXPECT_TRUE(RateOf("a").has_value());
  }
}

TEST_F(CoordinatorTest, APoolIsNoLongerUnknownOnceItIsCreatedOrReturned) {
  view_.exists = false;
  const auto ask = [&] {
    Report("a", {{.pool = "p", .rate = 1}});
    EXPECT_FALSE(RateOf("a").has_value());
    EXPECT_EQ(coordinator_.GetUnavailablePools("default", "a").size(), 1U);
  };
  ask();
  coordinator_.OnPoolChange({"default", "p", {}, /*defined=*/true});
  EXPECT_TRUE(coordinator_.GetUnavailablePools("default", "a").empty());
  ask();
  Report("a", {{.pool = "p", .returned = true}});
  EXPECT_FALSE(RateOf("a").has_value());
  EXPECT_TRUE(coordinator_.GetUnavailablePools("default", "a").empty());
}

TEST_F(CoordinatorTest, EveryAgentOfASmallShadowPoolGetsALease) {
  view_.spec.limit = view_.in_force = view_.free = {1'000, 1'000};
  Report("a", {{.pool = "p", .rate = 5'000, .largest_cost = 1'000, .denied = true}});
  Report("b", {{.pool = "p", .rate = 5'000, .largest_cost = 1'000, .denied = true}});
  EXPECT_EQ(RateOf("b"), std::nullopt) << "an enforced pool has room for one agent only";
  view_.spec.shadow = true;
  EXPECT_EQ(RateOf("b"), 1U);
}

TEST_F(CoordinatorTest, ADepartedAgentsDemandIsForgotten) {
  Report("a", {{.pool = "p", .rate = 50'000, .denied = true}});
  Report("b", {{.pool = "p", .rate = 50'000, .denied = true}});
  view_.leases = {LeaseOf("a", {5'000, 5'000})};
  view_.free = {5'000, 5'000};
  coordinator_.OnPoolChange({"default", "p", "b"});
  EXPECT_EQ(RateOf("a"), 10'000U);
}

TEST_F(CoordinatorTest, ANewLeaderKeepsLeasesUntilTheirAgentsReport) {
  view_.leases = {LeaseOf("a", {5'000, 5'000}), LeaseOf("b", {5'000, 5'000})};
  view_.free = {0, 0};
  Report("a", {{.pool = "p", .rate = 50'000, .denied = true}});
  EXPECT_EQ(RateOf("b"), std::nullopt);
  Report("b", {});
  EXPECT_EQ(RateOf("b"), 0U) << "it has reported no demand";
}

TEST_F(CoordinatorTest, ANewLeaderTakesNoLargeBurstForASurge) {
  view_.spec.limit = view_.in_force = {10'000, 1'000'000};
  view_.leases = {LeaseOf("a", {5'000, 500'000}), LeaseOf("b", {5'000, 500'000})};
  Report("a", {{.pool = "p", .rate = 5'000, .peak = 5'000, .balance = 500'000}});
  EXPECT_FALSE(coordinator_.DecideOffers("default", view_, kNow).has_value());
}

TEST_F(CoordinatorTest, APoolThatAReportOmitsHasNoDemand) {
  Report("a", {{.pool = "p", .rate = 50'000, .denied = true}});
  EXPECT_EQ(coordinator_.TakePoolQueries(9).size(), 1U);
  Report("a", {});
  EXPECT_EQ(coordinator_.TakePoolQueries(9).size(), 1U) << "its demand has changed";
  Report("a", {});
  EXPECT_EQ(coordinator_.TakePoolQueries(9).size(), 0U);
}

TEST_F(CoordinatorTest, ForgetsTheReportsOfAgentsThatNeverReturn) {
  Report("first", {{.pool = "rare", .rate = 50'000, .denied = true}});
  for (int agent = 0; agent < 10'000; ++agent) {
    Report(std::to_string(agent), {{.pool = "p"}});
  }
  EXPECT_EQ(coordinator_.TakePoolQueries(9).size(), 2U);
  Report("first", {});
  EXPECT_EQ(coordinator_.TakePoolQueries(9).size(), 0U) << "nothing says that it omits a pool";
}

TEST_F(CoordinatorTest, RepeatsAFailedQueryAtTheNextReport) {
  Report("a", {{.pool = "p"}});
  const std::vector<core::DescribePool> queries = coordinator_.TakePoolQueries(10);
  ASSERT_EQ(queries.size(), 1U);
  coordinator_.OnQueryFailed(queries.front());
  EXPECT_TRUE(coordinator_.TakePoolQueries(10).empty());
  Report("a", {{.pool = "p"}});
  EXPECT_EQ(coordinator_.TakePoolQueries(10).size(), 1U);
}

}  // namespace
}  // namespace holdfast::quota
