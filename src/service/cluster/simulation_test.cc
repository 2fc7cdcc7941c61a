// Runs the decisions of five supervisors against a model of etcd's membership, under random faults:
// machines lose power, disks and single messages, files are damaged, a folder or a whole disk is
// started on a wrong machine, and an administrator resizes, moves, repairs and recovers the
// cluster. No folder is ever updated, so its list of machines grows stale. Then the faults end, and
// the cluster must become whole.
#include <algorithm>
#include <map>
#include <random>
#include <utility>

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/survey.h"
#include "service/cluster/testing/model_cluster.h"
#include "tests/support/scale.h"

namespace holdfast::cluster {
namespace {

using HostId = ModelCluster::HostId;

constexpr HostId kHosts = 5;
constexpr HostId kMisplaced = kHosts;  // This host runs a copy of the folder of host 1.

class World {
 public:
  explicit World(std::uint32_t seed) : random_(seed) {
    const Machines first(all_.begin(), all_.begin() + (seed % 3 == 0 ? 5 : 3));
    for (const Machine& machine : all_) {
      Machines configured = first;
      AddMissing({machine}, configured);
      cluster_.AddHost({machine, configured});
    }
    cluster_.AddHost({.self = all_[1], .configured = first, .is_misplaced = true});
    EXPECT_TRUE(cluster_.GrantPermit(all_[0]).ok());
  }

  // Returns the first rule that was broken, or an empty string.
  std::string Run() {
    cluster_.set_has_faults(true);
    for (int i = 0; i < 1500 && cluster_.violation().empty(); ++i) {
      if (OneIn(25)) {
        InjectFault(random_() % kHosts);
      }
      RunRound(random_() % (kHosts + 1));
    }
    Heal();
    if (cluster_.violation().empty() && !cluster_.IsWhole()) {
      return "the cluster becomes whole once the faults end";
    }
    return cluster_.violation();
  }

  const ModelCluster& cluster() const { return cluster_; }
  int clones() const { return clones_; }

 private:
  bool OneIn(std::uint32_t odds) { return random_() % odds == 0; }
  const ModelHost& HostAt(HostId id) const { return cluster_.hosts().at(id); }

  void RunRound(HostId id) {
    now_ += Millis(200);
    cluster_.RunRound(id);
  }

  void InjectFault(HostId id) {
    const auto choice = random_() % 26;
    if (choice >= 22 && OverlooksQuorum(id)) {
      RestoreBlindly(id);
    } else if (choice < 5 || (choice < 9 && !HostAt(id).is_up)) {
      cluster_.Start(id);
    } else if (choice < 9) {
      cluster_.Stop(id);
    } else if (choice == 9) {
      cluster_.LoseMemberData(id);
    } else if (choice < 12) {
      cluster_.Wipe(id);
    } else if (choice == 12 && OneIn(2)) {
      static_cast<void>(cluster_.GrantPermit(all_[0]));  // The machine may be down.
    } else if (choice == 12 && OneIn(2) && !cluster_.new_logs().empty()) {
      RestoreBlindly(id);
    } else if (choice == 13 && !cluster_.new_logs().empty()) {
      static_cast<void>(cluster_.Recover(id, OneIn(2)));  // The command may refuse.
    } else if (choice < 18) {
      Resize(all_[id]);
    } else if (choice == 18) {
      cluster_.Damage(id);
    } else if (choice < 21) {
      Repair(all_[id]);
    } else if (choice == 21 && OneIn(2)) {
      Clone();
    } else if (choice < 24) {
      cluster_.Fragment(id);
    } else {
      cluster_.GrantLock(id);
    }
  }

  // Whether the cluster lists this host, and has a quorum with a voter that the host's folder
  // lacks.
  bool OverlooksQuorum(HostId id) const {
    if (!cluster_.HasQuorum()) {
      return false;
    }
    const View& view = cluster_.FindNewestEtcd()->view();
    return IsListed(view.machines, all_[id]) &&
           std::ranges::any_of(view.VotingMachines(), [&](const Machine& voter) {
             return !IsListed(HostAt(id).folder.configured, voter);
           });
  }

  // The machine is wiped and cut off, so the command sees no quorum.
  void RestoreBlindly(HostId id) {
    cluster_.Wipe(id);
    cluster_.set_can_talk([](const Machine& from, const Machine& to) { return from == to; });
    EXPECT_TRUE(cluster_.Recover(id).ok());
    cluster_.set_can_talk({});
  }

  // A clone that has never heard its original cannot know what it is, so its first survey succeeds.
  void Clone() {
    if (HostAt(1).supervisor.member_runs) {
      ++clones_;
      cluster_.ReplaceDisk(kMisplaced, HostAt(1).disk);
      cluster_.set_has_faults(false);
      RunRound(kMisplaced);
      cluster_.set_has_faults(true);
    }
  }

  // The view is fresh, and is missing without a quorum.
  Observation Survey() {
    Observation seen = SurveyMachines(
        all_, [this](const Machines& machines) { return cluster_.RequestReports(machines); });
    seen.view.reset();
    if (const Report* newest = seen.NewestCluster(); newest != nullptr) {
      through_ = *FindMachine(all_, newest->membership.name);
      if (const Result<StoredRecord> record = cluster_.GetRecord(through_); record.ok()) {
        seen.view = record->view;
      }
    }
    return seen;
  }

  // As `holdfast cluster replace --force` does it.
  void Repair(const Machine& machine) {
    const Observation seen = Survey();
    const Member* member = seen.view.has_value() ? seen.view->MemberOf(machine) : nullptr;
    if (member != nullptr && AreMostVotersHealthy(seen) && CheckRemoval(seen, *member).ok()) {
      static_cast<void>(cluster_.RemoveMember(through_, member->id));  // etcd may refuse.
    }
  }

  // As `holdfast cluster add`, `remove` and `replace --with` do it.
  void Resize(const Machine& machine) {
    const Observation seen = Survey();
    if (!seen.view.has_value() || seen.view->machines.empty()) {
      return;
    }
    Machines wanted = seen.view->machines;
    if (std::erase(wanted, machine) == 0) {
      wanted.erase(wanted.begin(), wanted.begin() + (OneIn(2) ? 1 : 0));
      wanted.push_back(machine);
    }
    if (wanted.size() > 1 && CheckResize(seen, wanted).ok()) {
      EXPECT_TRUE(cluster_.StoreMachines(through_, wanted, seen.view->machines_revision).ok());
    }
  }

  // Machines return, and an administrator repairs the damaged ones. If the newest cluster has no
  // quorum or no copy of the state, the administrator stops all machines and recovers it.
  void Heal() {
    cluster_.set_has_faults(false);
    Settle();
    // A machine of which one recovery did not know can make it void, and is then the next choice.
    for (int attempt = 0; attempt < 3 && cluster_.violation().empty() && !NewestClusterServes();
         ++attempt) {
      const Observation seen = Survey();
      const HostId chosen = seen.NewestCluster() == nullptr ? 0 : *cluster_.FindHost(through_);
      for (HostId id = 0; id < kHosts; ++id) {
        cluster_.Stop(id);
      }
      EXPECT_TRUE(cluster_.Recover(chosen).ok());
      Settle();
    }
    if (cluster_.HasQuorum() && WipeOverlookedMachines()) {
      Settle();
    }
  }

  void Settle() {
    for (HostId i = 0; i < 360 && cluster_.violation().empty(); ++i) {
      const HostId id = i % (kHosts + 1);
      if (!HostAt(id).is_up) {
        cluster_.Start(id);
      }
      RunRound(id);
      if (i > 30 && id != kMisplaced && HostAt(id).disk.is_damaged) {
        Repair(all_[id]);
      }
    }
  }

  bool NewestClusterServes() const {
    return cluster_.HasQuorum() &&
           std::ranges::any_of(cluster_.hosts(), [&](const ModelHost& host) {
             return host.supervisor.node_is_ready && cluster_.FindNewestEtcd()->RunsOn(host);
           });
  }

  // Wipes each machine of another cluster that asks for that, or that never hears of the newest one
  // because one of their lists lacks the other. Returns whether there were any.
  bool WipeOverlookedMachines() {
    const View view = cluster_.FindNewestEtcd()->view();
    const auto has_member = [&](const Machine& machine) {
      return view.MemberOf(machine) != nullptr;
    };
    bool has_wiped = false;
    for (HostId id = 0; id < kHosts; ++id) {
      const std::optional<Membership>& own = HostAt(id).disk.membership;
      if (own.has_value() && own->cluster.etcd_id != view.etcd_id &&
          (HostAt(id).supervisor.report.problem.contains("wipe") ||
           !IsListed(view.machines, all_[id]) || std::ranges::none_of(own->machines, has_member))) {
        cluster_.Wipe(id);
        has_wiped = true;
      }
    }
    return has_wiped;
  }

  const Machines all_ = *ParseMachines("a,b,c,d,e", "nodes");
  std::mt19937 random_;
  BootTime now_{};
  // A permit that never expires is the worst case for founding.
  ModelCluster cluster_{random_, now_, Seconds(86'400)};
  Machine through_;  // The voter that has served the last survey's view.
  int clones_ = 0;
};

constexpr std::uint32_t kSeeds = 100;

TEST(Supervisors, KeepTheirRulesUnderFaults) {
  std::map<std::string, int> events;
  for (std::uint32_t seed = 1; seed <= testing_support::Scaled(kSeeds, 12U); ++seed) {
    World world(seed);
    EXPECT_EQ(world.Run(), "") << "seed " << seed << "\n" << world.cluster().Describe();
    for (const auto& [event, count] : world.cluster().events()) {
      events[event] += count;
    }
    events["clone"] += world.clones();
  }
  for (const char* event :
       {"founding", "replacement", "removal", "discard", "recovery", "set aside", "defragmentation",
        "trim", "reset", "clone", "void recovery"}) {
    EXPECT_GT(events[event], testing_support::Scaled(10, 0)) << event;
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(Supervisors, EachPlantedBugBreaksItsRule) {
  for (const auto& [bug, rule] : std::map<Bug, std::string>{
           {Bug::kKeepsPermit, "one permit founds one cluster"},
           {Bug::kSilenceIsEmpty, "no cluster is founded beside a machine with data"},
           {Bug::kReusesMemberId, "a member runs only with the disk that created it"},
           {Bug::kJoinsFromAnyAddress, "a joining machine removes no live member"},
           {Bug::kIgnoresRecovery, "a node stops once its machine has seen a recovery"},
           {Bug::kQuorumYieldsToRecovery, "a quorum yields to no recovery that did not know of it"},
           {Bug::kRemovalIgnoresQuorum, "a removal keeps the quorum"},
           {Bug::kPromotesWithoutCopy, "a promotion leaves a copy in every majority"},
           {Bug::kRemovalIgnoresCopies, "a removal leaves a copy in every majority"},
           {Bug::kCloneRunsMember, "a clone runs nothing"},
           {Bug::kMoveRemovesFirst, "a healthy member leaves last"},
           {Bug::kDefragmentsBesideFault, "a member is defragmented only while all others run"}}) {
    const PlantBug planted(bug);
    std::uint32_t seed = 1;
    while (seed <= 20 * kSeeds && World(seed).Run() != rule) {
      ++seed;
    }
    EXPECT_LE(seed, 20 * kSeeds) << rule;
  }
}
#endif

}  // namespace
}  // namespace holdfast::cluster
