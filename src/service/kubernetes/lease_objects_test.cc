// Lease objects and their locks, on a machine whose history and snapshots are checked.
#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/kubernetes/lease_changes.h"
#include "service/core/kubernetes/recent_holders.h"
#include "tools/check/testing/checked_machine.h"

namespace holdfast::core {
namespace {

class LeaseObjectsTest : public testing::Test {
 protected:
  LeaseObjectsTest() { Apply(SetFeatureLevel{KubernetesMessages::kFirstLevel}, "admin", ""); }
  void TearDown() override {
    checked_.CompareDigests();
    EXPECT_EQ(checked_.violation(), "");
  }

  const Applied& ApplyAll(std::vector<Command> commands, Duration passed = {}) {
    Batch batch{
        .index = ++index_, .epoch = 1, .time = now_ += passed, .commands = std::move(commands)};
    batch.wall = WallTime{} + (now_ - Timestamp{});
    return checked_.Apply(batch);
  }
  const Outcome& Apply(CommandBody body, const std::string& principal = "east",
                       const std::string& name_space = "default") {
    return ApplyAll({{principal, name_space, std::move(body)}}).outcomes.front();
  }
  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      ApplyAll({}, Seconds(1));
    }
  }
  Id128 NextId() { return Hash128(std::to_string(++ids_)); }
  WriteLease WriteOf(const std::string& holder, std::uint64_t version,
                     const std::string& name = "db") {
    return {name, version == 0, {version}, {holder, 0, "", "document"}, Seconds(3), NextId()};
  }
  LeaseChanged Write(const std::string& holder, std::uint64_t version,
                     const std::string& principal = "east") {
    return std::get<LeaseChanged>(Apply(WriteOf(holder, version), principal));
  }
  bool AdmitsRelease(const std::string& principal = "east") {
    return checked_.machine().Admit({principal, "default", WriteOf("", Get().version)}).ok();
  }
  // Renews the lease once a second, and returns the seconds until a release is admitted.
  int RenewUntilReleasable(const std::string& holder) {
    int seconds = 0;
    for (; !AdmitsRelease() && seconds < 100; ++seconds) {
      Pass(1);
      EXPECT_EQ(Write(holder, Get().version).result, LeaseResult::kRenewed);
    }
    return seconds;
  }
  LeaseResult Delete(const DeleteLease& command, const std::string& principal = "east") {
    return std::get<LeaseChanged>(Apply(command, principal)).result;
  }
  const Outcome& AcquireNatively() {
    Acquire acquire;
    acquire.resource = "db";
    acquire.owner = "job";
    acquire.ttl = Seconds(2);
    acquire.lease_id = NextId();
    acquire.request_id = std::to_string(ids_);
    return Apply(acquire);
  }
  template <typename AnyView>
  AnyView Ask(const Query& query) const {
    return std::get<AnyView>(checked_.machine().Answer(query, now_));
  }
  LeaseObject Get() const { return Ask<LeasesView>(ReadLeases{{"default", "db"}}).objects.at(0); }

  check::CheckedMachine checked_;
  std::uint64_t index_ = 0;
  std::uint64_t ids_ = 0;
  Timestamp now_{};
};

TEST_F(LeaseObjectsTest, AHolderKeepsItsTokenAndASuccessorGetsAHigherOne) {
  const LeaseChanged created = Write("a", 0);
  EXPECT_TRUE(created.created);
  EXPECT_EQ(Write("a", Get().version).result, LeaseResult::kRenewed);
  EXPECT_EQ(Get().token, created.token);
  EXPECT_EQ(Write("b", Get().version).result, LeaseResult::kHeld);
  EXPECT_EQ(Write("", Get().version).result, LeaseResult::kReleased);
  EXPECT_GT(Write("b", Get().version).token, created.token);
  EXPECT_EQ(Ask<LeaderView>(Leader{"default", "db"}).value, "b");
}

TEST_F(LeaseObjectsTest, AWriteNeedsTheCurrentVersion) {
  Write("a", 0);
  const std::uint64_t first = Get().version;
  EXPECT_EQ(Write("a", 0).result, LeaseResult::kExists);
  WriteLease without_version = WriteOf("a", 0);
  without_version.create = false;
  EXPECT_EQ(std::get<LeaseChanged>(Apply(without_version)).result, LeaseResult::kVersionMissing);
  const Applied& both =
      ApplyAll({{"east", "default", WriteOf("a", first)}, {"east", "default", WriteOf("", first)}});
  EXPECT_EQ(std::get<LeaseChanged>(both.outcomes[0]).result, LeaseResult::kRenewed);
  EXPECT_EQ(std::get<LeaseChanged>(both.outcomes[1]).result, LeaseResult::kOutdated);
  EXPECT_EQ(Delete({"db", {first}}), LeaseResult::kOutdated);
  EXPECT_EQ(Delete({"db", {0, NextId()}}), LeaseResult::kOutdated);
}

TEST_F(LeaseObjectsTest, AnExpiredLeaseIsFreeAtOnceAlsoAfterASnapshot) {
  const Token first = Write("a", 0).token;
  const std::uint64_t written = Get().version;
  checked_.ReplaceBySnapshot();
  Pass(3);
  EXPECT_EQ(Get().content.holder, "a");
  Pass(1);
  EXPECT_EQ(Get().content.holder, "");
  EXPECT_GT(Get().version, written);
  // A candidate that read the object just before the end need not read it again.
  EXPECT_GT(Write("b", written).token, first);
  EXPECT_EQ(Write("a", written).result, LeaseResult::kOutdated);
}

TEST_F(LeaseObjectsTest, AReleaseIsRefusedForFiveDurationsAfterAFormerHoldersLastWrite) {
  Write("a", 0);
  Pass(4);
  Write("b", Get().version);
  EXPECT_EQ(RenewUntilReleasable("b"), 5 * 3 - 4);
}

TEST_F(LeaseObjectsTest, AFormerHolderIsRememberedAcrossADeletionAndLaterHolders) {
  Write("a", 0);
  Delete({"db"});
  Write("b", 0);
  EXPECT_FALSE(AdmitsRelease());
  Pass(4);
  Write("a", Get().version);
  EXPECT_FALSE(AdmitsRelease());
}

TEST_F(LeaseObjectsTest, AReleaseIsAdmittedIfNoOtherProcessCanHaveSentIt) {
  Write("a", 0);
  EXPECT_TRUE(AdmitsRelease());
  Write("", Get().version);
  Write("b", Get().version);
  EXPECT_TRUE(AdmitsRelease()) << "the former holder has released";
  Pass(4);
  Write("b", Get().version);
  EXPECT_TRUE(AdmitsRelease()) << "the former holder is the same process";
  Pass(4);
  Write("c", Get().version, "west");
  EXPECT_TRUE(AdmitsRelease("west")) << "the former holder has another principal";
}

TEST_F(LeaseObjectsTest, ANodeThatHasLoadedASnapshotAssumesAFormerHolder) {
  Write("a", 0);
  checked_.ReplaceBySnapshot();
  EXPECT_TRUE(AdmitsRelease()) << "this is the first holder";
  Pass(4);
  Write("b", Get().version);
  EXPECT_EQ(RenewUntilReleasable("b"), 1 + 5 * 3 - 4);
  Pass(1);
  Write("b", Get().version);
  Pass(2);
  Write("b", Get().version);
  checked_.ReplaceBySnapshot();
  EXPECT_TRUE(AdmitsRelease()) << "this holder has led for five durations";
}

TEST(RecentHoldersTest, ItIsBoundedAndSaysWhenItHasForgotten) {
  RecentHolders holders;
  LeaseObject object{.name = "db"};
  std::size_t count = 0;
  while (!holders.MayBeIncomplete(Timestamp{}, Seconds(1)) &&
         count < 3 * RecentHolders::kHoldersMax) {
    object.content.holder = std::to_string(++count);
    holders.RecordWrite(object, "east", Timestamp{}, Seconds(1));
  }
  EXPECT_GT(count, RecentHolders::kHoldersMax);
  EXPECT_FALSE(holders.HasOtherHolder(object, "east", Timestamp{}));
}

TEST_F(LeaseObjectsTest, AnotherPrincipalCannotRenewReleaseOrDelete) {
  Write("pod-0", 0);
  EXPECT_EQ(Write("pod-0", Get().version, "west").result, LeaseResult::kOtherPrincipal);
  EXPECT_EQ(Write("", Get().version, "west").result, LeaseResult::kOtherPrincipal);
  EXPECT_EQ(Delete({"db"}, "west"), LeaseResult::kOtherPrincipal);
  EXPECT_EQ(Delete({.resource = "db", .as_admin = true}, "west"), LeaseResult::kDeleted);
  EXPECT_EQ(Delete({"db"}), LeaseResult::kNotFound);
}

TEST_F(LeaseObjectsTest, ANativeLockAppearsHeldAndKeepsItsLockDelay) {
  const Token token = std::get<Granted>(AcquireNatively()).token;
  EXPECT_EQ(Get().other_holder.value_or(OtherHolder{}).owner, "job");
  EXPECT_EQ(Get().token, token);
  EXPECT_EQ(Write("a", 0).result, LeaseResult::kExists);
  EXPECT_EQ(Write("", Get().version).result, LeaseResult::kOtherHolder);
  EXPECT_EQ(Delete({.resource = "db", .as_admin = true}), LeaseResult::kOtherHolder);
  Pass(3);
  EXPECT_EQ(Write("a", 0).result, LeaseResult::kDelayed);
  Pass(10);
  EXPECT_EQ(Write("a", 0).result, LeaseResult::kAcquired);
  EXPECT_EQ(std::get<Refused>(AcquireNatively()).code, RefusalCode::kHeld);
  EXPECT_EQ(Ask<KeysView>(ReadKeys{"default", {"db"}}).keys.at(0).status, KeyStatus::kNative);
}

TEST_F(LeaseObjectsTest, ALeaseThatIsBeingBrokenIsNotRenewed) {
  Write("a", 0);
  Break command;
  command.resource = "db";
  Apply(command, "admin");
  EXPECT_EQ(Write("a", Get().version).result, LeaseResult::kNotRenewable);
  EXPECT_EQ(Write("", Get().version).result, LeaseResult::kReleased);
}

TEST_F(LeaseObjectsTest, TransitionsSurviveADeletionAndNeverFall) {
  WriteLease write = WriteOf("a", 0);
  write.content.transitions = 7;
  Apply(write);
  Write("a", Get().version);
  const Id128 uid = Get().uid;
  Delete({"db"});
  checked_.ReplaceBySnapshot();
  Write("b", 0);
  EXPECT_EQ(Get().content.transitions, 7U);
  EXPECT_NE(Get().uid, uid);
}

TEST_F(LeaseObjectsTest, ADurationAboveTheLimitIsRefusedAndNotShortened) {
  WriteLease write = WriteOf("a", 0);
  write.ttl = Seconds(601);
  EXPECT_EQ(checked_.machine().Admit({"east", "default", write}).error().limit, "at most 600");
  EXPECT_EQ(std::get<Refused>(Apply(write)).code, RefusalCode::kTenantLimit);
}

TEST_F(LeaseObjectsTest, ObjectsEndWithTheirNamespaceEvenIfItsNameIsReusedAtOnce) {
  const ChangeNamespace create{NamespaceVerb::kCreate, "team", {}};
  Apply(create, "admin", "");
  Apply(WriteOf("", 0, "old"), "east", "team");
  ApplyAll({{"admin", "", ChangeNamespace{NamespaceVerb::kDelete, "team", {}}},
            {"admin", "", create},
            {"east", "team", WriteOf("", 0, "new")}});
  const LeasesView listed = Ask<LeasesView>(ReadLeases{});
  ASSERT_EQ(listed.objects.size(), 1U);
  EXPECT_EQ(listed.objects[0].name, "new");
  checked_.ReplaceBySnapshot();
}

TEST_F(LeaseObjectsTest, ANamespaceHasALimitAndIsListedInPages) {
  std::vector<Command> commands;
  for (std::size_t i = 0; i <= kLeaseObjectsPerNamespaceMax; ++i) {
    commands.push_back({"east", "default", WriteOf("", 0, "lease-" + std::to_string(i))});
  }
  EXPECT_EQ(std::get<Refused>(ApplyAll(std::move(commands)).outcomes.back()).code,
            RefusalCode::kTenantLimit);
  std::size_t count = 0;
  ReadLeases query;
  for (bool more = true; more;) {
    const LeasesView page = Ask<LeasesView>(query);
    count += page.objects.size();
    query = {{}, page.objects.back().name_space, page.objects.back().name};
    more = page.more;
  }
  EXPECT_EQ(count, kLeaseObjectsPerNamespaceMax);
}

TEST_F(LeaseObjectsTest, ChangesIncludeExpiriesAndNativeHolders) {
  const std::uint64_t start = Ask<LeasesView>(ReadLeases{}).version;
  Write("a", 0);
  Pass(4);
  AcquireNatively();
  Pass(3);
  Delete({"db"});
  const ReadLeaseChanges query{{"default", ""}, start};
  std::vector<std::string> seen;
  for (const LeaseChange& change : Ask<LeaseChangesView>(query).changes) {
    seen.push_back(std::to_string(static_cast<int>(change.kind)) + change.object.content.holder +
                   change.object.other_holder.value_or(OtherHolder{}).owner);
  }
  EXPECT_EQ(seen, (std::vector<std::string>{"1a", "2", "2job", "2", "3"}));
  checked_.ReplaceBySnapshot();
  EXPECT_TRUE(Ask<LeaseChangesView>(query).expired);
  EXPECT_FALSE(
      Ask<LeaseChangesView>(ReadLeaseChanges{{}, Ask<LeasesView>(ReadLeases{}).version}).expired);
}

TEST(LeaseChangesTest, EachChangeHasAVersionToResumeFromUntilItIsForgotten) {
  LeaseChanges changes;
  const auto add = [&] {
    return changes.Add(0, {.object = {.content = {.document = std::string(8000, 'x')}}});
  };
  const std::uint64_t start = changes.Version(0);
  std::vector<std::uint64_t> added(300);
  std::generate(added.begin(), added.end(), add);
  std::vector<std::uint64_t> read;
  for (LeaseChangesView view{.more = true, .version = start}; view.more;) {
    view = changes.Read({{}, view.version}, 0);
    for (const LeaseChange& change : view.changes) {
      read.push_back(change.object.version);
    }
  }
  EXPECT_EQ(read, added);
  EXPECT_EQ(changes.Read({{}, added[298]}, 0).changes.size(), 1U);
  for (int i = 0; i < 1000; ++i) {
    add();
  }
  EXPECT_TRUE(changes.Read({{}, start}, 0).expired);
}

TEST(LeaseChangesTest, AVersionOfAnotherLogExpires) {
  LeaseChanges changes;
  const ReadLeaseChanges query{{"eu.app", ""}, changes.Add(1, {})};
  EXPECT_FALSE(changes.Read(query, 1).expired);
  EXPECT_TRUE(changes.Read(query, 2).expired);
  const ReadLeaseChanges of_lost_log{query, query.after + 2};
  EXPECT_TRUE(changes.Read(of_lost_log, 1).expired);
  changes.SkipLostChanges();
  changes.Add(1, {});
  EXPECT_TRUE(changes.Read(of_lost_log, 1).expired);
}

}  // namespace
}  // namespace holdfast::core
