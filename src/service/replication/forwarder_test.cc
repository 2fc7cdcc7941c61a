#include "service/replication/forwarder.h"

#include <memory>

#include <gtest/gtest.h>

#include "service/core/quota/agent_report.h"

namespace holdfast::engine {
namespace {

EngineInput Ask(FrontId front, std::uint64_t tag, bool query = false) {
  core::Acquire acquire;
  acquire.resource = "a";
  acquire.request_id = "r";
  EngineInput input{EngineInput::Kind::kPropose, front,
                    Proposal{tag, core::Command{"p", "default", acquire}}};
  if (query) {
    input.proposal.request = core::Query(core::Describe{"default", "a"});
  }
  return input;
}

EngineInput Forget(FrontId front, std::uint64_t tag) {
  return {EngineInput::Kind::kAbandon, front, Proposal{tag, {}}};
}

EngineInput Renewal(std::uint64_t tag, MilliTokens rate, std::uint64_t start = 1) {
  core::RenewQuota renew{"agent", "eu", start, true, {}};
  renew.report = std::make_shared<const core::AgentReport>(
      core::AgentReport{"default", "agent", "eu", {{.pool = "api", .rate = rate}}});
  return {EngineInput::Kind::kPropose, 1, Proposal{tag, core::Command{"p", "default", renew}}};
}

ErrorCode CodeOf(const Reply& reply) {
  const auto* error = std::get_if<Error>(&reply.answer);
  return error != nullptr ? error->code : ErrorCode::kInternal;
}

TEST(Forwarder, AFrameHasTheOldestRevisionOfTheIdentitiesUnlessItGoesToAnotherRegion) {
  Forwarder forwarder;
  EngineOutput output;
  std::uint64_t tag = 0;
  const auto arriving = [&](const std::vector<std::uint64_t>& revisions,
                            Forwarder::Receiver receiver) {
    for (const std::uint64_t revision : revisions) {
      EngineInput input = Ask(1, ++tag);
      input.proposal.identities_revision = revision;
      forwarder.Accept(std::move(input), output);
    }
    return DecodeForwarded(forwarder.TakeFrame(receiver))->proposals.at(0).identities_revision;
  };
  EXPECT_EQ(arriving({5, 0, kAnyIdentities}, Forwarder::Receiver::kLeader), 0U);
  EXPECT_EQ(arriving({5}, Forwarder::Receiver::kOtherRegion), kAnyIdentities);
  EXPECT_EQ(arriving({6}, Forwarder::Receiver::kLeader), 6U);
}

TEST(Forwarder, AnAnswerFindsItsRequest) {
  Forwarder forwarder;
  EngineOutput output;
  forwarder.Accept(Ask(1, 10), output);
  forwarder.Accept(Ask(2, 10, true), output);
  const Result<Forwarded> there = DecodeForwarded(forwarder.TakeFrame());
  ASSERT_TRUE(there.ok());
  ASSERT_EQ(there->proposals.size(), 2U);
  std::vector<Reply> replies;
  replies.push_back(Reply{there->proposals[1].tag, core::View(core::ResourceView{}), 7});
  ASSERT_TRUE(forwarder.OnFrame(EncodeReplies(replies), output).ok());
  ASSERT_EQ(output.replies.size(), 1U);
  EXPECT_EQ(output.replies[0].first, 2U);
  EXPECT_EQ(output.replies[0].second.tag, 10U);
  EXPECT_EQ(output.replies[0].second.index, 7U);
  EXPECT_EQ(forwarder.open(), 1U);
}

TEST(Forwarder, ABrokenLinkLeavesWhatWasSentUnknownAndTheRestUndone) {
  Forwarder forwarder;
  EngineOutput output;
  forwarder.Accept(Ask(1, 1), output);
  forwarder.Accept(Ask(1, 2, true), output);
  forwarder.TakeFrame();
  forwarder.Accept(Ask(1, 3), output);
  forwarder.OnBroken(output);
  ASSERT_EQ(output.replies.size(), 3U);
  EXPECT_EQ(CodeOf(output.replies[0].second), ErrorCode::kUnknownOutcome);
  EXPECT_EQ(CodeOf(output.replies[1].second), ErrorCode::kUnavailable) << "a query has no effect";
  EXPECT_EQ(CodeOf(output.replies[2].second), ErrorCode::kUnavailable) << "never sent";
  EXPECT_EQ(forwarder.TakeFrame(), "") << "and never will be";
  EXPECT_EQ(forwarder.open(), 0U);
}

TEST(Forwarder, AStepDownThatWasSentIsUnknownUnlessItsLeaderHasSteppedDown) {
  Forwarder forwarder;
  EngineOutput output;
  const auto step_down = [&](std::uint64_t tag, std::uint64_t epoch) {
    const core::Query query = core::StepDown{epoch, "ops", ""};
    forwarder.Accept({EngineInput::Kind::kPropose, 1, Proposal{tag, query}}, output);
  };
  step_down(1, 7);
  forwarder.TakeFrame();
  forwarder.OnBroken(output);
  step_down(2, 7);
  step_down(3, 6);
  forwarder.Accept(Ask(1, 4), output);
  forwarder.TakeFrame();
  step_down(5, 7);
  forwarder.OnBroken(output, 7);

  ASSERT_EQ(output.replies.size(), 5U);
  EXPECT_EQ(CodeOf(output.replies[0].second), ErrorCode::kUnknownOutcome);
  const auto& view = std::get<core::View>(output.replies[1].second.answer);
  EXPECT_TRUE(std::get<core::StepDownView>(view).stepping_down);
  EXPECT_EQ(CodeOf(output.replies[2].second), ErrorCode::kUnknownOutcome) << "another epoch";
  EXPECT_EQ(CodeOf(output.replies[3].second), ErrorCode::kUnknownOutcome) << "a command";
  EXPECT_EQ(CodeOf(output.replies[4].second), ErrorCode::kUnavailable) << "never sent";
}

TEST(Forwarder, WhoeverIsGoneGetsNoAnswerAndIsToldToTheLeader) {
  Forwarder forwarder;
  EngineOutput output;
  forwarder.Accept(Ask(1, 1), output);
  forwarder.Accept(Ask(1, 2), output);
  forwarder.Accept(Ask(2, 1), output);
  const Result<Forwarded> sent = DecodeForwarded(forwarder.TakeFrame());
  forwarder.Accept(Forget(1, 1), output);
  EngineInput gone;
  gone.kind = EngineInput::Kind::kFrontGone;
  gone.front = 2;
  forwarder.Accept(std::move(gone), output);
  const Result<Forwarded> told = DecodeForwarded(forwarder.TakeFrame());
  EXPECT_EQ(told->abandoned,
            (std::vector<std::uint64_t>{sent->proposals[0].tag, sent->proposals[2].tag}));
  std::vector<Reply> late;
  late.push_back(Reply{sent->proposals[0].tag, core::Outcome(core::Done{}), 1});
  EXPECT_TRUE(forwarder.OnFrame(EncodeReplies(late), output).ok());
  EXPECT_TRUE(output.replies.empty());
  EXPECT_EQ(forwarder.open(), 1U);
}

TEST(Forwarder, TooManyOpenRequestsAreRefused) {
  Forwarder forwarder;
  EngineOutput output;
  for (std::uint64_t tag = 0; tag < Forwarder::kOpenMax; ++tag) {
    forwarder.Accept(Ask(1, tag), output);
  }
  EXPECT_TRUE(output.replies.empty());
  forwarder.Accept(Ask(1, Forwarder::kOpenMax), output);
  ASSERT_EQ(output.replies.size(), 1U);
  EXPECT_EQ(CodeOf(output.replies[0].second), ErrorCode::kOverloaded);
}

TEST(Forwarder, EachReportArrivesWithItsRenewal) {
  Forwarder forwarder;
  EngineOutput output;
  forwarder.Accept(Renewal(1, 1000), output);
  forwarder.Accept(Renewal(2, 2000, /*start=*/0), output);  // This one is invalid.
  forwarder.Accept(Ask(1, 3), output);
  forwarder.Accept(Renewal(4, 4000), output);
  const Result<Forwarded> there = DecodeForwarded(forwarder.TakeFrame());
  ASSERT_TRUE(there.ok());
  EXPECT_EQ(there->refused.size(), 1U);
  std::vector<MilliTokens> rates;
  for (const Proposal& proposal : there->proposals) {
    const core::AgentReport* report = ReportIn(proposal.request);
    rates.push_back(report == nullptr ? 0 : report->demand.at(0).rate);
  }
  EXPECT_EQ(rates, (std::vector<MilliTokens>{1000, 0, 4000}));

  forwarder.Accept(Renewal(5, kMilliTokensMax + 1), output);
  EXPECT_FALSE(DecodeForwarded(forwarder.TakeFrame()).ok());
}

TEST(Forwarder, AFrameForAnotherRegionHasNoTraceOfAReport) {
  Forwarder with_report;
  Forwarder without_report;
  EngineOutput output;
  with_report.Accept(Renewal(1, 1000), output);
  EngineInput plain = Renewal(1, 1000);
  std::get<core::RenewQuota>(std::get<core::Command>(plain.proposal.request).body).report = nullptr;
  without_report.Accept(std::move(plain), output);
  EXPECT_EQ(with_report.TakeFrame(Forwarder::Receiver::kOtherRegion), without_report.TakeFrame());
  EXPECT_EQ(with_report.TakeFrame(), "");
}

TEST(Forwarder, AReplyForThePreviousReleaseLacksOnlyTheFieldsOfTheNewestLevel) {
  core::KeyUsageView view{.exists = true, .keys = {{.closed = {{.used = 5}}}}, .has_periods = true};
  const auto encoded = [&view](std::uint32_t level) {
    std::vector<Reply> replies;
    replies.push_back(Reply{1, core::View(view), 7});
    return EncodeReplies(replies, level);
  };
  const std::string unmarked = encoded(core::kFeatureLevelMax);
  view.keys[0].maybe_billed = 1;
  EXPECT_EQ(encoded(core::kFeatureLevelMin), unmarked);
  EXPECT_NE(encoded(core::kFeatureLevelMax), unmarked);
}

TEST(Forwarder, DamagedFramesAreRefused) {
  Forwarder forwarder;
  EngineOutput output;
  forwarder.Accept(Ask(1, 1), output);
  const std::string frame = forwarder.TakeFrame();
  for (std::size_t size = 1; size < frame.size(); ++size) {
    EXPECT_FALSE(DecodeForwarded(frame.substr(0, size)).ok());
  }
  EXPECT_FALSE(forwarder.OnFrame("\xff\xff", output).ok());
}

TEST(Forwarder, ThePeerMayPassOnOnlyWhatClientsAsk) {
  Forwarder forwarder;
  EngineOutput output;
  EngineInput own = Ask(1, 1);
  own.proposal.request = core::Command{{}, {}, core::EpochStart{9, {}}};
  forwarder.Accept(std::move(own), output);
  EngineInput invalid = Ask(1, 2);
  std::get<core::Acquire>(std::get<core::Command>(invalid.proposal.request).body).resource = "NO";
  forwarder.Accept(std::move(invalid), output);
  const Result<Forwarded> there = DecodeForwarded(forwarder.TakeFrame());
  ASSERT_TRUE(there.ok());
  EXPECT_TRUE(there->proposals.empty());
  ASSERT_EQ(there->refused.size(), 2U);
  EXPECT_EQ(CodeOf(there->refused[0]), ErrorCode::kInvalidArgument);
  EXPECT_EQ(CodeOf(there->refused[1]), ErrorCode::kInvalidArgument);
}

}  // namespace
}  // namespace holdfast::engine
