// The commands of `holdfast cluster` that set up a new cluster: init, install and up.
#include <csignal>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <absl/strings/ascii.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/process/child_process.h"
#include "common/process/local_server.h"
#include "common/process/program_path.h"
#include "programs/holdfast/cluster_access.h"
#include "programs/holdfast/cluster_folders.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/setup/install.h"
#include "service/cluster/supervisor/preflight.h"

namespace holdfast::cli {
namespace {

using cluster::AdminFolder;
using cluster::Machine;
using cluster::Manifest;
using cluster::Path;

int ReportFailure(const Invocation& invocation, const Error& error) {
  PrintError(invocation.format, error);
  return ExitCodeOf(error);
}

struct InitOptions {
  std::string directory = "holdfast-cluster";
  std::vector<std::string> nodes;
  std::map<std::string, std::string> zones;
  std::vector<std::string> aliases;
  std::vector<std::string> admins;
  std::vector<std::string> apps;
  std::vector<std::string> monitors;
  std::optional<std::uint64_t> days;
  bool no_permit = false;
  bool no_resolve = false;
};

Status ApplyIdentities(const InitOptions& options, const AdminFolder& folder, Manifest& manifest) {
  std::vector<cluster::ClientIdentity> given;
  given.reserve(options.admins.size() + options.monitors.size() + options.apps.size());
  for (const std::string& name : options.admins) {
    given.push_back({name, "admin"});
  }
  for (const std::string& name : options.monitors) {
    given.push_back({name, "reader"});
  }
  for (const std::string& app : options.apps) {
    const std::vector<std::string> words =
        absl::StrSplit(app, absl::ByAnyChar("=, "), absl::SkipEmpty());
    if (words.size() < 2 || !app.starts_with(words[0] + "=")) {
      return InvalidArgument("--app", "NAME=NAMESPACE,...", "--app " + app + " names no namespace");
    }
    given.push_back({words[0], "user", {words.begin() + 1, words.end()}});
  }
  for (const cluster::ClientIdentity& identity : given) {
    if (folder.IsInLog(identity.name)) {
      return AlreadyExistsError("the identity " + identity.name +
                                " is in the cluster's log; change it with `holdfast identity set`");
    }
    SetIdentity(manifest, identity);
  }
  return {};
}

// The options add to what an earlier run has recorded.
Result<Manifest> ManifestOf(const InitOptions& options, const AdminFolder& folder) {
  HF_ASSIGN_OR_RETURN(Manifest manifest, folder.HasManifest() ? folder.ReadManifest() : Manifest());
  if (!options.nodes.empty() || manifest.machines.empty()) {
    HF_ASSIGN_OR_RETURN(
        const cluster::Machines machines,
        cluster::ParseMachines(fmt::format("{}", fmt::join(options.nodes, ",")), "--nodes"));
    if (!options.no_resolve) {
      HF_RETURN_IF_ERROR(CheckHosts(machines, "--nodes"));
    }
    manifest.machines = machines;
  }
  for (const auto& [name, zone] : options.zones) {
    if (FindMachine(manifest.machines, absl::AsciiStrToLower(name)) == nullptr) {
      return InvalidArgument("--zone", "MACHINE=ZONE", "there is no machine named " + name);
    }
    manifest.zones[absl::AsciiStrToLower(name)] = zone;
  }
  for (const std::string& alias : options.aliases) {
    std::erase(manifest.aliases, absl::AsciiStrToLower(alias));
    manifest.aliases.push_back(absl::AsciiStrToLower(alias));
  }
  manifest.days = options.days.value_or(manifest.days);
  HF_RETURN_IF_ERROR(ApplyIdentities(options, folder, manifest));
  HF_RETURN_IF_ERROR(CheckManifest(manifest));
  return manifest;
}

Result<Manifest> WriteFolders(const Invocation& invocation, const InitOptions& options,
                              const AdminFolder& folder) {
  Result<Manifest> manifest = ManifestOf(options, folder);
  if (manifest.ok() && !folder.HasManifest()) {
    for (const Machine& machine : manifest->machines) {
      if (cluster::Exists(folder.FolderOf(machine)) && !cluster::Exists(folder.path() / "ca")) {
        return AlreadyExistsError(
            folder.FolderOf(machine).string() +
            " exists without the administrator's folder; name a new directory");
      }
    }
  }
  HF_RETURN_IF_ERROR(manifest);
  HF_ASSIGN_OR_RETURN(const cluster::Notes notes, folder.Initialize(*manifest, !options.no_permit));
  PrintNotes(invocation, notes);
  return manifest;
}

int Init(const Invocation& invocation, const InitOptions& options) {
  const AdminFolder folder(Path(options.directory) / cluster::kAdminName);
  const Result<Manifest> manifest = WriteFolders(invocation, options, folder);
  if (!manifest.ok()) {
    return ReportFailure(invocation, manifest.error());
  }
  std::vector<Object> rows;
  for (const Machine& machine : manifest->machines) {
    rows.push_back(
        {{"folder", folder.FolderOf(machine).string()}, {"use", "copy it to " + machine.host}});
  }
  for (const cluster::ClientIdentity& identity : manifest->identities) {
    rows.push_back({{"folder", folder.FolderOf(identity).string()},
                    {"use", identity.name == cluster::kAdminName
                                ? "keep it secret; it has the keys of the CAs"
                                : "give it to a client with the role " + identity.role}});
  }
  std::string next =
      "on each machine, run `sudo holdfast cluster install FOLDER`, or without "
      "systemd `holdfast server --config FOLDER/holdfast.toml`";
  if (!cluster::Exists(folder.founded_path())) {
    next += "; for a new cluster, then run `holdfast cluster found --profile " +
            cluster::QuoteForShell(folder.path()) + "`";
  }
  Object answer = {{"folders", std::move(rows)}, {"next", next}};
  if (const std::size_t size = manifest->machines.size(); size < 3 || size % 2 == 0) {
    answer.push_back(
        {"warning", fmt::format("a cluster of {} survives the loss of {} machines; use "
                                "three or five",
                                size, (size - 1) / 2)});
  }
  Print(invocation.format, answer);
  return kDone;
}

struct InstallOptions {
  std::string folder;
  bool no_start = false;
};

int Install(const Invocation& invocation, const InstallOptions& options) {
  log::SetLevel(log::Level::kWarning);
  const Result<cluster::Installation> done =
      cluster::InstallService(options.folder, !options.no_start);
  if (!done.ok()) {
    return ReportFailure(invocation, done.error());
  }
  PrintNotes(invocation, done->kept);
  Object answer = {{"installed", done->config},
                   {"data_dir", done->data_directory},
                   {"next", options.no_start ? "run `systemctl start holdfast`"
                                             : "the service has started; its log is in "
                                               "`journalctl -u holdfast`"}};
  if (!done->note.empty()) {
    answer.push_back({"warning", done->note});
  }
  Print(invocation.format, answer);
  return kDone;
}

struct UpOptions {
  std::string directory;
  std::optional<std::uint64_t> port;
};

using Processes = std::vector<std::unique_ptr<process::ChildProcess>>;

// Problems such as a port in use are reported here, instead of in the log of one machine.
Status CheckMachineCanStart(const AdminFolder& folder, const Machine& machine) {
  HF_ASSIGN_OR_RETURN(const auto config,
                      server::LoadConfig(folder.FolderOf(machine) / cluster::kConfigName, {}));
  HF_ASSIGN_OR_RETURN(const auto setup, cluster::PrepareMachine(config));
  return CheckPortsAreFree(setup);
}

Result<Processes> StartMachines(const AdminFolder& folder, const Manifest& manifest) {
  Processes processes;
  for (const Machine& machine : manifest.machines) {
    if (const Status free = CheckMachineCanStart(folder, machine); !free.ok()) {
      return free.error().WithContext(machine.name);
    }
  }
  for (const Machine& machine : manifest.machines) {
    processes.push_back(std::make_unique<process::ChildProcess>(
        process::ChildProcess::Options{.name = machine.name,
                                       .environment = process::CurrentEnvironment(),
                                       .log_file = folder.FolderOf(machine) / "holdfast.log",
                                       .stop_timeout = Seconds(2)}));
    processes.back()->KeepRunning(
        {ProgramPath(), "server", "--config", folder.FolderOf(machine) / cluster::kConfigName});
  }
  return processes;
}

// The machines append to their logs, so these can be emptied while they are open.
void RotateLogs(const AdminFolder& folder, const Manifest& manifest) {
  constexpr std::uintmax_t kLogBytesMax = std::uintmax_t{64} << 20U;
  for (const Machine& machine : manifest.machines) {
    const std::string log = folder.FolderOf(machine) / "holdfast.log";
    if (std::error_code error; std::filesystem::file_size(log, error) > kLogBytesMax && !error) {
      std::filesystem::copy_file(log, log + ".old",
                                 std::filesystem::copy_options::overwrite_existing, error);
      std::filesystem::resize_file(log, 0, error);
    }
  }
}

Status RunTrial(const Invocation& invocation, const AdminFolder& folder, const Manifest& manifest,
                const sigset_t& signals) {
  constexpr Duration kStartTimeout = Seconds(120);
  HF_ASSIGN_OR_RETURN(const Processes processes, StartMachines(folder, manifest));
  HF_ASSIGN_OR_RETURN(const auto access, ClusterAccess::Open({folder.path(), {}, {}}));
  bool is_interrupted = false;
  Status started =
      access->WaitFor(invocation, kStartTimeout, [&](const cluster::Observation& seen) {
        constexpr timespec kNoWait{};
        is_interrupted = sigtimedwait(&signals, nullptr, &kNoWait) > 0;
        return is_interrupted ? "" : WhyNotSettled(seen, access->machines());
      });
  if (started.ok() && !is_interrupted) {
    if (invocation.format == Format::kJson) {
      Print(invocation.format,
            {{"profile", std::filesystem::absolute(folder.path()).string()},
             {"endpoints", JoinAddresses(manifest.machines, cluster::Port::kClients)}});
    } else {
      PrintRaw("# The cluster is ready. Ctrl-C stops it. In another terminal, run:\n" +
               cluster::EnvironmentText(JoinAddresses(manifest.machines, cluster::Port::kClients),
                                        folder.path()));
    }
    for (constexpr timespec kPause{10, 0}; sigtimedwait(&signals, nullptr, &kPause) < 0;) {
      RotateLogs(folder, manifest);
    }
  }
  // The machines stop together. One that can then no longer hand over is killed, which is safe.
  log::SetLevel(log::Level::kError);
  std::vector<std::jthread> stops;
  stops.reserve(processes.size());
  for (const auto& process : processes) {
    stops.emplace_back([&process] { process->Stop(); });
  }
  return started;
}

int Up(const Invocation& invocation, const UpOptions& options) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) {
    sigaddset(&signals, signal);
  }
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  log::SetLevel(log::Level::kWarning);
  InitOptions init;
  init.directory = options.directory;
  std::optional<bench::ScratchDirectory> scratch;
  if (options.directory.empty()) {
    std::error_code ignored;
    auto created = bench::ScratchDirectory::Create(std::filesystem::temp_directory_path(ignored),
                                                   "holdfast-trial");
    if (!created.ok()) {
      return ReportFailure(invocation, created.error());
    }
    init.directory = scratch.emplace(std::move(*created)).path();
  }
  const AdminFolder folder(Path(init.directory) / cluster::kAdminName);
  for (int i = 1; i <= 3; ++i) {
    init.nodes.push_back(
        fmt::format("n{0}=127.0.0.{0}:{1}", i, options.port.value_or(cluster::kDefaultPort)));
  }
  const Result<Manifest> manifest =
      folder.HasManifest() ? folder.ReadManifest() : WriteFolders(invocation, init, folder);
  const auto is_as_asked = [&](const Machine& machine) {
    const auto port = static_cast<std::uint64_t>(machine.port);
    return IsOnLoopback(machine) && options.port.value_or(port) == port;
  };
  if (manifest.ok() && !is_as_asked(manifest->machines.front())) {
    return ReportFailure(invocation,
                         AlreadyExistsError(init.directory + " has a cluster at other addresses: " +
                                            FormatMachines(manifest->machines)));
  }
  if (!manifest.ok()) {
    return ReportFailure(invocation, manifest.error());
  }
  const Status done = RunTrial(invocation, folder, *manifest, signals);
  return done.ok() ? static_cast<int>(kDone) : ReportFailure(invocation, done.error());
}

void AddInit(CommandLine& line) {
  auto init = std::make_shared<InitOptions>();
  line.Local("cluster init", "",
             "Write one folder for each machine of a new cluster, and one for its administrator. "
             "They contain certificates, tokens and configuration. Running it again keeps keys, "
             "tokens and your edits, adds the given identities, and renews the certificates.")
      .Path("DIR", init->directory, "Directory for the folders (holdfast-cluster)")
      .Names("--nodes", init->nodes,
             "The machines, each as [NAME=]HOST[:PORT]; required for a new cluster")
      .Texts("--app", init->apps,
             "NAME=NAMESPACE,... of an identity that may use only these namespaces; repeatable")
      .Names("--admin", init->admins, "More identities with the role admin")
      .Names("--monitor", init->monitors,
             "More identities with the role reader, besides prometheus")
      .Names("--alias", init->aliases,
             "More DNS names or IP addresses that clients use, such as that of a load balancer")
      .Pairs("--zone", init->zones, "MACHINE=ZONE for machines that can fail together; repeatable")
      .Number("--days", init->days,
              "How long the API's certificates are valid; they renew themselves (365)")
      .Flag("--no-permit", init->no_permit,
            "Write no permit, so that only `cluster found`, `restore` or `migrate` starts the "
            "cluster (recommended)")
      .Flag("--no-resolve", init->no_resolve, "Accept host names that do not resolve here")
      .Example("holdfast cluster init --no-permit --nodes a.example,b.example,c.example")
      .Exits({kDamaged})
      .Run([init](const Invocation& invocation) { return Init(invocation, *init); });
}

}  // namespace

void AddClusterSetupCommands(CommandLine& line) {
  line.DescribeGroup("cluster", "Servers and agents",
                     "Set up and maintain a cluster that runs its own etcd.");
  AddInit(line);

  auto install = std::make_shared<InstallOptions>();
  line.Local("cluster install", "",
             "Run a machine's folder as the systemd service holdfast. It copies the folder to "
             "/etc/holdfast, and keeps the data in /var/lib/holdfast/cluster. It needs root, and "
             "restarts a service that is already running. It keeps edits and renewals that were "
             "made on the machine, and refuses the folder of another cluster.")
      .Path("FOLDER", install->folder, "This machine's folder from `holdfast cluster init`")
      .Required()
      .Flag("--no-start", install->no_start, "Leave the service stopped")
      .Example("sudo holdfast cluster install a.example")
      .Exits({kDamaged})
      .Run([install](const Invocation& invocation) { return Install(invocation, *install); });

  auto up = std::make_shared<UpOptions>();
  line.Local("cluster up", "",
             "Run a secure cluster of three machines on loopback addresses, for a trial. It prints "
             "the variables to export, and runs until Ctrl-C.")
      .Path("DIR", up->directory, "Directory in which to keep the cluster (a temporary one)")
      .Number("--port", up->port, "The port for clients; the next 13 are used too (7420)")
      .Example("holdfast cluster up")
      .Exits({kDamaged})
      .Run([up](const Invocation& invocation) { return Up(invocation, *up); });
}

}  // namespace holdfast::cli
