#include <optional>
#include <string>
#include <vector>

#include "common/base/utf8.h"
#include "common/cmdline/words.h"
#include "programs/holdfast/verbs.h"
#include "service/server/check_start.h"
#include "service/server/config.h"
#include "service/server/server.h"

namespace holdfast::cli {
namespace {

struct ServerOptions {
  std::string config;
  std::string data_dir;
  std::string listen;
  std::string resp;
  std::string http;
  std::string audit_log;
  std::string log_level;
  std::string etcd;
  std::string node;
  std::string node_listen;
  std::string zone;
  std::string region;
  std::string global;
  bool insecure = false;
  bool print_config = false;
  bool check_config = false;
  std::vector<std::string> settings;
};

// Flags come behind the file, and --set behind the flags of their own.
std::vector<std::string> OverridesOf(const ServerOptions& options) {
  std::vector<std::string> overrides;
  const auto add = [&](const char* key, const std::string& value) {
    if (!value.empty()) {
      overrides.push_back(std::string(key) + "=" + value);
    }
  };
  add("data_dir", options.data_dir);
  add("listen", options.listen);
  add("resp_listen", options.resp);
  add("http_listen", options.http);
  add("audit_log", options.audit_log);
  add("log_level", options.log_level);
  add("etcd.endpoints", options.etcd);
  add("node.name", options.node);
  add("node.listen", options.node_listen);
  add("node.zone", options.zone);
  add("global.region", options.region);
  add("global.etcd", options.global);
  add("insecure", options.insecure ? "true" : "");
  overrides.insert(overrides.end(), options.settings.begin(), options.settings.end());
  return overrides;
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
  if (options.check_config) {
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
  const Status status =
      server::RunServer(*config, server::CreateConfigSource(options.config, OverridesOf(options)));
  return status.ok() ? static_cast<int>(kDone) : refuse(status.error());
}

}  // namespace

void AddServerVerb(CommandLine& line) {
  auto options = std::make_shared<ServerOptions>();
  line.Local("server", "Service",
             "Serve locks from a data directory. Everything is durable before it is answered; "
             "after a crash or kill -9 start it again on the same directory. SIGTERM and SIGINT "
             "stop it gracefully, SIGHUP opens the audit log anew and reads tokens, "
             "certificates and node.peers again. Logs go to standard error.")
      .Path("--data-dir", options->data_dir, "Where the journal and its snapshots are")
      .Text("--listen", options->listen, "HOST:PORT of the gRPC listener (127.0.0.1:7420)")
      .Text("--resp", options->resp,
            "HOST:PORT of the RESP (Redis protocol) listener, the fast path (none)")
      .Text("--http", options->http, "HOST:PORT of the HTTP listener (none)")
      .Text("--etcd", options->etcd,
            "HOST:PORT,... of an etcd cluster that holds the log: a replicated node (none)")
      .Text("--node", options->node, "Name of a replicated node")
      .Text("--node-listen", options->node_listen, "HOST:PORT for the other nodes")
      .Text("--zone", options->zone, "Zone of a replicated node: what fails together (none)")
      .Text("--region", options->region, "Name of the region that its cluster is (none)")
      .Text("--global", options->global, "HOST:PORT,... of the etcd that the regions share (none)")
      .Path("--config", options->config, "TOML file with options; flags override it")
      .Path("--audit-log", options->audit_log, "One JSON line per change of ownership goes here")
      .Text("--log-level", options->log_level, "debug, info, warning or error (info)")
      .Flag("--insecure", options->insecure,
            "Let other machines in without TLS and without identities")
      .Texts("--set", options->settings, "KEY=VALUE for any option of --print-config; repeatable")
      .AnyBytes()
      .Flag("--print-config", options->print_config,
            "Print every option with value, meaning and range, and exit")
      .Flag("--check-config", options->check_config,
            "Do every check of a start, files and rights included, and exit")
      .Example("holdfast server --data-dir data --listen 127.0.0.1:7420")
      .Exits({kDamaged})
      .Run([options](const Invocation& invocation) { return Serve(invocation, *options); });
}

}  // namespace holdfast::cli
