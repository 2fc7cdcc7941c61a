#include "client/bucket/foreign_bucket_adapter.h"

#include <memory>

#include <gmock/gmock.h>

#include "client/bucket/lease_manager.h"
#include "client/bucket/test_bucket.h"
#include "client/bucket/test_clock.h"

namespace holdfast::bucket {
namespace {

using testing::ElementsAre;

constexpr MilliTokens Tokens(std::uint64_t tokens) {
  return tokens * kOneToken;
}

class AdoptedBucketTest : public testing::Test {
 protected:
  AdoptedBucketTest() { Renew(Seconds(10)); }

  void Renew(Duration valid_for) { validity.Extend(clock.time + valid_for, Seconds(60)); }
  MilliTokens Resize(QuotaSize size, MilliTokens credit = 0, MilliTokens reserve = 0) {
    Offer offer;
    offer.size = size;
    offer.credit = credit;
    offer.reserve = reserve;
    offer.pool_burst = Tokens(6'000);
    offer.shadow = shadow;
    return bucket.Resize(offer, clock.time);
  }
  // With leases that do not end.
  void Pass(Duration time) {
    for (const BootTime end = clock.time + time; clock.time < end;) {
      clock.time = std::min(end, clock.time + Millis(500));
      Renew(Seconds(10));
      bucket.Tend(clock.time);
    }
  }
  Decision Take(MilliTokens cost) { return bucket.TryTake(cost, clock); }

  TestClock clock;
  Validity validity;
  std::shared_ptr<TestBucket> foreign = std::make_shared<TestBucket>(clock);
  AdoptedBucket bucket{validity, foreign};
  bool shadow = false;
};

TEST_F(AdoptedBucketTest, WhatWasInItBeforeIsNobodysLease) {
  const auto full = std::make_shared<TestBucket>(clock);
  full->Change({.rate = 1e9, .burst = Tokens(500), .credit = Tokens(500)});
  AdoptedBucket adopted(validity, full);
  EXPECT_EQ(full->Balance(), 0);
  clock.time += Seconds(1);
  EXPECT_EQ(full->Balance(), 0);
  EXPECT_EQ(adopted.TryTake(1, clock).verdict, Verdict::kNoLease);
}

TEST_F(AdoptedBucketTest, FillsAtTheLeasedRateUpToTheLeasedBurst) {
  Resize({Tokens(100), Tokens(50)}, Tokens(5));
  clock.time += Millis(100);
  EXPECT_NEAR(static_cast<double>(Take(0).left), 14'990, 1);  // 0.1 % low
  clock.time += Seconds(9);
  EXPECT_TRUE(Take(Tokens(50)).admitted);
  const Decision refused = Take(Tokens(1));
  EXPECT_EQ(refused.verdict, Verdict::kEmpty);
  EXPECT_NEAR(static_cast<double>(refused.retry_after.count()), 10e6, 1e5);
}

TEST_F(AdoptedBucketTest, ASlowPoolKeepsItsRate) {
  Resize({5, Tokens(1)});
  Pass(Seconds(200));
  EXPECT_NEAR(static_cast<double>(Take(0).left), 999, 1);
}

TEST_F(AdoptedBucketTest, SaysWhatDidNotFitOnce) {
  Resize({0, Tokens(50)}, Tokens(50));
  EXPECT_EQ(Resize({0, Tokens(30)}), Tokens(20));
  EXPECT_EQ(Resize({0, Tokens(30)}), 0);
  EXPECT_EQ(bucket.TakeAll(clock.time), Tokens(30));
  EXPECT_EQ(bucket.TakeAll(clock.time), 0);
  EXPECT_FALSE(Take(1).admitted);
}

class Boaster final : public TestBucket {
 public:
  using TestBucket::TestBucket;
  std::uint64_t Change(const LeaseTerms& new_terms) override {
    TestBucket::Change(new_terms);
    return ~std::uint64_t{0};
  }
};

TEST_F(AdoptedBucketTest, NobodyGivesBackMoreThanHeHad) {
  AdoptedBucket boasting(validity, std::make_shared<Boaster>(clock));
  Offer offer;
  offer.size.burst = Tokens(50);
  EXPECT_EQ(boasting.Resize(offer, clock.time), 0);
  EXPECT_EQ(boasting.TakeAll(clock.time), Tokens(50));
}

TEST_F(AdoptedBucketTest, IsToldHowLongTheLeaseCounts) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  EXPECT_EQ(foreign->terms.valid_until, clock.time + Seconds(10));
  const BootTime from = foreign->terms.valid_from;
  clock.time += Seconds(3);
  Renew(Seconds(10));
  bucket.Tend(clock.time);
  EXPECT_EQ(foreign->terms.valid_until, clock.time + Seconds(10));
  EXPECT_EQ(foreign->terms.credit, 0);
  EXPECT_EQ(foreign->terms.valid_from, from);
  clock.time += Seconds(11);
  bucket.Void(clock.time);
  EXPECT_EQ(foreign->terms.valid_from, clock.time);
}

TEST_F(AdoptedBucketTest, RefusesFromTheEndOnWhateverTheBucketSays) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(10); });
  EXPECT_EQ(Take(Tokens(20)).verdict, Verdict::kNoLease);
  EXPECT_EQ(foreign->Balance(), Tokens(50));
  EXPECT_EQ(Take(Tokens(20)).verdict, Verdict::kNoLease);
  bucket.Void(clock.time);
  Renew(Seconds(10));
  EXPECT_EQ(Take(0).left, 0);
}

TEST_F(AdoptedBucketTest, AThreadThatWasStoppedPaysAgain) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(5); });
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  EXPECT_FALSE(Take(Tokens(50)).admitted);
  EXPECT_TRUE(Take(Tokens(49)).admitted);
}

class Sluggish final : public TestBucket {
 public:
  explicit Sluggish(TestClock& clock) : TestBucket(clock), clock_(clock) {}
  bool TryTake(std::uint64_t cost) override {
    const bool taken = TestBucket::TryTake(cost);
    clock_.time += Millis(20);
    return taken;
  }

 private:
  TestClock& clock_;
};

TEST_F(AdoptedBucketTest, ABucketThatAlwaysTakesLongIsNotAskedForEver) {
  AdoptedBucket slow(validity, std::make_shared<Sluggish>(clock));
  Offer offer;
  offer.size = {Tokens(1'000), Tokens(50)};
  slow.Resize(offer, clock.time);
  clock.time += Seconds(1);
  EXPECT_EQ(slow.TryTake(Tokens(1), clock).verdict, Verdict::kEmpty);
}

TEST_F(AdoptedBucketTest, LargeCostsAreRefusedAndRemembered) {
  Resize({Tokens(100), Tokens(50)}, Tokens(50));
  EXPECT_EQ(Take(Tokens(6'001)).verdict, Verdict::kAbovePool);
  EXPECT_EQ(Take(Tokens(51)).verdict, Verdict::kAboveBurst);
  Take(Tokens(50));
  const Usage usage = bucket.Tend(clock.time);
  EXPECT_EQ(usage.asked, Tokens(101));
  EXPECT_EQ(usage.refused, Tokens(51));
  EXPECT_EQ(usage.largest, Tokens(51));
  EXPECT_EQ(usage.balance, 0);
}

TEST_F(AdoptedBucketTest, TheReserveIsSpentAfterTheEnd) {
  Resize({Tokens(100), Tokens(1'000)}, 0, Tokens(20));
  Pass(Seconds(5));
  EXPECT_NEAR(static_cast<double>(Take(0).left), 475e3, 6e3);
  clock.time += Seconds(10);
  EXPECT_EQ(Take(Tokens(15)).verdict, Verdict::kPaidByReserve);
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kNoLease);
}

TEST_F(AdoptedBucketTest, ShadowLetsThroughAndTakesNothingMore) {
  shadow = true;
  Resize({0, Tokens(50)}, Tokens(5));
  const Decision decision = Take(Tokens(10));
  EXPECT_TRUE(decision.admitted);
  EXPECT_EQ(decision.verdict, Verdict::kEmpty);
  EXPECT_EQ(foreign->Balance(), Tokens(5));
}

class AdoptTest : public testing::Test {
 protected:
  AdoptTest() { keeper.Begin(1, clock.time); }

  Renew Renewed(std::vector<Offer> offers = {}) {
    clock.time = std::max(clock.time, keeper.NextWake());
    for (;;) {
      if (const auto renew = keeper.Poll(clock.time)) {
        keeper.Take(
            {.start = 1, .seq = renew->seq, .valid_for = Seconds(10), .offers = std::move(offers)},
            clock.time);
        return *renew;
      }
      clock.time = keeper.NextWake();
    }
  }
  static Offer OfferOf(std::uint64_t epoch, QuotaSize size, MilliTokens credit) {
    Offer offer;
    offer.pool = "api";
    offer.epoch = epoch;
    offer.size = size;
    offer.credit = credit;
    return offer;
  }

  TestClock clock;
  Keeper keeper{KeeperOptions{}};
  std::shared_ptr<TestBucket> foreign = std::make_shared<TestBucket>(clock);
};

TEST_F(AdoptTest, ItsTokensComeAndGoWithTheMessages) {
  AnyBucket* const api = keeper.Adopt("api", foreign, clock.time);
  ASSERT_NE(api, nullptr);
  EXPECT_EQ(api, keeper.Find("api"));
  Renewed({OfferOf(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_TRUE(api->TryTake(Tokens(8), clock).admitted);
  Renewed({OfferOf(2, {0, Tokens(30)}, 0)});
  EXPECT_THAT(Renewed().acknowledged, ElementsAre(Acknowledged{"api", 2, Tokens(12)}));
  EXPECT_THAT(keeper.End(clock.time).balances, ElementsAre(Balance{"api", Tokens(30)}));
  EXPECT_FALSE(api->TryTake(1, clock).admitted);
}

TEST_F(AdoptTest, TakesOverWhatWasOfferedBefore) {
  Renewed({OfferOf(1, {0, Tokens(50)}, Tokens(40))});
  AnyBucket* const api = keeper.Adopt("api", foreign, clock.time);
  ASSERT_NE(api, nullptr);
  EXPECT_EQ(foreign->Balance(), Tokens(40));
  EXPECT_TRUE(api->TryTake(Tokens(40), clock).admitted);
}

TEST_F(AdoptTest, APoolHasOneBucket) {
  EXPECT_EQ(keeper.Find("own"), nullptr);
  keeper.Add("own");
  EXPECT_EQ(keeper.Adopt("own", foreign, clock.time), nullptr);
  EXPECT_NE(keeper.Adopt("api", foreign, clock.time), nullptr);
  EXPECT_EQ(keeper.Adopt("api", foreign, clock.time), nullptr);
}

}  // namespace
}  // namespace holdfast::bucket
