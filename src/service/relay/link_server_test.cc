#include "service/relay/link_server.h"

#include <random>
#include <string>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/core/limits.h"
#include "service/core/validate.h"
#include "service/rights/rights.h"

namespace holdfast::relay {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr BootTime kStart{Seconds(100)};

core::Command Of(core::CommandBody body) {
  return {"as it says", "default", std::move(body), /*domain_epoch=*/7};
}

core::Command CreateNamespace(const std::string& name) {
  return {"", "", core::ChangeNamespace{core::NamespaceVerb::kCreate, name, {}}};
}

Id128 IdOf(std::uint8_t byte) {
  Id128 id{};
  id.fill(byte);
  return id;
}

class ServiceEndTest : public ::testing::Test {
 protected:
  Down Hello(const relay::Hello& hello, std::uint32_t level) {
    Up up;
    up.hello = hello;
    EXPECT_TRUE(end_.OnFrame(Encode(up), kStart).ok());
    for (const engine::Proposal& proposal : end_.TakeProposals()) {
      end_.OnReply(static_cast<AskId>(proposal.tag),
                   {.answer = core::View(core::CountsView{.feature_level = level})});
    }
    return Told();
  }
  void Greet() { ASSERT_TRUE(Hello({.level = core::kFeatureLevelMax}, 1).welcome.has_value()); }

  Status Send(const engine::Request& request, Duration hold = {}) {
    Up up;
    up.asks.push_back(AskOf(++id_, request, hold));
    return end_.OnFrame(Encode(up), kStart);
  }
  Down Told() {
    const std::string frame = end_.TakeFrame();
    return frame.empty() ? Down() : *DecodeDown(frame);
  }
  // Of a request that does not get to the engine.
  ErrorCode Refusal(const engine::Request& request) {
    EXPECT_TRUE(Send(request).ok());
    EXPECT_THAT(end_.TakeProposals(), IsEmpty());
    return std::get<Error>(ReplyOf(Told().answers.at(0))->answer).code;
  }
  void Publish(core::Cause cause, const std::string& principal, const std::string& resource) {
    std::vector<core::Event> events(1);
    events[0].kind = core::EventKind::kEnded;
    events[0].cause = cause;
    events[0].token = ++index_;
    events[0].name_space = "default";
    events[0].resource = resource;
    events[0].principal = principal;
    events[0].capability = IdOf(9);
    hub_.Publish(index_, {}, events);
  }

  void LockInMissingNamespace(const std::string& name) {
    const core::ChangeKeys change{
        {{.resource = "r", .verb = core::KeyVerb::kGrant}}, "owner", {"front", 1, 1}};
    ASSERT_TRUE(Send(core::Command{"", name, change}).ok());
    ASSERT_EQ(end_.TakeProposals().size(), 1U);
    end_.OnReply(id_, {.answer = Error{ErrorCode::kNotFound, {}, "namespace", {}}});
    Told();
  }

  const auth::Caller caller_{
      .principal = "app",
      .namespaces = {"default", "redis-2", "redis-15", "redis-77", "redis-x"},
      .allow = {{"r", true}},
      .scripts = false};
  engine::WatchHub hub_;
  ServiceEnd end_{{.caller = caller_,
                   .cluster = [] { return "c"; },
                   .permit =
                       [this](const engine::Request& request) {
                         return auth::Authorize(caller_, auth::Access::kUser, request);
                       },
                   .hub = &hub_,
                   .wake = [] {}}};
  AskId id_ = 0;
  std::uint64_t index_ = 0;
};

TEST_F(ServiceEndTest, TakesNothingBeforeItsWelcome) {
  EXPECT_FALSE(Send(core::Query(core::GetCounts{})).ok());
}

TEST_F(ServiceEndTest, TurnsAwayAnAgentThatDoesNotKnowTheFeatureLevel) {
  EXPECT_THAT(Hello({.level = 2}, 3).turned_away->message, HasSubstr("upgrade the agent"));
  EXPECT_FALSE(Send(core::Query(core::GetCounts{})).ok());
}

TEST_F(ServiceEndTest, TurnsAwayAnotherVersion) {
  EXPECT_THAT(Hello({.version = kVersion + 1, .level = 9}, 1).turned_away->message,
              HasSubstr("upgrade the service"));
}

TEST_F(ServiceEndTest, WhoAsksIsWhoTheLinkBelongsTo) {
  Greet();
  ASSERT_TRUE(Send(Of(core::Release{"r", IdOf(1)})).ok());
  const auto command = std::get<core::Command>(end_.TakeProposals().at(0).request);
  EXPECT_EQ(command.principal, "app");
  EXPECT_EQ(command.domain_epoch, 0U);
}

TEST_F(ServiceEndTest, GivesNoMoreRightsThanAnyFront) {
  Greet();
  EXPECT_EQ(Refusal(Of(core::Break{"r", "why"})), ErrorCode::kPermissionDenied);
  EXPECT_EQ(Refusal(Of(core::RecoverState{1, {}})), ErrorCode::kUnsupported);
  EXPECT_EQ(Refusal(Of(core::Detach{1, 1})), ErrorCode::kUnsupported);
  EXPECT_EQ(Refusal(Of(core::Release{"Not a name", IdOf(1)})), ErrorCode::kInvalidArgument);
  EXPECT_EQ(Refusal(core::Query(core::FindScript{std::string(40, 'a')})),
            ErrorCode::kPermissionDenied);
  for (const char* name : {"redis-x", "redis-2", "redis-77"}) {
    EXPECT_EQ(Refusal(CreateNamespace(name)), ErrorCode::kPermissionDenied) << name;
  }
}

TEST_F(ServiceEndTest, CreatesARedisDatabaseOnceForEachLockThatFoundItMissing) {
  Greet();
  LockInMissingNamespace("redis-15");
  LockInMissingNamespace("redis-15");
  core::Command strict = CreateNamespace("redis-15");
  std::get<core::ChangeNamespace>(strict.body).patch.strict = true;
  EXPECT_EQ(Refusal(strict), ErrorCode::kPermissionDenied);
  EXPECT_EQ(Refusal(CreateNamespace("redis-2")), ErrorCode::kPermissionDenied);
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(Send(CreateNamespace("redis-15")).ok());
    EXPECT_EQ(end_.TakeProposals().size(), 1U);
  }
  EXPECT_EQ(Refusal(CreateNamespace("redis-15")), ErrorCode::kPermissionDenied);
}

TEST_F(ServiceEndTest, CreatesNoOtherNamespaceForALock) {
  Greet();
  for (const char* name : {"redis-x", "redis-77"}) {
    LockInMissingNamespace(name);
    EXPECT_EQ(Refusal(CreateNamespace(name)), ErrorCode::kPermissionDenied) << name;
  }
}

TEST_F(ServiceEndTest, ListsOnlyTheNamespacesOfItsCaller) {
  Greet();
  ASSERT_TRUE(Send(core::Query(core::ListNamespaces{})).ok());
  core::NamespacesView all;
  for (const char* name : {"default", "foreign"}) {
    all.namespaces.emplace_back().name = name;
  }
  end_.OnReply(id_, {.answer = core::View(std::move(all))});
  const auto reply = ReplyOf(Told().answers.at(0));
  EXPECT_THAT(View<core::NamespacesView>(*reply)->namespaces,
              ElementsAre(::testing::Field(&core::NamespaceView::name, "default")));
}

TEST_F(ServiceEndTest, TellsTheAgentTheRightsOfItsCaller) {
  const auth::Caller rights =
      Hello({.level = core::kFeatureLevelMax}, 1).welcome.value().rights.value();
  EXPECT_EQ(rights.role, caller_.role);
  EXPECT_EQ(rights.namespaces, caller_.namespaces);
  EXPECT_EQ(rights.allow, caller_.allow);
  EXPECT_FALSE(rights.scripts);
}

TEST(RelayMessages, AWelcomeOfAnOlderNodeHasNoRights) {
  Down down;
  down.welcome = {"app", "c"};
  std::string frame = Encode(down);
  frame.pop_back();  // the byte that says whether rights follow
  const Result<Down> decoded = DecodeDown(frame);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->welcome.value().principal, "app");
  EXPECT_FALSE(decoded->welcome.value().rights.has_value());
}

TEST_F(ServiceEndTest, ShowsFingerprintsAndNoCapabilities) {
  Greet();
  ASSERT_TRUE(Send(core::Query(core::Describe{"default", "r"})).ok());
  core::ResourceView view;
  view.holder = std::make_unique<core::HolderView>();
  view.holder->lease_id = IdOf(1);
  end_.OnReply(id_, {.answer = core::View(std::move(view))});
  const auto reply = ReplyOf(Told().answers.at(0));
  const core::HolderView& holder = *View<core::ResourceView>(*reply)->holder;
  EXPECT_NE(holder.lease_id, IdOf(1));
  EXPECT_EQ(Fingerprint(holder.lease_id), Fingerprint(IdOf(1)));
  EXPECT_TRUE(IsZero(holder.session));
}

TEST_F(ServiceEndTest, HoldsAKeepaliveForItsTime) {
  Greet();
  ASSERT_TRUE(Send(Of(core::KeepAlive{IdOf(1)}), Seconds(15)).ok());
  Publish(core::Cause::kReleased, "app", "r");
  Publish(core::Cause::kBroken, "another", "r");
  end_.Advance(kStart + Seconds(14));
  EXPECT_THAT(end_.TakeProposals(), IsEmpty());
  EXPECT_EQ(end_.NextWake(), kStart + Seconds(15));
  end_.Advance(kStart + Seconds(15));
  EXPECT_EQ(end_.TakeProposals().size(), 1U);
  end_.OnReply(id_, {.answer = core::Outcome(core::SessionKept{})});
  EXPECT_EQ(Told().answers.at(0).held, Seconds(15));
}

TEST_F(ServiceEndTest, OrUntilALeaseOfItsCallerIsBroken) {
  Greet();
  ASSERT_TRUE(Send(Of(core::KeepAlive{IdOf(1)}), Seconds(15)).ok());
  Publish(core::Cause::kBroken, "app", "r");
  end_.Advance(kStart + Seconds(2));
  EXPECT_EQ(end_.TakeProposals().size(), 1U);
  end_.OnReply(id_, {.answer = core::Outcome(core::SessionKept{})});
  const Answer answer = Told().answers.at(0);
  EXPECT_EQ(answer.held, Seconds(2));
  EXPECT_THAT(answer.revoked, ElementsAre(index_));
}

TEST_F(ServiceEndTest, FeedsOnlyWhatItsCallerMaySee) {
  Greet();
  Up up;
  up.follows = {{"default", 0}, {"foreign", 0}};
  ASSERT_TRUE(end_.OnFrame(Encode(up), kStart).ok());
  EXPECT_EQ(Told().fed.at(1).end->code, ErrorCode::kPermissionDenied);
  Publish(core::Cause::kReleased, "app", "secret");
  Publish(core::Cause::kReleased, "app", "r");
  const Down down = Told();
  ASSERT_EQ(down.fed.size(), 1U);
  EXPECT_EQ(down.fed[0].events.at(0).resource, "r");
  EXPECT_TRUE(IsZero(down.fed[0].events.at(0).capability));
}

TEST_F(ServiceEndTest, WhatPassesOfDamagedFramesIsValid) {
  Greet();
  core::Acquire acquire;
  acquire.resource = "r";
  acquire.request_id = "id";
  acquire.metadata = {{"a", "b"}};
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp,cert-msc32-c): the same in each run
  std::size_t passed = 0;
  for (int i = 0; i < 20'000; ++i) {
    Up up;
    up.asks.push_back(AskOf(++id_, Of(acquire), {}));
    std::string frame = Encode(up);
    for (auto changes = random() % 3; changes > 0; --changes) {
      frame[random() % frame.size()] = static_cast<char>(random());
    }
    const Status taken = end_.OnFrame(frame, kStart);
    EXPECT_TRUE(taken.ok() || taken.error().code == ErrorCode::kCorrupt);
    for (const engine::Proposal& proposal : end_.TakeProposals()) {
      const auto* command = std::get_if<core::Command>(&proposal.request);
      ASSERT_TRUE(command == nullptr ||
                  (core::Validate(*command).ok() && command->principal == "app"));
      ++passed;
    }
    end_.TakeFrame();
  }
  EXPECT_GT(passed, 5000U);
}

}  // namespace
}  // namespace holdfast::relay
