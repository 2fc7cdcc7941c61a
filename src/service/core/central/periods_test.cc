// Tests what feature level 7 changes in central pools: closed periods (R15), downgrades (R3), and
// charges behind turns (D1). The rules are in docs/internals/protocols/quota-modes.md.
#include <gtest/gtest.h>

#include "service/core/central/test_fixture.h"

namespace holdfast::core {
namespace {

using std::chrono::days;
using Periods = std::vector<ClosedPeriod>;

// All dates are in 2028, and the tests begin on 10 February.
WindowSpan Dates(unsigned month, unsigned day, unsigned end_month, unsigned end_day) {
  return {SecondOf(2028, month, day), SecondOf(2028, end_month, end_day)};
}

ClosedPeriod PeriodOf(const WindowSpan& span, std::uint64_t limit, std::uint64_t used,
                      std::uint64_t credited = 0, std::uint64_t refunded = 0) {
  return {span, limit * kOneToken, used * kOneToken, credited * kOneToken, refunded * kOneToken};
}

class PeriodsTest : public PlansFixture {
 protected:
  void SetUp() override { Apply(SetFeatureLevel{kPeriodsLevel}); }

  void SetMonthlyPool() {
    LimitSpec spec = WindowOf(100, WindowKind::kMonth);
    spec.allow_refund = true;
    Set(spec);
  }
  // Moves only the wall clock, to noon.
  void SetDate(unsigned month, unsigned day, int year = 2028) {
    wall_ = MidnightOf(year, month, day) + std::chrono::hours(12);
  }
  std::size_t CountListedKeys() const {
    const ListKeyUsage query{"default", "p", 0, {}, false, wall_, /*for_closed_periods=*/true};
    return std::get<KeyUsageView>(machine_->Answer(query, now_)).keys.size();
  }
};

TEST_F(PeriodsTest, ACancellationChangesNoPeriodAndGivesNoAllowance) {
  SetMonthlyPool();
  Plan(LimitOf(1000, 10));
  Take(800);
  SetDate(3, 12);
  Take(300);
  Plan(std::nullopt);
  EXPECT_EQ(Usage().closed, Periods{PeriodOf(Dates(2, 10, 3, 10), 1000, 800)});
  EXPECT_EQ(Usage().previous->window, Dates(2, 10, 3, 10));
  EXPECT_EQ(Describe().plans, 0U);
  EXPECT_EQ(List(/*only_plans=*/true), Counts{});
  SetDate(4, 2);  // The pool's month has ended, but not the key's.
  EXPECT_FALSE(Take().admitted);
  SetDate(4, 10);
  EXPECT_EQ(Take(5).spec.tokens, 70 * kOneToken);  // For 21 of April's 30 days.
  EXPECT_EQ(Take(71).verdict, TakeVerdict::kEmpty);
  EXPECT_EQ(Take(101).verdict, TakeVerdict::kAboveLimit);
  SetDate(5, 1);
  EXPECT_EQ(Take(100).window, Dates(5, 1, 6, 1));
  EXPECT_EQ(Describe().keys, 1U);  // It is counted with the other keys again.
  SetDate(6, 1);
  EXPECT_EQ(
      Usage().closed,
      (Periods{PeriodOf(Dates(2, 10, 3, 10), 1000, 800), PeriodOf(Dates(3, 10, 4, 10), 1000, 300),
               PeriodOf(Dates(4, 10, 5, 1), 70, 5), PeriodOf(Dates(5, 1, 6, 1), 100, 100)}));
}

TEST_F(PeriodsTest, ANewFirstDayAppliesAtOnceOnlyWithoutUsage) {
  SetMonthlyPool();
  Take(1, "used");
  Plan(LimitOf(1000, 11), "used");
  Plan(LimitOf(1000, 5), "unused");
  EXPECT_EQ(Usage("used").current.window, Dates(2, 1, 3, 1));
  EXPECT_EQ(Usage("unused").current.window, Dates(2, 5, 3, 5));
  SetDate(3, 1);
  EXPECT_EQ(Usage("used").current, (WindowUsage{0, 345 * kOneToken, Dates(3, 1, 3, 11)}));
}

TEST_F(PeriodsTest, AFreeCustomerWhoSubscribesGetsOneAllowanceForTheFirstMonth) {
  SetMonthlyPool();
  Take(1);
  Plan(LimitOf(1000, 10));
  EXPECT_EQ(Take(999).window, Dates(2, 1, 3, 10));
  SetDate(3, 9);
  EXPECT_FALSE(Take().admitted);
  Plan(LimitOf(1000, 9));  // A paying customer's period is never drawn out.
  SetDate(3, 10);
  EXPECT_EQ(Take().window, Dates(3, 10, 4, 9));
}

TEST_F(PeriodsTest, AClockThatIsSetBackReopensNoPeriodThatAnExportHasSeen) {
  SetMonthlyPool();
  Plan(LimitOf(1000), "planned");
  Take(10);
  Take(10, "planned");
  SetDate(3, 2);
  Pass(Seconds(1));
  SetDate(2, 27);
  for (const char* key : {"k", "planned"}) {
    EXPECT_EQ(Take(5, key).window, Dates(3, 1, 4, 1)) << key;
    EXPECT_EQ(Usage(key).closed.at(0).used, 10 * kOneToken) << key;
  }
}

TEST_F(PeriodsTest, ThreePeriodsAreKept) {
  SetMonthlyPool();
  Plan(LimitOf(100), "planned");
  for (unsigned month = 2; month <= 7; ++month) {
    SetDate(month, 10);
    Take(month);
    Take(month, "planned");
  }
  const Periods last{PeriodOf(Dates(4, 1, 5, 1), 100, 4), PeriodOf(Dates(5, 1, 6, 1), 100, 5),
                     PeriodOf(Dates(6, 1, 7, 1), 100, 6)};
  EXPECT_EQ(Usage().closed, last);
  EXPECT_EQ(Usage("planned").closed, last);
  SetDate(9, 10);
  EXPECT_EQ(List(), (Counts{{"planned", {0, 0}}}));
  EXPECT_EQ(CountListedKeys(), 2U);
}

TEST_F(PeriodsTest, APeriodIsReportedOnlyWhenNoTakeCanStillBelongToIt) {
  SetMonthlyPool();
  Take(3);
  wall_ = MidnightOf(2028, 3, 1);
  EXPECT_EQ(Usage().closed, Periods{});
  EXPECT_EQ(Usage().previous->used, 3 * kOneToken);
  wall_ += Seconds(60);
  EXPECT_EQ(Usage().closed, Periods{PeriodOf(Dates(2, 1, 3, 1), 100, 3)});
}

TEST_F(PeriodsTest, ALateRefundIsAnAdjustmentOfTheOpenPeriod) {
  SetMonthlyPool();
  const std::int64_t february = Take(50).window.start;
  SetDate(3, 1);
  Take(100);
  EXPECT_EQ(Refund(20, february).remaining, 0U);
  EXPECT_EQ(List(), (Counts{{"k", {100, 30}}}));
  SetDate(4, 1);
  Refund(99, february);
  Refund(99, SecondOf(2028, 1, 1));
  SetDate(5, 1);
  EXPECT_EQ(Usage().closed, (Periods{PeriodOf(Dates(2, 1, 3, 1), 100, 50, 0, 50),
                                     PeriodOf(Dates(3, 1, 4, 1), 100, 100, 20),
                                     PeriodOf(Dates(4, 1, 5, 1), 100, 0, 30)}));
}

TEST_F(PeriodsTest, AClockThatJumpsAheadLosesNothingAndReopensNothing) {
  SetMonthlyPool();
  Take(10);
  SetDate(6, 1, 2040);
  Take(20);
  SetDate(2, 11);
  EXPECT_LT(Take(1).reset_after, days(31));
  Pass(Seconds(60));
  const TakeResult corrected = Take(1);
  EXPECT_EQ(corrected.window, Dates(3, 1, 4, 1));
  EXPECT_EQ(corrected.used, 22 * kOneToken);
  EXPECT_EQ(Usage().closed, Periods{PeriodOf(Dates(2, 1, 3, 1), 100, 10)});
}

TEST_F(PeriodsTest, AClockBehindAllClosedPeriodsIsNotBelieved) {
  SetMonthlyPool();
  Take(10);
  SetDate(3, 1);
  Take(20);
  SetDate(1, 1, 2000);
  Take(1);
  Pass(Seconds(90));
  Take(1);
  SetDate(3, 2);
  EXPECT_EQ(Take(1).used, 23 * kOneToken);
}

TEST_F(PeriodsTest, IdleKeysAndFormerPlansAreFreedAfterTheirPeriods) {
  Set(WindowOf(100, WindowKind::kFixed, kSecondsPerDay));
  Take(1);
  Plan(LimitOf(1000), "former");
  Take(1, "former");
  Plan(std::nullopt, "former");
  Pass(days(4));
  machine_ = Copy();
  EXPECT_EQ(applied_.central_keys, 0U);
  EXPECT_EQ(Usage().closed, Periods{PeriodOf(Dates(2, 10, 2, 11), 100, 1)});
  EXPECT_EQ(Usage("former").closed, Periods{PeriodOf(Dates(2, 10, 2, 11), 1000, 1)});
  Pass(std::chrono::hours(1));
  EXPECT_EQ(CountListedKeys(), 0U);
  EXPECT_EQ(machine_->FindInconsistency(), "");
}

TEST_F(PeriodsTest, OnlyTheLimitChangesIfTheStartDayIsKept) {
  SetMonthlyPool();
  Plan(LimitOf(1000, 15));
  Apply(SetKeyPlans{"p", {{"k", LimitOf(5000), true}, {"new", LimitOf(7), true}}, wall_});
  EXPECT_EQ(Usage().plan, LimitOf(5000, 15));
  EXPECT_EQ(Usage("new").plan, LimitOf(7));
  Apply(SetKeyPlans{"p", {{"k", {}, true}, {"new", {}, true}}, wall_});
  EXPECT_EQ(Usage().plan, KeyPlan{.start_day = 15});
  EXPECT_EQ(Usage("new").plan, std::nullopt);
  EXPECT_EQ(Check(SetKeyPlans{"p", {{"k", LimitOf(1, 2), true}}}).error().field, "start_day");
}

TEST_F(PeriodsTest, ADowngradeLeavesAtWorstAnEmptyBucket) {
  Set(BucketOf(60, 3600, 60));
  const KeyPlan large{.tokens = 5000 * kOneToken, .period = 3600, .burst = 5000 * kOneToken};
  Plan(large);
  Take(3000);
  Plan(KeyPlan{.tokens = 0, .period = 1});
  Plan(std::nullopt);
  EXPECT_EQ(Take().retry_after, Seconds(60));
  // A pool has more keys than one command lowers at once.
  Set(BucketOf(5000, 3600, 5000));
  for (int key = 0; key < 5000; ++key) {
    ApplyBatch({{"tester", "default", TakeTokens{{{"p", std::to_string(key), 3000 * kOneToken}}}}},
               {});
  }
  Set(BucketOf(60, 3600, 60));
  machine_ = Copy();
  ApplyBatch({}, {});
  for (const auto& [key, counts] : List()) {
    ASSERT_EQ(counts.first, 60U) << key;
  }
  EXPECT_EQ(Take(30, "0", TakeAction::kCharge).debt, 30 * kOneToken);
  Pass(Seconds(3));
  EXPECT_GT(Take(0, "0").debt, 29 * kOneToken);
}

TEST_F(PeriodsTest, AChargeDelaysLaterTurnsAndStillStopsAtMaxDebt) {
  Set(BucketOf(10, 1, 10));
  for (int worker = 0; worker < 20; ++worker) {
    Wait(10, Seconds(60));
  }
  EXPECT_EQ(Take(6, "k", TakeAction::kCharge).capped, 0U);
  EXPECT_EQ(Take(6, "k", TakeAction::kCharge).capped, 2 * kOneToken);
  EXPECT_EQ(Take(25, "other", TakeAction::kCharge).capped, 5 * kOneToken);
  EXPECT_EQ(Wait(10, Seconds(60)).turn_after, Seconds(21));
}

class PeriodsUpgradeTest : public PeriodsTest {
 protected:
  void SetUp() override { Apply(SetFeatureLevel{kPlansLevel}); }
};

TEST_F(PeriodsUpgradeTest, ThePreviousWindowBecomesTheFirstClosedPeriod) {
  SetMonthlyPool();
  for (const char* key : {"k", "gone", "moved", "reset"}) {
    Take(10, key);
  }
  SetDate(3, 2);
  Take(1);
  Take(2, "moved");
  Take(3, "reset");
  Plan(LimitOf(1000, 15), "moved");
  const Counts before = List();
  EXPECT_FALSE(Describe().has_periods);
  Apply(SetFeatureLevel{kPeriodsLevel});
  EXPECT_EQ(List(), before);
  Take(1);
  Take(0, "reset", TakeAction::kReset);
  for (const char* key : {"k", "gone", "moved", "reset"}) {
    EXPECT_EQ(Usage(key).closed, Periods{PeriodOf(Dates(2, 1, 3, 1), 100, 10)}) << key;
  }
  EXPECT_EQ(Usage("moved").current,
            (WindowUsage{2 * kOneToken, 1000 * kOneToken, Dates(3, 1, 3, 15)}));
  SetDate(4, 2);
  Refund(4, SecondOf(2028, 2, 1));
  EXPECT_EQ(Usage().closed, (Periods{PeriodOf(Dates(2, 1, 3, 1), 100, 10, 0, 4),
                                     PeriodOf(Dates(3, 1, 4, 1), 100, 2)}));
}

TEST_F(PeriodsUpgradeTest, PeriodsThatEndedBeforeTheRiseAreMarkedAsMaybeBilled) {
  SetMonthlyPool();
  Plan(LimitOf(1000, 15), "planned");
  Take(10);
  Take(10, "planned");
  // No request has noticed that these windows have ended, but reads show them as previous.
  SetDate(3, 2);
  ASSERT_EQ(Usage().previous.value().used, 10 * kOneToken);
  Apply(SetFeatureLevel{kPeriodsLevel});
  EXPECT_EQ(Usage().maybe_billed, 1U);
  Apply(machine_->PlanRise(kFeatureLevelMax));
  machine_ = Copy();
  Take(1);
  Take(1, "planned");
  SetDate(4, 2);
  for (const char* key : {"k", "planned"}) {
    EXPECT_EQ(Usage(key).closed.size(), 2U) << key;
    EXPECT_EQ(Usage(key).maybe_billed, 1U) << key;
  }
}

TEST_F(PeriodsUpgradeTest, NodesAgreeOnTheMarkAlthoughOneHasRestartedAtLevelSeven) {
  SetMonthlyPool();
  Take(10);
  SetDate(3, 2);
  Take(1);
  Apply(SetFeatureLevel{kPeriodsLevel});
  SetDate(3, 9);  // The service was down for a week.
  Take(1);
  const std::unique_ptr<Machine> restarted = Copy();
  const SetFeatureLevel rise = restarted->PlanRise(kFeatureLevelMax);
  ASSERT_NE(rise.periods_since, machine_->PlanRise(kFeatureLevelMax).periods_since);
  Apply(SetFeatureLevel(rise));
  restarted->Apply({index_, 1, now_, wall_, {{"tester", "default", rise}}}, applied_);
  EXPECT_EQ(restarted->Digest(), machine_->Digest());
  SetDate(4, 2);
  EXPECT_EQ(Usage().closed.size(), 2U);
  EXPECT_EQ(Usage().maybe_billed, 1U);
}

TEST_F(PeriodsUpgradeTest, TheMarkOfAPlanInAYoungPoolSurvivesARestartAtLevelSeven) {
  SetMonthlyPool();
  Plan(LimitOf(1000, 15));
  Take(10);
  SetDate(2, 20);
  Take(1);
  Apply(SetFeatureLevel{kPeriodsLevel});
  machine_ = Copy();
  Apply(machine_->PlanRise(kFeatureLevelMax));
  SetDate(3, 20);
  EXPECT_EQ(Usage().closed.size(), 2U);
  EXPECT_EQ(Usage().maybe_billed, 1U);
}

TEST_F(PeriodsTest, ALogThatHasAlwaysHadPeriodsMarksNone) {
  SetMonthlyPool();
  Take(10);
  SetDate(3, 2);
  Take(1);
  machine_ = Copy();
  Apply(machine_->PlanRise(kFeatureLevelMax));
  EXPECT_EQ(Usage().closed.size(), 1U);
  EXPECT_EQ(Usage().maybe_billed, 0U);
}

}  // namespace
}  // namespace holdfast::core
