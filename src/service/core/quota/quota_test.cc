// Tests the rules of docs/internals/protocols/quota.md that the replicated state enforces.
#include "service/core/quota/quota.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/quota/limits.h"

namespace holdfast::core {
namespace {

constexpr MilliTokens kPerSecond = 1000;  // One token per second.

class QuotaTest : public testing::Test {
 protected:
  Outcome Apply(CommandBody&& body, Duration passed = Millis(10)) {
    Batch batch;
    batch.index = ++index_;
    batch.epoch = 1;
    batch.time = now_ += passed;
    batch.commands.push_back({"tester", "default", std::move(body)});
    machine_->Apply(batch, applied_);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    return std::move(applied_.outcomes[0]);
  }
  void AdvanceTime(Duration duration) {
    for (const Timestamp end = now_ + duration; now_ < end;) {
      Apply(DropPool{"none"}, std::min<Duration>(end - now_, Seconds(1)));
    }
  }

  bool Set(MilliTokens rate, MilliTokens burst, MilliTokens reserve = 0, bool funded = true) {
    PoolSpec spec;
    spec.limit = {rate, burst};
    spec.regions = {{"a", 1, {}}, {"b", 1, {}}};
    spec.reserve = reserve;
    spec.funded = funded;
    return std::get<PoolSet>(Apply(SetPool{"p", spec})).accepted;
  }
  Outcome Renew(const std::string& agent, std::uint64_t start = 1, bool first = false,
                std::vector<QuotaReceipt> receipts = {}) {
    return Apply(RenewQuota{agent, agent, start, first, std::move(receipts)});
  }
  // Proposes a size and returns the resulting offer. Its epoch is 0 if there is none.
  QuotaOffer Propose(const std::string& agent, QuotaSize size, MilliTokens reserve = 0) {
    const Outcome outcome = Apply(OfferQuota{"p", {{agent, size, reserve}}});
    const auto& offers = std::get<QuotaOffered>(outcome).offers;
    return offers.empty() ? QuotaOffer{} : offers[0].offer;
  }
  // Offers a size and acknowledges the offer.
  QuotaOffer Lease(const std::string& agent, QuotaSize size, MilliTokens cut = 0) {
    QuotaOffer offer = Propose(agent, size);
    Renew(agent, 1, false, {{"p", offer.epoch, cut}});
    return offer;
  }
  PoolView Describe() const {
    return std::get<PoolView>(machine_->Answer(DescribePool{"default", "p"}, now_));
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(Quota::kFirstLevel);
  Applied applied_;
  std::uint64_t index_ = 0;
  Timestamp now_{};
};

TEST_F(QuotaTest, GrowthTakesOnlyWhatIsFree) {
  Set(100 * kPerSecond, 60'000);
  Renew("a", 1, true);
  Renew("b", 1, true);
  EXPECT_EQ(Propose("a", {70'000, 40'000}).lease.size, (QuotaSize{70'000, 40'000}));
  EXPECT_EQ(Propose("b", {70'000, 40'000}).lease.size, (QuotaSize{30'000, 20'000}));
  EXPECT_EQ(Describe().free, QuotaSize{});
}

TEST_F(QuotaTest, TokensComeOutOfThePotOnce) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Renew("b", 1, true);
  EXPECT_EQ(Lease("a", {50'000, 40'000}).credit, 40'000U);
  EXPECT_EQ(Lease("b", {50'000, 20'000}).credit, 20'000U);
  EXPECT_EQ(Describe().pot, 0U);
  // Tokens that one agent cuts are credited to another.
  EXPECT_EQ(Lease("a", {50'000, 10'000}, 12'000).credit, 0U);
  EXPECT_EQ(Describe().pot, 12'000U);
  EXPECT_EQ(Lease("b", {50'000, 50'000}).credit, 12'000U);
}

TEST_F(QuotaTest, ASmallerLeaseCountsUntilItsFirstReceipt) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Renew("b", 1, true);
  Lease("a", {100'000, 60'000});
  const QuotaOffer smaller = Propose("a", {40'000, 20'000});
  EXPECT_EQ(Propose("b", {60'000, 40'000}).epoch, 0U) << "nothing is free yet";
  Renew("a", 1, false, {{"p", smaller.epoch, 5'000}});
  Renew("a", 1, false, {{"p", smaller.epoch, 5'000}});
  EXPECT_EQ(Describe().pot, 5'000U) << "a receipt counts once";
  EXPECT_EQ(Propose("b", {60'000, 40'000}).credit, 5'000U);
}

TEST_F(QuotaTest, AReceiptCannotCreateTokens) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Lease("a", {100'000, 60'000});
  const QuotaOffer smaller = Propose("a", {100'000, 50'000});
  Renew("a", 1, false, {{"p", smaller.epoch, 60'000}});
  EXPECT_EQ(Describe().pot, 10'000U);
}

TEST_F(QuotaTest, ASilentAgentCountsUntilTheDriftMarginHasPassed) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Renew("b", 1, true);
  Lease("a", {100'000, 60'000});
  for (int i = 0; i < 10; ++i) {
    AdvanceTime(Seconds(1));
    Renew("b");
  }
  EXPECT_EQ(Propose("b", {50'000, 30'000}).epoch, 0U)
      << "the margin for clock drift has not passed";
  AdvanceTime(Seconds(1));
  EXPECT_EQ(Describe().free, (QuotaSize{100'000, 60'000}));
  EXPECT_EQ(Describe().pot, 0U) << "its tokens are lost";
  EXPECT_EQ(std::get<QuotaRefused>(Renew("a")).reason, QuotaRefusal::kOver);
}

TEST_F(QuotaTest, ANewIncarnationKeepsItsSizeWithEmptyBuckets) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Lease("a", {100'000, 60'000});
  const Outcome begun = Renew("a", 2, true);
  ASSERT_EQ(std::get<QuotaRenewed>(begun).offers.size(), 1U);
  const QuotaOffer offer = std::get<QuotaRenewed>(begun).offers[0];
  EXPECT_EQ(offer.lease.size, (QuotaSize{100'000, 60'000}));
  EXPECT_EQ(offer.credit, 0U);
  EXPECT_EQ(std::get<QuotaRenewed>(Renew("a", 2, true)).offers[0].epoch, offer.epoch)
      << "a duplicate renewal changes nothing";
  EXPECT_EQ(std::get<QuotaRefused>(Renew("a", 1)).reason, QuotaRefusal::kOlderStart);
}

TEST_F(QuotaTest, ALeaveRequestReturnsTokensOnce) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Lease("a", {100'000, 60'000});
  Apply(LeaveQuota{"a", 1, {{"p", 25'000}}});
  Apply(LeaveQuota{"a", 1, {{"p", 25'000}}});
  EXPECT_EQ(Describe().pot, 25'000U);
  EXPECT_EQ(Describe().free, (QuotaSize{100'000, 60'000}));
}

TEST_F(QuotaTest, AReserveOutlivesTheLeases) {
  Set(100'000, 60'000, 10'000);
  Renew("a", 1, true);
  const QuotaOffer offer = Propose("a", {100'000, 50'000}, 10'000);
  EXPECT_EQ(offer.lease.reserve, 10'000U);
  Renew("a", 1, false, {{"p", offer.epoch, 0}});
  AdvanceTime(Seconds(11));
  EXPECT_EQ(Describe().free.burst, 50'000U);
  AdvanceTime(CountedFor(kReserveTime));
  EXPECT_EQ(Describe().free.burst, 60'000U);
}

TEST_F(QuotaTest, UnfundedReservesAddToTheBurst) {
  Set(100'000, 60'000, 10'000, /*funded=*/false);
  EXPECT_EQ(Describe().free.burst, 80'000U);
}

TEST_F(QuotaTest, ASmallerLimitTakesEffectWhenTheLeasesFitIt) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Lease("a", {100'000, 60'000});
  Set(50'000, 30'000);
  EXPECT_EQ(Describe().in_force, (QuotaSize{100'000, 60'000}));
  Lease("a", {50'000, 30'000}, 30'000);
  EXPECT_EQ(Describe().in_force, (QuotaSize{50'000, 30'000}));
  EXPECT_EQ(Describe().pot, 0U);
  Set(100'000, 90'000);
  EXPECT_EQ(Describe().pot, 0U) << "a larger burst brings no tokens";
}

TEST_F(QuotaTest, ADroppedPoolDisappearsWithItsLastLease) {
  Set(100'000, 60'000);
  Renew("a", 1, true);
  Lease("a", {100'000, 60'000});
  EXPECT_TRUE(std::get<PoolDropped>(Apply(DropPool{"p"})).existed);
  EXPECT_TRUE(Describe().exists) << "it still counts";
  Lease("a", {});
  EXPECT_FALSE(Describe().exists);
}

// The agent "a" spends the pool's initial tokens and leaves.
class QuotaPotTest : public QuotaTest {
 protected:
  void Drain(MilliTokens rate) {
    Set(rate, 60'000);
    Renew("a", 1, true);
    Lease("a", {rate, 60'000});
    Apply(LeaveQuota{"a", 1, {{"p", 0}}});
  }
  void RaiseLevel() {
    Apply(SetFeatureLevel{kStrictRulesLevel});
    Apply(DropPool{"none"});
  }
};

TEST_F(QuotaPotTest, RefillsOnlyFromItsFeatureLevelOn) {
  Drain(10'000);
  AdvanceTime(Seconds(5));
  EXPECT_EQ(Describe().pot, 0U);
  RaiseLevel();
  AdvanceTime(Seconds(2));
  EXPECT_EQ(Describe().pot, 19'500U);
  AdvanceTime(Seconds(60));
  Renew("b", 1, true);
  EXPECT_EQ(Propose("b", {10'000, 60'000}).credit, 60'000U);
}

TEST_F(QuotaPotTest, RefillsAtTheFreeRateUpToTheFreeBurst) {
  RaiseLevel();
  Drain(10'000);
  Renew("b", 1, true);
  Lease("b", {6'000, 40'000});
  const MilliTokens before = Describe().pot;
  AdvanceTime(Seconds(2));
  EXPECT_EQ(Describe().pot - before, 7'800U);
  AdvanceTime(Seconds(6));
  EXPECT_EQ(Describe().pot, 20'000U);
}

TEST_F(QuotaPotTest, FrequentChangesAndSnapshotsLoseNothingOfASlowRefill) {
  RaiseLevel();
  Drain(1);
  for (int i = 0; i < 400; ++i) {
    Set(1, 60'000);
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes.append(piece); });
    auto copy = Machine::Load(bytes);
    ASSERT_TRUE(copy.ok());
    machine_ = std::move(*copy);
  }
  EXPECT_EQ(Describe().pot, 3U) << "four seconds, less the margin";
}

TEST_F(QuotaPotTest, DoesNotRefillDuringTheBlockAfterARecovery) {
  RaiseLevel();
  Set(10'000, 60'000);
  BeginRecovery recovery;
  recovery.others.quota = Seconds(10);
  Apply(std::move(recovery));
  AdvanceTime(Seconds(10));
  EXPECT_EQ(Describe().pot, 0U);
  AdvanceTime(Seconds(1));
  EXPECT_EQ(Describe().pot, 9'750U);
}

TEST_F(QuotaTest, ALoadedSnapshotBehavesLikeTheOriginal) {
  Set(100'000, 60'000, 5'000);
  Renew("a", 1, true);
  Renew("b", 1, true);
  Lease("a", {60'000, 30'000});
  Propose("b", {40'000, 20'000}, 5'000);
  std::string bytes;
  machine_->Save([&](std::string_view piece) { bytes.append(piece); });
  auto copy = Machine::Load(bytes);
  ASSERT_TRUE(copy.ok()) << copy.error().message;
  Applied out;
  for (int second = 0; second < 80; ++second) {
    Batch batch;
    batch.index = ++index_;
    batch.epoch = 1;
    batch.time = now_ += Seconds(1);
    machine_->Apply(batch, applied_);
    (*copy)->Apply(batch, out);
  }
  EXPECT_EQ((*copy)->trace(), machine_->trace());
  EXPECT_EQ((*copy)->Digest(), machine_->Digest());
  EXPECT_EQ(Describe().free.burst, 60'000U) << "all agents have ended meanwhile";
}

}  // namespace
}  // namespace holdfast::core
