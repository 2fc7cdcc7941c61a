// Tests the links to the service, and the event subscriptions that run over them.
#include "agent/sessions/links.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "agent/sessions/subscriptions.h"
#include "agent/sessions/testing/fixture.h"

namespace holdfast::sessions {
namespace {

class LinksTest : public LinkFixture {
 protected:
  MessageId SendAndRecordError(const engine::Request& request) {
    return links_.Send(
        identity_, request, {},
        [this](Response& response) {
          errors_.push_back(std::get<Error>(response.reply.answer).code);
        },
        now());
  }

  const engine::Request query_ = core::Query(core::GetCounts{});
  std::vector<ErrorCode> errors_;
};

TEST_F(LinksTest, ABrokenLinkFailsEachRequestThatWasNotAbandoned) {
  SendAndRecordError(core::Command{{}, "default", core::Release{"r", Id128{1}}});
  SendAndRecordError(query_);
  links_.Abandon(SendAndRecordError(query_));
  Disconnect();
  EXPECT_THAT(errors_, ::testing::ElementsAre(ErrorCode::kUnknownOutcome, ErrorCode::kUnavailable));
}

TEST_F(LinksTest, LeavesASilentNodeUnlessTheAgentItselfWasPaused) {
  SendAndRecordError(query_);
  Pass(Links::kResponseTimeout);
  links_.OnAgentPaused(now());
  links_.Advance(now());
  EXPECT_TRUE(identity_.up);
  Pass(Links::kResponseTimeout);
  links_.Advance(now());
  EXPECT_FALSE(identity_.up);
  EXPECT_EQ(out_.dials.back().address, "b");
}

TEST_F(LinksTest, ProbesASilentNodeOnlyWhileAnAcquireWaits) {
  EXPECT_EQ(links_.NextWake(), kNever);
  links_.Send(
      identity_, core::Command{{}, "jobs", core::Acquire{}}, Seconds(600),
      [](Response& /*response*/) {}, now());
  EXPECT_EQ(links_.NextWake(), now() + Links::kResponseTimeout);
  Pass(Links::kResponseTimeout);
  links_.Advance(now());
  Reply(ExpectSent<core::GetNamespace>(), {.answer = core::View(core::NamespaceView{})});
  for (const bool up : {true, false}) {
    Pass(Links::kResponseTimeout);
    links_.Advance(now());
    EXPECT_EQ(identity_.up, up);
  }
  Connect();
  EXPECT_EQ(links_.NextWake(), kNever);
}

TEST(Links, KeepsItsLinkThroughAFailoverButNotIfTheNodeKeepsFailing) {
  Output out;
  Links links({.endpoints = {"balancer"}}, {.on_change = [](Identity&) {}, .on_events = {}}, out);
  BootTime now = kTestStart;
  Identity& identity = *links.Use("", now);
  links.Advance(now);
  relay::NodeFrame welcome;
  welcome.welcome = WelcomeAtLevel(core::kFeatureLevelMax);
  links.OnFrame(identity.link, relay::Encode(welcome), now);
  for (int second = 0; second <= 6; ++second, now += Seconds(1)) {
    ASSERT_TRUE(identity.up) << second;
    const MessageId id = links.Send(
        identity, core::Query(core::GetCounts{}), {}, [](Response& /*response*/) {}, now);
    relay::NodeFrame frame;
    frame.responses.push_back(relay::PackReply(id, {.answer = UnavailableError("no leader")}));
    links.OnFrame(identity.link, relay::Encode(frame), now);
  }
  links.Advance(now);
  ASSERT_EQ(out.dials.size(), 2U);
  EXPECT_FALSE(out.dials.back().has_alternatives);
}

// Returns the pauses of an agent between its dials to two nodes that are down.
std::vector<Duration> RedialPauses(std::uint64_t seed, Duration session_ttl) {
  Output out;
  Links links({.endpoints = {"a", "b"}, .session_ttl = session_ttl, .seed = seed},
              {.on_change = [](Identity&) {}, .on_events = {}}, out);
  BootTime now = kTestStart;
  const Identity& identity = *links.Use("", now);
  std::vector<Duration> pauses;
  while (pauses.size() < 10) {
    links.Advance(now);
    links.OnBroken(identity.link, UnavailableError("refused"), now);
    pauses.push_back(links.NextWake() - now);
    now += pauses.back();
  }
  return pauses;
}

TEST(Links, BacksOffAfterEachRoundWithJitterAndWithinTheSessionTtl) {
  const std::vector<Duration> pauses = RedialPauses(1, Seconds(45));
  const std::vector<int> limits = {0, 200, 0, 400, 0, 800, 0, 1000, 0, 1000};
  for (std::size_t i = 0; i < limits.size(); ++i) {
    EXPECT_GE(pauses[i], Millis(limits[i] / 2)) << i;
    EXPECT_LE(pauses[i], Millis(limits[i])) << i;
  }
  EXPECT_NE(RedialPauses(1000, Seconds(45)), pauses);
  EXPECT_LE(RedialPauses(1, Seconds(3)).back(), Millis(250));
}

TEST_F(LinksTest, AFrameThatDoesNotDecodeOnlyDropsTheLink) {
  links_.OnFrame(identity_.link, "\xff\xff\xff", now());
  EXPECT_FALSE(identity_.up);
  EXPECT_FALSE(identity_.IsRejected());
}

TEST_F(LinksTest, RefusesANodeThatIsTooOldByNameAndUsesAnother) {
  const auto handshake = [this](std::uint32_t level) {
    Pass(Seconds(1));
    links_.Advance(now());
    relay::NodeFrame frame;
    frame.welcome = WelcomeAtLevel(level);
    links_.OnFrame(identity_.link, relay::Encode(frame), now());
  };
  Disconnect();
  out_.warnings.clear();
  for (int attempt = 0; attempt < 3; ++attempt) {
    handshake(core::kFeatureLevelMin - 1);
    EXPECT_FALSE(identity_.up);
    EXPECT_FALSE(identity_.IsRejected());
  }
  EXPECT_THAT(out_.warnings,
              ::testing::ElementsAre(
                  "the service at b: it runs a release older than 0.4.0: upgrade that node",
                  "the service at a: it runs a release older than 0.4.0: upgrade that node"));
  handshake(core::kFeatureLevelMin);
  EXPECT_TRUE(identity_.up);
}

class SubscriptionsTest : public LinkFixture {
 protected:
  bool IsCached() { return subscriptions_.LookUpLeader(identity_, query_, now()).has_value(); }
  void PublishEvent() {
    std::vector<core::Event> events(1);
    events[0].resource = "r";
    subscriptions_.OnEvents(identity_, {"default", 5, {}, events, {}});
  }

  Subscriptions subscriptions_{links_, out_};
  const core::Leader query_{"default", "r"};
  const Response vacant_{{.answer = core::View(core::LeaderView{})}, {kTestStart}, {}};
};

TEST_F(SubscriptionsTest, AnEventInvalidatesTheCachedLeader) {
  ASSERT_FALSE(IsCached());
  subscriptions_.PrepareCacheFill(identity_, query_)(vacant_);
  EXPECT_TRUE(IsCached());
  PublishEvent();
  EXPECT_FALSE(IsCached());
}

TEST_F(SubscriptionsTest, AResponseThatAnEventHasOvertakenIsNotCached) {
  ASSERT_FALSE(IsCached());
  const auto fill = subscriptions_.PrepareCacheFill(identity_, query_);
  PublishEvent();
  fill(vacant_);
  EXPECT_FALSE(IsCached());
}

TEST_F(SubscriptionsTest, ResumesAfterTheLastEventOnANewLink) {
  subscriptions_.Subscribe(identity_, "default", now());
  PublishEvent();
  Disconnect();
  Connect();
  subscriptions_.OnLinkChange(identity_);
  EXPECT_EQ(identity_.unsent.subscribes.at(0).after, 5U);
}

}  // namespace
}  // namespace holdfast::sessions
