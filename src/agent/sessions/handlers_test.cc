// Tests the handlers of the requests of local processes, each without the others.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/acquire_handler.h"
#include "agent/sessions/lease_handler.h"
#include "agent/sessions/session_handler.h"
#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class AcquireHandlerTest : public TableFixture {
 protected:
  HoldReconciler reconciler_{timers_, links_, requests_, shared_sessions_, holds_};
  AcquireHandler handler_{{clock_, timers_, links_, connections_, requests_, request_index_,
                           shared_sessions_, local_sessions_, holds_, reconciler_, pass_through_}};
  const core::Acquire acquire_ = MakeAcquire("1", OpenLocalSession().id);
};

TEST_F(AcquireHandlerTest, TheLockGoesOnTheSharedSessionAndTheProcessGetsAHandle) {
  SubmitTo(handler_, acquire_);
  const SentRequest sent = TakeSent().at(0);
  ASSERT_NE(sent.As<core::Acquire>(), nullptr);
  EXPECT_EQ(sent.As<core::Acquire>()->session, shared_->session_id);
  ReplyWith(sent.id, core::Granted{Id128{99}, 7, kTestSessionTtl, kTestSessionTtl});
  const auto* granted = LastResponse<core::Granted>();
  ASSERT_NE(granted, nullptr);
  EXPECT_EQ(granted->remaining, kTtl);
  EXPECT_EQ(holds_.Get(granted->lease_id).lease_id, Id128{99});
}

TEST_F(AcquireHandlerTest, ARetrySupersedesTheWaitingAttempt) {
  SubmitTo(handler_, acquire_);
  SubmitTo(handler_, acquire_);
  ASSERT_NE(LastResponse<core::Refused>(), nullptr);
  EXPECT_EQ(LastResponse<core::Refused>()->code, core::RefusalCode::kSuperseded);
  EXPECT_EQ(shared_->holds.size(), 1U);
}

TEST_F(AcquireHandlerTest, AProcessThatReturnsTooLateLearnsThatItOnlyLostItsPlace) {
  SubmitTo(handler_, acquire_);
  Reply(ExpectSent<core::Acquire>(), {.answer = Error{ErrorCode::kUnknownOutcome, "", {}, {}}});
  Pass(shared_->policy().detach_grace);
  reconciler_.Reconcile(holds_.Get(*shared_->holds.begin()));
  ReplyWith(ExpectSent<core::Cancel>(), core::Cancelled{core::CancelResult::kWaiterRemoved});
  SubmitTo(handler_, acquire_);
  ASSERT_NE(LastResponse<core::Refused>(), nullptr);
  EXPECT_EQ(LastResponse<core::Refused>()->code, core::RefusalCode::kCancelled);
  EXPECT_EQ(LastResponse<core::Refused>()->cause, core::Cause::kDetachedTooLong);
}

// The shared request stands for any that is newer than the release of the node.
class RequestAtOlderNode : public AcquireHandlerTest {
 protected:
  RequestAtOlderNode() {
    identity_.node_level = 0;
    core::Acquire shared = acquire_;
    shared.share = core::Share{};
    SubmitTo(handler_, shared);
  }
  void FailAcquire(ErrorCode code) {
    Reply(ExpectSent<core::Acquire>(), {.answer = Error{code, "cannot decode", {}, {}}});
  }
};

TEST_F(RequestAtOlderNode, FailsWithTheReasonAndLeavesNothingBehind) {
  FailAcquire(ErrorCode::kUnsupported);
  const Error& error = std::get<Error>(out_.responses.replies.back().second.answer);
  EXPECT_EQ(error.field, "level");
  EXPECT_THAT(error.message, ::testing::HasSubstr("upgrade the server"));
  EXPECT_TRUE(shared_->holds.empty() && shared_->claims.empty());
  EXPECT_TRUE(identity_.up);
  EXPECT_TRUE(TakeSent().empty());
}

TEST_F(RequestAtOlderNode, AGrantThatCannotBeReleasedThereEndsWithTheSession) {
  FailAcquire(ErrorCode::kUnknownOutcome);
  Pass(shared_->policy().detach_grace);
  reconciler_.Reconcile(holds_.Get(*shared_->holds.begin()));
  ReplyWith(ExpectSent<core::Cancel>(), core::Cancelled{core::CancelResult::kStillGranted});
  FailAcquire(ErrorCode::kUnsupported);
  EXPECT_TRUE(shared_->holds.empty());
  EXPECT_EQ(shared_->lease.state(), SessionState::kExpired);
}

class LeaseHandlerTest : public TableFixture {
 protected:
  HoldReconciler reconciler_{timers_, links_, requests_, shared_sessions_, holds_};
  LeaseHandler handler_{
      {timers_, connections_, requests_, shared_sessions_, holds_, reconciler_, pass_through_}};
  const Hold& hold_ = Grant("1");
};

TEST_F(LeaseHandlerTest, ARenewalIsAnsweredWithoutTheService) {
  Pass(Millis(400));
  SubmitTo(handler_, core::Renew{"r", hold_.handle});
  EXPECT_NE(LastResponse<core::Renewed>(), nullptr);
  EXPECT_EQ(hold_.expires_at, now() + kTtl);
  EXPECT_TRUE(TakeSent().empty());
}

TEST_F(LeaseHandlerTest, AReleaseIsAnsweredAfterTheService) {
  SubmitTo(handler_, core::Release{"r", hold_.handle});
  EXPECT_EQ(LastResponse<core::Released>(), nullptr);
  ReplyWith(ExpectSent<core::Release>(), core::Released{true, core::Cause::kReleased});
  EXPECT_NE(LastResponse<core::Released>(), nullptr);
}

TEST_F(LeaseHandlerTest, AnotherPrincipalCannotUseTheHandle) {
  identity_.principal = "other";
  SubmitTo(handler_, core::Release{"r", hold_.handle});
  EXPECT_FALSE(hold_.HasEnded());
}

class SessionHandlerTest : public TableFixture {
 protected:
  SessionHandler handler_{{timers_, connections_, requests_, request_index_, shared_sessions_,
                           local_sessions_, holds_, pass_through_}};
  const LocalSession& session_ = OpenLocalSession();
  Hold& hold_ = Grant("1", session_.id);
};

TEST_F(SessionHandlerTest, AKeepalivePromisesNoMoreThanAnyLockOfTheSessionHasLeft) {
  hold_.promised_until = now() + Seconds(2);
  SubmitTo(handler_, core::KeepAlive{session_.id});
  ASSERT_NE(LastResponse<core::SessionKept>(), nullptr);
  EXPECT_EQ(LastResponse<core::SessionKept>()->remaining, Seconds(2));
}

TEST_F(SessionHandlerTest, ACloseIsAnsweredWhenTheLocksAreReleased) {
  const core::CloseSession close{session_.id};
  SubmitTo(handler_, close);
  EXPECT_EQ(LastResponse<core::SessionClosed>(), nullptr);
  holds_.Finish(hold_, hold_.end_cause);
  requests_.RetryDeferred();
  EXPECT_NE(LastResponse<core::SessionClosed>(), nullptr);
}

}  // namespace
}  // namespace holdfast::sessions
