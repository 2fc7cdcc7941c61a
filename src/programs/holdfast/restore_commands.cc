// `restore` and `recover`: they read the options, and pass them to the code for a single server or
// for a cluster.
#include <algorithm>
#include <filesystem>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "programs/holdfast/cluster_tools.h"
#include "programs/holdfast/journal_rows.h"
#include "programs/holdfast/restore_output.h"
#include "programs/holdfast/verbs.h"
#include "service/core/domains/domains.h"
#include "service/journal/log_id.h"
#include "service/restore/single_server.h"
#include "service/server/region_ceiling.h"

namespace holdfast::cli {
namespace {

constexpr const char* kStartServer =
    "start the server; it grants nothing until all old leases have expired";

struct RecoveryFlags {
  std::string source;
  std::string directory;
  ClusterOptions cluster;
  std::optional<std::uint64_t> token_floor;
  std::optional<Duration> block;
  bool block_for_policy = false;
  bool accept_damage = false;
  bool accept_other_log = false;
  bool is_dry_run = false;
};

// The machine that the flags describe.
struct RecoveryTarget {
  server::Config config;
  bool is_cluster = false;
  std::string directory;  // It may be empty for a cluster over an external etcd.
  restore::Remains remains;
};

Result<RecoveryTarget> FindTarget(const RecoveryFlags& flags) {
  HF_RETURN_IF_ERROR(journal::CheckBlock(flags.block.value_or(Duration())));
  HF_RETURN_IF_ERROR(journal::CheckTokenFloor(flags.token_floor.value_or(1)));
  RecoveryTarget target;
  if (flags.cluster.given()) {
    HF_ASSIGN_OR_RETURN(target.config, ReadToolConfig(flags.cluster));
  }
  const server::Config& config = target.config;
  target.is_cluster = !config.etcd_endpoints.empty();
  const bool has_external_etcd = target.is_cluster && config.cluster_nodes.empty();
  target.directory =
      flags.directory.empty() && !has_external_etcd ? config.data_dir : flags.directory;
  if (target.directory.empty() && !has_external_etcd) {
    return InvalidArgument("DIR", "a data directory, or --etcd",
                           "give a data directory to recover, or --etcd");
  }
  target.remains.backup_folder = config.backup_dir;
  if (!target.directory.empty()) {
    storage::PosixFileSystem files;
    target.remains.log_id = engine::ReadLogIdOfNode(files, target.directory);
    // That is where the packages and all generated files keep them.
    const auto beside = (std::filesystem::path(target.directory) / "../backups").lexically_normal();
    target.remains.backup_folder = config.backup_dir.empty() ? beside.string() : config.backup_dir;
  }
  return target;
}

core::RecoveryRequest RequestOf(const RecoveryFlags& flags) {
  return {.token_floor = flags.token_floor.value_or(0),
          .block = flags.block.value_or(Duration()),
          .block_for_policy = flags.block_for_policy};
}

engine::ClusterRecoveryOptions ClusterOptionsOf(const RecoveryFlags& flags,
                                                const RecoveryTarget& target,
                                                engine::SavedState* source,
                                                const restore::Findings& backups) {
  engine::ClusterRecoveryOptions options;
  options.directory = flags.directory;
  options.source = source;
  options.token_floor = flags.token_floor.value_or(0);
  options.reported_token = backups.token_floor;
  options.block = flags.block.value_or(Duration());
  options.block_for_policy = flags.block_for_policy;
  options.accept_damage = flags.accept_damage;
  options.accept_other_log = flags.accept_other_log;
  options.is_dry_run = flags.is_dry_run;
  options.backups = backups.facts;
  options.log_of_backups = backups.log_id;
  if (!target.config.global_etcd.empty()) {
    options.find_ceiling = std::bind_front(server::FindRegionCeiling, std::cref(target.config));
  }
  return options;
}

// After a total loss, only the region's name can show that a backup belongs elsewhere.
Status CheckRegionOfBackup(const restore::Choice& backup, const server::Config& config) {
  const std::string& own = config.global_region;
  const std::string& other = backup.state.machine->domains().region();
  const auto describe = [](const std::string& name) {
    return name.empty() ? "no region" : "the region " + name;
  };
  return backup.matches_remains || own == other || backup.others.regions.contains(own)
             ? Status()
             : journal::OtherLogError("it is of " + describe(other) + ", but this machine is in " +
                                      describe(own));
}

// A service that still runs is no error here, so that a backup can be checked before it is needed.
Result<Object> PreviewRestore(const RecoveryFlags& flags, const RecoveryTarget& target,
                              restore::Choice& backup) {
  Object answer = {{"dry_run", true},
                   {"backup", backup.path},
                   {"log_id", ToHex(backup.state.log_id)},
                   {"contents", DescribeState(*backup.state.machine)}};
  std::optional<core::RecoveryDecision> decision;
  Status obstacle;
  if (target.is_cluster) {
    const auto options = ClusterOptionsOf(flags, target, &backup.state, backup.others);
    Result<engine::ClusterRecoveryReport> report = BeginClusterLog(target.config, options);
    if (!report.ok() && report.error().code == ErrorCode::kBusy) {
      obstacle = report.error();
      report = engine::PreviewRestore(options);
    }
    HF_RETURN_IF_ERROR(report);
    decision = std::move(report->decision);
  } else {
    storage::PosixFileSystem files;
    obstacle = journal::CheckRestoreTarget(files, target.directory);
    HF_ASSIGN_OR_RETURN(decision, restore::RestoreServer(backup, target.directory, RequestOf(flags),
                                                         /*is_dry_run=*/true));
  }
  HF_CHECK(decision.has_value(), "a restore loses state");
  if (!obstacle.ok()) {
    answer.push_back({"would_refuse", obstacle.error().message});
  }
  answer.push_back({"token_floor", Token(decision->floor.value)});
  answer.append_range(DescribeDecision(*decision, backup.others));
  return answer;
}

// `source` is null for a recovery.
Result<Object> ContinueCluster(const RecoveryFlags& flags, const RecoveryTarget& target,
                               engine::SavedState* source, const restore::Findings& backups) {
  HF_ASSIGN_OR_RETURN(
      const auto report,
      BeginClusterLog(target.config, ClusterOptionsOf(flags, target, source, backups)));
  HF_CHECK(report.decision.has_value(), "only a migration loses no state");
  Object answer = DescribeNewLog(target.config, flags.directory, report);
  answer.append_range(DescribeDecision(*report.decision, backups));
  return answer;
}

Result<Object> RestoreBackup(const RecoveryFlags& flags) {
  if (std::error_code ignored;
      std::filesystem::equivalent(flags.source, flags.directory, ignored)) {
    return InvalidArgument("DIR", "a new data directory", "DIR is the same as SOURCE");
  }
  HF_ASSIGN_OR_RETURN(const RecoveryTarget target, FindTarget(flags));
  HF_ASSIGN_OR_RETURN(restore::Choice backup,
                      restore::ChooseBackup(flags.source, target.remains, flags.accept_other_log));
  if (target.is_cluster && !flags.accept_other_log) {
    HF_RETURN_IF_ERROR(CheckRegionOfBackup(backup, target.config));
  }
  if (flags.is_dry_run) {
    return PreviewRestore(flags, target, backup);
  }
  if (target.is_cluster) {
    HF_ASSIGN_OR_RETURN(Object answer,
                        ContinueCluster(flags, target, &backup.state, backup.others));
    answer.insert(answer.begin() + 1, {"backup", backup.path});
    return answer;
  }
  HF_ASSIGN_OR_RETURN(
      const core::RecoveryDecision decision,
      restore::RestoreServer(backup, target.directory, RequestOf(flags), /*is_dry_run=*/false));
  journal::BackupSummary summary = backup.state.backup;
  summary.token_floor = decision.floor.value;
  Object answer = {{"restored", target.directory}, {"backup", backup.path}};
  answer.append_range(SummaryOf(summary));
  answer.push_back({"next", kStartServer});
  answer.append_range(DescribeDecision(decision, backup.others));
  return answer;
}

Result<Object> RecoverLostState(const RecoveryFlags& flags) {
  HF_ASSIGN_OR_RETURN(const RecoveryTarget target, FindTarget(flags));
  if (target.is_cluster) {
    HF_ASSIGN_OR_RETURN(const restore::Findings backups, restore::ConsultBackups(target.remains));
    return ContinueCluster(flags, target, nullptr, backups);
  }
  HF_ASSIGN_OR_RETURN(const restore::ServerRecovery done,
                      restore::RecoverServer(target.directory, target.remains.backup_folder,
                                             RequestOf(flags), flags.accept_damage));
  std::vector<Object> aside;
  for (const std::string& file : done.report.put_aside) {
    aside.push_back({{"file", file}});
  }
  Object answer = {{"recovered", target.directory},
                   {"token_floor", Token(done.decision.floor.value)},
                   {"snapshot_index", done.report.snapshot_index},
                   {"last_index", done.report.last_index},
                   {"entries_dropped", done.report.entries_dropped},
                   {"put_aside", std::move(aside)},
                   {"next", kStartServer}};
  answer.append_range(DescribeDecision(done.decision, done.backups));
  return answer;
}

// Adds the options that both commands have, and the action.
void CompleteRecoveryVerb(Verb& verb, const std::shared_ptr<RecoveryFlags>& flags,
                          Result<Object> (*run)(const RecoveryFlags&)) {
  verb.Text("--etcd", flags->cluster.etcd, kEtcdHelp)
      .Path("--config", flags->cluster.config,
            "The server's or node's TOML configuration file, which names its etcd and its backups")
      .Number("--token-floor", flags->token_floor,
              "All new fencing tokens will be higher than this number, too. Needed only if the "
              "command asks for it")
      .Time("--block", flags->block,
            "Minimum time for which nothing is granted. Needed only if a TTL, lock-delay or pool "
            "lease was lengthened after the newest backup")
      .Flag("--block-for-policy", flags->block_for_policy,
            "Block the namespaces of Redis locks for the longest expiry that their policy allows, "
            "even if no Redis lock is known")
      .Exits({kDamaged})
      .Run([flags, run](const Invocation& invocation) {
        const Result<Object> answer = run(*flags);
        if (!answer.ok()) {
          return Refuse(invocation, answer.error());
        }
        Print(invocation.format, *answer);
        return static_cast<int>(kDone);
      });
}

}  // namespace

void AddRestoreCommands(CommandLine& line) {
  auto restore = std::make_shared<RecoveryFlags>();
  CompleteRecoveryVerb(
      line.Local(
              "restore", kDirectoryChapter,
              "Create a data directory from a backup, or from the newest intact one in a folder. "
              "New fencing tokens continue above all earlier ones, and nothing is granted until "
              "all old leases have expired. Newer backups beside the source or in backup.dir "
              "contribute their revocations and their longer leases. For a cluster, pass "
              "--config.")
          .Path("SOURCE,--from", restore->source, "Backup file, or folder of backups")
          .Required()
          .Path(kDirectoryNames, restore->directory,
                "Data directory to create; it must be new or empty")
          .Required()
          .Flag("--dry-run", restore->is_dry_run,
                "Show what the backup contains and what a restore would do, and change nothing")
          .Flag("--accept-other-log", restore->accept_other_log,
                "Restore the backup although it belongs to another server, cluster or region")
          .Example("holdfast restore backups data")
          .Example("holdfast restore backups data --dry-run"),
      restore, RestoreBackup);

  auto recover = std::make_shared<RecoveryFlags>();
  CompleteRecoveryVerb(
      line.Local(
              "recover", kDirectoryChapter,
              "Recover a data directory that was copied back, is damaged, or is lost. It has the "
              "same effects as a restore. With --etcd, the command starts a new log for a "
              "replicated cluster that has lost the disks of all nodes, or whose etcd was "
              "restored. Stop all nodes first. DIR is then a node's data directory with the "
              "state to continue from. On a machine that runs its own etcd, pass its --config: "
              "the machine becomes the first member of a new cluster, which the others join.")
          .Path(kDirectoryNames, recover->directory, "Data directory to recover; it may be empty")
          .Flag("--accept-damage", recover->accept_damage,
                "Keep the intact data before the damage, and move damaged files aside. With "
                "--etcd, accept a directory that ends before the log in etcd begins")
          .Example("holdfast recover data")
          .Example("holdfast recover --etcd e0:2379,e1:2379,e2:2379"),
      recover, RecoverLostState);
}

}  // namespace holdfast::cli
