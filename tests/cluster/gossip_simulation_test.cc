// Members that gossip, in single situations and virtual time.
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
    for (std::size_t member = 0; member < company_.size(); ++member) {
      company_.Start(member);
    }
    Pass(Seconds(20));
    company_.on_change = [this](std::size_t /*member*/, const gossip::Rumour& word) {
      deaths_ += word.state == gossip::State::kDead ? 1 : 0;
    };
  }
  void Pass(Duration time) { company_.scheduler().RunFor(time); }
  gossip::Ways WaysOf(std::size_t member) {
    return company_.At(member).WaysToFavoured(company_.scheduler().now());
  }

  Company company_{1, 8};
  int deaths_ = 0;
};

TEST_F(Gossip, ANodeThatOnlyOthersReachIsAliveAndNoRoute) {
  StartAll();
  company_.network.is_cut = [](std::size_t from, std::size_t to) { return from == 5 && to == 1; };
  Pass(Seconds(20));
  EXPECT_TRUE(company_.Agrees());
  EXPECT_EQ(deaths_, 0);
  EXPECT_THAT(WaysOf(5).bad, ElementsAre("machine-1"));
  EXPECT_THAT(WaysOf(6).good, UnorderedElementsAre("machine-0", "machine-1", "machine-2"));
  company_.network.is_cut = {};
  Pass(Seconds(20));
  EXPECT_EQ(WaysOf(5).good.size(), 3U);
}

TEST_F(Gossip, TheNearestNodeComesFirst) {
  company_.network.regions = 3;
  StartAll();
  EXPECT_EQ(WaysOf(4).good.front(), "machine-1");
  EXPECT_EQ(WaysOf(5).good.front(), "machine-2");
}

TEST_F(Gossip, TwoHalvesFindEachOtherAfterALongCut) {
  StartAll();
  company_.network.is_cut = [](std::size_t from, std::size_t to) { return (from < 4) != (to < 4); };
  Pass(Seconds(2 * 3600));
  EXPECT_EQ(company_.At(0).List({}).size(), 4U) << "the dead are forgotten";
  deaths_ = 0;
  company_.network.is_cut = {};
  Pass(Seconds(30));
  EXPECT_TRUE(company_.Agrees());
  EXPECT_EQ(deaths_, 0);
}

TEST_F(Gossip, OneThatStoodStillAccusesNobody) {
  StartAll();
  company_.Stall(5, Seconds(60));
  Pass(Seconds(70));
  EXPECT_EQ(company_.At(5).Count().suspicions, 0U);
  EXPECT_TRUE(company_.Agrees());
}

TEST_F(Gossip, AnotherKeyIsAnotherCompany) {
  for (std::size_t member = 0; member < company_.size(); ++member) {
    company_.SetKeys(member, std::string(gossip::Keys::kShortest, member == 7 ? 'b' : 'a'));
  }
  StartAll();
  EXPECT_EQ(company_.At(7).live_peers(), 0U);
  EXPECT_EQ(company_.At(0).live_peers(), 6U);
}

TEST(GossipTraffic, DoesNotGrowWithTheCompany) {
  const GossipFigures few = MeasureGossip(1, 40, Seconds(10));
  const GossipFigures many = MeasureGossip(1, 160, Seconds(10));
  EXPECT_TRUE(few.AreReached() && many.AreReached());
  EXPECT_LE(many.quiet_bytes, few.quiet_bytes);
  EXPECT_LE(many.quiet_bytes_max, few.quiet_bytes_max * 5 / 4);
}

}  // namespace
}  // namespace holdfast::sim
