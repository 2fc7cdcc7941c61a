#include "tools/sim/regions_run.h"

#include <algorithm>
#include <array>
#include <deque>
#include <optional>

#include <fmt/core.h>

#include "service/core/domains/domains.h"
#include "tools/sim/region_client.h"

namespace holdfast::sim {
namespace {

using core::NamespaceVerb;
using core::SteerVerb;

constexpr Duration kRegionsStep = Millis(250);
constexpr Duration kTtlMax = Seconds(20);
// A minute of G10, a validity or three, and the longest block.
constexpr Duration kServedWithin = Seconds(120);
constexpr std::uint64_t kOperationsAtLeast = 100;
constexpr std::array kDomains{"eu", "us"};
constexpr std::array kNamespaces{"eu.fenced", "us.fenced", "us.advisory"};

class GlobeLife {
 public:
  explicit GlobeLife(const RunOptions& options)
      : options_(options),
        dice_(Dice(options.seed).Split(1)),
        globe_(options.seed, dice_.OneIn(2) ? 2 : 3, dice_.OneIn(4) ? 3 : 2) {
    globe_.latency = dice_.Between(Millis(10), Millis(100));
    globe_.options.token_step = dice_.OneIn(2) ? 40 : globe_.options.token_step;
    globe_.options.patience = dice_.OneIn(8) ? globe_.options.patience : Seconds(8);
    for (int region = 0; region < globe_.size(); ++region) {
      globe_.region(region).options.snapshot_bytes = dice_.OneIn(2) ? 5'000 : 1 << 20;
    }
    if (options.timeline) {
      globe_.site().KeepTimeline();
    }
    for (const Fault& fault : kFaults) {
      if (dice_.OneIn(2) && !options.without.contains(fault.name)) {
        faults_.push_back(&fault);
      }
    }
  }

  RunResult Run() {
    const BootTime begun = globe_.now();
    Found();
    for (int i = 0; i < options_.clients; ++i) {
      traders_
          .emplace_back(globe_, i % globe_.size(),
                        std::vector<std::string>(kNamespaces.begin(), kNamespaces.end()),
                        dice_.Split(10 + static_cast<std::uint64_t>(i)))
          .Start();
    }
    const BootTime end = globe_.now() + options_.faults_for;
    for (BootTime next = globe_.now(); globe_.now() < end && Sound(); site().RunFor(kRegionsStep)) {
      if (globe_.now() >= next && !faults_.empty()) {
        const Fault& fault = *faults_[dice_.Below(faults_.size())];
        site().Count(fault.name);
        (this->*fault.strike)(
            static_cast<int>(dice_.Below(static_cast<std::uint64_t>(globe_.size()))));
        next = globe_.now() + dice_.UpTo(Seconds(10));
      }
      Look();
    }
    const BootTime healed = globe_.now();
    if (Sound()) {
      Heal();
    }
    return Result(begun, healed);
  }

 private:
  struct Fault {
    const char* name;
    void (GlobeLife::*strike)(int region);
  };
  static const std::array<Fault, 18> kFaults;

  Site& site() { return globe_.site(); }
  bool Sound() { return site().violation().empty(); }
  Duration Long() { return dice_.Between(Seconds(1), Seconds(25)); }
  int Other(int region) {
    const auto others = static_cast<std::uint64_t>(globe_.size() - 1);
    return (region + 1 + static_cast<int>(dice_.Below(others))) % globe_.size();
  }
  const char* AnyDomain() { return kDomains[dice_.Below(kDomains.size())]; }
  void Later(Duration delay, std::function<void()> run) {
    site().scheduler().In(delay, std::move(run));
  }
  void Type(int region, core::Command command) {
    globe_.Ask(region, std::move(command), [](engine::Reply&& /*reply*/) {});
  }

  // A third region joins while the others are at work.
  void Found() {
    globe_.Start(0);
    globe_.Start(1);
    if (globe_.size() > 2) {
      Later(dice_.OneIn(2) ? Duration{} : dice_.UpTo(options_.faults_for / 2),
            [this] { globe_.Start(2); });
    }
    site().RunFor(Seconds(3));
    for (const std::string name : kNamespaces) {
      const auto made = [&] {
        engine::Reply reply =
            globe_.Await(name.starts_with("eu") ? 0 : 1,
                         NamespaceOf(NamespaceVerb::kCreate, name, name.ends_with("fenced"),
                                     dice_.Between(Seconds(2), kTtlMax)));
        return region::OutcomeIn<core::NamespaceChanged>(reply) != nullptr;
      };
      if (!Repeat(made)) {
        site().Violated("liveness: " + name + " cannot be made");
      }
    }
    backup_ = globe_.tier();
  }

  bool Repeat(const std::function<bool()>& succeeds) {
    for (const BootTime end = globe_.now() + kServedWithin; globe_.now() < end && Sound();
         site().RunFor(2 * kRegionsStep)) {
      if (succeeds()) {
        return true;
      }
    }
    return false;
  }

  void GoDark(int region) {
    const Duration duration = Long();
    globe_.Kill(region);
    globe_.CutOff(region, duration);
    Later(duration, [this, region] { globe_.Start(region); });
    if (dice_.OneIn(2)) {
      globe_.StopTier(dice_.Between(Millis(1500), Seconds(3)));  // it had the tier's leader
    }
  }
  void CutOff(int region) { globe_.CutOff(region, Long()); }
  void CutOneWay(int region) {
    const Duration duration = Long();
    const bool out = dice_.OneIn(2);
    for (int other = Globe::kTier; other < globe_.size(); ++other) {
      globe_.Cut(out ? region : other, out ? other : region, duration);
    }
  }
  void CutFromTier(int region) {
    const Duration duration = Long();
    globe_.Cut(region, Globe::kTier, duration);
    globe_.Cut(Globe::kTier, region, duration);
    if (dice_.OneIn(2)) {
      globe_.Cut(region, Other(region), duration);
    }
  }
  void CutPair(int region) { globe_.Cut(region, Other(region), Long()); }
  // It hears nothing, then for a moment it does, and then it is cut off.
  void Flap(int region) {
    const Duration deaf = dice_.Between(Seconds(2), Seconds(6));
    for (int other = Globe::kTier; other < globe_.size(); ++other) {
      globe_.Cut(other, region, deaf);
    }
    Later(deaf + dice_.UpTo(Seconds(2)), [this, region] { CutOff(region); });
  }
  void SlowDown(int region) { globe_.Slow(region, dice_.UpTo(Seconds(1)), Long()); }
  void StopTier(int /*region*/) { globe_.StopTier(dice_.OneIn(2) ? Long() : Seconds(3)); }
  void LoseMessages(int /*region*/) {
    globe_.lost_per_thousand = static_cast<int>(dice_.Below(200));
  }
  void KillLeader(int region) {
    Cluster& cluster = globe_.region(region);
    if (const int leader = cluster.Leader(); leader >= 0) {
      cluster.Kill(leader);
      Later(dice_.UpTo(Seconds(8)), [this, region] { globe_.Start(region); });
    }
  }
  void PauseLeader(int region) {
    Cluster& cluster = globe_.region(region);
    if (const int leader = cluster.Leader(); leader >= 0) {
      cluster.Pause(leader, Long());
    }
  }
  void StopLog(int region) { globe_.region(region).StopEtcd(Long()); }
  void SkewClocks(int region) {
    constexpr std::int64_t kRhoPpm = 19'500;  // what is too slow by this is within 2 % as well
    for (int node = 0; node < globe_.region(region).size(); ++node) {
      globe_.region(region).SetClock(node, {.rate_ppm = dice_.OneIn(2) ? kRhoPpm : -kRhoPpm});
    }
  }
  void Move(int region) {
    Type(Other(region), SteerOf(SteerVerb::kMove, AnyDomain(), Globe::NameOf(region)));
  }
  void PromoteOrFreeze(int region) {
    constexpr std::array kVerbs{SteerVerb::kPromote, SteerVerb::kPromote, SteerVerb::kFreeze,
                                SteerVerb::kThaw};
    const SteerVerb verb = kVerbs[dice_.Below(kVerbs.size())];
    Type(region, SteerOf(verb, AnyDomain()));
  }
  void ChangePolicy(int region) {
    const char* name = kNamespaces[dice_.Below(kNamespaces.size())];
    const bool fenced = dice_.OneIn(2);
    Type(region,
         NamespaceOf(NamespaceVerb::kSet, name, fenced, dice_.Between(Seconds(2), kTtlMax)));
  }
  // In a way that every region sees at once: what G12 asks of one that is restored in place, a test
  // of its own shows.
  void LoseTier(int region) {
    if (std::exchange(lost_, true)) {
      return;
    }
    // A region that has not joined yet would found a tier of its own in an empty one.
    const bool restored = dice_.OneIn(2) || !HaveAllJoined();
    journal::etcd::FakeEtcd instead = restored ? *backup_ : journal::etcd::FakeEtcd();
    instead.SetClusterId(200);
    globe_.ReplaceTier(instead);
    Later(Long(), [this, region = region % 2] { Recover(region); });
  }
  bool HaveAllJoined() {
    Cluster& last = globe_.region(globe_.size() - 1);
    return globe_.size() == 2 ||
           (last.Leader() >= 0 && last.member(last.Leader()).machine().domains().KnowsWorld());
  }
  void LoseLog(int region) {
    if (std::exchange(lost_, true)) {
      return;
    }
    globe_.Kill(region);
    globe_.LoseLog(region);
    globe_.Start(region);
    Later(dice_.UpTo(Seconds(10)), [this, region] { Recover(region); });
  }
  void Recover(int region) {
    globe_.Ask(region, SteerOf(SteerVerb::kRecover), [this, region](engine::Reply&& reply) {
      const auto* steered = region::OutcomeIn<core::Steered>(reply);
      if (steered != nullptr && steered->result == core::SteerResult::kDone) {
        site().Count("recovered");
      }
      // It may have said so of the tier that was.
      Later(Seconds(1), [this, region] { Recover(region); });
    });
  }

  void Look() {
    for (int region = 0; region < globe_.size(); ++region) {
      Cluster& cluster = globe_.region(region);
      const int leader = cluster.Leader();
      if (leader < 0) {
        continue;
      }
      if (dice_.OneIn(8)) {
        if (const std::string wrong = cluster.member(leader).machine().FindInconsistency();
            !wrong.empty()) {
          site().Violated("state: " + wrong);
        }
      }
      const engine::RegionStats stats = globe_.StatsOf(region, leader);
      Seen("served by promises", stats.domains_in_failsafe);
      Seen("domain promoted", stats.promotions);
      Seen("answer withheld", stats.answers_withheld);
    }
  }
  void Seen(const char* what, std::uint64_t count) {
    if (count > 0) {
      site().counts()[what] = 1;
    }
  }

  void Heal() {
    site().RunFor(Seconds(8));  // what has been set to strike later does
    globe_.Heal();
    globe_.lost_per_thousand = 0;
    for (Trader& trader : traders_) {
      trader.Stop();
    }
    for (int region = 0; region < globe_.size(); ++region) {
      globe_.Start(region);
    }
    int probes = 0;
    for (int region = 0; region < globe_.size(); ++region) {
      for (const char* name : kNamespaces) {
        std::string said;
        const auto granted = [&] {
          const std::string probe = "probe" + std::to_string(++probes);
          engine::Reply reply = globe_.Await(region, AcquireIn(name, probe, probe));
          const auto* error = std::get_if<Error>(&reply.answer);
          said = error != nullptr ? error->message : "it is refused";
          return region::OutcomeIn<core::Granted>(reply) != nullptr;
        };
        if (!Repeat(granted)) {
          return site().Violated(fmt::format("liveness: {} grants nothing to region {}: {}", name,
                                             Globe::NameOf(region), said));
        }
      }
    }
  }

  RunResult Result(BootTime begun, BootTime healed) {
    RunResult result;
    result.seed = options_.seed;
    result.violation = site().violation();
    result.simulated = globe_.now() - begun;
    result.recovered_in = globe_.now() - healed;
    for (const Trader& trader : traders_) {
      result.operations += trader.operations();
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
  Globe globe_;
  std::vector<const Fault*> faults_;
  std::deque<Trader> traders_;
  std::optional<journal::etcd::FakeEtcd> backup_;
  bool lost_ = false;  // the tier or a log: with both an operator must vouch for what is gone
};

const std::array<GlobeLife::Fault, 18> GlobeLife::kFaults{{
    {"region dark", &GlobeLife::GoDark},
    {"region cut off", &GlobeLife::CutOff},
    {"region cut off one way", &GlobeLife::CutOneWay},
    {"region cut from the tier", &GlobeLife::CutFromTier},
    {"two regions cut apart", &GlobeLife::CutPair},
    {"region's link flaps", &GlobeLife::Flap},
    {"region slow", &GlobeLife::SlowDown},
    {"tier stopped", &GlobeLife::StopTier},
    {"messages of the tier lost", &GlobeLife::LoseMessages},
    {"region's leader killed", &GlobeLife::KillLeader},
    {"region's leader paused", &GlobeLife::PauseLeader},
    {"region's log stopped", &GlobeLife::StopLog},
    {"region's clocks skewed", &GlobeLife::SkewClocks},
    {"move asked for", &GlobeLife::Move},
    {"promotion or freeze asked for", &GlobeLife::PromoteOrFreeze},
    {"policy changed", &GlobeLife::ChangePolicy},
    {"tier lost", &GlobeLife::LoseTier},
    {"region's log lost", &GlobeLife::LoseLog},
}};

}  // namespace

RunResult RunGlobe(const RunOptions& options) {
  return GlobeLife(options).Run();
}

const std::vector<std::string>& RareEventsOfRegions() {
  static const std::vector<std::string> events = {"answered from abroad",
                                                  "answer withheld",
                                                  "domain promoted",
                                                  "domain released",
                                                  "served by promises",
                                                  "renewal done and not answered",
                                                  "recovered",
                                                  "snapshot installed",
                                                  "request to the tier late"};
  return events;
}

}  // namespace holdfast::sim
