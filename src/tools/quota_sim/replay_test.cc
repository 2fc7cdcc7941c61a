// Tests replaying a demand file, and the search for a sufficient rate.
#include "tools/quota_sim/replay.h"

#include <gtest/gtest.h>

#include "tools/quota_sim/test_pool.h"

namespace holdfast::quota_sim {
namespace {

core::PoolSpec PoolOf(QuotaSize limit, const std::vector<std::string>& regions) {
  core::PoolSpec spec;
  spec.limit = limit;
  for (const std::string& region : regions) {
    spec.regions.push_back({region, 1, {}});
  }
  return spec;
}

Demand DemandOf(const std::string& text) {
  auto demand = ParseDemand(text);
  EXPECT_TRUE(demand.ok());
  return demand.ok() ? std::move(*demand) : Demand{};
}

// Returns rows with the same number of requests in each second.
std::string Steady(const std::string& region, int from, int to, int requests) {
  std::string rows;
  for (int second = from; second < to; ++second) {
    rows += std::to_string(second) + "," + region + "," + std::to_string(requests) + "\n";
  }
  return rows;
}

TEST(Replay, RefusesNothingWithinTheLimit) {
  const Demand demand = DemandOf(Steady("eu", 0, 60, 400) + Steady("us", 0, 60, 50));
  const Replay replay = Play(PoolOf(kSize, {"asia", "eu", "us"}), demand);
  EXPECT_EQ(replay.all.asked, Tokens(450) * 60);
  EXPECT_EQ(replay.all.refused(), 0);
  EXPECT_EQ(replay.regions[0].asked, 0);
  EXPECT_EQ(replay.regions[1].admitted, Tokens(400) * 60);
  EXPECT_EQ(replay.all.longest, 0);
}

// The demand is 380 per second above the rate, so the burst lasts nearly 16 s.
TEST(Replay, SaysWhenAndHowMuchIsRefused) {
  const Demand demand = DemandOf(Steady("eu", 100, 140, 880) + "159,eu,1\n");
  const Replay replay = Play(PoolOf(kSize, {"eu"}), demand);
  EXPECT_NEAR(static_cast<double>(replay.all.refused()), Tokens(9200), Tokens(40));
  EXPECT_NEAR(static_cast<double>(replay.all.worst_refused), Tokens(380), Tokens(2));
  EXPECT_EQ(demand.ShowSecond(replay.all.longest_from), "115");
  EXPECT_EQ(replay.all.longest, 25);
  EXPECT_EQ(replay.points[0].size(), 60);
}

TEST(Replay, LongFilesHaveAThousandPointsAtMost) {
  const Demand demand = DemandOf("0,eu,1000\n2500,eu,100\n");
  const Replay replay = Play(PoolOf(kSize, {"eu"}), demand);
  EXPECT_EQ(replay.point_seconds, 3);
  EXPECT_EQ(replay.points[0].size(), 834);
  EXPECT_EQ(replay.points[0].front().asked, Tokens(1000));
  EXPECT_EQ(replay.points[0].back().asked, Tokens(100));
}

TEST(Replay, FindsTheRateThatIsEnough) {
  // Over these 20 s, a burst of 6,000 covers 300 per second.
  const Demand demand = DemandOf(Steady("eu", 0, 20, 900) + Steady("us", 0, 60, 100));
  const core::PoolSpec spec = PoolOf({Tokens(100), Tokens(6000)}, {"eu", "us"});
  const std::optional<MilliTokens> rate = FindRate(spec, demand, 0);
  ASSERT_TRUE(rate.has_value());
  EXPECT_GE(*rate, Tokens(700)) << "as much as one bucket needs";
  EXPECT_LE(*rate, Tokens(1000));
  core::PoolSpec enough = spec;
  enough.limit.rate = *rate;
  EXPECT_EQ(Play(enough, demand).all.refused(), 0);
  EXPECT_LT(FindRate(spec, demand, 10).value_or(*rate), *rate);
}

TEST(Replay, IsDrawn) {
  const Demand demand = DemandOf("12:00:00,eu,900\n12:04:59,us,10\n");
  const core::PoolSpec spec = PoolOf(kSize, {"eu", "us"});
  const std::string svg = ToPlot(spec, demand, Play(spec, demand));
  for (const char* text :
       {"all regions: 910 offered, 0 refused", "eu: 900 offered", ">12:04:30</text>", "</svg>"}) {
    EXPECT_NE(svg.find(text), std::string::npos) << text;
  }
}

}  // namespace
}  // namespace holdfast::quota_sim
