#include "service/cluster/invitations.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace holdfast::cluster {
namespace {

using ::testing::ElementsAre;
using ::testing::IsEmpty;

// Three voters each offer an invitation, whose text is the machine's name.
class Invitations : public ::testing::Test {
 protected:
  Invitations() {
    View& view = seen_.view.emplace();
    view.etcd_id = cluster_.etcd_id;
    view.machines = *ParseMachines("a,b,c", "machines");
    for (const Machine& machine : view.machines) {
      const std::uint64_t id = view.members.size() + 1;
      view.members.push_back({id, machine.name, machine.PeerUrl(), false});
      Report report;
      report.membership = {machine.name, Phase::kVoter, cluster_, id, view.machines};
      report.invitation = machine.name;
      seen_.contacts.push_back({machine, report, {}});
    }
  }

  std::vector<std::string> Choose() const { return ChooseInvitations(cluster_, seen_); }

  const ClusterId cluster_{.etcd_id = 7};
  Observation seen_;
};

TEST_F(Invitations, AreTrustedFromEveryListedVoter) {
  EXPECT_THAT(Choose(), ElementsAre("a", "b", "c"));
  seen_.contacts[0].report->invitation.clear();
  seen_.contacts[1].report.reset();
  EXPECT_THAT(Choose(), ElementsAre("c"));
}

TEST_F(Invitations, OfARemovedMachineHaveNoEffectEvenWhileItVotes) {
  seen_.view->machines.pop_back();
  EXPECT_THAT(Choose(), ElementsAre("a", "b"));
}

TEST_F(Invitations, NeedTheVotingMemberAtItsListedAddress) {
  seen_.view->members[0].is_learner = true;
  seen_.contacts[1].machine.host = "elsewhere";
  seen_.contacts[2].report->membership.member_id = 0;
  EXPECT_THAT(Choose(), IsEmpty());
}

TEST_F(Invitations, NeedAViewOfTheOwnCluster) {
  seen_.contacts[0].report->membership.cluster.etcd_id = 8;
  EXPECT_THAT(Choose(), ElementsAre("b", "c"));
  seen_.view->etcd_id = 8;
  EXPECT_THAT(Choose(), IsEmpty());
  seen_.view.reset();
  EXPECT_THAT(Choose(), IsEmpty());
}

}  // namespace
}  // namespace holdfast::cluster
