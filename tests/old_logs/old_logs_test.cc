// Replays the logs that released programs wrote. See README.md.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <memory>
#include <optional>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/old_rules.h"
#include "service/engine/recovery.h"
#include "tests/old_logs/recording.h"

namespace holdfast::old_logs {
namespace {

using std::chrono::days;
using std::chrono::hours;

std::string Encode(const core::Machine& machine) {
  std::string bytes;
  machine.Save([&](std::string_view piece) { bytes += piece; });
  return bytes;
}

// Continues a state as its next leader would. The wall clock moves only when a test moves it.
class Service {
 public:
  explicit Service(std::unique_ptr<core::Machine> machine) : machine_(std::move(machine)) {}

  const core::Machine& machine() const { return *machine_; }

  void Apply(core::CommandBody body, WallTime wall) {
    const core::Command command{"tester", "default", std::move(body)};
    core::Applied applied;
    machine_->Apply({machine_->index() + 1, machine_->epoch(), machine_->now(), wall, {command}},
                    applied);
    EXPECT_TRUE(core::Succeeded(applied.outcomes.at(0))) << core::NameOf(command);
  }
  void RaiseToNewestLevel() {
    for (const std::uint32_t level : {core::kFeatureLevelMin, core::kFeatureLevelMax}) {
      if (machine_->feature_level() < level) {
        Apply(machine_->PlanRise(level), machine_->wall());
      }
    }
  }
  void Restart() { machine_ = core::Machine::Load(Encode(*machine_)).value(); }

  template <typename View>
  View Ask(const core::Query& query) const {
    return std::get<View>(machine_->Answer(query, machine_->now()));
  }
  core::CentralPoolView Describe(const std::string& pool, const std::string& key,
                                 WallTime wall) const {
    return Ask<core::CentralPoolView>(core::DescribeCentralPool{"default", pool, key, wall});
  }

 private:
  std::unique_ptr<core::Machine> machine_;
};

void CheckHolder(const Service& service, std::istream& fact) {
  core::Describe query;
  std::string owner;
  core::Token token = 0;
  ASSERT_TRUE(fact >> query.name_space >> query.resource >> owner >> token);
  const auto view = service.Ask<core::ResourceView>(query);
  ASSERT_NE(view.holder, nullptr);
  EXPECT_EQ(view.holder->owner, owner);
  EXPECT_EQ(view.holder->token, token);
  EXPECT_GE(service.machine().last_token(), token);
}

void CheckShare(const Service& service, std::istream& fact) {
  core::GetNamespace query;
  std::uint32_t percent = 0;
  ASSERT_TRUE(fact >> query.name >> percent);
  const auto view = service.Ask<core::NamespaceView>(query);
  ASSERT_EQ(view.result, core::NamespaceResult::kOk);
  EXPECT_EQ(view.policy.quota_share_percent, percent);
}

void CheckBalance(const Service& service, std::istream& fact) {
  std::string pool;
  std::string key;
  MilliTokens remaining = 0;
  MilliTokens debt = 0;
  ASSERT_TRUE(fact >> pool >> key >> remaining >> debt);
  const core::TakeResult bucket =
      service.Describe(pool, key, service.machine().wall()).bucket.value_or(core::TakeResult{});
  EXPECT_EQ(bucket.remaining, remaining);
  EXPECT_EQ(bucket.debt, debt);
}

std::vector<MilliTokens> ClosedCountsOf(const core::KeyUsage& usage) {
  std::vector<MilliTokens> counts;
  for (const core::ClosedPeriod& period : usage.closed) {
    counts.push_back(period.used);
  }
  return counts;
}

// The pool has windows of a day. This goes on for a day on a copy of the state.
void CheckUsage(const Service& original, std::istream& fact) {
  std::string pool;
  std::string key;
  MilliTokens current = 0;
  MilliTokens previous = 0;
  std::uint32_t level = 0;
  ASSERT_TRUE(fact >> pool >> key >> current >> previous >> level);
  // Without closed periods, an invoice could only be made from the previous window.
  const std::uint32_t maybe_billed =
      core::FollowsOldRule(core::OldRule::kPoolsKeepWindows, level) ? 1 : 0;
  Service service(core::Machine::Load(Encode(original.machine())).value());
  const auto usage_at = [&](WallTime wall) {
    return service.Describe(pool, key, wall).usage.value_or(core::KeyUsage{});
  };

  // A period is listed only some time after its end.
  const WallTime today = service.machine().wall() + hours(1);
  const core::KeyUsage usage = usage_at(today);
  EXPECT_EQ(usage.current.used, current);
  EXPECT_EQ(usage.previous.value_or(core::WindowUsage{}).used, previous);
  EXPECT_EQ(ClosedCountsOf(usage), std::vector{previous});
  EXPECT_EQ(usage.maybe_billed, maybe_billed);

  const core::TakeLine charge{.pool = pool, .key = key, .action = core::TakeAction::kCharge};
  const WallTime tomorrow = today + days(1);
  service.Apply(core::TakeTokens{{charge}, today}, today);
  service.Apply(core::TakeTokens{{charge}, tomorrow}, tomorrow);
  service.Restart();
  const core::KeyUsage later = usage_at(tomorrow);
  EXPECT_EQ(ClosedCountsOf(later), (std::vector{previous, current + charge.cost}));
  EXPECT_EQ(later.maybe_billed, maybe_billed);
  EXPECT_EQ(service.machine().FindInconsistency(), "");
}

void CheckFactsAtNewestLevel(const Recording& recording, std::unique_ptr<core::Machine> machine) {
  const std::uint32_t recorded_level = machine->feature_level();
  Service service(std::move(machine));
  service.RaiseToNewestLevel();
  ASSERT_EQ(service.machine().feature_level(), core::kFeatureLevelMax);
  ASSERT_EQ(service.machine().FindInconsistency(), "");
  for (const std::string& line : recording.facts()) {
    SCOPED_TRACE(line);
    std::istringstream fact(line);
    std::string kind;
    fact >> kind;
    if (kind == "holder") {
      CheckHolder(service, fact);
    } else if (kind == "share") {
      CheckShare(service, fact);
    } else if (kind == "balance") {
      CheckBalance(service, fact);
    } else if (kind == "usage") {
      CheckUsage(service, fact);
    } else {
      EXPECT_EQ(line, "level " + std::to_string(recorded_level));
    }
  }
}

class OldLog : public testing::TestWithParam<std::string> {
 protected:
  Recording recording_{GetParam()};
};

INSTANTIATE_TEST_SUITE_P(Recorded, OldLog, testing::ValuesIn(Recording::List()),
                         [](const auto& test) {
                           std::string name = test.param;
                           std::ranges::replace(name, '-', '_');
                           return name;
                         });

TEST_P(OldLog, ReplaysToTheStateOfItsRelease) {
  const auto replayed = recording_.RecoverFromLog();
  ASSERT_TRUE(replayed.ok()) << replayed.error().message;
  const auto recorded = core::Machine::Load(recording_.state());
  ASSERT_TRUE(recorded.ok()) << recorded.error().message;
  EXPECT_EQ((*replayed)->index(), (*recorded)->index());
  EXPECT_EQ((*replayed)->trace(), (*recorded)->trace());
  EXPECT_EQ(Encode(**replayed), recording_.state());
  EXPECT_EQ(Encode(**recorded), recording_.state());
}

TEST_P(OldLog, KeepsItsFactsWhenTheReplayedStateRises) {
  auto machine = recording_.RecoverFromLog();
  ASSERT_TRUE(machine.ok()) << machine.error().message;
  CheckFactsAtNewestLevel(recording_, std::move(*machine));
}

TEST_P(OldLog, KeepsItsFactsWhenTheSnapshotRises) {
  auto machine = recording_.RecoverFromSnapshot();
  ASSERT_TRUE(machine.ok()) << machine.error().message;
  CheckFactsAtNewestLevel(recording_, std::move(*machine));
}

// No small log depends on kRoomForOnePastWindow, because it takes eight million keys to run out of
// room. A share of 1% needs a hundredth of them. No release admitted a share while the rule lasted,
// but Machine::Apply does not ask.
bool KeepsWindowBeyondRoomForOne() {
  constexpr std::uint64_t kKeysOfShare = core::kPreviousKeysMax / 100;
  Service service(std::make_unique<core::Machine>(core::kPlansLevel));
  core::ChangeNamespace share{core::NamespaceVerb::kSet, "default", {}};
  share.patch.quota_share_percent = 1;
  WallTime wall{days(20'000)};
  service.Apply(share, wall);
  for (const auto& [pool, keys] : {std::pair{"large", kKeysOfShare}, {"small", 1}}) {
    service.Apply(core::SetCentralPool{pool,
                                       {.tokens = kOneToken,
                                        .period = 60,
                                        .window = core::WindowKind::kFixed,
                                        .per_key = true}},
                  wall);
    std::vector<core::TakeLine> lines(keys);
    for (std::uint32_t i = 0; i < keys; ++i) {
      lines[i] = {.pool = pool, .key = std::to_string(i), .group = i};
    }
    service.Apply(core::TakeTokens{std::move(lines), wall}, wall);
    wall += Seconds(60);
    service.Apply(core::TakeTokens{{{.pool = pool, .key = "0", .cost = 0}}, wall}, wall);
  }
  return service.Describe("small", "0", wall).usage.value_or(core::KeyUsage{}).previous.has_value();
}

TEST(RoomForOnePastWindow, DropsTheWindowThatExceedsIt) {
  EXPECT_FALSE(KeepsWindowBeyondRoomForOne());
}

#ifdef HOLDFAST_PLANTED_BUGS

// Returns whether the log gives the recorded state. If a rule is given, the batches that should
// follow it do not, as if it had been deleted. Later batches are left alone, because a difference
// in them would say nothing about the old behaviour.
bool ReplaysToRecordedState(Recording& recording, std::optional<core::OldRule> deleted) {
  core::Machine machine;
  engine::Replayer replayer(machine);
  for (const journal::Entry& entry : recording.ReadEntries()) {
    std::optional<core::FlipOldRule> flip;
    if (deleted.has_value() && core::FollowsOldRule(*deleted, machine.feature_level())) {
      flip.emplace(*deleted);
    }
    EXPECT_TRUE(replayer.Feed(entry).ok());
  }
  return Encode(machine) == recording.state();
}

class EachOldRule : public testing::TestWithParam<std::size_t> {};

INSTANTIATE_TEST_SUITE_P(Flipped, EachOldRule,
                         testing::Range<std::size_t>(0, core::kOldRules.size()),
                         [](const auto& test) { return core::kOldRules.at(test.param).name; });

TEST_P(EachOldRule, ChangesTheReplayOfALog) {
  const core::OldRule rule = core::kOldRules.at(GetParam()).rule;
  if (rule == core::OldRule::kRoomForOnePastWindow) {
    const core::FlipOldRule flip(rule);
    EXPECT_TRUE(KeepsWindowBeyondRoomForOne());
    return;
  }
  for (const std::string& name : Recording::List()) {
    if (Recording recording(name); !ReplaysToRecordedState(recording, rule)) {
      EXPECT_TRUE(ReplaysToRecordedState(recording, std::nullopt)) << name;
      return;
    }
  }
  ADD_FAILURE()
      << "no recording depends on this rule; tests/old_logs/README.md says how to add one";
}

#endif

}  // namespace
}  // namespace holdfast::old_logs
