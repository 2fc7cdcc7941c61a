// Tests the replay of demand against central and local limits.
#include "programs/holdfast/limit_replay.h"

#include <string>

#include <gtest/gtest.h>

#include "service/core/central/limit_meter.h"

namespace holdfast::cli {
namespace {

quota_sim::Demand DemandFor(const SimulatedLimit& limit, const std::string& text) {
  return *quota_sim::ParseDemand(
      text, {.region = false, .key = limit.spec.per_key, .seconds_max = kLimitReplaySecondsMax});
}

MilliTokens AdmittedOf(const SimulatedLimit& limit, const std::string& text) {
  return PlayLimit(limit, DemandFor(limit, text)).replay.all.admitted;
}

TEST(LimitReplay, AgreesWithDecidingEveryRequest) {
  const SimulatedLimit limit{{.tokens = 100'000, .period = 60, .burst = 10'000}};
  core::LimitMeter meter(limit.spec, {});
  core::FineTokens full_at = 0;
  MilliTokens admitted = 0;
  std::string text;
  for (int second = 0; second < 600; ++second) {
    const int requests = second % 100 < 60 ? second * 7 % 11 : 0;
    text += std::to_string(second) + "," + std::to_string(requests) + "\n";
    for (int i = 0; i < requests; ++i) {
      ASSERT_FALSE(meter.Advance(Timestamp{} + Seconds(second) + Seconds(i) / requests, {}));
      const auto decision = meter.Decide(full_at, false, {.take = kOneToken, .needs_tokens = true});
      full_at = decision.full_at;
      admitted += decision.verdict == core::TakeVerdict::kOk ? kOneToken : 0;
    }
  }
  EXPECT_NEAR(static_cast<double>(AdmittedOf(limit, text)), static_cast<double>(admitted),
              static_cast<double>(admitted) / 100);
}

TEST(LimitReplay, EachKeyGetsItsLimitInEachMonth) {
  const SimulatedLimit limit{
      {.tokens = 10'000, .window = core::WindowKind::kMonth, .per_key = true}};
  const quota_sim::Demand demand = DemandFor(limit,
                                             "2026-01-01T00:00:00Z,bob,4\n"
                                             "2026-01-01T00:00:00Z,ann,8\n"
                                             "2026-01-31T23:59:59Z,ann,8\n"
                                             "2026-02-01T00:00:00Z,ann,8\n");
  const LimitReplay played = PlayLimit(limit, demand);
  EXPECT_EQ(played.replay.all.refused(), 6000U);
  ASSERT_EQ(played.refused_keys.size(), 1U);
  EXPECT_EQ(demand.keys[played.refused_keys[0].key], "ann");
  EXPECT_EQ(FindTokens(limit, demand, 0), 16'000U);
}

TEST(LimitReplay, RegionsShareACentralBucketButNotALocalOne) {
  SimulatedLimit limit{{.tokens = 10'000, .period = 60, .window = core::WindowKind::kFixed}};
  const std::string text = "0,eu,30\n0,us,10\n";
  EXPECT_EQ(AdmittedOf(limit, text), 10'000U);
  EXPECT_EQ(PlayLimit(limit, DemandFor(limit, text)).replay.regions[0].admitted, 7500U);
  limit.per_region = true;
  EXPECT_EQ(AdmittedOf(limit, text), 20'000U);
}

TEST(LimitReplay, AWindowNeedsTimesThatAClockCanShow) {
  const SimulatedLimit limit{{.tokens = 10'000, .window = core::WindowKind::kYear}};
  EXPECT_EQ(CheckTimes(limit, DemandFor(limit, "99999999999,1\n")).error().field, "second");
}

}  // namespace
}  // namespace holdfast::cli
