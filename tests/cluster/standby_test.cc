// Tests callers that reach a standby and not the leader: quota agents, and other regions.
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include <gtest/gtest.h>

#include "service/quota/coordinator.h"
#include "tests/cluster/cluster_steps.h"
#include "tests/cluster/region_fixture.h"

namespace holdfast::sim {
namespace {

engine::Reply CallNode(Cluster& cluster, int node, EngineRequest request,
                       engine::Source source = engine::Source::kClient) {
  std::optional<engine::Reply> reply;
  const auto keep = [&](engine::Reply&& any) { reply = std::move(any); };
  cluster.Serve(node, std::move(request), keep, source);
  EXPECT_TRUE(cluster.RunUntil([&] { return reply.has_value(); }, Seconds(5)));
  return reply.has_value() ? std::move(*reply) : engine::Reply{};
}

TEST(IdentitiesAtStandby, AChangeFailsNoRequestInFlightButLaterOnesOfTheOldRevision) {
  Cluster cluster{1, 2};
  engine::StartAll(cluster, 1);
  cluster.Start(1);
  cluster.RunFor(Seconds(2));
  const auto is_served = [&](std::uint64_t revision) {
    bool has_view = false;
    const auto keep = [&](engine::Reply&& reply) {
      has_view = std::holds_alternative<core::View>(reply.answer);
    };
    cluster.Serve(1, core::Query(core::ListNamespaces{}), keep, engine::Source::kClient, revision);
    cluster.RunFor(engine::IdentityGate::kGrace);
    return has_view;
  };
  CallNode(cluster, 0, core::Command{"admin", "", core::ChangeIdentity{.name = "app"}});
  EXPECT_TRUE(is_served(0));
  EXPECT_FALSE(is_served(0));
  EXPECT_TRUE(is_served(1));
  cluster.Kill(0);
  ASSERT_TRUE(cluster.RunUntil([&] { return cluster.Leader() == 1; }, Seconds(10)));
  EXPECT_FALSE(is_served(0));
  EXPECT_TRUE(is_served(1));
}

// Node 0 leads, and node 1 is a standby of this release.
class QuotaAtStandby : public testing::Test {
 protected:
  void SetUp() override {
    engine::StartAll(cluster, 1);
    cluster.Start(1);
    core::PoolSpec spec;
    spec.limit = {10 * kOneToken, 10 * kOneToken};
    spec.regions = {{"eu", 1, {}}};
    CallNode(cluster, 0, core::Command{"admin", "default", core::SetPool{"api", spec}});
    cluster.RunFor(Seconds(2));
    cluster.on_leader_applied = [this](int, const core::Batch&, const core::Applied& applied) {
      for (const auto& report : quota::FindReports(applied)) {
        reported_pools.push_back(report->demand.at(0).pool);
      }
    };
  }

  // Returns the error message, or "renewed".
  std::string RenewAtStandby(const std::string& pool) {
    core::RenewQuota renew{"agent", "eu", 1, true, {}};
    renew.report = std::make_shared<const core::AgentReport>(
        core::AgentReport{"default", "agent", "eu", {{.pool = pool, .rate = kOneToken}}});
    engine::Reply reply = CallNode(cluster, 1, core::Command{"p", "default", renew});
    const auto* error = std::get_if<Error>(&reply.answer);
    return error != nullptr                                          ? error->message
           : region::OutcomeIn<core::QuotaRenewed>(reply) != nullptr ? "renewed"
                                                                     : "refused";
  }

  Cluster cluster{1, 2};
  std::vector<std::string> reported_pools;
};

TEST_F(QuotaAtStandby, TheFirstRequestOfALinkCarriesItsReport) {
  EXPECT_EQ(RenewAtStandby("api"), "renewed");
  EXPECT_EQ(reported_pools, std::vector<std::string>{"api"});
  EXPECT_EQ(cluster.violation(), "");
}

using RegionAtStandby = RegionsTest;

TEST_F(RegionAtStandby, AnUnknownDomainCanBeRetriedAtEveryNode) {
  StartRegions();
  for (int node = 0; node < sim().region(kB).size(); ++node) {
    EXPECT_EQ(engine::ErrorOf(CallNode(sim().region(kB), node, Lock("new.fenced"),
                                       engine::Source::kOtherRegion)),
              ErrorCode::kUnavailable);
  }
}

TEST_F(RegionAtStandby, AStandbyThatHasMissedAMoveForwardsToItsLeader) {
  StartRegions();
  Cluster& cluster = sim().region(kB);
  const int leader = cluster.Leader();
  const int standby = 1 - leader;
  cluster.CutOff(standby, kForEver);
  ASSERT_EQ(Steer(kA, SteerCommand(SteerVerb::kMove, "eu", "b")).result, SteerResult::kDone);
  TimeUntilServedBy("eu", kB);
  ASSERT_EQ(cluster.member(standby).machine().domains().topology().FindDomain("eu")->owner, "a");

  core::Command acquire = Lock("eu.fenced");
  acquire.domain_epoch = sim().ServedEpoch(kB, "eu");
  engine::Reply reply = CallNode(cluster, standby, acquire, engine::Source::kOtherRegion);
  EXPECT_NE(region::OutcomeIn<core::Granted>(reply), nullptr);
}

}  // namespace
}  // namespace holdfast::sim
