// The core against the naive reference, on random histories, with every checker on. A failure
// prints the shrunk history and the line to reproduce it: RC_PARAMS="reproduce=..."
// holdfast_model_test. More cases: RC_PARAMS="max_success=100000".
#include <cstdlib>
#include <set>
#include <sstream>

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include "common/base/planted.h"
#include "service/core/machine.h"
#include "tests/model/generate.h"
#include "tests/model/reference.h"
#include "tools/check/testing/checked_machine.h"
#include "tools/check/text.h"

namespace holdfast::model {
namespace {

std::string CountsText(const core::CountsView& counts) {
  return std::to_string(counts.holds) + " holds, " + std::to_string(counts.waiters) + " waiters, " +
         std::to_string(counts.sessions) + " sessions, " + std::to_string(counts.request_ids) +
         " request ids, last token " + std::to_string(counts.last_token);
}

// Everything that a batch answered, as text.
std::string AnswersText(const core::Applied& applied, check::Names& names) {
  std::string text;
  for (const core::Outcome& outcome : applied.outcomes) {
    text += check::Text(outcome, names) + "\n";
  }
  for (const core::Resolution& resolution : applied.resolutions) {
    text += "waiter " + std::to_string(resolution.waiter) + " at " +
            std::to_string(resolution.attachment) + " <- " +
            check::Text(resolution.outcome, names) + "\n";
  }
  for (const core::Event& event : applied.events) {
    text += "* " + check::Text(event) + "\n";
  }
  return text;
}

class Comparison {
 public:
  // What went wrong, or empty.
  std::string Run(const std::vector<Step>& steps) {
    Apply(world_.FirstBatch(steps.size() % 2 == 0 ? 1 : core::kFeatureLevelMax));
    for (const Step& step : steps) {
      if (world_.Add(step)) {
        Apply(world_.Seal());
      }
      if (world_.wants_snapshot() && wrong_.empty()) {
        core_.ReplaceBySnapshot();
      }
      if (!Wrong().empty()) {
        return wrong_;
      }
    }
    Apply(world_.Seal());
    core_.CompareDigests();
    return Wrong();
  }

 private:
  std::string& Wrong() {
    if (wrong_.empty()) {
      wrong_ = core_.violation();
    }
    if (!wrong_.empty() && !told_) {
      told_ = true;
      wrong_ += "\nthe story:\n" + story_;
    }
    return wrong_;
  }

  void Apply(const core::Batch& batch) {
    const core::Applied& got = core_.Apply(batch);
    reference_.Apply(batch, expected_);
    world_.Observe(batch, got);
    check::Names names;
    const std::string answers = AnswersText(got, names);
    story_ += "batch " + std::to_string(batch.index) + " at " +
              check::Text(batch.time.time_since_epoch()) + "\n" + answers;
    Compare("the answers", AnswersText(expected_, names), answers, batch.index);
    Compare("the counts", CountsText(reference_.Counts()),
            CountsText(
                std::get<core::CountsView>(core_.machine().Answer(core::GetCounts{}, batch.time))),
            batch.index);
    for (const auto& [name_space, resource] : World::Resources()) {
      Compare("the view of " + resource,
              check::Text(core::View(reference_.Describe(name_space, resource))),
              check::Text(core_.machine().Answer(core::Describe{name_space, resource}, batch.time)),
              batch.index);
    }
    for (const auto& [name_space, session] : world_.sessions()) {
      Compare("the view of a session",
              check::Text(core::View(reference_.DescribeSession(name_space, session))),
              check::Text(
                  core_.machine().Answer(core::DescribeSession{name_space, session}, batch.time)),
              batch.index);
    }
  }

  void Compare(const std::string& what, const std::string& expected, const std::string& got,
               std::uint64_t index) {
    if (wrong_.empty() && expected != got) {
      wrong_ = what + " of batch " + std::to_string(index) + "\nreference:\n" + expected +
               "\ncore:\n" + got;
    }
  }

  World world_;
  check::CheckedMachine core_;
  Reference reference_;
  core::Applied expected_;
  std::string wrong_;
  std::string story_;  // what every batch answered
  bool told_ = false;
};

// RapidCheck reads its parameters from the environment, once. The seed is fixed, so that a red run
// says something about the change; new cases are looked for with a seed or a number of one's own.
// NOLINTNEXTLINE(concurrency-mt-unsafe): before main there is one thread
const bool kThousandCases = setenv("RC_PARAMS", "seed=1 max_success=1000", /*overwrite=*/0) == 0;

TEST(Core, BehavesAsTheReference) {
  ASSERT_TRUE(kThousandCases);
  rc::detail::checkGTest([] {
    const std::vector<Step> steps = *AnySteps();
    if (const std::string wrong = Comparison().Run(steps); !wrong.empty()) {
      RC_FAIL(wrong);
    }
  });
}

// Found by chance: an id that waits is sent with other parameters, then again with its own, and is
// granted by the same batch.
TEST(Core, AReusedIdTellsTheCheckerNothingAboutTheWaiter) {
  EXPECT_EQ(Comparison().Run({{0, 0, 3, 0, 0, 0},
                              {0, 0, 0, 0, 0, 0},
                              {0, 0, 3, 0, 1, 1},
                              {25, 0, 0, 0, 1, 0},
                              {0, 0, 0, 0, 0, 0},
                              {14, 0, 0, 0, 0, 1},
                              {10, 0, 0, 5, 0, 0},
                              {10, 0, 0, 13, 1, 6}}),
            "");
}

// Found by chance: a lease that an epoch's floor had kept was over, and not processed yet, when the
// next epoch began. Its lock-delay runs from where the first floor had put its end.
TEST(Core, AFloorOutlivesTheNextEpochUntilItsLeaseIsProcessed) {
  EXPECT_EQ(Comparison().Run({{0, 0, 0, 0, 0, 5},
                              {0, 0, 0, 0, 0, 6},
                              {0, 0, 0, 0, 0, 2},
                              {0, 0, 0, 0, 0, 6},
                              {0, 0, 0, 0, 113, 5},
                              {0, 0, 0, 0, 0, 5},
                              {0, 0, 0, 0, 0, 6},
                              {0, 0, 0, 0, 0, 5},
                              {0, 0, 0, 0, 0, 5},
                              {37, 0, 0, 0, 111, 0},
                              {0, 0, 0, 0, 0, 5},
                              {0, 0, 0, 0, 0, 2},
                              {37, 0, 0, 0, 0, 0},
                              {0, 0, 0, 0, 0, 6}}),
            "");
}

// Found by chance: a hold is revoked twice, with a keepalive of its session between.
TEST(Core, ASecondBreakPromisesNothingNew) {
  EXPECT_EQ(Comparison().Run({{29, 0, 0, 0, 112, 1},
                              {0, 0, 4, 0, 0, 0},
                              {27, 0, 4, 0, 7, 1},
                              {31, 0, 0, 0, 0, 2},
                              {0, 0, 0, 0, 0, 6},
                              {27, 0, 4, 0, 3, 5},
                              {0, 0, 0, 0, 0, 6}}),
            "");
}

// What one random history answers, by kinds.
void CollectKinds(std::uint64_t seed, std::set<std::string>& kinds) {
  World world;
  core::Machine machine;
  core::Applied applied;
  check::Names names;
  const auto apply = [&](const core::Batch& batch) {
    machine.Apply(batch, applied);
    world.Observe(batch, applied);
    for (const core::Outcome& outcome : applied.outcomes) {
      kinds.insert(check::KindOf(check::Text(outcome, names)));
    }
    for (const core::Resolution& resolution : applied.resolutions) {
      kinds.insert("<- " + check::KindOf(check::Text(resolution.outcome, names)));
    }
    for (const core::Event& event : applied.events) {
      kinds.insert("* " + check::KindOf(check::Text(event)));
    }
  };
  apply(world.FirstBatch());
  for (const Step& step : AnySteps()(rc::Random(seed), 100).value()) {
    if (world.Add(step)) {
      apply(world.Seal());
    }
  }
}

constexpr const char* kExpectedKinds =
    R"(GRANTED, WAITING, HELD, DELAYED, QUEUE_FULL, TENANT_LIMIT, CANCELLED, ALREADY_HELD, ALREADY_WAITING,
REQUEST_ID_REUSED, ENDED, ENDED RELEASED, ENDED EXPIRED, ENDED UNCONFIRMED, ENDED CANCELLED, ENDED BROKEN,
ENDED SESSION_EXPIRED, SESSION_ENDED, FENCING_REQUIRED, GRANTS_BLOCKED, WAIT_TIMEOUT, RENEWED,
NOT_RENEWED NEVER_HELD, NOT_RENEWED RELEASED, NOT_RENEWED EXPIRED, NOT_RENEWED REVOKING, NOT_RENEWED HOLD_LIMIT,
NOT_RENEWED SESSION_EXPIRED, NOT_RENEWED SESSION_CLOSED, NOT_RENEWED UNCONFIRMED, RELEASED RELEASED,
NOT_RELEASED EXPIRED, NOT_RELEASED NEVER_HELD, CANCELLED_BEFORE_ARRIVAL, WAITER_REMOVED, PROVISIONAL_RELEASED,
STILL_GRANTED, ALREADY_OVER, NOT_YOURS, REVOKING_STARTED, ENDED_NOW, WOULD_BREAK, NOT_TAKEN, UNSAFE_REFUSED,
PROCLAIMED, NOT_PROCLAIMED RELEASED, OPENED, SESSION_LIMIT, KEPT, NOT_KEPT SESSION_EXPIRED,
NOT_KEPT SESSION_CLOSED, CLOSED SESSION_CLOSED, NOT_CLOSED SESSION_EXPIRED,
<- GRANTED, <- WAIT_TIMEOUT WAIT_TIMED_OUT, <- SESSION_ENDED SESSION_EXPIRED, <- SESSION_ENDED SESSION_CLOSED,
<- CANCELLED CANCELLED, <- CANCELLED DETACHED_TOO_LONG, <- TENANT_LIMIT, <- GRANTS_BLOCKED,
* GRANTED ACQUIRED, * GRANTED HANDED_OVER, * ENDED RELEASED, * ENDED EXPIRED, * ENDED UNCONFIRMED, * ENDED BROKEN,
* ENDED CANCELLED, * ENDED SESSION_CLOSED, * ENDED SESSION_EXPIRED, * CONFIRMED, * REVOKING BROKEN, * PROCLAIMED)";

// Histories that miss a case would agree about it for ever.
TEST(Histories, ReachEveryAnswer) {
  std::set<std::string> kinds;
  for (std::uint64_t seed = 1; seed <= 400; ++seed) {
    CollectKinds(seed, kinds);
  }
  std::istringstream expected(kExpectedKinds);
  for (std::string kind; std::getline(expected >> std::ws, kind, ',');) {
    EXPECT_EQ(kinds.count(kind), 1U) << kind;
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
// A checker that has never gone red proves nothing.
class PlantedBugs : public testing::TestWithParam<std::pair<Bug, const char*>> {};

TEST_P(PlantedBugs, AreFoundWithinAThousandHistories) {
  const PlantBug plant(GetParam().first);
  for (std::uint64_t seed = 1; seed <= 1000; ++seed) {
    const std::vector<Step> steps =
        AnySteps()(rc::Random(seed), static_cast<int>(seed % 100)).value();
    if (!Comparison().Run(steps).empty()) {
      RecordProperty("histories", static_cast<int>(seed));
      return;
    }
  }
  FAIL() << "not found";
}

std::string BugName(const testing::TestParamInfo<std::pair<Bug, const char*>>& bug) {
  return bug.param.second;
}

INSTANTIATE_TEST_SUITE_P(
    Core, PlantedBugs,
    testing::Values(std::pair(Bug::kOldLeaseReleases, "OldLeaseReleases"),
                    std::pair(Bug::kTokenPerResource, "TokenPerResource"),
                    std::pair(Bug::kWakesDetached, "WakesDetached"),
                    std::pair(Bug::kForgetsRefusals, "ForgetsRefusals"),
                    std::pair(Bug::kGraceUnbounded, "GraceUnbounded"),
                    std::pair(Bug::kLateCancelEndsLease, "LateCancelEndsLease"),
                    std::pair(Bug::kSnapshotForgetsRequests, "SnapshotForgetsRequests"),
                    std::pair(Bug::kReaderOvertakesWriter, "ReaderOvertakesWriter"),
                    std::pair(Bug::kQueueStallsWhenHeadLeaves, "QueueStallsWhenHeadLeaves"),
                    std::pair(Bug::kSlotReusedDuringDelay, "SlotReusedDuringDelay"),
                    std::pair(Bug::kReaderFenceIsOwnToken, "ReaderFenceIsOwnToken"),
                    std::pair(Bug::kIgnoresOtherLimits, "IgnoresOtherLimits"),
                    std::pair(Bug::kRestoreKeepsGeneration, "RestoreKeepsGeneration")),
    BugName);
#endif

}  // namespace
}  // namespace holdfast::model
