// Tests processes behind an agent and a cluster, in virtual time. There is a test for each row of
// the table of failures in docs/guides/agent.md. The process named "direct" bypasses the agent.
#include <memory>
#include <string>
#include <vector>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tools/sim/agent_site.h"

namespace holdfast::sim {
namespace {

using core::Cause;
using core::RefusalCode;
using relay::OutcomeAs;
using sessions::SessionState;
using ::testing::ElementsAre;
using ::testing::HasSubstr;

using FutureReply = std::shared_ptr<std::optional<engine::Reply>>;

class BehindAgent : public ::testing::Test {
 protected:
  BehindAgent() {
    cluster_.on_applied = [this](const core::Batch& batch, const core::Applied& applied) {
      commands_ += batch.commands.size();
      std::vector<core::Event> events = applied.events;
      hub_.Publish(batch.index, batch.wall, events);
    };
    for (int node = 0; node < cluster_.size(); ++node) {
      cluster_.Start(node);
    }
    cluster_.RunUntil([this] { return cluster_.Serves(); }, Seconds(10));
    cluster_.RunFor(Seconds(1));
    Start({});
  }
  void TearDown() override { EXPECT_EQ(cluster_.violation(), ""); }

  // Starts a new agent. The previous one is kept, because scheduled events refer to it.
  void Start(const sessions::Options& options) {
    agent_ = agents_
                 .emplace_back(
                     std::make_unique<AgentSite>(cluster_, hub_, "host", agents_.size(), options))
                 .get();
    agent_->sender_of = [this](const std::string& /*process*/) { return sender_; };
    agent_->on_state_change = [this](const sessions::StateChange& change) {
      states_.push_back(change.state);
    };
    agent_->Start(0);
  }

  static engine::Request RequestOf(core::CommandBody body) {
    return core::Command{"somebody", "default", std::move(body)};
  }
  static engine::Request RequestOf(core::Query query) { return query; }

  template <typename Body>
  FutureReply Send(const std::string& process, Body body) {
    auto answer = std::make_shared<std::optional<engine::Reply>>();
    const auto keep = [answer](engine::Reply&& reply) { *answer = std::move(reply); };
    if (process == "direct") {
      cluster_.Serve(cluster_.Leader(), RequestOf(std::move(body)), keep);
    } else {
      agent_->ServeFor(process, RequestOf(std::move(body)), keep);
    }
    cluster_.RunFor(Millis(100));
    return answer;
  }
  engine::Reply Await(const FutureReply& answer) {
    EXPECT_TRUE(cluster_.RunUntil([&] { return answer->has_value(); }, Seconds(5)));
    return answer->has_value() ? std::move(**answer) : engine::Reply();
  }
  template <typename Result, typename Body>
  Result Get(const std::string& process, Body body) {
    engine::Reply reply = Await(Send(process, std::move(body)));
    Result* result = nullptr;
    if constexpr (std::is_same_v<Result, Error>) {
      result = std::get_if<Error>(&reply.answer);
    } else if constexpr (std::is_constructible_v<core::Outcome, Result>) {
      result = OutcomeAs<Result>(reply);
    } else {
      result = relay::ViewAs<Result>(reply);
    }
    EXPECT_NE(result, nullptr) << process
                               << " has another kind of answer: " << reply.answer.index();
    return result != nullptr ? std::move(*result) : Result();
  }

  core::Acquire MakeAcquire(const std::string& owner, Duration ttl = Seconds(10),
                            Duration wait = {}) {
    core::Acquire acquire;
    acquire.resource = "r";
    acquire.request_id = "id" + std::to_string(++requests_);
    acquire.owner = owner;
    acquire.ttl = ttl;
    acquire.wait = wait;
    return acquire;
  }
  core::Granted Lock(const std::string& process, Duration ttl = Seconds(10)) {
    return Get<core::Granted>(process, MakeAcquire(process, ttl));
  }
  Id128 OpenLocalSession(const std::string& process) {
    return Get<core::SessionOpened>(
               process,
               core::OpenSession{"open" + std::to_string(++requests_), process, Seconds(10), {}})
        .session_id;
  }
  core::Granted LockOn(const std::string& process, const Id128& session) {
    core::Acquire acquire = MakeAcquire(process, {});
    acquire.session = session;
    return Get<core::Granted>(process, acquire);
  }
  static core::Renew Renew(const core::Granted& granted) { return {"r", granted.lease_id}; }
  // Renews the lock once a second.
  void RenewFor(const std::string& process, const core::Granted& granted, int seconds) {
    for (int i = 0; i < seconds; ++i) {
      cluster_.RunFor(Millis(900));
      Get<core::Renewed>(process, Renew(granted));
    }
  }
  core::ResourceView Describe() {
    return Get<core::ResourceView>("direct", core::Describe{"default", "r"});
  }
  std::string Holder() {
    const core::ResourceView view = Describe();
    return view.holder != nullptr ? view.holder->owner : "nobody";
  }

  engine::WatchHub hub_;
  Cluster cluster_{1, 3};
  std::vector<std::unique_ptr<AgentSite>> agents_;
  AgentSite* agent_ = nullptr;
  engine::Sender sender_{{}, 0, true, Duration{}};
  std::vector<SessionState> states_;
  std::size_t commands_ = 0;
  int requests_ = 0;
};

TEST_F(BehindAgent, RenewalsAndSessionsCostTheLogNothing) {
  const core::Granted granted = Lock("a");
  const std::size_t before = commands_;
  RenewFor("a", granted, 10);
  const Id128 session = OpenLocalSession("b");
  EXPECT_TRUE(Get<core::SessionKept>("b", core::KeepAlive{session}).alive);
  EXPECT_TRUE(Get<core::SessionClosed>("b", core::CloseSession{session}).closed);
  EXPECT_EQ(commands_, before);
  EXPECT_EQ(agent_->GetStats().log_entries_saved, 13U);
  RenewFor("a", granted, 60);
  EXPECT_EQ(commands_, before + 4) << "a keepalive for each third of the session's ttl";
  EXPECT_THAT(states_, ElementsAre(SessionState::kSafe));
}

TEST_F(BehindAgent, ProcessesQueueWithEverybodyElse) {
  core::Granted granted = Lock("a");
  EXPECT_EQ(Get<core::Refused>("b", MakeAcquire("b")).code, RefusalCode::kHeld);
  std::vector<std::pair<std::string, FutureReply>> queue;
  for (const std::string process : {"b", "direct", "c"}) {
    queue.emplace_back(process, Send(process, MakeAcquire(process, Seconds(10), Seconds(300))));
  }
  EXPECT_EQ(Describe().queue_length, 3U);
  std::string holder = "a";
  for (const auto& [process, answer] : queue) {
    EXPECT_TRUE(Get<core::Released>(holder, core::Release{"r", granted.lease_id}).released);
    engine::Reply reply = Await(answer);
    ASSERT_NE(OutcomeAs<core::Granted>(reply), nullptr);
    granted = *OutcomeAs<core::Granted>(reply);
    EXPECT_TRUE(granted.provisional);
    RenewFor(holder = process, granted, 60);
    EXPECT_EQ(Holder(), process);
  }
}

TEST_F(BehindAgent, ADeadProcessLosesItsLocksAndItsPlaceInTheQueue) {
  Lock("a");
  Send("b", MakeAcquire("b", Seconds(10), Seconds(60)));
  agent_->CloseConnection("b");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Describe().queue_length, 0U);
  agent_->CloseConnection("a");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Describe().state, core::ResourceState::kFree);
  LockOn("c", OpenLocalSession("c"));
  agent_->CloseConnection("c");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Describe().state, core::ResourceState::kFree);
}

TEST_F(BehindAgent, ALongLeaseIsForwardedAndEndsWithItsProcess) {
  EXPECT_GT(Lock("a", Seconds(300)).remaining, Seconds(299));
  EXPECT_TRUE(IsZero(Describe().holder->session));
  agent_->CloseConnection("a");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, ALongLeaseChangesOwnerBeforeItsRenewalIsAnswered) {
  const core::Granted granted = Lock("a", Seconds(300));
  agent_->Kill(0);
  agent_->Start(0);
  Get<core::Renewed>("a", Renew(granted));
  agent_->CutOff(Millis(300));
  const FutureReply renewal = Send("b", Renew(granted));
  agent_->CloseConnection("a");
  engine::Reply reply = Await(renewal);
  EXPECT_NE(OutcomeAs<core::Renewed>(reply), nullptr);
  EXPECT_EQ(Holder(), "a");
  agent_->CloseConnection("b");
  EXPECT_EQ(Get<core::NotRenewed>("c", Renew(granted)).cause, Cause::kReleased);
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, AHoldOnALongSessionEndsOnlyWithThatSession) {
  const Id128 session =
      Get<core::SessionOpened>("a", core::OpenSession{"open", "a", Seconds(300), {}}).session_id;
  Get<core::Renewed>("b", Renew(LockOn("a", session)));
  agent_->CloseConnection("b");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Holder(), "a");
  agent_->CloseConnection("a");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, ALocalRefusalIsRememberedForRetries) {
  core::Acquire again = MakeAcquire("a", {});
  again.session = OpenLocalSession("a");
  const core::Granted granted = LockOn("a", again.session);
  EXPECT_EQ(Get<core::Refused>("a", again).code, RefusalCode::kAlreadyHeld);
  Get<core::Released>("a", core::Release{"r", granted.lease_id});
  EXPECT_EQ(Get<core::Refused>("a", again).code, RefusalCode::kAlreadyHeld);
}

TEST_F(BehindAgent, LocksGetSeparateLeasesIfRequestIdsAreSoonForgotten) {
  core::ChangeNamespace change{core::NamespaceVerb::kSet, "default", {}};
  change.patch.detach_grace = Seconds(600);
  Get<core::NamespaceChanged>("direct", change);
  RenewFor("a", Lock("a"), 60);
  EXPECT_TRUE(IsZero(Describe().holder->session));
}

TEST_F(BehindAgent, ATokenGoesToAnAddressOfGossipOnlyOverTls) {
  for (const bool has_tls : {false, true}) {
    sessions::Options options;
    options.endpoints = {"configured"};
    options.has_credential = true;
    options.has_tls = has_tls;
    sessions::SessionProxy proxy(options, cluster_.clock(0), {});
    proxy.SetRoutes({.good = {"gossiped"}, .bad = {}});
    EXPECT_EQ(proxy.Advance().dials.at(0).address, has_tls ? "gossiped" : "configured");
  }
}

TEST_F(BehindAgent, ALingerPostponesTheRelease) {
  sender_.linger = Seconds(3);
  Lock("a");
  agent_->CloseConnection("a");
  cluster_.RunFor(Millis(2800));
  EXPECT_EQ(Holder(), "a");
  cluster_.RunFor(Millis(300));
  EXPECT_EQ(Holder(), "nobody");

  sender_.linger.reset();
  const core::Granted granted = Lock("b");
  agent_->CloseConnection("b");
  RenewFor("another", granted, 15);
  EXPECT_EQ(Holder(), "b");
}

TEST_F(BehindAgent, ACloseAfterAPauseOfTheAgentReleasesNothing) {
  const core::Granted granted = Lock("a");
  agent_->Pause(0, Seconds(2));
  agent_->CloseConnection("a");
  cluster_.RunFor(Seconds(3));
  EXPECT_EQ(Holder(), "a");
  RenewFor("a", granted, 7);
  agent_->CloseConnection("a");
  cluster_.RunFor(Millis(100));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, AStoppedProcessLosesItsLockAfterTtlAndLockDelay) {
  const core::Granted granted = Lock("a");
  cluster_.RunFor(Millis(19'500));
  EXPECT_EQ(Get<core::NotRenewed>("a", Renew(granted)).cause, Cause::kExpired);
  EXPECT_EQ(Holder(), "a");
  const auto refused = Get<core::Refused>("b", MakeAcquire("b"));
  EXPECT_EQ(refused.code, core::RefusalCode::kDelayed);
  EXPECT_LT(refused.retry_after.value_or(Seconds(1)), Millis(500));
  cluster_.RunFor(Millis(500));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, ARequestIdHasOneEffect) {
  const core::Acquire acquire = MakeAcquire("a");
  const auto granted = Get<core::Granted>("a", acquire);
  agent_->Kill(0);
  agent_->Start(0);
  EXPECT_EQ(Get<core::Granted>("a", acquire).lease_id, granted.lease_id);
  core::Acquire other = acquire;
  other.ttl = Seconds(5);
  EXPECT_EQ(Get<core::Refused>("a", other).code, RefusalCode::kRequestIdReused);
  Get<core::Released>("a", core::Release{"r", granted.lease_id});
  EXPECT_TRUE(Get<core::Released>("a", core::Release{"r", granted.lease_id}).released);
  EXPECT_EQ(Get<core::Refused>("a", acquire).code, RefusalCode::kEnded);
  agent_->Kill(0);
  agent_->Start(0);
  EXPECT_EQ(Get<core::Refused>("a", acquire).code, RefusalCode::kEnded);
}

TEST_F(BehindAgent, TheAgentsLeaseIdIsUnknownAtANode) {
  EXPECT_EQ(Get<core::NotRenewed>("direct", Renew(Lock("a"))).cause, Cause::kNeverHeld);
}

TEST_F(BehindAgent, ABreakIsReportedWithTheKeepalive) {
  const Id128 session = OpenLocalSession("a");
  const core::Granted granted = LockOn("a", session);
  cluster_.RunFor(Seconds(1));
  Get<core::Broken>("direct", core::Break{"r", "stuck"});
  EXPECT_EQ(Get<core::SessionKept>("a", core::KeepAlive{session}).revocations, 1U);
  const auto refused = Get<core::NotRenewed>("a", Renew(granted));
  EXPECT_EQ(refused.cause, Cause::kRevoking);
  EXPECT_EQ(refused.reason, "stuck");
  EXPECT_GT(refused.remaining, Seconds(8));
}

TEST_F(BehindAgent, ARestartIsOnlyAPause) {
  const Id128 session = OpenLocalSession("a");
  const core::Granted granted = LockOn("a", session);
  Send("b", MakeAcquire("b", Seconds(10), Seconds(60)));
  agent_->Kill(0);
  cluster_.RunFor(Seconds(5));
  agent_->Start(0);
  for (int i = 0; i < 20; ++i) {
    EXPECT_GT(Get<core::SessionKept>("a", core::KeepAlive{session}).remaining, Seconds(9));
    cluster_.RunFor(Seconds(3));
  }
  const core::ResourceView view = Describe();
  EXPECT_EQ(view.holder->token, granted.token);
  EXPECT_EQ(view.queue_length, 0U) << "nobody has come back for that wait";
  EXPECT_EQ(Get<core::CountsView>("direct", core::GetCounts{}).sessions, 1U);
}

TEST_F(BehindAgent, AnAgentThatLostItsFileBreaksNoPromise) {
  const core::Granted granted = Lock("a");
  agent_->CutPower(0);
  agent_->Start(0);
  EXPECT_EQ(Get<core::NotRenewed>("a", Renew(granted)).cause, Cause::kNeverHeld);
  cluster_.RunFor(Seconds(40));
  EXPECT_EQ(Holder(), "a");
  cluster_.RunFor(Seconds(6));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, AShortOutageIsNotNoticedByHolders) {
  const core::Granted granted = Lock("a", Seconds(2));
  cluster_.StopEtcd(Seconds(20));
  RenewFor("a", granted, 60);
  EXPECT_THAT(states_, ElementsAre(SessionState::kSafe));
}

TEST_F(BehindAgent, ASessionInJeopardyRecoversAfterAnOutage) {
  const core::Granted granted = Lock("a", Seconds(30));
  cluster_.StopEtcd(Seconds(55));
  RenewFor("a", granted, 40);
  EXPECT_LT(Get<core::Renewed>("a", Renew(granted)).remaining, Seconds(3));
  cluster_.RunFor(Seconds(4));
  EXPECT_EQ(Get<Error>("a", Renew(granted)).code, ErrorCode::kUnavailable);
  cluster_.RunFor(Seconds(20));
  EXPECT_THAT(states_,
              ElementsAre(SessionState::kSafe, SessionState::kJeopardy, SessionState::kSafe));
  EXPECT_EQ(Get<core::Renewed>("a", Renew(granted)).remaining, Seconds(30));
}

TEST_F(BehindAgent, TheGraceOnlyDelaysTheEnd) {
  const core::Granted granted = Lock("a", Seconds(30));
  agent_->CutOff(Seconds(120));
  RenewFor("a", granted, 40);
  cluster_.RunFor(Seconds(45));
  EXPECT_THAT(states_, ElementsAre(SessionState::kSafe, SessionState::kJeopardy));
  EXPECT_EQ(Holder(), "nobody");
  cluster_.RunFor(Seconds(3));
  EXPECT_THAT(states_,
              ElementsAre(SessionState::kSafe, SessionState::kJeopardy, SessionState::kExpired));
  cluster_.RunFor(Seconds(40));
  EXPECT_EQ(Get<core::NotRenewed>("a", Renew(granted)).cause, Cause::kExpired);
  EXPECT_GT(Lock("a").token, granted.token) << "on a new session";
}

TEST_F(BehindAgent, AReleaseDuringAnOutageHasAnUnknownOutcome) {
  const core::Granted granted = Lock("a", Seconds(30));
  const Id128 session = OpenLocalSession("b");
  core::Acquire on_session = MakeAcquire("b", {});
  on_session.resource = "other";
  on_session.session = session;
  Get<core::Granted>("b", on_session);
  agent_->CutOff(Seconds(10));
  EXPECT_EQ(Get<Error>("a", core::Release{"r", granted.lease_id}).code, ErrorCode::kUnknownOutcome);
  EXPECT_EQ(Get<Error>("b", core::CloseSession{session}).code, ErrorCode::kUnknownOutcome);
  cluster_.RunFor(Seconds(12));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(BehindAgent, AReleaseThatCameAfterTheSessionEndedIsNeverReportedAsDone) {
  const core::Granted granted = Lock("a", Seconds(30));
  agent_->CutOff(Seconds(70));
  // The agent accepts the release in time, but cannot deliver it before the session has expired.
  Send("a", core::Release{"r", granted.lease_id});
  cluster_.RunFor(Seconds(65));
  ASSERT_EQ(Holder(), "nobody");
  cluster_.RunFor(Seconds(10));
  EXPECT_FALSE(Get<core::Released>("a", core::Release{"r", granted.lease_id}).released);
}

TEST_F(BehindAgent, AGrantThatIsBrokenBeforeItsConfirmationKeepsItsPromise) {
  const core::Granted first = Lock("direct");
  const FutureReply waiting = Send("a", MakeAcquire("a", Seconds(10), Seconds(10)));
  Get<core::Released>("direct", core::Release{"r", first.lease_id});
  engine::Reply reply = Await(waiting);
  ASSERT_NE(OutcomeAs<core::Granted>(reply), nullptr);
  core::Break request;
  request.resource = "r";
  request.reason = "test";
  Get<core::Broken>("direct", request);
  const auto refused = Get<core::NotRenewed>("a", Renew(*OutcomeAs<core::Granted>(reply)));
  EXPECT_EQ(refused.cause, Cause::kRevoking);
  EXPECT_GT(refused.remaining, Seconds(3));
  cluster_.RunFor(Seconds(3));
  EXPECT_EQ(Holder(), "a");
}

TEST_F(BehindAgent, AnIdleSessionIsClosed) {
  Get<core::Released>("a", core::Release{"r", Lock("a").lease_id});
  cluster_.RunFor(Seconds(62));
  EXPECT_EQ(Get<core::CountsView>("direct", core::GetCounts{}).sessions, 0U);
}

TEST_F(BehindAgent, EachIdentityHasItsOwnSessionAndItsOwnLocks) {
  const core::Granted granted = Lock("a");
  sender_.authorization = "other";
  OpenLocalSession("b");
  EXPECT_EQ(Get<core::CountsView>("direct", core::GetCounts{}).sessions, 2U);
  EXPECT_FALSE(Get<core::Released>("b", core::Release{"r", granted.lease_id}).released);
}

TEST_F(BehindAgent, CachedLeadersFollowEventsAndStopInJeopardy) {
  sessions::Options options;
  options.caches_leaders = true;
  options.session_ttl = Seconds(2);
  Start(options);
  const core::Leader query{"default", "r"};
  for (int i = 0; i < 4; ++i) {
    EXPECT_TRUE(Get<core::LeaderView>("a", query).vacant);
  }
  EXPECT_EQ(agent_->GetStats().cached_reads, 2U)
      << "the first opened the session, and the second filled the cache";
  Lock("direct");
  EXPECT_EQ(Get<core::LeaderView>("a", query).owner, "direct");
  agent_->CutOff(Seconds(30));
  EXPECT_EQ(Get<core::LeaderView>("a", query).owner, "direct");
  cluster_.RunFor(Seconds(2));
  EXPECT_EQ(states_.back(), SessionState::kJeopardy);
  EXPECT_EQ(Get<Error>("a", query).code, ErrorCode::kUnavailable);
}

TEST_F(BehindAgent, AWatchMissesNothingOverABrokenLink) {
  std::vector<core::EventKind> seen;
  agent_->on_events = [&](const relay::EventBatch& batch) {
    for (const core::Event& event : batch.events) {
      seen.push_back(event.kind);
      EXPECT_TRUE(IsZero(event.capability));
    }
  };
  Get<core::NamespaceView>("a", core::GetNamespace{"default", ""});
  const core::Granted granted = Lock("direct");
  agent_->BreakLinks();
  agent_->CutOff(Seconds(1));
  Get<core::Released>("direct", core::Release{"r", granted.lease_id});
  cluster_.RunFor(Seconds(2));
  EXPECT_THAT(seen, ElementsAre(core::EventKind::kGranted, core::EventKind::kEnded));
}

TEST_F(BehindAgent, AnAgentThatIsTooOldServesNothing) {
  sessions::Options options;
  options.level = core::kFeatureLevelMin - 1;
  Start(options);
  const auto error = Get<Error>("a", MakeAcquire("a"));
  EXPECT_EQ(error.code, ErrorCode::kUnsupported);
  EXPECT_THAT(error.message, HasSubstr("runs a release older than 0.4.0"));
  EXPECT_EQ(Holder(), "nobody");
}

// The policy of a namespace binds a process behind an agent as it binds a client of a node.
class PolicyBehindAgent : public BehindAgent {
 protected:
  template <typename Field, typename Value>
  void SetPolicy(Field core::PolicyPatch::*field, Value value) {
    core::ChangeNamespace change{core::NamespaceVerb::kSet, "default", {}};
    change.patch.*field = value;
    EXPECT_TRUE(Get<core::NamespaceChanged>("direct", change).Succeeded());
    cluster_.RunFor(Millis(900));  // An agent's copy of the policy is up to a second old.
  }
  void SetHoldMax(Duration limit) { SetPolicy(&core::PolicyPatch::hold_max, limit); }
  // Makes the agent open its session and read the policy before the test changes it.
  void UseAgent() { Get<core::Released>("a", core::Release{"r", Lock("a").lease_id}); }

  // Renews once a second. Returns how many renewals succeed before HOLD_LIMIT, at most 30.
  int RenewUntilHoldLimit(const std::string& process, const core::Granted& granted) {
    int renewals = 0;
    for (; renewals < 30; ++renewals) {
      cluster_.RunFor(Millis(900));
      engine::Reply reply = Await(Send(process, Renew(granted)));
      if (const auto* refused = OutcomeAs<core::NotRenewed>(reply)) {
        EXPECT_EQ(refused->cause, Cause::kHoldLimit);
        break;
      }
    }
    return renewals;
  }
  // Sends a keepalive once a second. Returns how many report no revocation, at most 30.
  int KeepUntilRevocation(const std::string& process, const Id128& session) {
    int keepalives = 0;
    for (; keepalives < 30; ++keepalives) {
      cluster_.RunFor(Millis(900));
      if (Get<core::SessionKept>(process, core::KeepAlive{session}).revocations > 0) {
        break;
      }
    }
    return keepalives;
  }
  void AwaitFree() {
    cluster_.RunFor(Seconds(21));  // This covers the ttl and the lock-delay.
    EXPECT_EQ(Describe().state, core::ResourceState::kFree);
  }
};

TEST_F(PolicyBehindAgent, HoldMaxEndsRenewals) {
  SetHoldMax(Millis(4500));
  for (const std::string process : {"direct", "a"}) {
    EXPECT_EQ(RenewUntilHoldLimit(process, Lock(process)), 4) << process;
    AwaitFree();
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST_F(PolicyBehindAgent, AnAgentThatIgnoresHoldMaxRenewsTooLong) {
  const PlantBug bug(Bug::kAgentIgnoresHoldMax);
  SetHoldMax(Millis(4500));
  EXPECT_GT(RenewUntilHoldLimit("a", Lock("a")), 10);
}
#endif

TEST_F(PolicyBehindAgent, HoldMaxAppliesToALockThatIsAlreadyHeld) {
  for (const std::string process : {"direct", "a"}) {
    SetHoldMax({});
    const core::Granted granted = Lock(process);
    RenewFor(process, granted, 6);
    SetHoldMax(Millis(4500));
    EXPECT_EQ(RenewUntilHoldLimit(process, granted), 0) << process;
    AwaitFree();
  }
}

TEST_F(PolicyBehindAgent, ARaisedHoldMaxAppliesToo) {
  for (const std::string process : {"direct", "a"}) {
    SetHoldMax(Millis(4500));
    const core::Granted granted = Lock(process);
    SetHoldMax(Millis(7500));
    EXPECT_EQ(RenewUntilHoldLimit(process, granted), 6) << process;
    AwaitFree();
  }
}

TEST_F(PolicyBehindAgent, HoldMaxFreezesAHoldOnASession) {
  SetHoldMax(Millis(4500));
  for (const std::string process : {"direct", "a"}) {
    const Id128 session = OpenLocalSession(process);
    const core::Granted granted = LockOn(process, session);
    EXPECT_EQ(KeepUntilRevocation(process, session), 4) << process;
    EXPECT_EQ(Get<core::NotRenewed>(process, Renew(granted)).cause, Cause::kHoldLimit);
    for (int i = 0; i < 20; ++i) {
      cluster_.RunFor(Millis(900));
      EXPECT_TRUE(Get<core::SessionKept>(process, core::KeepAlive{session}).alive);
    }
    EXPECT_EQ(Describe().state, core::ResourceState::kFree) << process;
  }
}

TEST_F(PolicyBehindAgent, AHoldOnASessionThatBeganWithoutALimitGetsNone) {
  for (const std::string process : {"direct", "a"}) {
    SetHoldMax({});
    const Id128 session = OpenLocalSession(process);
    LockOn(process, session);
    SetHoldMax(Millis(4500));
    EXPECT_EQ(KeepUntilRevocation(process, session), 30) << process;
    AwaitFree();
  }
}

TEST_F(PolicyBehindAgent, HoldMaxCountsFromTheGrantAfterARestart) {
  SetHoldMax(Millis(9500));
  const core::Granted granted = Lock("a");
  RenewFor("a", granted, 6);
  agent_->Kill(0);
  agent_->Start(0);
  EXPECT_EQ(RenewUntilHoldLimit("a", granted), 3);
}

TEST_F(PolicyBehindAgent, HoldMaxAppliesDuringAnOutage) {
  SetHoldMax(Millis(4500));
  const core::Granted granted = Lock("a");
  agent_->CutOff(Seconds(20));
  EXPECT_LE(RenewUntilHoldLimit("a", granted), 4);
}

TEST_F(PolicyBehindAgent, ChangedTtlsApply) {
  UseAgent();
  SetPolicy(&core::PolicyPatch::ttl_default, Seconds(4));
  SetPolicy(&core::PolicyPatch::ttl_max, Seconds(5));
  SetPolicy(&core::PolicyPatch::ttl_min, Seconds(3));
  for (const Duration ttl : {Duration(Seconds(2)), Duration(Seconds(6))}) {
    EXPECT_EQ(Get<Error>("a", MakeAcquire("a", ttl)).field, "ttl");
    EXPECT_EQ(Get<Error>("a", core::OpenSession{"open", "a", ttl, {}}).field, "ttl");
  }
  const core::Granted granted = Lock("a", {});
  EXPECT_EQ(granted.ttl, Seconds(4));
  // A second claim is a lease of its own, whose ttl has to fit the policy as well.
  const FutureReply waiting = Send("b", MakeAcquire("b", Seconds(5), Seconds(60)));
  Get<core::Released>("a", core::Release{"r", granted.lease_id});
  engine::Reply reply = Await(waiting);
  ASSERT_NE(OutcomeAs<core::Granted>(reply), nullptr);
  const std::size_t before = commands_;
  RenewFor("b", *OutcomeAs<core::Granted>(reply), 20);
  EXPECT_LT(commands_ - before, 20U);
}

TEST_F(PolicyBehindAgent, AChangedLockDelayApplies) {
  Lock("a", Seconds(3));
  SetPolicy(&core::PolicyPatch::lock_delay, Seconds(20));
  cluster_.RunFor(Seconds(21));
  EXPECT_EQ(Get<core::Refused>("b", MakeAcquire("b")).code, RefusalCode::kDelayed);
  cluster_.RunFor(Seconds(1));
  EXPECT_EQ(Holder(), "nobody");
}

TEST_F(PolicyBehindAgent, ChangedLimitsApply) {
  Lock("a", Seconds(30));
  const auto wait = [&] { return MakeAcquire("b", Seconds(10), Seconds(60)); };
  SetPolicy(&core::PolicyPatch::holds_per_tenant, 1U);
  core::Acquire second = MakeAcquire("b");
  second.resource = "other";
  EXPECT_EQ(Get<core::Refused>("b", second).limit, "holds_per_tenant=1");
  SetPolicy(&core::PolicyPatch::waiters_per_tenant, 0U);
  EXPECT_EQ(Get<core::Refused>("b", wait()).limit, "waiters_per_tenant=0");
  SetPolicy(&core::PolicyPatch::waiters_per_resource, 0U);
  EXPECT_EQ(Get<core::Refused>("b", wait()).limit, "waiters_per_resource=0");
  SetPolicy(&core::PolicyPatch::wait_max, Seconds(1));
  EXPECT_EQ(Get<Error>("b", wait()).field, "wait");
  SetPolicy(&core::PolicyPatch::sessions_per_tenant, 1U);
  OpenLocalSession("b");
  EXPECT_EQ(Get<core::SessionRefused>("b", core::OpenSession{"open", "b", Seconds(10), {}}).limit,
            "sessions_per_tenant=1");
}

TEST_F(PolicyBehindAgent, AChangedProtectionApplies) {
  UseAgent();
  SetPolicy(&core::PolicyPatch::strict, true);
  EXPECT_EQ(Get<core::Refused>("a", MakeAcquire("a")).code, RefusalCode::kFencingRequired);
  SetPolicy(&core::PolicyPatch::protection, core::Guarantee::kFenced);
  EXPECT_EQ(Lock("a").guarantee, core::Guarantee::kFenced);
}

TEST_F(PolicyBehindAgent, AChangedDetachGraceApplies) {
  Lock("a", Seconds(30));
  SetPolicy(&core::PolicyPatch::detach_grace, Seconds(2));
  const std::uint64_t waiting = agent_->ServeFor(
      "b", RequestOf(MakeAcquire("b", Seconds(10), Seconds(60))), [](engine::Reply&& /*reply*/) {});
  cluster_.RunFor(Millis(200));
  agent_->Abandon(0, waiting);
  EXPECT_EQ(Describe().queue_length, 1U);
  cluster_.RunFor(Seconds(3));
  EXPECT_EQ(Describe().queue_length, 0U);
}

class SharingBehindAgent : public PolicyBehindAgent {
 protected:
  static constexpr std::uint32_t kLimit = 2;

  core::Acquire MakeShared(const std::string& owner, Duration wait = {}) {
    core::Acquire acquire = MakeAcquire(owner, Seconds(10), wait);
    acquire.share = core::Share{.limit = kLimit};
    return acquire;
  }
  core::Granted TakeSlot(const std::string& process) {
    return Get<core::Granted>(process, MakeShared(process));
  }
  static core::Acquire On(const Id128& session, core::Acquire acquire) {
    acquire.session = session;
    acquire.ttl = {};
    return acquire;
  }
  core::Granted AwaitGrant(const FutureReply& answer) {
    engine::Reply reply = Await(answer);
    const auto* granted = OutcomeAs<core::Granted>(reply);
    EXPECT_NE(granted, nullptr);
    return granted != nullptr ? *granted : core::Granted();
  }
};

TEST_F(SharingBehindAgent, ReadersRideOnOneSessionAndAWriterQueuesBehindThem) {
  const core::Granted a = TakeSlot("a");
  const core::Granted b = TakeSlot("b");
  EXPECT_TRUE(b.shared == (core::SharedHold{{kLimit, 1}, a.token, 1}));
  const std::size_t before = commands_;
  for (int i = 0; i < 30; ++i) {
    RenewFor("a", a, 1);
    RenewFor("b", b, 1);
  }
  EXPECT_EQ(commands_, before + 4) << "only the keepalives of the session";

  const FutureReply writer = Send("c", MakeAcquire("c", Seconds(10), Seconds(60)));
  const FutureReply reader = Send("d", MakeShared("d", Seconds(60)));
  agent_->CloseConnection("a");
  EXPECT_EQ(Describe().queue_length, 2U);
  agent_->CloseConnection("b");
  EXPECT_FALSE(AwaitGrant(writer).shared.has_value());
  agent_->CloseConnection("c");
  const core::Granted d = AwaitGrant(reader);
  EXPECT_TRUE(d.shared == (core::SharedHold{{kLimit, 1}, d.token, 0}));
}

TEST_F(SharingBehindAgent, EachSessionHasClaimsOfOneModeAsAtANode) {
  for (const std::string process : {"direct", "a"}) {
    SCOPED_TRACE(process);
    const auto refusal = [&](const Id128& session, const core::Acquire& acquire) {
      return Get<core::Refused>(process, On(session, acquire)).code;
    };
    const Id128 reader = OpenLocalSession(process);
    const Id128 writer = OpenLocalSession(process);
    const Id128 waiter = OpenLocalSession(process);
    Get<core::Granted>(process, On(reader, MakeShared(process)));
    Get<core::Granted>(process, On(reader, MakeShared(process)));
    EXPECT_EQ(refusal(writer, MakeAcquire(process)), RefusalCode::kHeld);
    const FutureReply write = Send(process, On(writer, MakeAcquire(process, {}, Seconds(60))));
    for (const Id128& session : {reader, waiter, waiter}) {
      Send(process, On(session, MakeShared(process, Seconds(60))));
    }
    EXPECT_EQ(Describe().queue_length, 4U);
    EXPECT_EQ(refusal(reader, MakeAcquire(process)), RefusalCode::kAlreadyHeld);
    EXPECT_EQ(refusal(waiter, MakeAcquire(process)), RefusalCode::kAlreadyWaiting);
    EXPECT_EQ(refusal(writer, MakeShared(process)), RefusalCode::kAlreadyWaiting);
    Get<core::SessionClosed>(process, core::CloseSession{reader});
    AwaitGrant(write);
    EXPECT_EQ(refusal(writer, MakeShared(process)), RefusalCode::kAlreadyHeld);
    Get<core::SessionClosed>(process, core::CloseSession{waiter});
    Get<core::SessionClosed>(process, core::CloseSession{writer});
    EXPECT_EQ(Describe().state, core::ResourceState::kFree);
  }
}

TEST_F(SharingBehindAgent, AnExpiredHoldKeepsItsSlotForTheLockDelayAsAtANode) {
  for (const std::string process : {"direct", "a"}) {
    SCOPED_TRACE(process);
    TakeSlot(process);
    RenewFor(process, TakeSlot(process), 4);
    cluster_.RunFor(Seconds(7));
    EXPECT_EQ(Get<core::Refused>(process, MakeShared(process)).code, RefusalCode::kHeld);
    cluster_.RunFor(Seconds(4));
    const auto refused = Get<core::Refused>(process, MakeShared(process));
    EXPECT_EQ(refused.code, RefusalCode::kDelayed);
    EXPECT_TRUE(refused.sharing == (core::SharingView{0, kLimit, kLimit, kLimit}));
    EXPECT_GT(refused.retry_after, Seconds(8));
    cluster_.RunFor(Seconds(5));
    EXPECT_EQ(TakeSlot(process).shared.value().slot, 0U);
    EXPECT_EQ(Get<core::Refused>(process, MakeShared(process)).code, RefusalCode::kHeld);
    AwaitFree();
  }
}

TEST_F(SharingBehindAgent, HoldsAndWaitersKeepTheirModeOverARestart) {
  const core::Granted first = TakeSlot("direct");
  const core::Acquire holder = MakeShared("a");
  const core::Acquire waiter = MakeShared("b", Seconds(60));
  const auto granted = Get<core::Granted>("a", holder);
  Send("b", waiter);
  agent_->Kill(0);
  agent_->Start(0);
  EXPECT_TRUE(Get<core::Granted>("a", holder).shared == granted.shared);
  EXPECT_EQ(Get<core::Refused>("c", MakeAcquire("c")).code, RefusalCode::kHeld);
  const FutureReply waiting = Send("b", waiter);
  Get<core::Released>("direct", core::Release{"r", first.lease_id});
  EXPECT_TRUE(AwaitGrant(waiting).shared == first.shared);
}

TEST_F(SharingBehindAgent, HoldMaxCountsFromTheOwnGrantAfterARestart) {
  SetHoldMax(Millis(9500));
  TakeSlot("direct");
  cluster_.RunFor(Seconds(1));
  const core::Granted granted = TakeSlot("a");
  RenewFor("a", granted, 6);
  agent_->Kill(0);
  agent_->Start(0);
  EXPECT_EQ(RenewUntilHoldLimit("a", granted), 3);
}

TEST_F(SharingBehindAgent, BreakingOneHolderLeavesTheOthersOfItsSession) {
  const core::Granted a = TakeSlot("a");
  const core::Granted b = TakeSlot("b");
  cluster_.RunFor(Seconds(1));
  Get<core::Broken>("direct", core::Break{.resource = "r", .reason = "stuck", .token = b.token});
  EXPECT_EQ(Get<core::NotRenewed>("b", Renew(b)).cause, Cause::kRevoking);
  RenewFor("a", a, 60);
  EXPECT_TRUE(Describe().sharing == (core::SharingView{1, 0, 1, kLimit}));
}

TEST_F(SharingBehindAgent, TheLeaderCacheNeverShowsASharedHolder) {
  sessions::Options options;
  options.caches_leaders = true;
  Start(options);
  for (const std::string process : {"a", "direct"}) {
    TakeSlot(process);
    for (int i = 0; i < 2; ++i) {
      EXPECT_TRUE(Get<core::LeaderView>("b", core::Leader{"default", "r"}).vacant);
    }
  }
  EXPECT_EQ(agent_->GetStats().cached_reads, 2U);
}

}  // namespace
}  // namespace holdfast::sim
