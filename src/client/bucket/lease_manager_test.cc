#include "client/bucket/lease_manager.h"

#include <vector>

#include <gmock/gmock.h>

#include "client/bucket/test_clock.h"

namespace holdfast::bucket {
namespace {

using testing::ElementsAre;
using testing::IsEmpty;

constexpr MilliTokens Tokens(std::uint64_t tokens) {
  return tokens * kOneToken;
}
constexpr Duration kValidFor = Seconds(10);

Offer KeeperOffer(std::uint64_t epoch, QuotaSize size, MilliTokens credit = 0) {
  Offer offer;
  offer.pool = "api";
  offer.epoch = epoch;
  offer.size = size;
  offer.credit = credit;
  return offer;
}

class KeeperTest : public testing::Test {
 protected:
  KeeperTest() { keeper.Begin(1, clock.time); }

  // What is sent until then, each with the time since the beginning.
  struct Sent {
    Duration at;
    Renew renew;
  };
  std::vector<Sent> SentWithin(Duration time) {
    std::vector<Sent> sent;
    for (const BootTime end = clock.time + time; keeper.NextWake() < end;) {
      clock.time = std::max(clock.time, keeper.NextWake());
      if (const auto renew = keeper.Poll(clock.time)) {
        sent.push_back({clock.time - begin, *renew});
      }
    }
    clock.time = std::max(clock.time, begin);
    return sent;
  }
  void Answer(const Renew& renew, std::vector<Offer> offers = {}) {
    keeper.Take({.start = renew.start,
                 .seq = renew.seq,
                 .valid_for = kValidFor,
                 .offers = std::move(offers)},
                clock.time);
  }
  // Answers the renewal that is due.
  Renew Renewed(std::vector<Offer> offers = {}) {
    while (true) {
      clock.time = std::max(clock.time, keeper.NextWake());
      if (const auto renew = keeper.Poll(clock.time)) {
        Answer(*renew, std::move(offers));
        return *renew;
      }
    }
  }
  // The first offer, which is acknowledged at once.
  void Lease(QuotaSize size, MilliTokens credit = 0) {
    Renewed({KeeperOffer(1, size, credit)});
    Renewed();
    EXPECT_EQ(clock.time - begin, Millis(100));
  }
  Decision Take(MilliTokens cost) { return pool.TryTake(cost, clock); }

  TestClock clock;
  const BootTime begin = clock.time;
  Keeper keeper{KeeperOptions{}};
  Bucket& pool = keeper.Add("api");
};

TEST_F(KeeperTest, RenewsAtOnceAndThenEachThirdJitteredByATenth) {
  Lease({Tokens(10), Tokens(50)});
  BootTime last = clock.time;
  for (std::uint64_t seq = 3; seq < 50; ++seq) {
    const Renew renew = Renewed();
    EXPECT_EQ(renew.seq, seq);
    EXPECT_GE(clock.time - last, kValidFor / 3 * 9 / 10);
    EXPECT_LE(clock.time - last, kValidFor / 3);
    last = clock.time;
    EXPECT_TRUE(Take(1).verdict == Verdict::kPaid);
  }
}

TEST_F(KeeperTest, RepeatsARenewalUnchangedUntilItIsAnswered) {
  const auto sent = SentWithin(Seconds(5));
  ASSERT_GE(sent.size(), 5);
  for (const Sent& each : sent) {
    EXPECT_EQ(each.renew, sent.front().renew);
  }
  Answer(sent.front().renew);
  EXPECT_EQ(Renewed().seq, 2);
}

TEST_F(KeeperTest, LeasesCountFromTheFirstSending) {
  const auto sent = SentWithin(Seconds(5));
  Answer(sent.back().renew, {KeeperOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  EXPECT_EQ(keeper.validity().LeasesUntil(), begin + kValidFor);
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  clock.time = begin + kValidFor - Duration(1);
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  clock.time = begin + kValidFor;
  EXPECT_EQ(Take(Tokens(1)).verdict, Verdict::kNoLease);
}

TEST_F(KeeperTest, AnAnswerThatComesAgainOrAfterTheEndExtendsNothing) {
  const Renew first = Renewed({KeeperOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  clock.time = begin + Seconds(3);
  Answer(first);
  EXPECT_EQ(keeper.validity().LeasesUntil(), begin + kValidFor);
  const Renew second = *keeper.Poll(begin + Seconds(4));
  Answer(first);
  EXPECT_EQ(keeper.validity().LeasesUntil(), begin + kValidFor);
  clock.time = begin + Seconds(60);
  Answer(second);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(KeeperTest, ARenewalChangesNoSizeAndNoBalance) {
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  Take(Tokens(20));
  for (int i = 0; i < 20; ++i) {  // more than 30 seconds
    Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
    EXPECT_EQ(Take(0).left, Tokens(30));
  }
}

TEST_F(KeeperTest, BalancesAreVoidAfterAGap) {
  Renewed({KeeperOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  clock.time += Seconds(11);
  Renewed();
  ASSERT_TRUE(keeper.over()) << "the coordinator may have forgotten the lease";
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
  keeper.Begin(2, clock.time);
  Renewed({KeeperOffer(2, {Tokens(10), Tokens(50)})});
  EXPECT_EQ(Take(0).left, 0);
  clock.time += Seconds(1);
  EXPECT_EQ(Take(0).left, 9'990);
}

TEST_F(KeeperTest, AGapWithoutLeasesNeedsNoNewStart) {
  Renewed();
  clock.time += Seconds(11);
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_TRUE(Take(Tokens(1)).admitted);
}

TEST_F(KeeperTest, OffersInTheResponseToAnEarlierCopyAreIgnored) {
  const Renew first = Renewed();
  Answer(first, {KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(KeeperTest, AnOfferIsAppliedOnceAndAcknowledgedUntilThatIsHeard) {
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  const Offers smaller{.start = 1, .offers = {KeeperOffer(2, {0, Tokens(30)})}};
  keeper.Take(smaller, clock.time);
  keeper.Take(smaller, clock.time);
  const Acknowledged receipt{"api", 2, Tokens(20)};
  for (const Sent& sent : SentWithin(Seconds(4))) {
    EXPECT_THAT(sent.renew.acknowledged, ElementsAre(receipt)) << "it was not answered";
  }
  EXPECT_THAT(Renewed().acknowledged, ElementsAre(receipt));
  EXPECT_THAT(Renewed(smaller.offers).acknowledged, IsEmpty());
  EXPECT_THAT(Renewed().acknowledged, ElementsAre(receipt)) << "the offer came again";
  const Offers larger{.start = 1, .offers = {KeeperOffer(3, {0, Tokens(40)}, Tokens(10))}};
  keeper.Take(larger, clock.time);
  keeper.Take(smaller, clock.time);
  keeper.Take(larger, clock.time);
  EXPECT_EQ(Take(0).left, Tokens(40));
  EXPECT_THAT(Renewed().acknowledged, ElementsAre(Acknowledged{"api", 3, 0}));
  EXPECT_EQ(keeper.Applied("api")->size.burst, Tokens(40));
  EXPECT_EQ(keeper.Applied("other"), nullptr);
}

TEST_F(KeeperTest, AnOfferExtendsNothing) {
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  clock.time += kValidFor;
  keeper.Take(Offers{.start = 1, .offers = {KeeperOffer(2, {0, Tokens(60)}, Tokens(10))}},
              clock.time);
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(KeeperTest, OffersForAPoolThatNobodyAskedForAreKept) {
  Offer other = KeeperOffer(1, {0, Tokens(5)}, Tokens(5));
  other.pool = "other";
  Renewed({other});
  EXPECT_TRUE(keeper.Add("other").TryTake(Tokens(5), clock).admitted);
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(KeeperTest, ASmallerLeaseIsAcknowledgedSoonSinceOthersWait) {
  Renewed({KeeperOffer(1, {Tokens(10), Tokens(50)})});
  keeper.Take(Offers{.start = 1, .offers = {KeeperOffer(2, {Tokens(5), Tokens(50)})}}, clock.time);
  EXPECT_THAT(Renewed().acknowledged, ElementsAre(Acknowledged{"api", 2, 0}));
  EXPECT_EQ(clock.time - begin, Millis(100));
}

TEST_F(KeeperTest, AnOfferThatWaitsIsAskedForAtMostTenTimesASecond) {
  Renewed();
  for (int i = 1; i <= 10; ++i) {
    keeper.Nudge();
    Renewed();
    EXPECT_EQ(clock.time - begin, i * Millis(100));
  }
}

TEST_F(KeeperTest, AFirstRequestAsksForALease) {
  Renewed();
  clock.time += Millis(100);
  EXPECT_EQ(Take(Tokens(3)).verdict, Verdict::kNoLease);
  const Renew renew = Renewed();
  EXPECT_EQ(clock.time - begin, Seconds(1));
  ASSERT_EQ(renew.demand.size(), 1);
  EXPECT_EQ(renew.demand[0], (Demand{"api", Tokens(3), Tokens(3), Tokens(3)}));
}

TEST_F(KeeperTest, ACostAboveTheBurstGoesWithAnUrgentRenewal) {
  Lease({0, Tokens(50)}, Tokens(50));
  EXPECT_EQ(Take(Tokens(2'500)).verdict, Verdict::kAboveBurst);
  EXPECT_EQ(Renewed().demand.at(0).largest, Tokens(2'500));
  EXPECT_EQ(clock.time - begin, Millis(1'100));
  Renewed();
  EXPECT_GE(clock.time - begin, Seconds(4));
}

TEST_F(KeeperTest, ACostAboveTheBurstWaitsUntilItIsPaid) {
  Lease({0, Tokens(50)}, Tokens(50));
  Take(Tokens(60));
  Renewed();
  EXPECT_EQ(Renewed({KeeperOffer(2, {0, Tokens(60)}, Tokens(10))}).demand.at(0).largest,
            Tokens(60));
  EXPECT_EQ(Renewed().demand.at(0).largest, Tokens(60)) << "it has the burst, and was not back yet";
  EXPECT_TRUE(Take(Tokens(60)).admitted);
  EXPECT_EQ(Renewed().demand.at(0).largest, 0);
}

TEST_F(KeeperTest, ACostThatNobodyTriesAgainIsForgotten) {
  Lease({0, Tokens(50)}, Tokens(50));
  Take(Tokens(60));
  while (!Renewed().demand.empty()) {
  }
  EXPECT_GE(clock.time - begin, Seconds(20));
  EXPECT_LE(clock.time - begin, Seconds(25));
}

TEST_F(KeeperTest, AStepOfDemandIsToldAtMostOnceASecondAndOnlyOnce) {
  Lease({Tokens(100), Tokens(50)});
  std::vector<Duration> sent;
  while (clock.time < begin + Seconds(20)) {
    clock.time += Millis(2);
    Take(Tokens(1));  // 500 a second
    if (const auto renew = keeper.Poll(clock.time)) {
      EXPECT_NEAR(static_cast<double>(renew->demand.at(0).asked), 500e3, 10e3);
      sent.push_back(clock.time - begin);
      Answer(*renew);
    }
  }
  EXPECT_EQ(sent.at(0), Millis(1'100));
  EXPECT_GE(sent.at(1), Seconds(4));
  EXPECT_LE(sent.size(), 7);
}

TEST_F(KeeperTest, ALeaseThatIsNotUsedAnyMoreIsToldSoon) {
  Renewed({KeeperOffer(1, {Tokens(100), Tokens(50)})});
  for (int i = 0; i < 3'500; ++i) {
    clock.time += Millis(10);
    Take(Tokens(1));
    if (const auto renew = keeper.Poll(clock.time)) {
      Answer(*renew);
    }
  }
  const BootTime stopped = clock.time;
  while (!Renewed().demand.empty()) {
  }
  EXPECT_LE(clock.time - stopped, Millis(3'100));
  Renewed();
  EXPECT_GE(clock.time - stopped, Seconds(4));
}

TEST_F(KeeperTest, MessagesOfAnOlderStartChangeNothing) {
  const Renew old = Renewed({KeeperOffer(5, {0, Tokens(50)}, Tokens(50))});
  keeper.Begin(2, clock.time);
  EXPECT_FALSE(Take(1).admitted);
  Answer(old, {KeeperOffer(6, {0, Tokens(60)}, Tokens(10))});
  keeper.Take(Offers{.start = 1, .offers = {KeeperOffer(7, {0, Tokens(70)})}}, clock.time);
  EXPECT_EQ(keeper.Applied("api")->epoch, 0);
  const Renew renew = Renewed({KeeperOffer(1, {Tokens(10), Tokens(50)})});
  EXPECT_EQ(renew.start, 2);
  EXPECT_EQ(renew.seq, 1);
  EXPECT_TRUE(renew.acknowledged.empty());
  EXPECT_EQ(Take(0).left, 0);
}

TEST_F(KeeperTest, WhoIsToldThatItIsOverStopsAndBeginsAnew) {
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  keeper.Take({.start = 1, .seq = 1, .valid_for = kValidFor, .offers = {}, .over = true},
              clock.time);
  EXPECT_TRUE(keeper.over());
  EXPECT_FALSE(Take(1).admitted);
  EXPECT_EQ(keeper.Poll(clock.time + Seconds(60)), std::nullopt);
  keeper.Begin(2, clock.time);
  EXPECT_FALSE(keeper.over());
  Renewed();
  // Nobody has offered it again.
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(KeeperTest, TheReserveOutlivesANewStart) {
  Offer offer = KeeperOffer(1, {Tokens(100), Tokens(50)});
  offer.reserve = Tokens(10);
  Renewed({offer});
  for (int i = 0; i < 5; ++i) {
    Renewed();
  }
  keeper.Begin(2, clock.time);
  EXPECT_EQ(Take(Tokens(4)).verdict, Verdict::kPaidByReserve);
  Renewed({offer});
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kEmpty);
  clock.time += kValidFor;
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kPaidByReserve);
  EXPECT_FALSE(Take(Tokens(6)).admitted);
}

TEST_F(KeeperTest, AReserveThatANewStartIsNotOfferedAgainIsDropped) {
  Offer offer = KeeperOffer(1, {Tokens(100), Tokens(50)});
  offer.reserve = Tokens(10);
  Renewed({offer});
  for (int i = 0; i < 5; ++i) {
    Renewed();
  }
  keeper.Begin(2, clock.time);
  Renewed();  // The service was restored from a backup that does not have this agent.
  clock.time += kValidFor;
  EXPECT_FALSE(Take(Tokens(1)).admitted);
}

TEST_F(KeeperTest, TheFarewellHasTheBalancesAndEndsEverything) {
  Offer offer = KeeperOffer(1, {Tokens(10), Tokens(50)}, Tokens(50));
  offer.reserve = Tokens(10);
  Renewed({offer});
  Take(Tokens(8));
  const Farewell farewell = keeper.End(clock.time);
  EXPECT_EQ(farewell.start, 1);
  EXPECT_THAT(farewell.balances, ElementsAre(Balance{"api", Tokens(42)}));
  clock.time += Seconds(1);
  EXPECT_FALSE(Take(1).admitted);
  EXPECT_EQ(keeper.Poll(clock.time + Seconds(60)), std::nullopt);
  EXPECT_EQ(keeper.NextWake(), BootTime::max());
}

TEST_F(KeeperTest, AFarewellAfterTheEndReturnsNothing) {
  Renewed({KeeperOffer(1, {0, Tokens(50)}, Tokens(50))});
  clock.time += kValidFor;
  EXPECT_TRUE(keeper.End(clock.time).balances.empty());
}

}  // namespace
}  // namespace holdfast::bucket
