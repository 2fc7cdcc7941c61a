// Tests which requests the agent sends to the service for a hold, and when.
#include "agent/sessions/hold_reconciler.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class HoldReconcilerTest : public TableFixture {
 protected:
  HoldReconciler reconciler_{timers_, links_, requests_, shared_sessions_, holds_};
};

TEST_F(HoldReconcilerTest, ReleasesAnExpiredHoldAfterTheLockDelay) {
  Hold& hold = Grant("1");
  Pass(kTtl);
  reconciler_.Reconcile(hold);
  EXPECT_EQ(hold.end_cause, core::Cause::kExpired);
  EXPECT_TRUE(TakeSent().empty());
  EXPECT_EQ(timers_.NextWake(), now() + shared_->policy().lock_delay);
  timers_.AdvanceTo(timers_.NextWake());
  reconciler_.Reconcile(hold);
  ReplyWith(ExpectSent<core::Release>(), core::Released{true, core::Cause::kReleased});
  EXPECT_TRUE(hold.finished);
  EXPECT_EQ(hold.end_cause, core::Cause::kExpired);
}

TEST_F(HoldReconcilerTest, RetriesAReleaseOnTheNextLink) {
  Hold& hold = Grant("1");
  holds_.End(hold, core::Cause::kReleased);
  reconciler_.Reconcile(hold);
  Disconnect();
  Pass(Seconds(1));
  reconciler_.Reconcile(hold);
  EXPECT_TRUE(timers_.IsWaitingForLink(hold.handle));
  Connect();
  ASSERT_EQ(timers_.PopDue(), hold.handle);
  reconciler_.Reconcile(hold);
  ExpectSent<core::Release>();
}

TEST_F(HoldReconcilerTest, ReleasesAGrantThatOvertookItsCancel) {
  Hold& hold = holds_.Create(shared_, MakeAcquire("1"), kTtl);
  holds_.End(hold, core::Cause::kCancelled);
  reconciler_.Reconcile(hold);
  ReplyWith(ExpectSent<core::Cancel>(), core::Cancelled{core::CancelResult::kStillGranted});
  ReplyWith(ExpectSent<core::Acquire>(), core::Granted{Id128{9}, 1, kTtl, kTtl});
  const SentRequest sent = TakeSent().at(0);
  ASSERT_NE(sent.As<core::Release>(), nullptr);
  EXPECT_EQ(sent.As<core::Release>()->lease_id, Id128{9});
}

TEST_F(HoldReconcilerTest, ARevocationMakesItRenewAndFreezesTheHold) {
  LocalSession& session = OpenLocalSession();
  Hold& hold = Grant("1", session.id);
  reconciler_.OnKeepAlive(*shared_, 1, {});
  reconciler_.Reconcile(hold);
  ReplyWith(ExpectSent<core::Renew>(), core::NotRenewed{core::Cause::kRevoking, kTtl, "stuck"});
  EXPECT_EQ(hold.freeze_reason, "stuck");
  EXPECT_EQ(hold.expires_at, session.expires_at);
  EXPECT_EQ(session.revocations, 1U);
}

TEST_F(HoldReconcilerTest, ARefusalWithoutACauseStillEndsTheHold) {
  Hold& hold = Grant("1");
  hold.needs_renewal = true;
  reconciler_.Reconcile(hold);
  ReplyWith(ExpectSent<core::Renew>(), core::NotRenewed{});
  EXPECT_TRUE(hold.HasEnded());
  EXPECT_TRUE(hold.finished);
}

}  // namespace
}  // namespace holdfast::sessions
