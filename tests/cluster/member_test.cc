// Who of the nodes leads, and what its clients and the others see of that.
#include "service/replication/member.h"

#include <algorithm>
#include <vector>

#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "tests/cluster/cluster_steps.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {
namespace {

using sim::AcquireOf;

TEST(Member, OneOfThreeLeadsAndAllApplyTheSame) {
  sim::Cluster cluster(1, 3);
  StartAll(cluster, 3);
  const core::Granted first = GrantOf(cluster, 1, "a", "r1");
  const core::Granted second = GrantOf(cluster, 2, "b", "r2");
  EXPECT_GT(second.token, first.token);
  cluster.RunFor(Seconds(2));
  for (int i = 0; i < 3; ++i) {
    EXPECT_EQ(cluster.member(i).Look().epoch, 1U);
    EXPECT_GE(cluster.member(i).machine().last_token(), second.token);
  }
  EXPECT_EQ(cluster.violation(), "");
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Member, AStandbyWhoseStateIsNotTheLeadersStops) {
  const PlantBug bug(Bug::kPolicyFromNode);  // a ttl depends on the node
  sim::Cluster cluster(28, 2);
  StartAll(cluster, 2);
  GrantOf(cluster, 1, "a", "r1", Seconds(2));
  const int standby = 1 - cluster.Leader();
  EXPECT_TRUE(cluster.RunUntil([&] { return cluster.member(standby).role() == Role::kFailed; },
                               Seconds(30)));
  EXPECT_NE(cluster.member(standby).error().message.find("(invariant I10)"), std::string::npos);
  EXPECT_EQ(cluster.member(1 - standby).role(), Role::kLeading);
}
#endif

TEST(Member, AStandbyTakesOverWithinASecondOfTheLeadersDeathAndLosesNothing) {
  sim::Cluster cluster(2, 3);
  StartAll(cluster, 3);
  const core::Granted before = GrantOf(cluster, 1, "a", "r1");
  cluster.RunFor(Seconds(3));
  const int dead = cluster.Leader();
  cluster.Kill(dead);
  EXPECT_LT(GapAfter(cluster, dead), Millis(1200));
  const core::Granted same = GrantOf(cluster, 2, "a", "r1");
  EXPECT_EQ(same.token, before.token);
  EXPECT_EQ(same.lease_id, before.lease_id);
  EXPECT_GT(GrantOf(cluster, 3, "b", "r2").token, before.token);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AFrozenLeaderIsDeposedAndSaysSoWhenItWakes) {
  sim::Cluster cluster(3, 3);
  StartAll(cluster, 3);
  cluster.RunFor(Millis(100));  // The first batch of a new log takes no client's command.
  const int frozen = cluster.Leader();
  cluster.CutOff(frozen, Seconds(1));
  ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
  cluster.Pause(frozen, Seconds(20));
  EXPECT_LT(GapAfter(cluster, frozen), Millis(1500));
  const core::Granted granted = GrantOf(cluster, 2, "b", "r2");
  cluster.RunFor(Seconds(21));
  EXPECT_EQ(cluster.member(frozen).role(), Role::kStandby);
  // The append was on its way: the answer is unknown, and asking again tells.
  EXPECT_EQ(ErrorOf(cluster.TakeReply(1)), ErrorCode::kUnknownOutcome);
  EXPECT_NE(GrantOf(cluster, 3, "a", "r1").token, granted.token);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, ADeposedLeaderDoesNotAnswerReads) {
  sim::Cluster cluster(4, 2);
  StartAll(cluster, 2);
  const int old = cluster.Leader();
  cluster.CutOff(old, Seconds(10));
  ASSERT_TRUE(cluster.Ask(1, core::Describe{"default", "a"}));
  EXPECT_LT(GapAfter(cluster, old), Millis(1500));
  cluster.RunFor(Seconds(15));
  const ErrorCode code = ErrorOf(cluster.TakeReply(1));
  EXPECT_TRUE(code == ErrorCode::kUnavailable || code == ErrorCode::kUnknownOutcome);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AReadIsAnsweredByABatchThatWasSealedAfterIt) {
  sim::Cluster cluster(5, 2);
  StartAll(cluster, 2);
  const std::uint64_t before = cluster.applied();
  ASSERT_TRUE(cluster.Ask(1, core::Describe{"default", "a"}));
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.TakeReply(1).has_value(); }, Millis(100)));
  EXPECT_GT(cluster.applied(), before);
}

core::Outcome OutcomeOf(sim::Cluster& cluster, core::Command command) {
  EXPECT_TRUE(cluster.Propose(1, std::move(command)));
  cluster.RunFor(Millis(100));
  return std::get<core::Outcome>(cluster.TakeReply(1).value().answer);
}

core::Granted GrantOnSession(sim::Cluster& cluster, const std::string& name) {
  core::OpenSession open;
  open.request_id = "session";
  open.ttl = Seconds(60);
  const auto opened = std::get<core::SessionOpened>(OutcomeOf(cluster, {"p", "default", open}));
  core::Command command = AcquireOf(name, name);
  auto& acquire = std::get<core::Acquire>(command.body);
  acquire.ttl = {};
  acquire.session = opened.session_id;
  return std::get<core::Granted>(OutcomeOf(cluster, command));
}

TEST(Member, TheRenewalsOfAFleetShareBatchesAndDelayNoAcquire) {
  constexpr std::uint64_t kHolders = 1000;
  sim::Cluster cluster(32, 1);
  StartAll(cluster, 1);
  std::vector<core::Command> renewals;
  for (std::uint64_t i = 0; i < kHolders; ++i) {
    const std::string name = "r" + std::to_string(i);
    const core::Granted granted = GrantOf(cluster, i, name, name, Seconds(600));
    renewals.push_back({"", "default", core::Renew{name, granted.lease_id}});
  }
  cluster.RunFor(Seconds(4));
  int batches = 0;
  cluster.on_applied = [&](const core::Batch& /*batch*/, const core::Applied& /*applied*/) {
    ++batches;
  };
  for (std::uint64_t i = 0; i < kHolders; ++i) {
    ASSERT_TRUE(cluster.Propose(i, core::Command(renewals[i])));
    cluster.RunFor(Millis(1));
  }
  EXPECT_LE(batches, 22) << "in one second";
  cluster.RunFor(Millis(70));
  for (std::uint64_t i = 0; i < kHolders; ++i) {
    const std::optional<Reply> reply = cluster.TakeReply(i);
    ASSERT_TRUE(reply.has_value());
    EXPECT_TRUE(std::holds_alternative<core::Renewed>(std::get<core::Outcome>(reply->answer)));
  }

  // An acquire ends the wait, and so does the renewal of a lease that has little time left or is on
  // a session.
  const core::Granted brief = GrantOf(cluster, 1, "brief", "brief", Seconds(3));
  const core::Granted attached = GrantOnSession(cluster, "attached");
  for (const core::Command& urgent :
       {AcquireOf("new", "new"), core::Command{"", "default", core::Renew{"brief", brief.lease_id}},
        core::Command{"", "default", core::Renew{"attached", attached.lease_id}}}) {
    ASSERT_TRUE(cluster.Propose(0, core::Command(renewals[0])));
    ASSERT_TRUE(cluster.Propose(1, core::Command(urgent)));
    EXPECT_TRUE(cluster.RunUntil([&] { return cluster.TakeReply(1).has_value(); }, Millis(25)));
    EXPECT_TRUE(cluster.TakeReply(0).has_value());
  }
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, NewClientsShareBatchesOnlyWhileManyArrive) {
  sim::Cluster cluster(33, 1);
  StartAll(cluster, 1);
  int batches = 0;
  cluster.on_applied = [&](const core::Batch& /*batch*/, const core::Applied& /*applied*/) {
    ++batches;
  };
  std::uint64_t clients = 0;
  // Returns the number of batches.
  const auto arrive = [&](int count, Duration spacing) {
    batches = 0;
    for (int i = 0; i < count; ++i) {
      const std::string name = "r" + std::to_string(++clients);
      core::Command command = AcquireOf(name, name);
      std::get<core::Acquire>(command.body).client = {.client_id = name, .sequence = 1};
      EXPECT_TRUE(cluster.Propose(clients, std::move(command)));
      cluster.RunFor(spacing);
    }
    return batches;
  };
  EXPECT_GT(arrive(500, Millis(2)), 40) << "without a fleet";
  arrive(1000, Millis(2));
  EXPECT_LE(arrive(500, Millis(2)), 22) << "in one second";
  arrive(100, Millis(25));
  EXPECT_GE(arrive(40, Millis(25)), 39);
  cluster.RunFor(Millis(70));
  for (std::uint64_t client = 1; client <= clients; ++client) {
    const Reply reply = cluster.TakeReply(client).value();
    ASSERT_TRUE(std::holds_alternative<core::Granted>(std::get<core::Outcome>(reply.answer)));
  }
  EXPECT_EQ(cluster.violation(), "");
}

// Each client asks again 2 ms after its answer, which is less than a commit takes. Half of them
// begin while the others' batch is on its way, and would take turns with them for ever.
TEST(Member, CrowdsOfClientsThatTakeTurnsAreUnitedInOneBatch) {
  constexpr std::uint64_t kClients = 32;
  sim::Cluster cluster(31, 1);
  StartAll(cluster, 1);
  cluster.RunFor(Seconds(1));
  std::vector<std::size_t> sizes;  // of batches that carry anything
  cluster.on_applied = [&](const core::Batch& batch, const core::Applied& /*applied*/) {
    if (!batch.commands.empty()) {
      sizes.push_back(batch.commands.size());
    }
  };
  std::uint64_t asked = 0;
  const auto ask = [&](std::uint64_t client) {
    const std::string name = "r" + std::to_string(++asked);
    ASSERT_TRUE(cluster.Propose(client, AcquireOf(name, name)));
  };
  for (std::uint64_t client = 0; client < kClients; ++client) {
    ask(client);
    if (client == kClients / 2) {
      cluster.RunFor(Millis(1));
    }
  }
  while (sizes.size() < 100) {
    cluster.RunFor(Duration(100'000));
    for (std::uint64_t client = 0; client < kClients; ++client) {
      if (cluster.TakeReply(client).has_value()) {
        cluster.scheduler().In(Millis(2), [&ask, client] { ask(client); });
      }
    }
  }
  EXPECT_LT(sizes[1], kClients) << "they begin in two crowds";
  EXPECT_EQ(std::count(sizes.end() - 20, sizes.end(), kClients), 20);

  // Whoever feeds the leader need not bother it for each of them.
  cluster.RunFor(Millis(50));
  EXPECT_EQ(cluster.member(0).InputsWanted(), 1U) << "nobody asks";
  ask(kClients);
  cluster.RunFor(Duration(100'000));
  EXPECT_EQ(cluster.member(0).InputsWanted(), kClients - 1) << "the others are about to";
  cluster.RunFor(Millis(50));
  EXPECT_TRUE(cluster.TakeReply(kClients).has_value()) << "though they do not come";
}

TEST(Member, AHandOverLeavesAGapThatNobodyNotices) {
  sim::Cluster cluster(6, 3);
  StartAll(cluster, 3);
  cluster.RunFor(Seconds(2));
  const int before = cluster.Leader();
  ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
  cluster.member(before).StepDown(StepDownFor::kGood);
  cluster.RunFor(Millis(1));
  EXPECT_LT(GapAfter(cluster, before), Millis(200));
  EXPECT_TRUE(cluster.TakeReply(1).has_value()) << "what was queued is committed first";
  EXPECT_TRUE(cluster.member(before).SteppedDown());
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, WhoHasSteppedDownForNowStandsBackAndLeadsAgainWhenNobodyElseDoes) {
  sim::Cluster cluster(15, 2);
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(1));
  const int first = cluster.Leader();
  cluster.member(first).StepDown(StepDownFor::kNow);
  cluster.RunFor(Millis(1));
  EXPECT_LT(GapAfter(cluster, first), Millis(200));
  cluster.RunFor(Seconds(5));
  EXPECT_EQ(cluster.Leader(), 1 - first);
  cluster.Kill(1 - first);
  EXPECT_LT(GapAfter(cluster, 1 - first), Millis(1500));
  EXPECT_EQ(cluster.Leader(), first);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, ANodeThatJoinsTheLogAgainDoesNotTakeItsPeersForDead) {
  sim::Cluster cluster(23, 3);
  cluster.options.alive_for = Seconds(4);
  StartAll(cluster, 3);
  for (int i = 0; i < 40; ++i) {
    if (cluster.Leader() >= 0) {
      cluster.member(cluster.Leader()).StepDown(StepDownFor::kNow);
    }
    cluster.RunFor(Millis(900));
    for (int node = 0; node < 3; ++node) {
      for (const PeerState& peer : cluster.member(node).Look().peers) {
        ASSERT_TRUE(peer.alive) << "node" << node << " of " << peer.name << " in round " << i;
      }
    }
  }
}

TEST(Member, NodesThatCannotSeeEachOthersWritesDoNotDuelForEver) {
  sim::Cluster cluster(14, 3);
  StartAll(cluster, 3);
  // Each node in turn is cut off from etcd for a while, again and again.
  for (int round = 0; round < 30; ++round) {
    const int leader = cluster.Leader();
    if (leader >= 0) {
      cluster.CutOff(leader, Millis(900));
    }
    cluster.RunFor(Seconds(1));
  }
  std::uint64_t takeovers = 0;
  for (int i = 0; i < 3; ++i) {
    takeovers += cluster.member(i).Look().takeovers;
  }
  EXPECT_LE(takeovers, 20U) << "takeovers slow down when they follow each other";
  EXPECT_EQ(cluster.violation(), "");
}

}  // namespace
}  // namespace holdfast::engine
