#include "programs/holdfast/cluster_tools.h"

#include <memory>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/time_text.h"
#include "common/storage/posix_file_system.h"
#include "programs/holdfast/journal_rows.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/supervisor/recovery.h"
#include "service/core/domains/domains.h"
#include "service/server/node.h"

namespace holdfast::cli {
namespace {

int RefuseWith(const Invocation& invocation, const Error& error, const Object& more = {}) {
  PrintError(invocation.format, error, more);
  return ExitCodeOf(error);
}

// The configuration file of any node will do, and it may be absent.
Result<server::Config> ConfigOf(const ClusterOptions& options) {
  std::vector<std::string> settings;
  if (!options.etcd.empty()) {
    settings.push_back("etcd.endpoints=" + options.etcd);
  }
  log::SetLevel(log::Level::kWarning);
  Result<server::Config> config = server::ReadConfig(options.config, settings);
  if (config.ok() && config->cluster_nodes.empty()) {
    config->node_name = "recover";
    config->node_listen = "127.0.0.1:1";
  }
  const Status valid = config.ok() ? server::CheckConfig(*config) : Status();
  return valid.ok() ? config : valid.error();
}

int Begin(const Invocation& invocation, const ClusterOptions& target,
          engine::ClusterRecoveryOptions options, const Object& more = {}) {
  const auto config = ConfigOf(target);
  if (!config.ok()) {
    return RefuseWith(invocation, config.error());
  }
  storage::PosixFileSystem files;
  SystemClock clock;
  options.prefix = config->etcd_prefix;
  const bool has_own_etcd = !config->cluster_nodes.empty();
  const auto report = has_own_etcd ? cluster::RecoverMachine(*config, options)
                                   : server::RecoverLog(files, clock, *config, options);
  if (!report.ok()) {
    return RefuseWith(invocation, report.error());
  }
  Object answer = {
      {"recovered", config->etcd_prefix},
      {"log_id", ToHex(report->log_id)},
      {"epoch", report->epoch},
      {"token_floor", Token(report->token_floor)},
      {"state_index", report->state_index},
      {"entries_dropped", report->entries_dropped},
      {"blocked_ms", ToMillis(report->block)},
      {"next", has_own_etcd ? "start this machine unless it runs, and then the others, "
                              "which set their old data aside and join it"
               : options.directory.empty()
                   ? "start the nodes with empty data directories"
                   : "start the node of " + options.directory +
                         ", and the other nodes with empty data directories"}};
  answer.insert(answer.end(), more.begin(), more.end());
  AddShortBlocks(report->short_blocks, answer);
  if (report->identities.has_value()) {
    AddRestoredIdentities(*report->identities, answer);
  }
  Print(invocation.format, answer);
  return kDone;
}

struct MigrateOptions {
  std::string from;
  std::string to;
  ClusterOptions cluster;
};

// Makes an embedded server the first node of a cluster. Holders keep their locks, and tokens
// continue to rise.
int Migrate(const Invocation& invocation, const MigrateOptions& options) {
  storage::PosixFileSystem files;
  Result<engine::SavedState> state = engine::StateOfServer(files, options.from);
  if (!state.ok()) {
    return RefuseWith(invocation, state.error());
  }
  engine::ClusterRecoveryOptions begin;
  begin.directory = options.to;
  begin.source = &*state;
  begin.before_begin = [&](const std::string& target) {
    return engine::CloseServerDirectory(files, options.from, target);
  };
  const int code = Begin(invocation, options.cluster, begin);
  if (code != kDone) {
    return code;
  }
  const Status left = engine::LeaveServerDirectory(files, options.from);
  return left.ok() ? static_cast<int>(kDone) : RefuseWith(invocation, left.error());
}

int RemoveNode(const Invocation& invocation, const std::string& name) {
  return WithClient(invocation, [&](client::Client& client) {
    const auto why_not = client.RemoveNode(name);
    if (!why_not.ok()) {
      return Fail(invocation, why_not.error());
    }
    Object answer = {{"removed", why_not->empty()}, {"node", name}};
    if (!why_not->empty()) {
      answer.push_back({"reason", *why_not});
    }
    Print(invocation.format, answer);
    return static_cast<int>(why_not->empty() ? kDone : kNotAcquired);
  });
}

}  // namespace

Result<journal::BackupSummary> BackupOfCluster(storage::FileSystem& files,
                                               const ClusterOptions& options,
                                               const std::string& directory,
                                               const std::string& output) {
  const auto config = ConfigOf(options);
  return config.ok() ? server::BackupLog(files, cluster::WithCurrentEndpoints(*config, directory),
                                         directory, output)
                     : Result<journal::BackupSummary>(config.error());
}

int RecoverCluster(const Invocation& invocation, const ClusterOptions& options,
                   const ClusterLoss& loss) {
  engine::ClusterRecoveryOptions begin;
  begin.directory = loss.directory;
  begin.token_floor = loss.token_floor;
  begin.accept_damage = loss.accept_damage;
  begin.block = loss.block.time.value_or(Duration::zero());
  begin.block_for_policy = loss.block.for_policy;
  return Begin(invocation, options, begin);
}

Object EstimateTokenFloor(const engine::SavedState& saved, bool is_region) {
  const core::Machine& backup = *saved.machine;
  const std::uint64_t token = std::max(backup.last_token(), saved.token_floor);
  // This is several times what a server has ever been measured to grant.
  constexpr std::uint64_t kTokensPerMilli = 1000;
  constexpr Duration kClockError = Seconds(3600);
  const Duration age = WallNow() - backup.wall();
  if (is_region || backup.domains().HasTopology()) {
    return {{"estimate_note",
             "no floor is estimated in a region, whose tokens follow those of the others"}};
  }
  if (backup.wall() == WallTime() || age < -kClockError) {
    return {{"estimate_note",
             "no floor is estimated, because this clock does not give the backup's age"}};
  }
  return {
      {"estimated_token_floor",
       Token(token + kTokensPerMilli * static_cast<std::uint64_t>(ToMillis(age + kClockError)))},
      {"estimate_note",
       "the estimate allows a million grants per second since " +
           FormatRfc3339Seconds(backup.wall()) +
           ", and is used only if you pass it as --token-floor; it is void if the service was "
           "restored, recovered or made a region since then, or if it still runs"}};
}

int RestoreCluster(const Invocation& invocation, const ClusterOptions& options,
                   engine::SavedState& backup, const std::string& directory,
                   std::optional<std::uint64_t> token_floor, const BlockOptions& block) {
  const auto config = ConfigOf(options);
  const Object estimate = EstimateTokenFloor(backup, config.ok() && !config->global_etcd.empty());
  if (!token_floor.has_value()) {
    return RefuseWith(
        invocation,
        InvalidArgument("--token-floor", "at least the highest token that any client has seen",
                        "--token-floor is required, because clients may hold tokens that were "
                        "granted after the backup"),
        estimate);
  }
  engine::ClusterRecoveryOptions begin;
  begin.directory = directory;
  begin.source = &backup;
  begin.token_floor = *token_floor;
  begin.block = block.time.value_or(Duration::zero());
  begin.block_for_policy = block.for_policy;
  return Begin(invocation, options, begin, estimate);
}

void AddClusterCommands(CommandLine& line) {
  auto migrate = std::make_shared<MigrateOptions>();
  line.Local("migrate", "Data directory",
             "Move a single server's data to a cluster over etcd. Namespaces, locks, request IDs "
             "and fencing tokens are kept, as after a restart. Stop the server first. Its old data "
             "directory cannot be served afterwards.")
      .Path("FROM", migrate->from, "Data directory of the single server")
      .Required()
      .Path("DIR", migrate->to, "Data directory of the first node, which must be new or empty")
      .Required()
      .Text("--etcd", migrate->cluster.etcd, kEtcdHelp)
      .Path("--config", migrate->cluster.config, kConfigHelp)
      .Example("holdfast migrate data data-n0 --etcd e0:2379,e1:2379,e2:2379")
      .Exits({kDamaged})
      .Run([migrate](const Invocation& invocation) { return Migrate(invocation, *migrate); });

  line.DescribeGroup("node", "Servers and agents", "Manage the nodes of a replicated cluster.");
  auto name = std::make_shared<std::string>();
  line.OnService("node remove", "Servers and agents",
                 "Remove a node that is permanently gone. The cluster no longer keeps log entries "
                 "for it, and alerts no longer report it as missing. A running node cannot be "
                 "removed. If the node starts again, it rejoins the cluster.")
      .Text("NAME", *name, "Name of the node, as `holdfast status` shows it")
      .Required()
      .Example("holdfast node remove n2")
      .Exits({kNotAcquired})
      .Run([name](const Invocation& invocation) { return RemoveNode(invocation, *name); });
}

}  // namespace holdfast::cli
