// Tests the tables of holds and of local sessions, and what a restart finds of them.
#include "agent/sessions/hold_table.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/local_sessions.h"
#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

using HoldTableTest = TableFixture;

TEST_F(HoldTableTest, OnlyTheFirstClaimToAResourceIsOnTheSharedSession) {
  Hold& first = Grant("1");
  EXPECT_TRUE(first.IsOnSharedSession());
  EXPECT_FALSE(Grant("2").IsOnSharedSession());
  holds_.Finish(first, core::Cause::kReleased);
  EXPECT_TRUE(Grant("3").IsOnSharedSession());
}

TEST_F(HoldTableTest, OnlyClaimsOfOneModeAreOnTheSharedSessionTogether) {
  Hold& first = Grant("1", {}, core::Share{});
  Hold& second = Grant("2", {}, core::Share{.limit = 5});
  EXPECT_TRUE(first.IsOnSharedSession() && second.IsOnSharedSession());
  holds_.Finish(first, core::Cause::kReleased);
  EXPECT_FALSE(Grant("3").IsOnSharedSession());
  holds_.Finish(second, core::Cause::kReleased);
  EXPECT_TRUE(Grant("4").IsOnSharedSession());
  EXPECT_FALSE(Grant("5", {}, core::Share{}).IsOnSharedSession());
}

TEST_F(HoldTableTest, PromisesNoMoreThanTheSharedSessionHasLeft) {
  Hold& hold = Grant("1");
  hold.promised_until = kNever;
  EXPECT_EQ(holds_.LimitPromise(hold, kTtl), kTtl);
  timers_.AdvanceTo(shared_->lease.deadline() - Seconds(1));
  EXPECT_EQ(holds_.LimitPromise(hold, kTtl), Seconds(1));
}

TEST_F(HoldTableTest, OnlyAnInvoluntaryEndHasALockDelay) {
  Hold& expired = Grant("1");
  Hold& released = Grant("2");
  holds_.End(expired, core::Cause::kExpired);
  holds_.End(released, core::Cause::kReleased);
  EXPECT_EQ(holds_.FindLockDelay(expired.token), now() + shared_->policy().lock_delay);
  EXPECT_FALSE(holds_.FindLockDelay(released.token).has_value());
  EXPECT_TRUE(holds_.CanReportEnd(expired));
  EXPECT_FALSE(holds_.CanReportEnd(released)) << "the service still has it";
}

TEST_F(HoldTableTest, ASharedLockIsDelayedOnceAllOfItsHoldsAre) {
  Hold& first = Grant("1", {}, core::Share{});
  Hold& second = Grant("2", {}, core::Share{});
  Hold& of_another_lock = Grant("3");
  of_another_lock.acquire.resource = "other";
  holds_.End(first, core::Cause::kExpired);
  holds_.End(of_another_lock, core::Cause::kExpired);
  EXPECT_FALSE(holds_.FindLockDelay(first.token, 2).has_value());
  Pass(Seconds(1));
  holds_.End(second, core::Cause::kExpired);
  EXPECT_EQ(holds_.FindLockDelay(first.token, 2), now() + shared_->policy().lock_delay);
}

TEST_F(HoldTableTest, TheWatermarkStaysAtTheOldestUndecidedAcquire) {
  const auto create = [&](const std::string& request_id) -> Hold& {
    core::Acquire acquire = MakeAcquire(request_id);
    acquire.client = {"process", 100, 100};
    return holds_.Create(shared_, acquire, kTtl);
  };
  Hold& first = create("1");
  const auto [client, sequence, watermark] = create("2").acquire.client;
  EXPECT_NE(client, "process");
  EXPECT_EQ(std::pair(sequence, watermark), std::pair(std::uint64_t{2}, std::uint64_t{1}));
  holds_.Finish(first, core::Cause::kCancelled);
  const auto [same_client, next_sequence, next_watermark] = create("3").acquire.client;
  EXPECT_EQ(next_watermark, 2U);
}

TEST_F(HoldTableTest, ALocalSessionThatExpiresEndsItsHolds) {
  LocalSession& session = OpenLocalSession();
  Hold& hold = Grant("1", session.id);
  Pass(kTtl - Millis(1));
  local_sessions_.OnTimer(session.id);
  EXPECT_FALSE(hold.HasEnded());
  Pass(Millis(1));
  local_sessions_.OnTimer(session.id);
  EXPECT_EQ(hold.end_cause, core::Cause::kSessionExpired);
  EXPECT_EQ(session.releasing, 1U);
  holds_.Finish(hold, hold.end_cause);
  EXPECT_EQ(session.releasing, 0U);
}

TEST_F(HoldTableTest, SavedRecordsDecodeOnlyIfTheyAreComplete) {
  const LocalSession& session = OpenLocalSession();
  const Hold& hold = Grant("1", session.id);
  std::map<Id128, std::string> records{{shared_->key, EncodeRecord(*shared_)},
                                       {session.id, EncodeRecord(session)},
                                       {hold.handle, EncodeRecord(hold)}};
  EXPECT_EQ(DecodeRecords(records, kTestGrace).value().holds.at(hold.handle).lease_id,
            hold.lease_id);
  for (const Id128& missing : {shared_->key, session.id}) {
    auto partial = records;
    partial.erase(missing);
    EXPECT_FALSE(DecodeRecords(partial, kTestGrace).ok());
  }
}

// The kind is the first byte of a record.
TEST_F(HoldTableTest, ASharedHoldIsSavedAsAKindOfItsOwn) {
  const core::Share share{.limit = 4};
  const Hold& hold = Grant("1", {}, share);
  EXPECT_EQ(EncodeRecord(hold).front(), 5);
  EXPECT_EQ(EncodeRecord(Grant("2")).front(), 3);
  const SavedState saved =
      DecodeRecords({{shared_->key, EncodeRecord(*shared_)}, {hold.handle, EncodeRecord(hold)}},
                    kTestGrace)
          .value();
  const Hold& restored = saved.holds.at(hold.handle);
  EXPECT_TRUE(restored.acquire.share == share);
  EXPECT_TRUE(restored.granted_share == (core::SharedHold{share, 1, 3}));
  EXPECT_FALSE(restored.shared->AddClaim(MakeAcquire("3"))) << "it has a shared claim";
}

TEST_F(HoldTableTest, ASavedPolicyHasNoFieldThatReleasedAgentsReject) {
  const std::string plain = EncodeRecord(*shared_);
  core::Policy policy = shared_->policy();
  policy.holders_per_resource = 7;
  shared_->policy_cache.Restore(policy);
  EXPECT_EQ(EncodeRecord(*shared_), plain);
}

}  // namespace
}  // namespace holdfast::sessions
