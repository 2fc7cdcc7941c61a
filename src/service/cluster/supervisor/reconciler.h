// Observes this machine and the others, asks service/cluster what to do, and does it. It owns the
// etcd process and the node process, and works in rounds on a thread of its own.
#pragma once

#include <optional>
#include <stop_token>
#include <string>
#include <thread>

#include "common/process/child_process.h"
#include "service/cluster/maintenance.h"
#include "service/cluster/quorum_memory.h"
#include "service/cluster/startup.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/etcd_admin.h"
#include "service/cluster/supervisor/machine_setup.h"
#include "service/server/node.h"

namespace holdfast::cluster {

// How the supervisor was started, which is also how it starts its node.
struct Launch {
  Command node_command;
  server::ConfigSource config_source;
  std::string config_path;
};

// Returns the report of a machine about which nothing is known yet. It does not claim to be empty.
Report InitialReport(const MachineSetup& setup);

class Reconciler {
 public:
  // The caller must hold the directory's data lock. The arguments must outlive the object.
  Reconciler(const MachineSetup& setup, const Launch& launch, SharedState& shared);
  // Stops the node, which hands over first, and then etcd.
  ~Reconciler();
  Reconciler(const Reconciler&) = delete;
  Reconciler& operator=(const Reconciler&) = delete;

  void SignalNode(int signal) { node_.Signal(signal); }

 private:
  // Returns whether nothing is in progress, so that the next round can wait longer.
  bool RunRound();
  Result<LocalFacts> ReadLocalFacts();
  // Also fills in the status of this machine's member.
  Observation Observe(LocalFacts& local);
  // Returns the first view without a damaged value, or else the last one that could be read.
  std::optional<View> ReadView(const LocalFacts& local, const Machines& sources);
  void NoteFailedJoin(const StartupPlan& plan, const LocalFacts& local);
  void StopUnwanted(const StartupPlan& plan);
  Status TakeStep(const StartupPlan& plan, const Observation& seen);
  Status SetAside(const Membership& record);
  Status AddLearner(Membership record, const Observation& seen);
  Status InheritRevocations(const LocalFacts& local, const Observation& seen);
  void KeepProcesses(const StartupPlan& plan, const LocalFacts& local, const Observation& seen);
  Status TakeMaintenanceStep(const MaintenanceStep& step, const View& view);
  Report CreateReport(const LocalFacts& local, const Observation& seen) const;
  void SetProblem(std::string problem, const Observation& seen);
  EtcdAdmin MemberAt(const Machine& machine) {
    return {channels_, machine.Address(Port::kEtcdClients)};
  }

  const MachineSetup& setup_;
  const Launch& launch_;
  SharedState& shared_;
  const DataDirectory directory_;
  const Report initial_;
  std::stop_source stop_;
  Channels channels_;
  Maintenance maintenance_;
  QuorumMemory quorums_;
  process::ChildProcess member_;
  process::ChildProcess node_;

  Machines configured_;
  Machines node_machines_;          // The list with which the node was started.
  Machine view_source_;             // The machine whose member has served the view of this round.
  bool own_member_serves_ = false;  // It has served a view in this round, even a damaged one.
  std::optional<std::uint64_t> damaged_member_;  // Ours, if it has ever returned a damaged value.
  std::optional<Membership> stored_;  // What cluster.json contained when it was last intact.
  std::string volume_;
  bool is_clone_ = false;
  const BootTime started_at_;
  std::string join_failure_;
  BootTime next_join_at_{};
  std::string problem_;
  BootTime healthy_at_;  // When there last was no problem with any machine.
  std::string logged_problem_;
  std::thread thread_;
};

}  // namespace holdfast::cluster
