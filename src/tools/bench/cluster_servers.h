// Three etcd members and three Holdfast nodes over them, on loopback, with directories of their
// own. Members of etcd can be killed and started again.
#pragma once

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include <sys/types.h>

#include "common/process/local_server.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "tools/bench/metrics_text.h"

namespace holdfast::bench {

// This class observes the servers. Its subclasses start and kill them.
class ClusterServers {
 public:
  static constexpr int kSize = 3;

  struct Options {
    std::string holdfast;        // program
    std::string etcd;            // program
    std::string work_dir = ".";  // on a disk
    std::string snapshot_bytes;  // of log between two snapshots, as the server's option wants it
    bool built_in_etcd = false;  // Supervisors run the nodes and the members of etcd.
    // With tenants, a cluster with the built-in etcd keeps TLS, tokens and all its settings, so
    // NodeMetrics and Leader do not work. Each is an identity for the namespace of its name.
    std::vector<std::string> tenants = {};
  };

  // Returns when somebody leads in both. All processes die with the calling thread, which has to be
  // the one that uses and destroys this too. kUnavailable with the end of the log of what did not
  // come up, after several attempts.
  static Result<std::unique_ptr<ClusterServers>> Start(const Options& options);
  virtual ~ClusterServers() = default;

  // Each is 0 while that process does not run.
  virtual pid_t EtcdPid(int member) const = 0;
  virtual pid_t NodePid(int node) const = 0;
  virtual pid_t SupervisorPid(int /*machine*/) const { return 0; }
  Result<Metrics> EtcdMetrics(int member) const;
  Result<Metrics> NodeMetrics(int node) const;
  // HOST:PORT of its gRPC listener.
  std::string NodeEndpoint(int node) const { return site(node).node_endpoint; }
  std::vector<std::string> EtcdEndpoints() const;
  // Returns the files that a client of etcd needs. They are empty if etcd does not use TLS.
  virtual tls::TlsFiles EtcdClientFiles() const { return {}; }
  // Such as "3.5.30". It is empty if the program does not tell it.
  const std::string& etcd_version() const { return etcd_version_; }
  // Returns the path of the member's database file.
  std::string EtcdDatabase(int member) const { return site(member).etcd_data + "/member/snap/db"; }
  // The port of the member's metrics. An external etcd also serves its clients there.
  int EtcdPort(int member) const { return site(member).etcd_http_port; }
  int RespPort(int node) const { return site(node).resp_port; }
  // None while nobody leads, or who leads does not answer.
  std::optional<int> EtcdLeader() const;
  // Of several that believe it, the one in the newest epoch.
  std::optional<int> Leader() const;

  // Sends SIGKILL. The member keeps its data, and stays down until StartEtcd.
  virtual void KillEtcd(int member) = 0;
  // Returns when it answers.
  virtual Status StartEtcd(int member) = 0;

  // Polls the condition. Fails with kUnavailable and `failure` if it does not become true in time.
  static Status WaitUntil(const std::function<bool()>& condition, const std::string& failure);

 protected:
  // Where one node and the member with the same number are. The ports are on 127.0.0.1.
  struct Site {
    std::string node_endpoint;
    std::string etcd_endpoint;
    std::string etcd_data;
    int node_http_port = 0;
    int etcd_http_port = 0;
    int resp_port = 0;
  };

  ClusterServers(Options options, ScratchDirectory directory);

  // Fills in the sites, and returns when both the nodes and etcd have a leader.
  virtual Status StartAll() = 0;

  static std::size_t Index(int number) { return static_cast<std::size_t>(number); }
  static std::string LoopbackAddress(int port);

  const Options& options() const { return options_; }
  const std::string& directory() const { return directory_.path(); }
  Site& site(int number) { return sites_[Index(number)]; }
  const Site& site(int number) const { return sites_[Index(number)]; }

 private:
  void ReadEtcdVersion();

  const Options options_;
  ScratchDirectory directory_;  // It outlives the processes, which belong to the subclass.
  std::string etcd_version_;
  std::array<Site, kSize> sites_;
};

}  // namespace holdfast::bench
