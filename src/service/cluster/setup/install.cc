#include "service/cluster/setup/install.h"

#include <array>
#include <optional>
#include <thread>
#include <vector>

#include <absl/strings/str_replace.h>
#include <fmt/format.h>
#include <fmt/ranges.h>
#include <pwd.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/process/child_process.h"
#include "common/process/local_server.h"
#include "common/process/program_path.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/setup/install_plan.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/journal/layout.h"
#include "service/replication/saved_state.h"

namespace holdfast::cluster {
namespace {

// The unit names these paths and this user.
constexpr const char* kUser = "holdfast";
constexpr const char* kStateFolder = "/var/lib/holdfast";
constexpr const char* kLogFolder = "/var/log/holdfast";
constexpr const char* kLocalUnit = "/etc/systemd/system/holdfast.service";
constexpr std::array kPackagedUnits = {"/lib/systemd/system/holdfast.service",
                                       "/usr/lib/systemd/system/holdfast.service"};
// This copy of the last folder tells its changes from those that were made on the machine.
constexpr const char* kLastName = "last-installed";
// A unit that an earlier release has installed lacks this line.
constexpr const char* kVoterDropIn = "/etc/systemd/system/holdfast.service.d/global.conf";
constexpr const char* kVoterDropInText =
    "[Service]\nReadWritePaths=-/etc/holdfast/global/credentials\n";

// A folder from `holdfast cluster init`, and where it is installed.
struct Role {
  Path folder;
  ServicePaths paths;
  InstallSources sources = {};
  FolderPlan plan = {};

  Path config() const { return Path(paths.config_folder) / kConfigName; }
  bool IsInPlace() const {
    std::error_code ignored;
    return std::filesystem::equivalent(folder, paths.config_folder, ignored);
  }
};

struct Owner {
  uid_t user = 0;
  gid_t group = 0;
};

Status RunProgram(Command command) {
  const std::string text = fmt::format("{}", fmt::join(command, " "));
  const std::string on_path = FindOnPath(command[0]);
  command[0] = on_path.empty() ? "/usr/sbin/" + command[0] : on_path;
  process::ChildProcess process(
      {.name = text, .environment = process::CurrentEnvironment(), .restarts = false});
  process.KeepRunning(std::move(command));
  while (process.state().exits == 0) {
    std::this_thread::sleep_for(Millis(20));
  }
  return process.state().has_succeeded
             ? Status()
             : UnavailableError(fmt::format("`{}` {}", text, process.state().last_exit));
}

std::optional<Owner> FindUser() {
  passwd entry{};
  passwd* found = nullptr;
  std::array<char, 4096> buffer{};
  getpwnam_r(kUser, &entry, buffer.data(), buffer.size(), &found);
  return found == nullptr ? std::nullopt : std::optional(Owner{entry.pw_uid, entry.pw_gid});
}

Result<Owner> FindOrCreateUser() {
  const Status created = FindUser().has_value()
                             ? Status()
                             : RunProgram({"useradd", "--system", "--user-group", "--home-dir",
                                           kStateFolder, "--shell", "/usr/sbin/nologin", kUser});
  if (const std::optional<Owner> owner = FindUser(); owner.has_value()) {
    return *owner;
  }
  return created.ok() ? NotFoundError("the user holdfast does not exist") : created.error();
}

// The service can write to some of these folders, so links in them are not followed.
Status SetOwner(const Path& path, const Owner& owner) {
  return lchown(path.c_str(), owner.user, owner.group) == 0
             ? Status()
             : ErrnoError("change the owner of " + path.string());
}

Status MakeFolder(const Path& path, const Owner& owner, mode_t mode) {
  if ((mkdir(path.c_str(), mode) != 0 && errno != EEXIST) || chmod(path.c_str(), mode) != 0) {
    return ErrnoError("create " + path.string());
  }
  return SetOwner(path, owner);
}

Status WriteRootFile(const Path& path, const std::string& text, gid_t group, mode_t mode) {
  HF_RETURN_IF_ERROR(WritePrivateFile(path, text));
  if (chmod(path.c_str(), mode) != 0) {
    return ErrnoError("change the mode of " + path.string());
  }
  return SetOwner(path, {0, group});
}

Status PlanRole(Role& role) {
  const Path target = role.paths.config_folder;
  const char* data_directory = role.paths.data_directory;
  InstallSources& sources = role.sources;
  HF_ASSIGN_OR_RETURN(sources.last, ReadMachineFolder(target / kLastName));
  HF_ASSIGN_OR_RETURN(sources.machine, ReadMachineFolder(target));
  HF_ASSIGN_OR_RETURN(sources.folder, ReadMachineFolder(role.folder));
  std::string& text = sources.folder[kConfigName];
  absl::StrReplaceAll(role.paths.ListReplacements(), &text);
  if (text.find(data_directory) == std::string::npos) {
    return InvalidArgument(
        "data_dir", fmt::format("\"data\" or \"{}\"", data_directory),
        fmt::format("the service keeps its data in {}, so {} needs the line data_dir = \"data\"",
                    data_directory, (role.folder / kConfigName).string()));
  }
  const Result<FolderPlan> plan =
      role.IsInPlace() ? FolderPlan{sources.folder, {}} : PlanInstall(sources, WallNow());
  if (!plan.ok()) {
    return plan.error().WithContext(target.string());
  }
  role.plan = *plan;
  return {};
}

// The service can put links among its credentials, and must not get a copy of what they lead to.
Status WriteCredentials(const Role& role, const Owner& owner) {
  const Path folder = role.paths.config_folder;
  HF_RETURN_IF_ERROR(MakeFolder(folder / kCredentialsName, owner, 0700));
  for (const auto& [name, text] : role.plan.files) {
    const Path target = folder / name;
    if (name == kConfigName) {
      continue;
    }
    const bool stays = FindText(role.sources.machine, name) == text;
    if (std::error_code ignored; !stays && std::filesystem::is_symlink(target, ignored)) {
      return AlreadyExistsError(target.string() + " is a link; update the file behind it yourself");
    }
    HF_RETURN_IF_ERROR(stays ? Status() : WritePrivateFile(target, text));
    HF_RETURN_IF_ERROR(SetOwner(target, owner));
  }
  return {};
}

Status WriteServiceConfig(const Path& target, const std::string& text, const Owner& owner) {
  const Result<std::string> before = ReadSmallFile(target);
  if (before.ok() && *before != text) {
    HF_RETURN_IF_ERROR(WriteRootFile(target.string() + ".old", *before, owner.group, 0640));
  }
  return WriteRootFile(target, text, owner.group, 0640);
}

Status RecordFolder(const Role& role) {
  for (const auto& [name, text] : role.sources.folder) {
    HF_RETURN_IF_ERROR(WritePrivateFile(Path(role.paths.config_folder) / kLastName / name, text));
  }
  return {};
}

Status WriteRole(const Role& role, const Owner& owner) {
  HF_RETURN_IF_ERROR(MakeFolder(role.paths.config_folder, {0, owner.group}, 0750));
  HF_RETURN_IF_ERROR(MakeFolder(role.paths.data_directory, owner, 0700));
  HF_RETURN_IF_ERROR(WriteCredentials(role, owner));
  HF_RETURN_IF_ERROR(WriteServiceConfig(role.config(), role.plan.files.at(kConfigName), owner));
  return role.IsInPlace() ? Status() : RecordFolder(role);
}

// A witness has only a voter, which is then the service itself.
std::vector<Role> FindRoles(const Path& folder) {
  const Path voter = folder / kGlobalName;
  if (!Exists(voter / kConfigName)) {
    return {{folder, kServicePaths}};
  }
  if (!Exists(folder / kConfigName)) {
    return {{voter, kServicePaths}};
  }
  return {{folder, kServicePaths}, {voter, kVoterServicePaths}};
}

Status InstallUnit() {
  if (Exists(kLocalUnit) || Exists(kPackagedUnits[0]) || Exists(kPackagedUnits[1])) {
    return {};
  }
  const Result<std::string> unit =
      ReadSmallFile(cli::PathBeside("../share/holdfast/systemd/holdfast.service"));
  if (!unit.ok() || !(Exists("/usr/local/bin/holdfast") || Exists("/usr/bin/holdfast"))) {
    return NotFoundError(
        "Holdfast is not installed for the whole system; install its Debian package, or run "
        "`sudo sh install.sh` from the tarball");
  }
  return WriteRootFile(kLocalUnit, *unit, 0, 0644);
}

// The folder is checked where it is, so that a mistake leaves the system unchanged.
Status CheckFolder(const Path& folder, const char* data_directory) {
  HF_ASSIGN_OR_RETURN(server::Config config, server::LoadConfig(folder / kConfigName, {}));
  if (config.cluster_nodes.empty()) {
    return InvalidArgument("FOLDER", "a machine's folder from `holdfast cluster init`",
                           (folder / kConfigName).string() + " does not set cluster.nodes");
  }
  if (Exists(folder / "data/cluster.json")) {
    return AlreadyExistsError(
        fmt::format("this machine has already run from {0}; stop it, move {0} to {1}, and give it "
                    "to the user {2}",
                    (folder / "data").string(), data_directory, kUser));
  }
  config.data_dir = data_directory;
  config.audit_log = config.backup_dir = config.backup_command = "";
  HF_RETURN_IF_ERROR(PrepareMachine(config));
  return {};
}

// The single server that the service has run so far.
struct EarlierServer {
  std::string used_directory;       // Its data directory, unless it has granted no token.
  std::optional<Id128> unused_log;  // Its log, if it has granted none.
};

// A new log starts from the clock, so the last token does not tell. A resource stays in the state
// for as long as it is in the history of locks, which never becomes empty again.
bool HasGrantedTokens(const engine::SavedState& state) {
  const core::Machine& machine = *state.machine;
  const auto counts = std::get<core::CountsView>(machine.Answer(core::GetCounts{}, machine.now()));
  const bool was_recovered = state.backup.token_floor > 0;
  return counts.resources > 0 || was_recovered;
}

EarlierServer FindEarlierServer() {
  const Result<server::Config> config =
      server::ReadConfig(Path(kServicePaths.config_folder) / kConfigName, {});
  if (!config.ok() || !config->cluster_nodes.empty() || config->data_dir.empty()) {
    return {};
  }
  const Path directory = config->data_dir;
  if (!Exists(directory / journal::kIdentityName)) {
    return {Exists(directory / journal::kLogIdName) ? directory : Path(), {}};
  }
  // A backup is the way to read a server's state while it runs.
  storage::PosixFileSystem files;
  const auto scratch = bench::ScratchDirectory::Create(directory.parent_path());
  if (!scratch.ok()) {
    return {directory, {}};
  }
  const std::string backup = scratch->path() + "/backup";
  if (!journal::Backup(files, directory, backup).ok()) {
    return {directory, {}};
  }
  const auto state = engine::StateOfBackup(files, backup);
  return state.ok() && !HasGrantedTokens(*state) ? EarlierServer{{}, state->log_id}
                                                 : EarlierServer{directory, {}};
}

// No cluster is founded beside backups, but those of an unused server protect no lock.
Status SetBackupsAside(const Id128& log_id) {
  storage::PosixFileSystem files;
  const Result<std::vector<std::string>> names = files.List(kServicePaths.backup_folder);
  for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
    const std::string path = Path(kServicePaths.backup_folder) / name;
    if (!journal::HasBackupSuffix(name)) {
      continue;
    }
    if (const auto backup = journal::ReadBackupOutline(files, path);
        backup.ok() && backup->log_id == log_id) {
      HF_RETURN_IF_ERROR(files.Rename(path, path + std::string(journal::kUnusedBackupSuffix)));
    }
  }
  return {};
}

// Returns the data directory of the first role.
Result<std::string> RestartService(const std::vector<Role>& roles, const EarlierServer& earlier,
                                   bool start) {
  // An edit on the machine may be wrong, and then the service keeps running.
  std::vector<MachineSetup> setups;
  for (const Role& role : roles) {
    HF_ASSIGN_OR_RETURN(const server::Config config, server::LoadConfig(role.config(), {}));
    HF_ASSIGN_OR_RETURN(setups.emplace_back(), PrepareMachine(config));
  }
  HF_RETURN_IF_ERROR(RunProgram({"systemctl", "stop", "holdfast.service"}));
  if (earlier.unused_log.has_value()) {
    HF_RETURN_IF_ERROR(SetBackupsAside(*earlier.unused_log));
  }
  if (start) {
    // A port in use is reported here, and not only in the service's log.
    for (const MachineSetup& setup : setups) {
      HF_RETURN_IF_ERROR(CheckPortsAreFree(setup));
    }
    HF_RETURN_IF_ERROR(RunProgram({"systemctl", "start", "holdfast.service"}));
  }
  return setups[0].config.data_dir;
}

}  // namespace

Result<Installation> InstallService(const Path& folder, bool start) {
  if (geteuid() != 0) {
    return PermissionDeniedError("installing a service needs root; use sudo");
  }
  std::vector<Role> roles = FindRoles(folder);
  if (FindOnPath("systemctl").empty()) {
    return NotFoundError("this machine has no systemd; run `holdfast server --config " +
                         QuoteForShell(roles[0].folder / kConfigName) + "` instead");
  }
  for (const Role& role : roles) {
    HF_RETURN_IF_ERROR(CheckFolder(role.folder, role.paths.data_directory));
  }
  const EarlierServer earlier = FindEarlierServer();
  for (Role& role : roles) {
    HF_RETURN_IF_ERROR(PlanRole(role));
  }
  HF_RETURN_IF_ERROR(InstallUnit());
  if (roles.size() > 1) {
    HF_RETURN_IF_ERROR(MakeFolder(Path(kVoterDropIn).parent_path(), {}, 0755));
    HF_RETURN_IF_ERROR(WriteRootFile(kVoterDropIn, kVoterDropInText, 0, 0644));
  }
  HF_ASSIGN_OR_RETURN(const Owner owner, FindOrCreateUser());
  HF_RETURN_IF_ERROR(MakeFolder(kStateFolder, owner, 0700));
  HF_RETURN_IF_ERROR(MakeFolder(kLogFolder, owner, 0750));
  Installation installation{roles[0].config(), {}, {}, {}};
  for (const Role& role : roles) {
    HF_RETURN_IF_ERROR(WriteRole(role, owner));
    installation.kept.insert(installation.kept.end(), role.plan.notes.begin(),
                             role.plan.notes.end());
  }
  HF_RETURN_IF_ERROR(RunProgram({"systemctl", "daemon-reload"}));
  HF_RETURN_IF_ERROR(RunProgram({"systemctl", "enable", "holdfast.service"}));
  HF_ASSIGN_OR_RETURN(installation.data_directory, RestartService(roles, earlier, start));
  if (!earlier.used_directory.empty()) {
    installation.note = fmt::format(
        "the server with the data in {} no longer runs; to keep its locks, run `holdfast migrate` "
        "instead of `holdfast cluster found`, which refuses while its backups are in {}",
        earlier.used_directory, kServicePaths.backup_folder);
  }
  return installation;
}

}  // namespace holdfast::cluster
