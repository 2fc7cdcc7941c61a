// Fixtures for the unit tests of the session proxy's components. The test plays the node: it reads
// the requests that a component has queued on a link, and writes the responses.
#pragma once

#include <cstdint>
#include <cstring>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "agent/sessions/hold_table.h"
#include "agent/sessions/local_sessions.h"
#include "agent/sessions/pass_through.h"
#include "agent/sessions/shared_sessions.h"
#include "common/base/errors.h"
#include "service/core/limits.h"

namespace holdfast::sessions {

inline constexpr BootTime kTestStart{Seconds(1000)};
inline constexpr Duration kTestGrace = Seconds(45);
inline constexpr Duration kTestSessionTtl = Seconds(45);

// Counts its ids up from 1.
class FixedClock final : public Clock {
 public:
  BootTime Now() override { return kTestStart; }
  WallTime Wall() override { return {}; }
  Id128 NewId() override {
    Id128 id{};
    ++last_id_;
    std::memcpy(id.data(), &last_id_, sizeof last_id_);
    return id;
  }

 private:
  std::uint64_t last_id_ = 0;
};

// A request as the node receives it.
struct SentRequest {
  MessageId id = 0;
  engine::Request request;
  Duration hold{};

  template <typename Body>
  const Body* As() const {
    return relay::RequestAs<Body>(request);
  }
};

inline relay::Welcome WelcomeAtLevel(std::uint32_t level) {
  return {.principal = "app", .cluster = "cluster", .rights = auth::Caller{}, .level = level};
}

// Provides the time, and links to the nodes "a" and "b". The agent's own link is up as "app".
class LinkFixture : public ::testing::Test {
 protected:
  LinkFixture() : identity_(*links_.Use("", kTestStart)) { Connect(); }

  BootTime now() const { return timers_.now(); }
  void Pass(Duration time) { timers_.AdvanceTo(now() + time); }

  // Lets the pending dial succeed.
  void Connect() {
    links_.Advance(now());
    links_.Flush();
    out_.frames.clear();
    relay::NodeFrame frame;
    frame.welcome = WelcomeAtLevel(core::kFeatureLevelMax);
    links_.OnFrame(identity_.link, relay::Encode(frame), now());
    timers_.OnLinkUp();
  }
  void Disconnect() { links_.OnBroken(identity_.link, UnavailableError("reset"), now()); }

  // Returns the requests that were sent since the last call.
  std::vector<SentRequest> TakeSent() {
    links_.Flush();
    std::vector<SentRequest> sent;
    for (const auto& [link, bytes] : std::exchange(out_.frames, {})) {
      const relay::AgentFrame frame = relay::DecodeAgentFrame(bytes).value();
      for (const relay::RequestMessage& message : frame.requests) {
        sent.push_back({message.id, relay::UnpackRequest(message).value(), message.hold});
      }
    }
    return sent;
  }
  // Returns the id of the one request of this type that was sent since the last TakeSent.
  template <typename Body>
  MessageId ExpectSent() {
    std::vector<MessageId> ids;
    for (const SentRequest& sent : TakeSent()) {
      if (sent.As<Body>() != nullptr) {
        ids.push_back(sent.id);
      }
    }
    EXPECT_EQ(ids.size(), 1U);
    return ids.empty() ? 0 : ids.front();
  }
  void Reply(MessageId id, const engine::Reply& reply) {
    relay::NodeFrame frame;
    frame.responses.push_back(relay::PackReply(id, reply));
    links_.OnFrame(identity_.link, relay::Encode(frame), now());
  }
  void ReplyWith(MessageId id, core::Outcome outcome) { Reply(id, {.answer = std::move(outcome)}); }

  FixedClock clock_;
  Output out_;
  Timers timers_{kTestStart};
  Links links_{{.endpoints = {"a", "b"}},
               {.on_change = [](Identity& /*identity*/) {},
                .on_events = [](Identity& /*identity*/, relay::EventBatch&& /*batch*/) {}},
               out_};
  Identity& identity_;
};

// Adds the tables that hold the proxy's state, one safe shared session, and the open connection 1.
// Timers fire only when a test fires them.
class TableFixture : public LinkFixture {
 protected:
  static constexpr Duration kTtl = Seconds(10);

  TableFixture() {
    connections_.Open(1);
    shared_->key = clock_.NewId();
    shared_->principal = "app";
    shared_->name_space = "default";
    shared_->session_id = clock_.NewId();
    shared_->ttl = kTestSessionTtl;
    shared_->policy_cache.Update({{.answer = core::View(core::NamespaceView{})}, {now()}, {}});
    shared_->lease.Extend({now(), {}, now()}, kTestSessionTtl);
  }

  static core::Acquire MakeAcquire(const std::string& request_id, const Id128& session = {}) {
    core::Acquire acquire;
    acquire.resource = "r";
    acquire.request_id = request_id;
    acquire.session = session;
    return acquire;
  }
  LocalSession& OpenLocalSession() {
    return local_sessions_.Create(shared_, {"open", "owner", kTtl, {}}, kTtl);
  }
  // Returns a hold that the service has just granted. A shared one has generation 1 and slot 3.
  Hold& Grant(const std::string& request_id, const Id128& session = {},
              std::optional<core::Share> share = {}) {
    core::Acquire acquire = MakeAcquire(request_id, session);
    acquire.share = share;
    Hold& hold = holds_.Create(shared_, acquire, kTtl);
    core::Granted granted{clock_.NewId(), ++last_token_, kTestSessionTtl, kTestSessionTtl};
    if (share.has_value()) {
      granted.shared = {*share, 1, 3};
    }
    holds_.RecordGrant(hold, granted, {now(), {}, now()});
    hold.expires_at = IsZero(session) ? now() + kTtl : kNever;
    return hold;
  }

  // Submits a command over connection 1, which `handler` handles.
  template <typename Handler, typename Body>
  void SubmitTo(Handler& handler, const Body& body) {
    Submit(body, [&](const RequestContext& context) { return handler.Handle(context, body); });
  }
  void Submit(core::CommandBody body, std::function<Disposition(const RequestContext&)> handle) {
    handle_ = std::move(handle);
    requests_.Submit(1, {++last_tag_, core::Command{{}, "default", std::move(body)},
                         std::make_shared<const engine::Sender>(sender_)});
  }
  // Returns the latest response to a process, if it has this type.
  template <typename Body>
  const Body* LastResponse() const {
    const auto& replies = out_.responses.replies;
    return replies.empty() ? nullptr : relay::OutcomeAs<Body>(replies.back().second);
  }

  engine::Sender sender_{{}, 1, true, Duration{}};
  const std::shared_ptr<SharedSession> shared_ = std::make_shared<SharedSession>(kTestGrace);
  ConnectionTable connections_;
  RequestIndex request_index_;
  PendingRequests requests_{timers_,
                            connections_,
                            out_,
                            {.handle =
                                 [this](PendingRequest& pending) {
                                   return handle_({pending, identity_, shared_->name_space});
                                 },
                             .on_command_done = [](const core::Command& /*command*/) {}}};
  PassThrough pass_through_{timers_, links_, connections_, requests_, out_};
  SharedSessions shared_sessions_{
      {"agent", kTestSessionTtl, kTestGrace}, {}, clock_, timers_, links_, out_};
  LocalSessions local_sessions_{
      {clock_, timers_, connections_, request_index_, shared_sessions_, out_},
      [this](const Id128& handle, core::Cause cause) { holds_.End(holds_.Get(handle), cause); }};
  HoldTable holds_{
      {clock_, timers_, links_, connections_, requests_, request_index_, local_sessions_, out_},
      kTestGrace};

 private:
  std::function<Disposition(const RequestContext&)> handle_;
  std::uint64_t last_tag_ = 0;
  core::Token last_token_ = 0;
};

}  // namespace holdfast::sessions
