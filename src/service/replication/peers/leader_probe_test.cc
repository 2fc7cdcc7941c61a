#include "service/replication/peers/leader_probe.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/replication/forwarder.h"

namespace holdfast::peers {
namespace {

using testing::HasSubstr;

class LeaderProbeTest : public testing::Test, public engine::LeaderPort {
 protected:
  void Connect(std::uint64_t id, const std::string& /*address*/) override { link = id; }
  void Send(std::uint64_t /*link*/, std::string sent) override { frame = std::move(sent); }
  void Close() override { link = 0; }

  std::string CheckAfter(Duration time, const std::string& address = "a:1") {
    now += time;
    return probe.Check(address, now);
  }

  std::uint64_t link = 0;
  std::string frame;
  BootTime now{};
  LeaderProbe probe{*this};
};

TEST_F(LeaderProbeTest, SendsOneReadAndThenStaysIdle) {
  EXPECT_EQ(CheckAfter({}), "");
  const auto sent = engine::DecodeForwarded(std::exchange(frame, {}));
  ASSERT_TRUE(sent.ok());
  ASSERT_EQ(sent->proposals.size(), 1U);
  EXPECT_TRUE(std::holds_alternative<core::Query>(sent->proposals.front().request));
  probe.OnReply(link);
  EXPECT_EQ(CheckAfter(Seconds(60)), "");
  EXPECT_EQ(frame, "");
}

TEST_F(LeaderProbeTest, AFailureStaysUntilALaterAttemptGetsAReply) {
  CheckAfter({});
  const std::uint64_t first = link;
  probe.OnLinkEnded(first, "wrong name");
  EXPECT_THAT(CheckAfter(Millis(100)), HasSubstr("a:1: wrong name"));
  EXPECT_EQ(link, first);
  EXPECT_THAT(CheckAfter(LeaderProbe::kRetryInterval), HasSubstr("wrong name"));
  probe.OnReply(first);
  EXPECT_THAT(CheckAfter({}), HasSubstr("wrong name"));
  probe.OnReply(link);
  EXPECT_EQ(CheckAfter({}), "");
}

TEST_F(LeaderProbeTest, SilenceIsAFailure) {
  CheckAfter({});
  EXPECT_THAT(CheckAfter(LeaderProbe::kReplyTimeout), HasSubstr("does not respond"));
}

TEST_F(LeaderProbeTest, ALeaderThatRepliedIsReportedOnlyAfterTheGrace) {
  CheckAfter({});
  probe.OnReply(link);
  probe.OnLinkEnded(link, "reset");
  EXPECT_EQ(CheckAfter(LeaderProbe::kRetryInterval), "");
  probe.OnLinkEnded(link, "refused");
  EXPECT_EQ(CheckAfter({}), "");
  EXPECT_EQ(CheckAfter(LeaderProbe::kFailoverGrace - Millis(1)), "");
  probe.OnLinkEnded(link, "refused");
  EXPECT_THAT(CheckAfter(Millis(1)), HasSubstr("refused"));
}

TEST_F(LeaderProbeTest, ANewLeaderThatDiesAtOnceGetsTheGraceToo) {
  CheckAfter({});
  probe.OnReply(link);
  CheckAfter(Seconds(60), "b:1");
  probe.OnLinkEnded(link, "refused");
  EXPECT_EQ(CheckAfter({}, "b:1"), "");
  EXPECT_EQ(CheckAfter(LeaderProbe::kFailoverGrace - Millis(1), "c:1"), "");
  probe.OnLinkEnded(link, "refused");
  EXPECT_EQ(CheckAfter(Millis(1), "c:1"), "");
  EXPECT_THAT(CheckAfter(LeaderProbe::kFailoverGrace, "c:1"), HasSubstr("c:1: refused"));
}

TEST_F(LeaderProbeTest, AnotherLeaderOrNoneClearsTheFailure) {
  CheckAfter({});
  const std::uint64_t first = link;
  probe.OnLinkEnded(first, "refused");
  EXPECT_EQ(CheckAfter({}, "b:1"), "");
  probe.OnLinkEnded(first, "cancelled");
  EXPECT_EQ(CheckAfter({}, "b:1"), "");
  EXPECT_EQ(CheckAfter(Seconds(60), ""), "");
  EXPECT_EQ(link, 0U);
}

}  // namespace
}  // namespace holdfast::peers
