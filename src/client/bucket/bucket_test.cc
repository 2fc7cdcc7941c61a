// Tests the built-in bucket on one thread, with a clock that the test controls.
#include "client/bucket/bucket.h"

#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "client/bucket/lease_manager.h"
#include "client/bucket/test_clock.h"
#include "common/base/planted.h"

namespace holdfast::bucket {
namespace {

constexpr MilliTokens WholeTokens(std::uint64_t tokens) {
  return tokens * kOneToken;
}

class BucketTest : public testing::Test {
 protected:
  // The leases are valid for ten seconds.
  BucketTest() { Renew(Seconds(10)); }

  void Renew(Duration valid_for) { validity.Extend(clock.time + valid_for, Seconds(60)); }

  MilliTokens Resize(QuotaSize size, MilliTokens credit = 0, MilliTokens reserve = 0) {
    offer.epoch++;
    offer.size = size;
    offer.credit = credit;
    offer.reserve = reserve;
    return bucket.Resize(offer, clock.time);
  }
  // Advances the clock while renewing and refreshing, as the LeaseManager does.
  void AdvanceTime(Duration time) {
    for (const BootTime end = clock.time + time; clock.time < end;) {
      clock.time = std::min(end, clock.time + Millis(500));
      Renew(Seconds(10));
      bucket.Refresh(clock.time);
    }
  }
  Decision Take(MilliTokens cost) { return bucket.TryTake(cost, clock); }
  MilliTokens Left() { return Take(0).left; }

  TestClock clock;
  LeaseValidity validity;
  Bucket bucket{validity};
  Offer offer;
};

TEST_F(BucketTest, NothingIsAdmittedWithoutALease) {
  const Decision decision = Take(WholeTokens(1));
  EXPECT_FALSE(decision.admitted);
  EXPECT_EQ(decision.verdict, Verdict::kNoLease);
  EXPECT_EQ(decision.retry_after, Seconds(1));
  EXPECT_FALSE(Take(WholeTokens(1)).admitted);
}

TEST_F(BucketTest, BeginsEmptyAndFillsAtItsRate) {
  Resize({WholeTokens(100), WholeTokens(50)});
  EXPECT_EQ(Take(1).verdict, Verdict::kEmpty);
  clock.time += Millis(100);
  EXPECT_EQ(Left(), 9'990);  // The refill is 0.1 % low.
  EXPECT_TRUE(Take(WholeTokens(9)).admitted);
  EXPECT_EQ(Left(), 990);
}

TEST_F(BucketTest, FillsUpToItsBurst) {
  Resize({WholeTokens(100), WholeTokens(50)});
  clock.time += Seconds(9);
  EXPECT_EQ(Left(), WholeTokens(50));
  EXPECT_TRUE(Take(WholeTokens(50)).admitted);
  EXPECT_FALSE(Take(1).admitted);
}

// A fixed-window limiter would admit twice its limit around a window's edge.
TEST_F(BucketTest, NoIntervalHasMoreThanRateAndBurst) {
  Resize({WholeTokens(10), WholeTokens(60)}, WholeTokens(60));
  MilliTokens admitted = 0;
  for (int i = 0; i < 200; ++i) {
    admitted += Take(WholeTokens(1)).admitted ? WholeTokens(1) : 0;
    clock.time += Millis(10);
  }
  EXPECT_EQ(admitted, WholeTokens(60 + 19));
}

TEST_F(BucketTest, AMillionASecondIsExact) {
  Resize({WholeTokens(1'000'000), WholeTokens(1'000'000)});
  clock.time += std::chrono::microseconds(1);
  EXPECT_EQ(Left(), 999);
  clock.time += std::chrono::microseconds(999);
  EXPECT_EQ(Left(), 999'000);
}

TEST_F(BucketTest, TheSlowestRateAndTheFastestWork) {
  Resize({1, WholeTokens(1)});
  AdvanceTime(Seconds(10'011));
  EXPECT_EQ(Left(), WholeTokens(1));
  Resize({kMilliTokensMax, kMilliTokensMax});
  AdvanceTime(Seconds(2));
  EXPECT_TRUE(Take(kMilliTokensMax).admitted);
  EXPECT_FALSE(Take(kMilliTokensMax).admitted);
}

TEST_F(BucketTest, HalfADayWithoutARequestOverflowsNothing) {
  for (const MilliTokens rate : {WholeTokens(500), kMilliTokensMax}) {
    Resize({rate, rate});
    AdvanceTime(Seconds(12 * 3600));
    EXPECT_EQ(Left(), rate);
    EXPECT_TRUE(Take(rate).admitted);
    EXPECT_FALSE(Take(rate).admitted);
  }
}

TEST_F(BucketTest, AClockThatStepsBackNeitherGivesNorTakes) {
  Resize({WholeTokens(100), WholeTokens(50)}, WholeTokens(50));
  clock.time -= Seconds(5);
  EXPECT_EQ(Left(), WholeTokens(50));
  EXPECT_TRUE(Take(WholeTokens(50)).admitted);
  const Decision refused = Take(WholeTokens(1));
  EXPECT_FALSE(refused.admitted);
  EXPECT_LT(refused.retry_after, Millis(11));
  clock.time += Seconds(5);
  EXPECT_EQ(Left(), 0);
}

TEST_F(BucketTest, ACostOfZeroTakesNothing) {
  Resize({WholeTokens(1), WholeTokens(5)}, WholeTokens(3));
  for (int i = 0; i < 3; ++i) {
    const Decision look = Take(0);
    EXPECT_TRUE(look.admitted);
    EXPECT_EQ(look.left, WholeTokens(3));
  }
  clock.time += Seconds(10);
  EXPECT_EQ(Take(0).verdict, Verdict::kNoLease);
}

TEST_F(BucketTest, ACostAboveTheBurstIsRefusedAndRemembered) {
  Resize({WholeTokens(100), WholeTokens(50)}, WholeTokens(50));
  const Decision decision = Take(WholeTokens(51));
  EXPECT_FALSE(decision.admitted);
  EXPECT_EQ(decision.verdict, Verdict::kAboveBurst);
  EXPECT_GT(decision.retry_after, Duration{});
  EXPECT_EQ(Left(), WholeTokens(50));
  EXPECT_EQ(bucket.Refresh(clock.time).largest, WholeTokens(51));
  EXPECT_EQ(bucket.Refresh(clock.time).largest, 0);
}

TEST_F(BucketTest, ACostAboveThePoolTakesNothingAndIsNotRetried) {
  offer.pool_burst = WholeTokens(6'000);
  Resize({WholeTokens(100), WholeTokens(50)}, WholeTokens(50));
  for (const MilliTokens cost : {WholeTokens(6'001), kMilliTokensMax + 1, ~MilliTokens{0}}) {
    const Decision decision = Take(cost);
    EXPECT_EQ(decision.verdict, Verdict::kAbovePool);
    EXPECT_FALSE(decision.admitted);
    EXPECT_EQ(decision.retry_after, Duration{});
  }
  EXPECT_EQ(Take(WholeTokens(6'000)).verdict, Verdict::kAboveBurst);
  EXPECT_EQ(Left(), WholeTokens(50));
  EXPECT_EQ(bucket.Refresh(clock.time).requested, WholeTokens(6'000));
}

TEST_F(BucketTest, ARetryAfterTheAdvisedTimeIsAdmitted) {
  for (const MilliTokens rate :
       {MilliTokens{7}, WholeTokens(3), WholeTokens(166), WholeTokens(1'000'000)}) {
    Resize({rate, WholeTokens(60)}, WholeTokens(1));
    Take(Left());
    const MilliTokens cost = std::min(rate * 20, WholeTokens(50));
    const Decision refused = Take(cost);
    ASSERT_EQ(refused.verdict, Verdict::kEmpty);
    Renew(Seconds(600));
    clock.time += refused.retry_after - Duration(3);
    EXPECT_FALSE(Take(cost).admitted) << rate;
    clock.time += Duration(3);
    EXPECT_TRUE(Take(cost).admitted) << rate;
  }
}

TEST_F(BucketTest, TheRetryTimeOfASlowRateIsNotCapped) {
  Resize({1, WholeTokens(50)});
  EXPECT_NEAR(static_cast<double>(Take(WholeTokens(50)).retry_after / Seconds(1)), 50'050, 50);
}

TEST_F(BucketTest, RequestsThatAreRefusedTogetherAllPassTheirRetry) {
  Resize({WholeTokens(30), WholeTokens(30)});
  std::vector<BootTime> retries(90);
  for (BootTime& retry : retries) {
    retry = clock.time + Take(WholeTokens(1)).retry_after;
  }
  for (const BootTime retry : retries) {
    clock.time = retry;
    EXPECT_TRUE(Take(WholeTokens(1)).admitted);
  }
  for (int i = 0; i < 10'000; ++i) {
    ASSERT_LE(Take(WholeTokens(1)).retry_after, Millis(5'040)) << "a flood adds at most 5 s";
  }
}

TEST_F(BucketTest, ADebtIsCappedAndPaidByRefillsAndCredits) {
  offer.pool_burst = WholeTokens(100);
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  EXPECT_EQ(bucket.Charge(WholeTokens(20), clock).left, WholeTokens(30));
  const ChargeResult charged = bucket.Charge(WholeTokens(150), clock);
  EXPECT_EQ(charged.debt, WholeTokens(100));
  EXPECT_EQ(charged.dropped, WholeTokens(20));
  EXPECT_FALSE(Take(0).admitted);
  EXPECT_EQ(Take(WholeTokens(10)).retry_after / Seconds(1), 11);
  Resize({WholeTokens(10), WholeTokens(90)}, WholeTokens(40));
  EXPECT_EQ(bucket.Debt(clock), WholeTokens(60));
  AdvanceTime(Seconds(7));
  EXPECT_EQ(bucket.Debt(clock), 0);
  EXPECT_EQ(Left(), 9'930);
}

TEST_F(BucketTest, AResizeThatWasDelayedForgivesNothing) {
  offer.pool_burst = WholeTokens(10);
  Resize({WholeTokens(1000), WholeTokens(10)});
  bucket.Charge(WholeTokens(1), clock);
  const BootTime before_the_pause = clock.time;
  for (int i = 0; i < 100; ++i) {
    clock.time += Millis(1);
    while (Take(WholeTokens(1)).admitted) {
    }
  }
  const MilliTokens left = Left();
  bucket.Resize(offer, before_the_pause);
  EXPECT_EQ(Left(), left);
}

TEST_F(BucketTest, AnExpiredLeasePaysNoDebt) {
  Resize({WholeTokens(1), WholeTokens(50)});
  bucket.Charge(WholeTokens(30), clock);
  clock.time += Seconds(100);
  EXPECT_EQ(bucket.Refresh(clock.time).debt, 20'010);
  bucket.DiscardBalance(clock.time);
  Renew(Seconds(10));
  EXPECT_EQ(bucket.Debt(clock), 20'010);
}

TEST_F(BucketTest, ADebtBlocksTheReserveAndTheLanes) {
  Resize({WholeTokens(1000), WholeTokens(100'000)}, WholeTokens(100'000), WholeTokens(10));
  AdvanceTime(Seconds(2));
  bucket.SimulateContention();
  const MilliTokens left = Take(WholeTokens(1)).left;
  EXPECT_GT(bucket.Charge(left + WholeTokens(50'000), clock).debt, 0);
  EXPECT_FALSE(Take(1).admitted);
  clock.time += Seconds(11);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(BucketTest, WithoutARateTheAdviceToWaitIsBounded) {
  Resize({0, WholeTokens(50)}, WholeTokens(1));
  EXPECT_TRUE(Take(WholeTokens(1)).admitted);
  EXPECT_EQ(Take(WholeTokens(1)).retry_after, kRetryMax);
}

TEST_F(BucketTest, WhenTheLeaseHasEndedTheAdviceIsTheNextRenewal) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  clock.time += Seconds(10);
  validity.ExpectRenewal(clock.time + Seconds(2));
  const Decision decision = Take(WholeTokens(5));
  EXPECT_EQ(decision.verdict, Verdict::kNoLease);
  EXPECT_NEAR(static_cast<double>(decision.retry_after.count()), 2.5e9, 1e6);
}

TEST_F(BucketTest, TokensThatAreTakenAfterTheEndAreRefusedAndGone) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(10); });
  EXPECT_EQ(Take(WholeTokens(20)).verdict, Verdict::kNoLease);
  Renew(Seconds(10));  // As if the lease had been renewed in time.
  EXPECT_EQ(Left(), WholeTokens(50));
  clock.StopBefore(2, [this] { clock.time += Seconds(10); });
  bucket.Refresh(clock.time);
  EXPECT_FALSE(Take(WholeTokens(50)).admitted);
  clock.time -= Seconds(10);
  EXPECT_EQ(Left(), 0);
}

TEST_F(BucketTest, APausedThreadPaysWithValidTokens) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  // The token overflows while the thread is paused. Unless it takes another, 51 are admitted at
  // once.
  clock.StopBefore(2, [this] { clock.time += Seconds(5); });
  EXPECT_TRUE(Take(WholeTokens(1)).admitted);
  EXPECT_FALSE(Take(WholeTokens(50)).admitted);
  EXPECT_TRUE(Take(WholeTokens(49)).admitted);
}

TEST_F(BucketTest, ANewRateKeepsTheBalance) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(20));
  clock.time += Seconds(1);
  Resize({WholeTokens(1'000), WholeTokens(50)});
  EXPECT_EQ(Left(), WholeTokens(20) + 9'990);
  Resize({WholeTokens(1), WholeTokens(50)});
  EXPECT_EQ(Left(), WholeTokens(20) + 9'990);
  EXPECT_TRUE(Take(WholeTokens(29)).admitted);
}

TEST_F(BucketTest, ASmallerBurstCutsWhatDoesNotFitOnce) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(30));
  clock.time += Seconds(1);
  EXPECT_EQ(Resize({WholeTokens(10), WholeTokens(25)}), WholeTokens(5) + 9'990);
  EXPECT_EQ(Left(), WholeTokens(25));
  EXPECT_EQ(Resize({WholeTokens(10), WholeTokens(25)}), 0);
  EXPECT_EQ(Resize({WholeTokens(10), 0}), WholeTokens(25));
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(BucketTest, ALargerBurstBringsTheCreditAndNothingElse) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  clock.time += Seconds(5);  // 50 tokens overflow and are lost.
  Resize({WholeTokens(10), WholeTokens(100)}, WholeTokens(20));
  EXPECT_EQ(Left(), WholeTokens(70));
}

TEST_F(BucketTest, APausedThreadDoesNotTakeCutTokens) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  MilliTokens cut = 0;
  clock.StopBefore(2, [&] { cut = Resize({WholeTokens(10), 0}); });
  const Decision decision = Take(WholeTokens(30));
  EXPECT_FALSE(decision.admitted);
  EXPECT_EQ(cut, WholeTokens(20));
}

TEST_F(BucketTest, BlocksAreNeitherLostNorSpentTwice) {
  for (const MilliTokens cost :
       {MilliTokens{99}, MilliTokens{777}, WholeTokens(1), WholeTokens(3), WholeTokens(16)}) {
    const MilliTokens all = WholeTokens(10'000);
    Resize({0, all}, all);
    MilliTokens taken = 0;
    do {
      bucket.SimulateContention();
    } while (Take(cost).admitted && (taken += cost) < WholeTokens(9'000));
    // The thread's lane holds less than a block, which it can still spend.
    EXPECT_LE(Left(), all - taken);
    EXPECT_GT(Left() + WholeTokens(66), all - taken);
    while (Take(cost).admitted) {
      taken += cost;
    }
    EXPECT_LE(taken, all);
    // The remainders in the lane and in the balance are each less than one cost.
    EXPECT_GE(taken + 2 * cost, all);
    Resize({}, 0);
  }
}

TEST_F(BucketTest, NoBlockIsLostWhereverTheBalanceBegins) {
  // The large request is paid from the balance, which shifts the balance's start through a whole
  // block.
  for (MilliTokens large = WholeTokens(70); large < WholeTokens(140); large += 250) {
    const MilliTokens all = WholeTokens(5'000);
    Resize({0, all}, all);
    bucket.SimulateContention();
    ASSERT_TRUE(Take(WholeTokens(1)).admitted);
    ASSERT_TRUE(Take(large).admitted);
    MilliTokens taken = WholeTokens(1) + large;
    while (Take(WholeTokens(1)).admitted) {
      taken += WholeTokens(1);
    }
    EXPECT_LE(taken, all) << large;
    EXPECT_GT(taken + WholeTokens(2), all) << large;
    Resize({}, 0);
  }
}

TEST_F(BucketTest, BlocksOverflowAndExpireLikeTheBalance) {
  const QuotaSize size{WholeTokens(10'000), WholeTokens(10'000)};
  Resize(size, size.burst);
  bucket.SimulateContention();
  Take(WholeTokens(1));
  clock.time += Seconds(2);
  std::uint64_t admitted = 0;
  while (Take(WholeTokens(1)).admitted) {
    ++admitted;
  }
  EXPECT_LE(admitted, 10'000);
  EXPECT_GT(admitted, 9'990);

  // A larger burst does not bring the block back.
  Resize(size, size.burst);
  bucket.SimulateContention();
  Take(WholeTokens(1));
  clock.time += Seconds(2);
  Resize({0, WholeTokens(40'000)});
  for (admitted = 0; Take(WholeTokens(1)).admitted;) {
    ++admitted;
  }
  EXPECT_LE(admitted, 10'000);

  Resize(size, size.burst);
  bucket.SimulateContention();
  Take(WholeTokens(1));
  bucket.DiscardBalance(clock.time);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(BucketTest, TheBalanceIsDiscardedAfterALeaseGap) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  clock.time += Seconds(11);
  bucket.DiscardBalance(clock.time);
  Renew(Seconds(10));
  EXPECT_EQ(Left(), 0);
  clock.time += Seconds(1);
  EXPECT_EQ(Left(), 9'990);
}

TEST_F(BucketTest, AThreadPausedOverALeaseGapGetsNothing) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  clock.StopBefore(2, [this] {
    clock.time += Seconds(11);
    bucket.DiscardBalance(clock.time);
    Renew(Seconds(10));
  });
  EXPECT_FALSE(Take(WholeTokens(30)).admitted);
  EXPECT_EQ(Left(), 0);
}

TEST_F(BucketTest, TakeAllEmptiesTheBucket) {
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  Take(WholeTokens(8));
  EXPECT_EQ(bucket.TakeAll(clock.time), WholeTokens(42));
  EXPECT_EQ(bucket.TakeAll(clock.time), 0);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(BucketTest, TheReserveFillsWithATenthOfTheRefill) {
  Resize({WholeTokens(100), WholeTokens(1'000)}, 0, WholeTokens(20));
  AdvanceTime(Seconds(1));
  EXPECT_NEAR(static_cast<double>(Left()), 90e3, 200);
  clock.time += Seconds(10);
  // The last half second of filling has not been applied yet.
  EXPECT_NEAR(static_cast<double>(Left()), 5e3, 100);
}

TEST_F(BucketTest, TheReserveIsSpentOnceAfterTheEndAndForAMinute) {
  Resize({WholeTokens(100), WholeTokens(50)}, 0, WholeTokens(20));
  AdvanceTime(Seconds(5));
  EXPECT_TRUE(Take(WholeTokens(50)).admitted);
  // The reserve is not spent while there is a lease.
  EXPECT_EQ(Take(WholeTokens(5)).verdict, Verdict::kEmpty);
  clock.time += Seconds(10);
  EXPECT_EQ(Take(WholeTokens(15)).verdict, Verdict::kPaidByReserve);
  EXPECT_EQ(Take(WholeTokens(6)).verdict, Verdict::kNoLease);
  EXPECT_TRUE(Take(WholeTokens(4)).admitted);
  clock.time += Seconds(60);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(BucketTest, ASecondGapSpendsOnlyWhatTheReserveRegained) {
  Resize({WholeTokens(100), WholeTokens(50)}, 0, WholeTokens(20));
  AdvanceTime(Seconds(5));
  clock.time += Seconds(10);
  EXPECT_TRUE(Take(WholeTokens(20)).admitted);
  bucket.DiscardBalance(clock.time);
  Renew(Seconds(10));
  clock.time += Seconds(10);
  EXPECT_FALSE(Take(1).admitted);
  bucket.DiscardBalance(clock.time);
  AdvanceTime(Millis(1'500));
  clock.time += Seconds(10);
  EXPECT_NEAR(static_cast<double>(Left()), 10e3, 100);
}

TEST_F(BucketTest, ASmallerReserveIsCutWithTheBurst) {
  Resize({WholeTokens(100), WholeTokens(50)}, 0, WholeTokens(20));
  AdvanceTime(Seconds(5));
  EXPECT_EQ(Resize({WholeTokens(100), WholeTokens(45)}, 0, WholeTokens(12)), WholeTokens(5 + 8));
}

TEST_F(BucketTest, ShadowLetsThroughCountsAndTakesNothingMore) {
  offer.shadow = true;
  Resize({WholeTokens(10), WholeTokens(50)}, WholeTokens(50));
  EXPECT_EQ(Take(WholeTokens(45)).verdict, Verdict::kPaid);
  const Decision decision = Take(WholeTokens(10));
  EXPECT_TRUE(decision.admitted);
  EXPECT_EQ(decision.verdict, Verdict::kEmpty);
  EXPECT_EQ(decision.retry_after, Duration{});
  EXPECT_EQ(Left(), WholeTokens(5));
  EXPECT_EQ(bucket.Refresh(clock.time).refused, WholeTokens(10));
  clock.time += Seconds(20);
  EXPECT_TRUE(Take(WholeTokens(1)).admitted);
  offer.shadow = false;
  Resize({WholeTokens(10), WholeTokens(50)});
  EXPECT_FALSE(Take(WholeTokens(10)).admitted);
}

TEST(FirstLease, IsFetchedByAnEarlyRenewal) {
  TestClock clock;
  LeaseManager manager({});
  manager.BeginIncarnation(1, clock.time);
  const auto renew = [&] {
    const std::optional<RenewRequest> sent = manager.Poll(clock.time);
    if (sent.has_value()) {
      manager.OnResponse({.start = 1, .seq = sent->seq, .valid_for = Seconds(10), .offers = {}},
                         clock.time);
    }
    clock.time += Seconds(1);
    return sent;
  };
  ASSERT_TRUE(renew().has_value());
  EXPECT_FALSE(manager.Add("api").TryTake(kOneToken, clock).admitted);
  const std::optional<RenewRequest> asks = renew();
  ASSERT_TRUE(asks.has_value());
  ASSERT_EQ(asks->demand.size(), 1U);
  EXPECT_EQ(asks->demand[0].largest, kOneToken);
  EXPECT_TRUE(renew().has_value()) << "the first offer comes with the next response";
  EXPECT_FALSE(renew().has_value()) << "an unknown pool must not cause fast renewals forever";
}

}  // namespace
}  // namespace holdfast::bucket
