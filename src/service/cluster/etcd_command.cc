#include "service/cluster/etcd_command.h"

#include <cstdlib>
#include <optional>

#include <fmt/core.h>

#include "common/base/errors.h"
#include "common/base/value_text.h"

namespace holdfast::cluster {
namespace {

// Earlier versions do not store the promotion of a learner in their database.
constexpr long kPatchMin = 20;

// etcd 3.6 renames these flags, and 3.7 does not start with their old names.
std::string RenamedFlag(const EtcdSettings& settings, const char* flag) {
  return fmt::format("--{}{}", settings.minor_version == "3.5" ? "experimental-" : "", flag);
}

// docs/operating/external-etcd.md gives the reason for each tuned value.
Command CommonFlags(const EtcdSettings& settings, const std::string& members, const char* state) {
  const std::int64_t election_ms = ToMillis(settings.election_timeout);
  return {settings.program,
          "--name=" + settings.self.name,
          "--data-dir=" + settings.data_directory,
          "--initial-advertise-peer-urls=" + settings.self.PeerUrl(),
          "--advertise-client-urls=https://" + settings.self.Address(Port::kEtcdClients),
          "--initial-cluster=" + members,
          fmt::format("--initial-cluster-state={}", state),
          fmt::format("--heartbeat-interval={}", election_ms / 10),
          fmt::format("--election-timeout={}", election_ms),
          "--snapshot-count=10000",
          "--auto-compaction-mode=periodic",
          "--auto-compaction-retention=1m",
          RenamedFlag(settings, "compaction-batch-limit=50"),
          fmt::format("--quota-backend-bytes={}", settings.quota_bytes),
          "--enable-grpc-gateway=false",
          "--log-level=warn"};
}

Command WithListeners(Command command, const EtcdSettings& settings) {
  const Machine& self = settings.self;
  for (const char* prefix : {"--", "--peer-"}) {
    command.push_back(fmt::format("{}cert-file={}", prefix, settings.certificate));
    command.push_back(fmt::format("{}key-file={}", prefix, settings.key));
    command.push_back(fmt::format("{}trusted-ca-file={}", prefix, settings.ca));
    command.push_back(fmt::format("{}client-cert-auth=true", prefix));
  }
  command.insert(
      command.end(),
      {"--listen-client-urls=https://" + self.Address(Port::kEtcdClients, settings.listen_host),
       "--listen-peer-urls=https://" + self.Address(Port::kEtcdPeers, settings.listen_host),
       // If etcd also served HTTP on the clients' port, it would use a much slower gRPC server.
       "--listen-client-http-urls=unix://etcd-http:0",
       fmt::format("--client-cert-allowed-hostname={}", kNodeCertificateName),
       fmt::format("--peer-cert-allowed-hostname={}", kNodeCertificateName),
       // The name above identifies a peer. Its source address changes behind NAT, and for a pod.
       RenamedFlag(settings, "peer-skip-client-san-verification=true")});
  if (!settings.metrics_listen.empty()) {
    command.push_back("--listen-metrics-urls=http://" + settings.metrics_listen);
  }
  return command;
}

std::string OnlyMember(const Machine& self) {
  return self.name + "=" + self.PeerUrl();
}

std::string BareHostOf(const std::string& address) {
  const std::string host = Machine{{}, address.substr(0, address.rfind(':'))}.BareHost();
  return host.empty() || host == "::" ? "0.0.0.0" : host == "localhost" ? "127.0.0.1" : host;
}

}  // namespace

Result<std::string> ParseMetricsListen(const std::string& text,
                                       const std::vector<std::string>& taken) {
  const auto refuse = [&text](const std::string& why) {
    return InvalidArgument("cluster.etcd_metrics_listen", "IP:PORT",
                           fmt::format("cluster.etcd_metrics_listen is {}, but {}", text, why));
  };
  const std::size_t colon = text.rfind(':');
  const std::string host = BareHostOf(text);
  const std::optional<std::uint64_t> port = ParseCount(text.substr(colon + 1));
  if (colon == std::string::npos || !port.has_value() || *port > UINT16_MAX) {
    return text.empty() ? Result<std::string>(text) : refuse("it needs a port up to 65535");
  }
  if (!IsIpAddress(host) || (text.find(':') != colon && !text.starts_with('['))) {
    return refuse("etcd binds only to an IP address, such as 127.0.0.1 or [::1] in brackets");
  }
  const std::string suffix = fmt::format(":{}", *port);
  for (const std::string& other : taken) {
    if (*port != 0 && other.ends_with(suffix) &&
        (host == BareHostOf(other) || host == "0.0.0.0" || BareHostOf(other) == "0.0.0.0")) {
      return refuse("this machine already listens on " + other);
    }
  }
  return (host.find(':') == std::string::npos ? host : "[" + host + "]") + suffix;
}

Status CheckEtcdVersion(const std::string& program, const std::string& output) {
  const std::string label = "etcd Version: ";
  const std::size_t at = output.find(label);
  if (at == std::string::npos) {
    return UnsupportedError(program + " does not print the version of etcd");
  }
  const std::size_t begin = at + label.size();
  const std::string version = output.substr(begin, output.find('\n', begin) - begin);
  const std::string minor = std::string(kEtcdMinorVersion) + ".";
  if (version.starts_with(minor) &&
      std::strtol(version.c_str() + minor.size(), nullptr, 10) >= kPatchMin) {
    return {};
  }
  return UnsupportedError(
      fmt::format("{} is etcd {}, but this release needs {}x, from {}{} on; install the "
                  "package holdfast-etcd, or set cluster.etcd_program",
                  program, version, minor, minor, kPatchMin));
}

Command ResumeCommand(const EtcdSettings& settings) {
  // Without data, etcd would ask the other listed members for its ID, and none is listed.
  return WithListeners(CommonFlags(settings, OnlyMember(settings.self), "existing"), settings);
}

Command FoundCommand(const EtcdSettings& settings, const std::string& token) {
  Command command = CommonFlags(settings, OnlyMember(settings.self), "new");
  command.push_back("--initial-cluster-token=" + token);
  return WithListeners(std::move(command), settings);
}

Command JoinCommand(const EtcdSettings& settings, const std::vector<Member>& members) {
  std::string list = OnlyMember(settings.self);
  for (const Member& member : members) {
    if (member.peer_url != settings.self.PeerUrl()) {
      // etcd matches members by their URLs, and needs these names only to tell them apart.
      list += fmt::format(",member_{:x}={}", member.id, member.peer_url);
    }
  }
  return WithListeners(CommonFlags(settings, list, "existing"), settings);
}

Command PrivateCommand(const EtcdSettings& settings, const std::string& token) {
  Command command = CommonFlags(settings, OnlyMember(settings.self), "new");
  command.insert(command.end(), {"--initial-cluster-token=" + token, "--force-new-cluster",
                                 fmt::format("--listen-client-urls=unix://{}", kPrivateSocket),
                                 "--listen-peer-urls=unix://peers:0"});
  return command;
}

}  // namespace holdfast::cluster
