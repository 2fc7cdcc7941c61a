// Tests the explanations of `quota explain` and the rows of `quota top`.
#include "programs/holdfast/quota_explain.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cli {
namespace {

using client::RefusalOfPool;
using testing::HasSubstr;

client::Pool PoolOf(std::uint64_t rate_of_eu, std::uint64_t asked_of_eu) {
  client::Pool pool;
  pool.name = "api";
  pool.exists = true;
  pool.spec.limit = {500'000, 6'000'000};
  pool.spec.regions = {{"eu", 1, {}}, {"us", 1, {}}};
  client::PoolAgent& agent = pool.leases.emplace_back();
  agent.agent = "agent-1";
  agent.region = "eu";
  agent.epoch = 7;
  agent.lease.size = {rate_of_eu, 1'000'000};
  client::PoolUsage& usage = pool.usage.emplace_back();
  usage.agent = "agent-1";
  usage.region = "eu";
  usage.asked = asked_of_eu;
  usage.refused = 10'000;
  usage.last_refusal = RefusalOfPool::kEmpty;
  usage.refused_cost = 1000;
  usage.refused_ago = Seconds(2);
  return pool;
}

std::string Explained(const client::Pool& pool, const char* region = "eu") {
  return ToJson(ExplainRegion(Format::kJson, pool, region));
}

TEST(QuotaExplain, DistinguishesRegionalFromGlobalShortage) {
  EXPECT_THAT(Explained(PoolOf(100'000, 300'000)), HasSubstr("gets more within seconds"));
  EXPECT_THAT(Explained(PoolOf(500'000, 800'000)),
              HasSubstr("the demand of all regions is 800/s, and the pool's rate is 500/s"));
  EXPECT_THAT(Explained(PoolOf(500'000, 100'000)), HasSubstr("more requests arrived at once"));
}

TEST(QuotaExplain, SaysWhenTheTokensAreThere) {
  EXPECT_THAT(Explained(PoolOf(2'000, 3'000)), HasSubstr("refilled within 501ms"));
}

TEST(QuotaExplain, MentionsAPendingOffer) {
  client::Pool pool = PoolOf(100'000, 300'000);
  pool.leases[0].offered = client::PoolLease{{300'000, 2'000'000}, 0, false};
  const std::string text = Explained(pool);
  EXPECT_THAT(text, HasSubstr("gets 300/s and a burst of 2,000"));
  EXPECT_THAT(text, HasSubstr(R"("counted":{"rate_milli":300000,"burst_milli":2000000})"));
}

TEST(QuotaExplain, TheLatestRefusalCounts) {
  client::Pool pool = PoolOf(100'000, 300'000);
  client::PoolUsage later = pool.usage[0];
  later.agent = "agent-2";
  later.last_refusal = RefusalOfPool::kAbovePool;
  later.refused_ago = Seconds(1);
  pool.usage.push_back(later);
  EXPECT_THAT(Explained(pool), HasSubstr(R"("reason":"ABOVE_POOL")"));
}

TEST(QuotaExplain, ReportsMissingInformation) {
  client::Pool pool = PoolOf(100'000, 300'000);
  EXPECT_THAT(Explained(pool, "us"), HasSubstr("no agent in this region"));
  pool.usage[0].last_refusal = RefusalOfPool::kNone;
  EXPECT_THAT(Explained(pool), HasSubstr("nothing was refused"));
  pool.usage.clear();
  EXPECT_THAT(Explained(pool), HasSubstr("run this command against the leader"));
}

TEST(QuotaTop, AddsUpTheRegions) {
  client::Pool pool = PoolOf(100'000, 300'000);
  pool.usage.push_back(pool.usage[0]);
  pool.free.rate = 400'000;
  EXPECT_EQ(RequestedRate(pool), 600'000U);
  EXPECT_EQ(ToJson(UsageRow(Format::kJson, pool)),
            R"({"pool":"api","mode":"leased","asked_rate_milli":600000,)"
            R"("refused_rate_milli":20000,)"
            R"("leased_rate_milli":100000,"rate_milli":500000,"agents":2})");
}

}  // namespace
}  // namespace holdfast::cli
