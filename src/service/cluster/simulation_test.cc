// Runs the decisions of five supervisors against a model of etcd's membership, under random faults:
// machines lose power, disks and single messages, files are damaged, a folder or a whole disk is
// started on a wrong machine, and an administrator resizes, moves, repairs and recovers the
// cluster. The nodes take snapshots, and trim the log as early as they may. Reports are as old as
// the last round of their machine. Then the faults end, and the cluster must become whole.
#include <algorithm>
#include <array>
#include <functional>
#include <map>
#include <random>
#include <utility>

#include <fmt/core.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "common/base/planted.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/startup.h"
#include "tests/support/scale.h"

namespace holdfast::cluster {
namespace {

using Step = StartupPlan::Step;

constexpr std::size_t kHosts = 5;
constexpr std::size_t kMisplaced = kHosts;  // This host runs a copy of the folder of host 1.
constexpr std::uint64_t kQuota = 3200;

struct Disk {
  std::optional<Membership> membership;
  std::uint64_t member_id = 0;  // The member whose data it has.
  bool has_node_data = false;
  std::uint64_t snapshot = 0;
  bool is_damaged = false;  // The node cannot start.
};

// What the nodes keep in one etcd cluster.
struct Log {
  std::uint64_t first_index = 1;
  std::map<std::string, std::uint64_t> snapshots;  // These are the node records.

  bool Continues(std::uint64_t snapshot) const { return snapshot + 1 >= first_index; }
};

struct Host {
  Machine self;
  bool is_up = true;
  bool has_permit = false;
  bool member_runs = false;
  bool node_runs = false;
  bool node_is_ready = false;
  bool is_clone = false;
  bool is_fragmented = false;
  Disk disk;
  std::optional<Report> report;
  Maintenance maintenance{{kQuota, Seconds(1), false}};
};

class World {
 public:
  explicit World(std::uint32_t seed) : random_(seed) {
    const Machines all = *ParseMachines("a,b,c,d,e", "nodes");
    for (std::size_t i = 0; i <= kHosts; ++i) {
      hosts_.at(i).self = all[i == kMisplaced ? 1 : i];
    }
    configured_ = {all.begin(), all.begin() + (seed % 3 == 0 ? 5 : 3)};
    hosts_[0].has_permit = true;
  }

  // Returns the first rule that was broken, or an empty string.
  std::string Run() {
    for (int i = 0; i < 1500 && violation_.empty(); ++i) {
      if (OneIn(25)) {
        InjectFault(hosts_.at(random_() % kHosts));
      }
      RunRound(hosts_.at(random_() % hosts_.size()));
    }
    Heal();
    Require(IsWhole(), "the cluster becomes whole once the faults end");
    return violation_;
  }

  std::string Describe() const {
    std::string text;
    for (const Host& host : hosts_) {
      const Report report = host.report.value_or(Report());
      const Membership& own = report.membership;
      text += fmt::format("{}: phase={} cluster={} generation={} member={} machines={} {}\n",
                          host.self.name, static_cast<int>(own.phase), own.cluster.etcd_id,
                          own.cluster.generation, own.member_id, FormatMachines(own.machines),
                          report.problem);
    }
    return text;
  }

  const std::map<std::string, int>& events() const { return events_; }

 private:
  bool OneIn(std::uint32_t odds) { return random_() % odds == 0; }
  void Require(bool holds, const char* rule) {
    violation_ = holds || !violation_.empty() ? violation_ : rule;
  }

  bool Runs(const Member& member) const {
    return std::any_of(hosts_.begin(), hosts_.end(), [&](const Host& host) {
      return host.member_runs && host.disk.member_id == member.id;
    });
  }
  bool HasQuorum(const View& etcd) const {
    int balance = 0;
    for (const Member& member : etcd.members) {
      balance += member.is_learner ? 0 : Runs(member) ? 1 : -1;
    }
    return balance > 0;
  }
  std::uint64_t LeaderOf(const View& etcd) const {
    const Member* preferred = etcd.FindMember(preferred_leader_);
    std::uint64_t leader = 0;
    for (const Member& member : etcd.members) {
      const bool may_lead = !member.is_learner && Runs(member) && HasQuorum(etcd);
      leader = may_lead && (leader == 0 || &member == preferred) ? member.id : leader;
    }
    return leader;
  }
  // Returns the cluster in which this host's member runs, or null.
  View* EtcdOf(const Host& host) {
    for (auto& [id, etcd] : clusters_) {
      if (host.member_runs && etcd.FindMember(host.disk.member_id) != nullptr) {
        return &etcd;
      }
    }
    return nullptr;
  }
  std::uint64_t CreateCluster(Host& host) {
    View& etcd = clusters_[++next_id_];
    etcd.etcd_id = next_id_;
    etcd.members = {{++next_id_, host.self.name, host.self.PeerUrl(), false}};
    host.disk.member_id = next_id_;
    return etcd.etcd_id;
  }

  static void Stop(Host& host) {
    host.member_runs = host.node_runs = host.node_is_ready = false;
    host.report.reset();
  }

  void InjectFault(Host& host) {
    const auto choice = random_() % 24;
    if (choice < 9) {
      host.is_up = !host.is_up || choice < 5;
      Stop(host);
    } else if (choice < 12) {
      Stop(host);
      host.disk = {choice == 9 ? host.disk.membership : std::nullopt, 0,
                   choice == 9 && host.disk.has_node_data, choice == 9 ? host.disk.snapshot : 0};
    } else if (choice == 12 && !hosts_[0].has_permit && OneIn(2)) {
      hosts_[0].has_permit = true;
      ++permits_;
    } else if (choice == 13 && OneIn(4) && !clusters_.empty()) {
      Recover(host);
    } else if (choice < 18) {
      Resize(host);
    } else if (choice == 18) {
      Stop(host);
      host.disk.is_damaged = host.disk.has_node_data;
    } else if (choice < 21) {
      Repair(host);
    } else if (choice == 21 && OneIn(3)) {
      Clone();
    } else {
      host.is_fragmented = true;
    }
  }

  void Recover(Host& host) {
    ++events_["recovery"];
    Stop(host);
    const std::uint64_t etcd_id = CreateCluster(host);
    Machines machines = configured_;
    if (FindMachine(machines, host.self.name) == nullptr) {
      machines.push_back(host.self);
    }
    host.disk.membership = {
        host.self.name, Phase::kVoter, {etcd_id, ++generation_, 0}, host.disk.member_id, machines};
    host.disk.has_node_data = true;
    host.disk.is_damaged = false;
    host.disk.snapshot = ++last_index_;
    logs_[etcd_id].first_index = last_index_ + 1;
    clusters_.at(etcd_id).has_log = true;
  }

  // A clone that has never heard its original cannot know what it is, so its first survey succeeds.
  void Clone() {
    if (hosts_[1].member_runs) {
      ++events_["clone"];
      hosts_[kMisplaced].disk = hosts_[1].disk;
      has_faults_ = false;
      RunRound(hosts_[kMisplaced]);
      has_faults_ = true;
    }
  }

  // As `holdfast cluster replace --force` does it.
  void Repair(const Host& host) {
    Observation seen = Survey(nullptr);
    View* etcd = ServingCluster(seen);
    if (const Member* member = etcd == nullptr ? nullptr : etcd->MemberOf(host.self);
        member != nullptr) {
      seen.view = *etcd;
      if (AreMostVotersHealthy(seen) && CheckRemoval(seen, *member).ok()) {
        RemoveMember(*etcd, member->id);
      }
    }
  }

  // Returns null if the member's data is lost, or if the rest of its disk is damaged.
  const Disk* DiskOf(const Member& member) const {
    const Disk& disk = hosts_.at(static_cast<std::size_t>(member.name[0] - 'a')).disk;
    return disk.member_id == member.id && !disk.is_damaged ? &disk : nullptr;
  }

  // This is I15, judged by the disks. A fault can break it, but no decision may.
  bool EveryMajorityHasCopy(const View& etcd) {
    int balance = 0;
    for (const Member& member : etcd.members) {
      const Disk* disk = DiskOf(member);
      const bool is_whole = disk != nullptr && logs_[etcd.etcd_id].Continues(disk->snapshot);
      balance += member.is_learner ? 0 : is_whole ? 1 : -1;
    }
    return balance >= 0;
  }

  void RemoveMember(View& etcd, std::uint64_t id) {
    const bool held = etcd.has_log && EveryMajorityHasCopy(etcd);
    std::erase_if(etcd.members, [&](const Member& each) { return each.id == id; });
    Require(!held || EveryMajorityHasCopy(etcd), "a removal leaves a copy in every majority");
  }

  void Promote(View& etcd, std::uint64_t id) {
    const bool held = EveryMajorityHasCopy(etcd);
    std::ranges::find(etcd.members, id, &Member::id)->is_learner = false;
    Require(!held || EveryMajorityHasCopy(etcd), "a promotion leaves a copy in every majority");
  }

  void DeleteRecord(View& etcd, const std::string& node) {
    etcd.node_records.erase(node);
    logs_[etcd.etcd_id].snapshots.erase(node);
  }

  // A node that is behind the log fetches a snapshot. Once it is ready, it has the state in memory.
  void RunNode(Host& host, View& etcd) {
    Log& log = logs_[etcd.etcd_id];
    const bool can_fetch = std::ranges::any_of(hosts_, [&](const Host& peer) {
      return peer.node_is_ready && EtcdOf(peer) == &etcd && log.Continues(peer.disk.snapshot);
    });
    if ((host.node_is_ready || can_fetch) && (!has_faults_ || OneIn(5))) {
      host.disk.snapshot = ++last_index_;
    }
    host.node_is_ready = host.node_is_ready || log.Continues(host.disk.snapshot);
    log.snapshots[host.self.name] = host.disk.snapshot;
    if (has_faults_ && host.node_is_ready && OneIn(10)) {
      Trim(etcd, log);
    }
    etcd.has_log = true;
    for (const auto& [name, snapshot] : log.snapshots) {
      etcd.node_records[name] = log.Continues(snapshot);
    }
  }

  // As the leader does it when the log is too large to wait for all live nodes.
  void Trim(const View& etcd, Log& log) {
    std::vector<std::uint64_t> snapshots;
    for (const auto& [name, snapshot] : log.snapshots) {
      snapshots.push_back(snapshot);
    }
    const auto responding =
        std::ranges::count_if(etcd.members, [&](const Member& each) { return Runs(each); });
    snapshots.resize(std::max(snapshots.size(), static_cast<std::size_t>(responding)));
    std::ranges::sort(snapshots, std::greater());
    if (const std::uint64_t first = snapshots[snapshots.size() / 2] + 1; first > log.first_index) {
      ++events_["trim"];
      log.first_index = first;
      // The leader cannot know that the disk behind a record is lost.
      Require(EveryMajorityHasCopy(etcd) ||
                  std::ranges::any_of(etcd.members,
                                      [&](const Member& each) { return DiskOf(each) == nullptr; }),
              "a trim leaves a copy in every majority");
    }
  }

  // As `holdfast cluster add`, `remove` and `replace --with` do it.
  void Resize(const Host& host) {
    Observation seen = Survey(nullptr);
    View* etcd = ServingCluster(seen);
    if (etcd == nullptr || etcd->machines.empty()) {
      return;
    }
    seen.view = *etcd;
    Machines wanted = etcd->machines;
    if (std::erase(wanted, host.self) == 0) {
      wanted.erase(wanted.begin(), wanted.begin() + (OneIn(2) ? 1 : 0));
      wanted.push_back(host.self);
    }
    etcd->machines = wanted.size() > 1 && CheckResize(seen, wanted).ok() ? wanted : etcd->machines;
  }

  Observation Survey(const Host* caller) {
    Observation seen;
    for (std::size_t i = 0; i < kHosts; ++i) {
      const Host& host = hosts_.at(i);
      const bool is_lost = has_faults_ && &host != caller && OneIn(10);
      seen.contacts.push_back({host.self, is_lost ? std::nullopt : host.report, "lost", {}});
    }
    return seen;
  }

  View* ServingCluster(const Observation& seen) {
    const Report* newest = seen.NewestCluster();
    View* etcd = newest == nullptr ? nullptr : &clusters_.at(newest->membership.cluster.etcd_id);
    return etcd != nullptr && HasQuorum(*etcd) ? etcd : nullptr;
  }

  LocalFacts FactsOf(Host& host) {
    LocalFacts local;
    local.self = host.self;
    local.instance = fmt::format("{}", &host - hosts_.data());
    Machines configured = configured_;
    if (FindMachine(configured, host.self.name) == nullptr) {
      configured.push_back(host.self);
    }
    local.membership =
        host.disk.membership.value_or(Membership{host.self.name, {}, {}, 0, configured});
    local.has_permit = host.has_permit;
    local.has_member_data = host.disk.member_id != 0;
    local.has_node_data = host.disk.has_node_data;
    local.node_runs = host.node_runs;
    local.was_clone = host.is_clone;
    local.damage = host.disk.is_damaged ? "damaged" : "";
    if (const View* etcd = EtcdOf(host); etcd != nullptr) {
      const std::uint64_t id = host.disk.member_id;
      local.member = MemberStatus{etcd->etcd_id,
                                  id,
                                  {},
                                  LeaderOf(*etcd) == id,
                                  false,
                                  host.is_fragmented ? 900U : 100U,
                                  100};
    }
    return local;
  }

  void RunRound(Host& host) {
    now_ += Millis(200);
    if (!host.is_up) {
      return;
    }
    const LocalFacts local = FactsOf(host);
    Observation seen = Survey(&host);
    View* own = local.membership.phase == Phase::kVoter ? EtcdOf(host) : nullptr;
    own = own != nullptr && HasQuorum(*own) ? own : nullptr;
    View* etcd = own != nullptr ? own : ServingCluster(seen);
    seen.view = etcd != nullptr ? std::optional(*etcd) : std::nullopt;
    const StartupPlan plan = PlanStartup(local, seen);

    Report report;
    report.membership = local.membership;
    report.instance = local.instance;
    report.is_empty = !host.disk.membership.has_value() && plan.step == Step::kNone;
    report.configured = configured_;
    report.member = local.member;
    report.has_quorum = own != nullptr && plan.run_member;
    report.node_runs = host.node_runs;
    report.node_is_ready = host.node_is_ready && plan.run_node;
    report.damage = local.damage;
    report.free_bytes = kQuota;
    report.problem = plan.problem;
    host.report = report;

    const Report* newest = seen.NewestCluster();
    Require(!plan.run_node || newest == nullptr ||
                newest->membership.cluster.generation <= local.membership.cluster.generation,
            "a node stops once its machine has seen a recovery");
    host.has_permit = host.has_permit && !plan.revoke_permit;
    host.node_runs = plan.run_node;
    host.node_is_ready = report.node_is_ready;
    host.is_clone = plan.is_clone;
    Require(&host != &hosts_[kMisplaced] || !plan.run_member, "a clone runs nothing");
    host.disk.has_node_data = host.disk.has_node_data || plan.run_node;
    host.member_runs = plan.run_member;
    TakeStep(host, plan, etcd);
    if (plan.run_member && host.disk.member_id == 0) {
      StartWithoutData(host, local.membership);
    }
    if (own != nullptr) {
      TakeMaintenanceStep(host.maintenance.Plan(report, seen, now_), *own, seen);
    }
    if (View* followed = EtcdOf(host);
        host.node_runs && !host.disk.is_damaged && followed != nullptr && HasQuorum(*followed)) {
      RunNode(host, *followed);
    }
  }

  void StartWithoutData(Host& host, const Membership& membership) {
    Require(membership.phase == Phase::kFounding,
            "a member runs only with the disk that created it");
    // A founder that has lost etcd's data before anybody could join simply starts again.
    events_["founding"] += std::exchange(is_new_founding_, false) ? 1 : 0;
    Require(events_["founding"] <= permits_, "one permit founds one cluster");
    CreateCluster(host);
  }

  void TakeStep(Host& host, const StartupPlan& plan, View* etcd) {
    switch (plan.step) {
      case Step::kNone:
        return;
      case Step::kRemoveMember:
        ++events_["replacement"];
        Require(!Runs(*etcd->FindMember(plan.member_id)),
                "a joining machine removes no live member");
        RemoveMember(*etcd, plan.member_id);
        return;
      case Step::kPromote:
        Promote(*etcd, plan.member_id);
        return;
      case Step::kDeleteNodeRecord:
        DeleteRecord(*etcd, plan.node);
        return;
      case Step::kAddLearner:
        etcd->members.push_back({++next_id_, host.self.name, host.self.PeerUrl(), true});
        if (!has_faults_ || !OneIn(5)) {  // Otherwise the response is lost.
          host.disk.membership = plan.record;
          host.disk.member_id = next_id_;
          host.disk.membership->member_id = next_id_;
          host.member_runs = true;
        }
        return;
      case Step::kSetAside:
      case Step::kReset:
        ++events_[plan.step == Step::kSetAside ? "set aside" : "reset"];
        host.disk = {plan.record};
        return;
      case Step::kDiscardMember:
        ++events_["discard"];
        host.disk.membership = plan.record;
        host.disk.member_id = 0;
        return;
      case Step::kRecord:
        CheckFounding(plan.record);
        host.disk.membership = plan.record;
        return;
    }
  }

  void CheckFounding(const Membership& record) {
    if (record.phase != Phase::kFounding) {
      return;
    }
    is_new_founding_ = true;
    for (std::size_t i = 1; i < configured_.size(); ++i) {
      Require(!hosts_.at(i).disk.has_node_data, "no cluster is founded beside a machine with data");
    }
  }

  void TakeMaintenanceStep(const MaintenanceStep& step, View& etcd, const Observation& seen) {
    if (step.kind == MaintenanceStep::Kind::kStoreMachines) {
      etcd.machines = step.machines;
    } else if (step.kind == MaintenanceStep::Kind::kMoveLeader) {
      preferred_leader_ = step.member.id;
    } else if (step.kind == MaintenanceStep::Kind::kRemoveMember) {
      ++events_["removal"];
      RemoveMember(etcd, step.member.id);
      Require(HasQuorum(etcd) || !seen.IsHealthy(step.member), "a removal keeps the quorum");
      Require(etcd.VotingMachines().size() >= etcd.machines.size() || !seen.IsHealthy(step.member),
              "a healthy member leaves last");
    } else if (step.kind == MaintenanceStep::Kind::kDeleteNodeRecord) {
      DeleteRecord(etcd, step.node);
    } else if (step.kind == MaintenanceStep::Kind::kDefragment) {
      ++events_["defragmentation"];
      for (const Member& member : etcd.members) {
        Require(Runs(member), "a member is defragmented only while all others run");
      }
      for (Host& host : hosts_) {
        host.is_fragmented = host.is_fragmented && host.disk.member_id != step.member.id;
      }
    }
  }

  // Machines return, and an administrator repairs the damaged ones. If the newest cluster has no
  // quorum or no copy of the state, the administrator recovers it.
  void Heal() {
    has_faults_ = false;
    for (int attempt = 0; attempt < 2 && violation_.empty(); ++attempt) {
      for (int i = 0; i < 300; ++i) {
        Host& host = hosts_.at(static_cast<std::size_t>(i) % hosts_.size());
        host.is_up = true;
        RunRound(host);
        if (i > 30 && host.disk.is_damaged && !host.is_clone) {
          Repair(host);
        }
      }
      if (attempt == 0 && !NewestClusterServes()) {
        Recover(hosts_[0]);
      }
    }
  }

  bool NewestClusterServes() {
    const Observation seen = Survey(nullptr);
    return ServingCluster(seen) != nullptr &&
           seen.NewestCluster()->membership.cluster.generation == generation_ &&
           std::ranges::any_of(hosts_, &Host::node_is_ready);
  }

  bool IsWhole() {
    Observation seen = Survey(nullptr);
    const View* etcd = ServingCluster(seen);
    if (etcd == nullptr) {
      return false;
    }
    seen.view = *etcd;
    return seen.IsComplete() && seen.FindStrayRecord().empty() &&
           std::ranges::all_of(etcd->members,
                               [&](const Member& each) { return seen.HasCopy(each); }) &&
           std::all_of(hosts_.begin(), hosts_.end() - 1, [&](const Host& host) {
             return host.node_runs == (FindMachine(etcd->machines, host.self.name) != nullptr);
           });
  }

  std::mt19937 random_;
  std::array<Host, kHosts + 1> hosts_;
  Machines configured_;
  std::map<std::uint64_t, View> clusters_;
  std::map<std::uint64_t, Log> logs_;
  std::uint64_t last_index_ = 0;
  std::uint64_t next_id_ = 0;
  std::uint64_t preferred_leader_ = 0;
  std::uint64_t generation_ = 0;
  int permits_ = 1;
  bool is_new_founding_ = false;
  bool has_faults_ = true;
  BootTime now_{};
  std::map<std::string, int> events_;
  std::string violation_;
};

constexpr std::uint32_t kSeeds = 100;

TEST(Supervisors, KeepTheirRulesUnderFaults) {
  std::map<std::string, int> events;
  for (std::uint32_t seed = 1; seed <= testing_support::Scaled(kSeeds, 12U); ++seed) {
    World world(seed);
    EXPECT_EQ(world.Run(), "") << "seed " << seed << "\n" << world.Describe();
    for (const auto& [event, count] : world.events()) {
      events[event] += count;
    }
  }
  for (const char* event : {"founding", "replacement", "removal", "discard", "recovery",
                            "set aside", "defragmentation", "trim", "reset", "clone"}) {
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
