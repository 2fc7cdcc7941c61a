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
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/process/child_process.h"
#include "common/storage/posix_file_system.h"
#include "service/cluster/recovery_plan.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/data_directory.h"
#include "service/cluster/supervisor/etcd_admin.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/cluster/supervisor/renewals.h"
#include "service/cluster/supervisor/wal_tail.h"
#include "service/journal/layout.h"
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
    process_.KeepRunning(PrivateCommand(settings, token));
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
  process::ChildProcess process_;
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

// Asks the other machines, and returns the result of PlanRecovery.
Result<Membership> CheckOthers(const MachineSetup& setup, const RecoveryRequest& recovery,
                               const ClusterRecoveryOptions& options) {
  Channels channels(setup.node_files());
  ControlClient client(channels);
  const Observation seen = SurveyBeforeRecovery(recovery, client.CreateRequester(Seconds(3)));
  HF_ASSIGN_OR_RETURN(Membership record, PlanRecovery(recovery, seen, WallNow()));
  for (const Contact& contact : seen.contacts) {
    if (contact.report.has_value() && contact.machine != recovery.self) {
      HF_RETURN_IF_ERROR(CheckSameService(options, contact.report->log_id, contact.machine.name));
    }
  }
  return record;
}

// A new log in a directory that the machine does not use would leave the machine free to found one.
Result<Path> ChooseDirectory(const server::Config& config, const std::string& given) {
  std::error_code ignored;
  const auto whole = [&ignored](const Path& path) {
    const Path result =
        std::filesystem::weakly_canonical(std::filesystem::absolute(path, ignored), ignored);
    return result.has_filename() ? result : result.parent_path();
  };
  const Path chosen = whole(given.empty() ? config.data_dir : given);
  // A supervisor may have been given the directory as a flag.
  if (chosen != whole(config.data_dir) && !DataDirectory(chosen).WasUsedBySupervisor()) {
    return InvalidArgument("DIR", "the machine's data directory",
                           fmt::format("this machine uses {}, and not {}", config.data_dir, given));
  }
  HF_RETURN_IF_ERROR(CheckOwner(chosen));
  return chosen;
}

// An earlier run of the same migration may have been interrupted after its commit.
Result<ClusterRecoveryReport> RepeatMigration(const DataDirectory& directory,
                                              const engine::SavedState& source) {
  const Result<std::string> log_id = ReadSmallFile(directory.path() / journal::kLogIdName);
  if (!log_id.ok() || *log_id != ToHex(source.log_id)) {
    return AlreadyExistsError(directory.path().string() + " already belongs to a cluster");
  }
  ClusterRecoveryReport report;
  report.log_id = source.log_id;
  report.state_index = source.end.last.index;
  report.token_floor = source.machine->last_token();
  return report;
}

// Brings the copy of the node's snapshot up to the end of the log in this machine's member. The
// result is all zero if that member is gone, or is damaged and `accept_damage` is set.
Result<ClusterRecoveryReport> SalvageLog(const MachineSetup& setup, const DataDirectory& directory,
                                         const ClusterRecoveryOptions& options) {
  HF_ASSIGN_OR_RETURN(const DataDirectory::Contents contents, directory.ReadContents());
  if (contents.is_log_id_damaged) {
    // The hashes of the entries still show whether the log continues the snapshot.
    HF_RETURN_IF_ERROR(RemoveFile(Path(options.directory) / journal::kLogIdName));
  }
  if (!contents.has_member_data) {
    return ClusterRecoveryReport();
  }
  const Path copy = directory.staging_path() / "old-etcd";
  std::error_code error;
  std::filesystem::copy(directory.member_path(), copy, std::filesystem::copy_options::recursive,
                        error);
  if (error) {
    return IoError("cannot copy etcd's data to " + copy.string() + ": " + error.message());
  }
  HF_RETURN_IF_ERROR(CommitWalTail(copy / "member/wal", options.accept_damage));
  PrivateEtcd etcd(setup, directory.staging_path());
  if (const Result<MemberStatus> started = etcd.Start(copy, "salvage"); !started.ok()) {
    if (options.accept_damage) {
      return ClusterRecoveryReport();
    }
    return CorruptError(started.error().message +
                        "; use another machine, or pass --accept-damage to keep only the node's "
                        "snapshot");
  }
  HF_ASSIGN_OR_RETURN(ClusterRecoveryReport report, etcd.BeginLog(options));
  if (report.is_cut_short && !options.accept_damage) {
    return CorruptError(fmt::format(
        "this machine's copy of the log is damaged after entry {}; use another machine, or pass "
        "--accept-damage to drop the {} later entries",
        report.state_index, report.entries_dropped));
  }
  return report;
}

// Fills `options.directory` with the new log's first node and first member.
Result<ClusterRecoveryReport> Prepare(const MachineSetup& setup, const DataDirectory& directory,
                                      ClusterRecoveryOptions options, Membership record) {
  const DataDirectory prepared(options.directory);
  options.reported_token = std::max(options.reported_token, directory.ReadLastToken());
  options.is_one_member = true;
  ClusterRecoveryReport salvaged;
  if (options.source == nullptr) {
    HF_RETURN_IF_ERROR(directory.CopyNodeData(prepared.path()));
    HF_ASSIGN_OR_RETURN(salvaged, SalvageLog(setup, directory, options));
  }
  // The salvage has had to pass the same checks, so its floor is as good as the operator's.
  options.token_floor = std::max(options.token_floor, salvaged.token_floor);
  // A migration that is repeated must arrive at the same cluster ID.
  const bool migrates = options.source != nullptr && options.source->current;
  PrivateEtcd etcd(setup, directory.staging_path());
  HF_ASSIGN_OR_RETURN(
      const MemberStatus member,
      etcd.Start(prepared.member_path(), ToHex(migrates ? options.source->log_id : RandomId())));
  HF_ASSIGN_OR_RETURN(ClusterRecoveryReport report, etcd.BeginLog(options));
  report.entries_dropped += salvaged.entries_dropped;
  record.cluster.etcd_id = member.etcd_id;
  record.cluster.token_floor = report.token_floor;
  record.member_id = member.member_id;
  HF_RETURN_IF_ERROR(prepared.WriteMembership(record));
  return report;
}

// The machine's folder may be an old copy, with tokens that were deleted later. The other machines
// take this memory over when they join.
Status KeepFileRevocations(const DataDirectory& directory, const ClusterRecoveryReport& report) {
  return report.decision.has_value()
             ? directory.RevokeFileTokens(report.decision->known.revoked_file_tokens)
             : Status();
}

// The caller holds the data lock.
Result<ClusterRecoveryReport> Replace(const MachineSetup& setup, const DataDirectory& directory,
                                      ClusterRecoveryOptions options, const Membership& record) {
  HF_RETURN_IF_ERROR(directory.FinishRecovery());
  HF_RETURN_IF_ERROR(storage::PosixFileSystem().CreateDirectory(directory.staging_path() / "new"));
  const DataDirectory prepared(directory.staging_path() / "new");
  options.directory = prepared.path();
  Result<ClusterRecoveryReport> report = Prepare(setup, directory, std::move(options), record);
  Status done = report.ok() ? KeepFileRevocations(directory, *report) : Status();
  if (report.ok() && done.ok()) {
    done = directory.CommitRecovery(prepared);
  }
  static_cast<void>(RemoveAll(directory.staging_path()));  // Otherwise the next start does it.
  if (!report.ok()) {
    Error error = report.error();
    const std::string copy = prepared.path();
    if (const std::size_t at = error.message.find(copy); at != std::string::npos) {
      error.message.replace(at, copy.size(), directory.path());
    }
    return error;
  }
  HF_RETURN_IF_ERROR(done);
  return report;
}

}  // namespace

Result<ClusterRecoveryReport> RecoverMachine(server::Config config,
                                             ClusterRecoveryOptions options) {
  const bool migrates = options.source != nullptr && options.source->current;
  HF_ASSIGN_OR_RETURN(const Path path, ChooseDirectory(config, options.directory));
  config.data_dir = path.string();
  HF_ASSIGN_OR_RETURN(const MachineSetup setup, PrepareMachine(config));
  const DataDirectory directory(config.data_dir);
  // With an expired certificate, a cluster that still runs would seem to be gone.
  if (!CheckValidity(config.node_cert, ReadOrEmpty(config.node_cert)).ok()) {
    HF_RETURN_IF_ERROR(KeepRenewals(config));
  }
  // PrepareMachine has refused every error but damage, and a recovery writes a new membership.
  const Result<std::optional<Membership>> read = directory.ReadMembership();
  const std::optional<Membership> stored = read.ok() ? *read : std::nullopt;
  HF_ASSIGN_OR_RETURN(const DataDirectory::Contents contents, directory.ReadContents());
  if (migrates && (!read.ok() || stored.has_value() || contents.has_node_data)) {
    return RepeatMigration(directory, *options.source);
  }
  const RecoveryRequest recovery{
      .self = setup.self(),
      .membership = stored.value_or(Membership{config.node_name, {}, {}, 0, setup.configured}),
      .configured = setup.configured,
      .region = setup.region(),
      .migrates = migrates,
      .restores = options.source != nullptr && !migrates,
      .has_data = contents.has_member_data || contents.has_node_data};
  HF_ASSIGN_OR_RETURN(const Membership record, CheckOthers(setup, recovery, options));
  options.reported_token = std::max(options.reported_token, record.cluster.token_floor);
  if (options.is_dry_run) {
    options.reported_token = std::max(options.reported_token, directory.ReadLastToken());
    return engine::PreviewRestore(options);
  }
  HF_ASSIGN_OR_RETURN(const FileDescriptor pause,
                      WaitForLock(directory, DataDirectory::Lock::kPause));
  HF_ASSIGN_OR_RETURN(const FileDescriptor lock,
                      WaitForLock(directory, DataDirectory::Lock::kData));
  return Replace(setup, directory, std::move(options), record);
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
