#include "service/replication/etcd_monitor.h"

#include <gtest/gtest.h>

namespace holdfast::engine {
namespace {

class EtcdMonitorTest : public testing::Test {
 protected:
  void Check() {
    const BootTime now = monitor_.NextWake();
    ASSERT_TRUE(monitor_.BeginCheckIfDue(now));
    monitor_.EndCheck({{}, member_}, /*can_read=*/true, now);
  }

  EtcdMonitor monitor_{1000, Seconds(5), {}};
  journal::etcd::EndpointHealth member_;
};

TEST_F(EtcdMonitorTest, RunsOneCheckAtATimeWithOneCompactionReadAfterIt) {
  const journal::etcd::Layout layout("/t");
  EXPECT_FALSE(monitor_.TakeCompactionRead(layout).has_value());
  Check();
  EXPECT_TRUE(monitor_.TakeCompactionRead(layout).has_value());
  EXPECT_FALSE(monitor_.TakeCompactionRead(layout).has_value());
  EXPECT_FALSE(monitor_.BeginCheckIfDue(BootTime(Seconds(4))));
  EXPECT_TRUE(monitor_.BeginCheckIfDue(BootTime(Seconds(5))));
  EXPECT_FALSE(monitor_.BeginCheckIfDue(BootTime(Seconds(60))));
}

TEST_F(EtcdMonitorTest, TheSpaceInUseOfTheFullestMemberCounts) {
  member_.db_bytes = 999;
  member_.db_bytes_in_use = 899;
  Check();
  EXPECT_FALSE(monitor_.is_full());
  member_.db_bytes_in_use = 900;
  Check();
  EXPECT_TRUE(monitor_.is_full());
  member_.quota_bytes = 2000;
  Check();
  EXPECT_FALSE(monitor_.is_full());
  member_.no_space = true;
  Check();
  EXPECT_TRUE(monitor_.is_full());
}

TEST_F(EtcdMonitorTest, ADamagedMemberIsKnownUntilItIsReplaced) {
  member_.endpoint = "b";
  for (const auto& [member_id, count] : {std::pair(7U, 1U), {0U, 1U}, {8U, 0U}}) {
    member_.member_id = member_id;
    Check();
    monitor_.AdoptDamage({{7, "b", "key"}});
    EXPECT_EQ(monitor_.damaged_members().size(), count) << member_id;
  }
}

}  // namespace
}  // namespace holdfast::engine
