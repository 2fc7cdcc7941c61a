// Tests what the directory keeps and evicts.
#include "agent/limiter/pool_directory.h"

#include <gtest/gtest.h>

namespace holdfast::agent {
namespace {

TEST(PoolDirectory, ReportsOnlyRealChanges) {
  PoolDirectory directory;
  core::LimitSpec spec{.tokens = 1000, .period = 1, .burst = 1000};
  EXPECT_TRUE(directory.Remember({"a", spec}));
  EXPECT_FALSE(directory.Remember({"a", spec}));
  spec.shadow = true;
  EXPECT_TRUE(directory.Remember({"a", spec}));
  EXPECT_TRUE(directory.Remember({"b"}));
  EXPECT_TRUE(directory.Find("b", {}).is_leased_shadow);
  EXPECT_TRUE(directory.MarkUnusable("b", limits::Reason::kNoPool, {}));
  EXPECT_FALSE(directory.Forget("b"));
  EXPECT_EQ(directory.KnownPools(), (std::vector<KnownPool>{{"a", spec}}));
}

TEST(PoolDirectory, MissingNamesExpireAndEvictOnlyEachOther) {
  PoolDirectory directory;
  const BootTime now{Seconds(9)};
  directory.Remember({"real", core::LimitSpec{}});
  for (std::size_t i = 0; i <= PoolDirectory::kUnusableMax; ++i) {
    directory.MarkUnusable(std::to_string(i), limits::Reason::kNoPool, now);
  }
  EXPECT_NE(directory.Find("real", now).central, nullptr);
  EXPECT_EQ(directory.Find("0", now).unusable, limits::Reason::kNone);
  EXPECT_EQ(directory.Find("1", now).unusable, limits::Reason::kNoPool);
  EXPECT_EQ(directory.Find("1", now + PoolDirectory::kUnusableFor).unusable, limits::Reason::kNone);
}

}  // namespace
}  // namespace holdfast::agent
