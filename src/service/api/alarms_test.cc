#include "service/api/alarms.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "holdfast/v1/admin.pb.h"
#include "service/core/limits.h"
#include "service/engine/status.h"

namespace holdfast::api {
namespace {

constexpr WallTime kAlarmTime{Seconds(10'000)};

std::vector<std::string> AlarmsOf(const engine::MemberStatus& member,
                                  v1::GetStatusResponse status = {}) {
  status.mutable_node()->set_name(member.name);
  AddAlarms(&member, kAlarmTime, status);
  std::vector<std::string> alarms;
  for (const v1::Alarm& alarm : status.alarms()) {
    EXPECT_FALSE(alarm.message().empty() || alarm.next_step().empty()) << alarm.code();
    alarms.push_back(alarm.code() + " " + alarm.subject());
  }
  return alarms;
}

journal::etcd::EndpointHealth& AddHealthyEndpoint(engine::MemberStatus& member) {
  journal::etcd::EndpointHealth& etcd = member.store.emplace_back();
  etcd.endpoint = "e" + std::to_string(member.store.size() - 1);
  etcd.answers = true;
  return etcd;
}

TEST(Alarms, ANodeOfAnEarlierReleaseIsNamed) {
  engine::MemberStatus member;
  member.name = "a";
  member.feature_level = core::kFeatureLevelMin;
  for (const auto& [name, level] :
       {std::pair{"a", 7U}, {"b", 7U}, {"c", 6U}, {"d", core::kFeatureLevelMax}}) {
    engine::PeerState& added = member.peers.emplace_back();
    added.name = name;
    added.alive = true;
    added.record.feature_level_max = level;
  }
  EXPECT_EQ(AlarmsOf(member),
            (std::vector<std::string>{"FEATURE_LEVEL_HELD_BACK b", "NODE_TOO_OLD c"}));
  member.feature_level = core::kFeatureLevelMax;
  EXPECT_EQ(AlarmsOf(member), (std::vector<std::string>{"NODE_TOO_OLD b", "NODE_TOO_OLD c"}));
}

TEST(Alarms, ANodeThatIsDownAndOwesTheBackupIsNamed) {
  engine::MemberStatus member;
  member.feature_level = core::kFeatureLevelMin;
  engine::PeerState& peer = member.peers.emplace_back();
  peer.name = "b";
  peer.record.feature_level_max = core::kFeatureLevelMax;
  peer.record.upgrade_backup = engine::UpgradeBackup::kMissing;
  EXPECT_EQ(AlarmsOf(member),
            (std::vector<std::string>{"NODE_DOWN b", "FEATURE_LEVEL_HELD_BACK b"}));
}

TEST(Alarms, DamageNamesItsMachine) {
  engine::MemberStatus member;
  engine::PeerState& peer = member.peers.emplace_back();
  peer.record.feature_level_max = core::kFeatureLevelMax;
  peer.name = "b";
  peer.record.address = "192.0.2.2:7430";
  peer.record.damaged_snapshots = 1;
  peer.alive = peer.is_behind = true;
  member.damaged_members = {{7, "192.0.2.2:7432", "/log/\xb1"}};
  EXPECT_EQ(AlarmsOf(member), (std::vector<std::string>{"NODE_BEHIND b", "SNAPSHOT_DAMAGED b",
                                                        "ETCD_MEMBER_DAMAGED 192.0.2.2:7432"}));
  v1::GetStatusResponse status;
  AddAlarms(&member, kAlarmTime, status);
  EXPECT_NE(status.alarms(2).message().find("on machine b has a damaged copy of /log/\\xb1"),
            std::string::npos);
}

TEST(Alarms, EachProblemOfAStatusRaisesOne) {
  v1::GetStatusResponse status;
  engine::MemberStatus member;
  member.name = "n0";
  member.peers.resize(2);
  member.peers[0].name = "n0";  // A node that responds is not down, whatever its record says.
  member.peers[1].name = "n1";
  member.peers[1].alive = true;
  member.peers[1].record.feature_level_max = core::kFeatureLevelMax;
  AddHealthyEndpoint(member);
  status.mutable_expiry_lag()->set_nanos(200'000'000);
  EXPECT_EQ(AlarmsOf(member, status), std::vector<std::string>{});

  status.set_problem("there is no leader");
  member.peers[1].alive = false;
  member.name_used_at = "clone:7430";
  member.unconfirmed_entry = 7;
  member.store[0].reports = {"NOSPACE"};
  AddHealthyEndpoint(member).answers = false;
  AddHealthyEndpoint(member).skipped = true;
  AddHealthyEndpoint(member).access_problem = "permission denied";
  AddHealthyEndpoint(member).advice = "this version has known bugs";
  AddHealthyEndpoint(member).advice = "this version has known bugs";
  member.store_full = true;
  member.compaction.overdue = true;
  member.compaction.stall = Seconds(1);
  status.mutable_grants_blocked_for()->set_nanos(1);
  status.mutable_expiry_lag()->set_seconds(1);
  EXPECT_EQ(AlarmsOf(member, status),
            (std::vector<std::string>{
                "NOT_SERVING n0", "NODE_DOWN n1", "NODE_NAME_IN_USE n0", "RESTORE_UNCHECKED n0",
                "ETCD_MEMBER_UNHEALTHY e0", "ETCD_MEMBER_DOWN e1", "ETCD_ENDPOINT_SKIPPED e2",
                "ETCD_ACCESS_DENIED e3", "ETCD_ADVISORY e4", "ETCD_FULL ", "ETCD_NOT_COMPACTED ",
                "ETCD_COMPACTION_STALLS ", "GRANTS_BLOCKED ", "EXPIRY_LAG "}));
}

TEST(Alarms, OnlyTheOperatorOfAnExternalEtcdIsToldToChangeItsFlags) {
  engine::MemberStatus member;
  AddHealthyEndpoint(member).advice = "this version has known bugs";
  member.store_full = true;
  member.compaction.overdue = true;
  member.compaction.stall = Seconds(1);
  for (const bool has_own_etcd : {false, true}) {
    member.has_own_etcd = has_own_etcd;
    v1::GetStatusResponse status;
    AddAlarms(&member, kAlarmTime, status);
    ASSERT_EQ(status.alarms_size(), 4);
    for (const v1::Alarm& alarm : status.alarms()) {
      const std::string& step = alarm.next_step();
      const bool is_for_external =
          step.find("--") != std::string::npos || step.find("external") != std::string::npos;
      EXPECT_NE(is_for_external, has_own_etcd) << alarm.code() << ": " << step;
    }
  }
}

TEST(Alarms, OnlyRecentUnplannedFailoversCount) {
  engine::MemberStatus member;
  const auto add = [&](const char* cause, Duration age) {
    member.leader_changes.push_back({.at = kAlarmTime - age, .cause = {cause}});
  };
  add("STEP_DOWN", Seconds(1));
  add("SHUTDOWN", Seconds(1));
  add("LEADER_SILENT", Seconds(901));
  add("LEADER_SILENT", -Seconds(901));  // The clock was ahead then.
  for (int i = 0; i < 3; ++i) {
    add("LEADER_SILENT", Seconds(60));
  }
  EXPECT_EQ(AlarmsOf(member), std::vector<std::string>{});
  add("RESTART", Seconds(899));
  EXPECT_EQ(AlarmsOf(member), std::vector<std::string>{"FREQUENT_FAILOVERS "});
}

TEST(Alarms, IdentitiesAreComparedWithEveryNodeThatKnowsTheSameImports) {
  auth::FileIdentities files;
  files.replaced_at = 2;
  engine::MemberStatus member;
  member.identities_revision = 3;
  member.file_identities = Hash128("ours");
  for (const std::uint64_t revision : {1U, 2U, 3U, 4U}) {
    engine::PeerState& peer = member.peers.emplace_back();
    peer.record.feature_level_max = core::kFeatureLevelMax;
    peer.name = std::to_string(revision);
    peer.alive = true;
    peer.record.identities_revision = revision;
    peer.record.file_identities = Hash128("theirs");
  }
  EXPECT_EQ(NodesWithOtherIdentities(&member, files), (std::vector<std::string>{"2", "3"}));
}

TEST(Alarms, AnEtcdWithoutCompactionIsReportedWithTheDaysThatAreLeft) {
  engine::MemberStatus member;
  member.compaction = {true, Seconds(600), true, std::chrono::days(21)};
  v1::GetStatusResponse status;
  AddAlarms(&member, kAlarmTime, status);
  ASSERT_EQ(status.alarms_size(), 1);
  EXPECT_TRUE(status.alarms(0).message().ends_with("in about 21 days"));
}

}  // namespace
}  // namespace holdfast::api
