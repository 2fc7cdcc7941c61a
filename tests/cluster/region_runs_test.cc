// Tests that the records of runs follow their domain from one region to another, whatever fails
// during the move.
#include "service/core/domains/run_copies.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

class RegionRuns : public RegionsTest {
 protected:
  static constexpr Duration kYear = 365 * Seconds(86'400);
  static constexpr const char* kJobs = "eu.fenced";

  // Records the runs `first` to `first + count - 1` of one job, through region a.
  void Record(std::uint64_t count, std::uint64_t first = 0, const std::string& name_space = kJobs,
              Duration remember = kYear) {
    const auto granted = Do<core::Granted>(kA, Lock(name_space, "job"));
    ASSERT_TRUE(granted.has_value());
    std::uint64_t replies = 0;
    for (std::uint64_t run = first; run < first + count; ++run) {
      const core::RecordRun record{"job", granted->lease_id, std::to_string(run), remember};
      sim().Send(kA, core::Command{"p", name_space, record}, [&](engine::Reply&& reply) {
        EXPECT_NE(region::OutcomeIn<core::RunRecorded>(reply), nullptr);
        ++replies;
      });
    }
    sim().site().RunUntil([&] { return replies == count; }, Seconds(10));
    ASSERT_TRUE(Do<core::Released>(kA, {"p", name_space, core::Release{"job", granted->lease_id}}));
  }
  void Forget(std::uint64_t run) {
    const auto forgotten = Do<core::RunForgotten>(
        kA, {"operator", kJobs, core::ForgetRun{"job", std::to_string(run)}});
    ASSERT_TRUE(forgotten.has_value() && forgotten->forgotten);
  }
  std::string StateOf(int region, std::uint64_t run, const std::string& name_space = kJobs) {
    engine::Reply reply = sim().Call(
        region, core::Command{"p", name_space, core::CheckRun{"job", std::to_string(run), kYear}});
    return region::OutcomeIn<core::RunDone>(reply) != nullptr  ? "done"
           : region::OutcomeIn<core::RunDue>(reply) != nullptr ? "due"
                                                               : "no response";
  }
  // Returns how many records of the domain a region's log has, whether it serves them or not.
  std::uint64_t CountAt(int region) {
    Cluster& cluster = sim().region(region);
    return cluster.Leader() < 0
               ? 0
               : cluster.member(cluster.Leader()).machine().run_copies().Count("eu");
  }
  core::Steered MoveTo(int region) {
    core::Steered steered =
        Steer(kA, SteerCommand(SteerVerb::kMove, "eu", MultiRegionSim::NameOf(region)));
    RunFor(Seconds(1));
    return steered;
  }
  // Starts a move to region b, which no operator repeats.
  void BeginMove() {
    ASSERT_EQ(Do<core::Steered>(kA, SteerCommand(SteerVerb::kMove, "eu", "b"))->result,
              SteerResult::kPending);
  }
  // Starts a move that waits for an advisory lease, which lasts for kTtl.
  void BeginSlowMove() {
    ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
    ASSERT_GT(TokenOf(kA, "eu.advisory"), 0U);
    BeginMove();
    RunFor(Seconds(2));
  }
  core::MovePlanView Plan() {
    return std::get<core::MovePlanView>(
        std::get<core::View>(sim().Call(kB, core::Query(core::PlanMove{{}, "eu", "b"})).answer));
  }
  // Starts three regions, of which one has a node of the previous release.
  void StartWithOld(int region) {
    sim_ = std::make_unique<MultiRegionSim>(1, 3, 2);
    for (int node = 0; node < 2; ++node) {
      sim().region(region).SetFeatureLevelMax(node, core::kFeatureLevelMin);
    }
    StartThreeRegions();
  }
};

TEST_F(RegionRuns, RecordsMoveThereAndBackWithTheTimeThatTheyHaveLeft) {
  StartRegions();
  Record(1, 0, kJobs, Seconds(60));
  const BootTime recorded = Now();
  Record(2, 1);
  EXPECT_EQ(Plan().namespaces.at(0).runs, 3U);
  RunFor(Seconds(30));
  ASSERT_EQ(MoveTo(kB).result, SteerResult::kDone);
  EXPECT_EQ(CountAt(kA), 0U);
  Forget(1);
  Record(1, 3);
  ASSERT_EQ(MoveTo(kA).result, SteerResult::kDone);
  RunFor(recorded + Seconds(59) - Now());
  EXPECT_EQ(StateOf(kA, 0), "done");
  RunFor(Seconds(3));
  EXPECT_EQ(StateOf(kA, 0), "due");
  EXPECT_EQ(StateOf(kA, 1), "due");
  EXPECT_EQ(StateOf(kA, 2), "done");
  EXPECT_EQ(StateOf(kA, 3), "done");
  EXPECT_EQ(CountAt(kB), 0U);
}

TEST_F(RegionRuns, CopyDoesNotLengthenTheInterruption) {
  StartRegions();
  Record(10);
  BeginMove();
  TimeUntilServedBy("eu", -1);
  EXPECT_LT(TimeUntilServedBy("eu", kB), Millis(600));
  EXPECT_EQ(CountAt(kB), 10U);
}

class RegionRunsAtFailover : public RegionRuns, public testing::WithParamInterface<int> {};

TEST_P(RegionRunsAtFailover, CopyOfSeveralPiecesContinues) {
  constexpr std::uint64_t kCount = core::kRunsPerPieceMax + 10;
  StartRegions();
  Record(kCount);
  BeginMove();
  sim().site().RunUntil([&] { return CountAt(kB) > 0; }, Seconds(5));
  ASSERT_EQ(CountAt(kB), core::kRunsPerPieceMax);
  Cluster& cluster = sim().region(GetParam());
  cluster.Kill(cluster.Leader());
  EXPECT_LT(TimeUntilServedBy("eu", kB), Seconds(20));
  EXPECT_TRUE(sim().HasOnlyMoved("eu", 1, sim().ServedEpoch(kB, "eu")));
  EXPECT_EQ(CountAt(kB), kCount);
}

INSTANTIATE_TEST_SUITE_P(OfOwnerAndSuccessor, RegionRunsAtFailover, testing::Values(0, 1));

TEST_F(RegionRuns, ChangesDuringTheDrainReachTheSuccessor) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.more-fenced"), NamespaceResult::kOk);
  Record(2);
  Record(1, 0, "eu.more-fenced");
  BeginSlowMove();
  ASSERT_EQ(CountAt(kB), 3U);
  Forget(0);
  Record(1, 2);
  RunFor(Seconds(2));
  ASSERT_EQ(Change(kA, {"operator",
                        {},
                        core::ChangeNamespace{core::NamespaceVerb::kDelete, "eu.more-fenced", {}}}),
            NamespaceResult::kOk);
  ASSERT_EQ(Create(kA, "eu.more-fenced"), NamespaceResult::kOk);
  ASSERT_EQ(MoveTo(kB).result, SteerResult::kDone);
  EXPECT_EQ(StateOf(kB, 0), "due");
  EXPECT_EQ(StateOf(kB, 1), "done");
  EXPECT_EQ(StateOf(kB, 2), "done");
  EXPECT_EQ(StateOf(kB, 0, "eu.more-fenced"), "due");
}

TEST_F(RegionRuns, CancelledMoveLeavesNoCopy) {
  StartRegions();
  Record(1);
  BeginSlowMove();
  ASSERT_EQ(CountAt(kB), 1U);
  ASSERT_EQ(MoveTo(kA).result, SteerResult::kDone);
  EXPECT_EQ(CountAt(kB), 0U);
  EXPECT_EQ(StateOf(kA, 0), "done");
}

TEST_F(RegionRuns, MoveWithoutRecordsReplacesTheCopyOfAnEarlierOne) {
  StartRegions();
  Record(1);
  BeginSlowMove();
  sim().Cut(kA, kB, Seconds(5));
  ASSERT_EQ(MoveTo(kA).result, SteerResult::kDone);
  Forget(0);
  RunFor(Seconds(15));
  ASSERT_EQ(CountAt(kB), 1U);
  ASSERT_EQ(MoveTo(kB).result, SteerResult::kDone);
  EXPECT_EQ(StateOf(kB, 0), "due");
}

TEST_F(RegionRuns, MoveOverABrokenLinkIsCancelledAndThenRefused) {
  StartRegions();
  ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
  Record(1);
  sim().Cut(kA, kB, kForEver);
  BeginMove();
  EXPECT_EQ(TimeUntilServedBy("eu", -1, Seconds(15)), Seconds(15));
  EXPECT_GT(TokenOf(kA, "eu.advisory"), 0U);
  EXPECT_EQ(MoveTo(kB).message,
            "region a cannot reach region b, which must get the records of runs");
}

TEST_F(RegionRuns, ReleasedDomainWaitsForItsLastRecordOrComesBack) {
  for (const auto& [cut_for, next_owner] : {std::pair(Seconds(1), kB), std::pair(kForEver, kA)}) {
    sim_.reset();
    StartRegions();
    Record(1);
    ASSERT_EQ(Create(kA, "eu.advisory"), NamespaceResult::kOk);
    const auto held = Do<core::Granted>(kA, Lock("eu.advisory", "x"));
    ASSERT_TRUE(held.has_value());
    BeginMove();
    RunFor(Seconds(2));
    sim().Cut(kA, kB, cut_for);
    Record(1, 1);
    sim().Call(kA, core::Command{"p", "eu.advisory", core::Release{"x", held->lease_id}});
    EXPECT_LT(TimeUntilServedBy("eu", -1), Seconds(1));
    EXPECT_LT(TimeUntilServedBy("eu", next_owner), kValidity + Seconds(2));
    EXPECT_EQ(CountAt(next_owner), 2U);
    EXPECT_EQ(sim().site().violation(), "");
  }
}

TEST_F(RegionRuns, OwnerAndNoThirdRegionTakesBackWhatTheSuccessorLeaves) {
  StartThreeRegions();
  Record(1);
  BeginSlowMove();
  sim().Slow(kA, Millis(200), kForEver);  // Region c learns of the release first.
  sim().Kill(kB);
  TimeUntilServedBy("eu", -1);
  EXPECT_LT(TimeUntilServedBy("eu", kA), kValidity + Seconds(3));
  EXPECT_EQ(StateOf(kA, 0), "done");
}

TEST_F(RegionRuns, SuccessorThatHasLostItsLogGetsAnotherCopy) {
  StartRegions();
  Record(1);
  BeginSlowMove();
  sim().Kill(kB);
  sim().LoseLog(kB);
  sim().Start(kB);
  RunFor(2 * kValidity);
  ASSERT_EQ(Steer(kB, SteerCommand(SteerVerb::kRecover)).result, SteerResult::kDone);
  TimeUntilServedBy("eu", kB);
  EXPECT_EQ(CountAt(kB), 1U);
}

TEST_F(RegionRuns, PromotionDuringAMoveKeepsWhatHasArrived) {
  StartRegions();
  Record(1);
  BeginSlowMove();
  sim().Kill(kA);
  TimeUntilServedBy("eu", kB);
  RunFor(Seconds(1));
  EXPECT_EQ(StateOf(kB, 0), "done");
}

class RegionRunsInUpgrade : public RegionRuns, public testing::WithParamInterface<int> {};

TEST_P(RegionRunsInUpgrade, OnlyADomainWithoutRecordsMoves) {
  StartWithOld(GetParam());
  Record(1);
  const std::string refusal =
      "the move would lose the records of runs in domain eu, so finished jobs would run again: "
      "complete the upgrade of region " +
      MultiRegionSim::NameOf(GetParam()) + " first";
  EXPECT_EQ(Plan().refusal, refusal);
  EXPECT_EQ(MoveTo(kB).message, refusal);
  Forget(0);
  EXPECT_EQ(MoveTo(kB).result, SteerResult::kDone);
}

INSTANTIATE_TEST_SUITE_P(OfEachRegion, RegionRunsInUpgrade, testing::Values(0, 1, 2));

TEST_F(RegionRuns, FirstRecordDuringAMoveThatCannotCarryItCancelsTheMove) {
  for (const int old : {kA, kB}) {
    StartWithOld(old);
    BeginSlowMove();
    Record(1);
    EXPECT_EQ(TimeUntilServedBy("eu", -1, 2 * kTtl), 2 * kTtl) << old;
    EXPECT_GT(TokenOf(kA, "eu.advisory"), 0U) << old;
    EXPECT_EQ(sim().site().violation(), "");
  }
}

TEST_F(RegionRuns, AliasWaitsUntilTheLocalNamespaceRemembersNoRun) {
  StartRegions();
  ASSERT_EQ(Create(kA, "jobs"), NamespaceResult::kOk);
  Record(1, 0, "jobs", Seconds(10));
  const core::Command alias{"operator", {}, core::SetAlias{{}, "jobs", kJobs, 0}};
  EXPECT_TRUE(ErrorOf(kA, alias).message.starts_with("namespace jobs has records of runs"));
  EXPECT_EQ(StateOf(kA, 0, "jobs"), "done");
  RunFor(Seconds(11));
  EXPECT_EQ(Change(kA, alias), NamespaceResult::kOk);
}

}  // namespace
}  // namespace holdfast::sim
