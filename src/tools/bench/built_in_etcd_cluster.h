// A cluster whose machines run their own etcd. `holdfast cluster init` writes their folders, and a
// supervisor runs the node and the member of each, with mutual TLS. Unless it has tenants, the
// nodes' clients need neither TLS nor a token.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <utility>

#include "common/base/file_descriptor.h"
#include "service/cluster/machines.h"
#include "tools/bench/cluster_servers.h"

namespace holdfast::bench {

class BuiltInEtcdCluster final : public ClusterServers {
 public:
  BuiltInEtcdCluster(Options options, ScratchDirectory directory)
      : ClusterServers(std::move(options), std::move(directory)) {}

  pid_t EtcdPid(int member) const override { return etcd_pids_[Index(member)]; }
  pid_t NodePid(int node) const override;
  pid_t SupervisorPid(int machine) const override;
  tls::TlsFiles EtcdClientFiles() const override;
  void KillEtcd(int member) override;
  Status StartEtcd(int member) override;

  // Searches all processes, which is too slow to repeat for each sample.
  pid_t FindEtcd(int member) const;
  // Sends the signal to the machine's supervisor, node and member.
  void SignalMachine(int machine, int signal) const;
  // Stops the supervisor with SIGTERM unless it is dead, starts it again, and calls AwaitHealthy.
  Status RestartMachine(int machine);
  // Returns once `holdfast cluster status` succeeds.
  Status AwaitHealthy() const;
  // Returns the absolute path of a file in the administrator's folder.
  std::string AdminFile(const std::string& name) const;
  std::string TokenFile(const std::string& tenant) const { return AdminFile(tenant + ".token"); }

 private:
  Status StartAll() override;
  Status ChoosePorts();
  Status WriteFolders() const;
  Status AddTenants() const;
  Status StartSupervisor(int machine);
  Status Found() const;
  // Returns whether all members vote, all nodes respond, and both have a leader.
  bool IsComplete() const;
  // Returns the absolute path of a file in the machine's folder.
  std::string PathOf(int machine, const char* file) const;

  cluster::Machines machines_;
  std::array<std::optional<LocalServer>, kSize> supervisors_;
  std::array<pid_t, kSize> etcd_pids_{};
  // Each is open while its member is kept down, and then has the lock on the member's gate.
  std::array<FileDescriptor, kSize> gate_locks_;
};

// Returns the etcd that a supervisor would choose: the one that came with Holdfast, or else "etcd".
std::string DefaultBuiltInEtcd();

}  // namespace holdfast::bench
