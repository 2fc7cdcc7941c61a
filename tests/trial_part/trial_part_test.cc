// Tests what the core does for a part once the part is registered in its lists.
#include <memory>
#include <string>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "service/codec/batch_codec.h"
#include "service/core/machine.h"
#include "tests/trial_part/fields.h"

namespace holdfast::core {
namespace {

class TrialPart : public testing::Test {
 protected:
  const Applied& Apply(CommandBody&& body, Duration passed = Millis(100)) {
    Batch batch;
    batch.index = ++index_;
    batch.epoch = 1;
    batch.time = now_ += passed;
    batch.commands.push_back({"tester", "default", std::move(body)});
    machine_->Apply(batch, applied_);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    return applied_;
  }
  std::uint64_t Read(const std::string& tally) const {
    return std::get<TallyView>(machine_->Answer(ReadTally{"default", tally}, now_)).sum;
  }
  static std::string Saved(const Machine& machine) {
    std::string bytes;
    machine.Save([&](std::string_view piece) { bytes.append(piece); });
    return bytes;
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(TallyMessages::kFirstLevel);
  Applied applied_;
  std::uint64_t index_ = 0;
  Timestamp now_{};
};

TEST_F(TrialPart, CommandsAndQueriesAreRouted) {
  EXPECT_EQ(std::get<Counted>(Apply(CountUp{"a", 2}).outcomes[0]).sum, 2U);
  EXPECT_EQ(std::get<Counted>(Apply(CountUp{"a", 3}).outcomes[0]).sum, 5U);
  EXPECT_EQ(Read("a"), 5U);
  Apply(DropTally{"a"});
  EXPECT_EQ(Read("a"), 0U);
}

TEST_F(TrialPart, TimersComeBackAndTellAnEvent) {
  Apply(CountUp{"a", 1});
  Apply(DropTally{"b"}, Seconds(1));
  const Applied& last = Apply(DropTally{"b"});
  ASSERT_EQ(last.events.size(), 1U);
  EXPECT_STREQ(EventKindName(last.events[0].kind), "TALLY_FORGOTTEN");
  EXPECT_EQ(Read("a"), 0U);
}

TEST_F(TrialPart, ASnapshotHasItsSection) {
  Apply(CountUp{"a", 7});
  auto copy = Machine::Load(Saved(*machine_));
  ASSERT_TRUE(copy.ok()) << copy.error().message;
  EXPECT_EQ((*copy)->Digest(), machine_->Digest());
  machine_ = std::move(*copy);
  EXPECT_EQ(Read("a"), 7U);
}

TEST_F(TrialPart, ASnapshotFromBeforeThePartLoads) {
  machine_ = std::make_unique<Machine>(kFeatureLevelMin);
  const std::string before = Saved(*machine_);
  ASSERT_TRUE(Machine::Load(before).ok());
  Apply(SetFeatureLevel{TallyMessages::kFirstLevel});
  EXPECT_GT(Saved(*machine_).size(), before.size()) << "it has a section now";
}

// Nodes of the previous release still follow the log, and could not apply the command.
TEST_F(TrialPart, ACommandIsRefusedUntilTheLogHasItsLevel) {
  static_assert(TallyMessages::kFirstLevel == kFeatureLevelMin + 1);
  const Command command{"tester", "default", CountUp{"a", 1}};
  machine_ = std::make_unique<Machine>();
  EXPECT_FALSE(machine_->Admit(command).ok()) << "before a leader's first batch";

  Apply(machine_->PlanRise(kFeatureLevelMin));
  const Status refused = machine_->Admit(command);
  ASSERT_FALSE(refused.ok());
  EXPECT_EQ(refused.error().code, ErrorCode::kUnsupported);
  EXPECT_THAT(refused.error().message, testing::HasSubstr("count_up needs feature level 8"));

  Apply(machine_->PlanRise(TallyMessages::kFirstLevel));
  EXPECT_TRUE(machine_->Admit(command).ok());
}

TEST_F(TrialPart, AnAddedFieldIsRefusedUntilTheLogHasItsLevel) {
  const Command extended{"tester", "default", DropTally{"a", "why"}};
  EXPECT_TRUE(machine_->Admit({"tester", "default", DropTally{"a"}}).ok());
  EXPECT_FALSE(machine_->Admit(extended).ok());
  Apply(machine_->PlanRise(kFeatureLevelMax));
  EXPECT_TRUE(machine_->Admit(extended).ok());
}

TEST_F(TrialPart, CommandsAreStoredUnderNumbersOfThePart) {
  Batch batch;
  batch.commands.push_back({"tester", "default", CountUp{"a", 7}});
  ByteWriter out;
  codec::EncodeBatch(batch, TallyMessages::kFirstLevel, out);
  const auto decoded = codec::DecodeBatch(out.bytes());
  ASSERT_TRUE(decoded.ok());
  EXPECT_EQ(std::get<CountUp>(decoded->batch.commands[0].body).by, 7U);
  EXPECT_EQ(Messages::kCommandNumbers.back(), (TallyMessages::kPart << 8U) + 2);
  EXPECT_GE(codec::EncodedSizeBound(batch.commands[0]), 20U);
}

TEST_F(TrialPart, ACommandGainsAFieldAndKeepsItsBytesWithoutIt) {
  const auto encoded = [](const Command& command) {
    ByteWriter out;
    codec::EncodeBatch(Batch{.commands = {command}}, 9, out);
    return out.Take();
  };
  const Command plain{"", "", DropTally{"x"}};
  EXPECT_EQ(LevelOf(plain), 8U);
  EXPECT_TRUE(encoded(plain).ends_with("\x82\x14\x01x")) << "the tag 2562, and the name";

  const Command extended{"", "", DropTally{"x", "why"}};
  EXPECT_EQ(LevelOf(extended), 9U);
  std::string bytes = encoded(extended);
  EXPECT_EQ(std::get<DropTally>(codec::DecodeBatch(bytes)->batch.commands[0].body).reason, "why");

  bytes.at(bytes.find("\x82\x94\x24") + 2) = '\x28';  // Now it has fields of level 10.
  EXPECT_EQ(codec::DecodeBatch(bytes).error().code, ErrorCode::kUnsupported);
}

template <AtAgent kRoute, Held kHeld>
struct Touch {
  static constexpr CommandFacts kFacts{.name = "touch", .at_agent = kRoute, .caller_holds = kHeld};
  Id128 lease_id{};
};
template <AtAgent kRoute, Held kHeld>
struct TouchWithReport : Touch<kRoute, kHeld> {
  using Report = Proclaimed;
};
// The core compiles only with commands for which this is true.
static_assert(IsDeclaredCommand<TouchWithReport<AtAgent::kForward, Held::kLease>>());
static_assert(!IsDeclaredCommand<TouchWithReport<AtAgent::kUndeclared, Held::kLease>>());
static_assert(!IsDeclaredCommand<TouchWithReport<AtAgent::kForward, Held::kUndeclared>>());
static_assert(!IsDeclaredCommand<TouchWithReport<AtAgent::kForward, Held::kNothing>>());
static_assert(!IsDeclaredCommand<Touch<AtAgent::kForward, Held::kLease>>());

}  // namespace
}  // namespace holdfast::core
