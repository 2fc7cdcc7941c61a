// One simulated run of several regions: the setup, the faults, and the check that every domain is
// served again after the faults have stopped.
#include "tools/sim/regions_run.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>

#include <fmt/core.h>

#include "service/core/domains/domains.h"
#include "tools/sim/exemptions.h"
#include "tools/sim/region_client.h"
#include "tools/sim/region_jobs.h"
#include "tools/sim/sharing.h"

namespace holdfast::sim {
namespace {

using core::NamespaceVerb;
using core::SteerVerb;

constexpr Duration kRegionsStep = Millis(250);
constexpr Duration kTtlMax = Seconds(20);
// This covers the takeover delay of one minute, a few validities, and the longest block.
constexpr Duration kServedWithin = Seconds(120);
constexpr std::uint64_t kOperationsAtLeast = 100;
constexpr std::array kDomains{"eu", "us"};
constexpr std::array kNamespaces{"eu.fenced", "us.fenced", "us.advisory"};

MultiRegionSim DrawRegions(std::uint64_t seed, Dice& dice) {
  const int nodes = dice.OneIn(4) ? 3 : 2;
  const int regions = dice.OneIn(2) ? 2 : 3;
  return {seed, regions, nodes};
}

class RegionsRun {
 public:
  explicit RegionsRun(const RunOptions& options)
      : options_(options),
        dice_(Dice(options.seed).Split(1)),
        shares_(dice_.Split(500).OneIn(3)),
        runs_jobs_(Dice(options.seed).Split(501).OneIn(3)),
        sim_(DrawRegions(options.seed, dice_)) {
    sim_.latency = dice_.Between(Millis(10), Millis(100));
    sim_.options.token_step = dice_.OneIn(2) ? 40 : sim_.options.token_step;
    sim_.options.takeover_delay = dice_.OneIn(8) ? sim_.options.takeover_delay : Seconds(8);
    for (int region = 0; region < sim_.size(); ++region) {
      sim_.region(region).options.snapshot_bytes = dice_.OneIn(2) ? 5'000 : 1 << 20;
    }
    holds_.may_overlap = [this](const std::string& name_space, core::Token a, core::Token b) {
      return MayOverlap(name_space, a, b);
    };
    holds_.may_reject = [this](const std::string& name_space, const Belief& hold,
                               core::Token fence) {
      return fence > hold.token ? MayOverlap(name_space, hold.token, fence) : nullptr;
    };
    if (shares_) {
      CountSharedLocks();
    }
    if (options.timeline) {
      sim_.site().KeepTimeline();
    }
    for (const Fault& fault : kFaults) {
      if (dice_.OneIn(2) && !options.without.contains(fault.name)) {
        faults_.push_back(&fault);
      }
      // The jobs test moves, so their runs have more of them.
      if (runs_jobs_ && fault.inject == &RegionsRun::Move &&
          !options.without.contains(fault.name)) {
        faults_.insert(faults_.end(), 4, &fault);
      }
    }
  }

  RunResult Run() {
    const BootTime started = sim_.now();
    SetUpRegions();
    for (int i = 0; i < options_.clients; ++i) {
      StartClient(i);
    }
    if (runs_jobs_) {
      jobs_.Start();
    }
    const BootTime end = sim_.now() + options_.faults_for;
    for (BootTime next = sim_.now(); sim_.now() < end && IsHealthy(); site().RunFor(kRegionsStep)) {
      if (sim_.now() >= next && !faults_.empty()) {
        const Fault& fault = *faults_[dice_.Below(faults_.size())];
        site().Count(fault.name);
        (this->*fault.inject)(
            static_cast<int>(dice_.Below(static_cast<std::uint64_t>(sim_.size()))));
        next = sim_.now() + dice_.UpTo(Seconds(10));
      }
      CheckAndCount();
    }
    const BootTime healed = sim_.now();
    if (IsHealthy()) {
      HealAndVerify();
    }
    return Result(started, healed);
  }

 private:
  struct Fault {
    const char* name;
    void (RegionsRun::*inject)(int region);
  };
  static const std::array<Fault, 18> kFaults;

  Site& site() { return sim_.site(); }
  bool IsHealthy() { return site().violation().empty(); }
  Duration RandomDuration() { return dice_.Between(Seconds(1), Seconds(25)); }
  int OtherRegion(int region) {
    const auto others = static_cast<std::uint64_t>(sim_.size() - 1);
    return (region + 1 + static_cast<int>(dice_.Below(others))) % sim_.size();
  }
  const char* AnyDomain() { return kDomains[dice_.Below(kDomains.size())]; }
  void Later(Duration delay, std::function<void()> run) {
    site().scheduler().In(delay, std::move(run));
  }
  void SendAdminCommand(int region, core::Command command) {
    sim_.Send(region, std::move(command), [](engine::Reply&& /*reply*/) {});
  }

  void CountSharedLocks() {
    for (int region = 0; region < sim_.size(); ++region) {
      Cluster& cluster = sim_.region(region);
      cluster.on_applied = [&cluster, others = std::move(cluster.on_applied)](
                               const core::Batch& batch, const core::Applied& applied) {
        others(batch, applied);
        CountSharing(cluster, batch, applied);
      };
    }
  }

  // Policies change in these runs, so check::DomainRules decides whether two epochs may overlap.
  const char* MayOverlap(const std::string& name_space, core::Token a, core::Token b) {
    return epochs_[{name_space, a}] != epochs_[{name_space, b}] ? kFencedOverlap : nullptr;
  }

  void StartClient(int number) {
    RegionClient& client =
        clients_.emplace_back(sim_, number % sim_.size(),
                              std::vector<std::string>(kNamespaces.begin(), kNamespaces.end()),
                              dice_.Split(10 + static_cast<std::uint64_t>(number)), shares_);
    client.on_grant = [this](const std::string& name_space, core::Token token,
                             std::uint64_t epoch) {
      epochs_[{name_space, token}] = epoch;
    };
    client.on_access = [this](const std::string& name_space, const Belief& hold) {
      std::vector<Belief> all;
      for (const RegionClient& other : clients_) {
        other.AddBelief(name_space, hold.resource, all);
      }
      holds_.OnAccess(name_space, hold, std::move(all));
    };
    client.Start();
  }

  // Starts the regions and creates the namespaces. A third region may join while the others work.
  void SetUpRegions() {
    sim_.Start(0);
    sim_.Start(1);
    if (sim_.size() > 2) {
      Later(dice_.OneIn(2) ? Duration{} : dice_.UpTo(options_.faults_for / 2),
            [this] { sim_.Start(2); });
    }
    site().RunFor(Seconds(3));
    for (const std::string name : kNamespaces) {
      const auto created = [&] {
        engine::Reply reply =
            sim_.Call(name.starts_with("eu") ? 0 : 1,
                      NamespaceCommand(NamespaceVerb::kCreate, name, name.ends_with("fenced"),
                                       dice_.Between(Seconds(2), kTtlMax)));
        return region::OutcomeIn<core::NamespaceChanged>(reply) != nullptr;
      };
      if (!RetryUntil(created)) {
        site().Violated("liveness: " + name + " cannot be made");
      }
    }
    backup_ = sim_.tier();
  }

  bool RetryUntil(const std::function<bool()>& succeeds) {
    for (const BootTime end = sim_.now() + kServedWithin; sim_.now() < end && IsHealthy();
         site().RunFor(2 * kRegionsStep)) {
      if (succeeds()) {
        return true;
      }
    }
    return false;
  }

  void GoDark(int region) {
    const Duration duration = RandomDuration();
    sim_.Kill(region);
    sim_.CutOff(region, duration);
    Later(duration, [this, region] { sim_.Start(region); });
    if (dice_.OneIn(2)) {
      sim_.StopTier(dice_.Between(Millis(1500), Seconds(3)));  // The tier's leader was there.
    }
  }
  void CutOff(int region) { sim_.CutOff(region, RandomDuration()); }
  void CutOneWay(int region) {
    const Duration duration = RandomDuration();
    const bool out = dice_.OneIn(2);
    for (int other = MultiRegionSim::kTier; other < sim_.size(); ++other) {
      sim_.Cut(out ? region : other, out ? other : region, duration);
    }
  }
  void CutFromTier(int region) {
    const Duration duration = RandomDuration();
    sim_.Cut(region, MultiRegionSim::kTier, duration);
    sim_.Cut(MultiRegionSim::kTier, region, duration);
    if (dice_.OneIn(2)) {
      sim_.Cut(region, OtherRegion(region), duration);
    }
  }
  void CutPair(int region) {
    const Duration duration = RandomDuration();
    sim_.Cut(region, OtherRegion(region), duration);
  }
  // The region receives nothing for a while, then is reachable for a moment, and then is cut off.
  void Flap(int region) {
    const Duration silent_for = dice_.Between(Seconds(2), Seconds(6));
    for (int other = MultiRegionSim::kTier; other < sim_.size(); ++other) {
      sim_.Cut(other, region, silent_for);
    }
    Later(silent_for + dice_.UpTo(Seconds(2)), [this, region] { CutOff(region); });
  }
  void SlowDown(int region) {
    const Duration duration = RandomDuration();
    sim_.Slow(region, dice_.UpTo(Seconds(1)), duration);
  }
  void StopTier(int /*region*/) { sim_.StopTier(dice_.OneIn(2) ? RandomDuration() : Seconds(3)); }
  void LoseMessages(int /*region*/) { sim_.lost_per_thousand = static_cast<int>(dice_.Below(200)); }
  void KillLeader(int region) {
    Cluster& cluster = sim_.region(region);
    if (const int leader = cluster.Leader(); leader >= 0) {
      cluster.Kill(leader);
      Later(dice_.UpTo(Seconds(8)), [this, region] { sim_.Start(region); });
    }
  }
  void PauseLeader(int region) {
    Cluster& cluster = sim_.region(region);
    if (const int leader = cluster.Leader(); leader >= 0) {
      cluster.Pause(leader, RandomDuration());
    }
  }
  void StopLog(int region) { sim_.region(region).StopEtcd(RandomDuration()); }
  void SkewClocks(int region) {
    // A clock that is this much too slow is also within 2 %.
    constexpr std::int64_t kMaxDriftPpm = 19'500;
    for (int node = 0; node < sim_.region(region).size(); ++node) {
      sim_.region(region).SetClock(node,
                                   {.rate_ppm = dice_.OneIn(2) ? kMaxDriftPpm : -kMaxDriftPpm});
    }
  }
  void Move(int region) {
    const char* const domain = AnyDomain();
    SendAdminCommand(OtherRegion(region),
                     SteerCommand(SteerVerb::kMove, domain, MultiRegionSim::NameOf(region)));
  }
  void PromoteOrFreeze(int region) {
    constexpr std::array kVerbs{SteerVerb::kPromote, SteerVerb::kPromote, SteerVerb::kFreeze,
                                SteerVerb::kThaw};
    const SteerVerb verb = kVerbs[dice_.Below(kVerbs.size())];
    SendAdminCommand(region, SteerCommand(verb, AnyDomain()));
  }
  void ChangePolicy(int region) {
    const char* name = kNamespaces[dice_.Below(kNamespaces.size())];
    const bool fenced = dice_.OneIn(2);
    SendAdminCommand(region, NamespaceCommand(NamespaceVerb::kSet, name, fenced,
                                              dice_.Between(Seconds(2), kTtlMax)));
  }
  // The new tier has another cluster id, so every region notices the loss at once. A tier that is
  // restored in place has a test of its own.
  void LoseTier(int region) {
    if (std::exchange(state_lost_, true)) {
      return;
    }
    // A region that has not joined yet would create a tier of its own in an empty etcd.
    const bool restored = dice_.OneIn(2) || !HaveAllJoined();
    journal::etcd::FakeEtcd replacement = restored ? *backup_ : journal::etcd::FakeEtcd();
    replacement.SetClusterId(200);
    sim_.ReplaceTier(replacement);
    Later(RandomDuration(), [this, region = region % 2] { Recover(region); });
  }
  bool HaveAllJoined() {
    Cluster& last = sim_.region(sim_.size() - 1);
    return sim_.size() == 2 ||
           (last.Leader() >= 0 && last.member(last.Leader()).machine().domains().HasTopology());
  }
  void LoseLog(int region) {
    if (std::exchange(state_lost_, true)) {
      return;
    }
    Cluster& cluster = sim_.region(region);
    if (const int leader = cluster.Leader();
        leader >= 0 && cluster.member(leader).machine().domains().HasTopology()) {
      const core::Policy policy;
      lost_leases_end_[region] = sim_.now() + policy.ttl_max + policy.lock_delay;
    }
    sim_.Kill(region);
    sim_.LoseLog(region);
    jobs_.OnLogLost();
    sim_.Start(region);
    Later(dice_.UpTo(Seconds(10)), [this, region] { Recover(region); });
  }
  void Recover(int region) {
    sim_.Send(region, SteerCommand(SteerVerb::kRecover), [this, region](engine::Reply&& reply) {
      const auto* steered = region::OutcomeIn<core::Steered>(reply);
      if (steered != nullptr && steered->result == core::SteerResult::kDone) {
        site().Count("recovered");
      }
      // The response may have been about the old tier, so the command is repeated for ever.
      Later(Seconds(1), [this, region] { Recover(region); });
    });
  }

  // A new log that has joined the tier serves local names, so it must block them for as long as the
  // lost log's default namespace could have leases.
  void CheckBlockOfNewLog(int region, const core::Machine& machine) {
    const auto lost = lost_leases_end_.find(region);
    if (lost == lost_leases_end_.end() || !machine.domains().HasTopology()) {
      return;
    }
    const auto left = std::get<core::BlocksView>(machine.Answer(core::ListBlocks{}, machine.now()));
    if (sim_.now() + left.others.locks < lost->second) {
      site().Violated(fmt::format("G12: the new log of region {} may grant a lock of the lost one",
                                  MultiRegionSim::NameOf(region)));
    }
  }

  void CheckAndCount() {
    for (int region = 0; region < sim_.size(); ++region) {
      Cluster& cluster = sim_.region(region);
      const int leader = cluster.Leader();
      if (leader < 0) {
        continue;
      }
      if (dice_.OneIn(8)) {
        if (const std::string inconsistency = cluster.member(leader).machine().FindInconsistency();
            !inconsistency.empty()) {
          site().Violated("state: " + inconsistency);
        }
      }
      CheckBlockOfNewLog(region, cluster.member(leader).machine());
      const engine::RegionStats stats = sim_.StatsOf(region, leader);
      CountOnce("served by promises", stats.domains_in_failsafe);
      CountOnce("domain promoted", stats.promotions);
      CountOnce("answer withheld", stats.answers_withheld);
    }
  }
  void CountOnce(const char* what, std::uint64_t count) {
    if (count > 0) {
      site().counts()[what] = 1;
    }
  }

  void HealAndVerify() {
    site().RunFor(Seconds(8));  // This lets the faults that are already scheduled happen.
    sim_.Heal();
    sim_.lost_per_thousand = 0;
    for (RegionClient& client : clients_) {
      client.Stop();
    }
    jobs_.Stop();
    for (int region = 0; region < sim_.size(); ++region) {
      sim_.Start(region);
    }
    int probes = 0;
    for (int region = 0; region < sim_.size(); ++region) {
      for (const char* name : kNamespaces) {
        std::string last_error;
        const auto granted = [&] {
          const std::string probe = "probe" + std::to_string(++probes);
          engine::Reply reply = sim_.Call(region, AcquireIn(name, probe, probe));
          const auto* error = std::get_if<Error>(&reply.answer);
          last_error = error != nullptr ? error->message : "it is refused";
          return region::OutcomeIn<core::Granted>(reply) != nullptr;
        };
        if (!RetryUntil(granted)) {
          return site().Violated(fmt::format("liveness: {} grants nothing to region {}: {}", name,
                                             MultiRegionSim::NameOf(region), last_error));
        }
      }
    }
  }

  RunResult Result(BootTime started, BootTime healed) {
    RunResult result;
    result.seed = options_.seed;
    result.violation = site().violation();
    result.simulated = sim_.now() - started;
    result.recovered_in = sim_.now() - healed;
    for (const RegionClient& client : clients_) {
      result.operations += client.operations();
    }
    for (const Fault* fault : faults_) {
      result.enabled.insert(fault->name);
    }
    result.events = site().scheduler().events();
    result.counts = site().counts();
    result.trace = site().scheduler().trace();
    result.timeline = site().timeline().value_or(decltype(result.timeline){});
    result.lacks = result.operations < kOperationsAtLeast ? "operations" : "";
    return result;
  }

  const RunOptions& options_;
  Dice dice_;
  const bool shares_;
  const bool runs_jobs_;
  MultiRegionSim sim_;
  RegionJobs jobs_{sim_, {kNamespaces.begin(), kNamespaces.end()}, Dice(options_.seed).Split(502)};
  HoldChecker holds_{sim_.site()};
  // In which epoch each token was granted. Regions use the same tokens in different namespaces.
  std::map<std::pair<std::string, core::Token>, std::uint64_t> epochs_;
  std::map<int, BootTime> lost_leases_end_;  // For a region that had joined and lost its log.
  std::vector<const Fault*> faults_;
  std::deque<RegionClient> clients_;
  std::optional<journal::etcd::FakeEtcd> backup_;
  // Whether the tier or a log was lost. A run loses only one, because an operator would have to
  // vouch for what is gone after both.
  bool state_lost_ = false;
};

const std::array<RegionsRun::Fault, 18> RegionsRun::kFaults{{
    {"region dark", &RegionsRun::GoDark},
    {"region cut off", &RegionsRun::CutOff},
    {"region cut off one way", &RegionsRun::CutOneWay},
    {"region cut from the tier", &RegionsRun::CutFromTier},
    {"two regions cut apart", &RegionsRun::CutPair},
    {"region's link flaps", &RegionsRun::Flap},
    {"region slow", &RegionsRun::SlowDown},
    {"tier stopped", &RegionsRun::StopTier},
    {"messages of the tier lost", &RegionsRun::LoseMessages},
    {"region's leader killed", &RegionsRun::KillLeader},
    {"region's leader paused", &RegionsRun::PauseLeader},
    {"region's log stopped", &RegionsRun::StopLog},
    {"region's clocks skewed", &RegionsRun::SkewClocks},
    {"move asked for", &RegionsRun::Move},
    {"promotion or freeze asked for", &RegionsRun::PromoteOrFreeze},
    {"policy changed", &RegionsRun::ChangePolicy},
    {"tier lost", &RegionsRun::LoseTier},
    {"region's log lost", &RegionsRun::LoseLog},
}};

}  // namespace

RunResult RunRegions(const RunOptions& options) {
  return RegionsRun(options).Run();
}

const std::vector<std::string>& RareEventsOfRegions() {
  static const std::vector<std::string> events = {"answered by another region",
                                                  "answer withheld",
                                                  "access beside another holder",
                                                  "reader refused behind a waiter",
                                                  "domain promoted",
                                                  "domain released",
                                                  "run checked after a move",
                                                  "served by promises",
                                                  "renewal done and not answered",
                                                  "recovered",
                                                  "snapshot installed",
                                                  "request to the tier late"};
  return events;
}

}  // namespace holdfast::sim
