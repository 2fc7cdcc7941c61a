#include "tools/bench/external_etcd_cluster.h"

#include <vector>

#include <fmt/format.h>
#include <fmt/ranges.h>
#include <signal.h>

#include "common/base/status_macros.h"
#include "common/process/free_port.h"

namespace holdfast::bench {
namespace {

// For zones with a round trip below 5 ms. etcd wants an election timeout of at least ten round
// trips and of five heartbeats; its defaults of 100 and 1000 ms are for slower networks, and the
// timeout is how long everything stands when etcd's leader dies. A snapshot each 10,000 proposals
// is what a run of some minutes sees several of.
constexpr const char* kEtcdHeartbeat = "50";
constexpr const char* kEtcdElectionTimeout = "500";
constexpr const char* kEtcdSnapshotCount = "10000";
// Of what is trimmed: a member that comes back gets the whole file.
constexpr const char* kEtcdCompaction = "1m";
// etcd blocks all writes while it compacts one batch, which has 1,000 revisions by default.
constexpr const char* kEtcdCompactionBatch = "50";

}  // namespace

const char* CompactionBatchFlag(const std::string& etcd_version) {
  const bool experimental =
      etcd_version.empty() || etcd_version.starts_with("3.4.") || etcd_version.starts_with("3.5.");
  return experimental ? "--experimental-compaction-batch-limit" : "--compaction-batch-limit";
}

Status ExternalEtcdCluster::Process::Start(LocalServer::Options start) {
  Result<LocalServer> started = LocalServer::Start(std::move(start));
  if (!started.ok()) {
    return started.error();
  }
  server.emplace(std::move(*started));
  return {};
}

Status ExternalEtcdCluster::ChoosePorts() {
  for (int i = 0; i < kSize; ++i) {
    const Result<std::vector<int>> free = FreePorts(6);
    if (!free.ok()) {
      return free.error();
    }
    const std::vector<int>& ports = *free;
    site(i) = {.node_endpoint = LoopbackAddress(ports[0]),
               .etcd_endpoint = LoopbackAddress(ports[1]),
               .etcd_data = fmt::format("{}/etcd{}", directory(), i),
               .node_http_port = ports[2],
               .etcd_http_port = ports[1],
               .resp_port = ports[3]};
    etcd_[Index(i)].peer_address = LoopbackAddress(ports[4]);
    nodes_[Index(i)].peer_address = LoopbackAddress(ports[5]);
  }
  return {};
}

Status ExternalEtcdCluster::StartAll() {
  HF_RETURN_IF_ERROR(ChoosePorts());
  // A member does not answer before there is a majority.
  LocalServer::Options first = EtcdProcess(0);
  first.ready = [] { return true; };
  HF_RETURN_IF_ERROR(etcd_[0].Start(std::move(first)));
  for (int member = 1; member < kSize; ++member) {
    HF_RETURN_IF_ERROR(StartEtcd(member));
  }
  HF_RETURN_IF_ERROR(WaitUntil([this] { return EtcdLeader().has_value(); },
                               "the etcd members did not elect a leader"));
  for (int node = 0; node < kSize; ++node) {
    HF_RETURN_IF_ERROR(nodes_[Index(node)].Start(NodeProcess(node)));
  }
  return WaitUntil([this] { return Leader().has_value(); }, "none of the nodes became the leader");
}

LocalServer::Options ExternalEtcdCluster::EtcdProcess(int member) const {
  std::string members;
  for (std::size_t i = 0; i < kSize; ++i) {
    members += fmt::format("{}e{}=http://{}", i == 0 ? "" : ",", i, etcd_[i].peer_address);
  }
  const std::string client_url = "http://" + site(member).etcd_endpoint;
  const std::string peer_url = "http://" + etcd_[Index(member)].peer_address;
  LocalServer::Options start;
  start.name = fmt::format("etcd {}", member);
  start.log_file = fmt::format("{}/etcd{}.log", directory(), member);
  start.command = {options().etcd,
                   "--name",
                   fmt::format("e{}", member),
                   "--data-dir",
                   site(member).etcd_data,
                   "--listen-client-urls",
                   client_url,
                   "--advertise-client-urls",
                   client_url,
                   "--listen-peer-urls",
                   peer_url,
                   "--initial-advertise-peer-urls",
                   peer_url,
                   "--initial-cluster",
                   members,
                   "--heartbeat-interval",
                   kEtcdHeartbeat,
                   "--election-timeout",
                   kEtcdElectionTimeout,
                   "--snapshot-count",
                   kEtcdSnapshotCount,
                   "--auto-compaction-mode",
                   "periodic",
                   "--auto-compaction-retention",
                   kEtcdCompaction,
                   CompactionBatchFlag(etcd_version()),
                   kEtcdCompactionBatch,
                   "--log-level",
                   "warn"};
  start.ready = [this, member] { return EtcdMetrics(member).ok(); };
  return start;
}

LocalServer::Options ExternalEtcdCluster::NodeProcess(int node) const {
  LocalServer::Options start;
  start.name = fmt::format("node {}", node);
  start.log_file = fmt::format("{}/node{}.log", directory(), node);
  start.command = {options().holdfast,
                   "server",
                   "--data-dir",
                   fmt::format("{}/node{}", directory(), node),
                   "--etcd",
                   fmt::format("{}", fmt::join(EtcdEndpoints(), ",")),
                   "--node",
                   fmt::format("n{}", node),
                   "--zone",
                   fmt::format("zone{}", node),
                   "--node-listen",
                   nodes_[Index(node)].peer_address,
                   "--listen",
                   site(node).node_endpoint,
                   "--http",
                   LoopbackAddress(site(node).node_http_port),
                   "--resp",
                   LoopbackAddress(site(node).resp_port),
                   "--set",
                   "snapshot_bytes=" + options().snapshot_bytes};
  start.ready = [this, node] { return NodeMetrics(node).ok(); };
  return start;
}

Status ExternalEtcdCluster::StartEtcd(int member) {
  return etcd_[Index(member)].Start(EtcdProcess(member));
}

void ExternalEtcdCluster::KillEtcd(int member) {
  std::optional<LocalServer>& server = etcd_[Index(member)].server;
  kill(server->pid(), SIGKILL);
  server.reset();
}

}  // namespace holdfast::bench
