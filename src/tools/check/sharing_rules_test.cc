// The rules of shared locks against mistakes that no planted bug makes. Each test runs a history on
// the real state machine, and falsifies the result of its last batch.
#include <functional>
#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "service/core/machine.h"
#include "tools/check/history_checker.h"

namespace holdfast::check {
namespace {

using Bodies = std::vector<core::CommandBody>;

constexpr core::Share kReader{};
constexpr core::Share kOneOfTwo{.limit = 2};
constexpr std::nullopt_t kWriter = std::nullopt;

Id128 IdOf(std::uint8_t number) {
  Id128 id{};
  id[0] = number;
  return id;
}

core::Acquire Ask(std::uint8_t lease, std::optional<core::Share> share, Duration wait = {},
                  const Id128& session = {}) {
  core::Acquire acquire;
  acquire.resource = "a";
  acquire.request_id = "r" + std::to_string(lease);
  acquire.ttl = IsZero(session) ? Seconds(10) : Duration{};
  acquire.session = session;
  acquire.wait = wait;
  acquire.lease_id = IdOf(lease);
  acquire.share = share;
  return acquire;
}

core::Acquire& AcquireIn(core::Batch& batch) {
  return std::get<core::Acquire>(batch.commands.back().body);
}

core::Granted& GrantIn(core::Applied& applied) {
  return std::get<core::Granted>(applied.outcomes.back());
}

class SharingRulesTest : public testing::Test {
 protected:
  using Falsify = std::function<void(core::Batch&, core::Applied&)>;

  void SetUp() override { Run({core::SetFeatureLevel{core::kSharedLocksLevel}}); }

  // One checker sees the true batch, and must accept it. Returns what the other one says.
  std::string Run(const Bodies& bodies, const Falsify& falsify = {}, Duration step = {}) {
    core::Batch batch;
    batch.index = ++index_;
    batch.time = machine_.now() + step;
    for (const core::CommandBody& body : bodies) {
      batch.commands.push_back({"p", "default", body});
    }
    core::Applied applied;
    machine_.Apply(batch, applied);
    EXPECT_EQ(informed_.Observe(batch, applied, machine_.HasBacklog()), "");
    if (falsify) {
      falsify(batch, applied);
    }
    return deceived_.Observe(batch, applied, machine_.HasBacklog());
  }

  void ExpectCaught(const std::string& rule, const Bodies& bodies, const Falsify& falsify) {
    const std::string violation = Run(bodies, falsify);
    EXPECT_TRUE(violation.starts_with(rule)) << violation;
  }

  // The first holder expires, and its lock-delay of 10 s has begun.
  void ExpireFirstHolder() {
    for (int second = 0; second < 12; ++second) {
      Run({}, {}, Seconds(1));
    }
  }

  Id128 OpenSession() {
    core::OpenSession open;
    open.request_id = "session";
    open.ttl = Seconds(10);
    open.DrawnId() = IdOf(100);
    Run({open});
    return IdOf(100);
  }

 private:
  std::uint64_t index_ = 0;
  core::Machine machine_;
  HistoryChecker informed_;
  HistoryChecker deceived_;
};

TEST_F(SharingRulesTest, WriterBesideReader) {
  Run({Ask(1, kReader)});
  ExpectCaught("I1", {Ask(2, kReader)},
               [](core::Batch& batch, core::Applied&) { AcquireIn(batch).share.reset(); });
}

TEST_F(SharingRulesTest, ReaderIsGrantedAsWriter) {
  ExpectCaught("H1", {Ask(1, kWriter)},
               [](core::Batch& batch, core::Applied&) { AcquireIn(batch).share = kReader; });
}

TEST_F(SharingRulesTest, RetryIsToldAnotherGeneration) {
  Run({Ask(1, kReader), Ask(2, kReader)});
  ExpectCaught("H7", {Ask(2, kReader)},
               [](core::Batch&, core::Applied& applied) { ++GrantIn(applied).shared->generation; });
}

TEST_F(SharingRulesTest, GenerationOutlivesItsLastHolder) {
  Run({Ask(1, kReader), core::Release{"a", IdOf(1)}});
  ExpectCaught("H7", {Ask(2, kReader)},
               [](core::Batch&, core::Applied& applied) { --GrantIn(applied).shared->generation; });
}

TEST_F(SharingRulesTest, RetryWithAnotherLimit) {
  Run({Ask(1, kOneOfTwo)});
  ExpectCaught("I6", {Ask(1, kOneOfTwo)},
               [](core::Batch& batch, core::Applied&) { ++AcquireIn(batch).share->limit; });
}

TEST_F(SharingRulesTest, DelayedHoldKeepsItsPermit) {
  Run({Ask(1, kOneOfTwo)});
  ExpireFirstHolder();
  ExpectCaught("H2: 3 permits", {Ask(2, kReader)}, [](core::Batch& batch, core::Applied&) {
    AcquireIn(batch).share = core::Share{.limit = 5, .permits = 2};
  });
}

TEST_F(SharingRulesTest, DelayedReaderBlocksWriter) {
  Run({Ask(1, kReader)});
  ExpireFirstHolder();
  ExpectCaught("the lock-delay", {Ask(2, kReader)},
               [](core::Batch& batch, core::Applied&) { AcquireIn(batch).share.reset(); });
}

TEST_F(SharingRulesTest, MoreHoldersThanThePolicyAllows) {
  core::ChangeNamespace change{core::NamespaceVerb::kSet, "default", {}};
  change.patch.holders_per_resource = 2;
  Run({change}, [](core::Batch&, core::Applied& applied) {
    std::get<core::NamespaceChanged>(applied.outcomes[0]).policy.holders_per_resource = 1;
  });
  EXPECT_NE(Run({Ask(1, kReader), Ask(2, kReader)}).find("holders_per_resource"),
            std::string::npos);
}

TEST_F(SharingRulesTest, SlotIsNotTheLowest) {
  ExpectCaught("H8: slot 1 is granted while a lower one is free", {Ask(1, kOneOfTwo)},
               [](core::Batch&, core::Applied& applied) { applied.events[0].shared->slot = 1; });
}

TEST_F(SharingRulesTest, GrantHasAnotherSlotThanItsEvent) {
  ExpectCaught("H8", {Ask(1, kOneOfTwo)},
               [](core::Batch&, core::Applied& applied) { GrantIn(applied).shared->slot = 1; });
}

TEST_F(SharingRulesTest, EventMiscountsHolders) {
  Run({Ask(1, kReader), Ask(2, kReader)});
  ExpectCaught("H1: an event miscounts", {core::Release{"a", IdOf(1)}},
               [](core::Batch&, core::Applied& applied) { ++applied.events[0].shared->holders; });
}

TEST_F(SharingRulesTest, RequestThatFitsIsRefused) {
  Run({Ask(1, kReader)});
  ExpectCaught("I9: a request is refused as HELD", {Ask(2, kWriter)},
               [](core::Batch& batch, core::Applied&) { AcquireIn(batch).share = kReader; });
}

TEST_F(SharingRulesTest, RequestThatFitsIsQueued) {
  Run({Ask(1, kReader)});
  ExpectCaught("I9: a request is queued", {Ask(2, kWriter, Seconds(5))},
               [](core::Batch& batch, core::Applied&) { AcquireIn(batch).share = kReader; });
}

TEST_F(SharingRulesTest, RetryOfARefusalNeedsNoReason) {
  Run({Ask(1, kReader), Ask(2, kWriter), core::Release{"a", IdOf(1)}});
  EXPECT_EQ(Run({Ask(2, kWriter)}), "");
}

TEST_F(SharingRulesTest, OnlyAShortWaitEndsInAFinalGrant) {
  Run({Ask(1, kWriter), Ask(2, kReader, Seconds(5))});
  Run({Ask(3, kReader, Seconds(5))}, {}, Millis(1));
  Run({}, {}, Seconds(1));
  ExpectCaught(
      "H5: the grant of default/a must be provisional", {core::Release{"a", IdOf(1)}},
      [](core::Batch&, core::Applied& applied) {
        EXPECT_FALSE(std::get<core::Granted>(applied.resolutions.at(1).outcome).provisional);
        std::get<core::Granted>(applied.resolutions[0].outcome).provisional = false;
      });
}

TEST_F(SharingRulesTest, SessionWaitsForAnUpgrade) {
  const Id128 session = OpenSession();
  Run({Ask(1, kReader, {}, session)});
  ExpectCaught("H9", {Ask(2, kWriter, Seconds(5))},
               [&](core::Batch& batch, core::Applied&) { AcquireIn(batch).session = session; });
}

TEST_F(SharingRulesTest, SessionReadsWhileItsWriterIsDetached) {
  const Id128 session = OpenSession();
  Run({Ask(1, kReader), Ask(2, kWriter, Seconds(5), session), core::Detach{1, 1}});
  ExpectCaught("H9", {Ask(3, kReader)},
               [&](core::Batch& batch, core::Applied&) { AcquireIn(batch).session = session; });
}

TEST_F(SharingRulesTest, BreakOfOneHolderRevokesAll) {
  Run({Ask(1, kReader), Ask(2, kReader)});
  ExpectCaught("I7: a lease of default/a is revoked", {core::Break{"a", "test"}},
               [](core::Batch& batch, core::Applied&) {
                 std::get<core::Break>(batch.commands[0].body).token = 1;
               });
}

TEST_F(SharingRulesTest, BreakOfAllHoldersRevokesOne) {
  Run({Ask(1, kReader), Ask(2, kReader)});
  ExpectCaught("I7: a break of default/a misses token 2", {core::Break{"a", "test"}},
               [](core::Batch&, core::Applied& applied) { applied.events.pop_back(); });
}

TEST_F(SharingRulesTest, ReaderWithoutSlotIsBrokenAtOnce) {
  core::ChangeNamespace change{core::NamespaceVerb::kSet, "default", {}};
  change.patch.protection = core::Guarantee::kFenced;
  Run({change, Ask(1, kReader), Ask(2, kOneOfTwo)});
  core::Break stop{.resource = "a", .reason = "test", .now = true, .token = 2};
  EXPECT_EQ(Run({stop}), "") << "the guard of its slot rejects this holder";
  stop.token = 1;
  stop.unsafe = true;
  ExpectCaught("I7: a break ends a lease at once", {stop}, [](core::Batch& batch, core::Applied&) {
    std::get<core::Break>(batch.commands[0].body).unsafe = false;
  });
}

}  // namespace
}  // namespace holdfast::check
