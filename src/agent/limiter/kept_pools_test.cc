// Tests when the pools that were named at the start make an agent ready.
#include "agent/limiter/kept_pools.h"

#include <gtest/gtest.h>

namespace holdfast::agent {
namespace {

class KeptPoolsTest : public testing::Test {
 protected:
  using Names = std::vector<std::string>;

  KeptPools::Output Review(Duration later = {}) {
    now += later;
    KeptPools::Output output;
    kept.Review([this](const std::string& name) { return routes[name]; }, now, output);
    return output;
  }

  KeptPools kept{{"leased", "missing"}};
  std::map<std::string, PriceRoute> routes;
  BootTime now{Seconds(9)};
};

TEST_F(KeptPoolsTest, IsReadyOnceTheLeasedPoolsAreLeased) {
  kept.SetOptional({"of-a-rule"});
  EXPECT_EQ(Review().lookups, (Names{"leased", "missing", "of-a-rule"}));
  routes["leased"] = {limits::Mode::kLeased};
  routes["missing"] = {limits::Mode::kLeased, limits::Reason::kNoPool};
  EXPECT_EQ(Review().leases, Names{"leased"});
  EXPECT_TRUE(Review().leases.empty());
  kept.OnLeaseSettled("leased", /*is_answered=*/false);
  EXPECT_EQ(kept.FindUnready(), "leased");
  EXPECT_EQ(Review().leases, Names{"leased"});
  kept.OnLeaseSettled("leased", /*is_answered=*/true);
  EXPECT_EQ(kept.FindUnready(), std::nullopt);

  EXPECT_EQ(kept.SetOptional({}), Names{"of-a-rule"});
  routes.erase("leased");
  EXPECT_EQ(Review().lookups, Names{"leased"});
  EXPECT_EQ(kept.FindUnready(), std::nullopt);
}

TEST_F(KeptPoolsTest, ReportsAMissingPoolOnceAndLeasesItWhenItAppears) {
  routes["leased"] = {limits::Mode::kCentral};
  routes["missing"] = {limits::Mode::kLeased, limits::Reason::kNoPool};
  EXPECT_EQ(Review().unusable.size(), 1U);
  EXPECT_TRUE(Review().unusable.empty());
  routes.erase("missing");
  EXPECT_TRUE(Review(Seconds(1)).lookups.empty());
  EXPECT_EQ(Review(KeptPools::kRetryUnusableAfter).lookups, Names{"missing"});
  routes["missing"] = {limits::Mode::kLeased};
  EXPECT_EQ(Review().leases, Names{"missing"});
}

}  // namespace
}  // namespace holdfast::agent
