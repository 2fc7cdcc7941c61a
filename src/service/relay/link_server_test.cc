// Tests the node's end of an agent's link: the handshake, rights, held keepalives and events.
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

core::Command MakeCommand(core::CommandBody body) {
  return {"claimed principal", "default", std::move(body), /*domain_epoch=*/7};
}

core::Command CreateNamespace(const std::string& name) {
  return {"", "", core::ChangeNamespace{core::NamespaceVerb::kCreate, name, {}}};
}

Id128 MakeId(std::uint8_t byte) {
  Id128 id{};
  id.fill(byte);
  return id;
}

// Two holders of a shared lock, whose secret ids consist of the bytes 1 to 4.
std::vector<core::HolderView> MakeHolders() {
  std::vector<core::HolderView> holders(2);
  std::uint8_t byte = 0;
  for (core::HolderView& holder : holders) {
    holder.owner = "reader";
    holder.lease_id = MakeId(++byte);
    holder.session = MakeId(++byte);
    holder.shared = core::SharedHold{};
  }
  return holders;
}

template <typename Message>
Message OfSharedLock() {
  Message message;
  if constexpr (requires { message.sharing; }) {
    message.sharing = core::SharingView{.holders = 2};
    message.holder = std::make_unique<core::HolderView>(MakeHolders().front());
  }
  if constexpr (requires { message.holders; }) {
    message.holders = MakeHolders();
  }
  return message;
}

// Returns one reply of each kind that earlier releases know, and that can describe a shared lock.
std::vector<engine::Reply> MakeRepliesAboutSharedLock() {
  core::ListView list;
  list.items.push_back(OfSharedLock<core::ResourceView>());
  std::vector<engine::Reply> replies;
  replies.push_back({.answer = core::Outcome(OfSharedLock<core::Refused>())});
  replies.push_back({.answer = core::Outcome(OfSharedLock<core::Broken>())});
  replies.push_back({.answer = core::View(OfSharedLock<core::ResourceView>())});
  replies.push_back({.answer = core::View(std::move(list))});
  return replies;
}

std::uint32_t AddedFieldsLevelIn(const engine::Reply& reply) {
  const auto level = [](const auto& any) { return core::AddedFieldsLevelOf(any); };
  const auto* outcome = std::get_if<core::Outcome>(&reply.answer);
  return outcome != nullptr ? std::visit(level, *outcome)
                            : std::visit(level, std::get<core::View>(reply.answer));
}

class LinkServerTest : public ::testing::Test {
 protected:
  NodeFrame Handshake(const Hello& hello, std::uint32_t level) {
    AgentFrame frame;
    frame.hello = hello;
    EXPECT_TRUE(server_.OnFrame(Encode(frame), kStart).ok());
    for (const engine::Proposal& proposal : server_.TakeProposals()) {
      server_.OnReply(static_cast<MessageId>(proposal.tag),
                      {.answer = core::View(core::CountsView{.feature_level = level})});
    }
    return TakeNodeFrame();
  }
  void Connect() {
    ASSERT_TRUE(Handshake({.level = core::kFeatureLevelMax}, 1).welcome.has_value());
  }

  Status Send(const engine::Request& request, Duration hold = {}) {
    AgentFrame frame;
    frame.requests.push_back(PackRequest(++id_, request, hold));
    return server_.OnFrame(Encode(frame), kStart);
  }
  NodeFrame TakeNodeFrame() {
    const std::string frame = server_.TakeFrame();
    return frame.empty() ? NodeFrame() : *DecodeNodeFrame(frame);
  }
  // Sends a request that must not reach the engine, and returns the code of its error.
  ErrorCode SendRefused(const engine::Request& request) {
    EXPECT_TRUE(Send(request).ok());
    EXPECT_THAT(server_.TakeProposals(), IsEmpty());
    return std::get<Error>(UnpackReply(TakeNodeFrame().responses.at(0))->answer).code;
  }
  // Returns the message in which the agent gets this reply.
  ResponseMessage Deliver(engine::Reply&& reply) {
    EXPECT_TRUE(Send(core::Query(core::Describe{"default", "r"})).ok());
    server_.OnReply(id_, std::move(reply));
    return TakeNodeFrame().responses.at(0);
  }
  void Publish(core::Cause cause, const std::string& principal, const std::string& resource) {
    std::vector<core::Event> events(1);
    events[0].kind = core::EventKind::kEnded;
    events[0].cause = cause;
    events[0].token = ++index_;
    events[0].name_space = "default";
    events[0].resource = resource;
    events[0].principal = principal;
    events[0].capability = MakeId(9);
    hub_.Publish(index_, {}, events);
  }

  void LockInMissingNamespace(const std::string& name) {
    const core::ChangeKeys change{
        {{.resource = "r", .action = core::KeyAction::kGrant}}, "owner", {"front", 1, 1}};
    ASSERT_TRUE(Send(core::Command{"", name, change}).ok());
    ASSERT_EQ(server_.TakeProposals().size(), 1U);
    server_.OnReply(id_, {.answer = Error{ErrorCode::kNotFound, {}, "namespace", {}}});
    TakeNodeFrame();
  }

  const auth::Caller caller_{
      .principal = "app",
      .namespaces = {"default", "redis-2", "redis-15", "redis-77", "redis-x"},
      .allow = {{"r", true}},
      .scripts = false};
  engine::WatchHub hub_;
  LinkServer server_{{.caller = caller_,
                      .cluster = [] { return "c"; },
                      .permit =
                          [this](const engine::Request& request) {
                            return auth::Authorize(caller_, auth::Access::kUser, request);
                          },
                      .hub = &hub_,
                      .wake = [] {}}};
  MessageId id_ = 0;
  std::uint64_t index_ = 0;
};

TEST_F(LinkServerTest, RejectsRequestsBeforeTheHandshake) {
  EXPECT_FALSE(Send(core::Query(core::GetCounts{})).ok());
}

TEST_F(LinkServerTest, RejectsAnAgentThatIsTooOldByName) {
  EXPECT_THAT(
      Handshake({.level = core::kFeatureLevelMin - 1}, 1).rejection->message,
      HasSubstr("the agent of identity " + caller_.principal + " runs a release older than 0.4.0"));
  EXPECT_FALSE(Send(core::Query(core::GetCounts{})).ok());
}

TEST_F(LinkServerTest, WelcomesAnAgentOfThePreviousReleaseAtTheNewestLevel) {
  EXPECT_TRUE(
      Handshake({.level = core::kFeatureLevelMin}, core::kFeatureLevelMax).welcome.has_value());
}

TEST_F(LinkServerTest, RejectsAnotherVersion) {
  EXPECT_THAT(Handshake({.version = kVersion + 1, .level = 9}, 1).rejection->message,
              HasSubstr("upgrade the service"));
}

TEST_F(LinkServerTest, RequestsRunUnderThePrincipalOfTheLink) {
  Connect();
  ASSERT_TRUE(Send(MakeCommand(core::Release{"r", MakeId(1)})).ok());
  const auto command = std::get<core::Command>(server_.TakeProposals().at(0).request);
  EXPECT_EQ(command.principal, "app");
  EXPECT_EQ(command.domain_epoch, 0U);
}

TEST_F(LinkServerTest, GivesNoMoreRightsThanAnyFront) {
  Connect();
  EXPECT_EQ(SendRefused(MakeCommand(core::Break{"r", "why"})), ErrorCode::kPermissionDenied);
  EXPECT_EQ(SendRefused(MakeCommand(core::RecoverState{1, {}})), ErrorCode::kUnsupported);
  EXPECT_EQ(SendRefused(MakeCommand(core::Detach{1, 1})), ErrorCode::kUnsupported);
  EXPECT_EQ(SendRefused(MakeCommand(core::Release{"Not a name", MakeId(1)})),
            ErrorCode::kInvalidArgument);
  EXPECT_EQ(SendRefused(core::Query(core::FindScript{std::string(40, 'a')})),
            ErrorCode::kPermissionDenied);
  for (const char* name : {"redis-x", "redis-2", "redis-77"}) {
    EXPECT_EQ(SendRefused(CreateNamespace(name)), ErrorCode::kPermissionDenied) << name;
  }
}

TEST_F(LinkServerTest, CreatesARedisDatabaseOnceForEachLockThatFoundItMissing) {
  Connect();
  LockInMissingNamespace("redis-15");
  LockInMissingNamespace("redis-15");
  core::Command strict = CreateNamespace("redis-15");
  std::get<core::ChangeNamespace>(strict.body).patch.strict = true;
  EXPECT_EQ(SendRefused(strict), ErrorCode::kPermissionDenied);
  EXPECT_EQ(SendRefused(CreateNamespace("redis-2")), ErrorCode::kPermissionDenied);
  for (int i = 0; i < 2; ++i) {
    ASSERT_TRUE(Send(CreateNamespace("redis-15")).ok());
    EXPECT_EQ(server_.TakeProposals().size(), 1U);
  }
  EXPECT_EQ(SendRefused(CreateNamespace("redis-15")), ErrorCode::kPermissionDenied);
}

TEST_F(LinkServerTest, CreatesNoOtherNamespaceForALock) {
  Connect();
  for (const char* name : {"redis-x", "redis-77"}) {
    LockInMissingNamespace(name);
    EXPECT_EQ(SendRefused(CreateNamespace(name)), ErrorCode::kPermissionDenied) << name;
  }
}

TEST_F(LinkServerTest, ListsOnlyTheNamespacesOfItsCaller) {
  Connect();
  ASSERT_TRUE(Send(core::Query(core::ListNamespaces{})).ok());
  core::NamespacesView all;
  for (const char* name : {"default", "foreign"}) {
    all.namespaces.emplace_back().name = name;
  }
  server_.OnReply(id_, {.answer = core::View(std::move(all))});
  const auto reply = UnpackReply(TakeNodeFrame().responses.at(0));
  EXPECT_THAT(ViewAs<core::NamespacesView>(*reply)->namespaces,
              ElementsAre(::testing::Field(&core::NamespaceView::name, "default")));
}

TEST_F(LinkServerTest, TellsTheAgentTheRightsOfItsCaller) {
  const auth::Caller rights =
      Handshake({.level = core::kFeatureLevelMax}, 1).welcome.value().rights.value();
  EXPECT_EQ(rights.role, caller_.role);
  EXPECT_EQ(rights.namespaces, caller_.namespaces);
  EXPECT_EQ(rights.allow, caller_.allow);
  EXPECT_FALSE(rights.scripts);
}

TEST_F(LinkServerTest, TellsTheAgentItsHighestFeatureLevel) {
  EXPECT_EQ(Handshake({.level = core::kFeatureLevelMin}, 1).welcome.value().level,
            core::kFeatureLevelMax);
}

TEST(RelayMessages, AWelcomeOfAnOlderNodeHasNoRightsAndNoLevel) {
  NodeFrame frame;
  frame.welcome = {"app", "c", std::nullopt, core::kFeatureLevelMax};
  std::string bytes = Encode(frame);
  bytes.resize(bytes.size() - 2);  // One byte says whether rights follow, and one is the level.
  const Result<NodeFrame> decoded = DecodeNodeFrame(bytes);
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(decoded->welcome.value().principal, "app");
  EXPECT_FALSE(decoded->welcome.value().rights.has_value());
  EXPECT_EQ(decoded->welcome.value().level, 0U);
}

TEST(RelayMessages, WhatEventsSayAboutSharedLocksFollowsAllThatOlderAgentsRead) {
  NodeFrame frame;
  frame.event_batches.assign(2, {"default", 1, {}, std::vector<core::Event>(2), {}});
  frame.responses.push_back(PackReply(1, {.answer = core::Outcome(core::Done{})}));
  const std::string exclusive = Encode(frame);
  const core::SharedEvent shared{{.limit = 4}, 2, 3};
  frame.event_batches[1].events[0].shared = shared;
  const std::string bytes = Encode(frame);
  EXPECT_TRUE(bytes.starts_with(exclusive));
  const std::vector<core::Event> events = DecodeNodeFrame(bytes).value().event_batches.at(1).events;
  EXPECT_TRUE(events.at(0).shared == shared);
  EXPECT_FALSE(events.at(1).shared.has_value());
  EXPECT_FALSE(DecodeNodeFrame(bytes.substr(0, bytes.size() - 1)).ok());
}

TEST_F(LinkServerTest, ShowsTheHoldersOfASharedLockWithoutTheirCapabilities) {
  Connect();
  std::vector<engine::Reply> replies = MakeRepliesAboutSharedLock();
  replies.push_back({.answer = core::View(OfSharedLock<core::HoldersView>())});
  for (engine::Reply& reply : replies) {
    const std::uint32_t level = AddedFieldsLevelIn(reply);
    const ResponseMessage message = Deliver(std::move(reply));
    EXPECT_EQ(AddedFieldsLevelIn(UnpackReply(message).value()), level);
    EXPECT_THAT(message.answer, HasSubstr("reader"));
    for (char byte = 1; byte <= 4; ++byte) {
      EXPECT_EQ(message.answer.find(std::string(sizeof(Id128), byte)), std::string::npos);
    }
  }
}

TEST_F(LinkServerTest, LimitsTheOpenPagesOfHoldersUnlessTheyHaveOnlyOne) {
  Connect();
  for (std::size_t i = 0; i < LinkServer::kListsMax; ++i) {
    ASSERT_TRUE(Send(core::Query(core::ListHolders{"default", "r"})).ok());
  }
  ASSERT_TRUE(Send(core::Query(core::ListHolders{"default", "r", 1})).ok());
  EXPECT_EQ(server_.TakeProposals().size(), LinkServer::kListsMax + 1);
  EXPECT_EQ(SendRefused(core::Query(core::ListHolders{"default", "r"})), ErrorCode::kOverloaded);
}

TEST_F(LinkServerTest, ShowsFingerprintsAndNoCapabilities) {
  Connect();
  ASSERT_TRUE(Send(core::Query(core::Describe{"default", "r"})).ok());
  core::ResourceView view;
  view.holder = std::make_unique<core::HolderView>();
  view.holder->lease_id = MakeId(1);
  server_.OnReply(id_, {.answer = core::View(std::move(view))});
  const auto reply = UnpackReply(TakeNodeFrame().responses.at(0));
  const core::HolderView& holder = *ViewAs<core::ResourceView>(*reply)->holder;
  EXPECT_NE(holder.lease_id, MakeId(1));
  EXPECT_EQ(Fingerprint(holder.lease_id), Fingerprint(MakeId(1)));
  EXPECT_TRUE(IsZero(holder.session));
}

TEST_F(LinkServerTest, HoldsAKeepaliveForTheRequestedTime) {
  Connect();
  ASSERT_TRUE(Send(MakeCommand(core::KeepAlive{MakeId(1)}), Seconds(15)).ok());
  Publish(core::Cause::kReleased, "app", "r");
  Publish(core::Cause::kBroken, "another", "r");
  server_.Advance(kStart + Seconds(14));
  EXPECT_THAT(server_.TakeProposals(), IsEmpty());
  EXPECT_EQ(server_.NextWake(), kStart + Seconds(15));
  server_.Advance(kStart + Seconds(15));
  EXPECT_EQ(server_.TakeProposals().size(), 1U);
  server_.OnReply(id_, {.answer = core::Outcome(core::SessionKept{})});
  EXPECT_EQ(TakeNodeFrame().responses.at(0).held, Seconds(15));
}

TEST_F(LinkServerTest, SubmitsAKeepaliveEarlyWhenALeaseOfItsCallerIsBroken) {
  Connect();
  ASSERT_TRUE(Send(MakeCommand(core::KeepAlive{MakeId(1)}), Seconds(15)).ok());
  Publish(core::Cause::kBroken, "app", "r");
  server_.Advance(kStart + Seconds(2));
  EXPECT_EQ(server_.TakeProposals().size(), 1U);
  server_.OnReply(id_, {.answer = core::Outcome(core::SessionKept{})});
  const ResponseMessage answer = TakeNodeFrame().responses.at(0);
  EXPECT_EQ(answer.held, Seconds(2));
  EXPECT_THAT(answer.revoked, ElementsAre(index_));
}

TEST_F(LinkServerTest, SendsOnlyTheEventsThatItsCallerMaySee) {
  Connect();
  AgentFrame frame;
  frame.subscribes = {{"default", 0}, {"foreign", 0}};
  ASSERT_TRUE(server_.OnFrame(Encode(frame), kStart).ok());
  EXPECT_EQ(TakeNodeFrame().event_batches.at(1).end->code, ErrorCode::kPermissionDenied);
  Publish(core::Cause::kReleased, "app", "secret");
  Publish(core::Cause::kReleased, "app", "r");
  const NodeFrame received = TakeNodeFrame();
  ASSERT_EQ(received.event_batches.size(), 1U);
  EXPECT_EQ(received.event_batches[0].events.at(0).resource, "r");
  EXPECT_TRUE(IsZero(received.event_batches[0].events.at(0).capability));
}

TEST_F(LinkServerTest, DamagedFramesYieldOnlyValidRequests) {
  Connect();
  core::Acquire acquire;
  acquire.resource = "r";
  acquire.request_id = "id";
  acquire.metadata = {{"a", "b"}};
  std::mt19937 random(1);  // NOLINT(cert-msc51-cpp,cert-msc32-c): repeatable on purpose
  std::size_t passed = 0;
  for (int i = 0; i < 20'000; ++i) {
    AgentFrame frame;
    frame.requests.push_back(PackRequest(++id_, MakeCommand(acquire), {}));
    std::string bytes = Encode(frame);
    for (auto changes = random() % 3; changes > 0; --changes) {
      bytes[random() % bytes.size()] = static_cast<char>(random());
    }
    const Status status = server_.OnFrame(bytes, kStart);
    EXPECT_TRUE(status.ok() || status.error().code == ErrorCode::kCorrupt);
    for (const engine::Proposal& proposal : server_.TakeProposals()) {
      const auto* command = std::get_if<core::Command>(&proposal.request);
      ASSERT_TRUE(command == nullptr ||
                  (core::Validate(*command).ok() && command->principal == "app"));
      ++passed;
    }
    server_.TakeFrame();
  }
  EXPECT_GT(passed, 5000U);
}

}  // namespace
}  // namespace holdfast::relay
