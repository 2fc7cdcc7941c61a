// The commands of `holdfast cluster` that set up a new cluster: init, install and up.
#include <algorithm>
#include <csignal>
#include <cstdlib>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <system_error>
#include <thread>
#include <vector>

#include <absl/strings/str_join.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>

#include "admin/plan/trial_planner.h"
#include "common/base/clock.h"
#include "common/base/environment.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/profile.h"
#include "common/base/status_macros.h"
#include "common/process/child_process.h"
#include "common/process/local_server.h"
#include "common/process/program_path.h"
#include "programs/holdfast/admin_command.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/setup/hosts.h"
#include "service/cluster/setup/init.h"
#include "service/cluster/setup/install.h"
#include "service/cluster/supervisor/preflight.h"

namespace holdfast::cli {
namespace {

using cluster::AdminFolder;
using cluster::Machine;
using cluster::Manifest;
using cluster::Path;

struct InitOptions {
  std::string directory = "holdfast-cluster";
  std::vector<std::string> nodes;
  std::map<std::string, std::string> zones;
  std::vector<std::string> aliases;
  std::vector<std::string> admins;
  std::vector<std::string> apps;
  std::vector<std::string> monitors;
  std::optional<std::uint64_t> days;
  std::vector<std::string> regions;
  std::vector<std::string> witnesses;
  std::optional<Duration> round_trip;
  bool no_resolve = false;
  bool dry_run = false;
};

Result<cluster::LayoutRequest> ReadLayoutRequest(const InitOptions& options) {
  cluster::LayoutRequest request{.round_trip = options.round_trip,
                                 .zones = options.zones,
                                 .aliases = options.aliases,
                                 .days = options.days};
  const bool resolves = !options.no_resolve;
  if (!options.nodes.empty()) {
    HF_ASSIGN_OR_RETURN(
        request.nodes, cluster::ParseHosts(absl::StrJoin(options.nodes, ","), "--nodes", resolves));
  }
  if (!options.witnesses.empty()) {
    HF_ASSIGN_OR_RETURN(
        request.witnesses,
        cluster::ParseHosts(absl::StrJoin(options.witnesses, ","), "--witness", resolves));
  }
  for (const std::string& region : options.regions) {
    HF_ASSIGN_OR_RETURN(request.regions.emplace_back(), cluster::ParseRegion(region, resolves));
  }
  for (const std::string& name : options.admins) {
    request.identities.push_back({name, "admin"});
  }
  for (const std::string& name : options.monitors) {
    request.identities.push_back({name, "reader"});
  }
  for (const std::string& app : options.apps) {
    const std::vector<std::string> words =
        absl::StrSplit(app, absl::ByAnyChar("=, "), absl::SkipEmpty());
    if (words.size() < 2 || !app.starts_with(words[0] + "=")) {
      return InvalidArgument("--app", "NAME=NAMESPACE,...", "--app " + app + " names no namespace");
    }
    request.identities.push_back({words[0], "user", {words.begin() + 1, words.end()}});
  }
  return request;
}

Result<cluster::Layout> ReadLayout(const InitOptions& options, const AdminFolder& root) {
  HF_ASSIGN_OR_RETURN(const cluster::LayoutRequest request, ReadLayoutRequest(options));
  return PrepareLayout(request, root);
}

Status WriteFolders(const Invocation& invocation, const InitOptions& options,
                    const AdminFolder& root) {
  HF_ASSIGN_OR_RETURN(const cluster::Layout layout, ReadLayout(options, root));
  HF_ASSIGN_OR_RETURN(const cluster::Notes notes, WriteLayout(layout, root));
  PrintNotes(invocation, notes);
  return {};
}

// Returns the machines of all clusters. One that has a voter too is listed once.
Result<cluster::Machines> ListAllMachines(const AdminFolder& root) {
  HF_ASSIGN_OR_RETURN(std::vector<AdminFolder> clusters, root.ListClusters());
  cluster::Machines machines;
  std::rotate(clusters.begin(), clusters.begin() + 1, clusters.end());  // The regions come first.
  for (const AdminFolder& folder : clusters) {
    HF_ASSIGN_OR_RETURN(const Manifest manifest, folder.ReadManifest());
    for (const Machine& machine : manifest.machines) {
      if (FindMachine(machines, machine.name) == nullptr) {
        machines.push_back(machine);
      }
    }
  }
  return machines;
}

// Returns the configuration of each role of the machine. The first one also starts the other.
std::vector<Path> ListConfigs(const AdminFolder& root, const Machine& machine) {
  std::vector<Path> configs = {
      root.CopyFor(machine) / cluster::kConfigName,
      root.ForRegion(cluster::kGlobalName).FolderOf(machine) / cluster::kConfigName};
  std::erase_if(configs, [](const Path& config) { return !cluster::Exists(config); });
  return configs;
}

Result<Object> DescribeFolders(const AdminFolder& root) {
  HF_ASSIGN_OR_RETURN(const std::vector<AdminFolder> clusters, root.ListClusters());
  HF_ASSIGN_OR_RETURN(const Manifest manifest, clusters.front().ReadManifest());
  HF_ASSIGN_OR_RETURN(const cluster::Machines machines, ListAllMachines(root));
  std::vector<Object> rows;
  std::string without_systemd = "`holdfast server --config FOLDER/holdfast.toml`";
  for (const Machine& machine : machines) {
    const bool is_witness = !cluster::Exists(root.CopyFor(machine) / cluster::kConfigName);
    const bool is_voter =
        manifest.is_global() && FindMachine(manifest.machines, machine.name) != nullptr;
    rows.push_back({{"folder", root.CopyFor(machine).string()},
                    {"use", "copy it to " + machine.host +
                                (is_witness ? ", a witness"
                                 : is_voter ? ", which has a voter too"
                                            : "")}});
    if (is_witness && !without_systemd.ends_with(')')) {
      without_systemd += " (FOLDER/global/holdfast.toml on a witness)";
    }
  }
  for (const cluster::ClientIdentity& identity : manifest.identities) {
    const bool is_admin = identity.name == cluster::kAdminName;
    const AdminFolder owner = root.ForRegion(is_admin || !root.HasRegions() ? "" : "REGION");
    rows.push_back({{"folder", owner.FolderOf(identity).string()},
                    {"use", is_admin ? "keep it secret; it has the keys of the CAs"
                                     : "give it to a client with the role " + identity.role}});
  }
  std::string next =
      "on each machine, run `sudo holdfast cluster install FOLDER`, or without systemd " +
      without_systemd;
  if (!cluster::Exists(clusters.front().founded_path())) {
    next += "; for a new cluster, then run `holdfast cluster found --profile " +
            cluster::QuoteForShell(root.path()) + "`";
  }
  Object answer = {{"folders", std::move(rows)}, {"next", next}};
  if (const std::size_t size = machines.size(); !root.HasRegions() && (size < 3 || size % 2 == 0)) {
    answer.push_back(
        {"warning", fmt::format("a cluster of {} survives the loss of {} machines; use "
                                "three or five",
                                size, (size - 1) / 2)});
  }
  return answer;
}

Result<int> Init(const Invocation& invocation, const InitOptions& options) {
  const AdminFolder root(Path(options.directory) / cluster::kAdminName);
  if (options.dry_run) {
    HF_ASSIGN_OR_RETURN(const cluster::Layout layout, ReadLayout(options, root));
    return PrintSteps(invocation, layout.DescribeSteps());
  }
  HF_RETURN_IF_ERROR(WriteFolders(invocation, options, root));
  HF_ASSIGN_OR_RETURN(const Object answer, DescribeFolders(root));
  Print(invocation.format, answer);
  return static_cast<int>(kDone);
}

struct InstallOptions {
  std::string folder;
  bool no_start = false;
};

Result<int> Install(const Invocation& invocation, const InstallOptions& options) {
  log::SetLevel(log::Level::kWarning);
  HF_ASSIGN_OR_RETURN(const cluster::Installation done,
                      cluster::InstallService(options.folder, !options.no_start));
  PrintNotes(invocation, done.kept);
  Object answer = {{"installed", done.config},
                   {"data_dir", done.data_directory},
                   {"next", options.no_start ? "run `systemctl start holdfast`"
                                             : "the service has started; its log is in "
                                               "`journalctl -u holdfast`"}};
  if (!done.note.empty()) {
    answer.push_back({"warning", done.note});
  }
  Print(invocation.format, answer);
  return static_cast<int>(kDone);
}

struct UpOptions {
  std::string directory;
  std::optional<std::uint64_t> port;
  std::vector<std::string> regions;
};

using Processes = std::vector<std::unique_ptr<process::ChildProcess>>;

// Problems such as a port in use are reported here, instead of in the log of one machine.
Status CheckMachineCanStart(const AdminFolder& folder, const Machine& machine) {
  const std::vector<Path> configs = ListConfigs(folder, machine);
  if (configs.empty()) {
    return NotFoundError("its folder is missing");
  }
  for (const Path& path : configs) {
    HF_ASSIGN_OR_RETURN(const auto config, server::LoadConfig(path, {}));
    HF_ASSIGN_OR_RETURN(const auto setup, cluster::PrepareMachine(config));
    HF_RETURN_IF_ERROR(CheckPortsAreFree(setup));
  }
  return {};
}

Status CheckMachinesCanStart(const AdminFolder& folder, const cluster::Machines& machines) {
  for (const Machine& machine : machines) {
    if (const Status free = CheckMachineCanStart(folder, machine); !free.ok()) {
      return free.error().WithContext(machine.name);
    }
  }
  return {};
}

Processes StartMachines(const AdminFolder& folder, const cluster::Machines& machines) {
  // The folders are those of a production cluster, whose tokens would start from the clock.
  std::vector<std::string> environment = process::CurrentEnvironment();
  const std::string defaults = TakeVariable(environment, kDefaultsVariable);
  environment.push_back(std::string(kDefaultsVariable) + "=first_token=1\n" + defaults);
  Processes processes;
  for (const Machine& machine : machines) {
    processes.push_back(std::make_unique<process::ChildProcess>(
        process::ChildProcess::Options{.name = machine.name,
                                       .environment = environment,
                                       .log_file = folder.CopyFor(machine) / "holdfast.log",
                                       .stop_timeout = Seconds(2)}));
    processes.back()->KeepRunning(
        {ProgramPath(), "server", "--config", ListConfigs(folder, machine).front()});
  }
  return processes;
}

// The machines append to their logs, so these can be emptied while they are open.
void RotateLogs(const AdminFolder& folder, const cluster::Machines& machines) {
  constexpr std::uintmax_t kLogBytesMax = std::uintmax_t{64} << 20U;
  for (const Machine& machine : machines) {
    const std::string log = folder.CopyFor(machine) / "holdfast.log";
    if (std::error_code error; std::filesystem::file_size(log, error) > kLogBytesMax && !error) {
      std::filesystem::copy_file(log, log + ".old",
                                 std::filesystem::copy_options::overwrite_existing, error);
      std::filesystem::resize_file(log, 0, error);
    }
  }
}

struct Trial {
  cluster::Machines machines;
  bool is_new = false;  // This run has written the folders. No other run founds their clusters.
};

Status RunTrial(const Invocation& invocation, const AdminFolder& folder, const Trial& trial,
                const sigset_t& signals) {
  constexpr Duration kStartTimeout = Seconds(120);
  HF_ASSIGN_OR_RETURN(const Profile profile, ReadProfileFolder(folder.path(), false));
  const std::string endpoints = absl::StrJoin(profile.endpoints, ",");
  HF_ASSIGN_OR_RETURN(const auto workstation,
                      admin::Workstation::OpenFolder(folder.path(), admin::Workstation::Scope::kAll,
                                                     NotifierOf(invocation)));
  const Processes processes = StartMachines(folder, trial.machines);
  bool is_interrupted = false;
  const auto check_signals = [&] {
    constexpr timespec kNoWait{};
    is_interrupted = sigtimedwait(&signals, nullptr, &kNoWait) > 0;
    return is_interrupted;
  };
  admin::TrialPlanner planner(trial.is_new);
  const Result<admin::RunResult> started = workstation->Run(
      planner, {.command = {}, .timeout = kStartTimeout, .is_interrupted = check_signals});
  if (started.ok() && !is_interrupted) {
    if (invocation.format == Format::kJson) {
      Print(invocation.format, {{"profile", std::filesystem::absolute(folder.path()).string()},
                                {"endpoints", endpoints}});
    } else {
      PrintRaw("# The cluster is ready. Ctrl-C stops it. In another terminal, run:\n" +
               cluster::EnvironmentText(endpoints, folder.path()));
    }
    for (constexpr timespec kPause{10, 0}; sigtimedwait(&signals, nullptr, &kPause) < 0;) {
      RotateLogs(folder, trial.machines);
    }
  }
  // The machines stop together. One that can then no longer hand over is killed, which is safe.
  log::SetLevel(log::Level::kError);
  std::vector<std::jthread> stops;
  stops.reserve(processes.size());
  for (const auto& process : processes) {
    stops.emplace_back([&process] { process->Stop(); });
  }
  HF_RETURN_IF_ERROR(started);
  return {};
}

Status DeleteFolders(const AdminFolder& folder, const cluster::Machines& machines) {
  for (const Machine& machine : machines) {
    HF_RETURN_IF_ERROR(cluster::RemoveAll(folder.CopyFor(machine)));
  }
  return cluster::RemoveAll(folder.path());
}

// Writes the folders, unless an earlier trial has left them.
Result<Trial> PrepareTrial(const Invocation& invocation, const UpOptions& options,
                           const AdminFolder& folder) {
  const auto machine = [&](std::size_t number) {
    return fmt::format("n{0}=127.0.0.{0}:{1}", number,
                       options.port.value_or(cluster::kDefaultPort));
  };
  InitOptions init;
  for (const std::string& region : options.regions) {
    init.regions.push_back(region + "=" + machine(init.regions.size() + 1));
  }
  if (options.regions.empty()) {
    init.nodes = {machine(1), machine(2), machine(3)};
  } else {
    init.round_trip = Millis(50);
    init.witnesses.assign(options.regions.size() == 2 ? 1 : 0, machine(3));
  }
  const bool had_admin_folder = cluster::Exists(folder.path());
  const bool exists = folder.HasManifest() || folder.HasRegions();
  if (!exists) {
    HF_RETURN_IF_ERROR(WriteFolders(invocation, init, folder));
  }
  HF_ASSIGN_OR_RETURN(cluster::Machines machines, ListAllMachines(folder));
  const auto port = static_cast<std::uint64_t>(machines.front().port);
  const auto is_missing = [&](const auto& name) { return !folder.ForRegion(name).HasManifest(); };
  if (!IsOnLoopback(machines.front()) || options.port.value_or(port) != port ||
      std::ranges::any_of(options.regions, is_missing)) {
    return AlreadyExistsError(options.directory +
                              " has a cluster at other addresses: " + FormatMachines(machines));
  }
  if (const Status ready = CheckMachinesCanStart(folder, machines); !ready.ok()) {
    // The next run would take these unused folders for those of a cluster that has lost its data.
    if (!had_admin_folder) {
      HF_RETURN_IF_ERROR(DeleteFolders(folder, machines));
    }
    return ready.error();
  }
  return Trial{std::move(machines), !exists};
}

Result<int> Up(const Invocation& invocation, const UpOptions& options) {
  sigset_t signals;
  sigemptyset(&signals);
  for (const int signal : {SIGTERM, SIGINT, SIGHUP}) {
    sigaddset(&signals, signal);
  }
  pthread_sigmask(SIG_BLOCK, &signals, nullptr);
  log::SetLevel(log::Level::kWarning);
  std::string directory = options.directory;
  std::optional<bench::ScratchDirectory> scratch;
  if (options.directory.empty()) {
    std::error_code ignored;
    const Path temporary = std::filesystem::temp_directory_path(ignored);
    HF_ASSIGN_OR_RETURN(auto created, bench::ScratchDirectory::Create(temporary, "holdfast-trial"));
    directory = scratch.emplace(std::move(created)).path();
  }
  const AdminFolder folder(Path(directory) / cluster::kAdminName);
  HF_ASSIGN_OR_RETURN(const Trial trial, PrepareTrial(invocation, options, folder));
  HF_RETURN_IF_ERROR(RunTrial(invocation, folder, trial, signals));
  return static_cast<int>(kDone);
}

void AddInit(CommandLine& line) {
  auto init = std::make_shared<InitOptions>();
  line.Local("cluster init", "",
             "Write one folder for each machine of a new cluster, and one for its administrator. "
             "They contain certificates, tokens and configuration. Running it again keeps keys, "
             "tokens and your edits, adds the given identities, and renews the certificates. "
             "The machines of a new cluster wait for `holdfast cluster found`.")
      .Path("DIR", init->directory, "Directory for the folders (holdfast-cluster)")
      .Names("--nodes", init->nodes,
             "The machines, each as [NAME=]HOST[:PORT]; required for a new cluster")
      .Texts("--region", init->regions,
             "NAME=HOST,... of a region, instead of --nodes, or NAME alone for the cluster that "
             "DIR has already; repeatable")
      .Names("--witness", init->witnesses,
             "A machine at a further site, which only votes in the global cluster; two regions "
             "need one")
      .Time("--round-trip", init->round_trip,
            "The longest round trip between two sites, up to 300ms; required with --region")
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
      .RetiredFlag("--no-permit")
      .Flag("--no-resolve", init->no_resolve, "Accept host names that do not resolve here")
      .Flag("--dry-run", init->dry_run, kDryRunHelp)
      .Example(
          "holdfast cluster init --nodes a.example,b.example,c.example\n"
          "  holdfast cluster init --round-trip 150ms --region eu=a.example "
          "--region us=b.example --witness c.example")
      .Exits({kDamaged})
      .Run(WithErrors([init](const Invocation& invocation) { return Init(invocation, *init); }));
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
      .Run(WithErrors(
          [install](const Invocation& invocation) { return Install(invocation, *install); }));

  auto up = std::make_shared<UpOptions>();
  line.Local("cluster up", "",
             "Run a secure cluster of three machines on loopback addresses, for a trial. It prints "
             "the variables to export, and runs until Ctrl-C. It founds the cluster only when it "
             "writes the folders, and otherwise continues the one in DIR.")
      .Path("DIR", up->directory, "Directory in which to keep the cluster (a temporary one)")
      .Number("--port", up->port,
              "The port for clients; the next 13 are used too, or 43 with regions (7420)")
      .Names("--regions", up->regions,
             "Run these regions instead, each on one machine, with their global cluster")
      .Example("holdfast cluster up")
      .Exits({kDamaged})
      .Run(WithErrors([up](const Invocation& invocation) { return Up(invocation, *up); }));
}

}  // namespace holdfast::cli
