#include "tools/sim/mixed_run.h"

#include <algorithm>
#include <memory>
#include <set>
#include <utility>

#include "tools/sim/faults.h"
#include "tools/sim/job_load.h"
#include "tools/sim/key_load.h"
#include "tools/sim/lease_load.h"
#include "tools/sim/limits_load.h"
#include "tools/sim/mixed_admin.h"
#include "tools/sim/quota_load.h"
#include "tools/sim/region_client.h"

namespace holdfast::sim {
namespace {

constexpr Duration kMixedStep = Millis(250);
// Clients keep working for this long after a recovery, which is well beyond the block of their
// locks.
constexpr Duration kWorkAfterLoss = Seconds(35);
constexpr Duration kLongestFault = Seconds(15);
constexpr Duration kIdleWithin = Seconds(150);

// Returns the fault classes of single clusters that a mixed run leaves out. They are about etcd and
// snapshots, and the features above the log see them only as a failover.
std::set<std::string> ListExcludedFaults(const RunOptions& options, const MixedPlan& plan) {
  const std::set<std::string> failover_faults{
      "node killed",        "power cut",          "node paused", "node clock rate",
      "wall clock stepped", "etcd reply lost",    "link broken", "node cut from etcd",
      "hand-over",          "node cut from peers"};
  std::set<std::string> excluded = options.without;
  for (const std::string& name : FaultClasses()) {
    const bool kept = name.starts_with("client") || name == "lock broken" ||
                      (plan.failover && failover_faults.contains(name));
    if (!kept) {
      excluded.insert(name);
    }
  }
  return excluded;
}

class MixedRun {
 public:
  explicit MixedRun(const RunOptions& options)
      : options_(options),
        dice_(Dice(options.seed).Split(1)),
        plan_(dice_.Split(2), options.without),
        deployment_(options.seed, plan_.regions),
        locks_(deployment_, hub_, plan_, dice_.Split(3)),
        admin_(deployment_, locks_, plan_, dice_.Split(4), options.faults_for),
        loss_(deployment_.region(0), dice_.Split(5)),
        clients_(locks_.clients()) {
    if (options.timeline) {
      site().KeepTimeline();
    }
    AddLoads();
    faults_ = std::make_unique<Faults>(site(), &deployment_.region(0), nullptr, clients_,
                                       dice_.Split(8), ListExcludedFaults(options, plan_));
  }

  RunResult Run() {
    const BootTime begun = site().now();
    Start();
    const BootTime end = site().now() + options_.faults_for;
    const bool restore_first = dice_.OneIn(2);
    for (const bool restore : {restore_first, !restore_first}) {
      if (restore ? plan_.restore : plan_.recover) {
        LoseState(restore ? StateLoss::Kind::kRestore : DrawRecoveryKind());
      }
    }
    RunWithFaults(std::max(end, lost_at_ + kWorkAfterLoss) - site().now());
    const BootTime healed = site().now();
    if (IsHealthy()) {
      Heal();
    }
    const BootTime served = site().now();
    for (const auto& load : loads_) {
      if (IsHealthy()) {
        load->CheckAtEnd();
      }
    }
    if (IsHealthy()) {
      locks_.CheckHistories();
    }
    return MakeResult(site().now() - begun, served - healed);
  }

 private:
  Site& site() { return deployment_.site(); }
  bool IsHealthy() { return site().violation().empty(); }

  void AddLoads() {
    if (plan_.quota) {
      loads_.push_back(std::make_unique<QuotaLoad>(
          site(), dice_.Split(6),
          plan_.reserves ? QuotaLoad::Reserve::kAlways : QuotaLoad::Reserve::kNever));
    }
    if (plan_.redis_locks) {
      loads_.push_back(std::make_unique<KeyLoad>(site(), dice_.Split(7)));
    }
    if (plan_.limits) {
      loads_.push_back(std::make_unique<LimitsLoad>(site(), dice_.Split(9)));
    }
    if (plan_.kubernetes_leases) {
      loads_.push_back(std::make_unique<LeaseLoad>(site(), dice_.Split(40)));
    }
    if (plan_.jobs) {
      loads_.push_back(std::make_unique<JobLoad>(site(), dice_.Split(41)));
    }
    for (const auto& load : loads_) {
      const std::vector<Client*> clients = load->clients();
      clients_.insert(clients_.end(), clients.begin(), clients.end());
      deployment_.Observe(0, std::bind_front(&Load::OnApplied, load.get()));
    }
  }

  void Start() {
    admin_.SetUp();
    for (const auto& load : loads_) {
      load->Prepare();
    }
    deployment_.region(0).SetNastiness(faults_->DrawNastiness());
    for (const auto& agent : locks_.agents()) {
      agent->Start(0);
    }
    for (Client* client : clients_) {
      client->SetFaultRates(faults_->DrawClientFaultRates());
      client->Start();
    }
    // The administrator keeps working while the checks at the end let time run.
    StepAdmin();
  }

  void StepAdmin() {
    if (!down_) {
      admin_.Step();
    }
    site().scheduler().In(kMixedStep, [this] { StepAdmin(); });
  }

  // Lets the clients work while faults are injected.
  void RunWithFaults(Duration duration) {
    for (const BootTime end = site().now() + duration; site().now() < end && IsHealthy();) {
      faults_->StrikeWhatIsDue();
      if (plan_.failover) {
        InjectAgentFaults();
        InjectRegionFaults();
      }
      site().RunFor(kMixedStep);
      CheckState();
    }
  }

  void CheckState() {
    for (int region = 0; region < deployment_.size() && dice_.OneIn(8); ++region) {
      const core::Machine* state = deployment_.LeaderState(region);
      if (const std::string wrong = state != nullptr ? state->FindInconsistency() : "";
          !wrong.empty()) {
        site().Violated("state: " + wrong);
      }
    }
  }

  void InjectAgentFaults() {
    for (const auto& agent : locks_.agents()) {
      if (!dice_.OneIn(80) || !agent->IsUp(0)) {
        continue;
      }
      if (dice_.OneIn(2)) {
        agent->Count("agent cut off");
        agent->CutOff(dice_.UpTo(kLongestFault));
      } else {
        agent->Count("agent killed");
        agent->Kill(0);
        site().scheduler().In(dice_.UpTo(Seconds(2)), [&agent = *agent] { agent.Start(0); });
      }
    }
  }

  void InjectRegionFaults() {
    MultiRegionSim* regions = deployment_.regions();
    if (regions == nullptr || !dice_.OneIn(80)) {
      return;
    }
    const int region = dice_.OneIn(2) ? 0 : 1;
    if (dice_.OneIn(2)) {
      site().Count("region cut off");
      regions->CutOff(region, dice_.UpTo(kLongestFault));
      deployment_.Send(1 - region, SteerCommand(core::SteerVerb::kPromote, kMixedDomain));
    } else {
      site().Count("move asked for");
      deployment_.Send(
          0, SteerCommand(core::SteerVerb::kMove, kMixedDomain, MultiRegionSim::NameOf(region)));
    }
  }

  StateLoss::Kind DrawRecoveryKind() {
    return dice_.OneIn(2)   ? StateLoss::Kind::kRecoverOldCopies
           : dice_.OneIn(2) ? StateLoss::Kind::kRecoverCurrent
                            : StateLoss::Kind::kRecoverFromNothing;
  }

  // A second loss in the same run often has its backup from within the block of the first.
  void LoseState(StateLoss::Kind kind) {
    RunWithFaults(dice_.Between(Seconds(3), options_.faults_for / 3));
    for (const BootTime end = site().now() + kIdleWithin; IsHealthy() && !loss_.TakeBackup();) {
      RunWithFaults(kMixedStep);
      if (site().now() > end) {
        site().Violated("liveness: no backup can be taken");
      }
    }
    admin_.OnBackup();
    RunWithFaults(dice_.UpTo(options_.faults_for / 3));
    if (!IsHealthy()) {
      return;
    }
    const BootTime stopped = site().now();
    down_ = true;
    loss_.StopNodes();
    loss_.BeginNewLog(kind, admin_.ArgumentsFor(kind));
    down_ = false;
    lost_at_ = site().now();
    locks_.OnStateLost(stopped);
    admin_.OnStateLost(stopped);
    for (const auto& load : loads_) {
      load->OnStateLost();
    }
    loss_.StartNodes();
  }

  void Heal() {
    admin_.StopChanging();
    deployment_.region(0).SetNastiness({});
    for (Client* client : clients_) {
      client->SetFaultRates({});
      client->Finish();
    }
    site().RunFor(Seconds(6));
    faults_->Heal();
    const auto idle = [this] {
      return std::all_of(clients_.begin(), clients_.end(),
                         [](const Client* client) { return client->Idle(); });
    };
    if (!site().RunUntil(idle, kIdleWithin)) {
      for (const Client* client : clients_) {
        if (!client->Idle()) {
          site().Violated("liveness: a client does not finish: " + client->Describe());
        }
      }
    }
    locks_.CheckAvailability();
    const auto unblocked = [this] {
      const core::Machine* state = deployment_.LeaderState(0);
      return state != nullptr &&
             std::get<core::CountsView>(state->Answer(core::GetCounts{}, state->now()))
                     .grants_blocked_for == Duration{};
    };
    for (const BootTime end = site().now() + kIdleWithin; IsHealthy() && !unblocked();) {
      site().RunFor(Seconds(1));
      if (site().now() > end) {
        site().Violated("liveness: the block after a recovery does not end");
      }
    }
  }

  RunResult MakeResult(Duration simulated, Duration recovered_in) {
    RunResult result;
    result.seed = options_.seed;
    result.violation = site().violation();
    result.simulated = simulated;
    result.recovered_in = recovered_in;
    for (const Client* client : clients_) {
      result.operations += client->operations();
    }
    result.events = site().scheduler().events();
    result.enabled = faults_->enabled();
    result.counts = site().counts();
    for (const std::string& name : plan_.chosen) {
      result.enabled.insert(name);
      result.counts["runs with " + name] = 1;
    }
    result.trace = site().scheduler().trace();
    result.timeline = site().timeline().value_or(result.timeline);
    return result;
  }

  const RunOptions& options_;
  Dice dice_;
  const MixedPlan plan_;
  engine::WatchHub hub_;
  Deployment deployment_;
  MixedLocks locks_;
  MixedAdmin admin_;
  StateLoss loss_;
  std::vector<std::unique_ptr<Load>> loads_;
  std::vector<Client*> clients_;
  std::unique_ptr<Faults> faults_;
  bool down_ = false;  // All nodes are stopped for a recovery.
  BootTime lost_at_{};
};

}  // namespace

RunResult RunMixed(const RunOptions& options) {
  return MixedRun(options).Run();
}

const std::vector<std::string>& RareEventsOfMixedRuns() {
  static const std::vector<std::string> events = {"restored from a backup",
                                                  "recovered from old copies",
                                                  "recovered without a loss",
                                                  "recovered from nothing",
                                                  "token floor derived",
                                                  "region recovered",
                                                  "block lifted",
                                                  "alias created",
                                                  "alias removed",
                                                  "feature level raised",
                                                  "policy changed",
                                                  "domain released",
                                                  "leader deposed",
                                                  "agent killed",
                                                  "value proclaimed",
                                                  "access beside another holder",
                                                  "hand-over to several readers",
                                                  "reader refused behind a waiter",
                                                  "take admitted",
                                                  "plans set",
                                                  "turn reserved",
                                                  "central pools restored",
                                                  kForgottenState};
  return events;
}

}  // namespace holdfast::sim
