// Tests that an application's own bucket stays within its lease, even if it is slow or misbehaves.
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

class ForeignBucketAdapterTest : public testing::Test {
 protected:
  ForeignBucketAdapterTest() { Renew(Seconds(10)); }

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
  // Advances the clock while renewing the leases.
  void AdvanceTime(Duration time) {
    for (const BootTime end = clock.time + time; clock.time < end;) {
      clock.time = std::min(end, clock.time + Millis(500));
      Renew(Seconds(10));
      bucket.Refresh(clock.time);
    }
  }
  Decision Take(MilliTokens cost) { return bucket.TryTake(cost, clock); }

  TestClock clock;
  LeaseValidity validity;
  std::shared_ptr<TestBucket> foreign = std::make_shared<TestBucket>(clock);
  ForeignBucketAdapter bucket{validity, foreign};
  bool shadow = false;
};

TEST_F(ForeignBucketAdapterTest, DiscardsTheInitialTokens) {
  const auto full = std::make_shared<TestBucket>(clock);
  full->Change({.rate = 1e9, .burst = Tokens(500), .credit = Tokens(500)});
  ForeignBucketAdapter adopted(validity, full);
  EXPECT_EQ(full->Balance(), 0);
  clock.time += Seconds(1);
  EXPECT_EQ(full->Balance(), 0);
  EXPECT_EQ(adopted.TryTake(1, clock).verdict, Verdict::kNoLease);
}

TEST_F(ForeignBucketAdapterTest, FillsAtTheLeasedRateUpToTheLeasedBurst) {
  Resize({Tokens(100), Tokens(50)}, Tokens(5));
  clock.time += Millis(100);
  EXPECT_NEAR(static_cast<double>(Take(0).left), 14'990, 1);  // The refill is 0.1 % low.
  clock.time += Seconds(9);
  EXPECT_TRUE(Take(Tokens(50)).admitted);
  const Decision refused = Take(Tokens(1));
  EXPECT_EQ(refused.verdict, Verdict::kEmpty);
  EXPECT_NEAR(static_cast<double>(refused.retry_after.count()), 10e6, 1e5);
}

TEST_F(ForeignBucketAdapterTest, ASlowPoolKeepsItsRate) {
  Resize({5, Tokens(1)});
  AdvanceTime(Seconds(200));
  EXPECT_NEAR(static_cast<double>(Take(0).left), 999, 1);
}

TEST_F(ForeignBucketAdapterTest, ReportsCutTokensOnce) {
  Resize({0, Tokens(50)}, Tokens(50));
  EXPECT_EQ(Resize({0, Tokens(30)}), Tokens(20));
  EXPECT_EQ(Resize({0, Tokens(30)}), 0);
  EXPECT_EQ(bucket.TakeAll(clock.time), Tokens(30));
  EXPECT_EQ(bucket.TakeAll(clock.time), 0);
  EXPECT_FALSE(Take(1).admitted);
}

class OverreportingBucket final : public TestBucket {
 public:
  using TestBucket::TestBucket;
  std::uint64_t Change(const LeaseTerms& new_terms) override {
    TestBucket::Change(new_terms);
    return ~std::uint64_t{0};
  }
};

TEST_F(ForeignBucketAdapterTest, NeverReturnsMoreThanTheBurst) {
  ForeignBucketAdapter overreporting(validity, std::make_shared<OverreportingBucket>(clock));
  Offer offer;
  offer.size.burst = Tokens(50);
  EXPECT_EQ(overreporting.Resize(offer, clock.time), 0);
  EXPECT_EQ(overreporting.TakeAll(clock.time), Tokens(50));
}

TEST_F(ForeignBucketAdapterTest, PassesOnTheLeaseValidity) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  EXPECT_EQ(foreign->terms.valid_until, clock.time + Seconds(10));
  const BootTime from = foreign->terms.valid_from;
  clock.time += Seconds(3);
  Renew(Seconds(10));
  bucket.Refresh(clock.time);
  EXPECT_EQ(foreign->terms.valid_until, clock.time + Seconds(10));
  EXPECT_EQ(foreign->terms.credit, 0);
  EXPECT_EQ(foreign->terms.valid_from, from);
  clock.time += Seconds(11);
  bucket.DiscardBalance(clock.time);
  EXPECT_EQ(foreign->terms.valid_from, clock.time);
}

TEST_F(ForeignBucketAdapterTest, RefusesAfterExpiryEvenIfTheBucketAdmits) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(10); });
  EXPECT_EQ(Take(Tokens(20)).verdict, Verdict::kNoLease);
  EXPECT_EQ(foreign->Balance(), Tokens(50));
  EXPECT_EQ(Take(Tokens(20)).verdict, Verdict::kNoLease);
  bucket.DiscardBalance(clock.time);
  Renew(Seconds(10));
  EXPECT_EQ(Take(0).left, 0);
}

TEST_F(ForeignBucketAdapterTest, APausedThreadTakesTokensAgain) {
  Resize({Tokens(10), Tokens(50)}, Tokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(5); });
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  EXPECT_FALSE(Take(Tokens(50)).admitted);
  EXPECT_TRUE(Take(Tokens(49)).admitted);
}

class SlowBucket final : public TestBucket {
 public:
  explicit SlowBucket(TestClock& clock) : TestBucket(clock), clock_(clock) {}
  bool TryTake(std::uint64_t cost) override {
    const bool taken = TestBucket::TryTake(cost);
    clock_.time += Millis(20);
    return taken;
  }

 private:
  TestClock& clock_;
};

TEST_F(ForeignBucketAdapterTest, RetriesOfASlowBucketAreBounded) {
  ForeignBucketAdapter slow(validity, std::make_shared<SlowBucket>(clock));
  Offer offer;
  offer.size = {Tokens(1'000), Tokens(50)};
  slow.Resize(offer, clock.time);
  clock.time += Seconds(1);
  EXPECT_EQ(slow.TryTake(Tokens(1), clock).verdict, Verdict::kEmpty);
}

TEST_F(ForeignBucketAdapterTest, LargeCostsAreRefusedAndRemembered) {
  Resize({Tokens(100), Tokens(50)}, Tokens(50));
  EXPECT_EQ(Take(Tokens(6'001)).verdict, Verdict::kAbovePool);
  EXPECT_EQ(Take(Tokens(51)).verdict, Verdict::kAboveBurst);
  Take(Tokens(50));
  const Usage usage = bucket.Refresh(clock.time);
  EXPECT_EQ(usage.requested, Tokens(101));
  EXPECT_EQ(usage.refused, Tokens(51));
  EXPECT_EQ(usage.largest, Tokens(51));
  EXPECT_EQ(usage.balance, 0);
}

TEST_F(ForeignBucketAdapterTest, TheReserveIsSpentAfterTheEnd) {
  Resize({Tokens(100), Tokens(1'000)}, 0, Tokens(20));
  AdvanceTime(Seconds(5));
  EXPECT_NEAR(static_cast<double>(Take(0).left), 475e3, 6e3);
  clock.time += Seconds(10);
  EXPECT_EQ(Take(Tokens(15)).verdict, Verdict::kPaidByReserve);
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kNoLease);
}

TEST_F(ForeignBucketAdapterTest, ShadowLetsThroughAndTakesNothingMore) {
  shadow = true;
  Resize({0, Tokens(50)}, Tokens(5));
  const Decision decision = Take(Tokens(10));
  EXPECT_TRUE(decision.admitted);
  EXPECT_EQ(decision.verdict, Verdict::kEmpty);
  EXPECT_EQ(foreign->Balance(), Tokens(5));
}

class AdoptTest : public testing::Test {
 protected:
  AdoptTest() { manager.BeginIncarnation(1, clock.time); }

  RenewRequest CompleteRenewal(std::vector<Offer> offers = {}) {
    clock.time = std::max(clock.time, manager.NextWake());
    for (;;) {
      if (const auto renew = manager.Poll(clock.time)) {
        manager.OnResponse(
            {.start = 1, .seq = renew->seq, .valid_for = Seconds(10), .offers = std::move(offers)},
            clock.time);
        return *renew;
      }
      clock.time = manager.NextWake();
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
  LeaseManager manager{LeaseManagerOptions{}};
  std::shared_ptr<TestBucket> foreign = std::make_shared<TestBucket>(clock);
};

TEST_F(AdoptTest, OffersAndLeaveRequestsMoveItsTokens) {
  AnyBucket* const api = manager.Adopt("api", foreign, clock.time);
  ASSERT_NE(api, nullptr);
  EXPECT_EQ(api, manager.Find("api"));
  CompleteRenewal({OfferOf(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_TRUE(api->TryTake(Tokens(8), clock).admitted);
  CompleteRenewal({OfferOf(2, {0, Tokens(30)}, 0)});
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(Acknowledgement{"api", 2, Tokens(12)}));
  EXPECT_THAT(manager.Leave(clock.time).balances, ElementsAre(Balance{"api", Tokens(30)}));
  EXPECT_FALSE(api->TryTake(1, clock).admitted);
}

TEST_F(AdoptTest, TakesOverWhatWasOfferedBefore) {
  CompleteRenewal({OfferOf(1, {0, Tokens(50)}, Tokens(40))});
  AnyBucket* const api = manager.Adopt("api", foreign, clock.time);
  ASSERT_NE(api, nullptr);
  EXPECT_EQ(foreign->Balance(), Tokens(40));
  EXPECT_TRUE(api->TryTake(Tokens(40), clock).admitted);
}

TEST_F(AdoptTest, APoolHasOneBucket) {
  EXPECT_EQ(manager.Find("own"), nullptr);
  manager.Add("own");
  EXPECT_EQ(manager.Adopt("own", foreign, clock.time), nullptr);
  EXPECT_NE(manager.Adopt("api", foreign, clock.time), nullptr);
  EXPECT_EQ(manager.Adopt("api", foreign, clock.time), nullptr);
}

}  // namespace
}  // namespace holdfast::bucket
