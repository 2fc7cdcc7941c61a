// Tests groups of gossip members in specific scenarios, in virtual time.
#include "tools/sim/gossip_simulation.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "tools/sim/gossip_run.h"

namespace holdfast::sim {
namespace {

using ::testing::ElementsAre;
using ::testing::UnorderedElementsAre;

class Gossip : public ::testing::Test {
 protected:
  void StartAll() {
    for (std::size_t member = 0; member < simulation_.size(); ++member) {
      simulation_.Start(member);
    }
    RunFor(Seconds(20));
    simulation_.on_change = [this](std::size_t /*member*/, const gossip::Update& update) {
      deaths_ += update.state == gossip::State::kDead ? 1 : 0;
    };
  }
  void RunFor(Duration time) { simulation_.scheduler().RunFor(time); }
  gossip::NodeAddresses NodeAddressesOf(std::size_t member) {
    return simulation_.At(member).GetNodeAddresses(simulation_.scheduler().now());
  }

  GossipSimulation simulation_{1, 8};
  int deaths_ = 0;
};

TEST_F(Gossip, ANodeThatOnlyOthersReachIsAliveButUnreachable) {
  StartAll();
  simulation_.network.is_partitioned = [](std::size_t from, std::size_t to) {
    return from == 5 && to == 1;
  };
  RunFor(Seconds(20));
  EXPECT_TRUE(simulation_.HasConverged());
  EXPECT_EQ(deaths_, 0);
  EXPECT_THAT(NodeAddressesOf(5).unreachable, ElementsAre("machine-1"));
  EXPECT_THAT(NodeAddressesOf(6).reachable,
              UnorderedElementsAre("machine-0", "machine-1", "machine-2"));
  simulation_.network.is_partitioned = {};
  RunFor(Seconds(20));
  EXPECT_EQ(NodeAddressesOf(5).reachable.size(), 3U);
}

TEST_F(Gossip, TheNearestNodeComesFirst) {
  simulation_.network.regions = 3;
  StartAll();
  EXPECT_EQ(NodeAddressesOf(4).reachable.front(), "machine-1");
  EXPECT_EQ(NodeAddressesOf(5).reachable.front(), "machine-2");
}

TEST_F(Gossip, TwoHalvesRejoinAfterALongPartition) {
  StartAll();
  simulation_.network.is_partitioned = [](std::size_t from, std::size_t to) {
    return (from < 4) != (to < 4);
  };
  RunFor(Seconds(2 * 3600));
  EXPECT_EQ(simulation_.At(0).List({}).size(), 4U) << "the dead are forgotten";
  deaths_ = 0;
  simulation_.network.is_partitioned = {};
  RunFor(Seconds(30));
  EXPECT_TRUE(simulation_.HasConverged());
  EXPECT_EQ(deaths_, 0);
}

TEST_F(Gossip, AStalledMemberSuspectsNobody) {
  StartAll();
  simulation_.Stall(5, Seconds(60));
  RunFor(Seconds(70));
  EXPECT_EQ(simulation_.At(5).GetStats().suspicions, 0U);
  EXPECT_TRUE(simulation_.HasConverged());
}

TEST_F(Gossip, AMemberWithAnotherKeyCannotJoin) {
  for (std::size_t member = 0; member < simulation_.size(); ++member) {
    simulation_.SetKeys(member,
                        std::string(gossip::Keyring::kMinKeyLength, member == 7 ? 'b' : 'a'));
  }
  StartAll();
  EXPECT_EQ(simulation_.At(7).live_peers(), 0U);
  EXPECT_EQ(simulation_.At(0).live_peers(), 6U);
}

TEST(GossipTraffic, DoesNotGrowWithTheGroup) {
  const GossipMeasurements few = MeasureGossip(1, 40, Seconds(10));
  const GossipMeasurements many = MeasureGossip(1, 160, Seconds(10));
  EXPECT_TRUE(few.MeetsTargets() && many.MeetsTargets());
  EXPECT_LE(many.quiet_bytes, few.quiet_bytes);
  EXPECT_LE(many.quiet_bytes_max, few.quiet_bytes_max * 5 / 4);
}

}  // namespace
}  // namespace holdfast::sim
