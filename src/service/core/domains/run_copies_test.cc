// Tests how one region's log keeps, imports and adopts the records of runs of a domain.
#include "service/core/domains/run_copies.h"

#include <gtest/gtest.h>

#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/validate.h"

namespace holdfast::core {
namespace {

// This is the log of region a, while region b owns the domain eu.
class RunCopiesTest : public testing::Test {
 protected:
  RunCopiesTest() {
    topology_.regions = {{.name = "a", .ceiling = 1000}, {.name = "b"}, {.name = "c"}};
    topology_.domains = {{.name = "eu", .namespaces = {{"eu.x"}}}};
    GiveTo("b");
  }

  Domain& eu() { return topology_.domains.front(); }
  void GiveTo(const char* region) {
    ++eu().epoch;
    eu().owner = region;
    ++topology_.revision;
    Apply({{}, {}, LearnTopology{{}, "a", topology_}});
  }
  static CopiedRun RecordOf(std::uint64_t number, Duration remaining = Seconds(100)) {
    return {number, "eu.x", "job", "p", {7}, {std::to_string(number), "host", 5}, remaining};
  }
  ImportRuns Piece(std::uint64_t version, std::uint64_t after, std::vector<CopiedRun> runs) {
    return {{}, topology_.id, {"eu", eu().epoch}, version, after, std::move(runs)};
  }
  RunsImported Import(std::uint64_t version, std::uint64_t after, std::vector<CopiedRun> runs) {
    return std::get<RunsImported>(Apply({{}, {}, Piece(version, after, std::move(runs))}));
  }
  // Each command is applied to a state that has just been saved and loaded.
  Outcome Apply(Command command) {
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes += piece; });
    const Id128 digest = machine_->Digest();
    machine_ = std::move(*Machine::Load(bytes));
    EXPECT_EQ(machine_->Digest(), digest);
    Applied applied;
    machine_->Apply(
        {machine_->index() + 1, 1, machine_->now() + Seconds(1), {}, {std::move(command)}},
        applied);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    return std::move(applied.outcomes.front());
  }
  // Returns the keys that clients see, each with the seconds that it has left.
  std::string List() const {
    std::string text;
    const View view = machine_->Answer(ListRuns{"eu.x"}, machine_->now());
    for (const RunView& run : std::get<RunsView>(view).runs) {
      text += run.run.key + ":" + std::to_string(run.remaining / Seconds(1)) + " ";
    }
    return text;
  }
  std::uint64_t Room() const {
    return *std::get<RegionsView>(machine_->Answer(DescribeRegions{}, machine_->now()))
                .room_for_runs;
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(kFeatureLevelMax);
  Topology topology_{.id = {1}, .era = 1, .validity = Seconds(6)};
};

TEST_F(RunCopiesTest, CopyIsHiddenUntilTheDomainBeginsAndAgesMeanwhile) {
  EXPECT_EQ(Import(1, 0, {RecordOf(3), RecordOf(8, {})}).through, 8U);
  EXPECT_TRUE(
      std::holds_alternative<NoSuchNamespace>(machine_->Answer(ListRuns{"eu.x"}, machine_->now())));
  GiveTo("a");
  EXPECT_EQ(List(), "3:99 8:0 ");
  // The lease has stayed in the other region, but the retry of its record is recognized.
  const Command retry{"p", "eu.x", RecordRun{"job", {7}, "3", Seconds(100)}, eu().epoch};
  EXPECT_TRUE(std::get<RunRecorded>(Apply(retry)).recorded);
}

TEST_F(RunCopiesTest, RepeatedLateAndEarlyPiecesChangeNothing) {
  EXPECT_EQ(Import(1, 0, {RecordOf(1)}).through, 1U);
  EXPECT_EQ(Import(2, 0, {RecordOf(2)}).through, 2U);
  EXPECT_FALSE(Import(1, 1, {RecordOf(3)}).Succeeded());
  EXPECT_EQ(Import(2, 4, {RecordOf(5)}).through, 2U);
  EXPECT_EQ(Import(2, 0, {RecordOf(2), RecordOf(4)}).through, 4U);
  const ImportRuns late = Piece(3, 0, {RecordOf(6)});
  GiveTo("a");
  EXPECT_FALSE(Succeeded(Apply({{}, {}, late})));
  EXPECT_FALSE(Import(3, 0, {RecordOf(6)}).Succeeded());
  EXPECT_EQ(List(), "2:94 4:97 ");
}

TEST_F(RunCopiesTest, CopyIsDroppedWhenTheDomainBeginsElsewhere) {
  const std::uint64_t room = Room();
  Import(1, 0, {RecordOf(1)});
  EXPECT_EQ(Room(), room - 1);
  GiveTo("c");
  EXPECT_EQ(Room(), room);
  GiveTo("a");
  EXPECT_EQ(List(), "");
}

TEST_F(RunCopiesTest, RecordsOfANamespaceThatIsGoneAreDropped) {
  const std::uint64_t room = Room();
  Import(1, 0, {RecordOf(1)});
  GiveTo("a");
  Apply({{}, {}, ChangeNamespace{NamespaceVerb::kDelete, "eu.x", {}}});
  EXPECT_EQ(Room(), room);
  GiveTo("b");
  Import(1, 0, {RecordOf(1)});
  eu().namespaces.clear();
  GiveTo("a");
  EXPECT_EQ(Room(), room);
}

TEST_F(RunCopiesTest, RestoredRegionKeepsTheRecordsOfItsBackup) {
  Import(1, 0, {RecordOf(1)});
  GiveTo("a");
  Apply({{}, {}, BeginRecovery{}});
  ++eu().epoch;
  GiveTo("a");
  EXPECT_EQ(List(), "1:97 ");
}

TEST_F(RunCopiesTest, PiecesOfLongRecordsEndEarly) {
  std::vector<CopiedRun> runs;
  for (std::uint64_t number = 1; number <= 1000; ++number) {
    runs.push_back(RecordOf(number));
    runs.back().run.key.resize(kRunKeyBytesMax, 'k');
    runs.back().run.owner.resize(kOwnerBytesMax, 'o');
  }
  Import(1, 0, runs);
  const RunCopies& copies = machine_->run_copies();
  const std::vector<CopiedRun> first = copies.ReadPiece("eu", 0, machine_->now());
  ASSERT_LT(first.size(), runs.size());
  EXPECT_EQ(first.size() + copies.ReadPiece("eu", first.back().number, machine_->now()).size(),
            runs.size());
}

TEST_F(RunCopiesTest, InvalidPiecesAreRejected) {
  CopiedRun foreign = RecordOf(1);
  foreign.name_space = "us.x";
  EXPECT_TRUE(Check(Piece(1, 0, {RecordOf(1), RecordOf(2)})).ok());
  EXPECT_FALSE(Check(Piece(1, 0, {RecordOf(2), RecordOf(1)})).ok());
  EXPECT_FALSE(Check(Piece(1, 1, {RecordOf(1)})).ok());
  EXPECT_FALSE(Check(Piece(1, 0, {RecordOf(1, Duration::max())})).ok());
  EXPECT_FALSE(Check(Piece(1, 0, {foreign})).ok());
}

}  // namespace
}  // namespace holdfast::core
