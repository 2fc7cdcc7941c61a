// Tests plans, overrides, usage and turns: the rules R10 to R13 of
// docs/internals/protocols/quota-modes.md.
#include <gtest/gtest.h>

#include "service/core/central/test_fixture.h"

namespace holdfast::core {
namespace {

using std::chrono::days;

constexpr const char* kLongKey = "a key that is too long for its digest";

class KeyPlansTest : public PlansFixture {
 protected:
  void SetUp() override { Apply(SetFeatureLevel{kPlansLevel}); }
};

TEST_F(KeyPlansTest, SettingChangingAndRemovingAPlanKeepsTheCount) {
  Set(WindowOf(100, WindowKind::kMonth));
  Take(80);
  EXPECT_EQ(Plan(LimitOf(10)).added, 1U);
  EXPECT_EQ(Take().verdict, TakeVerdict::kEmpty);
  EXPECT_TRUE(Take(50, "other").admitted);
  EXPECT_EQ(Plan(LimitOf(1000)).changed, 1U);
  EXPECT_EQ(Plan(LimitOf(1000)).changed, 0U);
  const TakeResult large = Take(500);
  EXPECT_EQ(large.remaining, 420 * kOneToken);
  EXPECT_EQ(large.spec.tokens, 1000 * kOneToken);
  EXPECT_EQ(large.pool_spec->tokens, 100 * kOneToken);
  EXPECT_EQ(Plan(std::nullopt).removed, 1U);
  EXPECT_EQ(Plan(std::nullopt).removed, 0U);
  EXPECT_EQ(Usage().current.used, 580 * kOneToken);
  EXPECT_FALSE(Take().admitted);
}

TEST_F(KeyPlansTest, ATokenBucketRefillsAtTheRateOfItsPlan) {
  Set(BucketOf(1, 1, 10));
  Take(10);
  Pass(Seconds(2));
  Plan(KeyPlan{.tokens = 4 * kOneToken, .period = 1, .burst = 20 * kOneToken});
  EXPECT_EQ(Take(0).remaining, 12 * kOneToken);
  Pass(Seconds(1));
  machine_ = Copy();
  EXPECT_EQ(Take(0).remaining, 16 * kOneToken);
  Plan(std::nullopt);
  Pass(Seconds(1));
  EXPECT_EQ(Take(0).remaining, 7 * kOneToken);
}

TEST_F(KeyPlansTest, AMonthThatLacksTheStartDayBeginsOnItsLastDay) {
  Set(WindowOf(10, WindowKind::kMonth));
  Take(4);
  Plan(KeyPlan{.start_day = 31});
  EXPECT_EQ(
      Usage().current,
      (WindowUsage{4 * kOneToken, 10 * kOneToken, {SecondOf(2028, 1, 31), SecondOf(2028, 2, 29)}}));
  wall_ = MidnightOf(2028, 2, 29) - Seconds(1);
  EXPECT_EQ(Take(7).retry_after, Seconds(1));
  Pass(Seconds(1));
  EXPECT_EQ(Take(7).window, (WindowSpan{SecondOf(2028, 2, 29), SecondOf(2028, 3, 31)}));
  wall_ = MidnightOf(2028, 3, 2);  // The pool's own month has ended.
  EXPECT_EQ(List(), (Counts{{"k", {7, 4}}}));
}

TEST_F(KeyPlansTest, APoolsMonthCanBeginOnThe31st) {
  LimitSpec spec = WindowOf(10, WindowKind::kMonth);
  spec.window_offset = 30 * kSecondsPerDay + 3600;
  Set(spec);
  EXPECT_EQ(Take().window,
            (WindowSpan{SecondOf(2028, 1, 31) + 3600, SecondOf(2028, 2, 29) + 3600}));
  spec.window_offset = 31 * kSecondsPerDay;
  EXPECT_EQ(Check(spec).error().field, "window_offset");
}

TEST_F(KeyPlansTest, APlanDoesNotCarryAnEndedWindowOver) {
  Set(WindowOf(10, WindowKind::kMonth));
  Plan(LimitOf(100));
  Take(60);
  wall_ = MidnightOf(2028, 3, 2);
  Plan(LimitOf(50, 15));
  EXPECT_EQ(Usage().current.used, 0U);
  EXPECT_EQ(
      Usage().previous,
      (WindowUsage{60 * kOneToken, 100 * kOneToken, {SecondOf(2028, 2, 1), SecondOf(2028, 3, 1)}}));
  wall_ = MidnightOf(2028, 3, 15);
  EXPECT_EQ(Usage().previous->window, (WindowSpan{SecondOf(2028, 2, 15), SecondOf(2028, 3, 15)}));
}

TEST_F(KeyPlansTest, ARefundFindsItsCountAfterTheStartDayHasChanged) {
  LimitSpec spec = WindowOf(100, WindowKind::kMonth);
  spec.allow_refund = true;
  Set(spec);
  const std::int64_t february = Take(50).window.start;
  wall_ = MidnightOf(2028, 3, 20);
  const std::int64_t march = Take(90).window.start;
  Plan(LimitOf(1000, 15));
  Refund(1, february);
  const std::int64_t own_month = Refund(40, march).window.start;
  EXPECT_EQ(List(), (Counts{{"k", {50, 49}}}));
  Plan(std::nullopt);
  Refund(20, own_month);
  EXPECT_EQ(List(), (Counts{{"k", {30, 49}}}));
}

TEST_F(KeyPlansTest, ALimitOfZeroRefusesEveryCost) {
  for (const LimitSpec& spec : {WindowOf(0, WindowKind::kMonth), BucketOf(0, 1, 0)}) {
    Apply(DropCentralPool{"p"});
    Set(spec);
    EXPECT_EQ(Take().verdict, TakeVerdict::kEmpty);
    EXPECT_GT(Take().retry_after, Duration{});
    EXPECT_FALSE(Wait(1, Seconds(10)).admitted);
    Plan(KeyPlan{kOneToken, spec.period, spec.period * kOneToken});
    EXPECT_TRUE(Take().admitted);
    Plan(std::nullopt);
    Pass(Seconds(3));
    EXPECT_EQ(Usage().current.used, kOneToken);
  }
}

TEST_F(KeyPlansTest, PlansAreStoredTogetherOrNotAtAll) {
  using SetResult = KeyPlansSet::Result;
  EXPECT_EQ(Plan(LimitOf(1)).result, SetResult::kNoPool);
  Set(WindowOf(10, WindowKind::kFixed, 60));
  const auto set = std::get<KeyPlansSet>(
      Apply(SetKeyPlans{"p", {{"a", LimitOf(1)}, {"b", LimitOf(1, 31)}}, wall_}));
  EXPECT_EQ(set.result, SetResult::kMisfit);
  EXPECT_EQ(set.misfit, 1U);
  EXPECT_EQ(Describe().plans, 0U);
  EXPECT_EQ(Check(SetKeyPlans{"p", {{"a", LimitOf(1)}, {"a"}}}).error().field, "key");
  EXPECT_EQ(Check(SetKeyPlans{"p", {{"a", KeyPlan{}}}}).error().field, "tokens");
  EXPECT_EQ(Check(SetKeyPlans{"p", {{"a", LimitOf(1, 32)}}}).error().field, "start_day");
}

TEST_F(KeyPlansTest, TheServiceHoldsAMillionPlans) {
  Set(WindowOf(10, WindowKind::kMonth));
  for (std::uint64_t key = 0; key < kPlansMax;) {
    SetKeyPlans command{"p", {}, wall_};
    while (command.changes.size() < kPlanChangesMax) {
      command.changes.push_back({std::to_string(key++), LimitOf(20)});
    }
    ApplyBatch({{"tester", "default", std::move(command)}}, Duration{});
  }
  const auto result_of = [this](std::vector<PlanChange> changes) {
    ApplyBatch({{"tester", "default", SetKeyPlans{"p", std::move(changes), wall_}}}, Duration{});
    return std::get<KeyPlansSet>(applied_.outcomes[0]).result;
  };
  EXPECT_EQ(result_of({{"new", LimitOf(1)}}), KeyPlansSet::Result::kPlanLimit);
  EXPECT_EQ(result_of({{"new", LimitOf(1)}, {"7"}}), KeyPlansSet::Result::kSet);
  Apply(DropCentralPool{"p"});
  Set(WindowOf(10, WindowKind::kMonth));
  EXPECT_TRUE(Plan(LimitOf(1)).Succeeded());
}

TEST_F(KeyPlansTest, AnOverrideUsesTheKeysCountAndIsNotStored) {
  const auto take = [](std::uint64_t limit, bool is_override, const char* key = "k") {
    return TakeLine{.pool = "auto/p",
                    .key = key,
                    .definition = WindowOf(limit, WindowKind::kFixed, 60),
                    .is_override = is_override};
  };
  TakeAll({take(1, false)});
  EXPECT_EQ(TakeAll({take(3, true)}).front().remaining, kOneToken);
  EXPECT_FALSE(TakeAll({take(2, true)}).front().admitted);
  const std::vector<TakeResult> both = TakeAll({take(3, true), take(9, true, "other")});
  EXPECT_EQ(both[0].remaining, 0U);
  EXPECT_EQ(both[1].remaining, 8 * kOneToken);
  TakeLine shadow = take(2, true);
  shadow.definition->shadow = true;
  EXPECT_TRUE(TakeAll({shadow}).front().admitted);
  EXPECT_EQ(Describe("auto/p").spec.tokens, kOneToken);
}

TEST_F(KeyPlansTest, AWindowCountsWhatItAdmitsAboveTheLimit) {
  LimitSpec spec = WindowOf(10, WindowKind::kMonth);
  Set(spec);
  const TakeResult charged = Take(35, "k", TakeAction::kCharge);
  EXPECT_EQ(charged.used, 35 * kOneToken);
  EXPECT_EQ(charged.debt, 10 * kOneToken);
  EXPECT_EQ(charged.capped, 15 * kOneToken);
  EXPECT_EQ(Take().used, 35 * kOneToken);  // A refusal is not counted.
  spec.shadow = true;
  Set(spec);
  for (const std::uint64_t cost : {8U, 8U, 30U}) {
    EXPECT_TRUE(Take(cost, "soft").admitted);
  }
  Take(5, "soft", TakeAction::kCheck);
  EXPECT_EQ(Usage("soft").current.used, 46 * kOneToken);
}

TEST_F(KeyPlansTest, ThePreviousWindowIsKeptAndTakesNoRoom) {
  LimitSpec spec = WindowOf(10, WindowKind::kMonth);
  spec.max_keys = 2;
  Set(spec);
  Take(1, "a");
  Take(2, "b");
  Plan(LimitOf(50), "c");
  EXPECT_TRUE(Take(30, "c").admitted);
  EXPECT_FALSE(Usage("a").previous.has_value());
  wall_ = MidnightOf(2028, 3, 1);
  spec.tokens = 20 * kOneToken;
  Set(spec);
  EXPECT_EQ(List(), (Counts{{"a", {0, 1}}, {"b", {0, 2}}, {"c", {0, 30}}}));
  EXPECT_TRUE(Take(4, "d").admitted);
  EXPECT_TRUE(Take(5, "a").admitted);
  machine_ = Copy();
  EXPECT_EQ(List(), (Counts{{"a", {5, 1}}, {"b", {0, 2}}, {"c", {0, 30}}, {"d", {4, 0}}}));
  EXPECT_EQ(List(/*only_plans=*/true), (Counts{{"c", {0, 30}}}));
  EXPECT_EQ(
      Usage("b").previous,
      (WindowUsage{2 * kOneToken, 10 * kOneToken, {SecondOf(2028, 2, 1), SecondOf(2028, 3, 1)}}));
  wall_ = MidnightOf(2028, 5, 1);
  EXPECT_EQ(List(), (Counts{{"c", {0, 0}}}));
}

TEST_F(KeyPlansTest, AnIdlePoolKeepsItsPreviousWindowAndThenFreesIt) {
  Set(WindowOf(10, WindowKind::kFixed, 100));
  Take(3);
  Pass(Seconds(150));
  EXPECT_EQ(applied_.central_keys, 0U);
  EXPECT_EQ(List(), (Counts{{"k", {0, 3}}}));
  Take(1, "other");
  EXPECT_EQ(List(), (Counts{{"k", {0, 3}}, {"other", {1, 0}}}));
  Pass(Seconds(250));
  wall_ -= Seconds(200);  // A clock that shows the window again does not bring it back.
  EXPECT_EQ(List(), Counts{});
}

TEST_F(KeyPlansTest, LongKeysAreListedOnlyIfTheyAreStored) {
  const LimitSpec spec = WindowOf(10, WindowKind::kMonth);
  Set(spec);
  Take(1, kLongKey);
  EXPECT_EQ(List(), (Counts{{"", {1, 0}}}));
  Apply(SetCentralPool{"p", spec, true});
  Take(1, kLongKey);
  Set(spec);  // This leaves store_keys as it is.
  wall_ += days(31);
  Take(1, "short");
  machine_ = Copy();
  EXPECT_EQ(List(), (Counts{{kLongKey, {0, 2}}, {"short", {1, 0}}}));
  Apply(SetCentralPool{"p", spec, false});
  EXPECT_EQ(List().count(kLongKey), 0U);
  Plan(LimitOf(5), kLongKey);
  EXPECT_EQ(List(), (Counts{{kLongKey, {0, 2}}, {"short", {1, 0}}}));
}

TEST_F(KeyPlansTest, ARefundGoesToTheWindowThatItNames) {
  LimitSpec spec = WindowOf(100, WindowKind::kMonth);
  spec.allow_refund = true;
  Set(spec);
  const std::int64_t february = Take(90).window.start;
  wall_ = MidnightOf(2028, 3, 1);
  Refund(10, february);
  const std::int64_t march = Take(100).window.start;
  EXPECT_EQ(Refund(70, february).remaining, 0U);
  Refund(5, SecondOf(2028, 1, 1));
  EXPECT_EQ(List(), (Counts{{"k", {100, 10}}}));
  Refund(100, march);
  EXPECT_EQ(List(), (Counts{{"k", {0, 10}}}));
}

TEST_F(KeyPlansTest, TurnsAreInTheOrderOfArrival) {
  Set(BucketOf(10, 1, 10));
  EXPECT_EQ(Wait(10, Seconds(5)).turn_after, Duration{});
  EXPECT_EQ(Wait(1, Seconds(5)).turn_after, Millis(100));
  EXPECT_EQ(Wait(10, Seconds(5)).turn_after, Millis(1100));
  const TakeResult refused = Wait(1, Seconds(1));
  EXPECT_EQ(refused.verdict, TakeVerdict::kEmpty);
  EXPECT_EQ(refused.retry_after, Millis(200));
  Pass(Millis(200));
  EXPECT_FALSE(Take().admitted);
  EXPECT_EQ(Wait(1, Seconds(1)).turn_after, Seconds(1));
  EXPECT_EQ(Wait(11, Seconds(60)).verdict, TakeVerdict::kAboveLimit);
}

TEST_F(KeyPlansTest, EveryTokenBucketOfAGroupPaysAtItsTurn) {
  Set(BucketOf(10, 1, 1));
  Set(BucketOf(1, 10, 1), "slow");
  Set(WindowOf(5, WindowKind::kMonth), "month");
  const auto line = [](const char* pool, const char* key = "k") {
    return TakeLine{.pool = pool, .key = key, .wait = Seconds(60)};
  };
  TakeAll({line("slow")});
  const std::vector<TakeResult> all = TakeAll({line("p"), line("slow"), line("month", "other")});
  EXPECT_EQ(all[0].turn_after, Seconds(10));
  EXPECT_EQ(all[2].used, kOneToken);
  EXPECT_EQ(Wait(1, Seconds(60)).turn_after, Millis(10'100));
  EXPECT_EQ(TakeAll({line("month")}).front().verdict, TakeVerdict::kWaitForbidden);
  EXPECT_EQ(TakeAll({line("slow"), line("p", "all")}).front().verdict, TakeVerdict::kWaitForbidden);
  EXPECT_EQ(Usage("all").current.used, 0U);
}

TEST_F(CentralQuotaTest, BelowTheLevelOfPlansNothingNewIsCounted) {
  const LimitSpec spec = WindowOf(10, WindowKind::kMonth);
  Set(spec);
  EXPECT_EQ(Take(35, "k", TakeAction::kCharge).used, 20 * kOneToken);
  wall_ += days(31);
  EXPECT_FALSE(Describe("p", "k").usage->previous.has_value());
  Apply(SetFeatureLevel{kPlansLevel});
  EXPECT_EQ(Describe("p", "k").usage->previous->used, 20 * kOneToken);
}

}  // namespace
}  // namespace holdfast::core
