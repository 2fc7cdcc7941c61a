// Tests how the pools of CL.THROTTLE are created, resized and recreated.
#include "agent/resp/throttle_pools.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"

namespace holdfast::agent {
namespace {

constexpr QuotaSize kSmall{500, 16'000};
constexpr QuotaSize kLarge{5000, 160'000};

// The fixture plays a service that has at most one pool.
class ThrottlePoolsTest : public testing::Test {
 protected:
  explicit ThrottlePoolsTest(std::vector<std::string> regions = {"eu", "us"})
      : pools({.regions = std::move(regions), .region = "eu"}) {}

  Result<ThrottlePools::PoolState> EnsurePool(const QuotaSize& limit) {
    auto state = pools.EnsurePool("throttle/k", limit, now);
    Serve();
    return state;
  }

  void Command(const QuotaSize& limit) { static_cast<void>(EnsurePool(limit)); }

  void Serve() {
    for (auto calls = pools.TakeCalls(); !calls.empty(); calls = pools.TakeCalls()) {
      for (const ThrottlePools::Call& call : calls) {
        EXPECT_EQ(call.pool, "throttle/k");
        if (!call.set.has_value()) {
          ++described;
          pools.OnDescribed(call.pool, failure.ok() ? Result<client::Pool>(pool) : failure.error(),
                            now);
          continue;
        }
        ++set;
        pool.exists = true;
        pool.spec = *call.set;
        pools.OnSet(call.pool, client::SetPoolResult{.accepted = true, .limit = {}, .in_force = {}},
                    now);
      }
    }
  }

  QuotaSize limit() const { return {pool.spec.limit.rate, pool.spec.limit.burst}; }

  ThrottlePools pools;
  client::Pool pool;
  Status failure;
  BootTime now{Seconds(1000)};
  int described = 0;
  int set = 0;
};

TEST_F(ThrottlePoolsTest, CreatesAPoolOnFirstUse) {
  const auto first = EnsurePool(kSmall);
  ASSERT_TRUE(first.ok());
  EXPECT_FALSE(first->exists);
  EXPECT_TRUE(first->should_wait);
  EXPECT_EQ(limit(), kSmall);
  ASSERT_EQ(pool.spec.regions.size(), 2U);
  EXPECT_EQ(pool.spec.regions[1].name, "us");
  EXPECT_TRUE(EnsurePool(kSmall)->exists);
  EXPECT_FALSE(EnsurePool(kSmall)->should_wait);
  EXPECT_EQ(set, 1);
}

TEST_F(ThrottlePoolsTest, AddsItsRegionsAndKeepsTheRest) {
  pool.exists = true;
  pool.spec = {.limit = {kSmall.rate, kSmall.burst},
               .regions = {{.name = "asia", .weight = 3, .floor = {}}},
               .lease = Seconds(20)};
  Command(kSmall);
  ASSERT_EQ(pool.spec.regions.size(), 3U);
  EXPECT_EQ(pool.spec.regions[0].weight, 3U);
  EXPECT_EQ(pool.spec.lease, Seconds(20));
  EXPECT_EQ(set, 1);
}

TEST_F(ThrottlePoolsTest, ANewLimitComesWhenNobodySendsTheOldOne) {
  Command(kSmall);
  for (int i = 0; i < 100; ++i) {  // Two programs disagree about the limit.
    now += Seconds(1);
    Command(i % 2 == 0 ? kLarge : kSmall);
    ASSERT_EQ(limit(), kSmall);
  }
  EXPECT_EQ(set, 1);
  for (int i = 0; i < 5; ++i) {
    now += Seconds(1);
    Command(kLarge);
  }
  EXPECT_EQ(limit(), kLarge);
  EXPECT_EQ(set, 2);
  now += Seconds(60);
  Command(kSmall);
  EXPECT_EQ(limit(), kSmall) << "a key that was idle changes at once";
}

TEST_F(ThrottlePoolsTest, RecreatesADeletedPool) {
  Command(kSmall);
  pool = {};
  now += ThrottlePools::kResizeAfter;
  pools.OnLeaseMissing("throttle/k", now);
  pools.OnLeaseMissing("throttle/k", now);
  Serve();
  EXPECT_TRUE(pool.exists);
  EXPECT_EQ(described, 2) << "it asks once for both";
}

TEST_F(ThrottlePoolsTest, WithoutTheServiceNobodyWaitsForLong) {
  failure = UnavailableError("no connection");
  EXPECT_TRUE(EnsurePool(kSmall)->should_wait);
  for (int i = 0; i < 10; ++i) {
    now += Millis(300);
    const auto state = EnsurePool(kSmall);
    ASSERT_TRUE(state.ok());
    EXPECT_FALSE(state->exists || state->should_wait);
  }
  failure = {};
  now += Millis(300);
  Command(kSmall);
  EXPECT_TRUE(EnsurePool(kSmall)->exists);
}

TEST_F(ThrottlePoolsTest, ARefusalIsShownAndTriedAgain) {
  failure = PermissionDeniedError("only administrators");
  Command(kSmall);
  EXPECT_EQ(EnsurePool(kSmall).error().code, ErrorCode::kPermissionDenied);
  EXPECT_EQ(described, 1);
  failure = {};
  now += Seconds(1);
  EXPECT_TRUE(EnsurePool(kSmall).ok());
  EXPECT_TRUE(EnsurePool(kSmall)->exists);
}

TEST_F(ThrottlePoolsTest, LimitsTheNumberOfKeys) {
  for (std::size_t i = 0; i < ThrottlePools::kPoolsMax; ++i) {
    ASSERT_TRUE(pools.EnsurePool(std::to_string(i), kSmall, now).ok());
  }
  EXPECT_EQ(pools.EnsurePool("more", kSmall, now).error().code, ErrorCode::kOverloaded);
  for (const ThrottlePools::Call& call : pools.TakeCalls()) {
    pools.OnDescribed(call.pool, UnavailableError({}), now);
  }
  EXPECT_TRUE(pools.EnsurePool("more", kSmall, now + Seconds(1)).ok())
      << "keys without a pool make room";
}

TEST_F(ThrottlePoolsTest, IdleKeysMakeRoom) {
  Command(kSmall);
  for (std::size_t i = 1; i < ThrottlePools::kPoolsMax; ++i) {
    ASSERT_TRUE(pools.EnsurePool(std::to_string(i), kSmall, now).ok());
    pools.OnDescribed(std::to_string(i), pool, now);
  }
  now += ThrottlePools::kResizeAfter - Seconds(1);
  ASSERT_TRUE(pools.EnsurePool("throttle/k", kSmall, now).ok());
  EXPECT_FALSE(pools.EnsurePool("more", kSmall, now).ok());
  EXPECT_TRUE(pools.EnsurePool("more", kSmall, now + Seconds(1)).ok());
  EXPECT_TRUE(pools.StateOf("throttle/k")->exists);
  EXPECT_FALSE(pools.StateOf("1")->exists);
}

class PoolCreationDisabled : public ThrottlePoolsTest {
 protected:
  PoolCreationDisabled() : ThrottlePoolsTest({}) {}
};

TEST_F(PoolCreationDisabled, SuggestsTheCreateCommand) {
  Command(kSmall);
  const auto refused = EnsurePool(kSmall);
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorCode::kNotFound);
  EXPECT_NE(
      refused.error().message.find("quota create throttle/k --rate 0.5/s --burst 16 --regions eu`"),
      std::string::npos)
      << refused.error().message;
  EXPECT_NE(refused.error().message.find("`--throttle central`"), std::string::npos);
  pool.exists = true;
  pool.spec.limit = {kLarge.rate, kLarge.burst};
  now += Seconds(1);
  EXPECT_TRUE(EnsurePool(kSmall).ok());
  EXPECT_TRUE(EnsurePool(kSmall)->exists);
  now += Seconds(100);
  EXPECT_TRUE(EnsurePool(kSmall)->exists);
  EXPECT_EQ(limit(), kLarge) << "what an administrator has made is left alone";
  EXPECT_EQ(set, 0);
}

}  // namespace
}  // namespace holdfast::agent
