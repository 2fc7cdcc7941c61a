#include "service/server/member_config.h"

#include <array>
#include <filesystem>
#include <system_error>

#include <absl/strings/ascii.h>
#include <fmt/core.h>
#include <unistd.h>

#include "service/cluster/machines.h"

namespace holdfast::server {
namespace {

void SetIfEmpty(std::string& setting, const std::string& value) {
  setting = setting.empty() ? value : setting;
}

}  // namespace

void ResolveMemberPaths(const std::string& config_path, Config& config) {
  if (config.cluster_nodes.empty()) {
    return;
  }
  std::error_code ignored;
  const std::filesystem::path folder =
      std::filesystem::absolute(config_path, ignored).parent_path();
  const auto resolve = [&folder](std::string& path) {
    path = path.empty() ? path : (folder / path).string();
  };
  for (std::string* path :
       {&config.data_dir, &config.audit_log, &config.backup_dir, &config.tls_cert, &config.tls_key,
        &config.tls_client_ca, &config.node_ca, &config.node_cert, &config.node_key,
        &config.cluster_permit_file, &config.cluster_etcd_program, &config.global_password_file,
        &config.global_ca, &config.global_cert, &config.global_key, &config.gossip_key_file}) {
    resolve(*path);
  }
  for (api::Identity& identity : config.identities) {
    for (std::string& path : identity.token_file) {
      resolve(path);
    }
  }
}

Status DeriveMemberSettings(Config& config) {
  if (config.cluster_nodes.empty()) {
    return {};
  }
  const Result<cluster::Machines> machines =
      cluster::ParseMachines(config.cluster_nodes, "cluster.nodes");
  if (!machines.ok()) {
    return machines.error();
  }
  if (!(config.etcd_endpoints + config.etcd_user + config.etcd_password_file + config.etcd_ca +
        config.etcd_cert + config.etcd_key)
           .empty()) {
    return InvalidArgument("cluster.nodes", "either cluster.nodes or an external etcd",
                           "with cluster.nodes the machines run their own etcd, so remove "
                           "etcd.endpoints and the login and certificates for etcd");
  }
  config.etcd_endpoints = cluster::JoinAddresses(*machines, cluster::Port::kEtcdClients);
  config.etcd_ca = config.node_ca;
  config.etcd_cert = config.node_cert;
  config.etcd_key = config.node_key;
  SetIfEmpty(config.node_peers, cluster::kNodeCertificateName);
  const cluster::Machine* self =
      cluster::FindMachine(*machines, config.node_name.empty() ? HostName() : config.node_name);
  if (self != nullptr) {
    const std::string listen_host = config.listen.substr(0, config.listen.rfind(':'));
    SetIfEmpty(config.node_name, self->name);
    SetIfEmpty(config.node_zone, self->name);
    SetIfEmpty(config.node_listen, self->Address(cluster::Port::kNodes, listen_host));
    const std::string port = config.node_listen.substr(config.node_listen.rfind(':') + 1);
    SetIfEmpty(config.node_address, self->host + ":" + port);
    SetIfEmpty(config.node_client_address, self->Address(cluster::Port::kClients));
  }
  return {};
}

void ClearDerivedEtcdSettings(Config& config) {
  if (!config.cluster_nodes.empty()) {
    config.etcd_endpoints = config.etcd_ca = config.etcd_cert = config.etcd_key = "";
  }
}

Status CheckMemberSettings(const Config& config) {
  if (config.cluster_nodes.empty()) {
    return config.cluster_permit_file.empty() && config.cluster_etcd_program.empty() &&
                   !config.cluster_follow_nodes
               ? Status()
               : InvalidArgument("cluster.nodes", "[NAME=]HOST[:PORT],...",
                                 "the settings in the table cluster require cluster.nodes");
  }
  const Result<cluster::Machines> machines =
      cluster::ParseMachines(config.cluster_nodes, "cluster.nodes");
  if (!machines.ok()) {
    return machines.error();
  }
  if (cluster::FindMachine(*machines, config.node_name) == nullptr) {
    return InvalidArgument(
        "node.name", "the name of a machine in cluster.nodes",
        fmt::format("cluster.nodes has no machine named {}",
                    config.node_name.empty()
                        ? HostName() + ", which is this host's name; set node.name"
                        : config.node_name));
  }
  if (config.node_ca.empty() || config.node_cert.empty() || config.node_key.empty()) {
    return InvalidArgument("node.cert", "all of node.ca, node.cert, node.key",
                           "cluster.nodes requires node.ca, node.cert and node.key, which "
                           "`holdfast cluster init` creates");
  }
  return {};
}

std::string HostName() {
  std::array<char, 256> name{};
  gethostname(name.data(), name.size() - 1);
  return absl::AsciiStrToLower(name.data());
}

}  // namespace holdfast::server
