// Tests how nodes handle an etcd that is down, slow, full, replaced or damaged, and how they manage
// the log in it.
#include <algorithm>
#include <optional>
#include <vector>

#include <gtest/gtest.h>

#include "service/replication/member.h"
#include "tests/cluster/cluster_steps.h"
#include "tools/sim/cluster.h"

namespace holdfast::engine {
namespace {

using sim::AcquireOf;
using sim::Nastiness;

TEST(Member, WhenEtcdIsDownNobodyIsConvictedAndRequestsAreRefused) {
  sim::Cluster cluster(7, 3);
  StartAll(cluster, 3);
  const int leader = cluster.Leader();
  cluster.RunFor(Seconds(3));
  cluster.StopEtcd(Seconds(5));
  cluster.RunFor(Millis(300));
  ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
  cluster.RunFor(Seconds(3));
  EXPECT_EQ(ErrorOf(cluster.TakeReply(1)), ErrorCode::kUnavailable) << "it was only queued";
  EXPECT_FALSE(cluster.Propose(2, AcquireOf("a", "r1"))) << "refused at once";
  cluster.RunFor(Seconds(4));
  EXPECT_EQ(cluster.Leader(), leader);
  EXPECT_EQ(cluster.member(leader).Look().epoch, 1U);
  GrantOf(cluster, 3, "a", "r1");
  EXPECT_EQ(cluster.violation(), "");
}

// etcd's members hold requests until they have a leader. A probe sent meanwhile therefore succeeds
// in the end, but late, as the leader's next entry will.
TEST(Member, AnElectionOfEtcdDeposesNobody) {
  for (Duration outage = Millis(100); outage <= Seconds(6); outage += Millis(30)) {
    sim::Cluster cluster(static_cast<std::uint64_t>(ToMillis(outage)), 3);
    StartAll(cluster, 3);
    const int leader = cluster.Leader();
    cluster.RunFor(Seconds(3));
    cluster.KillEtcdLeader(outage);
    cluster.RunFor(outage + Seconds(3));
    EXPECT_EQ(cluster.Leader(), leader) << "after " << ToMillis(outage) << " ms";
    EXPECT_EQ(cluster.member(leader).Look().epoch, 1U) << "after " << ToMillis(outage) << " ms";
    EXPECT_EQ(cluster.violation(), "");
  }
}

// The simulated members hold what they are sent until the election ends. Real ones lose it, which
// is why this test loses every request during the pause.
TEST(Member, AnAppendCommitsSoonAfterEtcdStopsLosingIt) {
  for (Duration outage = Millis(500); outage <= Millis(1800); outage += Millis(30)) {
    sim::Cluster cluster(static_cast<std::uint64_t>(ToMillis(outage)), 1);
    StartAll(cluster, 1);
    cluster.RunFor(Seconds(1));
    cluster.CutOff(0, outage);
    ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
    cluster.RunFor(outage + Millis(90));
    const std::optional<Reply> reply = cluster.TakeReply(1);
    ASSERT_TRUE(reply.has_value()) << "after " << ToMillis(outage) << " ms";
    EXPECT_TRUE(std::holds_alternative<core::Outcome>(reply->answer));
    EXPECT_EQ(cluster.violation(), "");
  }
}

// The state time of that leader stands still, so no wait would ever end there.
TEST(Member, WhoWaitsForALockAtALeaderWithoutEtcdIsSentElsewhereAndKeepsItsPlace) {
  sim::Cluster cluster(20, 3);
  StartAll(cluster, 3);
  const int cut_off = cluster.Leader();
  const core::Granted held = GrantOf(cluster, 1, "a", "holder", Seconds(60));
  const auto wait = [&](std::uint64_t tag, const char* id) {
    core::Command command = AcquireOf("a", id, Seconds(60));
    std::get<core::Acquire>(command.body).wait = Seconds(60);
    ASSERT_TRUE(cluster.Propose(tag, std::move(command)));
  };
  wait(2, "first");
  wait(3, "second");
  cluster.RunFor(Seconds(1));
  cluster.CutOff(cut_off, Seconds(30));
  cluster.RunFor(Seconds(4));
  EXPECT_FALSE(cluster.TakeReply(2).has_value()) << "an election of etcd would disturb everybody";
  cluster.RunFor(Seconds(2));
  EXPECT_EQ(ErrorOf(cluster.TakeReply(2)), ErrorCode::kUnknownOutcome);
  EXPECT_EQ(ErrorOf(cluster.TakeReply(3)), ErrorCode::kUnknownOutcome);
  ASSERT_NE(cluster.Leader(), cut_off);
  wait(5, "second");
  wait(4, "first");
  cluster.RunFor(Seconds(1));
  core::Release release;
  release.resource = "a";
  release.lease_id = held.lease_id;
  ASSERT_TRUE(cluster.Propose(6, core::Command{"p", "default", std::move(release)}));
  cluster.RunFor(Seconds(1));
  EXPECT_TRUE(cluster.TakeReply(4).has_value()) << "it was the first";
  EXPECT_FALSE(cluster.TakeReply(5).has_value());
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, NobodySpinsWhileEtcdIsSilent) {
  sim::Cluster cluster(17, 3);
  StartAll(cluster, 2);
  cluster.StopEtcd(Seconds(10));
  cluster.Start(2);  // This node cannot join.
  for (int i = 0; i < 90; ++i) {
    cluster.RunFor(Millis(100));
    for (int node = 0; node < 3; ++node) {
      cluster.member(node).Advance();
      EXPECT_GT(cluster.member(node).NextWake(), cluster.now()) << "node " << node;
    }
  }
}

// A host whose etcd never responds. It records the node's calls and their timeouts.
class Silence : public MemberHost, public Clock {
 public:
  BootTime Now() override { return now; }
  WallTime Wall() override { return WallTime(Seconds(1)); }
  void Send(CallId id, const etcd::Txn& /*txn*/, Duration timeout) override {
    call = id;
    timeouts.push_back(timeout);
  }
  void Watch(EtcdWatchId /*id*/, etcd::Revision /*revision*/) override {}
  void StopWatch() override {}
  void OnApplied(const core::Batch& /*batch*/, const core::Applied& /*applied*/,
                 std::vector<core::Event>& /*events*/) override {}
  void OnRole(Role /*role*/) override {}
  void Remember(const LogMemory& /*memory*/) override {}
  void SaveSnapshot(const journal::SnapshotHeader& /*header*/,
                    const core::Machine& /*machine*/) override {}
  void CopySnapshot(const SnapshotSource& /*source*/) override {}
  void CheckStore() override {}
  void FetchSnapshot(std::uint64_t /*index*/,
                     const std::vector<std::string>& /*addresses*/) override {}

  BootTime now{Seconds(1)};
  CallId call = 0;
  std::vector<Duration> timeouts;
};

// An etcd member without a leader holds requests until they time out. When it has a leader again, a
// call with a two-second timeout would still be waiting, and the cluster with it.
TEST(Member, EveryOtherTryOfACallIsShort) {
  Silence silence;
  const MemberOptions options;
  Member member(silence, silence, options, {std::make_unique<core::Machine>(), {}}, {}, {});
  while (silence.timeouts.size() < 12) {
    member.Advance();
    silence.now += silence.timeouts.back();
    member.OnAnswer(silence.call, etcd::Failure{etcd::Certainty::kUnknown, {}});
    silence.now = std::max(silence.now, member.NextWake()) + Millis(500);
  }
  for (std::size_t i = 0; i < silence.timeouts.size(); i += 2) {
    EXPECT_EQ(silence.timeouts[i], options.append_timeout);
    EXPECT_GT(silence.timeouts[i + 1], options.append_timeout) << "it may be slow";
  }
}

TEST(Member, AnEtcdThatIsAlwaysSlowDoesNotKeepADeadLeaderInOffice) {
  std::vector<Duration> gaps;
  for (std::uint64_t seed = 18; seed < 23; ++seed) {
    sim::Cluster cluster(seed, 3);
    StartAll(cluster, 3);
    cluster.SetNastiness({.delay_max = Millis(400)});
    cluster.RunFor(Seconds(20));
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Leader() >= 0; }, Seconds(20)));
    const int dead = cluster.Leader();
    cluster.Kill(dead);
    gaps.push_back(GapAfter(cluster, dead));
    EXPECT_EQ(cluster.violation(), "");
  }
  // Two standbys sometimes depose each other first, so this bounds the median.
  std::ranges::sort(gaps);
  EXPECT_LT(gaps[2], Seconds(15));
}

TEST(Member, WhoCannotReadTheLogItHasTakenOverRefusesWhatWaits) {
  sim::Cluster cluster(19, 2);
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(2));
  const int dead = cluster.Leader();
  const int next = 1 - dead;
  cluster.Kill(dead);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.member(next).role() == Role::kTakingOver; },
                               Seconds(5)));
  cluster.StopEtcd(Seconds(8));
  ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
  cluster.RunFor(Seconds(3));
  EXPECT_EQ(ErrorOf(cluster.TakeReply(1)), ErrorCode::kUnavailable);
  EXPECT_FALSE(cluster.Propose(2, AcquireOf("a", "r1")));
  cluster.RunFor(Seconds(8));
  GrantOf(cluster, 3, "a", "r1");
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AnAppendWithoutAnAnswerIsResolvedToOneEffect) {
  sim::Cluster cluster(8, 1);
  StartAll(cluster, 1);
  for (const Nastiness& nasty : {Nastiness{.lost_replies = 500}, Nastiness{.late_requests = 500},
                                 Nastiness{.no_space = 500}, Nastiness{.lost_requests = 500}}) {
    cluster.SetNastiness(nasty);
    for (int i = 0; i < 20; ++i) {
      const std::uint64_t tag = cluster.random().Next();
      ASSERT_TRUE(cluster.RunUntil(
          [&] { return cluster.Propose(tag, AcquireOf("x" + std::to_string(tag), "r")); },
          Seconds(60)));
      cluster.RunFor(Seconds(2));
    }
    cluster.SetNastiness({});
    cluster.RunFor(Seconds(5));
    EXPECT_EQ(cluster.member(0).role(), Role::kLeading);
  }
  EXPECT_GT(cluster.member(0).Look().unknown_appends, 10U);
  EXPECT_EQ(cluster.violation(), "");
}

// etcd 3.5 stops all writes like this while it compacts.
TEST(Member, AStalledEtcdGetsAnAppendOnceAndDelaysItNoLongerThanItStalls) {
  for (Duration stall = Millis(300); stall < Seconds(2); stall += Millis(110)) {
    sim::Cluster cluster(8, 1);
    StartAll(cluster, 1);
    cluster.RunFor(Seconds(1));
    cluster.SetNastiness({.delay_max = {}});
    const std::uint64_t repeats = cluster.member(0).Look().unknown_appends;
    cluster.StopEtcd(stall);
    ASSERT_TRUE(cluster.Propose(1, AcquireOf("a", "r1")));
    cluster.RunFor(stall + Millis(20));
    const std::optional<Reply> reply = cluster.TakeReply(1);
    ASSERT_TRUE(reply.has_value()) << ToMillis(stall);
    EXPECT_TRUE(std::holds_alternative<core::Outcome>(reply->answer));
    EXPECT_EQ(cluster.member(0).Look().unknown_appends, repeats);
  }
}

TEST(Member, BatchesAreCompressed) {
  sim::Cluster cluster(8, 2);
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(1));
  const std::uint64_t before = cluster.member(cluster.Leader()).Look().appended_bytes;
  core::Command command = AcquireOf("a", "r1");
  std::get<core::Acquire>(command.body).metadata = {{"k", std::string(1000, 'v')}};
  ASSERT_TRUE(cluster.Propose(1, command));
  cluster.RunFor(Seconds(1));
  EXPECT_EQ(cluster.member(cluster.Leader()).machine().last_token(), 1U);
  EXPECT_LT(cluster.member(cluster.Leader()).Look().appended_bytes - before, 1000U);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AStandbyBehindACompactionListsTheLogAgain) {
  sim::Cluster cluster(9, 2);
  StartAll(cluster, 2);
  const int standby = 1 - cluster.Leader();
  cluster.CutOff(standby, Seconds(5));
  cluster.RunFor(Seconds(3));
  cluster.store().Compact(cluster.store().revision());
  cluster.RunFor(Seconds(4));
  EXPECT_EQ(cluster.member(standby).role(), Role::kStandby);
  EXPECT_GT(cluster.member(standby).Look().relists, 0U);
  EXPECT_GE(cluster.member(standby).machine().index() + 2, cluster.applied());
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, TheLogIsTrimmedBehindSnapshotsInTwoZonesAndALateNodeGetsOne) {
  sim::Cluster cluster(10, 3);
  cluster.options.snapshot_bytes = 2000;
  cluster.options.alive_for = Seconds(3);
  StartAll(cluster, 3);
  const int late = cluster.Leader() == 0 ? 1 : 0;
  cluster.Kill(late);
  for (std::uint64_t i = 1; i < 200; ++i) {
    cluster.Propose(i, AcquireOf("a" + std::to_string(i), "r", Seconds(300)));
    cluster.RunFor(Millis(200));
  }
  ASSERT_TRUE(cluster.RunUntil(
      [&] { return cluster.member(cluster.Leader()).Look().first_index > 50; }, Seconds(60)));
  cluster.RunFor(Seconds(5));
  std::size_t slots = 0;
  for (const auto& [key, pair] : cluster.store().pairs()) {
    slots += key.starts_with("/t/log/") ? 1 : 0;
  }
  EXPECT_LT(slots, cluster.applied() / 2) << "trimmed entries are deleted";
  cluster.Start(late);
  ASSERT_TRUE(
      cluster.RunUntil([&] { return cluster.member(late).role() == Role::kStandby; }, Seconds(10)));
  cluster.RunFor(Seconds(1));
  EXPECT_GE(cluster.member(late).machine().index() + 2, cluster.applied());
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, ALongLogIsDeletedInStepsAndANewLeaderDeletesWhatTheLastOneLeft) {
  sim::Cluster cluster(10, 3);
  cluster.options.snapshot_bytes = 30'000;
  StartAll(cluster, 3);
  const auto count_below = [&](std::uint64_t index) {
    const journal::etcd::Layout layout("/t");
    return std::count_if(
        cluster.store().pairs().begin(), cluster.store().pairs().end(),
        [&](const auto& pair) { return layout.IndexOfSlot(pair.first).value_or(index) < index; });
  };
  const auto first_index = [&] { return cluster.member(cluster.Leader()).Look().first_index; };
  ASSERT_TRUE(cluster.RunUntil([&] { return first_index() > 500; }, Seconds(2000)));
  const std::uint64_t first = first_index();
  ASSERT_TRUE(cluster.RunUntil([&] { return count_below(first) < 400; }, Seconds(5)));
  EXPECT_GT(count_below(first), 0) << "one request has deleted everything";
  const int old_leader = cluster.Leader();
  cluster.Kill(old_leader);
  cluster.Start(old_leader);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Leader() >= 0 && first_index() > first; },
                               Seconds(2000)));
  cluster.RunFor(Seconds(5));
  EXPECT_EQ(count_below(first_index()), 0);
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, BeforeEtcdIsFullNothingNewIsGrantedAndTheRestGoesOn) {
  sim::Cluster cluster(20, 2);
  StartAll(cluster, 2);
  const core::Granted held = GrantOf(cluster, 1, "a", "r1");
  cluster.store_bytes = cluster.options.store_quota_bytes / 10 * 9;
  cluster.RunFor(Seconds(6));
  ASSERT_TRUE(cluster.Propose(2, AcquireOf("b", "r2")));
  core::Renew renew;
  renew.resource = "a";
  renew.lease_id = held.lease_id;
  ASSERT_TRUE(cluster.Propose(3, core::Command{"p", "default", renew}));
  cluster.RunFor(Seconds(1));
  EXPECT_EQ(ErrorOf(cluster.TakeReply(2)), ErrorCode::kOverloaded);
  const std::optional<Reply> renewed = cluster.TakeReply(3);
  ASSERT_TRUE(renewed.has_value());
  EXPECT_TRUE(std::holds_alternative<core::Outcome>(renewed->answer));
  EXPECT_TRUE(cluster.member(cluster.Leader()).Look().store_full);
  // The database file keeps its size, but its pages are free.
  cluster.store_file_bytes = cluster.store_bytes;
  cluster.store_bytes = 0;
  cluster.RunFor(Seconds(6));
  GrantOf(cluster, 4, "b", "r2");
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, WithoutAnAnswerOfEtcdNoNodeSaysThatItServes) {
  sim::Cluster cluster(21, 3);
  StartAll(cluster, 3);
  cluster.RunFor(Seconds(1));
  for (int node = 0; node < 3; ++node) {
    EXPECT_EQ(cluster.member(node).WhyNotServing(), "");
  }
  cluster.StopEtcd(Seconds(10));
  cluster.RunFor(Seconds(4));
  for (int node = 0; node < 3; ++node) {
    EXPECT_NE(cluster.member(node).WhyNotServing(), "") << node;
  }
  cluster.RunFor(Seconds(10));
  for (int node = 0; node < 3; ++node) {
    EXPECT_EQ(cluster.member(node).WhyNotServing(), "") << node;
  }
}

TEST(Member, AnEtcdThatTakesOnlySmallEntriesGetsSmallOnes) {
  sim::Cluster cluster(22, 2);
  cluster.etcd_bytes_max = 6000;
  StartAll(cluster, 2);
  // The metadata must not compress well, or the batch would fit.
  const auto large_acquire = [](std::uint64_t number) {
    std::string text = std::to_string(number);
    while (text.size() < 960) {
      text += ToHex(Hash128(text));
    }
    core::Command command = AcquireOf("a" + std::to_string(number), "r");
    std::get<core::Acquire>(command.body).metadata = {{"k", text}};
    return command;
  };
  for (std::uint64_t i = 1; i <= 20; ++i) {
    ASSERT_TRUE(cluster.Propose(i, large_acquire(i)));
  }
  cluster.RunFor(Seconds(1));
  GrantOf(cluster, 100, "later", "r");
  ASSERT_TRUE(cluster.Propose(101, large_acquire(1)));
  cluster.RunFor(Seconds(1));
  const std::optional<Reply> reply = cluster.TakeReply(101);
  ASSERT_TRUE(reply.has_value());
  EXPECT_TRUE(std::holds_alternative<core::Outcome>(reply->answer));
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AStandbyWhoseWatchLeftOutTheNewLeaderFindsIt) {
  sim::Cluster cluster(24, 3);
  StartAll(cluster, 3);
  cluster.RunFor(Seconds(2));
  cluster.loses = [](const etcd::Change& change) { return change.pair.key == "/t/epoch"; };
  const int before = cluster.Leader();
  cluster.Kill(before);
  EXPECT_LT(GapAfter(cluster, before), Millis(1500));
  cluster.RunFor(Seconds(2));
  const int leader = cluster.Leader();
  const int standby = 3 - before - leader;
  EXPECT_EQ(cluster.member(standby).Look().leader, cluster.member(leader).Look().name);
  EXPECT_EQ(cluster.violation(), "");
}

// As when one machine has both leaders, and the watches of the standbys use its member.
TEST(Member, AnEntryThatTheWatchesMissedDoesNotDelayAFailoverDuringAnElection) {
  sim::Cluster cluster(24, 3);
  StartAll(cluster, 3);
  cluster.RunFor(Seconds(2));
  const int before = cluster.Leader();
  cluster.loses = [](const etcd::Change& /*change*/) { return true; };
  cluster.RunFor(Millis(210));
  cluster.Kill(before);
  cluster.loses = {};
  cluster.StopEtcd(Millis(700));
  EXPECT_LT(GapAfter(cluster, before), Millis(1500));
  EXPECT_EQ(cluster.violation(), "");
}

TEST(Member, AnotherEtcdIsRefused) {
  sim::Cluster cluster(11, 2);
  StartAll(cluster, 2);
  cluster.store().SetClusterId(99);
  cluster.RunFor(Seconds(3));
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(cluster.member(i).role(), Role::kFailed);
    EXPECT_EQ(cluster.member(i).error().code, ErrorCode::kCorrupt);
    EXPECT_EQ(cluster.member(i).RouteOf(), Route::kNowhere);
  }
}

TEST(Member, OlderFilesInThePlaceOfEtcdsAreNoticedByEveryNode) {
  for (const bool other_leader_meanwhile : {false, true}) {
    sim::Cluster cluster(22, 3);
    StartAll(cluster, 3);
    cluster.RunFor(Seconds(2));
    const journal::etcd::FakeEtcd old = cluster.store();
    if (other_leader_meanwhile) {
      const int leader = cluster.Leader();
      cluster.member(leader).StepDown(StepDownFor::kNow);
      cluster.RunFor(Millis(1));
      EXPECT_LT(GapAfter(cluster, leader), Seconds(1));
    }
    cluster.RunFor(Seconds(3));
    for (int i = 0; i < 3; ++i) {
      cluster.Pause(i, Seconds(1));
    }
    cluster.StopEtcd(Seconds(1));
    cluster.store() = old;
    cluster.RunFor(Seconds(30));
    for (int i = 0; i < 3; ++i) {
      EXPECT_EQ(cluster.member(i).role(), Role::kFailed) << "node " << i;
      EXPECT_EQ(cluster.member(i).error().code, ErrorCode::kCorrupt);
    }
  }
}

TEST(Member, AStandbyThatIsToldThatEtcdIsDamagedStopsToo) {
  sim::Cluster cluster(23, 2);
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(1));
  cluster.DamageEtcd();
  cluster.RunFor(Seconds(5));
  for (int i = 0; i < 2; ++i) {
    EXPECT_EQ(cluster.member(i).role(), Role::kFailed) << "node " << i;
  }
}

TEST(Member, ALogThatWentBackIsRefused) {
  sim::Cluster cluster(12, 2);
  cluster.options.snapshot_bytes = 1000;
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(30));
  const int standby = 1 - cluster.Leader();
  ASSERT_GT(cluster.member(standby).Look().snapshot_index, 0U);
  const std::uint64_t snapshot = cluster.member(standby).Look().snapshot_index;
  cluster.Kill(0);
  cluster.Kill(1);
  const etcd::Layout layout("/t");
  etcd::Txn txn;
  txn.then = {etcd::Delete{layout.Slot(snapshot - 1), etcd::PrefixEnd(layout.Slots())}};
  cluster.store().Run(txn);
  cluster.Start(standby);
  cluster.RunFor(Seconds(3));
  EXPECT_EQ(cluster.member(standby).role(), Role::kFailed);
}

// Some versions of etcd serve reads from a stale state after a pause.
TEST(Member, AnOldAnswerToANodeThatStartsIsNotTakenForALogThatWentBack) {
  sim::Cluster cluster(14, 2);
  cluster.options.snapshot_bytes = 1000;
  StartAll(cluster, 2);
  const int standby = 1 - cluster.Leader();
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.member(standby).Look().snapshot_index > 0; },
                               Seconds(60)));
  cluster.SetNastiness({.stale_reads = 1000});
  for (int i = 0; i < 10; ++i) {
    cluster.RunFor(Seconds(5));
    cluster.Kill(standby);
    cluster.Start(standby);
    ASSERT_TRUE(cluster.RunUntil([&] { return cluster.WhyBehind(standby).empty(); }, Seconds(20)))
        << cluster.WhyBehind(standby);
  }
  EXPECT_GT(cluster.counts()["etcd reads stale"], 0U);
}

TEST(Member, ADamagedEntryStopsTheNodeThatReadsIt) {
  sim::Cluster cluster(13, 2);
  StartAll(cluster, 2);
  cluster.RunFor(Seconds(2));
  cluster.Kill(0);
  const etcd::Layout layout("/t");
  std::string value = cluster.store().pairs().at(layout.Slot(3)).value;
  value[value.size() / 2] = static_cast<char>(value[value.size() / 2] ^ 1);
  etcd::Txn txn;
  txn.then = {etcd::Put{layout.Slot(3), value}};
  cluster.store().Run(txn);
  cluster.Start(0);
  cluster.RunFor(Seconds(3));
  EXPECT_EQ(cluster.member(0).role(), Role::kFailed);
  EXPECT_NE(cluster.member(0).error().message.find("log/0000000000000003"), std::string::npos);
}

}  // namespace
}  // namespace holdfast::engine
