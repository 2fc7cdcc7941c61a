#include "tools/bench/cluster_servers.h"

#include <chrono>
#include <fstream>
#include <string_view>
#include <thread>
#include <utility>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "tools/bench/built_in_etcd_cluster.h"
#include "tools/bench/external_etcd_cluster.h"
#include "tools/load/recorder.h"

namespace holdfast::bench {
namespace {

constexpr Duration kMetricsTimeout = Seconds(5);
constexpr Duration kConditionTimeout = Seconds(30);
// One of the ports may be taken by somebody else before it is used.
constexpr int kAttempts = 3;
constexpr auto kPollInterval = std::chrono::milliseconds(50);

}  // namespace

ClusterServers::ClusterServers(Options options, ScratchDirectory directory)
    : options_(std::move(options)), directory_(std::move(directory)) {}

Result<std::unique_ptr<ClusterServers>> ClusterServers::Start(const Options& options) {
  for (int attempt = 1;; ++attempt) {
    Result<ScratchDirectory> directory = ScratchDirectory::Create(options.work_dir);
    if (!directory.ok()) {
      return directory.error();
    }
    std::unique_ptr<ClusterServers> cluster;
    if (options.built_in_etcd) {
      cluster = std::make_unique<BuiltInEtcdCluster>(options, std::move(*directory));
    } else {
      cluster = std::make_unique<ExternalEtcdCluster>(options, std::move(*directory));
    }
    cluster->ReadEtcdVersion();
    const Status started = cluster->StartAll();
    if (started.ok()) {
      return cluster;
    }
    if (attempt == kAttempts) {
      return started.error();
    }
  }
}

std::string ClusterServers::LoopbackAddress(int port) {
  return fmt::format("127.0.0.1:{}", port);
}

Status ClusterServers::WaitUntil(const std::function<bool()>& condition,
                                 const std::string& failure) {
  const LoadTime deadline = LoadClock::now() + kConditionTimeout;
  while (!condition()) {
    if (LoadClock::now() > deadline) {
      return UnavailableError(failure);
    }
    std::this_thread::sleep_for(kPollInterval);
  }
  return {};
}

// A program that cannot run is reported when the first member is started.
void ClusterServers::ReadEtcdVersion() {
  LocalServer::Options run;
  run.name = "etcd";
  run.command = {options_.etcd, "--version"};
  run.log_file = directory_.path() + "/etcd-version.log";
  if (!RunToEnd(run).ok()) {
    return;
  }
  constexpr std::string_view kPrefix = "etcd Version: ";
  std::ifstream output(run.log_file);
  for (std::string line; std::getline(output, line);) {
    if (line.starts_with(kPrefix)) {
      etcd_version_ = line.substr(kPrefix.size());
    }
  }
}

Result<Metrics> ClusterServers::EtcdMetrics(int member) const {
  return FetchMetrics(site(member).etcd_http_port, kMetricsTimeout);
}

Result<Metrics> ClusterServers::NodeMetrics(int node) const {
  return FetchMetrics(site(node).node_http_port, kMetricsTimeout);
}

std::vector<std::string> ClusterServers::EtcdEndpoints() const {
  std::vector<std::string> endpoints;
  for (const Site& each : sites_) {
    endpoints.push_back(each.etcd_endpoint);
  }
  return endpoints;
}

std::optional<int> ClusterServers::EtcdLeader() const {
  for (int member = 0; member < kSize; ++member) {
    if (EtcdPid(member) == 0) {
      continue;
    }
    const Result<Metrics> metrics = EtcdMetrics(member);
    if (metrics.ok() && metrics->Sum("etcd_server_is_leader") == 1) {
      return member;
    }
  }
  return std::nullopt;
}

std::optional<int> ClusterServers::Leader() const {
  std::optional<int> leader;
  double newest = -1;
  for (int node = 0; node < kSize; ++node) {
    const Result<Metrics> metrics = NodeMetrics(node);
    if (metrics.ok() && metrics->Sum("holdfast_node_leads") == 1 &&
        metrics->Sum("holdfast_epoch") > newest) {
      leader = node;
      newest = metrics->Sum("holdfast_epoch");
    }
  }
  return leader;
}

}  // namespace holdfast::bench
