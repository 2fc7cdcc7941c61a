// A test double for the machines of one cluster. Each host runs the real decisions of a supervisor
// against a model of etcd, and hears only from the machines that it asks. A report is as old as the
// last round of its machine. The model checks the rules of docs/internals/protocols/supervisor.md.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <random>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/cluster/observation.h"
#include "service/cluster/startup.h"
#include "service/cluster/testing/model_etcd.h"
#include "service/cluster/testing/model_host.h"

namespace holdfast::cluster {

// Not thread-safe.
class ModelCluster {
 public:
  using HostId = std::size_t;  // Hosts are numbered from 0, in the order in which they are added.
  using TalkRule = std::function<bool(const Machine& from, const Machine& to)>;

  // A founding or a recovery has created an etcd cluster, which gets a log of its own.
  struct NewLog {
    std::uint64_t etcd_id = 0;
    HostId host = 0;
    bool is_recovery = false;
  };

  // The caller advances `now`. It and `random` must outlive the object.
  ModelCluster(std::mt19937& random, const BootTime& now, Duration permit_life = kPermitLife);
  ModelCluster(const ModelCluster&) = delete;
  ModelCluster& operator=(const ModelCluster&) = delete;

  // Adds a host with an empty disk, and starts it. If several running hosts have the same address,
  // it leads to the first one.
  HostId AddHost(ModelFolder folder);
  // Gives the host another folder, which restarts it if it is up. The disk stays.
  void InstallFolder(HostId id, ModelFolder folder);
  // Runs one round of the host's supervisor, and one step of its node. A host that is down does
  // nothing.
  void RunRound(HostId id);

  // While this is on, one report in ten between supervisors and some of etcd's responses are lost,
  // snapshots are late, and the log is trimmed as early as it may be. It is off at first.
  void set_has_faults(bool has_faults) { has_faults_ = has_faults; }
  // The rule says whether one supervisor gets the report of another. Without one, all do.
  void set_can_talk(TalkRule can_talk) { can_talk_ = std::move(can_talk); }

  void Stop(HostId id);
  // Starts the host, or restarts it if it is up.
  void Start(HostId id);
  // Each of these faults also restarts a host that is up.
  void Wipe(HostId id) { ReplaceDisk(id, {}); }
  void LoseMemberData(HostId id);
  void Damage(HostId id);
  void ReplaceDisk(HostId id, ModelDisk disk);
  // Leaves most of the file of the host's member unused.
  void Fragment(HostId id) { hosts_.at(id).is_fragmented = true; }
  // Has the host's node grant a lock, if it can.
  void GrantLock(HostId id);
  // Runs `holdfast restore` on the host, or else `holdfast recover`, with their checks. The host
  // may be up or down, and stays so.
  Status Recover(HostId id, bool restores = true);

  // These behave like the methods of ControlClient, and never lose a message. A machine that is
  // down or lacks a quorum gives kUnavailable. RequestReports is a ReportRequester.
  std::vector<Contact> RequestReports(const Machines& machines) const;
  Status GrantPermit(const Machine& machine, const std::string& volumes = {});
  Status StoreMachines(const Machine& through, const Machines& machines, std::int64_t revision,
                       const std::string& holder = {});
  Status RemoveMember(const Machine& through, std::uint64_t member_id,
                      const std::string& holder = {});
  Result<StoredRecord> GetRecord(const Machine& through);
  Status StoreRecord(const Machine& through, const std::string& holder, const std::string& text,
                     std::int64_t revision);
  // This is the check that a supervisor makes before it replaces its credentials.
  Status CheckHolder(const Machine& through, const std::string& holder);

  const ModelHosts& hosts() const { return hosts_; }
  // Returns the running host to which the machine's address leads, if there is one.
  std::optional<HostId> FindHost(const Machine& machine) const;
  const std::vector<NewLog>& new_logs() const { return new_logs_; }
  // Returns the etcd of the newest cluster that is not void, judged by the disks of all hosts and
  // not by reports. It is null if no disk belongs to a voter.
  const ModelEtcd* FindNewestEtcd() const;
  bool HasQuorum() const;
  // Whether exactly the listed machines vote in the newest cluster, each with a whole copy, and no
  // other host runs a node.
  bool IsWhole() const;
  // Returns the first rule that was broken, or an empty string.
  const std::string& violation() const { return findings_.violation; }
  const std::map<std::string, int>& events() const { return findings_.events; }
  // Returns one line for each host, for the message of a failed test.
  std::string Describe() const;

 private:
  bool OneIn(std::uint32_t odds) { return random_() % odds == 0; }
  void RestartIfUp(HostId id);
  // Makes the host the only member of a new etcd.
  ModelEtcd& CreateEtcd(ModelHost& host);
  // Returns the etcd in which the host's member runs, or null.
  ModelEtcd* FindEtcd(const ModelHost& host);
  // Returns the etcd if the machine's member can serve a linearizable request. Fails unless
  // `holder` is empty or holds the record.
  Result<ModelEtcd*> ReachEtcd(const Machine& through, const std::string& holder = {});

  Contact RequestReport(const Machine& machine) const;
  // `is_supervisor` is false for a command that runs on the host.
  std::vector<Contact> RequestReportsFrom(const ModelHost& caller, bool is_supervisor,
                                          const Machines& machines);
  LocalFacts ReadLocalFacts(const ModelHost& host);
  Observation Observe(ModelHost& host, const LocalFacts& local);
  void CheckPlan(const ModelHost& host, const LocalFacts& local, const Observation& seen,
                 const StartupPlan& plan);
  void CheckYield(const ModelHost& host, const StartupPlan& plan, const Membership& recovered);
  void TakeStep(HostId id, const StartupPlan& plan, ModelEtcd* etcd);
  void Record(HostId id, const Membership& record);
  void KeepProcesses(ModelHost& host, const StartupPlan& plan, const LocalFacts& local,
                     const Observation& seen);
  void TakeMaintenanceStep(const MaintenanceStep& step, ModelEtcd& etcd, const Observation& seen);
  void RunNode(ModelHost& host);

  std::mt19937& random_;
  const BootTime& now_;
  const Duration permit_life_;
  bool has_faults_ = false;
  TalkRule can_talk_;
  ModelHosts hosts_;
  ModelFindings findings_;
  std::map<std::uint64_t, ModelEtcd> etcds_;
  std::vector<NewLog> new_logs_;
  std::set<std::uint64_t> used_permits_;
  std::uint64_t last_id_;  // It starts at random, so that two models share no ID.
};

}  // namespace holdfast::cluster
