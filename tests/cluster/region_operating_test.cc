// Tests what a region reports to its operators and clients: alarms, the history of domains, and
// exact errors.
#include <vector>

#include "service/codec/forward_codec.h"
#include "service/replication/etcd_layout.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

class RegionOperating : public RegionsTest {
 protected:
  core::RegionsDetails Details(int region) {
    engine::Reply reply = sim().Call(region, core::Query(core::DescribeRegions{{}, false, true}));
    const core::RegionsView* view = region::RegionsIn(reply);
    EXPECT_TRUE(view != nullptr && view->details.has_value());
    return view == nullptr ? core::RegionsDetails{}
                           : view->details.value_or(core::RegionsDetails{});
  }
  std::string AlarmCodes(int region) {
    std::string codes;
    for (const core::AlarmView& alarm : Details(region).alarms) {
      codes += alarm.code + "(" + alarm.subject + ")";
    }
    return codes;
  }
  std::vector<std::string> MovesOf(int region, const std::string& domain) {
    std::vector<std::string> moves;
    for (const core::DomainMove& move : Details(region).moves) {
      if (move.domain == domain) {
        moves.push_back(std::to_string(move.epoch) + " " + move.cause + " " + move.from + ">" +
                        move.to);
      }
    }
    return moves;
  }
  engine::Reply CallNode(int region, int node, EngineRequest request) {
    std::optional<engine::Reply> reply;
    sim().region(region).Serve(node, std::move(request),
                               [&reply](engine::Reply&& response) { reply = std::move(response); });
    EXPECT_TRUE(sim().site().RunUntil([&] { return reply.has_value(); }, Seconds(20)));
    return std::move(reply).value_or(engine::Reply{});
  }
  ErrorCode CodeAt(int region, int node, EngineRequest request) {
    const engine::Reply reply = CallNode(region, node, std::move(request));
    const auto* error = std::get_if<Error>(&reply.answer);
    return error == nullptr ? ErrorCode::kInternal : error->code;
  }
  int Standby(int region) { return 1 - sim().region(region).Leader(); }
  void RestartWithoutGlobalSettings(int region, int node) {
    Cluster& cluster = sim().region(region);
    cluster.Kill(node);
    auto make_interceptor = std::exchange(cluster.make_interceptor, {});
    cluster.options.engine.regional = false;
    cluster.Start(node);
    cluster.options.engine.regional = true;
    cluster.make_interceptor = std::move(make_interceptor);
    RunFor(Seconds(2));
  }
};

TEST_F(RegionOperating, AlarmHasACodeAndKeepsItsStartTime) {
  StartRegions();
  EXPECT_EQ(AlarmCodes(kA), "");
  const WallTime before = sim().region(kA).clock(0).Wall();
  sim().StopTier(Seconds(20));
  RunFor(Seconds(5));
  ASSERT_EQ(AlarmCodes(kA), "TIER_UNREACHABLE()");
  const core::AlarmView first = Details(kA).alarms.at(0);
  EXPECT_EQ(View(kA).controller.alarms, std::vector<std::string>{first.message});
  EXPECT_GT(first.since, before);
  RunFor(Seconds(10));
  EXPECT_EQ(Details(kA).alarms.at(0).since, first.since);
  RunFor(Seconds(10));
  EXPECT_EQ(AlarmCodes(kA), "");
}

TEST_F(RegionOperating, RegionThatRenewsAndCannotBeReachedIsToldFromOneThatIsDown) {
  StartRegions();
  sim().Cut(kB, kA, Seconds(30));
  RunFor(Seconds(25));
  EXPECT_EQ(AlarmCodes(kB), "REGION_UNREACHABLE(a)OUTBOUND_LINK_FAILS(a)");
  RunFor(Seconds(15));
  EXPECT_EQ(AlarmCodes(kB), "");
  sim().Kill(kA);
  RunFor(Seconds(10));
  EXPECT_EQ(AlarmCodes(kB), "REGION_UNREACHABLE(a)");
}

TEST_F(RegionOperating, RegionHearsThatAnotherOneCannotReachIt) {
  StartRegions();
  sim().Kill(kA);
  sim().options.addresses = {"node1"};  // This node stays down.
  sim().region(kA).Start(0);
  RunFor(Seconds(15));
  EXPECT_EQ(AlarmCodes(kA), "INBOUND_LINK_FAILS(b)");
}

TEST_F(RegionOperating, HistoryAndEventsSayWhyADomainMovedAndBetweenWhichRegions) {
  StartRegions();
  std::vector<std::string> events;
  Cluster& cluster = sim().region(kB);
  const auto checks = cluster.on_applied;
  cluster.on_applied = [&](const core::Batch& batch, const core::Applied& applied) {
    checks(batch, applied);
    for (const core::Event& event : applied.events) {
      if (event.name_space == "eu") {
        events.push_back(std::string(EventKindName(event.kind)) + " " + event.reason);
      }
    }
  };
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kMove, "eu", "a")).result, SteerResult::kDone);
  sim().Kill(kA);
  TimeUntilServedBy("eu", kB);
  cluster.on_applied = checks;
  EXPECT_EQ(events, (std::vector<std::string>{"DOMAIN_BEGUN epoch 2 cause=PLANNED_MOVE from=a to=b",
                                              "DOMAIN_ENDED epoch 2 cause=PLANNED_MOVE from=b to=a",
                                              "DOMAIN_BEGUN epoch 4 cause=PROMOTION from=a to=b"}));
  sim().Kill(kB);
  sim().LoseLog(kB);
  sim().Start(kB);
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  EXPECT_EQ(MovesOf(kB, "eu"),
            (std::vector<std::string>{"1 CREATED >a", "2 PLANNED_MOVE a>b", "3 PLANNED_MOVE b>a",
                                      "4 PROMOTION a>b", "5 RECOVERY b>b"}));
}

TEST_F(RegionOperating, HistoryKeepsTheLatestMovesOnly) {
  StartRegions();
  for (int turn = 0; turn < 10; ++turn) {
    ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", turn % 2 == 0 ? "b" : "a")).result,
              SteerResult::kDone);
  }
  const std::vector<std::string> moves = MovesOf(kA, "eu");
  ASSERT_EQ(moves.size(), region::DomainRecord::kMovesMax);
  EXPECT_EQ(moves.back(), "11 PLANNED_MOVE b>a");
}

TEST_F(RegionOperating, HolderHearsThatItsDomainMoved) {
  StartRegions();
  const auto held = Do<core::Granted>(kA, Lock("eu.fenced", "x"));
  ASSERT_TRUE(held.has_value());
  const core::Command renew{"p", "eu.fenced", core::Renew{"x", held->lease_id}};
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  RunFor(Seconds(1));
  const auto renewal = Do<core::NotRenewed>(kA, renew);
  ASSERT_TRUE(renewal.has_value());
  EXPECT_EQ(renewal->cause, core::Cause::kBroken);
  EXPECT_TRUE(renewal->reason.starts_with("domain eu moved from region a to region b"))
      << renewal->reason;
  const auto released =
      Do<core::Released>(kB, {"p", "eu.fenced", core::Release{"x", held->lease_id}});
  EXPECT_EQ(released.value_or(core::Released{}).cause, core::Cause::kBroken);
  RunFor(kTtl + Seconds(60));
  EXPECT_EQ(Do<core::NotRenewed>(kA, renew).value_or(core::NotRenewed{}).cause,
            core::Cause::kNeverHeld);
}

TEST_F(RegionOperating, RequestForARegionThatIsDownIsUnavailable) {
  StartRegions();
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kFreeze, "eu")).result, SteerResult::kDone);
  sim().Kill(kA);
  RunFor(Seconds(3));
  for (const int node : {0, 1}) {
    EXPECT_EQ(CodeAt(kB, node, Lock("eu.fenced")), ErrorCode::kUnavailable) << node;
  }
}

TEST_F(RegionOperating, RequestForALeaderThatCannotBeReachedIsUnavailable) {
  StartRegions();
  const int standby = Standby(kA);
  sim().region(kA).CutPeers(standby, kForEver);
  // This ends the link that was open.
  CodeAt(kA, standby, core::Query(core::ListNamespaces{}));
  EXPECT_EQ(CodeAt(kA, standby, Lock("default")), ErrorCode::kUnavailable);
}

TEST_F(RegionOperating, NodeWithoutGlobalSettingsNeverLeadsARegion) {
  StartRegions();
  Cluster& cluster = sim().region(kA);
  const int leader = cluster.Leader();
  RestartWithoutGlobalSettings(kA, 1 - leader);
  EXPECT_NE(cluster.member(1 - leader).WhyNotServing().find("no [global] settings"),
            std::string::npos);
  cluster.Kill(leader);
  EXPECT_FALSE(sim().site().RunUntil([&] { return cluster.Leader() >= 0; }, Seconds(2)));
  cluster.Start(leader);
  RunFor(Seconds(10));
  EXPECT_EQ(sim().ServedEpoch(kA, "eu"), 1U);
}

TEST_F(RegionOperating, RemovedRegionCanGoOnAsAPlainCluster) {
  StartThreeRegions();
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kRemove, {}, "c")).result, SteerResult::kDone);
  RunFor(Seconds(3));
  RestartWithoutGlobalSettings(kC, 0);
  RestartWithoutGlobalSettings(kC, 1);
  RunFor(Seconds(5));
  EXPECT_GT(TokenOf(kC, "default"), 0U);
}

}  // namespace
}  // namespace holdfast::sim
