// Tests what the close of a connection does to the locks and sessions that it owns.
#include "agent/sessions/dead_process_releaser.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class DeadProcessReleaserTest : public TableFixture {
 protected:
  void CloseOwnerOf(const Id128& id) {
    connections_.SetOwner(id, sender_);
    releaser_.OnConnectionClosed(1);
  }

  DeadProcessReleaser releaser_{timers_, connections_, holds_, local_sessions_, pass_through_};
};

TEST_F(DeadProcessReleaserTest, AHeldLockEndsAfterTheLinger) {
  sender_.linger = Seconds(3);
  const Hold& hold = Grant("1");
  CloseOwnerOf(hold.handle);
  EXPECT_TRUE(hold.disconnected);
  EXPECT_EQ(hold.expires_at, now() + Seconds(3));
  EXPECT_EQ(timers_.PopDue(), hold.handle);
  EXPECT_EQ(releaser_.released(), 1U);
}

TEST_F(DeadProcessReleaserTest, ALingerDoesNotExtendTheTtl) {
  sender_.linger = 2 * kTtl;
  const Hold& hold = Grant("1");
  CloseOwnerOf(hold.handle);
  EXPECT_FALSE(hold.disconnected);
  EXPECT_EQ(hold.expires_at, now() + kTtl);
}

TEST_F(DeadProcessReleaserTest, AWaitingAcquireDoesNotLinger) {
  sender_.linger = Seconds(3);
  const Hold& hold = holds_.Create(shared_, MakeAcquire("1"), kTtl);
  CloseOwnerOf(hold.handle);
  EXPECT_EQ(hold.expires_at, now());
}

TEST_F(DeadProcessReleaserTest, ASessionClosesAndItsLocksHaveNoLockDelay) {
  const LocalSession& session = OpenLocalSession();
  const Hold& hold = Grant("1", session.id);
  CloseOwnerOf(session.id);
  local_sessions_.OnTimer(session.id);
  EXPECT_EQ(hold.end_cause, core::Cause::kSessionClosed);
  EXPECT_EQ(hold.lock_delay, Duration{});
}

TEST_F(DeadProcessReleaserTest, ACloseAfterAPauseOfTheAgentReleasesNothing) {
  const Hold& hold = Grant("1");
  connections_.OnAgentPaused(Seconds(1), now());
  CloseOwnerOf(hold.handle);
  EXPECT_EQ(hold.expires_at, now() + kTtl);
  EXPECT_EQ(releaser_.released(), 0U);
}

TEST_F(DeadProcessReleaserTest, APassThroughLeaseIsReleasedAndCannotBeRenewedAfterwards) {
  const Id128 lease{9};
  const core::Acquire acquire = MakeAcquire("1");
  Submit(acquire,
         [&](const auto& context) { return pass_through_.ForwardAcquire(context, acquire); });
  ReplyWith(ExpectSent<core::Acquire>(), core::Granted{lease, 1, Seconds(300), Seconds(300)});
  EXPECT_TRUE(pass_through_.WasForwarded({"app", "default", "1"}));
  releaser_.OnConnectionClosed(1);
  pass_through_.OnTimer(lease);
  ExpectSent<core::Release>();
  Submit(core::Renew{"r", lease}, [&](const auto& context) {
    return pass_through_.ForwardRenewal(context, lease, core::NotRenewed{});
  });
  EXPECT_NE(LastResponse<core::NotRenewed>(), nullptr);
  EXPECT_TRUE(TakeSent().empty());
}

}  // namespace
}  // namespace holdfast::sessions
