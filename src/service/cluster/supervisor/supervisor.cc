#include "service/cluster/supervisor/supervisor.h"

#include <csignal>
#include <memory>
#include <optional>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "common/base/clock.h"
#include "common/base/environment.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "service/cluster/stop_delay.h"
#include "service/cluster/supervisor/control_server.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/cluster/supervisor/renewals.h"

namespace holdfast::cluster {
namespace {

using Lock = DataDirectory::Lock;

constexpr timespec kTick{0, 200'000'000};
constexpr Duration kReloadInterval = Seconds(10);
// The children of a supervisor that was just killed may need a moment to release their ports.
constexpr int kPortChecks = 10;

Status WaitForFreePorts(const MachineSetup& setup) {
  Status free = CheckPortsAreFree(setup);
  for (int check = 1; check < kPortChecks && !free.ok(); ++check) {
    std::this_thread::sleep_for(Millis(200));
    free = CheckPortsAreFree(setup);
  }
  return free;
}

// Runs the reconciler, except while a recovery needs the data directory.
class Supervisor {
 public:
  Supervisor(const MachineSetup& setup, const Launch& launch, SharedState& shared)
      : setup_(setup), launch_(launch), shared_(shared), directory_(setup.config.data_dir) {}

  Status FollowPauseLock() {
    const Result<FileDescriptor> pause = directory_.TryLock(Lock::kPause);
    if (!pause.ok() && pause.error().code == ErrorCode::kBusy) {
      if (reconciler_ != nullptr) {
        log::Info("pausing, because a recovery needs the data directory");
        reconciler_.reset();
        data_lock_.Close();
      }
      return {};
    }
    return reconciler_ == nullptr ? Resume() : Status();
  }

  void SignalNode(int signal) {
    if (reconciler_ != nullptr) {
      reconciler_->SignalNode(signal);
    }
  }

 private:
  Status Resume() {
    Result<FileDescriptor> lock = directory_.TryLock(Lock::kData);
    if (!lock.ok()) {
      return lock.error().code == ErrorCode::kBusy ? Status() : lock.error();
    }
    data_lock_ = std::move(*lock);
    Status finished = directory_.FinishRecovery();
    if (finished.ok()) {
      reconciler_ = std::make_unique<Reconciler>(setup_, launch_, shared_);
    }
    return finished;
  }

  const MachineSetup& setup_;
  const Launch& launch_;
  SharedState& shared_;
  const DataDirectory directory_;
  FileDescriptor data_lock_;
  std::unique_ptr<Reconciler> reconciler_;
};

// Runs the supervisor of the global cluster, on a machine of a region that has a voter too.
class VoterProcess {
 public:
  VoterProcess(const server::Config& config, const Launch& launch) {
    const Path path = Path(launch.config_path).parent_path() / kGlobalName / "holdfast.toml";
    if (config.global_follow_voters && Exists(path)) {
      process_.KeepRunning({launch.node_command.front(), "server", "--config", path});
    }
  }

  void Signal(int signal) { process_.Signal(signal); }
  // Both roles stop at the same time, so that the service's timeout is enough.
  void BeginStop() {
    stop_ = std::jthread([this] { process_.Stop(); });
  }

 private:
  static process::ChildProcess::Options CreateOptions() {
    std::vector<std::string> environment = process::CurrentEnvironment();
    TakeVariable(environment, kBackupDirVariable);  // That folder is the region's.
    environment.push_back(std::string(log::kLabelVariable) + "=" + kGlobalName);
    return {.name = "the global cluster's supervisor",
            .environment = std::move(environment),
            .stop_timeout = Seconds(25)};
  }

  process::ChildProcess process_{CreateOptions()};
  std::jthread stop_;
};

// Asks the other machines whether this one may stop, and tells them how far it has got.
class StopRequest {
 public:
  StopRequest(const MachineSetup& setup, SharedState& shared) : setup_(setup), shared_(shared) {}

  void Receive(int signal) {
    log::Info("the supervisor is stopping signal={}", signal == SIGTERM ? "SIGTERM" : "SIGINT");
    const bool may_wait = signal == SIGTERM && !delay_.has_value();
    delay_.emplace(setup_.self().name, may_wait ? setup_.config.cluster_stop_delay : Duration(),
                   BootNow());
    shared_.SetStopping(delay_->stopping());
  }

  bool is_received() const { return delay_.has_value(); }

  bool MayStop() {
    if (!delay_.has_value() || delay_->HasEnded(BootNow())) {
      return delay_.has_value();
    }
    const Observation seen = ControlClient(channels_).Survey(
        shared_.report(BootNow()).membership.machines, Seconds(1), setup_.region());
    const StopDelay::Step step = delay_->Plan(seen, BootNow());
    shared_.SetStopping(delay_->stopping());
    if (!step.reason.empty() && std::exchange(logged_, step.reason) != step.reason) {
      log::Warning("this machine keeps serving for up to cluster.stop_delay, because {}", logged_);
    }
    return step.stops;
  }

 private:
  const MachineSetup& setup_;
  SharedState& shared_;
  Channels channels_{setup_.node_files(), {}, setup_.config.cluster_round_trip > Duration::zero()};
  std::optional<StopDelay> delay_;
  std::string logged_;
};

// Returns whether the machine is to start again.
Result<bool> RunUntilSignal(Supervisor& supervisor, ControlServer& control, VoterProcess& voter,
                            StopRequest& stop, const sigset_t& signals) {
  BootTime reloaded_at = BootNow();
  for (;;) {
    HF_RETURN_IF_ERROR(supervisor.FollowPauseLock());
    const int signal = sigtimedwait(&signals, nullptr, &kTick);
    control.RestoreRenewals();
    control.TrustInvitations();
    if (signal == SIGTERM || signal == SIGINT) {
      stop.Receive(signal);
    }
    if (stop.MayStop() || (signal == kRestartSignal && stop.is_received())) {
      voter.BeginStop();
      return false;
    }
    if (signal == kRestartSignal) {
      return true;
    }
    if (signal == SIGHUP || signal == SIGUSR1) {
      supervisor.SignalNode(signal == SIGHUP ? SIGHUP : SIGTERM);
      voter.Signal(signal);
    }
    if (signal == SIGHUP || BootNow() - reloaded_at >= kReloadInterval) {
      reloaded_at = BootNow();
      control.Refresh();
    }
  }
}

Result<bool> RunMachine(const server::Config& config, const Launch& launch, VoterProcess& voter,
                        const sigset_t& signals) {
  static_cast<void>(RestoreRetired(config));  // Otherwise the checks name the file that is wrong.
  HF_ASSIGN_OR_RETURN(MachineSetup setup, PrepareMachine(config));
  setup.config_path = launch.config_path;
  HF_ASSIGN_OR_RETURN(const FileDescriptor lock,
                      DataDirectory(config.data_dir).TryLock(Lock::kSupervisor));
  HF_RETURN_IF_ERROR(WaitForFreePorts(setup));
  static_cast<void>(KeepRenewals(config));  // The first tick tries again, and logs an error.
  SharedState shared;
  shared.Publish(InitialReport(setup), BootNow());
  HF_ASSIGN_OR_RETURN(const std::unique_ptr<ControlServer> control,
                      ControlServer::Start(setup, shared));
  log::Info("the supervisor has started name={} etcd={} data_dir={}", setup.self().name,
            setup.etcd.program, config.data_dir);
  Supervisor supervisor(setup, launch, shared);
  StopRequest stop(setup, shared);
  return RunUntilSignal(supervisor, *control, voter, stop, signals);
}

}  // namespace

Status RunSupervisor(const server::Config& config, const Launch& launch) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP, SIGUSR1, kRestartSignal}) {
    sigaddset(&signals, signal);
  }
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  log::SetLevel(server::LogLevelOf(config));
  VoterProcess voter(config, launch);
  for (bool runs = true; runs;) {
    HF_ASSIGN_OR_RETURN(runs, RunMachine(config, launch, voter, signals));
  }
  return {};
}

}  // namespace holdfast::cluster
