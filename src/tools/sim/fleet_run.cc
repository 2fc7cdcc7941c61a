// Starts a fleet of holders, fails the leader's machine, and counts what the recovery costs. The
// machine then comes back, and must get its holders back.
#include "tools/sim/fleet_run.h"

#include <algorithm>
#include <cstdint>
#include <deque>
#include <string>
#include <vector>

#include <fmt/core.h>

#include "tools/sim/cluster.h"
#include "tools/sim/fleet_holder.h"

namespace holdfast::sim {
namespace {

constexpr int kFleetNodes = 3;
constexpr int kFleetHolders = 120;
// A node completes the handshakes of the whole fleet in about a TTL.
constexpr Duration kHandshakeTimeMin = Millis(200);
constexpr Duration kHandshakeTimeMax = Millis(300);
// Every lease that was not renewed after the fault has ended by then.
constexpr Duration kFleetObservedFor = Seconds(35);
// This allows for two returns that fail while the machine is away, and one that is too slow.
constexpr Duration kFleetReturnsWithin = Seconds(480);

class FleetRun {
 public:
  explicit FleetRun(const RunOptions& options)
      : options_(options),
        dice_(Dice(options.seed).Split(1)),
        cluster_(options.seed, kFleetNodes),
        fronts_(kFleetNodes,
                {.handshake_time = dice_.Between(kHandshakeTimeMin, kHandshakeTimeMax)}) {}

  RunResult Run() {
    if (options_.timeline) {
      cluster_.KeepTimeline();
    }
    const BootTime begun = cluster_.now();
    if (StartFleet()) {
      const int leader = cluster_.Leader();
      FailLeader(leader);
      AwaitReturn(leader);
    } else {
      cluster_.Violated("liveness: the fleet does not get its locks");
    }
    RunResult result;
    result.seed = options_.seed;
    result.violation = cluster_.violation();
    result.trace = cluster_.scheduler().trace();
    result.simulated = cluster_.now() - begun;
    result.events = cluster_.scheduler().events();
    result.counts = cluster_.counts();
    result.timeline = cluster_.timeline().value_or(result.timeline);
    return result;
  }

 private:
  // The clients arrive slowly enough for one node to connect them all.
  bool StartFleet() {
    for (int node = 0; node < kFleetNodes; ++node) {
      cluster_.Start(node);
    }
    cluster_.RunUntil([this] { return cluster_.Serves(); }, Seconds(30));
    for (int number = 0; number < kFleetHolders; ++number) {
      const Dice dice(dice_.Next());
      holders_.emplace_back(cluster_, fronts_, fmt::format("holder{}", number), dice).Start();
      cluster_.RunFor(fronts_.front().handshake_time);
    }
    // The clients renew once, and so those that follow the leader have a connection to it.
    cluster_.RunFor(Seconds(11));
    return cluster_.Serves() && std::all_of(holders_.begin(), holders_.end(),
                                            [](const auto& holder) { return holder.IsHolding(); });
  }

  void FailLeader(int leader) {
    const auto displaced = static_cast<std::uint64_t>(
        std::count_if(holders_.begin(), holders_.end(),
                      [&](const auto& holder) { return holder.node() == leader; }));
    for (FleetFront& front : fronts_) {
      front.handshakes = 0;
    }
    if (dice_.OneIn(2)) {
      cluster_.Count("leader killed");
      cluster_.CutPower(leader);
    } else {
      cluster_.Count("leader frozen");
      cluster_.Pause(leader, 2 * kFleetObservedFor);
    }
    if (dice_.OneIn(2)) {
      cluster_.Count("etcd's leader lost too");
      cluster_.KillEtcdLeader(dice_.Between(Seconds(1), Seconds(2)));
    }
    cluster_.RunUntil([this] { return !cluster_.violation().empty(); }, kFleetObservedFor);
    std::uint64_t connections = 0;
    for (const FleetFront& front : fronts_) {
      connections += front.handshakes;
    }
    cluster_.counts()["client displaced"] = displaced;
    cluster_.counts()["new connection"] = connections;
    if (2 * connections > 3 * displaced) {
      cluster_.Violated(fmt::format("fleet: {} new connections for {} displaced clients",
                                    connections, displaced));
    }
  }

  void AwaitReturn(int failed) {
    if (!cluster_.IsUp(failed)) {
      cluster_.Start(failed);
    }
    const auto is_over = [this] {
      return !cluster_.violation().empty() ||
             std::none_of(holders_.begin(), holders_.end(),
                          [](const auto& holder) { return holder.is_displaced(); });
    };
    cluster_.RunUntil(is_over, kFleetReturnsWithin);
    if (!is_over()) {
      cluster_.Violated("fleet: some holders do not return to their first node");
    }
  }

  const RunOptions& options_;
  Dice dice_;
  Cluster cluster_;
  std::vector<FleetFront> fronts_;
  std::deque<FleetHolder> holders_;
};

}  // namespace

RunResult RunFleet(const RunOptions& options) {
  return FleetRun(options).Run();
}

const std::vector<std::string>& RareEventsOfFleets() {
  static const std::vector<std::string> kEvents = {"leader killed", "leader frozen",
                                                   "retry in place"};
  return kEvents;
}

}  // namespace holdfast::sim
