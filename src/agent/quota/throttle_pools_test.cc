#include "agent/quota/throttle_pools.h"

#include <gtest/gtest.h>

#include "common/base/errors.h"

namespace holdfast::agent {
namespace {

constexpr QuotaSize kSmall{500, 16'000};
constexpr QuotaSize kLarge{5000, 160'000};

// The service beside it has at most one pool.
class ThrottlePoolsTest : public testing::Test {
 protected:
  explicit ThrottlePoolsTest(std::vector<std::string> regions = {"eu", "us"})
      : pools({.regions = std::move(regions), .region = "eu"}) {}

  Result<ThrottlePools::Standing> Look(const QuotaSize& limit) {
    auto standing = pools.Look("throttle/k", limit, now);
    Serve();
    return standing;
  }

  void Command(const QuotaSize& limit) { static_cast<void>(Look(limit)); }

  void Serve() {
    for (auto calls = pools.TakeCalls(); !calls.empty(); calls = pools.TakeCalls()) {
      for (const ThrottlePools::Call& call : calls) {
        EXPECT_EQ(call.pool, "throttle/k");
        if (!call.set.has_value()) {
          ++described;
          pools.OnDescribed(call.pool, trouble.ok() ? Result<client::Pool>(pool) : trouble.error(),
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
  Status trouble;
  BootTime now{Seconds(1000)};
  int described = 0;
  int set = 0;
};

TEST_F(ThrottlePoolsTest, MakesAPoolOnFirstUse) {
  const auto first = Look(kSmall);
  ASSERT_TRUE(first.ok());
  EXPECT_FALSE(first->exists);
  EXPECT_TRUE(first->is_new);
  EXPECT_EQ(limit(), kSmall);
  ASSERT_EQ(pool.spec.regions.size(), 2U);
  EXPECT_EQ(pool.spec.regions[1].name, "us");
  EXPECT_TRUE(Look(kSmall)->exists);
  now += ThrottlePools::kPatience;
  EXPECT_FALSE(Look(kSmall)->is_new);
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
  for (int i = 0; i < 100; ++i) {  // two programs that disagree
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

TEST_F(ThrottlePoolsTest, MakesAPoolAgainThatSomebodyHasDeleted) {
  Command(kSmall);
  pool = {};
  now += ThrottlePools::kChangeAfter;
  pools.Missed("throttle/k", now);
  pools.Missed("throttle/k", now);
  Serve();
  EXPECT_TRUE(pool.exists);
  EXPECT_EQ(described, 2) << "it asks once for both";
}

TEST_F(ThrottlePoolsTest, WithoutTheServiceNobodyWaitsForLong) {
  trouble = UnavailableError("no connection");
  EXPECT_TRUE(Look(kSmall)->is_new);
  now += ThrottlePools::kPatience;
  for (int i = 0; i < 10; ++i) {
    now += Millis(300);
    const auto standing = Look(kSmall);
    ASSERT_TRUE(standing.ok());
    EXPECT_FALSE(standing->exists || standing->is_new);
  }
  trouble = {};
  now += Millis(300);
  Command(kSmall);
  EXPECT_TRUE(Look(kSmall)->exists);
}

TEST_F(ThrottlePoolsTest, ARefusalIsShownAndTriedAgain) {
  trouble = PermissionDeniedError("only administrators");
  Command(kSmall);
  EXPECT_EQ(Look(kSmall).error().code, ErrorCode::kPermissionDenied);
  EXPECT_EQ(described, 1);
  trouble = {};
  now += Seconds(1);
  EXPECT_TRUE(Look(kSmall).ok());
  EXPECT_TRUE(Look(kSmall)->exists);
}

TEST_F(ThrottlePoolsTest, SaysHowToRaiseTheFeatureLevel) {
  trouble = Error{ErrorCode::kUnsupported, "set_pool needs feature level 2", "level", {}};
  Command(kSmall);
  EXPECT_EQ(Look(kSmall).error().message,
            "set_pool needs feature level 2: type `holdfast feature-level 2`");
}

TEST_F(ThrottlePoolsTest, HasAnEnd) {
  for (std::size_t i = 0; i < ThrottlePools::kPoolsMax; ++i) {
    ASSERT_TRUE(pools.Look(std::to_string(i), kSmall, now).ok());
  }
  EXPECT_EQ(pools.Look("more", kSmall, now).error().code, ErrorCode::kOverloaded);
  for (const ThrottlePools::Call& call : pools.TakeCalls()) {
    pools.OnDescribed(call.pool, UnavailableError({}), now);
  }
  EXPECT_TRUE(pools.Look("more", kSmall, now + Seconds(1)).ok()) << "keys without a pool make room";
}

class ThatMakesNone : public ThrottlePoolsTest {
 protected:
  ThatMakesNone() : ThrottlePoolsTest({}) {}
};

TEST_F(ThatMakesNone, SaysWhatToType) {
  Command(kSmall);
  const auto refused = Look(kSmall);
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorCode::kNotFound);
  EXPECT_NE(
      refused.error().message.find("quota create throttle/k --rate 0.5/s --burst 16 --regions eu`"),
      std::string::npos)
      << refused.error().message;
  pool.exists = true;
  pool.spec.limit = {kLarge.rate, kLarge.burst};
  now += Seconds(1);
  EXPECT_TRUE(Look(kSmall).ok());
  EXPECT_TRUE(Look(kSmall)->exists);
  now += Seconds(100);
  EXPECT_TRUE(Look(kSmall)->exists);
  EXPECT_EQ(limit(), kLarge) << "what an administrator has made is left alone";
  EXPECT_EQ(set, 0);
}

}  // namespace
}  // namespace holdfast::agent
