#include "programs/holdfast/cluster_tools.h"

#include <memory>
#include <utility>
#include <vector>

#include "client/connect/service.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/storage/posix_file_system.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/supervisor/recovery.h"
#include "service/server/node.h"

namespace holdfast::cli {
namespace {

struct MigrateOptions {
  std::string from;
  std::string to;
  ClusterOptions cluster;
};

// Makes an embedded server the first node of a cluster. Holders keep their locks, and tokens
// continue to rise.
Status Migrate(const Invocation& invocation, const MigrateOptions& options) {
  HF_ASSIGN_OR_RETURN(const server::Config config, ReadToolConfig(options.cluster));
  storage::PosixFileSystem files;
  HF_ASSIGN_OR_RETURN(engine::SavedState state, engine::StateOfServer(files, options.from));
  if (!state.current) {
    return InvalidArgument(
        "FROM", "the directory of a server that has run since its last restore",
        options.from + " was restored or recovered: start its server once first");
  }
  engine::ClusterRecoveryOptions begin;
  begin.directory = options.to;
  begin.source = &state;
  begin.before_begin = [&](const std::string& target) {
    return engine::CloseServerDirectory(files, options.from, target);
  };
  HF_ASSIGN_OR_RETURN(const auto report, BeginClusterLog(config, begin));
  Print(invocation.format, DescribeNewLog(config, options.to, report));
  return engine::LeaveServerDirectory(files, options.from);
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
  const auto config = ReadToolConfig(options);
  return config.ok() ? server::BackupLog(files, cluster::WithCurrentEndpoints(*config, directory),
                                         directory, output)
                     : Result<journal::BackupSummary>(config.error());
}

Result<server::Config> ReadToolConfig(const ClusterOptions& options) {
  std::vector<std::string> settings;
  if (!options.etcd.empty()) {
    settings.push_back("etcd.endpoints=" + options.etcd);
  }
  log::SetLevel(log::Level::kWarning);
  HF_ASSIGN_OR_RETURN(server::Config config, server::ReadConfig(options.config, settings));
  if (!config.etcd_endpoints.empty() && config.cluster_nodes.empty()) {
    config.node_name = "recover";
    config.node_listen = "127.0.0.1:1";
  }
  HF_RETURN_IF_ERROR(server::CheckConfig(config));
  return config;
}

Result<engine::ClusterRecoveryReport> BeginClusterLog(const server::Config& config,
                                                      engine::ClusterRecoveryOptions options) {
  storage::PosixFileSystem files;
  SystemClock clock;
  options.prefix = config.etcd_prefix;
  return config.cluster_nodes.empty() ? server::RecoverLog(files, clock, config, options)
                                      : cluster::RecoverMachine(config, std::move(options));
}

Object DescribeNewLog(const server::Config& config, const std::string& directory,
                      const engine::ClusterRecoveryReport& report) {
  std::string next = "start the nodes with empty data directories";
  if (!config.cluster_nodes.empty()) {
    next =
        "start this machine unless it runs, and then the others, which set their old data aside "
        "and join it";
  } else if (!directory.empty()) {
    next = "start the node of " + directory + ", and the other nodes with empty data directories";
  }
  return {{"recovered", config.etcd_prefix},
          {"log_id", ToHex(report.log_id)},
          {"epoch", report.epoch},
          {"token_floor", Token(report.token_floor)},
          {"state_index", report.state_index},
          {"entries_dropped", report.entries_dropped},
          {"blocked_ms", ToMillis(report.block)},
          {"next", next}};
}

int Refuse(const Invocation& invocation, const Error& error) {
  PrintError(invocation.format, error);
  return ExitCodeOf(error);
}

void AddClusterCommands(CommandLine& line) {
  auto migrate = std::make_shared<MigrateOptions>();
  line.Local("migrate", kDirectoryChapter,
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
      .Run([migrate](const Invocation& invocation) {
        const Status done = Migrate(invocation, *migrate);
        return done.ok() ? static_cast<int>(kDone) : Refuse(invocation, done.error());
      });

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
