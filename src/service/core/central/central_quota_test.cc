// Tests the rules of docs/internals/protocols/quota-modes.md that the replicated state enforces.
#include "service/core/central/central_quota.h"

#include <chrono>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/central/test_fixture.h"

namespace holdfast::core {
namespace {

using std::chrono::days;
using std::chrono::hours;

constexpr std::uint64_t kMonthSeconds = std::uint64_t{30} * 86'400;

TEST_F(CentralQuotaTest, EachKeyHasItsOwnBucketAndTheRetryTimeIsExact) {
  Set(BucketOf(7, 60, 2));
  EXPECT_EQ(Take().remaining, kOneToken);
  EXPECT_TRUE(Take().admitted);
  const TakeResult refused = Take();
  EXPECT_EQ(refused.verdict, TakeVerdict::kEmpty);
  EXPECT_EQ(refused.retry_after, Duration(8'571'428'572));  // 60 s / 7, rounded up.
  EXPECT_TRUE(Take(1, "other").admitted);
  Pass(refused.retry_after - Duration(1));
  EXPECT_FALSE(Take().admitted);
  Pass(Duration(1));
  EXPECT_TRUE(Take().admitted);
}

TEST_F(CentralQuotaTest, TheSlowestAndTheFastestRatesDoNotOverflow) {
  Set({.tokens = 1, .period = kLimitPeriodSecondsMax, .burst = kMilliTokensMax, .per_key = true});
  EXPECT_TRUE(Take(kMilliTokensMax / kOneToken).admitted);
  EXPECT_EQ(Take().retry_after, hours(24 * 365 * 100));
  Set({.tokens = kMilliTokensMax, .period = 1, .burst = kMilliTokensMax, .per_key = true});
  Pass(hours(6));
  EXPECT_EQ(Take().remaining, kMilliTokensMax - kOneToken);
  Set(BucketOf(1, 86'400, 1));
  Pass(Seconds(1));
  EXPECT_EQ(std::chrono::floor<std::chrono::milliseconds>(Take().retry_after),
            hours(24) - Seconds(1));
}

TEST_F(CentralQuotaTest, AGroupIsAllOrNothingAndSumsEqualLines) {
  Set(BucketOf(1, 60, 3));
  Set(BucketOf(1, 60, 1), "q");
  const auto results = TakeAll({{"p", "k", 2000},
                                {"p", "k", 2000},
                                {"q", "k"},
                                {"q", "k", kOneToken, TakeAction::kTake, 1}});
  EXPECT_EQ(results[0].verdict, TakeVerdict::kAboveLimit);
  EXPECT_EQ(results[2].verdict, TakeVerdict::kOk);
  EXPECT_FALSE(results[2].admitted);
  EXPECT_TRUE(results[3].admitted) << "the next group is independent";
  EXPECT_FALSE(TakeAll({{"p", "k"}, {"q", "k"}})[0].admitted);
  EXPECT_EQ(Take(0).remaining, 3000U);
  EXPECT_EQ(Describe().keys, 0U) << "neither a refusal nor a read creates a key";
}

TEST_F(CentralQuotaTest, MistakesSpendNothing) {
  Set(BucketOf(1, 60, 3));
  Set({.tokens = kOneToken, .period = 1, .burst = kOneToken}, "plain");
  const auto verdict_beside = [&](const TakeLine& line) {
    return TakeAll({{"p", "k"}, line})[1].verdict;
  };
  EXPECT_EQ(verdict_beside({"p"}), TakeVerdict::kKeyMissing);
  EXPECT_EQ(verdict_beside({"plain", "k"}), TakeVerdict::kKeyUnexpected);
  EXPECT_EQ(verdict_beside({"none"}), TakeVerdict::kNoPool);
  EXPECT_EQ(verdict_beside({"p", "j", 1, TakeAction::kRefund}), TakeVerdict::kRefundForbidden);
  EXPECT_EQ(verdict_beside({"p", "j", 0, TakeAction::kReset}), TakeVerdict::kRefundForbidden);
  EXPECT_EQ(Describe().keys, 0U);
}

TEST_F(CentralQuotaTest, AChangeKeepsWhatWasSpent) {
  Set(BucketOf(1000, kMonthSeconds, 10));
  Take(8);
  Set(BucketOf(1000, kMonthSeconds, 100));
  EXPECT_EQ(Take(0).remaining, 92'000U);
  Set(BucketOf(1, 1, 5));
  EXPECT_EQ(Take(0).debt, 3000U);
  EXPECT_EQ(Take().retry_after, Seconds(4));
  Pass(Seconds(10));
  EXPECT_EQ(Describe().keys, 0U) << "the sweep follows the new rate";
}

TEST_F(CentralQuotaTest, TheShapeAndTheModeOfAPoolCannotChange) {
  Set(WindowOf(5, WindowKind::kFixed, 60));
  EXPECT_EQ(Set(WindowOf(5, WindowKind::kFixed, 61)).field, "window");
  EXPECT_EQ(Set(BucketOf(5, 60, 5)).field, "window");
  EXPECT_EQ(Set({.tokens = 5000, .period = 60, .window = WindowKind::kFixed}).field, "per_key");
  const PoolSpec leased{.limit = {1000, 1000}, .regions = {{"a", 1, {}}}};
  EXPECT_EQ(machine_->Admit({"tester", "default", SetPool{"p", leased}}).error().field, "mode");
  EXPECT_FALSE(Succeeded(Apply(SetPool{"p", leased})));
  EXPECT_TRUE(Succeeded(Apply(SetPool{"leased", leased})));
  EXPECT_EQ(Set(BucketOf(1, 1, 1), "leased").result, CentralPoolSet::Result::kLeased);
}

TEST_F(CentralQuotaTest, ChargesLeaveACappedDebtAndRefundsPayIt) {
  LimitSpec spec = BucketOf(1, 1, 10);
  spec.allow_refund = true;
  Set(spec);
  const TakeResult charged = Take(25, "k", TakeAction::kCharge);
  EXPECT_TRUE(charged.admitted);
  EXPECT_EQ(charged.debt, 10'000U);
  EXPECT_EQ(charged.capped, 5000U);
  EXPECT_EQ(Take(0).retry_after, Seconds(10)) << "a bucket in debt admits nothing";
  EXPECT_EQ(Take(12, "k", TakeAction::kRefund).remaining, 2000U);
  EXPECT_TRUE(Take(2, "k", TakeAction::kCheck).admitted);
  EXPECT_FALSE(Take(3, "k", TakeAction::kCheck).admitted);
  EXPECT_EQ(Take(500, "k", TakeAction::kRefund).remaining, 10'000U);
  Take(10);
  EXPECT_EQ(Take(0, "k", TakeAction::kReset).remaining, 10'000U);
  EXPECT_EQ(Describe().keys, 0U);
}

TEST_F(CentralQuotaTest, AShadowPoolAdmitsWhatItCannotPayFor) {
  LimitSpec spec = BucketOf(1, 60, 1);
  spec.shadow = true;
  Set(spec);
  Take();
  const TakeResult result = Take();
  EXPECT_TRUE(result.admitted);
  EXPECT_EQ(result.verdict, TakeVerdict::kEmpty);
  EXPECT_EQ(result.debt, 0U);
}

TEST_F(CentralQuotaTest, CalendarWindowsFollowTheCalendarAndTheOffset) {
  LimitSpec spec = WindowOf(2, WindowKind::kMonth);
  spec.window_offset = -3600;
  Set(spec);
  Set(WindowOf(2, WindowKind::kYear), "year");
  Take(4, "k", TakeAction::kCharge);
  EXPECT_EQ(Take().retry_after, days(20) - hours(1)) << "2028 is a leap year";
  EXPECT_EQ(TakeAll({{"year", "k"}})[0].reset_after, MidnightOf(2029, 1, 1) - wall_);
  wall_ = MidnightOf(2028, 3, 1) - hours(1) - Duration(1);
  EXPECT_FALSE(Take().admitted);
  wall_ += Duration(1);
  EXPECT_EQ(Describe("p", "k").bucket->remaining, 2000U);
  EXPECT_EQ(Take().remaining, kOneToken) << "the debt ends with its window";
  EXPECT_EQ(Take().reset_after, days(31));
}

TEST_F(CentralQuotaTest, AClockThatJumpsBackKeepsTheCountsAndDoesNotFreezeThem) {
  Set(WindowOf(1, WindowKind::kFixed, 25));
  Take();
  wall_ += days(365);
  EXPECT_TRUE(Take().admitted) << "a forward jump starts a window";
  wall_ -= days(365);
  const TakeResult refused = Take();
  EXPECT_FALSE(refused.admitted);
  EXPECT_EQ(refused.retry_after, Seconds(75)) << "the first boundary after 60 s";
  // Other keys keep the pool busy, since the counts of an idle one would expire sooner.
  for (int second = 1; second < 75; ++second) {
    Pass(Seconds(1));
    Take(1, std::to_string(second));
    ASSERT_FALSE(Take().admitted) << second;
  }
  Pass(Seconds(1));
  EXPECT_TRUE(Take().admitted);
}

TEST_F(CentralQuotaTest, AnIdleWindowLosesItsKeysButNotBeforeItHasEnded) {
  Set(WindowOf(1, WindowKind::kFixed, 60));
  Take();
  Pass(Seconds(59));
  EXPECT_EQ(applied_.central_keys, 1U);
  Pass(Seconds(3));
  EXPECT_EQ(applied_.central_keys, 0U);
}

TEST_F(CentralQuotaTest, AtTheKeyLimitNewKeysAreRefusedAndNoneIsEvicted) {
  LimitSpec spec = BucketOf(1, 10, 2);
  spec.max_keys = 2;
  Set(spec);
  Take(1, "a");
  EXPECT_EQ(TakeAll({{"p", "b"}, {"p", "c"}})[1].verdict, TakeVerdict::kKeyLimit);
  Take(2, "b");
  EXPECT_EQ(Take(1, "c").verdict, TakeVerdict::kKeyLimit);
  EXPECT_EQ(Take(1, "c").retry_after, Seconds(10));
  EXPECT_EQ(Take(1, "c", TakeAction::kCheck).verdict, TakeVerdict::kKeyLimit);
  EXPECT_EQ(Describe("p", "c").bucket->verdict, TakeVerdict::kKeyLimit);
  EXPECT_EQ(Describe("p", "c").bucket->retry_after, Seconds(10));
  EXPECT_EQ(Describe("p", "a").bucket->verdict, TakeVerdict::kOk);
  EXPECT_EQ(Take(1, "b").verdict, TakeVerdict::kEmpty);
  Pass(Seconds(11));
  EXPECT_TRUE(Take(1, "c").admitted) << "the bucket of a is full, and has been removed";
}

TEST_F(CentralQuotaTest, LongKeysThatDifferInOneByteAreDifferent) {
  Set(BucketOf(1, 60, 1));
  for (const std::size_t length : {1U, 14U, 15U, 16U, 255U}) {
    for (const char last : {'a', 'b', '\0'}) {
      const std::string key = std::string(length - 1, 'a') + last;
      EXPECT_TRUE(Take(1, key).admitted) << length;
      EXPECT_FALSE(Take(1, key).admitted) << length;
    }
  }
  EXPECT_EQ(NormalizeLimitKey(std::string(255, 'a')).size(), 255U);
  EXPECT_NE(NormalizeLimitKey(std::string(256, 'a')), NormalizeLimitKey(std::string(257, 'a')));
  EXPECT_EQ(NormalizeLimitKey(NormalizeLimitKey("\xff")), NormalizeLimitKey("\xff"));
}

TEST_F(CentralQuotaTest, APoolOnDemandFollowsItsTakesAndDisappearsWithItsLastKey) {
  const auto take = [&](std::uint64_t burst) {
    return TakeAll({{.pool = "auto/p", .key = "k", .definition = BucketOf(1, 1, burst)}}).front();
  };
  EXPECT_EQ(take(5).remaining, 4000U);
  EXPECT_EQ(take(10).remaining, 8000U);
  EXPECT_TRUE(Describe("auto/p").on_demand);
  Pass(Seconds(4));
  EXPECT_FALSE(Describe("auto/p").exists);

  Set(BucketOf(1, 1, 3), "auto/p");
  EXPECT_EQ(take(10).remaining, 2000U) << "the administrator's definition takes precedence";
  Pass(Seconds(4));
  EXPECT_TRUE(Describe("auto/p").exists);
  EXPECT_EQ(Check(TakeLine{.pool = "p", .definition = BucketOf(1, 1, 1)}).error().field,
            "definition");
}

TEST_F(CentralQuotaTest, DeletingAPoolForgetsItsKeysAndFreesItsNamespace) {
  Set(BucketOf(1, 60, 1));
  for (int i = 0; i < 100; ++i) {
    Take(1, std::to_string(i));
  }
  EXPECT_TRUE(Succeeded(Apply(DropCentralPool{"p"})));
  EXPECT_EQ(applied_.central_keys, 0U);
  EXPECT_FALSE(Succeeded(Apply(DropCentralPool{"p"})));
  Set(BucketOf(1, 60, 1));
  EXPECT_TRUE(Take(1, "7").admitted);
}

TEST_F(CentralQuotaTest, ASnapshotInTheMiddleOfASweepContinuesIdentically) {
  Set(BucketOf(1, 1, 100));
  for (std::uint32_t batch = 0; batch < 20; ++batch) {
    std::vector<TakeLine> lines;
    for (std::uint32_t i = 0; i < 500; ++i) {
      lines.push_back({"p", std::to_string(batch * 500 + i), i % 2 == 0 ? 1000U : 50'000U,
                       TakeAction::kTake, i});
    }
    TakeAll(std::move(lines));
  }
  const auto busy_batch = [&] {
    return std::vector<Command>{{"tester", "default", DropCentralPool{"none"}}};
  };
  ApplyBatch(busy_batch(), Seconds(1));
  ApplyBatch(busy_batch(), Seconds(1));
  EXPECT_GT(applied_.central_keys, 5000U) << "one batch sweeps only a part";
  EXPECT_LT(applied_.central_keys, 10'000U);
  const std::unique_ptr<Machine> copy = Copy();
  for (int i = 0; i < 5; ++i) {
    ApplyBatch(busy_batch(), Millis(1));
    Applied other;
    copy->Apply({index_, 1, now_, wall_, busy_batch()}, other);
    ASSERT_EQ(copy->Digest(), machine_->Digest());
    ASSERT_EQ(copy->FindInconsistency(), "");
  }
  EXPECT_EQ(applied_.central_keys, 5000U);
}

TEST_F(CentralQuotaTest, ListsPoolsPageByPage) {
  for (const char* name : {"a/1", "a/2", "a/3", "b"}) {
    Set(BucketOf(1, 1, 1), name);
  }
  const auto list = [&](const std::string& after) {
    return std::get<CentralPoolsView>(
        machine_->Answer(ListCentralPools{"default", "a/", 2, after, wall_}, now_));
  };
  EXPECT_TRUE(list("").more);
  EXPECT_EQ(list("").pools.back().pool, "a/2");
  EXPECT_FALSE(list("a/1").more);
  ASSERT_EQ(list("a/2").pools.size(), 1U);
}

TEST(LimitSpecCheck, NamesTheField) {
  LimitSpec window_with_burst = WindowOf(1, WindowKind::kMonth);
  window_with_burst.burst = kOneToken;
  LimitSpec offset_bucket = BucketOf(1, 1, 1);
  offset_bucket.window_offset = 1;
  const std::vector<std::pair<LimitSpec, std::string>> cases{
      {window_with_burst, "burst"},
      {offset_bucket, "window_offset"},
      {WindowOf(1, WindowKind::kYear, 5), "period"},
      {WindowOf(1, WindowKind::kFixed), "period"},
      {BucketOf(0, 1, 1), "tokens"},
      {BucketOf(1, 1, kMilliTokensMax), "burst"}};
  for (const auto& [spec, field] : cases) {
    EXPECT_EQ(Check(spec).error().field, field);
  }
}

}  // namespace
}  // namespace holdfast::core
