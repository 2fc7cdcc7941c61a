#include "service/api/alarms.h"

#include <string>
#include <vector>

#include <gtest/gtest.h>

#include "holdfast/v1/admin.pb.h"

namespace holdfast::api {
namespace {

std::vector<std::string> AlarmsOf(v1::GetStatusResponse status) {
  AddAlarms(status);
  std::vector<std::string> alarms;
  for (const v1::Alarm& alarm : status.alarms()) {
    EXPECT_FALSE(alarm.message().empty() || alarm.next_step().empty()) << alarm.code();
    alarms.push_back(alarm.code() + " " + alarm.subject());
  }
  return alarms;
}

TEST(Alarms, EachProblemOfAStatusRaisesOne) {
  v1::GetStatusResponse status;
  v1::NodeStatus& node = *status.mutable_node();
  node.set_name("n0");
  node.add_nodes()->set_name("n0");  // A node that responds is not down, whatever its record says.
  v1::PeerStatus& peer = *node.add_nodes();
  peer.set_name("n1");
  peer.set_alive(true);
  v1::EtcdStatus& etcd = *node.add_etcd();
  etcd.set_endpoint("e0");
  etcd.set_answers(true);
  status.mutable_expiry_lag()->set_nanos(200'000'000);
  EXPECT_EQ(AlarmsOf(status), std::vector<std::string>{});

  status.set_problem("there is no leader");
  peer.set_alive(false);
  etcd.add_reports("NOSPACE");
  node.add_etcd()->set_endpoint("e1");
  node.set_etcd_full(true);
  status.mutable_grants_blocked_for()->set_nanos(1);
  status.mutable_expiry_lag()->set_seconds(1);
  EXPECT_EQ(AlarmsOf(status),
            (std::vector<std::string>{"NOT_SERVING n0", "NODE_DOWN n1", "ETCD_MEMBER_UNHEALTHY e0",
                                      "ETCD_MEMBER_DOWN e1", "ETCD_FULL ", "GRANTS_BLOCKED ",
                                      "EXPIRY_LAG "}));
}

}  // namespace
}  // namespace holdfast::api
