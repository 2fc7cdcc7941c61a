// Tests when the agent reads a namespace policy again.
#include "agent/sessions/policy_cache.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

TEST(PolicyCacheTest, RefreshesInTheBackgroundUntilTheCopyIsTooOld) {
  PolicyCache cache;
  ASSERT_TRUE(cache.Update({{.answer = core::View(core::NamespaceView{})}, {kTestStart}, {}}));
  EXPECT_FALSE(cache.NeedsRefresh(kTestStart + Millis(499)));
  EXPECT_TRUE(cache.NeedsRefresh(kTestStart + Millis(500)));
  cache.OnRefreshSent(kTestStart + Millis(950));
  EXPECT_FALSE(cache.MustWaitUntil(kTestStart + Millis(999)).has_value());
  EXPECT_EQ(cache.MustWaitUntil(kTestStart + Millis(1000)), kTestStart + Millis(1050));
  EXPECT_FALSE(cache.MustWaitUntil(kTestStart + Millis(1050)).has_value());
}

TEST(PolicyCacheTest, AFailedRefreshKeepsTheOldCopy) {
  PolicyCache cache;
  cache.Restore(core::Policy{});
  cache.OnRefreshSent(kTestStart);
  cache.OnRefreshDone({{.answer = Error{}}, {kTestStart}, {}});
  EXPECT_TRUE(cache.policy().has_value());
  EXPECT_TRUE(cache.NeedsRefresh(kTestStart + Seconds(1)));
}

}  // namespace
}  // namespace holdfast::sessions
