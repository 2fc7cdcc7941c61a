// Tests the states of a session to the service.
#include "agent/sessions/session_lease.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

TEST(SessionLeaseTest, TheDeadlineCountsFromTheSendAndAllowsForDrift) {
  SessionLease lease(kTestGrace);
  lease.Extend({kTestStart, Seconds(10), kTestStart + Seconds(15)}, Seconds(30));
  EXPECT_EQ(lease.state(), SessionState::kSafe);
  EXPECT_EQ(lease.deadline(), kTestStart + Seconds(38));
}

TEST(SessionLeaseTest, JeopardyCanEndButExpiryIsFinal) {
  SessionLease lease(Seconds(5));
  const auto keep_alive = [&](BootTime at) { lease.Extend({at, {}, at}, Seconds(20)); };
  keep_alive(kTestStart);
  keep_alive(kTestStart + Seconds(21));
  keep_alive(kTestStart + Seconds(45));
  EXPECT_THAT(
      lease.TakeTransitions(),
      ::testing::ElementsAre(SessionState::kSafe, SessionState::kJeopardy, SessionState::kSafe,
                             SessionState::kJeopardy, SessionState::kExpired));
}

}  // namespace
}  // namespace holdfast::sessions
