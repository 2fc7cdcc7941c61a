#include "service/cluster/supervisor/recovery.h"

#include <algorithm>
#include <system_error>
#include <thread>
#include <utility>

#include <fcntl.h>
#include <fmt/core.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/text_file.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/supervisor/child_process.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/etcd_admin.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/server/node.h"

namespace holdfast::cluster {
namespace {

using engine::ClusterRecoveryOptions;
using engine::ClusterRecoveryReport;

constexpr Duration kRetryInterval = Millis(100);
constexpr Duration kLockTimeout = Seconds(60);
constexpr Duration kStartTimeout = Seconds(300);

// An etcd that only this process can reach, through a Unix socket in the staging folder.
class PrivateEtcd {
 public:
  PrivateEtcd(const MachineSetup& setup, const Path& staging)
      : setup_(setup),
        log_(staging / "etcd.log"),
        folder_(open(staging.c_str(), O_PATH | O_DIRECTORY | O_CLOEXEC)),
        // The folder's own path may be too long for the address of a socket.
        address_(fmt::format("unix:/proc/self/fd/{}/{}", folder_.get(), kPrivateSocket)),
        process_({.name = "etcd",
                  .environment = EtcdEnvironment(),
                  .directory = staging,
                  .log_file = log_,
                  .restarts = false}) {}

  Result<MemberStatus> Start(const Path& data, const std::string& token) {
    EtcdSettings settings = setup_.etcd;
    settings.data_directory = data;
    settings.quota_bytes *= 2;  // The old database may be full.
    process_.Keep(PrivateCommand(settings, token));
    EtcdAdmin admin(channels_, address_);
    for (const BootTime deadline = BootNow() + kStartTimeout;
         BootNow() < deadline && process_.state().exits == 0;
         std::this_thread::sleep_for(kRetryInterval)) {
      Result<MemberStatus> status = admin.ReadStatus();
      if (status.ok() && status->leads && admin.ClearSpaceAlarms().ok()) {
        return status;
      }
    }
    const Result<std::string> log = ReadSmallFile(log_);
    const std::vector<std::string> lines = LinesOf(log.ok() ? *log : "");
    const auto fatal = std::find_if(lines.begin(), lines.end(), [](const std::string& line) {
      return line.find("fatal") != std::string::npos || line.find("panic") != std::string::npos;
    });
    return CorruptError("etcd does not start: " +
                        (fatal == lines.end() ? "it logs no reason" : fatal->substr(0, 400)));
  }

  Result<ClusterRecoveryReport> BeginLog(const ClusterRecoveryOptions& options) const {
    server::Config config = setup_.config;
    config.etcd_endpoints = address_;
    config.etcd_ca = config.etcd_cert = config.etcd_key = "";
    storage::PosixFileSystem files;
    SystemClock clock;
    return server::RecoverLog(files, clock, config, options);
  }

 private:
  const MachineSetup& setup_;
  const Path log_;
  const FileDescriptor folder_;
  const std::string address_;
  Channels channels_{{}};
  ChildProcess process_;
};

Status CheckOwner(const Path& directory) {
  struct stat info {};
  if (stat(directory.c_str(), &info) == 0 && info.st_uid != geteuid()) {
    return PermissionDeniedError(
        fmt::format("{} belongs to the user with the ID {}; run the command as that user, as with "
                    "`sudo -u holdfast`",
                    directory.string(), info.st_uid));
  }
  return {};
}

Result<FileDescriptor> WaitForLock(const DataDirectory& directory, DataDirectory::Lock which) {
  const BootTime deadline = BootNow() + kLockTimeout;
  for (;; std::this_thread::sleep_for(kRetryInterval)) {
    Result<FileDescriptor> lock = directory.TryLock(which);
    if (lock.ok() || lock.error().code != ErrorCode::kBusy || BootNow() > deadline) {
      return lock;
    }
  }
}

// Returns the highest generation that any machine has.
Result<std::uint64_t> CheckOthers(const MachineSetup& setup, const Membership& own) {
  Channels channels(setup.node_files());
  Machines known = own.machines;
  known.insert(known.end(), setup.configured.begin(), setup.configured.end());
  std::uint64_t generation = own.cluster.generation;
  for (const Contact& contact : ControlClient(channels).Survey(known, Seconds(3)).contacts) {
    if (!contact.report.has_value() || contact.machine.name == own.name) {
      continue;
    }
    if (contact.report->has_quorum) {
      return BusyError(fmt::format(
          "{} still belongs to a cluster with a quorum, which a lost machine rejoins by itself; to "
          "replace that cluster, stop the other machines first",
          contact.machine.name));
    }
    generation = std::max(generation, contact.report->membership.cluster.generation);
  }
  return generation;
}

// Brings the copy of the node's snapshot up to the end of the log in this machine's member. The
// result is all zero if that member is gone, or is damaged and `accept_damage` is set.
Result<ClusterRecoveryReport> SalvageLog(const MachineSetup& setup, const DataDirectory& directory,
                                         const ClusterRecoveryOptions& options) {
  if (!directory.HasMemberData()) {
    return ClusterRecoveryReport();
  }
  const Path copy = directory.staging_path() / "old-etcd";
  std::error_code error;
  std::filesystem::copy(directory.member_path(), copy, std::filesystem::copy_options::recursive,
                        error);
  if (error) {
    return IoError("cannot copy etcd's data to " + copy.string() + ": " + error.message());
  }
  PrivateEtcd etcd(setup, directory.staging_path());
  if (const Result<MemberStatus> started = etcd.Start(copy, "salvage"); !started.ok()) {
    if (options.accept_damage) {
      return ClusterRecoveryReport();
    }
    return CorruptError(started.error().message +
                        "; use another machine, or pass --accept-damage to keep only the node's "
                        "snapshot");
  }
  return etcd.BeginLog(options);
}

// Fills `options.directory` with the new log's first node and first member.
Result<ClusterRecoveryReport> Prepare(const MachineSetup& setup, const DataDirectory& directory,
                                      ClusterRecoveryOptions options, Membership record) {
  const DataDirectory prepared(options.directory);
  ClusterRecoveryReport salvaged;
  if (options.source == nullptr) {
    const Status copied = directory.CopyNodeData(prepared.path());
    const Result<ClusterRecoveryReport> result =
        copied.ok() ? SalvageLog(setup, directory, options) : copied.error();
    if (!result.ok()) {
      return result.error();
    }
    salvaged = *result;
  }
  options.token_floor =
      std::max({options.token_floor, salvaged.token_floor, directory.ReadLastToken()});
  // A migration that is repeated must arrive at the same cluster ID.
  const bool migrates = options.source != nullptr && options.source->current;
  PrivateEtcd etcd(setup, directory.staging_path());
  const Result<MemberStatus> member =
      etcd.Start(prepared.member_path(), ToHex(migrates ? options.source->log_id : RandomId()));
  Result<ClusterRecoveryReport> report = member.ok() ? etcd.BeginLog(options) : member.error();
  if (!report.ok()) {
    return report;
  }
  report->entries_dropped += salvaged.entries_dropped;
  record.phase = Phase::kVoter;
  record.cluster.etcd_id = member->etcd_id;
  record.cluster.token_floor = report->token_floor;
  record.member_id = member->member_id;
  const Status written = prepared.WriteMembership(record);
  return written.ok() ? report : written.error();
}

// The caller holds the data lock.
Result<ClusterRecoveryReport> Replace(const MachineSetup& setup, const DataDirectory& directory,
                                      ClusterRecoveryOptions options, const Membership& record) {
  Status ready = directory.FinishRecovery();
  ready = ready.ok() ? storage::PosixFileSystem().CreateDirectory(directory.staging_path() / "new")
                     : ready;
  if (!ready.ok()) {
    return ready.error();
  }
  const DataDirectory prepared(directory.staging_path() / "new");
  options.directory = prepared.path();
  Result<ClusterRecoveryReport> report = Prepare(setup, directory, std::move(options), record);
  const Status done =
      report.ok() ? directory.CommitRecovery(prepared) : RemoveAll(directory.staging_path());
  if (!report.ok()) {
    Error error = report.error();
    const std::string copy = prepared.path();
    if (const std::size_t at = error.message.find(copy); at != std::string::npos) {
      error.message.replace(at, copy.size(), directory.path());
    }
    return error;
  }
  return done.ok() ? report : done.error();
}

}  // namespace

Result<ClusterRecoveryReport> RecoverMachine(server::Config config,
                                             ClusterRecoveryOptions options) {
  const bool migrates = options.source != nullptr && options.source->current;
  if (!migrates && options.token_floor == 0) {
    return InvalidArgument("--token-floor", "at least the highest token that any client has seen",
                           "--token-floor is required, because the other machines may have granted "
                           "tokens that this one has not seen");
  }
  std::error_code ignored;
  config.data_dir = std::filesystem::absolute(
      options.directory.empty() ? config.data_dir : options.directory, ignored);
  const Status owned = CheckOwner(config.data_dir);
  const Result<MachineSetup> setup = owned.ok() ? PrepareMachine(config) : owned.error();
  if (!setup.ok()) {
    return setup.error();
  }
  const DataDirectory directory(config.data_dir);
  const Result<std::optional<Membership>> stored = directory.ReadMembership();
  if (!stored.ok()) {
    return stored.error();
  }
  if (migrates && (stored->has_value() || directory.HasNodeData())) {
    return AlreadyExistsError(config.data_dir + " already belongs to a cluster");
  }
  Membership record = stored->value_or(Membership{config.node_name, {}, {}, 0, setup->configured});
  if (FindMachine(record.machines, record.name) == nullptr) {
    record.machines = setup->configured;
  }
  const Result<std::uint64_t> generation = CheckOthers(*setup, record);
  if (!generation.ok()) {
    return generation.error();
  }
  // The time also orders recoveries that know nothing of each other.
  record.cluster.generation =
      std::max(*generation + 1, static_cast<std::uint64_t>(ToMillis(WallNow().time_since_epoch())));
  const Result<FileDescriptor> pause = WaitForLock(directory, DataDirectory::Lock::kPause);
  const Result<FileDescriptor> lock =
      pause.ok() ? WaitForLock(directory, DataDirectory::Lock::kData) : pause.error();
  if (!lock.ok()) {
    return lock.error();
  }
  return Replace(*setup, directory, std::move(options), record);
}

server::Config WithCurrentEndpoints(server::Config config, const std::string& directory) {
  const Result<std::optional<Membership>> stored = DataDirectory(directory).ReadMembership();
  if (const std::optional<Membership> record = stored.ok() ? *stored : std::nullopt;
      !config.cluster_nodes.empty() && record.has_value()) {
    config.etcd_endpoints = JoinAddresses(record->machines, Port::kEtcdClients);
  }
  return config;
}

}  // namespace holdfast::cluster
