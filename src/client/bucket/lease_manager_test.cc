// Tests the agent's side of the quota protocol: renewal timing, offers, incarnations and leaving.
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

Offer MakeOffer(std::uint64_t epoch, QuotaSize size, MilliTokens credit = 0) {
  Offer offer;
  offer.pool = "api";
  offer.epoch = epoch;
  offer.size = size;
  offer.credit = credit;
  return offer;
}

class LeaseManagerTest : public testing::Test {
 protected:
  LeaseManagerTest() { manager.BeginIncarnation(1, clock.time); }

  // A renewal that was sent, with the time since the test began.
  struct Sent {
    Duration at;
    RenewRequest renew;
  };
  std::vector<Sent> SentWithin(Duration time) {
    std::vector<Sent> sent;
    for (const BootTime end = clock.time + time; manager.NextWake() < end;) {
      clock.time = std::max(clock.time, manager.NextWake());
      if (const auto renew = manager.Poll(clock.time)) {
        sent.push_back({clock.time - begin, *renew});
      }
    }
    clock.time = std::max(clock.time, begin);
    return sent;
  }
  void Respond(const RenewRequest& renew, std::vector<Offer> offers = {}) {
    manager.OnResponse({.start = renew.start,
                        .seq = renew.seq,
                        .valid_for = kValidFor,
                        .offers = std::move(offers)},
                       clock.time);
  }
  // Waits for the next renewal and responds to it.
  RenewRequest CompleteRenewal(std::vector<Offer> offers = {}) {
    while (true) {
      clock.time = std::max(clock.time, manager.NextWake());
      if (const auto renew = manager.Poll(clock.time)) {
        Respond(*renew, std::move(offers));
        return *renew;
      }
    }
  }
  // Delivers the first offer, which is acknowledged at once.
  void Lease(QuotaSize size, MilliTokens credit = 0) {
    CompleteRenewal({MakeOffer(1, size, credit)});
    CompleteRenewal();
    EXPECT_EQ(clock.time, begin);
  }
  Decision Take(MilliTokens cost) { return pool.TryTake(cost, clock); }

  TestClock clock;
  const BootTime begin = clock.time;
  LeaseManager manager{LeaseManagerOptions{}};
  Bucket& pool = manager.Add("api");
};

TEST_F(LeaseManagerTest, RenewsAtOnceAndThenEachThirdJitteredByATenth) {
  Lease({Tokens(10), Tokens(50)});
  BootTime last = clock.time;
  for (std::uint64_t seq = 3; seq < 50; ++seq) {
    const RenewRequest renew = CompleteRenewal();
    EXPECT_EQ(renew.seq, seq);
    EXPECT_GE(clock.time - last, kValidFor / 3 * 9 / 10);
    EXPECT_LE(clock.time - last, kValidFor / 3);
    last = clock.time;
    EXPECT_TRUE(Take(1).verdict == Verdict::kPaid);
  }
}

TEST_F(LeaseManagerTest, RepeatsARenewalUnchangedUntilItIsAnswered) {
  const auto sent = SentWithin(Seconds(5));
  ASSERT_GE(sent.size(), 5);
  for (const Sent& each : sent) {
    EXPECT_EQ(each.renew, sent.front().renew);
  }
  Respond(sent.front().renew);
  EXPECT_EQ(CompleteRenewal().seq, 2);
}

TEST_F(LeaseManagerTest, LeasesCountFromTheFirstSending) {
  const auto sent = SentWithin(Seconds(5));
  Respond(sent.back().renew, {MakeOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  EXPECT_EQ(manager.validity().LeasesUntil(), begin + kValidFor);
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  clock.time = begin + kValidFor - Duration(1);
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  clock.time = begin + kValidFor;
  EXPECT_EQ(Take(Tokens(1)).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, ADuplicateOrLateResponseExtendsNothing) {
  const RenewRequest first = CompleteRenewal({MakeOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  clock.time = begin + Seconds(3);
  Respond(first);
  EXPECT_EQ(manager.validity().LeasesUntil(), begin + kValidFor);
  const RenewRequest second = *manager.Poll(begin + Seconds(4));
  Respond(first);
  EXPECT_EQ(manager.validity().LeasesUntil(), begin + kValidFor);
  clock.time = begin + Seconds(60);
  Respond(second);
  EXPECT_FALSE(Take(1).admitted);
}

TEST_F(LeaseManagerTest, ARenewalChangesNoSizeAndNoBalance) {
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  Take(Tokens(20));
  for (int i = 0; i < 20; ++i) {  // This takes more than 30 seconds.
    CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
    EXPECT_EQ(Take(0).left, Tokens(30));
  }
}

TEST_F(LeaseManagerTest, BalancesAreDiscardedAfterAGap) {
  CompleteRenewal({MakeOffer(1, {Tokens(10), Tokens(50)}, Tokens(50))});
  clock.time += Seconds(11);
  CompleteRenewal();
  ASSERT_TRUE(manager.expired()) << "the coordinator may have forgotten the lease";
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
  manager.BeginIncarnation(2, clock.time);
  CompleteRenewal({MakeOffer(2, {Tokens(10), Tokens(50)})});
  EXPECT_EQ(Take(0).left, 0);
  clock.time += Seconds(1);
  EXPECT_EQ(Take(0).left, 9'990);
}

TEST_F(LeaseManagerTest, AGapWithoutLeasesNeedsNoNewIncarnation) {
  CompleteRenewal();
  clock.time += Seconds(11);
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_TRUE(Take(Tokens(1)).admitted);
}

TEST_F(LeaseManagerTest, OffersInTheResponseToAnEarlierCopyAreIgnored) {
  const RenewRequest first = CompleteRenewal();
  Respond(first, {MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, AnOfferIsAppliedOnceAndAcknowledgedUntilConfirmed) {
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  const Offers smaller{.start = 1, .offers = {MakeOffer(2, {0, Tokens(30)})}};
  manager.OnOffers(smaller, clock.time);
  manager.OnOffers(smaller, clock.time);
  const Acknowledgement receipt{"api", 2, Tokens(20)};
  for (const Sent& sent : SentWithin(Seconds(4))) {
    EXPECT_THAT(sent.renew.acknowledged, ElementsAre(receipt)) << "it was not answered";
  }
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(receipt));
  EXPECT_THAT(CompleteRenewal(smaller.offers).acknowledged, IsEmpty());
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(receipt)) << "the offer came again";
  const Offers larger{.start = 1, .offers = {MakeOffer(3, {0, Tokens(40)}, Tokens(10))}};
  manager.OnOffers(larger, clock.time);
  manager.OnOffers(smaller, clock.time);
  manager.OnOffers(larger, clock.time);
  EXPECT_EQ(Take(0).left, Tokens(40));
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(Acknowledgement{"api", 3, 0}));
  EXPECT_EQ(manager.FindAppliedOffer("api")->size.burst, Tokens(40));
  EXPECT_EQ(manager.FindAppliedOffer("other"), nullptr);
}

TEST_F(LeaseManagerTest, AnOfferExtendsNothing) {
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  clock.time += kValidFor;
  manager.OnOffers(Offers{.start = 1, .offers = {MakeOffer(2, {0, Tokens(60)}, Tokens(10))}},
                   clock.time);
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, OffersForAPoolThatNobodyAskedForAreKept) {
  Offer other = MakeOffer(1, {0, Tokens(5)}, Tokens(5));
  other.pool = "other";
  CompleteRenewal({other});
  EXPECT_TRUE(manager.Add("other").TryTake(Tokens(5), clock).admitted);
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, ASmallerLeaseIsAcknowledgedSoonSinceOthersWait) {
  CompleteRenewal({MakeOffer(1, {Tokens(10), Tokens(50)})});
  manager.OnOffers(Offers{.start = 1, .offers = {MakeOffer(2, {Tokens(5), Tokens(50)})}},
                   clock.time);
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(Acknowledgement{"api", 2, 0}));
  EXPECT_EQ(clock.time, begin);
}

TEST_F(LeaseManagerTest, PendingOffersAreFetchedAtALimitedRateAfterABurst) {
  CompleteRenewal();
  for (int i = 1; i <= 30; ++i) {
    manager.RenewSoon();
    CompleteRenewal();
    EXPECT_EQ(clock.time - begin, std::max(i - 20, 0) * Millis(50));
  }
}

TEST_F(LeaseManagerTest, TakingTurnsAtASmallPoolRenewsAtALimitedRate) {
  for (std::uint64_t turn = 1; turn <= 60; ++turn) {
    manager.RequestLease("api", Tokens(1), clock.time);
    CompleteRenewal({MakeOffer(2 * turn, {0, Tokens(1)})});
    CompleteRenewal({MakeOffer(2 * turn + 1, {})});
  }
  EXPECT_GE(clock.time - begin, 95 * Millis(50));

  const BootTime limited_at = clock.time;
  manager.Share("new", Pin::kUntilIdle);
  manager.RequestLease("new", Tokens(1), clock.time);
  CompleteRenewal();
  manager.RenewSoon();
  CompleteRenewal();
  EXPECT_EQ(clock.time, limited_at) << "a pool's first request is not limited";
}

TEST_F(LeaseManagerTest, AFirstRequestAsksForALease) {
  CompleteRenewal();
  clock.time += Millis(100);
  EXPECT_EQ(Take(Tokens(3)).verdict, Verdict::kNoLease);
  const RenewRequest renew = CompleteRenewal();
  EXPECT_EQ(clock.time - begin, Millis(500));
  ASSERT_EQ(renew.demand.size(), 1);
  EXPECT_EQ(renew.demand[0], (Demand{"api", Tokens(2), Tokens(2), Tokens(3)}));
}

TEST_F(LeaseManagerTest, ACostAboveTheBurstGoesWithAnUrgentRenewal) {
  Lease({0, Tokens(50)}, Tokens(50));
  EXPECT_EQ(Take(Tokens(2'500)).verdict, Verdict::kAboveBurst);
  EXPECT_EQ(CompleteRenewal().demand.at(0).largest, Tokens(2'500));
  EXPECT_EQ(clock.time - begin, Millis(500));
  CompleteRenewal();
  EXPECT_GE(clock.time - begin, Millis(3'500));
}

TEST_F(LeaseManagerTest, ACostAboveTheBurstWaitsUntilItIsPaid) {
  Lease({0, Tokens(50)}, Tokens(50));
  Take(Tokens(60));
  CompleteRenewal();
  EXPECT_EQ(CompleteRenewal({MakeOffer(2, {0, Tokens(60)}, Tokens(10))}).demand.at(0).largest,
            Tokens(60));
  EXPECT_EQ(CompleteRenewal().demand.at(0).largest, Tokens(60))
      << "the burst fits, but the caller has not retried yet";
  EXPECT_TRUE(Take(Tokens(60)).admitted);
  EXPECT_EQ(CompleteRenewal().demand.at(0).largest, 0);
}

TEST_F(LeaseManagerTest, ACostThatNobodyTriesAgainIsForgotten) {
  Lease({0, Tokens(50)}, Tokens(50));
  Take(Tokens(60));
  while (!CompleteRenewal().demand.empty()) {
  }
  EXPECT_GE(clock.time - begin, Seconds(20));
  EXPECT_LE(clock.time - begin, Seconds(25));
}

TEST_F(LeaseManagerTest, AStepInDemandCausesOneEarlyRenewal) {
  Lease({Tokens(100), Tokens(50)});
  std::vector<Duration> sent;
  while (clock.time < begin + Seconds(20)) {
    clock.time += Millis(2);
    Take(Tokens(1));  // 500 per second.
    if (const auto renew = manager.Poll(clock.time)) {
      EXPECT_NEAR(static_cast<double>(renew->demand.at(0).requested), 500e3, 10e3);
      sent.push_back(clock.time - begin);
      Respond(*renew);
    }
  }
  EXPECT_EQ(sent.at(0), Millis(500));
  EXPECT_GE(sent.at(1), Millis(3'500));
  EXPECT_LE(sent.size(), 7);
}

TEST_F(LeaseManagerTest, ASurgeIsReportedBeforeTheBucketIsEmpty) {
  Lease({Tokens(10), Tokens(50)}, Tokens(50));
  CompleteRenewal();
  const BootTime surge = clock.time;
  std::optional<RenewRequest> renew;
  while (!renew.has_value()) {
    clock.time += Millis(5);
    ASSERT_TRUE(Take(Tokens(1)).admitted);
    renew = manager.Poll(clock.time);
  }
  EXPECT_LE(clock.time - surge, Millis(100)) << "although a renewal has just been sent";
  EXPECT_GE(renew->demand.at(0).requested, Tokens(100));
}

TEST_F(LeaseManagerTest, SurgesCauseOneRenewalASecondAtMost) {
  Lease({Tokens(1), Tokens(50)});
  int renewals = 0;
  for (MilliTokens load = Tokens(1); clock.time < begin + Seconds(5); load += load / 4) {
    clock.time += Millis(50);
    pool.Charge(load, clock);
    if (const auto renew = manager.Poll(clock.time)) {
      Respond(*renew);
      ++renewals;
    }
  }
  EXPECT_EQ(renewals, 5);
}

TEST_F(LeaseManagerTest, AnAgentWithTheWholeBurstSamplesLessOften) {
  Offer offer = MakeOffer(1, {Tokens(10), Tokens(50)});
  offer.pool_burst = Tokens(50);
  CompleteRenewal({offer});
  CompleteRenewal();
  clock.time += Millis(500);
  manager.Poll(clock.time);
  EXPECT_EQ(manager.NextWake() - clock.time, Millis(500));
}

TEST_F(LeaseManagerTest, AnIdleLeaseIsReportedSoon) {
  CompleteRenewal({MakeOffer(1, {Tokens(100), Tokens(50)})});
  for (int i = 0; i < 3'500; ++i) {
    clock.time += Millis(10);
    Take(Tokens(1));
    if (const auto renew = manager.Poll(clock.time)) {
      Respond(*renew);
    }
  }
  const BootTime stopped = clock.time;
  while (!CompleteRenewal().demand.empty()) {
  }
  EXPECT_LE(clock.time - stopped, Millis(3'100));
  CompleteRenewal();
  EXPECT_GE(clock.time - stopped, Seconds(3));
}

TEST_F(LeaseManagerTest, AnUrgentRequestRenewsAtOnceUntilItsCostIsCovered) {
  CompleteRenewal();
  manager.RequestLease("api", Tokens(3), clock.time);
  EXPECT_THAT(CompleteRenewal().demand, ElementsAre(Demand{"api", 0, 0, Tokens(3)}));
  manager.RenewSoon();
  CompleteRenewal({MakeOffer(1, {0, Tokens(2)})});
  EXPECT_TRUE(manager.IsUrgent("api"));
  CompleteRenewal({MakeOffer(2, {0, Tokens(3)})});
  EXPECT_FALSE(manager.IsUrgent("api"));
  EXPECT_EQ(clock.time, begin);
}

TEST_F(LeaseManagerTest, AnUrgentRequestBacksOffAndEnds) {
  manager.RequestLease("api", 0, clock.time);
  int renewals = 0;
  for (; manager.IsUrgent("api"); ++renewals) {
    CompleteRenewal();
  }
  EXPECT_LE(renewals, 10);
  EXPECT_LE(clock.time - begin, 2 * LeaseManager::kUrgentFor);
  EXPECT_THAT(CompleteRenewal().idle, ElementsAre("api")) << "a pinned pool still wants a lease";
}

TEST_F(LeaseManagerTest, AnUrgentRequestEndsIfThePoolIsUnknown) {
  manager.RequestLease("api", Tokens(1), clock.time);
  const RenewRequest renew = *manager.Poll(clock.time);
  manager.OnResponse({.start = 1,
                      .seq = renew.seq,
                      .valid_for = kValidFor,
                      .offers = {},
                      .unknown_pools = {"api"}},
                     clock.time);
  EXPECT_FALSE(manager.IsUrgent("api"));
}

TEST_F(LeaseManagerTest, AnIdlePoolIsForgottenOnceItsLastReceiptIsAnswered) {
  const auto offer = [](std::uint64_t epoch, MilliTokens burst) {
    return Offer{.pool = "tenant", .epoch = epoch, .size = {0, burst}, .credit = burst};
  };
  const auto bucket = manager.Share("tenant", Pin::kUntilIdle);
  const RenewRequest first = CompleteRenewal({MakeOffer(1, {0, Tokens(5)}), offer(2, Tokens(5))});
  while (CompleteRenewal().returned.empty()) {
  }
  EXPECT_GE(clock.time - begin, Seconds(600));
  EXPECT_THAT(CompleteRenewal({offer(3, 0)}).returned, ElementsAre("tenant"));
  EXPECT_NE(manager.Find("tenant"), nullptr);
  EXPECT_THAT(CompleteRenewal().acknowledged, ElementsAre(Acknowledgement{"tenant", 3, Tokens(5)}));
  Respond(first, {offer(2, Tokens(5))});
  manager.OnOffers({.start = 1, .offers = {offer(2, Tokens(5))}}, clock.time);
  EXPECT_EQ(manager.Find("tenant"), nullptr);
  EXPECT_EQ(bucket->TryTake(1, clock).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, APoolInDebtIsNeverIdle) {
  manager.Share("tenant", Pin::kUntilIdle)->Charge(Tokens(8), clock);
  while (clock.time < begin + Seconds(700)) {
    CompleteRenewal();
  }
  EXPECT_THAT(CompleteRenewal().demand, ElementsAre(Demand{"tenant", Tokens(2), 0, 0}));
}

TEST_F(LeaseManagerTest, AnAbandonedPoolIsForgottenWithTheNextRenewal) {
  manager.Share("typo", Pin::kForever)->TryTake(1, clock);
  manager.Abandon("typo");
  EXPECT_THAT(CompleteRenewal().returned, ElementsAre("typo"));
  EXPECT_EQ(manager.Find("typo"), nullptr);
}

TEST_F(LeaseManagerTest, ShadowModeCanBeAssumedUntilAnOfferArrives) {
  manager.AssumeShadow("api", true, clock.time);
  EXPECT_TRUE(Take(Tokens(1)).admitted);
  Lease({0, Tokens(50)});
  manager.AssumeShadow("api", true, clock.time);
  EXPECT_FALSE(pool.shadow());
}

TEST_F(LeaseManagerTest, OnlyARenewalWithoutAResponseCanBeRepeatedAtOnce) {
  const std::optional<RenewRequest> failed = manager.Poll(clock.time);
  ASSERT_TRUE(failed.has_value());
  ASSERT_FALSE(manager.Poll(clock.time).has_value());
  manager.RepeatRenewalNow(clock.time);
  const std::optional<RenewRequest> repeated = manager.Poll(clock.time);
  ASSERT_TRUE(repeated.has_value());
  EXPECT_EQ(repeated->seq, failed->seq);
  Respond(*repeated);
  manager.RepeatRenewalNow(clock.time);
  EXPECT_FALSE(manager.Poll(clock.time).has_value());
}

TEST_F(LeaseManagerTest, TheRetryTimeGrowsWithAnOutage) {
  SentWithin(Seconds(40));
  EXPECT_GE(Take(1).retry_after, Seconds(20));
  SentWithin(Seconds(1000));
  EXPECT_GE(Take(1).retry_after, Seconds(60));
  EXPECT_LE(Take(1).retry_after, Seconds(62));
}

TEST_F(LeaseManagerTest, MessagesOfAnOlderIncarnationChangeNothing) {
  const RenewRequest old = CompleteRenewal({MakeOffer(5, {0, Tokens(50)}, Tokens(50))});
  manager.BeginIncarnation(2, clock.time);
  EXPECT_FALSE(Take(1).admitted);
  Respond(old, {MakeOffer(6, {0, Tokens(60)}, Tokens(10))});
  manager.OnOffers(Offers{.start = 1, .offers = {MakeOffer(7, {0, Tokens(70)})}}, clock.time);
  EXPECT_EQ(manager.FindAppliedOffer("api")->epoch, 0);
  const RenewRequest renew = CompleteRenewal({MakeOffer(1, {Tokens(10), Tokens(50)})});
  EXPECT_EQ(renew.start, 2);
  EXPECT_EQ(renew.seq, 1);
  EXPECT_TRUE(renew.acknowledged.empty());
  EXPECT_EQ(Take(0).left, 0);
}

TEST_F(LeaseManagerTest, AnExpiredIncarnationStopsUntilTheNextBegins) {
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  manager.OnResponse({.start = 1, .seq = 1, .valid_for = kValidFor, .offers = {}, .expired = true},
                     clock.time);
  EXPECT_TRUE(manager.expired());
  EXPECT_FALSE(Take(1).admitted);
  EXPECT_EQ(manager.Poll(clock.time + Seconds(60)), std::nullopt);
  manager.BeginIncarnation(2, clock.time);
  EXPECT_FALSE(manager.expired());
  CompleteRenewal();
  // The service has not offered the lease again.
  EXPECT_EQ(Take(1).verdict, Verdict::kNoLease);
}

TEST_F(LeaseManagerTest, TheReserveSurvivesANewIncarnation) {
  Offer offer = MakeOffer(1, {Tokens(100), Tokens(50)});
  offer.reserve = Tokens(10);
  CompleteRenewal({offer});
  for (int i = 0; i < 5; ++i) {
    CompleteRenewal();
  }
  manager.BeginIncarnation(2, clock.time);
  EXPECT_EQ(Take(Tokens(4)).verdict, Verdict::kPaidByReserve);
  CompleteRenewal({offer});
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kEmpty);
  clock.time += kValidFor;
  EXPECT_EQ(Take(Tokens(6)).verdict, Verdict::kPaidByReserve);
  EXPECT_FALSE(Take(Tokens(6)).admitted);
}

TEST_F(LeaseManagerTest, AReserveThatIsNotOfferedAgainIsDropped) {
  Offer offer = MakeOffer(1, {Tokens(100), Tokens(50)});
  offer.reserve = Tokens(10);
  CompleteRenewal({offer});
  for (int i = 0; i < 5; ++i) {
    CompleteRenewal();
  }
  manager.BeginIncarnation(2, clock.time);
  CompleteRenewal();  // The service was restored from a backup that does not have this agent.
  clock.time += kValidFor;
  EXPECT_FALSE(Take(Tokens(1)).admitted);
}

TEST_F(LeaseManagerTest, LeavingReturnsTheBalancesAndStopsEverything) {
  Offer offer = MakeOffer(1, {Tokens(10), Tokens(50)}, Tokens(50));
  offer.reserve = Tokens(10);
  CompleteRenewal({offer});
  Take(Tokens(8));
  const LeaveRequest request = manager.Leave(clock.time);
  EXPECT_EQ(request.start, 1);
  EXPECT_THAT(request.balances, ElementsAre(Balance{"api", Tokens(42)}));
  clock.time += Seconds(1);
  EXPECT_FALSE(Take(1).admitted);
  EXPECT_EQ(manager.Poll(clock.time + Seconds(60)), std::nullopt);
  EXPECT_EQ(manager.NextWake(), BootTime::max());
}

TEST_F(LeaseManagerTest, LeavingAfterExpiryReturnsNothing) {
  CompleteRenewal({MakeOffer(1, {0, Tokens(50)}, Tokens(50))});
  clock.time += kValidFor;
  EXPECT_TRUE(manager.Leave(clock.time).balances.empty());
}

}  // namespace
}  // namespace holdfast::bucket
