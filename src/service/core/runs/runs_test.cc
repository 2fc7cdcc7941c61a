// Tests the periods, the records and the limits of jobs that run once.
#include <memory>
#include <string>
#include <tuple>
#include <utility>

#include <gtest/gtest.h>

#include "service/core/hash.h"
#include "service/core/limits.h"
#include "service/core/machine.h"
#include "service/core/recovery/promises.h"

namespace holdfast::core {
namespace {

constexpr Duration kRunTestHour = Seconds(3600);
constexpr WallTime kRunTestNoon = WallTime(Seconds(1'801'396'800));  // 2027-01-31T12:00:00Z

class RunsTest : public testing::Test {
 protected:
  // After each command, the state is replaced by what its snapshot holds.
  Outcome Apply(CommandBody body, Duration passed = Millis(1)) {
    Batch batch{
        ++index_, 1, now_ += passed, kRunTestNoon, {{principal_, name_space_, std::move(body)}}};
    Applied applied;
    machine_->Apply(batch, applied);
    EXPECT_EQ(machine_->FindInconsistency(), "");
    machine_ = Machine::Load(Saved()).value();
    return std::move(applied.outcomes[0]);
  }
  std::string Saved() const {
    std::string bytes;
    machine_->Save([&](std::string_view piece) { bytes += piece; });
    return bytes;
  }
  void Pass(int seconds) {
    for (int i = 0; i < seconds; ++i) {
      Apply(Detach{}, Seconds(1));
    }
  }
  Id128 Lock(const std::string& name = "job") {
    Acquire acquire;
    acquire.resource = name;
    acquire.request_id = std::to_string(index_);
    acquire.owner = "host-a";
    acquire.lease_id = Hash128(acquire.request_id);
    return std::get<Granted>(Apply(acquire)).lease_id;
  }
  Outcome CheckHour(Duration after_noon, const std::string& earlier_key = {}) {
    return Apply(CheckRun{"job", earlier_key, {}, kRunTestHour, kRunTestNoon + after_noon});
  }
  bool IsDone(const std::string& key) {
    return std::holds_alternative<RunDone>(Apply(CheckRun{"job", key, Seconds(5)}));
  }
  RunRecorded Record(const Id128& lease, const std::string& key, Duration remember = Seconds(5)) {
    return std::get<RunRecorded>(Apply(RecordRun{"job", lease, key, remember}));
  }
  std::optional<RunView> LastSuccess() const {
    return std::get<ResourceView>(machine_->Answer(Describe{name_space_, "job"}, now_))
        .last_success;
  }
  // Returns the locks and keys of all pages.
  std::string ListAll(ListRuns query) const {
    std::string listed;
    do {
      EXPECT_TRUE(Check(query).ok());
      const auto page = std::get<RunsView>(machine_->Answer(query, now_));
      for (const RunView& view : page.runs) {
        listed += view.resource + ":" + view.run.key + " ";
      }
      query.from = page.next;
    } while (!query.from.empty());
    return listed;
  }
  void ChangePolicy(NamespaceVerb verb, const PolicyPatch& patch = {}) {
    ASSERT_TRUE(Succeeded(Apply(ChangeNamespace{verb, name_space_, patch})));
  }

  std::unique_ptr<Machine> machine_ = std::make_unique<Machine>(kFeatureLevelMax);
  std::string principal_ = "ann";
  std::string name_space_ = "default";
  std::uint64_t index_ = 0;
  Timestamp now_{};
};

TEST_F(RunsTest, FiftyMachinesAroundTheFullHourRunItOnce) {
  int runs = 0;
  for (int machine = 0; machine < 50; ++machine) {
    const Id128 lease = Lock();
    const Outcome outcome = CheckHour(Seconds(machine - 25));
    if (const auto* due = std::get_if<RunDue>(&outcome)) {
      EXPECT_EQ(due->key, "2027-01-31T12:00:00Z/PT3600S");
      runs += Record(lease, due->key, due->remember).recorded ? 1 : 0;
    }
    Apply(Release{"job", lease});
  }
  EXPECT_EQ(runs, 1);
  EXPECT_TRUE(std::holds_alternative<RunDone>(CheckHour(kRunTestHour - Seconds(31))));
  EXPECT_EQ(std::get<RunDue>(CheckHour(kRunTestHour - Seconds(30))).key,
            "2027-01-31T13:00:00Z/PT3600S");
}

TEST_F(RunsTest, AWaiterLearnsThatItsOwnPeriodIsDoneAfterTheNextHasBegun) {
  const RunDue due = std::get<RunDue>(CheckHour({}));
  Record(Lock(), due.key, due.remember);
  const RunDone done = std::get<RunDone>(CheckHour(kRunTestHour, due.key));
  EXPECT_EQ(std::tie(done.key, done.owner, done.token), std::tuple(due.key, "host-a", 1U));
  EXPECT_TRUE(std::holds_alternative<RunDue>(CheckHour(kRunTestHour)));
}

TEST_F(RunsTest, OnlyTheHolderRecordsAndMayRepeatIt) {
  const Id128 first = Lock();
  EXPECT_EQ(Record(Hash128("other"), "a").cause, Cause::kNeverHeld);
  EXPECT_TRUE(Record(first, "a").recorded);
  Apply(Release{"job", first});
  Lock();
  EXPECT_TRUE(Record(first, "a").recorded);
  EXPECT_EQ(Record(first, "b").cause, Cause::kReleased);
  EXPECT_TRUE(IsDone("a"));
  EXPECT_FALSE(IsDone("b"));
}

TEST_F(RunsTest, RememberCountsFromTheSuccessAndNotFromItsRetry) {
  const Id128 lease = Lock();
  Pass(10);
  Record(lease, "a");
  Pass(4);
  Record(lease, "a");
  EXPECT_TRUE(IsDone("a"));
  Pass(1);
  EXPECT_FALSE(IsDone("a"));
}

TEST_F(RunsTest, TheLastSuccessStaysVisibleAfterItHasExpired) {
  PolicyPatch patch;
  patch.runs_per_tenant = 1;
  ChangePolicy(NamespaceVerb::kSet, patch);
  const Id128 lease = Lock();
  Record(lease, "b", Seconds(1));
  Record(lease, "a", Seconds(2));
  EXPECT_EQ(LastSuccess().value().remaining, Seconds(2));
  Pass(3);
  EXPECT_EQ(ListAll({"default"}), "job:a ");
  EXPECT_EQ(LastSuccess().value().remaining, Duration{});
  // It neither makes the job done, nor counts against the limit, nor passes for a retry.
  EXPECT_TRUE(std::holds_alternative<RunDue>(Apply(CheckRun{"job", "a", Seconds(5)})));
  Record(lease, "a", Seconds(1));
  EXPECT_TRUE(IsDone("a"));
  Pass(2);
  Record(lease, "c");
  EXPECT_EQ(ListAll({"default"}), "job:c ");
}

TEST_F(RunsTest, BelowLevelSevenAnExpiredRecordLeavesNothingBehind) {
  machine_ = std::make_unique<Machine>(6);
  Record(Lock(), "migration-7");
  EXPECT_EQ(LastSuccess().value().run.key, "migration-7");
  Pass(6);
  EXPECT_EQ(Saved().find("migration-7"), std::string::npos);
}

TEST_F(RunsTest, TheOldestOfTooManyExpiredRecordsGivesWay) {
  constexpr int kKept = 65'536;
  Applied applied;
  for (int job = 0; job <= kKept + 100; ++job) {
    Acquire acquire;
    acquire.resource = acquire.request_id = std::to_string(job);
    acquire.lease_id = Hash128(acquire.request_id);
    Batch batch{++index_, 1, now_ += Seconds(1), kRunTestNoon, {}};
    if (job <= kKept) {
      batch.commands = {
          {"ann", "default", acquire},
          {"ann", "default", RecordRun{acquire.resource, acquire.lease_id, "k", Seconds(1)}}};
    }
    machine_->Apply(batch, applied);
  }
  EXPECT_EQ(machine_->FindInconsistency(), "");
  EXPECT_EQ(ListAll({"default", "0"}), "");
  EXPECT_EQ(ListAll({"default", "65536"}), "65536:k ");
  EXPECT_EQ(ListAll({"default", "1"}).substr(0, 4), "1:k ");
}

TEST_F(RunsTest, AForgottenRunIsDueAgain) {
  const Id128 lease = Lock();
  Record(lease, "a");
  Record(lease, "b");
  EXPECT_TRUE(Succeeded(Apply(ForgetRun{"job", "b"})));
  EXPECT_FALSE(Succeeded(Apply(ForgetRun{"job", "b"})));
  EXPECT_FALSE(IsDone("b"));
  EXPECT_EQ(LastSuccess().value().run.key, "a");
}

TEST_F(RunsTest, AListIsInTheOrderOfLocksAndSuccesses) {
  for (const char* name : {"b/2", "a", "b/1", "c"}) {
    const Id128 lease = Lock(name);
    Apply(RecordRun{name, lease, "y", Seconds(5)});
    Apply(RecordRun{name, lease, "x", Seconds(5)});
  }
  for (const std::uint32_t page_size : {0U, 1U, 3U}) {
    EXPECT_EQ(ListAll({"default", "b/", false, page_size}), "b/1:y b/1:x b/2:y b/2:x ");
    EXPECT_EQ(ListAll({"default", "", true, page_size}), "a:x b/1:x b/2:x c:x ");
  }
  // A caller that may read only a prefix cannot leave it by means of a page token.
  EXPECT_EQ(ListAll({"default", "b/2", true, 0, "0@a"}), "b/2:x ");
  EXPECT_EQ(Check(ListRuns{"default", "", false, 0, "b"}).error().field, "page_token");
}

TEST_F(RunsTest, TheLimitRefusesAJobBeforeItRunsButNotOneThatWasDue) {
  PolicyPatch patch;
  patch.runs_per_tenant = 1;
  patch.holds_per_tenant = 1;
  ChangePolicy(NamespaceVerb::kSet, patch);
  const Id128 lease = Lock();
  EXPECT_TRUE(Record(lease, "a").recorded);
  EXPECT_EQ(std::get<Refused>(CheckHour({})).limit, "runs_per_tenant=1");
  EXPECT_TRUE(IsDone("a"));
  EXPECT_TRUE(Record(lease, "b").recorded);
  EXPECT_EQ(std::get<Refused>(Apply(RecordRun{"job", lease, "c", Seconds(5)})).code,
            RefusalCode::kTenantLimit);
  principal_ = "bob";
  EXPECT_TRUE(std::holds_alternative<RunDue>(CheckHour({})));
}

TEST_F(RunsTest, ARecoveryKeepsTheRecordsThatItFinds) {
  Record(Lock(), "a");
  Apply(machine_->PlanRecovery({}));
  EXPECT_TRUE(IsDone("a"));
}

TEST_F(RunsTest, RecordsGoWithTheirNamespace) {
  name_space_ = "batch";
  ChangePolicy(NamespaceVerb::kCreate);
  const Id128 lease = Lock();
  Record(lease, "migration-7", 1000 * kRunTestHour);
  Apply(Release{"job", lease});
  ChangePolicy(NamespaceVerb::kDelete);
  EXPECT_EQ(Saved().find("migration-7"), std::string::npos);
  ChangePolicy(NamespaceVerb::kCreate);
  EXPECT_FALSE(IsDone("migration-7"));
}

TEST(RunMessages, AnInvalidRequestNamesItsField) {
  const std::pair<CheckRun, const char*> cases[] = {
      {{"job"}, "key"},
      {{"job", "a"}, "remember"},
      {{"job", "a", Millis(999)}, "remember"},
      {{"job", "a", 3651 * Seconds(86'400)}, "remember"},
      {{"job", std::string(257, 'a'), Seconds(1)}, "key"},
      {{"job", "a\n", Seconds(1)}, "key"},
      {{"job", "", Seconds(1), Seconds(1)}, "remember"},
      {{"job", "", {}, Millis(1500)}, "period"},
      {{"job", "", {}, Seconds(-1)}, "period"},
      {{"job", "", {}, {}, {}, CallPeriod{}}, "period"},
      {{"job", "", {}, Seconds(1), {}, CallPeriod{{}, Calendar::kDay, "UTC"}}, "period"},
      {{"job", "", {}, {}, {}, CallPeriod{{}, Calendar::kDay}}, "time_zone"},
      {{"job", "", {}, Seconds(1), {}, CallPeriod{{}, Calendar::kNone, "UTC"}}, "time_zone"},
      {{"job", "", {}, Seconds(1), {}, CallPeriod{3651 * Seconds(86'400)}}, "elapsed"},
      {{"job", "", {}, 367 * Seconds(86'400)}, "period"}};
  for (const auto& [command, field] : cases) {
    EXPECT_EQ(Check(command).error().field, field);
  }
}

}  // namespace
}  // namespace holdfast::core
