#include <optional>
#include <string>
#include <vector>

#include "common/base/utf8.h"
#include "common/cmdline/setting_flags.h"
#include "common/cmdline/words.h"
#include "common/process/heartbeat.h"
#include "common/process/program_path.h"
#include "programs/holdfast/verbs.h"
#include "service/cluster/supervisor/preflight.h"
#include "service/cluster/supervisor/supervisor.h"
#include "service/server/check_start.h"
#include "service/server/config.h"
#include "service/server/server.h"

namespace holdfast::cli {
namespace {

struct ServerOptions {
  std::string config;
  SettingFlags flags;
  bool print_config = false;
  bool check_config = false;
  std::vector<std::string> settings;
};

// Flags come behind the file, and --set behind the flags of their own.
std::vector<std::string> OverridesOf(const ServerOptions& options) {
  std::vector<std::string> overrides;
  for (const auto& [key, text] : options.flags.Given()) {
    if (!text.empty()) {
      overrides.push_back(key + "=" + text);
    }
  }
  overrides.insert(overrides.end(), options.settings.begin(), options.settings.end());
  return overrides;
}

// The node is this program with the same arguments.
Status Supervise(const Invocation& invocation, const server::Config& config,
                 server::ConfigSource source, const std::string& path) {
  if (!source) {
    return InvalidArgument("--config", "a regular file",
                           "cluster.nodes must be set in a configuration file, which is read again "
                           "for each start of the node");
  }
  cluster::Launch launch{invocation.words, std::move(source), path};
  launch.node_command.insert(launch.node_command.begin(), ProgramPath());
  return cluster::RunSupervisor(config, launch);
}

int Serve(const Invocation& invocation, const ServerOptions& options) {
  const auto refuse = [&](const Error& error) {
    PrintError(invocation.format, error);
    return static_cast<int>(ExitCodeOf(error));
  };
  for (const std::string& setting : options.settings) {
    const std::string key = setting.substr(0, setting.find('='));
    if (!IsPathSetting(key) && !IsUtf8(setting)) {
      return refuse(InvalidArgument("", "", NotUtf8("--set " + key)));
    }
  }
  const auto config = server::LoadConfig(options.config, OverridesOf(options));
  if (!config.ok()) {
    return refuse(config.error());
  }
  if (options.print_config) {
    PrintRaw(server::PrintConfig(*config));
    return kDone;
  }
  const bool supervises = !config->cluster_nodes.empty() && !process::IsSupervised();
  if (options.check_config) {
    if (supervises) {
      if (const auto setup = cluster::PrepareMachine(*config); !setup.ok()) {
        return refuse(setup.error());
      }
    }
    const auto notes = server::CheckStart(*config);
    if (!notes.ok()) {
      return refuse(notes.error());
    }
    std::vector<Object> rows;
    for (const std::string& note : *notes) {
      rows.push_back({{"note", note}});
    }
    Print(invocation.format, {{"sound", true}, {"notes", std::move(rows)}});
    return kDone;
  }
  server::ConfigSource source = server::CreateConfigSource(options.config, OverridesOf(options));
  const Status status = supervises
                            ? Supervise(invocation, *config, std::move(source), options.config)
                            : server::RunServer(*config, std::move(source));
  return status.ok() ? static_cast<int>(kDone) : refuse(status.error());
}

}  // namespace

void AddServerVerb(CommandLine& line) {
  auto options = std::make_shared<ServerOptions>();
  Verb verb =
      line.Local("server", "Servers and agents",
                 "Run a single server or a node of a cluster. Every change is durable before it is "
                 "acknowledged. After a crash or kill -9, restart the server on the same data "
                 "directory. SIGTERM and SIGINT stop it gracefully. SIGHUP reopens the audit log "
                 "and reloads tokens, certificates and node.peers. With cluster.nodes, it "
                 "supervises an etcd member and a node, and SIGUSR1 restarts the node alone. Logs "
                 "go to standard error.");
  server::Config defaults;
  const settings::SettingsTable table = server::SettingsOf(defaults);
  const auto add = [&](const char* flag, const char* key, const char* help) {
    options->flags.Add(verb, *table.Find(key), flag, help);
  };
  add("--data-dir", "data_dir", "Directory for the journal and its snapshots");
  add("--listen", "listen", "HOST:PORT for gRPC and HTTP (127.0.0.1:7420)");
  add("--resp", "resp_listen", "HOST:PORT of the RESP (Redis protocol) listener (none)");
  add("--resp-tls", "resp_tls",
      "Require TLS on the RESP listener, with the certificate in tls.cert");
  add("--http", "http_listen", "A second HOST:PORT that serves only HTTP/1 (none)");
  add("--etcd", "etcd.endpoints",
      "HOST:PORT,... of the etcd cluster that holds the log; makes this server a replicated node "
      "(none)");
  add("--node", "node.name", "Name of this replicated node");
  add("--node-listen", "node.listen", "HOST:PORT of the listener for the other nodes");
  add("--zone", "node.zone", "Failure zone of this replicated node (none)");
  add("--region", "global.region", "Name of the region that this cluster forms (none)");
  add("--global", "global.etcd", "HOST:PORT,... of the etcd cluster that all regions share (none)");
  verb.Path("--config", options->config, "TOML configuration file; flags override it");
  add("--audit-log", "audit_log", "File that gets one JSON line for each change of ownership");
  add("--log-level", "log_level", "Lowest level to log: debug, info, warning or error (info)");
  add("--insecure", "insecure", "Accept connections from other machines without TLS or identities");
  verb.Texts("--set", options->settings,
             "Set any option that --print-config lists, as KEY=VALUE; repeatable")
      .AnyBytes()
      .Flag("--print-config", options->print_config,
            "Print every option with its value, description and range, and exit")
      .Flag("--check-config", options->check_config,
            "Run all startup checks, including files and permissions, and exit")
      .Example("holdfast server --data-dir data --listen 127.0.0.1:7420")
      .Exits({kDamaged})
      .Run([options](const Invocation& invocation) { return Serve(invocation, *options); });
}

}  // namespace holdfast::cli
