#include "tools/sim/faults.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "service/journal/layout.h"
#include "tools/sim/node.h"
#include "tools/sim/worker.h"

namespace holdfast::sim {
namespace {

constexpr Duration kDownAtMost = Seconds(6);
constexpr std::uint64_t kRatePpmMax = 10'000;  // 1 %, twenty times what clocks drift

enum class Where { kAnywhere, kCluster, kServer };

struct Class {
  const char* name;
  Where where;
};

constexpr Class kClasses[] = {
    {"client request lost", Where::kAnywhere},
    {"client reply lost", Where::kAnywhere},
    {"client request repeated", Where::kAnywhere},
    {"client reply late", Where::kAnywhere},
    {"slow network", Where::kAnywhere},
    {"node killed", Where::kAnywhere},
    {"power cut", Where::kAnywhere},
    {"node paused", Where::kAnywhere},
    {"node clock rate", Where::kAnywhere},
    {"wall clock stepped", Where::kAnywhere},
    {"client paused", Where::kAnywhere},
    {"client cut off", Where::kAnywhere},
    {"client cut from a node", Where::kCluster},
    {"client crashed", Where::kAnywhere},
    {"client clock rate", Where::kAnywhere},
    {"lock broken", Where::kAnywhere},
    {"etcd request lost", Where::kCluster},
    {"etcd reply lost", Where::kCluster},
    {"etcd request late", Where::kCluster},
    {"etcd says no space", Where::kCluster},
    {"etcd reads stale", Where::kCluster},
    {"etcd member stalled", Where::kCluster},
    {"etcd outage", Where::kCluster},
    {"etcd leader killed", Where::kCluster},
    {"etcd of another cluster", Where::kCluster},
    {"etcd endpoint replaced", Where::kCluster},
    {"compaction", Where::kCluster},
    {"watch loses", Where::kCluster},
    {"watch repeats", Where::kCluster},
    {"watch rewinds", Where::kCluster},
    {"watch ended", Where::kCluster},
    {"link broken", Where::kCluster},
    {"snapshot sync failed", Where::kCluster},
    {"snapshot damaged", Where::kCluster},
    {"node cut from etcd", Where::kCluster},
    {"node hears nothing of etcd", Where::kCluster},
    {"node cut from peers", Where::kCluster},
    {"two nodes cut from each other", Where::kCluster},
    {"nodes cut off in turn", Where::kCluster},
    {"hand-over", Where::kCluster},
    {"power cut in a sync", Where::kServer},
    {"sync fails", Where::kServer},
    {"disk full", Where::kServer},
    {"slow disk", Where::kServer},
    {"damaged at a power cut", Where::kServer},
    {"bit flipped", Where::kServer},
    {"leader cut from etcd", Where::kCluster},
    {"etcd value damaged", Where::kCluster},
    {"most nodes paused", Where::kCluster},
};

}  // namespace

const std::vector<std::string>& Faults::Classes() {
  static const std::vector<std::string> classes = [] {
    std::vector<std::string> names;
    for (const Class& one : kClasses) {
      names.emplace_back(one.name);
    }
    return names;
  }();
  return classes;
}

bool Faults::Possible(const std::string& name) const {
  const auto* found = std::find_if(std::begin(kClasses), std::end(kClasses),
                                   [&](const Class& one) { return name == one.name; });
  return found->where == Where::kAnywhere ||
         (found->where == Where::kCluster) == (cluster_ != nullptr);
}

Faults::Faults(Site& site, Cluster* cluster, Server* server, std::vector<Client*> clients,
               const Dice& dice, const std::set<std::string>& without)
    : site_(site), cluster_(cluster), server_(server), clients_(std::move(clients)), dice_(dice) {
  for (const std::string& name : Classes()) {
    // Drawn also for what is left out, so that leaving it out changes nothing else.
    if (dice_.OneIn(2) && !without.contains(name) && Possible(name)) {
      enabled_.insert(name);
    }
  }
  AddBlowsAnywhere();
  if (cluster != nullptr) {
    AddBlowsOnCluster();
  } else {
    AddBlowsOnServer();
  }
}

int Faults::Share(const std::string& name, int most) {
  const int drawn = 5 + static_cast<int>(dice_.Below(static_cast<std::uint64_t>(most)));
  return On(name) ? drawn : 0;
}

Nastiness Faults::DrawNastiness() {
  Nastiness nasty;
  nasty.lost_requests = Share("etcd request lost", 60);
  nasty.lost_replies = Share("etcd reply lost", 60);
  nasty.late_requests = Share("etcd request late", 40);
  nasty.no_space = Share("etcd says no space", 40);
  nasty.stale_reads = 8 * Share("etcd reads stale", 60);  // there are few reads
  nasty.watch_loses = Share("watch loses", 30);
  nasty.watch_repeats = Share("watch repeats", 60);
  nasty.watch_rewinds = Share("watch rewinds", 30);
  nasty.watch_ends = Share("watch ended", 20);
  nasty.broken_links = Share("link broken", 30);
  nasty.failed_syncs = 10 * Share("snapshot sync failed", 60);
  nasty.delay_max = On("slow network") ? Millis(10) + dice_.UpTo(Millis(60)) : Millis(3);
  return nasty;
}

ClientFaultRates Faults::DrawClientFaultRates() {
  ClientFaultRates nasty;
  nasty.lost_requests = Share("client request lost", 60);
  nasty.lost_replies = Share("client reply lost", 60);
  nasty.repeated_requests = Share("client request repeated", 60);
  nasty.late_replies = Share("client reply late", 100);
  nasty.delay_max = On("slow network") ? Millis(10) + dice_.UpTo(Millis(60)) : Millis(5);
  return nasty;
}

ClockFault Faults::AnyRate(Dice& dice) {
  return {static_cast<std::int64_t>(dice.Below(2 * kRatePpmMax)) -
              static_cast<std::int64_t>(kRatePpmMax),
          Duration{}};
}

// A node goes down by `how`, and comes back after a while.
Faults::Strike Faults::Down(void (Site::*how)(int)) {
  return [this, how](Dice& dice) {
    const int node = AnyNode(dice);
    const Duration down = dice.UpTo(kDownAtMost);
    if (!site_.IsUp(node)) {
      return false;
    }
    (site_.*how)(node);
    site_.scheduler().In(down, [this, node, life = site_.LifeOf(node)] {
      if (!site_.IsUp(node) && site_.LifeOf(node) == life) {
        site_.Start(node);
      }
    });
    return true;
  };
}

void Faults::AddBlow(const char* name, Duration every, Strike strike) {
  const Dice dice = dice_.Split(blows_.size());
  blows_.push_back({name, every, std::move(strike), dice, BootTime{}});
}

void Faults::AddBlow(const char* name, Duration every, std::function<void(Dice&)> strike) {
  AddBlow(name, every, Strike([strike = std::move(strike)](Dice& dice) {
            strike(dice);
            return true;
          }));
}

void Faults::AddBlowsAnywhere() {
  AddBlow("node killed", Seconds(8), Down(&Site::Kill));
  AddBlow("power cut", Seconds(8), Down(&Site::CutPower));
  AddBlow("node paused", Seconds(6), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(5));
    site_.Pause(AnyNode(dice), duration);
  });
  AddBlow("node clock rate", Seconds(10), [this](Dice& dice) {
    const ClockFault rate = AnyRate(dice);
    site_.SetClock(AnyNode(dice), rate);
  });
  AddBlow("wall clock stepped", Seconds(10), [this](Dice& dice) {
    const Duration step = dice.UpTo(Seconds(7200)) - Seconds(3600);
    site_.SetClock(AnyNode(dice), {0, step});
  });
  AddBlow("client paused", Seconds(4),
          [this](Dice& dice) { AnyClient(dice).Pause(dice.UpTo(Seconds(15))); });
  AddBlow("client cut off", Seconds(4),
          [this](Dice& dice) { AnyClient(dice).CutOff(dice.UpTo(Seconds(10))); });
  AddBlow("client cut from a node", Seconds(4), [this](Dice& dice) {
    Client& client = AnyClient(dice);
    const Duration duration = dice.UpTo(Seconds(10));
    client.CutFrom(AnyNode(dice), duration);
  });
  AddBlow("client crashed", Seconds(6), [this](Dice& dice) { AnyClient(dice).Crash(); });
  AddBlow("client clock rate", Seconds(10),
          [this](Dice& dice) { AnyClient(dice).SetClock(AnyRate(dice)); });
  AddBlow("lock broken", Seconds(3), Strike([this](Dice& dice) { return BreakLock(dice); }));
}

// By an operator, without --now: the holder keeps what it was promised.
bool Faults::BreakLock(Dice& dice) {
  const int node = AnyNode(dice);
  if (!site_.IsUp(node) || site_.IsPaused(node)) {
    return false;
  }
  core::Break request;
  request.resource = "r" + std::to_string(dice.Below(Worker::Options{}.resources));
  request.reason = "simulated";
  site_.Serve(node, core::Command{"operator", "default", std::move(request)},
              [](engine::Reply&& /*reply*/) {});
  return true;
}

void Faults::AddBlowsOnCluster() {
  AddBlow("node cut from etcd", Seconds(6), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(4));
    cluster_->CutOff(AnyNode(dice), duration);
  });
  AddBlow("node cut from peers", Seconds(6), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(4));
    cluster_->CutPeers(AnyNode(dice), duration);
  });
  AddBlow("node hears nothing of etcd", Seconds(8), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(4));
    cluster_->CutAnswers(AnyNode(dice), duration);
  });
  AddBlow("two nodes cut from each other", Seconds(6), [this](Dice& dice) {
    const int node = AnyNode(dice);
    const int other = (node + 1 + static_cast<int>(dice.Below(2))) % cluster_->size();
    cluster_->CutPair(node, other, dice.UpTo(Seconds(6)));
  });
  AddBlow("nodes cut off in turn", Seconds(20), [this](Dice& dice) { CutOffInTurn(dice); });
  // Always the same node: each snapshot is on two nodes at least.
  AddBlow("snapshot damaged", Seconds(6), Strike([this, node = AnyNode(dice_)](Dice& /*dice*/) {
            return cluster_->DamageSnapshot(node);
          }));
  AddBlow("etcd outage", Seconds(12),
          [this](Dice& dice) { cluster_->StopEtcd(dice.UpTo(Seconds(3))); });
  AddBlow("etcd leader killed", Seconds(12),
          [this](Dice& dice) { cluster_->KillEtcdLeader(dice.UpTo(Seconds(3))); });
  AddBlow("etcd member stalled", Seconds(10), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(20));
    cluster_->StallEtcd(static_cast<int>(dice.Below(kEtcdMembers)), duration);
  });
  AddBlow("etcd of another cluster", Seconds(20),
          Strike([this](Dice& dice) { return MistakeEtcd(dice); }));
  AddBlow("etcd endpoint replaced", Seconds(15),
          Strike([this](Dice& dice) { return ReplaceEtcdEndpoint(dice); }));
  AddBlow("compaction", Seconds(4),
          [this](Dice& /*dice*/) { cluster_->store().Compact(cluster_->store().revision()); });
  AddBlow("hand-over", Seconds(10), Strike([this](Dice& /*dice*/) {
            const int leader = cluster_->Leader();
            if (leader >= 0) {
              cluster_->member(leader).StepDown(engine::StepDownFor::kNow);
            }
            return leader >= 0;
          }));
  // This lasts long enough for a load balancer to notice, and for leases to run out.
  AddBlow("leader cut from etcd", Seconds(10), Strike([this](Dice& /*dice*/) {
            const int leader = cluster_->Leader();
            if (leader >= 0) {
              cluster_->CutOff(leader, kDownAtMost);
            }
            return leader >= 0;
          }));
  AddBlowsOnCopies();
}

void Faults::AddBlowsOnCopies() {
  const int bad_member = AnyNode(dice_) % kEtcdMembers;
  AddBlow("etcd value damaged", Seconds(3), Strike([this, bad_member](Dice& dice) {
            const auto& pairs = cluster_->store().pairs();
            if (!pairs.empty()) {
              const auto pair =
                  std::next(pairs.begin(), static_cast<int>(dice.Below(pairs.size())));
              // Nothing tells a lost node record from that of a node that was removed.
              const bool is_lost =
                  dice.OneIn(3) &&
                  !pair->first.starts_with(etcd::Layout(cluster_->options.prefix).Nodes());
              cluster_->DamageEtcdValue(bad_member, pair->first, is_lost);
            }
            return !pairs.empty();
          }));
  // Their etcd members keep running, so the other nodes serve, but must not trim.
  AddBlow("most nodes paused", Seconds(25), [this](Dice& dice) {
    const int first = AnyNode(dice);
    for (int i = 0; i <= cluster_->size() / 2; ++i) {
      cluster_->Pause((first + i) % cluster_->size(), kDownAtMost);
    }
  });
}

// Swizzle-clogging, after FoundationDB: cut off one after the other, and back in another order.
void Faults::CutOffInTurn(Dice& dice) {
  Duration begin{};
  for (int node = 0; node < site_.size(); ++node) {
    const int number = (node + static_cast<int>(dice.Below(2))) % site_.size();
    begin += dice.UpTo(Seconds(1));
    const Duration cut = Millis(500) + dice.UpTo(Seconds(4));
    site_.scheduler().In(begin, [this, number, cut] {
      cluster_->CutOff(number, cut);
      cluster_->CutPeers(number, cut);
    });
  }
}

// A node that meets an etcd that is not its own fails closed; somebody mends its configuration and
// starts it again.
bool Faults::MistakeEtcd(Dice& dice) {
  const int node = AnyNode(dice);
  const Duration mistaken = Seconds(1) + dice.UpTo(Seconds(2));
  // A node that has never joined a log cannot tell that another one is wrong.
  if (!site_.IsUp(node) ||
      !cluster_->disk(node).Exists(journal::PathIn(kDataDirectory, journal::kLogIdName))) {
    return false;
  }
  cluster_->ReachOtherEtcd(node, mistaken);
  site_.scheduler().In(mistaken + dice.UpTo(Seconds(1)), [this, node] {
    if (site_.IsUp(node)) {
      site_.Kill(node);
      site_.Start(node);
    }
  });
  return true;
}

// A machine is reinstalled, so its etcd member is a cluster of its own. Once in a run, its node
// also starts with an empty directory. Another copy of each snapshot must then be intact.
bool Faults::ReplaceEtcdEndpoint(Dice& dice) {
  const int machine = AnyNode(dice);
  if (!cluster_->ReplaceEtcdEndpoint(machine % kEtcdMembers, dice.UpTo(Seconds(30)))) {
    return false;
  }
  if (!On("snapshot damaged") && !On("etcd of another cluster") &&
      !std::exchange(disk_lost_, true)) {
    cluster_->Kill(machine);
    cluster_->LoseDisk(machine);
    cluster_->Start(machine);
    cluster_->Count("node reinstalled");
  }
  return true;
}

void Faults::AddBlowsOnServer() {
  AddBlow("power cut in a sync", Seconds(6), [this](Dice& /*dice*/) { server_->CutPowerInSync(); });
  AddBlow("sync fails", Seconds(10), [this](Dice& /*dice*/) { server_->FailNextSync(); });
  AddBlow("disk full", Seconds(10),
          [this](Dice& dice) { server_->FillDisk(dice.UpTo(Seconds(4))); });
  AddBlow("slow disk", Seconds(8), [this](Dice& dice) {
    const Duration duration = dice.UpTo(Seconds(4));
    server_->SlowDisk(dice.UpTo(Seconds(2)), duration);
  });
  AddBlow("damaged at a power cut", Seconds(5),
          [this](Dice& /*dice*/) { server_->TryDamagedCrash(); });
  AddBlow("bit flipped", Seconds(5), [this](Dice& /*dice*/) { server_->TryFlippedBit(); });
}

// A class that is on strikes in every life: the first time within twice its usual pause.
void Faults::StrikeWhatIsDue() {
  for (Blow& blow : blows_) {
    if (!On(blow.name) || site_.now() < blow.due) {
      continue;
    }
    if (blow.due != BootTime{}) {
      if (!blow.strike(blow.dice)) {
        continue;
      }
      site_.Count(blow.name);
    }
    blow.due = site_.now() + blow.dice.UpTo(2 * blow.every);
  }
}

void Faults::Heal() {
  for (int node = 0; node < site_.size(); ++node) {
    site_.SetClock(node, {});
    if (!site_.IsUp(node)) {
      site_.Start(node);
    }
  }
}

}  // namespace holdfast::sim
