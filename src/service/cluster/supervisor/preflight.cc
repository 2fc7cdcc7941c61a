#include "service/cluster/supervisor/preflight.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstdlib>
#include <memory>
#include <system_error>

#include <absl/strings/str_split.h>
#include <fcntl.h>
#include <fmt/format.h>
#include <netdb.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/file_descriptor.h"
#include "common/base/status_macros.h"
#include "common/base/time_text.h"
#include "common/net/listen.h"
#include "common/process/child_process.h"
#include "common/process/program_path.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/renewals.h"
#include "service/core/checks.h"
#include "service/journal/layout.h"
#include "service/server/check_start.h"

namespace holdfast::cluster {
namespace {

using AddressList = std::unique_ptr<addrinfo, decltype(&freeaddrinfo)>;

// etcd has another working directory.
std::string Absolute(const Path& path) {
  std::error_code ignored;
  return std::filesystem::absolute(path, ignored);
}

Result<AddressList> LookUp(const std::string& host) {
  addrinfo hints{};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* found = nullptr;
  if (const int code = getaddrinfo(host.c_str(), nullptr, &hints, &found); code != 0) {
    if (code == EAI_AGAIN || code == EAI_SYSTEM) {
      return UnavailableError(
          fmt::format("the host name {} cannot be resolved ({})", host, gai_strerror(code)));
    }
    return NotFoundError(fmt::format("the host name {} cannot be resolved ({}); check its spelling",
                                     host, gai_strerror(code)));
  }
  return AddressList(found, freeaddrinfo);
}

bool IsThisMachine(const Machine& machine) {
  const Result<AddressList> list = LookUp(machine.BareHost());
  for (const addrinfo* at = list.ok() ? list->get() : nullptr; at != nullptr; at = at->ai_next) {
    const FileDescriptor probe(socket(at->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0));
    if (bind(probe.get(), at->ai_addr, at->ai_addrlen) == 0) {
      return true;
    }
  }
  return false;
}

// Behind NAT, no listed address is local. That case is left to the check in
// service/cluster/startup.
Status CheckMachine(const MachineSetup& setup) {
  if (IsThisMachine(setup.self())) {
    return {};
  }
  const auto other = std::find_if(setup.configured.begin(), setup.configured.end(), IsThisMachine);
  if (other == setup.configured.end()) {
    return {};
  }
  return InvalidArgument("node.name", "the name of this machine",
                         fmt::format("this folder is for {}, but this machine is {}; copy the "
                                     "folder {} here instead",
                                     setup.self().name, other->host, other->name));
}

Status CheckDirectory(const MachineSetup& setup) {
  const DataDirectory directory(setup.config.data_dir);
  if (Exists(directory.path() / journal::kIdentityName)) {
    return InvalidArgument("data_dir", "a separate directory for a cluster node",
                           setup.config.data_dir +
                               " contains the journal of a single server; `holdfast migrate` moves "
                               "it into a new directory");
  }
  const Result<std::optional<Membership>> stored = directory.ReadMembership();
  if (!stored.ok()) {
    // The supervisor must run to report the damage, and to repair it.
    return stored.error().code == ErrorCode::kCorrupt ? Status() : stored.error();
  }
  // A machine that is named after its address gets a new name when the cluster is renumbered.
  if (const std::optional<Membership>& record = *stored;
      record.has_value() && record->name != setup.self().name &&
      FindMachine(setup.configured, record->name) != nullptr) {
    return InvalidArgument("data_dir", "this machine's own directory",
                           fmt::format("{} belongs to the machine {}, but this folder is for {}",
                                       setup.config.data_dir, record->name, setup.self().name));
  }
  return {};
}

Result<std::string> ReadVersionOutput(const std::string& program) {
  std::array<int, 2> ends{};
  if (pipe2(ends.data(), O_CLOEXEC) != 0) {
    return ErrnoError("create a pipe");
  }
  const FileDescriptor reader(ends[0]);
  FileDescriptor writer(ends[1]);
  posix_spawn_file_actions_t actions;
  posix_spawn_file_actions_init(&actions);
  posix_spawn_file_actions_adddup2(&actions, writer.get(), STDOUT_FILENO);
  std::string path = program;
  std::string flag = "--version";
  const std::array<char*, 3> arguments = {path.data(), flag.data(), nullptr};
  pid_t pid = 0;
  const int failure = posix_spawn(&pid, path.c_str(), &actions, nullptr, arguments.data(),
                                  &arguments.back());  // The environment is empty.
  posix_spawn_file_actions_destroy(&actions);
  writer.Close();
  if (failure != 0) {
    const std::string why =
        "cannot run " + program + ": " + std::generic_category().message(failure);
    return failure == EAGAIN || failure == ENOMEM || failure == ETXTBSY
               ? UnavailableError(why)
               : InvalidArgument("cluster.etcd_program", "an etcd program", why);
  }
  std::string output(4096, '\0');
  std::size_t size = 0;
  for (ssize_t more = 1; more > 0 && size < output.size();) {
    more = read(reader.get(), &output[size], output.size() - size);
    size += static_cast<std::size_t>(std::max<ssize_t>(more, 0));
  }
  kill(pid, SIGKILL);
  waitpid(pid, nullptr, 0);
  return output.substr(0, size);
}

Result<std::string> FindEtcd(const server::Config& config) {
  std::string program = config.cluster_etcd_program;
  if (program.empty()) {
    program = cli::PathBeside(fmt::format("../libexec/holdfast-etcd-{}", kEtcdMinorVersion));
    program = Exists(program) ? program : FindOnPath("etcd");
  }
  if (program.empty()) {
    return NotFoundError(
        "etcd is not installed; install the package holdfast-etcd, or set cluster.etcd_program");
  }
  HF_ASSIGN_OR_RETURN(const std::string output, ReadVersionOutput(program));
  HF_RETURN_IF_ERROR(CheckEtcdVersion(program, output));
  return Absolute(program);
}

Status CheckCertificates(const MachineSetup& setup) {
  HF_ASSIGN_OR_RETURN(const std::string certificate, ReadNewestNodeCertificate(setup.config));
  const Status valid = CheckValidity(setup.config.node_cert, certificate);
  // After a boot the clock may not be set yet, and the certificate becomes valid in any case.
  if (const Result<tls::Validity> validity = tls::ValidityOf(certificate);
      !valid.ok() && validity.ok() && WallNow() <= validity->until) {
    return UnavailableError(valid.error().message);
  }
  return core::First(
      {valid, CheckNodeCertificate(setup, certificate, ReadOrEmpty(setup.config.node_ca))});
}

Status CheckPort(const std::string& address, const char* purpose) {
  if (address.empty()) {
    return {};
  }
  const Result<std::vector<net::ListeningSocket>> sockets = net::ListenOnAll(address);
  if (!sockets.ok()) {
    return sockets.error().WithContext(fmt::format("the port for {}", purpose));
  }
  for (const net::ListeningSocket& each : *sockets) {
    close(each.descriptor);
  }
  return {};
}

// etcd binds only to IP addresses.
Result<std::string> ListenHostOf(const server::Config& config) {
  const Machine listener{{}, config.node_listen.substr(0, config.node_listen.rfind(':'))};
  const Result<std::vector<std::string>> addresses = Resolve(listener.BareHost());
  if (!addresses.ok()) {
    return addresses.error().WithContext("node.listen");
  }
  const std::string& first = addresses->front();
  return first.find(':') == std::string::npos ? first : "[" + first + "]";
}

}  // namespace

Result<MachineSetup> PrepareMachine(const server::Config& config) {
  HF_RETURN_IF_ERROR(server::CheckStart(config));
  MachineSetup setup{config, *ParseMachines(config.cluster_nodes, "cluster.nodes"), {}};
  HF_ASSIGN_OR_RETURN(const std::string program, FindEtcd(config));
  HF_ASSIGN_OR_RETURN(const std::string listen_host, ListenHostOf(config));
  const Machine& self = *FindMachine(setup.configured, config.node_name);
  const auto own = [&](Port port) { return self.Address(port, listen_host); };
  HF_ASSIGN_OR_RETURN(
      const std::string metrics_listen,
      ParseMetricsListen(config.cluster_etcd_metrics_listen,
                         {config.listen, config.http_listen, config.resp_listen, config.node_listen,
                          own(Port::kSupervisor), own(Port::kEtcdClients), own(Port::kEtcdPeers)}));
  setup.etcd = {.program = program,
                .self = self,
                .data_directory = Absolute(DataDirectory(config.data_dir).member_path()),
                .quota_bytes = config.etcd_quota_bytes,
                .election_timeout = config.cluster_election_timeout,
                .listen_host = listen_host,
                .metrics_listen = metrics_listen,
                .ca = Absolute(config.node_ca),
                .certificate = Absolute(config.node_cert),
                .key = Absolute(config.node_key)};
  HF_RETURN_IF_ERROR(
      core::First({CheckMachine(setup), CheckDirectory(setup), CheckCertificates(setup)}));
  return setup;
}

Status CheckPortsAreFree(const MachineSetup& setup) {
  const server::Config& config = setup.config;
  const auto own = [&](Port port) { return setup.self().Address(port, setup.etcd.listen_host); };
  return core::First({CheckPort(config.listen, "clients"), CheckPort(config.http_listen, "HTTP"),
                      CheckPort(config.resp_listen, "Redis clients"),
                      CheckPort(config.node_listen, "other nodes"),
                      CheckPort(config.cluster_etcd_metrics_listen, "etcd's metrics"),
                      CheckPort(own(Port::kSupervisor), "the supervisor"),
                      CheckPort(own(Port::kEtcdClients), "etcd's clients"),
                      CheckPort(own(Port::kEtcdPeers), "etcd's peers")});
}

Status CheckValidity(const std::string& what, const std::string& certificate) {
  const Result<tls::Validity> validity = tls::ValidityOf(certificate);
  if (!validity.ok()) {
    return validity.error().WithContext(what);
  }
  const WallTime now = WallNow();
  if (now >= validity->from && now <= validity->until) {
    return {};
  }
  return InvalidArgument(
      "", "",
      fmt::format("{} is valid from {} until {}, but the clock of this machine says {}; {}", what,
                  FormatRfc3339Seconds(validity->from), FormatRfc3339Seconds(validity->until),
                  FormatRfc3339Seconds(now),
                  now < validity->from
                      ? "correct this clock, or that of the machine that issued the certificate"
                      : "it has expired, so correct the clock, or repeat `holdfast cluster init` "
                        "and install the new folder"));
}

Status CheckNodeCertificate(const MachineSetup& setup, const std::string& certificate,
                            const std::string& authority) {
  if (!tls::IsSignedBy(certificate, authority)) {
    return InvalidArgument("node.cert", "a certificate from node.ca",
                           "node.cert is not signed by " + setup.config.node_ca);
  }
  for (const std::string& name : {setup.self().BareHost(), std::string(kNodeCertificateName)}) {
    if (!tls::IsValidForHost(certificate, name)) {
      return InvalidArgument("node.cert",
                             fmt::format("valid for the host and for {}", kNodeCertificateName),
                             "node.cert lacks the alternative name " + name);
    }
  }
  return {};
}

Result<std::vector<std::string>> Resolve(const std::string& bare_host) {
  HF_ASSIGN_OR_RETURN(const AddressList list, LookUp(bare_host));
  std::vector<std::string> addresses;
  for (const addrinfo* at = list.get(); at != nullptr; at = at->ai_next) {
    std::array<char, NI_MAXHOST> text{};
    getnameinfo(at->ai_addr, at->ai_addrlen, text.data(), text.size(), nullptr, 0, NI_NUMERICHOST);
    addresses.emplace_back(text.data());
  }
  return addresses;
}

std::string FindOnPath(const std::string& name) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the program never changes this variable
  const char* path = std::getenv("PATH");
  const std::vector<std::string> folders =
      absl::StrSplit(path == nullptr ? "" : path, ':', absl::SkipEmpty());
  for (const std::string& folder : folders) {
    if (std::string program = fmt::format("{}/{}", folder, name);
        access(program.c_str(), X_OK) == 0) {
      return program;
    }
  }
  return {};
}

std::vector<std::string> EtcdEnvironment() {
  std::vector<std::string> variables = process::CurrentEnvironment();
  std::erase_if(variables, [](const std::string& each) {
    return !each.starts_with("GOGC=") && !each.starts_with("GOMAXPROCS=") &&
           !each.starts_with("GOMEMLIMIT=");
  });
  return variables;
}

}  // namespace holdfast::cluster
