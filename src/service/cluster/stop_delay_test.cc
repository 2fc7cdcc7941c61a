#include "service/cluster/stop_delay.h"

#include <map>
#include <random>
#include <set>

#include <gtest/gtest.h>

#include "common/base/planted.h"

namespace holdfast::cluster {
namespace {

// Machines that are told to stop, and that ask the others one at a time.
class Pods {
 public:
  explicit Pods(const char* nodes) : machines_(*ParseMachines(nodes, "nodes")) {}

  void Terminate(const std::string& name) { stops_.emplace(name, Stop{{name, kLimit, now}, {}}); }
  bool HasQuorum() const { return 2 * down.size() < machines_.size(); }

  void Advance(const std::string& name) {
    if (!stops_.contains(name) || down.contains(name)) {
      return;
    }
    Stop& stop = stops_.at(name);
    if (stop.seen.contacts.size() < machines_.size()) {
      Ask(stop.seen.contacts.size(), stop.seen);
    } else if (stop.delay.HasEnded(now) ||
               stop.delay.Plan(std::exchange(stop.seen, {}), now).stops) {
      down.insert(name);
    }
  }

  void Run(Duration time) {
    for (const BootTime end = now + time; now < end; now += Millis(200)) {
      for (const Machine& machine : machines_) {
        Advance(machine.name);
      }
    }
  }

  static constexpr Duration kLimit = Seconds(600);
  std::set<std::string> down;
  bool are_nodes_ready = true;
  BootTime now{};

 private:
  struct Stop {
    StopDelay delay;
    Observation seen;
  };

  void Ask(std::size_t index, Observation& seen) const {
    const std::string& name = machines_[index].name;
    Report report;
    report.membership = {name, Phase::kVoter, {}, index + 1, machines_};
    report.member.emplace();
    report.has_quorum = HasQuorum();
    report.node_is_ready = are_nodes_ready;
    report.stopping = stops_.contains(name) ? stops_.at(name).delay.stopping() : Stopping::kNo;
    seen.contacts.push_back(
        {machines_[index], down.contains(name) ? std::nullopt : std::optional(report), {}, {}});
    if (HasQuorum() && !seen.view.has_value()) {
      View& view = seen.view.emplace();
      for (const Machine& machine : machines_) {
        view.members.push_back({view.members.size() + 1, machine.name, machine.PeerUrl(), false});
      }
    }
  }

  const Machines machines_;
  std::map<std::string, Stop> stops_;
};

using Names = std::set<std::string>;

TEST(StopDelay, AMachineWaitsForWhicheverOtherIsDown) {
  for (const auto& [broken, stopped] : {std::pair("a", "c"), {"c", "a"}, {"b", "c"}}) {
    Pods pods("a,b,c");
    pods.down = {broken};
    pods.Terminate(stopped);
    pods.Run(Pods::kLimit - Seconds(5));
    EXPECT_EQ(pods.down, Names{broken});
    pods.down.clear();
    pods.Run(Seconds(3));
    EXPECT_EQ(pods.down, Names{stopped});
  }
}

TEST(StopDelay, TheDelayEndsAtItsLimit) {
  Pods pods("a,b,c");
  pods.down = {"a"};
  pods.Terminate("c");
  pods.Run(Pods::kLimit + Seconds(2));
  EXPECT_EQ(pods.down, (Names{"a", "c"}));
}

TEST(StopDelay, AShortOutageDoesNotEndTheDelayButALongOneDoes) {
  Pods pods("a,b,c");
  pods.down = {"a"};
  pods.Terminate("c");
  pods.Run(Seconds(30));
  pods.down = {"a", "b"};
  pods.Run(StopDelay::kOutageTime - Seconds(2));
  EXPECT_FALSE(pods.down.contains("c"));
  pods.Run(Seconds(4));
  EXPECT_TRUE(pods.down.contains("c"));
}

TEST(StopDelay, OneLostReportDoesNotLookAsIfAllWereStopping) {
  Pods pods("a,b,c");
  pods.Terminate("b");
  pods.Terminate("c");
  pods.down = {"a"};
  pods.Run(Seconds(2));
  pods.down.erase("a");
  pods.Run(Seconds(60));
  EXPECT_EQ(pods.down, Names{"c"});
}

TEST(StopDelay, AClusterWhoseNodesAreAllBrokenCanBeRepaired) {
  Pods pods("a,b,c");
  pods.are_nodes_ready = false;
  pods.Terminate("c");
  pods.Run(StopDelay::kOutageTime + Seconds(2));
  EXPECT_EQ(pods.down, Names{"c"});
}

TEST(StopDelay, NoMachineWaitsLongIfAllStopOrIfTheClusterIsTooSmall) {
  Pods all("a,b,c");
  Pods small("a,b");
  for (const char* name : {"a", "b", "c"}) {
    all.Terminate(name);
  }
  small.Terminate("b");
  all.Run(StopDelay::kOutageTime + Seconds(2));
  small.Run(Seconds(2));
  EXPECT_EQ(all.down, (Names{"a", "b", "c"}));
  EXPECT_EQ(small.down, Names{"b"});
}

// All machines but one are told to stop, each at a random moment. As many as possible must.
bool KeepsQuorum(std::uint32_t seed) {
  std::mt19937 random(seed);
  const std::size_t size = seed % 2 == 0 ? 3 : 5;
  Pods pods(size == 3 ? "a,b,c" : "a,b,c,d,e");
  const std::size_t kept = random() % size;
  for (int i = 0; i < 2000; ++i) {
    const std::size_t index = random() % size;
    const std::string name(1, static_cast<char>('a' + index));
    if (index != kept && random() % 5 == 0) {
      pods.Terminate(name);
    }
    pods.Advance(name);
  }
  EXPECT_GE(pods.down.size(), size / 2) << seed;
  return pods.HasQuorum();
}

TEST(StopDelay, MachinesThatStopTogetherKeepTheQuorum) {
  for (std::uint32_t seed = 1; seed <= 300; ++seed) {
    EXPECT_TRUE(KeepsQuorum(seed)) << seed;
  }
}

#ifdef HOLDFAST_PLANTED_BUGS
TEST(StopDelay, WithoutTheAnnouncementTwoMachinesCanStop) {
  const PlantBug planted(Bug::kStopsWithoutNotice);
  std::uint32_t seed = 1;
  while (seed <= 3000 && KeepsQuorum(seed)) {
    ++seed;
  }
  EXPECT_LE(seed, 3000U);
}
#endif

}  // namespace
}  // namespace holdfast::cluster
