#include "tools/bench/built_in_etcd_cluster.h"

#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <sstream>
#include <system_error>
#include <vector>

#include <absl/strings/numbers.h>
#include <absl/strings/str_replace.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <signal.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/wait.h>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/id.h"
#include "common/base/status_macros.h"
#include "common/process/free_port.h"
#include "common/process/program_path.h"
#include "service/cluster/etcd_command.h"
#include "tools/bench/channel.h"

namespace holdfast::bench {
namespace {

constexpr Duration kFoundingTimeout = Seconds(60);
constexpr const char* kMachineConfigName = "holdfast.toml";

// A supervisor restarts its member at once. It therefore gets this script as its etcd, which waits
// while the benchmark has a lock on the script's file, and then becomes the real etcd.
constexpr const char* kGateName = "etcd-gate";
constexpr const char* kGateScript = "#!/bin/sh\nflock -s \"$0\" true && exec '{}' \"$@\"\n";

std::string AbsolutePath(const std::filesystem::path& path) {
  std::error_code ignored;
  return std::filesystem::absolute(path, ignored);
}

// The gate has another working directory than this process, and no PATH.
std::string LocateProgram(const std::string& program) {
  const char* path = std::getenv("PATH");  // NOLINT(concurrency-mt-unsafe): nobody sets it
  std::istringstream folders(path == nullptr || program.find('/') != std::string::npos ? "" : path);
  for (std::string folder; std::getline(folders, folder, ':');) {
    if (std::string found = AbsolutePath(std::filesystem::path(folder) / program);
        ProgramExists(found)) {
      return found;
    }
  }
  return AbsolutePath(program);
}

Status WriteWithMode(const std::string& path, const std::string& text, mode_t mode) {
  std::ofstream file(path);
  file << text;
  file.close();
  return file.good() && chmod(path.c_str(), mode) == 0 ? Status() : ErrnoError("write " + path);
}

// Removes the tables that make clients use TLS and tokens.
Status AllowPlainClients(const std::string& config_path) {
  std::ifstream config(config_path);
  if (!config.is_open()) {
    return ErrnoError("read " + config_path);
  }
  std::string kept;
  bool keeps = true;
  for (std::string line; std::getline(config, line);) {
    if (line.starts_with('[')) {
      keeps = line != "[tls]" && line != "[[identity]]";
    }
    kept += keeps ? line + "\n" : "";
  }
  return WriteWithMode(config_path, kept, 0600);
}

// Returns the contents of a file in /proc, or nothing if its process has ended.
std::string ReadProcessFile(const std::filesystem::path& path) {
  std::ostringstream text;
  text << std::ifstream(path).rdbuf();
  return text.str();
}

// Returns the child of `parent` that has an argument with this prefix, or 0 if there is none.
pid_t FindChild(pid_t parent, const std::string& argument) {
  const std::string parent_line = fmt::format("\nPPid:\t{}\n", parent);
  std::error_code error;
  for (std::filesystem::directory_iterator entry("/proc", error), end;
       parent != 0 && !error && entry != end; entry.increment(error)) {
    pid_t pid = 0;
    if (absl::SimpleAtoi(entry->path().filename().string(), &pid) &&
        ReadProcessFile(entry->path() / "status").find(parent_line) != std::string::npos &&
        ReadProcessFile(entry->path() / "cmdline").find('\0' + argument) != std::string::npos) {
      return pid;
    }
  }
  return 0;
}

}  // namespace

std::string DefaultBuiltInEtcd() {
  const std::string shipped =
      cli::PathBeside(fmt::format("../libexec/holdfast-etcd-{}", cluster::kEtcdMinorVersion));
  return ProgramExists(shipped) ? shipped : "etcd";
}

std::string BuiltInEtcdCluster::PathOf(int machine, const char* file) const {
  return AbsolutePath(std::filesystem::path(directory()) / machines_[Index(machine)].name / file);
}

std::string BuiltInEtcdCluster::AdminFile(const std::string& name) const {
  return AbsolutePath(std::filesystem::path(directory()) / "admin" / name);
}

Status BuiltInEtcdCluster::ChoosePorts() {
  for (int i = 0; i < kSize; ++i) {
    const Result<std::vector<int>> free = FreePorts(4);
    if (!free.ok()) {
      return free.error();
    }
    const std::vector<int>& ports = *free;
    // A machine also uses ports above its own, which are not reserved. With an address of its own,
    // it cannot take them from another server.
    const cluster::Machine& machine = machines_.emplace_back(
        cluster::Machine{fmt::format("n{}", i), fmt::format("127.0.2.{}", i + 1), ports[0]});
    site(i) = {.node_endpoint = machine.Address(cluster::Port::kClients),
               .etcd_endpoint = machine.Address(cluster::Port::kEtcdClients),
               .etcd_data = PathOf(i, "data/etcd"),
               .node_http_port = ports[1],
               .etcd_http_port = ports[2],
               .resp_port = ports[3]};
  }
  return {};
}

Status BuiltInEtcdCluster::WriteFolders() const {
  LocalServer::Options init;
  init.name = "cluster init";
  init.log_file = directory() + "/init.log";
  init.command = {options().holdfast,        "cluster", "init",
                  AbsolutePath(directory()), "--nodes", cluster::FormatMachines(machines_)};
  init.command.insert(init.command.end(), {"--alias", "127.0.0.1"});  // For a load balancer.
  HF_RETURN_IF_ERROR(RunToEnd(std::move(init)));
  const std::string gate = fmt::format(
      kGateScript, absl::StrReplaceAll(LocateProgram(options().etcd), {{"'", "'\\''"}}));
  for (int machine = 0; machine < kSize; ++machine) {
    if (options().tenants.empty()) {
      HF_RETURN_IF_ERROR(AllowPlainClients(PathOf(machine, kMachineConfigName)));
    }
    HF_RETURN_IF_ERROR(WriteWithMode(PathOf(machine, kGateName), gate, 0700));
  }
  return AddTenants();
}

// The tenants are in the configuration, so they exist as soon as the nodes start.
Status BuiltInEtcdCluster::AddTenants() const {
  for (const std::string& tenant : options().tenants) {
    HF_RETURN_IF_ERROR(WriteWithMode(TokenFile(tenant), ToHex(RandomId()), 0600));
    for (int machine = 0; machine < kSize; ++machine) {
      std::ofstream(PathOf(machine, kMachineConfigName), std::ios::app) << fmt::format(
          "[[identity]]\nname = '{0}'\nnamespaces = ['{0}']\ntoken_file = '../admin/{0}.token'\n",
          tenant);
    }
  }
  return {};
}

Status BuiltInEtcdCluster::StartAll() {
  // A supervisor checks this too, but its message would name the gate.
  if (!cluster::CheckEtcdVersion(options().etcd, "etcd Version: " + etcd_version()).ok()) {
    return UnavailableError(fmt::format(
        "{} is {}, but a cluster that runs its own etcd needs a recent {}.x; name one with --etcd",
        options().etcd, etcd_version().empty() ? "not etcd" : "etcd " + etcd_version(),
        cluster::kEtcdMinorVersion));
  }
  const auto start = [this]() -> Status {
    HF_RETURN_IF_ERROR(ChoosePorts());
    HF_RETURN_IF_ERROR(WriteFolders());
    for (int machine = 0; machine < kSize; ++machine) {
      HF_RETURN_IF_ERROR(StartSupervisor(machine));
    }
    HF_RETURN_IF_ERROR(Found());
    return options().tenants.empty()
               ? WaitUntil([this] { return IsComplete(); }, "the cluster did not become complete")
               : Status();
  };
  Status status = start();
  for (int member = 0; member < kSize; ++member) {
    etcd_pids_[Index(member)] = FindEtcd(member);
  }
  return status;
}

Status BuiltInEtcdCluster::StartSupervisor(int machine) {
  const Site& own = site(machine);
  LocalServer::Options start;
  start.name = fmt::format("supervisor {}", machine);
  start.log_file = PathOf(machine, "holdfast.log");
  start.command = {options().holdfast, "server", "--config", PathOf(machine, kMachineConfigName)};
  std::vector<std::string> settings = {
      "cluster.etcd_program=" + PathOf(machine, kGateName),
      "cluster.etcd_metrics_listen=" + LoopbackAddress(own.etcd_http_port)};
  if (options().tenants.empty()) {
    settings.insert(settings.end(), {"http_listen=" + LoopbackAddress(own.node_http_port),
                                     "resp_listen=" + LoopbackAddress(own.resp_port),
                                     "snapshot_bytes=" + options().snapshot_bytes});
  }
  for (const std::string& setting : settings) {
    start.command.insert(start.command.end(), {"--set", setting});
  }
  // Its children die with it. In an orderly stop, etcd's leader may wait seconds for a successor.
  start.stop_signal = SIGKILL;
  const std::string address = machines_[Index(machine)].Address(cluster::Port::kSupervisor);
  start.ready = [address, channel = MakeChannel(address, 0, EtcdClientFiles())] {
    return WaitConnected(*channel, address, LoadClock::now() + Millis(200)).ok();
  };
  Result<LocalServer> started = LocalServer::Start(std::move(start));
  if (!started.ok()) {
    return started.error();
  }
  supervisors_[Index(machine)].emplace(std::move(*started));
  return {};
}

void BuiltInEtcdCluster::SignalMachine(int machine, int signal) const {
  for (const pid_t pid : {SupervisorPid(machine), NodePid(machine), FindEtcd(machine)}) {
    if (pid != 0) {
      kill(pid, signal);
    }
  }
}

Status BuiltInEtcdCluster::RestartMachine(int machine) {
  const pid_t pid = SupervisorPid(machine);
  HF_CHECK(pid != 0, "the machine has been started");
  kill(pid, SIGTERM);
  const auto has_ended = [pid] {
    siginfo_t info{};
    return waitid(P_PID, static_cast<id_t>(pid), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
           info.si_pid != 0;
  };
  HF_RETURN_IF_ERROR(WaitUntil(has_ended, fmt::format("supervisor {} did not stop", machine)));
  supervisors_[Index(machine)].reset();
  HF_RETURN_IF_ERROR(StartSupervisor(machine));
  HF_RETURN_IF_ERROR(AwaitHealthy());
  etcd_pids_[Index(machine)] = FindEtcd(machine);
  return {};
}

Status BuiltInEtcdCluster::Found() const {
  LocalServer::Options found;
  found.name = "cluster found";
  found.log_file = directory() + "/found.log";
  found.command = {options().holdfast, "cluster", "found", "--profile", AdminFile("")};
  found.start_timeout = kFoundingTimeout;
  return RunToEnd(std::move(found));
}

Status BuiltInEtcdCluster::AwaitHealthy() const {
  LocalServer::Options status;
  status.name = "cluster status";
  status.log_file = directory() + "/status.log";
  status.command = {options().holdfast, "cluster", "status", "--profile",
                    AdminFile(""),      "--wait",  "2m"};
  status.start_timeout = Seconds(150);
  return RunToEnd(std::move(status));
}

bool BuiltInEtcdCluster::IsComplete() const {
  // The last machine comes first, so that polling does not load those that already run.
  for (int machine = kSize - 1; machine >= 0; --machine) {
    if (!NodeMetrics(machine).ok()) {
      return false;
    }
    const Result<Metrics> member = EtcdMetrics(machine);
    if (!member.ok() || member->Sum("etcd_server_has_leader") != 1 ||
        member->Sum("etcd_server_is_learner") != 0) {
      return false;
    }
  }
  return Leader().has_value();
}

pid_t BuiltInEtcdCluster::SupervisorPid(int machine) const {
  const std::optional<LocalServer>& supervisor = supervisors_[Index(machine)];
  return supervisor.has_value() ? supervisor->pid() : 0;
}

pid_t BuiltInEtcdCluster::FindEtcd(int member) const {
  return FindChild(SupervisorPid(member), "--listen-peer-urls");
}

pid_t BuiltInEtcdCluster::NodePid(int node) const {
  return FindChild(SupervisorPid(node), "--config");
}

tls::TlsFiles BuiltInEtcdCluster::EtcdClientFiles() const {
  return {.certificate = PathOf(0, "credentials/node.pem"),
          .key = PathOf(0, "credentials/node.key"),
          .ca = PathOf(0, "credentials/node-ca.pem")};
}

void BuiltInEtcdCluster::KillEtcd(int member) {
  const pid_t pid = FindEtcd(member);
  etcd_pids_[Index(member)] = 0;
  FileDescriptor& lock = gate_locks_[Index(member)];
  lock = FileDescriptor(open(PathOf(member, kGateName).c_str(), O_RDONLY | O_CLOEXEC));
  const bool is_locked = lock.ok() && flock(lock.get(), LOCK_EX) == 0;
  HF_CHECK(is_locked, "the benchmark can lock the gate that it wrote");
  if (pid != 0) {
    kill(pid, SIGKILL);
  }
}

Status BuiltInEtcdCluster::StartEtcd(int member) {
  if (EtcdMetrics(member).ok()) {
    return InternalError(fmt::format("etcd {} was running while it had to be down", member));
  }
  gate_locks_[Index(member)].Close();
  Status started = WaitUntil([this, member] { return EtcdMetrics(member).ok(); },
                             fmt::format("etcd {} did not respond after its restart", member));
  etcd_pids_[Index(member)] = FindEtcd(member);
  return started;
}

}  // namespace holdfast::bench
