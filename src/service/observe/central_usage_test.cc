// Tests the metrics and the busiest keys of central pools.
#include "service/observe/central_usage.h"

#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "common/metrics/metric_families.h"

namespace holdfast::observe {
namespace {

class CentralUsageTest : public testing::Test {
 protected:
  void Count(const core::TakeLine& line, core::TakeVerdict verdict) {
    core::Batch batch;
    batch.commands.push_back({"alice", "shop", core::TakeTokens{{line}}});
    core::Applied applied;
    applied.outcomes.emplace_back(
        core::TokensTaken{{{.verdict = verdict, .admitted = verdict == core::TakeVerdict::kOk}}});
    usage_.OnApplied(batch, applied);
  }
  std::string Text() const {
    metrics::MetricFamilies families;
    usage_.AddMetrics(families, [](const auto&, const auto&) { return true; });
    return families.Text();
  }

  CentralUsage usage_;
};

TEST_F(CentralUsageTest, FindsTheBusiestKeyInAFloodAndKeepsKeysOutOfMetrics) {
  for (int i = 0; i < 5000; ++i) {
    Count({"api", "visitor" + std::to_string(i)}, core::TakeVerdict::kOk);
    if (i % 10 == 0) {
      Count({"api", "mallory"}, core::TakeVerdict::kEmpty);
    }
  }
  Count({"api2", "mallory"}, core::TakeVerdict::kOk);
  const auto keys = usage_.BusiestKeys("shop", "api", 2);
  ASSERT_EQ(keys.size(), 2U);
  EXPECT_EQ(keys[0].name, "mallory");
  EXPECT_DOUBLE_EQ(keys[0].refused, 500 * keys[1].requests);
  EXPECT_TRUE(usage_.BusiestKeys("other", "api", 2).empty());
  EXPECT_EQ(usage_.BusiestPools("shop").front().name, "api");
  EXPECT_NE(Text().find(R"({pool_namespace="shop",pool="api",result="empty"} 500)"),
            std::string::npos);
  EXPECT_EQ(Text().find("mallory"), std::string::npos);
}

TEST_F(CentralUsageTest, BoundsTheNumberOfSeries) {
  Count({"made-up"}, core::TakeVerdict::kNoPool);
  for (std::size_t i = 0; i < CentralUsage::kPoolsLabelledMax + 5; ++i) {
    Count({"p" + std::to_string(i)}, core::TakeVerdict::kOk);
  }
  EXPECT_EQ(Text().find("made-up"), std::string::npos);
  EXPECT_NE(Text().find(R"({pool_namespace="",pool="",result="paid"} 6)"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::observe
