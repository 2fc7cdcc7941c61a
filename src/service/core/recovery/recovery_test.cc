// What a recovery does to each kind of state, as the table in docs/operating/backup.md says it.
#include "service/core/recovery/recovery.h"

#include <memory>
#include <string>
#include <utility>

#include <gtest/gtest.h>

#include "service/core/domains/domains.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/quota/limits.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

// The parameter is the feature level.
class RecoveryTest : public testing::TestWithParam<std::uint32_t> {
 protected:
  RecoveryTest() {
    SetPolicy(NamespaceVerb::kSet, "default", Seconds(20));
    SetPolicy(NamespaceVerb::kCreate, "slow", Seconds(100));
  }

  // Every step goes through a snapshot, so that nothing depends on state that is not saved.
  Outcome Apply(CommandBody body, const std::string& name_space = "default",
                const std::string& principal = "tester", Duration passed = Millis(10)) {
    Batch batch{.index = ++index_, .epoch = 1, .time = now_ += passed, .commands = {}};
    batch.commands.push_back({principal, name_space, std::move(body)});
    Applied applied;
    machine_->Apply(batch, applied);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    if (through_snapshots_) {
      const std::string bytes = Snapshot();
      machine_ = std::move(Machine::Load(bytes).value());
      EXPECT_EQ(Snapshot(), bytes);
    }
    return std::move(applied.outcomes[0]);
  }
  void Pass(Duration duration) {
    for (const Timestamp end = now_ + duration; now_ < end;) {
      Apply(Detach{}, "", "", std::min<Duration>(end - now_, Seconds(1)));
    }
  }
  std::string Snapshot() const {
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes.append(piece); });
    return bytes;
  }
  template <typename ViewKind>
  ViewKind Ask(const Query& query) const {
    return std::get<ViewKind>(machine_->Answer(query, now_));
  }

  void SetPolicy(NamespaceVerb verb, const std::string& name, Duration ttl_max,
                 Duration lock_delay = {}) {
    PolicyPatch patch;
    patch.ttl_default = Seconds(10);
    patch.ttl_max = ttl_max;
    patch.lock_delay = lock_delay;
    patch.request_memory = Seconds(15);
    Apply(ChangeNamespace{verb, name, patch});
  }
  void Recover(Duration block = {}) { Apply(machine_->PlanRecovery({1000, block}), "", ""); }
  Id128 NextId() { return Id128{++ids_}; }
  Acquire AcquireOf(const std::string& resource, Duration ttl = {}, Id128 session = {}) {
    Acquire acquire;
    acquire.resource = resource;
    acquire.lease_id = NextId();
    acquire.request_id = "request-" + std::to_string(ids_);
    acquire.ttl = ttl;
    acquire.session = session;
    return acquire;
  }
  OpenSession SessionOf() {
    OpenSession open;
    open.session_id = NextId();
    open.request_id = "request-" + std::to_string(ids_);
    return open;
  }
  bool Grants(const std::string& name_space) {
    return Succeeded(Apply(AcquireOf("probe" + std::to_string(ids_)), name_space));
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(GetParam());
  bool through_snapshots_ = true;
  std::uint64_t index_ = 0;
  std::uint8_t ids_ = 0;
  Timestamp now_{};
};

INSTANTIATE_TEST_SUITE_P(AtLevel, RecoveryTest, testing::Values(1, 3, kFeatureLevelMax));

TEST_P(RecoveryTest, EachNamespaceIsBlockedForItsOwnLongestPromise) {
  Recover();
  SetPolicy(NamespaceVerb::kCreate, "new", Seconds(10));
  EXPECT_GT(std::get<Refused>(Apply(AcquireOf("a"))).retry_after, Seconds(19));
  EXPECT_EQ(std::get<SessionRefused>(Apply(SessionOf())).reason, SessionRefusal::kGrantsBlocked);
  Pass(Seconds(20));
  EXPECT_EQ(std::get<Granted>(Apply(AcquireOf("a"))).token, 1001U);
  EXPECT_FALSE(Grants("slow"));
  EXPECT_FALSE(Grants("new")) << "it may have existed in the lost state";
  Pass(Seconds(80));
  EXPECT_TRUE(Grants("slow"));
  EXPECT_TRUE(Grants("new"));
}

TEST_P(RecoveryTest, TheOperatorCanLengthenEveryBlock) {
  const BeginRecovery plan = machine_->PlanRecovery({0, Seconds(3600)});
  EXPECT_EQ(plan.namespaces.at(0).times.locks, Seconds(3600));
  EXPECT_EQ(plan.others.quota, CountedFor(kQuotaLeaseMax + kReserveTime));
}

TEST_P(RecoveryTest, TheBlockCanCoverTheRedisExpiriesThatPoliciesAllow) {
  PolicyPatch limited;
  limited.hold_max = Seconds(3600);
  Apply(ChangeNamespace{NamespaceVerb::kCreate, "redis-1", limited});
  const Duration week = Policy{}.redis_ttl_max;
  const BeginRecovery plan = machine_->PlanRecovery({.block_for_policy = true});
  EXPECT_TRUE(Check(plan).ok());
  EXPECT_EQ(plan.namespaces.at(0).times.locks, week);
  EXPECT_EQ(plan.namespaces.at(1).times.locks, Seconds(100)) << "it has no Redis locks";
  EXPECT_EQ(plan.namespaces.at(2).times.locks, Seconds(3600));
  EXPECT_EQ(plan.namespaces.size(), 17U) << "a Redis client may have created any of its namespaces";
  EXPECT_EQ(plan.namespaces.back().times.locks, week);
  EXPECT_EQ(plan.others.locks, Seconds(610)) << "no other name can have had Redis locks";

  const auto short_blocks = [&](const RecoverySettings& settings) {
    std::string text;
    for (const ShortBlock& block : FindShortBlocks(machine_->PlanRecovery(settings), plan)) {
      text += block.name + "=" + std::to_string(block.covered / Seconds(1)) + "/" +
              std::to_string(block.allowed / Seconds(1)) + " ";
    }
    return text;
  };
  EXPECT_EQ(short_blocks({}), "default=20/604800 redis-1=610/3600 =610/604800 ");
  EXPECT_EQ(short_blocks({.block = Seconds(3600)}), "default=3600/604800 =3600/604800 ");
  EXPECT_EQ(short_blocks({.block = week}), "");
  EXPECT_EQ(short_blocks({.block_for_policy = true}), "");
}

TEST_P(RecoveryTest, DeletingANamespaceOrRecoveringAgainDoesNotShortenItsBlock) {
  Recover();
  Apply(ChangeNamespace{NamespaceVerb::kDelete, "slow", {}});
  Recover();
  SetPolicy(NamespaceVerb::kCreate, "slow", Seconds(10));
  Pass(Seconds(99));
  EXPECT_FALSE(Grants("slow"));
}

TEST_P(RecoveryTest, ASessionEndsAtOnceAndItsLocksWhenItsPromiseHasRunOut) {
  const OpenSession open = SessionOf();
  Apply(open);
  const Acquire acquire = AcquireOf("a", {}, open.session_id);
  Apply(acquire);
  Recover();
  Apply(LiftBlock{"default", "test"});
  EXPECT_FALSE(Succeeded(Apply(KeepAlive{open.session_id})));
  EXPECT_FALSE(Succeeded(Apply(open)));
  EXPECT_FALSE(Succeeded(Apply(acquire)));
  EXPECT_FALSE(Succeeded(Apply(Renew{"a", acquire.lease_id})));
  EXPECT_FALSE(Succeeded(Apply(Proclaim{"a", acquire.lease_id, "value"})));
  EXPECT_EQ(std::get<Refused>(Apply(AcquireOf("b", {}, open.session_id))).code,
            RefusalCode::kSessionEnded);
  EXPECT_FALSE(Ask<SessionView>(DescribeSession{"default", open.session_id}).alive);

  Pass(Seconds(9));
  EXPECT_EQ(std::get<Refused>(Apply(AcquireOf("a"))).code, RefusalCode::kHeld);
  Pass(Seconds(1));
  EXPECT_TRUE(Succeeded(Apply(AcquireOf("a"))));
  const OpenSession later = SessionOf();
  Apply(later);
  EXPECT_TRUE(Succeeded(Apply(KeepAlive{later.session_id})));
}

TEST_P(RecoveryTest, ALeaseCanBeRenewedButARetryIsNotToldOfAGrantThatMayHaveExpired) {
  const Acquire shorter = AcquireOf("a", Seconds(10));
  const Acquire as_long_as_its_request_id = AcquireOf("b", Seconds(15));
  Apply(shorter);
  Apply(as_long_as_its_request_id);
  Recover();
  EXPECT_EQ(std::get<Refused>(Apply(shorter)).code, RefusalCode::kGrantsBlocked);
  EXPECT_TRUE(Succeeded(Apply(as_long_as_its_request_id)));
  EXPECT_TRUE(Succeeded(Apply(Renew{"a", shorter.lease_id})));
}

TEST_P(RecoveryTest, AProvisionalGrantCannotBeConfirmed) {
  const Acquire first = AcquireOf("a", Seconds(10));
  Acquire waiter = AcquireOf("a", Seconds(10));
  waiter.wait = Seconds(10);
  Apply(first);
  Apply(waiter);
  Apply(Release{"a", first.lease_id});
  ASSERT_TRUE(Ask<ResourceView>(Describe{"default", "a"}).holder->provisional);
  Recover();
  EXPECT_EQ(std::get<NotRenewed>(Apply(Renew{"a", waiter.lease_id})).cause, Cause::kUnconfirmed);
}

TEST_P(RecoveryTest, AnAdministratorLiftsOneBlockOrAll) {
  EXPECT_EQ(machine_->Admit({"admin", "", LiftBlock{"slow", "why"}}).error().code,
            ErrorCode::kNotFound);
  Recover();
  EXPECT_FALSE(machine_->Admit({"admin", "", LiftBlock{"slow", ""}}).ok());
  EXPECT_TRUE(machine_->Admit({"admin", "", LiftBlock{"slow", "why"}}).ok());
  EXPECT_GT(std::get<BlockLifted>(Apply(LiftBlock{"slow", "why"})).left.locks, Seconds(99));
  EXPECT_FALSE(Succeeded(Apply(LiftBlock{"slow", "why"})));
  EXPECT_TRUE(std::holds_alternative<NoSuchNamespace>(Apply(LiftBlock{"none", "why"})));
  EXPECT_TRUE(Grants("slow"));
  EXPECT_FALSE(Grants("default"));
  ASSERT_EQ(Ask<BlocksView>(ListBlocks{}).namespaces.size(), 1U);
  EXPECT_TRUE(Succeeded(Apply(LiftBlock{"", "why"})));
  EXPECT_TRUE(Grants("default"));
  EXPECT_EQ(Ask<BlocksView>(ListBlocks{}).others, BlockTimes{});
}

TEST_P(RecoveryTest, SnapshotsReturnToTheReleasedFormatAfterwards) {
  through_snapshots_ = false;
  Apply(SessionOf());
  Recover();
  EXPECT_EQ(Snapshot().front(), 2);
  Pass(Seconds(101));
  EXPECT_EQ(Snapshot().front(), 1);

  // A node that has loaded such a snapshot stays equal to one that still knows the old blocks.
  const std::unique_ptr<Machine> loaded = std::move(Machine::Load(Snapshot()).value());
  const BeginRecovery again = machine_->PlanRecovery({});
  Apply(again, "", "");
  Applied applied;
  loaded->Apply({.index = index_, .epoch = 1, .time = now_, .commands = {{"", "", again}}},
                applied);
  EXPECT_EQ(loaded->Digest(), machine_->Digest());
}

TEST_P(RecoveryTest, ARecoverStateInAnExistingLogStillKeepsSessions) {
  const OpenSession open = SessionOf();
  Apply(open);
  Apply(RecoverState{1000, Seconds(5)}, "", "");
  EXPECT_TRUE(Succeeded(Apply(KeepAlive{open.session_id})));
  EXPECT_FALSE(Grants("slow"));
  EXPECT_EQ(Snapshot().front(), 1);
}

TEST_P(RecoveryTest, ANamespaceIsNotDeletedWhileALockDelayRunsInIt) {
  SetPolicy(NamespaceVerb::kSet, "slow", Seconds(100), Seconds(30));
  Apply(AcquireOf("a", Seconds(1)), "slow");
  Pass(Seconds(2));
  const Command deletion{"admin", "", ChangeNamespace{NamespaceVerb::kDelete, "slow", {}}};
  EXPECT_EQ(machine_->Admit(deletion).error().code, ErrorCode::kUnavailable);
  if (GetParam() >= kStrictRulesLevel) {
    EXPECT_FALSE(machine_->Admit({"admin", "", SetAlias{{}, "slow", "eu.books", 0}}).ok());
    EXPECT_EQ(std::get<NamespaceChanged>(Apply(deletion.body)).result, NamespaceResult::kNotEmpty);
  }
  Pass(Seconds(30));
  EXPECT_TRUE(machine_->Admit(deletion).ok());
  EXPECT_TRUE(Succeeded(Apply(deletion.body)));
}

TEST_P(RecoveryTest, ANamespaceInUseIsReportedAsNotEmptyDuringALockDelayToo) {
  SetPolicy(NamespaceVerb::kSet, "slow", Seconds(100), Seconds(30));
  Apply(AcquireOf("a", Seconds(1)), "slow");
  Pass(Seconds(2));
  Apply(OpenSession{"open", "owner", Seconds(60), {}}, "slow");
  const Command deletion{"admin", "", ChangeNamespace{NamespaceVerb::kDelete, "slow", {}}};
  EXPECT_TRUE(machine_->Admit(deletion).ok());
  EXPECT_EQ(std::get<NamespaceChanged>(Apply(deletion.body)).result, NamespaceResult::kNotEmpty);
}

class AliasRecoveryTest : public RecoveryTest {};

INSTANTIATE_TEST_SUITE_P(AtLevel, AliasRecoveryTest, testing::Values(4));

TEST_P(AliasRecoveryTest, ABlockedNameDoesNotBecomeANewAlias) {
  Recover();
  const SetAlias alias{{}, "default", "eu.books", 0};
  EXPECT_EQ(machine_->Admit({"admin", "", alias}).error().code, ErrorCode::kUnavailable);
  EXPECT_TRUE(machine_->Admit({"", "", alias}).ok()) << "the region restores it from the tier";
  Pass(Seconds(20));
  EXPECT_TRUE(machine_->Admit({"admin", "", alias}).ok());
}

TEST_P(AliasRecoveryTest, AClusterThatWasNeverARegionDoesNotLookLikeOneThatLostItsAliases) {
  Recover();
  EXPECT_EQ(machine_->domains().changed_at(), 0U);
}

class QuotaRecoveryTest : public RecoveryTest {
 protected:
  static SetPool PoolOf(const std::string& name, MilliTokens reserve = 0) {
    PoolSpec spec;
    spec.limit = {20'000, 10'000};
    spec.regions = {{"eu", 1, {}}};
    spec.reserve = reserve;
    return {name, spec};
  }
  static RenewQuota RenewalOf(std::uint64_t start, bool first) {
    return {"agent", "eu", start, first, {}};
  }
  // How many offers it led to.
  std::size_t Offer() {
    const Outcome outcome = Apply(OfferQuota{"api", {{"agent", {5'000, 4'000}, 0}}});
    return std::get<QuotaOffered>(outcome).offers.size();
  }
  PoolView Pool(const std::string& name = "api") const {
    return Ask<PoolView>(DescribePool{"default", name});
  }
};

INSTANTIATE_TEST_SUITE_P(AtLevel, QuotaRecoveryTest, testing::Values(2, kFeatureLevelMax));

TEST_P(QuotaRecoveryTest, AnAgentStartsAgainFromNothing) {
  Apply(PoolOf("api"));
  Apply(RenewalOf(1, true));
  ASSERT_EQ(Offer(), 1U);
  Recover();
  EXPECT_EQ(Pool().pot, 0U);
  EXPECT_EQ(std::get<QuotaRefused>(Apply(RenewalOf(1, false))).reason, QuotaRefusal::kOver);
  EXPECT_EQ(Pool().free.rate, 15'000U) << "its lease counts until it runs out";

  const QuotaOffer offer = std::get<QuotaRenewed>(Apply(RenewalOf(2, true))).offers.at(0);
  EXPECT_EQ(offer.lease.size, QuotaSize{});
  Apply(RenewQuota{"agent", "eu", 2, false, {{"api", offer.epoch, 0}}});
  EXPECT_EQ(Offer(), 0U);
  Pass(Seconds(6));
  Apply(RenewalOf(2, false));
  Pass(Seconds(5));
  EXPECT_EQ(Offer(), 1U) << "quota does not wait for the block of locks";
  EXPECT_FALSE(Grants("default"));
}

TEST_P(QuotaRecoveryTest, TheBlockCoversReserves) {
  Apply(PoolOf("api", 1'000));
  const BeginRecovery plan = machine_->PlanRecovery({});
  EXPECT_EQ(plan.namespaces.at(0).times.quota, CountedFor(Seconds(70)));
  EXPECT_EQ(plan.namespaces.at(1).times.quota, CountedFor(Seconds(10)));
}

TEST_P(QuotaRecoveryTest, APoolThatIsCreatedAgainBringsNoTokens) {
  Recover();
  Apply(PoolOf("lost"));
  EXPECT_EQ(Pool("lost").pot, 0U);
}

TEST_P(QuotaRecoveryTest, AnAgentIdBelongsToItsPrincipal) {
  through_snapshots_ = GetParam() >= kStrictRulesLevel;
  Apply(RenewalOf(1, true));
  for (const CommandBody& body :
       {CommandBody(RenewalOf(2, true)), CommandBody(LeaveQuota{"agent", 1, {}})}) {
    EXPECT_EQ(machine_->Admit({"other", "default", body}).error().code,
              ErrorCode::kPermissionDenied);
    EXPECT_TRUE(machine_->Admit({"tester", "default", body}).ok());
    if (GetParam() >= kStrictRulesLevel) {
      Apply(body, "default", "other");  // It was admitted before the owner's renewal was applied.
      EXPECT_TRUE(Succeeded(Apply(RenewalOf(1, false))));
    }
  }
  Pass(Seconds(12));
  EXPECT_TRUE(machine_->Admit({"other", "default", RenewalOf(1, true)}).ok());
}

}  // namespace
}  // namespace holdfast::core
