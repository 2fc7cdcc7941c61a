// Tests how the agent opens, keeps alive and closes its sessions to the service.
#include "agent/sessions/shared_sessions.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class SharedSessionsTest : public LinkFixture {
 protected:
  SharedSessionsTest() { table_.OnTimer(shared_->key); }

  void Open() {
    Reply(ExpectSent<core::GetNamespace>(), {.answer = core::View(core::NamespaceView{})});
    ReplyWith(ExpectSent<core::OpenSession>(), opened_);
  }

  const core::SessionOpened opened_{Id128{9}, kTestSessionTtl, kTestSessionTtl};
  int ended_ = 0;
  SharedSessions table_{
      {"agent", kTestSessionTtl, kTestGrace},
      {.on_keepalive = [](auto&&...) {}, .on_end = [this](SharedSession& /*shared*/) { ++ended_; }},
      clock_,
      timers_,
      links_,
      out_};
  const std::shared_ptr<SharedSession> shared_ = table_.GetOrOpen("app", "default");
};

TEST_F(SharedSessionsTest, ReadsThePolicyThenOpensThenSendsAKeepaliveToBeHeld) {
  Open();
  EXPECT_TRUE(shared_->IsSafe());
  const SentRequest sent = TakeSent().at(0);
  EXPECT_NE(sent.As<core::KeepAlive>(), nullptr);
  EXPECT_EQ(sent.hold, kTestSessionTtl / 3);
  EXPECT_EQ(table_.GetOrOpen("app", "default"), shared_);
}

TEST_F(SharedSessionsTest, RemovesASessionThatTheServiceHasEnded) {
  Open();
  ReplyWith(ExpectSent<core::KeepAlive>(), core::SessionKept{});
  EXPECT_EQ(ended_, 1);
  EXPECT_EQ(table_.counters().expiries, 1U);
  EXPECT_EQ(out_.saves.back(), std::pair(shared_->key, std::string()));
  EXPECT_NE(table_.GetOrOpen("app", "default"), shared_);
}

TEST_F(SharedSessionsTest, ClosesAnIdleSession) {
  Open();
  Pass(Seconds(60));
  table_.OnTimer(shared_->key);
  ExpectSent<core::CloseSession>();
  EXPECT_TRUE(table_.all().empty());
}

TEST_F(SharedSessionsTest, AResponseOfTheWrongKindCountsAsARefusal) {
  ReplyWith(ExpectSent<core::GetNamespace>(), opened_);
  EXPECT_FALSE(shared_->IsSafe());
  EXPECT_EQ(table_.GetOrOpen("app", "default"), nullptr);
}

}  // namespace
}  // namespace holdfast::sessions
