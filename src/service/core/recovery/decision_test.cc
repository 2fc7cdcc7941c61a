// Tests what a restore takes from the other backups of its service, and what causes such a backup.
#include "service/core/recovery/decision.h"

#include <memory>
#include <random>
#include <set>
#include <string>

#include <gtest/gtest.h>

#include "service/core/identities/identities.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/validate.h"

namespace holdfast::core {
namespace {

auth::TokenHash HashNumbered(unsigned number) {
  return {static_cast<std::uint8_t>(number), static_cast<std::uint8_t>(number >> 8U), 1};
}

class RestoreDecisionTest : public testing::Test {
 protected:
  using State = std::unique_ptr<Machine>;

  RestoreDecisionTest() { Apply(Detach{}); }

  Outcome Apply(CommandBody body) {
    now_ += Seconds(1);
    Batch batch{.index = live_->index() + 1,
                .epoch = 1,
                .time = live_->now(),
                .wall = now_,
                .commands = {}};
    batch.commands.push_back({"tester", "default", std::move(body)});
    Applied applied;
    live_->Apply(batch, applied);
    EXPECT_EQ(live_->FindInconsistency(), "");
    return std::move(applied.outcomes[0]);
  }
  static State Copy(const Machine& machine) {
    std::string bytes;
    machine.Save([&](std::string_view piece) { bytes.append(piece); });
    return std::move(Machine::Load(bytes).value());
  }
  State Backup() const { return Copy(*live_); }

  BeginRecovery Restore(const Machine& backup, const std::vector<const Machine*>& beside) {
    RecoveryRequest request;
    for (const Machine* other : beside) {
      request.backups.push_back(StateFacts::Of(*other));
    }
    const RecoveryDecision decision = DecideRecovery(backup, request, now_ += Seconds(1)).value();
    const RecoveryCommands commands =
        PlanRecoveryCommands(backup, {decision.floor.value}, decision.known, Seconds(10));
    live_ = Copy(backup);
    EXPECT_TRUE(Check(commands.begin).ok());
    Apply(commands.begin);
    for (const Command& change : commands.identity_changes) {
      EXPECT_TRUE(Validate(change).ok());
      EXPECT_TRUE(Succeeded(Apply(change.body)));
    }
    return commands.begin;
  }

  void Change(IdentityAction action, const std::string& name,
              std::vector<auth::TokenHash> tokens = {}) {
    Apply(ChangeIdentity{.action = action, .name = name, .tokens = std::move(tokens)});
  }
  void SetTtlMax(NamespaceVerb verb, const std::string& name, Duration ttl_max) {
    PolicyPatch patch;
    patch.ttl_max = ttl_max;
    ASSERT_TRUE(Succeeded(Apply(ChangeNamespace{verb, name, patch})));
  }
  static Duration BlockOf(const BeginRecovery& plan, const std::string& name) {
    const auto found = std::ranges::find(plan.namespaces, name, &NamespaceBlock::name);
    return found == plan.namespaces.end() ? plan.others.locks : found->times.locks;
  }
  // Returns a line for each name, with its role and tokens.
  static std::set<std::string> Access(const Machine& machine) {
    std::set<std::string> lines;
    for (const IdentityRecord& record : machine.identities().ChangedSince(0)) {
      lines.insert(record.name + " " +
                   std::string(record.removed ? "removed" : auth::NameOf(record.rights.role)));
      for (const IdentityToken& token : record.tokens) {
        lines.insert(record.name + " " + auth::TokenIdOf(token.hash));
      }
    }
    return lines;
  }

  State live_ = std::make_unique<Machine>(kFeatureLevelMax);
  WallTime now_ = kTokenEpoch + Seconds(40'000'000);
};

TEST_F(RestoreDecisionTest, AnOlderBackupGetsTheIdentitiesOfTheNewest) {
  std::mt19937 random(1);  // NOLINT(cert-msc32-c,cert-msc51-cpp): the test must be repeatable
  std::vector<State> backups;
  unsigned tokens = 0;
  for (int step = 0; step < 600; ++step) {
    ChangeIdentity change{
        .action = static_cast<IdentityAction>(random() % 7),
        .name = "name" + std::to_string(random() % (2 + static_cast<unsigned>(step) / 30))};
    change.rights.role = random() % 2 == 0 ? auth::Role::kAdmin : auth::Role::kReader;
    change.imported_from = change.action == IdentityAction::kImport ? Id128{1} : Id128{};
    change.tokens = {HashNumbered(++tokens)};
    change.token_id = auth::TokenIdOf(HashNumbered(tokens - static_cast<unsigned>(random() % 8)));
    Apply(change);
    if (step % 10 == 9) {
      backups.push_back(Backup());
      const std::set<std::string> expected = Access(*live_);
      Restore(*backups[random() % backups.size()], {backups.back().get()});
      ASSERT_EQ(Access(*live_), expected) << step;
    }
  }
}

TEST_F(RestoreDecisionTest, ARemovalThatWasUndoneStaysUndoneAfterTwoRestores) {
  Change(IdentityAction::kAdd, "had-token", {HashNumbered(1)});
  Change(IdentityAction::kAdd, "has-certificate");
  const State first = Backup();
  Change(IdentityAction::kRemove, "had-token");
  Change(IdentityAction::kRemove, "has-certificate");
  const State removed = Backup();
  Change(IdentityAction::kAdd, "had-token");
  Change(IdentityAction::kAdd, "has-certificate");
  const std::set<std::string> expected = Access(*live_);
  Restore(*first, {Backup().get()});
  Restore(*removed, {Backup().get()});
  EXPECT_EQ(Access(*live_), expected);
}

TEST_F(RestoreDecisionTest, ARevocationCountsInALogFromWhichARestoreHasBranchedOff) {
  Change(IdentityAction::kAdd, "leaver");
  Change(IdentityAction::kAdd, "rotated", {HashNumbered(1), HashNumbered(2)});
  const State first = Backup();
  Change(IdentityAction::kRemove, "leaver");
  Change(IdentityAction::kAdd, "lost");
  Change(IdentityAction::kRecordFileRevocation, "", {HashNumbered(3)});
  Apply(ChangeIdentity{.action = IdentityAction::kRevokeToken,
                       .name = "rotated",
                       .token_id = auth::TokenIdOf(HashNumbered(1))});
  const State abandoned = Backup();
  Restore(*first, {});
  const State branch = Backup();
  EXPECT_TRUE(StateFacts::Of(*abandoned).IsOlderThan(StateFacts::Of(*branch)));
  EXPECT_GT(abandoned->index(), branch->index());

  Restore(*branch, {abandoned.get()});
  EXPECT_EQ(Access(*live_), (std::set<std::string>{"leaver removed", "rotated user",
                                                   "rotated " + auth::TokenIdOf(HashNumbered(2))}));
  EXPECT_TRUE(Backup()->identities().HasRevokedFileToken(HashNumbered(3)));

  Change(IdentityAction::kAdd, "leaver");
  Restore(*Backup(), {abandoned.get()});
  EXPECT_TRUE(Access(*live_).contains("leaver user")) << "the name was added again on purpose";
}

TEST_F(RestoreDecisionTest, ARestoreRepeatsCopiedRevocationsAndThoseOfTokensThatItNeverHad) {
  Change(IdentityAction::kAdd, "app", {HashNumbered(1), HashNumbered(2)});
  const State old = Backup();
  Change(IdentityAction::kAddToken, "app", {HashNumbered(3)});
  const std::vector revoked{HashNumbered(1), HashNumbered(3), HashNumbered(4)};
  Change(IdentityAction::kRevokeTokens, "", revoked);
  const State newer = Backup();
  Restore(*old, {newer.get()});
  EXPECT_EQ(Access(*live_), Access(*newer));
  EXPECT_EQ(live_->identities().revoked_tokens(), revoked);
}

TEST_F(RestoreDecisionTest, OtherBackupsLengthenTheBlocksWhileTheirLeasesCanLast) {
  const State old = Backup();
  SetTtlMax(NamespaceVerb::kCreate, "slow", Seconds(7200));
  const State newer = Backup();
  SetTtlMax(NamespaceVerb::kSet, "slow", Seconds(600));
  const State newest = Backup();
  EXPECT_EQ(BlockOf(Restore(*old, {}), "slow"), Seconds(620));
  const BeginRecovery informed = Restore(*old, {newer.get()});
  EXPECT_EQ(BlockOf(informed, "slow"), Seconds(7220));
  EXPECT_EQ(BlockOf(informed, "default"), Seconds(620));
  const State blocked = Backup();
  EXPECT_GE(BlockOf(Restore(*old, {blocked.get()}), "slow"), Seconds(7220));
  EXPECT_GT(BlockOf(Restore(*newest, {newer.get()}), "slow"), Seconds(7000));
  now_ += Seconds(7200);
  EXPECT_EQ(BlockOf(Restore(*newest, {newer.get()}), "slow"), Seconds(620));
}

TEST_F(RestoreDecisionTest, ADrillDoesNotOverruleTheLogThatWentOn) {
  Change(IdentityAction::kAdd, "application", {HashNumbered(1)});
  const State original = Backup();
  Restore(*original, {});
  const State drill = Backup();
  live_ = Copy(*original);
  now_ += Seconds(3600);
  Change(IdentityAction::kAddToken, "application", {HashNumbered(2)});
  const State real = Backup();
  EXPECT_GT(Restore(*original, {drill.get(), real.get()}).token_floor, drill->last_token());
  EXPECT_EQ(Access(*live_), Access(*real));
}

TEST_F(RestoreDecisionTest, WithoutAStateTheBackupsOrTheLongestPoliciesDecide) {
  Change(IdentityAction::kAdd, "application", {HashNumbered(1)});
  const State backup = Backup();
  EXPECT_GT(BlockOf(Restore(Machine(kFeatureLevelMax), {}), "any"), Policy{}.redis_ttl_max);
  EXPECT_EQ(BlockOf(Restore(Machine(kFeatureLevelMax), {backup.get()}), "any"), Seconds(620));
  EXPECT_EQ(Access(*live_), Access(*backup));
}

TEST_F(RestoreDecisionTest, TheDigestChangesWithIdentitiesAndLimitsButNotWithLocks) {
  std::set<Id128> digests = {live_->DigestRestoreNeeds()};
  const auto has_changed = [&] { return digests.insert(Backup()->DigestRestoreNeeds()).second; };
  Acquire acquire;
  acquire.resource = "lock";
  acquire.request_id = "request";
  acquire.lease_id = Id128{1};
  ASSERT_TRUE(Succeeded(Apply(acquire)));
  EXPECT_FALSE(has_changed());
  Change(IdentityAction::kAdd, "application");
  EXPECT_TRUE(has_changed());
  Change(IdentityAction::kRecordFileRevocation, "", {HashNumbered(1)});
  EXPECT_TRUE(has_changed());
  Change(IdentityAction::kRecordFileRevocation, "", {HashNumbered(1)});
  EXPECT_FALSE(has_changed());
  SetTtlMax(NamespaceVerb::kSet, "default", Seconds(3600));
  EXPECT_TRUE(has_changed());
}

}  // namespace
}  // namespace holdfast::core
