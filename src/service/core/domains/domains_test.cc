// Tests how the core applies the global tier's responses to a region's log.
#include "service/core/domains/domains.h"

#include <gtest/gtest.h>

#include "service/core/checks.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/validate.h"

namespace holdfast::core {
namespace {

class DomainsTest : public testing::Test {
 protected:
  DomainsTest() {
    topology_.id[0] = 1;
    topology_.era = 1;
    topology_.validity = Seconds(6);
    topology_.regions = {{.name = "a", .ceiling = 1'000'000}, {.name = "b", .ceiling = 2'000'000}};
    topology_.domains = {{.name = "eu", .epoch = 1, .owner = "a"}};
    eu().namespaces = {{"eu.x", {}, PromotionBlockOf({})}};
    ApplyTopology();
  }

  Domain& eu() { return topology_.domains.front(); }
  Command TopologyCommand() {
    ++topology_.revision;
    return {{}, {}, LearnTopology{{}, "a", topology_}};
  }
  void ApplyTopology() { Apply({TopologyCommand()}); }
  void GiveTo(const char* region) {
    ++eu().epoch;
    eu().owner = region;
  }
  Id128 NewId() {
    Id128 id{1};
    id[1] = static_cast<std::uint8_t>(++ids_);
    id[2] = static_cast<std::uint8_t>(ids_ >> 8U);
    return id;
  }
  Command Lock(const std::string& resource, const std::string& name_space = "eu.x") {
    Acquire acquire;
    acquire.resource = resource;
    acquire.lease_id = NewId();
    acquire.request_id = std::to_string(ids_);
    acquire.wait = Seconds(100);
    return {"p", name_space, acquire, DomainOf(name_space).empty() ? 0 : eu().epoch};
  }
  // Each batch is applied to a state that has just been saved and loaded.
  Outcome& Apply(std::vector<Command> commands) {
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes += piece; });
    const Id128 digest = machine_->Digest();
    machine_ = std::move(*Machine::Load(bytes));
    EXPECT_EQ(machine_->Digest(), digest);
    commands.push_back({{}, {}, SetFeatureLevel{DomainMessages::kFirstLevel}});
    machine_->Apply(
        {machine_->index() + 1, 1, machine_->now() + Millis(500), {}, std::move(commands)},
        applied_);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    return applied_.outcomes.front();
  }
  CountsView Counts() const {
    return std::get<CountsView>(machine_->Answer(GetCounts{}, machine_->now()));
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(DomainMessages::kFirstLevel);
  Topology topology_;
  Applied applied_;
  unsigned ids_ = 0;
};

TEST_F(DomainsTest, CommandOfAnotherEpochFindsNoNamespace) {
  Command stale = Lock("r");
  EXPECT_TRUE(std::holds_alternative<Granted>(Apply({stale})));
  stale.domain_epoch = 0;
  EXPECT_TRUE(std::holds_alternative<NoSuchNamespace>(Apply({stale})));
  stale.domain_epoch = 1;
  GiveTo("b");
  GiveTo("a");
  ApplyTopology();
  EXPECT_TRUE(std::holds_alternative<NoSuchNamespace>(Apply({stale})));
  EXPECT_TRUE(std::holds_alternative<Granted>(Apply({Lock("r")})));
}

TEST_F(DomainsTest, TokensJumpAfterTheBatchThatBeginsADomain) {
  GiveTo("a");
  eu().floor = 500'000;
  Apply({TopologyCommand(), Lock("r", "default")});
  EXPECT_EQ(std::get<Granted>(applied_.outcomes[1]).token, 1U);
  EXPECT_EQ(std::get<Granted>(Apply({Lock("r")})).token, 500'001U);
}

TEST_F(DomainsTest, LargeDomainEndsOverSeveralBatchesAndGrantsNothingMeanwhile) {
  std::vector<Command> commands;
  for (std::size_t i = 0; i < kDuePerBatchMax; ++i) {
    commands.push_back(Lock("r" + std::to_string(i)));
    commands.push_back(Lock("r" + std::to_string(i)));  // This one waits.
  }
  OpenSession open;
  open.request_id = "session";
  open.session_id = NewId();
  commands.push_back({"p", "eu.x", open, 1});
  Apply(commands);
  const Token last = machine_->last_token();
  GiveTo("b");
  ApplyTopology();
  int batches = 1;
  for (; machine_->HasBacklog(); ++batches) {
    Apply({});
  }
  EXPECT_GE(batches, 3);
  EXPECT_EQ(Counts().holds + Counts().waiters + Counts().sessions, 0U);
  EXPECT_EQ(machine_->last_token(), last);
}

TEST_F(DomainsTest, HoldersOfOneSharedLockAreRevokedAndEndedWithinTheBudget) {
  Apply({{{}, {}, SetFeatureLevel{kSharedLocksLevel}}});
  std::vector<Command> commands;
  for (std::size_t i = 0; i < kDuePerBatchMax + 10; ++i) {
    std::get<Acquire>(commands.emplace_back(Lock("r")).body).share = Share{};
  }
  Apply(commands);
  const auto expect_two_batches = [&](const Command& command, EventKind kind) {
    const auto count = [&] {
      return std::count_if(applied_.events.begin(), applied_.events.end(),
                           [&](const Event& event) { return event.kind == kind; });
    };
    Apply({command});
    EXPECT_EQ(count(), static_cast<std::ptrdiff_t>(kDuePerBatchMax));
    Apply({});
    EXPECT_EQ(count(), 10);
  };
  expect_two_batches({{}, {}, DrainDomain{{}, {"eu", 1}, "b"}}, EventKind::kRevoking);
  GiveTo("b");
  expect_two_batches(TopologyCommand(), EventKind::kEnded);
}

TEST_F(DomainsTest, PromiseIsRefusedForADomainWithALaterEpoch) {
  GiveTo("b");
  ApplyTopology();
  NoPromote request{{}, "b", topology_.id, Seconds(6), {{"eu", 1}, {"us", 1}}};
  EXPECT_EQ(std::get<Promised>(Apply({{{}, {}, request}})).domains,
            (std::vector<DomainEpoch>{{"us", 1}}));
  request.tier_id[0] = 2;
  EXPECT_FALSE(Succeeded(Apply({{{}, {}, request}})));
}

TEST_F(DomainsTest, BlockBeginsWhenThePromiseIsOver) {
  GiveTo("b");
  ApplyTopology();
  Apply({{{}, {}, NoPromote{{}, "b", topology_.id, Seconds(6), {{"eu", 2}}}}});
  const Timestamp promised = machine_->now();
  GiveTo("a");
  eu().namespaces[0].initial_block = Seconds(10);
  ApplyTopology();
  const std::optional<Duration> after = std::get<Refused>(Apply({Lock("r")})).retry_after;
  EXPECT_EQ(after, promised + AddClockDrift(Seconds(6)) + Seconds(10) - machine_->now());
}

TEST_F(DomainsTest, RecoveredLogKnowsNoTierAndPromisesNothing) {
  Apply({Lock("r")});
  Apply({{{}, {}, RecoverState{}}});
  EXPECT_FALSE(machine_->domains().HasTopology());
  EXPECT_EQ(Counts().holds, 0U);
  EXPECT_FALSE(
      Succeeded(Apply({{{}, {}, NoPromote{{}, "b", topology_.id, Seconds(6), {{"us", 1}}}}})));
}

TEST_F(DomainsTest, OlderResponseOfTheTierChangesNothing) {
  const Command older = TopologyCommand();
  GiveTo("b");
  ApplyTopology();
  Apply({older});
  EXPECT_FALSE(machine_->domains().HasNamespace("eu.x"));
}

TEST_F(DomainsTest, DomainRefusesLocksWithoutExpiryAndPools) {
  ChangeKeys keys;
  keys.client = {"c", 1, 0};
  keys.steps = {{.resource = "r", .action = KeyAction::kGrant, .ttl = Policy{}.ttl_max}};
  EXPECT_TRUE(machine_->Admit({"p", "eu.x", keys, 1}).ok());
  keys.steps[0].ttl = {};
  EXPECT_EQ(machine_->Admit({"p", "eu.x", keys, 1}).error().field, "ttl");
  const SetPool pool{"api", {.limit = {1000, 1000}, .regions = {{"a", 1, {}}}}};
  EXPECT_TRUE(machine_->Admit({"p", "default", pool}).ok());
  EXPECT_EQ(machine_->Admit({"p", "eu.x", pool, 1}).error().field, "namespace");
}

TEST(DomainNames, HaveOneDotBetweenTwoNames) {
  EXPECT_TRUE(ValidateNamespace("eu-1.equities").ok());
  const std::string longest = "eu." + std::string(60, 'x');
  EXPECT_TRUE(ValidateNamespace(longest).ok());
  for (const std::string& name : {std::string(".x"), std::string("eu."), std::string("eu.x.y"),
                                  std::string("EU.x"), std::string("eu.-x"), longest + "x"}) {
    EXPECT_FALSE(ValidateNamespace(name).ok()) << name;
  }
}

}  // namespace
}  // namespace holdfast::core
