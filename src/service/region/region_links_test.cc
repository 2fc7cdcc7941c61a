// A request must not be sent to a region whose release cannot decode it.
#include "service/region/region_links.h"

#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

namespace holdfast::region {
namespace {

class RegionLinksTest : public testing::Test, public Transport {
 protected:
  void SendToTier(std::uint64_t /*call*/, const etcd::Txn& /*txn*/, Duration /*timeout*/) override {
  }
  void WatchTier(std::uint64_t /*watch*/, etcd::Revision /*from*/) override {}
  void StopTierWatch() override {}
  void OpenLink(const std::string& /*region*/, std::uint64_t link,
                const std::string& /*address*/) override {
    link_ = link;
  }
  void SendFrame(const std::string& /*region*/, std::uint64_t /*link*/,
                 std::string frame) override {
    const Result<engine::Forwarded> forwarded = engine::DecodeForwarded(frame);
    for (const engine::Proposal& proposal : forwarded->proposals) {
      std::visit([this](const auto& any) { sent_.emplace_back(core::NameOf(any)); },
                 proposal.request);
    }
  }
  void CloseLink(const std::string& /*region*/) override {}

  void Forward(std::uint64_t tag, engine::Request request) {
    links_.Forward({.name = "b", .addresses = {"b:1"}},
                   {engine::EngineInput::Kind::kPropose, 1, {tag, std::move(request)}}, output_);
    links_.Flush({}, output_);
  }
  void AnswerHandshake(std::uint32_t level) {
    std::vector<engine::Reply> replies;
    replies.push_back({1, core::View(core::CountsView{.feature_level_max = level})});
    links_.OnFrame(link_, engine::EncodeReplies(replies), {}, output_);
    links_.Flush({}, output_);
  }
  std::vector<ErrorCode> Errors() const {
    std::vector<ErrorCode> codes;
    for (const auto& [front, reply] : output_.replies) {
      codes.push_back(std::get<Error>(reply.answer).code);
    }
    return codes;
  }

  const core::PlanMove plan_{{}, "eu", "a"};
  RegionLinks links_{*this, 0};
  engine::EngineOutput output_;
  std::uint64_t link_ = 0;
  std::vector<std::string> sent_;
};

TEST_F(RegionLinksTest, ARequestIsSentOnceTheHandshakeHasShownASupportedRelease) {
  Forward(1, plan_);
  EXPECT_EQ(sent_, std::vector<std::string>{"get_status"});
  AnswerHandshake(core::kFeatureLevelMin);
  Forward(2, plan_);
  EXPECT_EQ(sent_, (std::vector<std::string>{"get_status", "plan_move", "plan_move"}));
  EXPECT_TRUE(output_.replies.empty());
}

TEST_F(RegionLinksTest, ARegionThatIsTooOldIsRefusedByName) {
  Forward(1, core::Describe{"eu.default", "a"});
  AnswerHandshake(core::kFeatureLevelMin - 1);
  Forward(2, plan_);
  EXPECT_EQ(sent_, std::vector<std::string>{"get_status"});
  ASSERT_EQ(Errors(), std::vector(2, ErrorCode::kUnsupported));
  EXPECT_TRUE(std::get<Error>(output_.replies[0].second.answer)
                  .message.starts_with("region b runs a release older than 0.4.0"));
}

TEST_F(RegionLinksTest, ThePreviousReleaseGetsNoRequestThatItCannotDecode) {
  Forward(1, core::Command{"p", "", core::SetFeatureLevel{.level = 8, .periods_since = 1}});
  AnswerHandshake(core::kFeatureLevelMin);
  EXPECT_EQ(sent_, std::vector<std::string>{"get_status"});
  ASSERT_EQ(Errors(), std::vector{ErrorCode::kUnsupported});
  EXPECT_TRUE(
      std::get<Error>(output_.replies[0].second.answer).message.contains("needs feature level 8"));
}

TEST_F(RegionLinksTest, AWaitingRequestFailsWithItsLinkUnlessItWasAbandoned) {
  Forward(1, plan_);
  Forward(2, plan_);
  links_.Abandon({engine::EngineInput::Kind::kAbandon, 1, {1, {}}}, output_);
  links_.OnLinkBroken(link_, output_);
  ASSERT_EQ(Errors(), std::vector{ErrorCode::kUnavailable});
  EXPECT_EQ(output_.replies[0].second.tag, 2U);
}

}  // namespace
}  // namespace holdfast::region
