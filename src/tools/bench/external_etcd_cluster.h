// A cluster whose nodes use an external etcd. The benchmark starts all six processes, without TLS.
#pragma once

#include <array>
#include <optional>
#include <string>
#include <utility>

#include "tools/bench/cluster_servers.h"

namespace holdfast::bench {

class ExternalEtcdCluster final : public ClusterServers {
 public:
  ExternalEtcdCluster(Options options, ScratchDirectory directory)
      : ClusterServers(std::move(options), std::move(directory)) {}

  pid_t EtcdPid(int member) const override { return etcd_[Index(member)].pid(); }
  pid_t NodePid(int node) const override { return nodes_[Index(node)].pid(); }
  void KillEtcd(int member) override;
  Status StartEtcd(int member) override;

 private:
  struct Process {
    std::string peer_address;  // The other members or nodes connect to it.
    std::optional<LocalServer> server;

    pid_t pid() const { return server.has_value() ? server->pid() : 0; }
    Status Start(LocalServer::Options start);
  };

  Status StartAll() override;
  Status ChoosePorts();
  LocalServer::Options EtcdProcess(int member) const;
  LocalServer::Options NodeProcess(int node) const;

  // In this order, the nodes end before etcd.
  std::array<Process, kSize> etcd_;
  std::array<Process, kSize> nodes_;
};

// Returns how this version of etcd spells the flag for the size of a compaction's batches. Version
// 3.6 deprecates the prefix "experimental", and 3.7 no longer accepts it.
const char* CompactionBatchFlag(const std::string& etcd_version);

}  // namespace holdfast::bench
