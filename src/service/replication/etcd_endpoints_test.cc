#include "service/replication/etcd_endpoints.h"

#include <string>
#include <string_view>
#include <vector>

#include <gtest/gtest.h>

#include "service/replication/etcd_layout.h"

namespace holdfast::journal::etcd {
namespace {

constexpr Id128 kKnownLog{1};
constexpr BootTime kCompared{Seconds(1)};
constexpr BootTime kAfterWaiting{EndpointSet::kComparisonTimeout + Seconds(2)};

// In `what`, '-' is a silent endpoint, and a letter names a cluster. The cluster 'A' has the known
// log, another capital letter has another log, and a small letter has none.
Answer ResponseOf(char what, Revision revision = 100) {
  if (what == '-') {
    return Failure{Certainty::kUnknown, Error{ErrorCode::kUnavailable, "no response", {}, {}}};
  }
  const auto cluster_id = static_cast<std::uint64_t>(what);
  TxnResult result{cluster_id, revision, true, {{}}};
  if (what < 'a') {
    const ClusterRecord record{1, what == 'A' ? kKnownLog : Id128{2}, cluster_id, {}, 0};
    result.gets[0].push_back({"/t/cluster", EncodeRecord(record), 1, 1});
  }
  return result;
}

void ProbeAll(EndpointSet& set, std::string_view endpoints, BootTime now) {
  for (std::size_t i = 0; i < endpoints.size(); ++i) {
    set.EndProbe(set.BeginProbe(i), ResponseOf(endpoints[i]), now);
  }
}

EndpointSet Compared(std::string_view endpoints, const Id128& log_id = {}) {
  EndpointSet set({std::vector<std::string>(endpoints.size(), "etcd"), "/t/", false, {log_id}}, {});
  ProbeAll(set, endpoints, kCompared);
  return set;
}

// Returns the cluster that is chosen at once and after waiting, with '?' for none.
std::string ChoicesAmong(std::string_view endpoints, const Id128& log_id = {}) {
  EndpointSet set = Compared(endpoints, log_id);
  std::string choices(1, set.decided() ? endpoints[set.current()] : '?');
  ProbeAll(set, endpoints, kAfterWaiting);
  return choices + (set.decided() ? endpoints[set.current()] : '?');
}

// Sends one call, and returns whether its caller gets the response as it is.
bool IsPassedOn(EndpointSet& set, const Answer& response) {
  Answer answer = response;
  set.EndCall(set.BeginCall(), answer, kCompared);
  const auto* failure = std::get_if<Failure>(&answer);
  return failure == nullptr || failure->certainty != Certainty::kUnknown;
}

TEST(EndpointSet, ADamagedValueIsPassedOnOnlyIfEveryMemberHasIt) {
  EndpointSet set = Compared("AAA");
  const auto damaged_members = [&set] {
    std::vector<EndpointHealth> health(3);
    set.EndHealthCheck(health, std::vector<Duration>(3));
    return std::ranges::count(health, std::string("/t/cluster"), &EndpointHealth::damaged_key);
  };
  Answer damaged = ResponseOf('A');
  std::get<TxnResult>(damaged).gets[0][0].value[3] ^= 1;
  EXPECT_FALSE(IsPassedOn(set, damaged));
  EXPECT_TRUE(IsPassedOn(set, ResponseOf('A')));
  EXPECT_EQ(damaged_members(), 1);

  set = Compared("AAA");
  EXPECT_FALSE(IsPassedOn(set, damaged));
  EXPECT_FALSE(IsPassedOn(set, damaged));
  EXPECT_EQ(damaged_members(), 0) << "the third member may have the same value";
  EXPECT_TRUE(IsPassedOn(set, damaged));
  EXPECT_EQ(damaged_members(), 0) << "no disk is at fault";
}

TEST(EtcdDamage, AKeyIsMissingOnlyIfTheResponseShowsThatItMustExist) {
  const Layout layout("/t");
  const Txn list{{},
                 {Get{layout.Epoch(), {}}, Get{layout.Trim(), {}}, Get{layout.Floor(), {}},
                  Get{layout.Slot(3), layout.Slot(99)}},
                 {}};
  const auto find = [&](std::vector<KeyValue> pairs, const std::vector<std::uint64_t>& indexes) {
    for (const std::uint64_t index : indexes) {
      Entry entry;
      entry.index = index;
      pairs.push_back({layout.Slot(index), EncodeEntry(entry)});
    }
    return FindDamagedKey(layout, {1, 1, true, {pairs}}, ExpectedKeysOf(layout, list));
  };
  const KeyValue epoch{layout.Epoch(), EncodeRecord(EpochRecord{})};
  const KeyValue trim{layout.Trim(), EncodeRecord(TrimRecord{7})};
  const KeyValue floor{layout.Floor(), EncodeRecord(FloorRecord{})};
  EXPECT_EQ(find({epoch, trim, floor}, {5, 7, 8}), "");
  EXPECT_EQ(find({epoch, trim, floor}, {8}), layout.Slot(7));
  EXPECT_EQ(find({epoch, trim, floor}, {7, 9}), layout.Slot(8));
  EXPECT_EQ(find({epoch, trim}, {7}), layout.Floor());
  EXPECT_EQ(find({epoch}, {}), "");
}

TEST(EndpointSet, ANewNodeCreatesALogOnlyWhereMostEndpointsAgree) {
  EXPECT_EQ(ChoicesAmong("aaa"), "aa");
  EXPECT_EQ(ChoicesAmong("baa"), "aa");
  EXPECT_EQ(ChoicesAmong("-aa"), "?a");
  EXPECT_EQ(ChoicesAmong("-a"), "?a");
  for (const char* endpoints : {"b--", "ab-", "abc", "ab", "---", "bbA"}) {
    EXPECT_EQ(ChoicesAmong(endpoints), "??") << endpoints;
  }
}

TEST(EndpointSet, ANewNodeJoinsTheLogThatExists) {
  for (const char* endpoints : {"bAA", "BAA", "-AA", "bA", "bcA"}) {
    EXPECT_EQ(ChoicesAmong(endpoints), "AA") << endpoints;
  }
  EXPECT_EQ(ChoicesAmong("-A"), "?A");
  for (const char* endpoints : {"--A", "b-A", "B-A"}) {
    EXPECT_EQ(ChoicesAmong(endpoints), "??") << endpoints;
  }
}

TEST(EndpointSet, ANodeThatKnowsItsLogLooksForIt) {
  for (const char* endpoints : {"bbA", "BBA", "--A"}) {
    EXPECT_EQ(ChoicesAmong(endpoints, kKnownLog), "AA") << endpoints;
  }
  EXPECT_EQ(ChoicesAmong("b--", kKnownLog), "??");
  EXPECT_EQ(ChoicesAmong("b-", kKnownLog), "??");
  EXPECT_EQ(ChoicesAmong("bbb", kKnownLog), "bb") << "the node must learn that its log is gone";
  EXPECT_EQ(ChoicesAmong("bb-", kKnownLog), "?b");
}

TEST(EndpointSet, SkipsAnEndpointUntilItIsAMemberAgain) {
  EndpointSet set = Compared("AAA");
  EXPECT_FALSE(IsPassedOn(set, ResponseOf('b')));
  for (int i = 0; i < 6; ++i) {
    EXPECT_NE(set.current(), 0U);
    IsPassedOn(set, ResponseOf('-'));
  }
  std::vector<EndpointHealth> health(3);
  health[0].answers = true;
  health[0].no_space = true;
  set.EndHealthCheck(health, std::vector<Duration>(3));
  EXPECT_TRUE(health[0].skipped);
  EXPECT_FALSE(health[0].no_space) << "what another etcd reports must not stop our grants";
  ProbeAll(set, "A--", kCompared);
  EXPECT_EQ(set.current(), 0U);
}

TEST(EndpointSet, OneBadMemberIsHiddenAndAMajorityIsNot) {
  const Answer corrupt = Failure{Certainty::kFatal, Error{ErrorCode::kCorrupt, "corrupt", {}, {}}};
  for (const Answer& bad : {corrupt, ResponseOf('A', 99)}) {
    EndpointSet set = Compared("AAA");
    EXPECT_FALSE(IsPassedOn(set, bad));
    EXPECT_TRUE(IsPassedOn(set, ResponseOf('A')));
    EXPECT_TRUE(IsPassedOn(set, bad));
  }
  EndpointSet set = Compared("AAA");
  EXPECT_FALSE(IsPassedOn(set, ResponseOf('b')));
  EXPECT_FALSE(IsPassedOn(set, ResponseOf('b'))) << "the third still leads to our etcd";
  EXPECT_TRUE(IsPassedOn(set, ResponseOf('b')));
}

TEST(EndpointSet, AStaleCopyIsSkippedEvenIfItIsTheFirstToRespondAfterARestart) {
  EndpointSet set({{"copy", "e1", "e2"}, "/t/", false, {kKnownLog, 500}}, {});
  ProbeAll(set, "A--", kCompared);
  EXPECT_FALSE(IsPassedOn(set, ResponseOf('A')));
  EXPECT_TRUE(IsPassedOn(set, ResponseOf('A', 500)));
}

TEST(EndpointSet, MovesOnAfterAFailureUnlessALaterCallWasAnswered) {
  EndpointSet set = Compared("AAA");
  const EndpointSet::Ticket lost = set.BeginCall();
  EXPECT_TRUE(IsPassedOn(set, ResponseOf('A')));
  Answer timeout = ResponseOf('-');
  set.EndCall(lost, timeout, kCompared);
  EXPECT_EQ(set.current(), 0U);
  IsPassedOn(set, timeout);
  EXPECT_EQ(set.current(), 1U);
}

}  // namespace
}  // namespace holdfast::journal::etcd
