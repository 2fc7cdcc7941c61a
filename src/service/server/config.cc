#include "service/server/config.h"

#include <algorithm>
#include <array>
#include <cstdlib>
#include <limits>
#include <map>
#include <optional>
#include <string_view>
#include <utility>

#include <fmt/format.h>

#include "common/auth/settings_file.h"
#include "common/base/environment.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "common/net/listen.h"
#include "service/cluster/machines.h"
#include "service/core/checks.h"
#include "service/core/limits.h"
#include "service/server/member_config.h"

namespace holdfast::server {
namespace {

using settings::QuoteToml;

std::string QuotedList(const std::vector<std::string>& texts) {
  std::string list;
  for (const std::string& text : texts) {
    list += (list.empty() ? "" : ", ") + QuoteToml(text);
  }
  return "[" + list + "]";
}

std::string PrintIdentity(const api::Identity& identity) {
  std::string text = fmt::format("\n[[identity]]\nname = {}\nrole = \"{}\"\n",
                                 QuoteToml(identity.name), auth::NameOf(identity.role));
  const auto add = [&text](const char* key, const std::vector<std::string>& texts) {
    if (!texts.empty()) {
      text += fmt::format("{} = {}\n", key,
                          texts.size() == 1 ? QuoteToml(texts.front()) : QuotedList(texts));
    }
  };
  add("token_sha256", identity.token_sha256);
  add("token_file", identity.token_file);
  text += fmt::format("namespaces = {}\n", QuotedList(identity.namespaces));
  text += identity.scripts ? "" : "scripts = false\n";
  text += identity.any_address ? "any_address = true\n" : "";
  std::string rights;
  for (const api::Right& right : identity.allow) {
    rights += fmt::format("{}{{ prefix = {}, verbs = \"{}\" }}", rights.empty() ? "" : ", ",
                          QuoteToml(right.prefix), right.locks ? "lock" : "look");
  }
  return rights.empty() ? text : text + fmt::format("allow = [{}]\n", rights);
}

Status CheckListener(const char* key, const std::string& address, const Config& config) {
  return auth::CheckListener(key, address,
                             {.tls = !config.tls_cert.empty(),
                              .names = !config.identities.empty() || !config.tls_client_ca.empty(),
                              .waived = config.insecure});
}

Status CheckRespListener(const Config& config) {
  if (!net::IsLoopback(config.resp_listen) && !config.resp_tls && !config.insecure) {
    return InvalidArgument("resp_listen", "a loopback address, or resp_tls, or insecure",
                           "other machines can reach " + config.resp_listen +
                               ", and the RESP listener does not use TLS: set resp_tls = true, or "
                               "set insecure = true");
  }
  return CheckListener("resp_listen", config.resp_listen, config);
}

Status CheckAnonymousRights(const Config& config) {
  if (config.anonymous_any_address &&
      !(config.identities.empty() && config.tls_client_ca.empty())) {
    return InvalidArgument(
        "anonymous_any_address", "only without identities and tls.client_ca",
        "anonymous_any_address has no effect, because all clients must authenticate: set "
        "any_address = true in an [[identity]] table instead");
  }
  if (config.local_admin && !(config.identities.empty() && config.tls_client_ca.empty())) {
    return InvalidArgument("local_admin", "only without identities and tls.client_ca",
                           "local_admin has no effect, because all clients must authenticate");
  }
  return {};
}

Status CheckDiskSettings(const Config& config) {
  if (config.first_token != "auto" && config.first_token != "clock" && config.first_token != "1") {
    return InvalidArgument(
        "first_token", "auto, clock or 1",
        "first_token is \"" + config.first_token + "\", but must be auto, clock or 1");
  }
  if (config.audit_file_bytes == 0 &&
      (config.audit_keep_bytes > 0 || config.audit_keep_for > Duration::zero())) {
    return InvalidArgument("audit_file_bytes", "a size such as 32MiB",
                           "audit_keep_bytes and audit_keep_for require audit_file_bytes");
  }
  return config.backup_dir.empty() && !config.backup_command.empty()
             ? InvalidArgument("backup.dir", "a directory", "backup.command requires backup.dir")
             : Status();
}

Status CheckPrefix(const std::string& key, const std::string& prefix) {
  return prefix.size() >= 2 && prefix.front() == '/' && prefix.back() != '/'
             ? Status()
             : InvalidArgument(key, "/NAME without a slash at the end",
                               key + " is \"" + prefix +
                                   "\", but must be a slash and a name, with no slash at the end");
}

// `table`: etcd or global.
Status CheckClientCertificate(const std::string& table, const std::string& ca,
                              const std::string& cert, const std::string& key) {
  return cert.empty() == key.empty() && (cert.empty() || !ca.empty())
             ? Status()
             : InvalidArgument(
                   table + ".cert",
                   fmt::format("{0}.cert and {0}.key together, and with {0}.ca", table),
                   fmt::format("{0}.cert and {0}.key must be set together, and they require {0}.ca",
                               table));
}

Status CheckRegion(const Config& config) {
  if (config.global_etcd.empty()) {
    return config.global_region.empty()
               ? Status()
               : InvalidArgument(
                     "global.etcd", "HOST:PORT,...",
                     "global.region requires global.etcd, the addresses of the global tier");
  }
  if (config.etcd_endpoints.empty()) {
    return InvalidArgument("etcd.endpoints", "HOST:PORT,...",
                           "global.etcd requires etcd.endpoints, because each region needs an etcd "
                           "of its own, even with a single node");
  }
  return core::First(
      {core::ValidateLabel(config.global_region, "global.region"),
       CheckPrefix("global.prefix", config.global_prefix),
       CheckClientCertificate("global", config.global_ca, config.global_cert, config.global_key)});
}

Status CheckNode(const Config& config) {
  if (config.etcd_endpoints.empty()) {
    return config.node_name.empty() && config.node_listen.empty()
               ? Status()
               : InvalidArgument("etcd.endpoints", "HOST:PORT,...",
                                 "node.name and node.listen require etcd.endpoints");
  }
  if (!cluster::IsNodeName(config.node_name)) {
    return InvalidArgument(
        "node.name", "1 .. 63 characters [a-z0-9.-]",
        "node.name is \"" + config.node_name +
            "\", but must be 1 to 63 lower-case letters, digits, dots or hyphens");
  }
  if (Status prefix = CheckPrefix("etcd.prefix", config.etcd_prefix); !prefix.ok()) {
    return prefix;
  }
  const std::array<const std::string*, 3> pem{&config.node_ca, &config.node_cert, &config.node_key};
  const auto given =
      std::count_if(pem.begin(), pem.end(), [](const auto* path) { return !path->empty(); });
  if (given != 0 && given != 3) {
    return InvalidArgument("node.cert", "all or none of node.ca, node.cert, node.key",
                           "node.ca, node.cert and node.key must be set together");
  }
  if (Status files =
          CheckClientCertificate("etcd", config.etcd_ca, config.etcd_cert, config.etcd_key);
      !files.ok()) {
    return files;
  }
  const std::size_t colon = config.node_listen.rfind(':');
  const auto port =
      colon == std::string::npos ? std::nullopt : ParseCount(config.node_listen.substr(colon + 1));
  if (colon == 0 || !port.has_value() || *port == 0 ||
      *port > std::numeric_limits<std::uint16_t>::max()) {
    return InvalidArgument("node.listen", "HOST:PORT",
                           "node.listen is \"" + config.node_listen + "\", but must be HOST:PORT");
  }
  if (!net::IsLoopback(config.node_listen) && config.node_cert.empty() && !config.insecure) {
    return InvalidArgument("node.listen", "a loopback address, or node.cert, or insecure",
                           "other machines can reach " + config.node_listen +
                               ": set node.ca, node.cert and node.key, or set insecure = true");
  }
  return {};
}

// `cluster init` of release 0.4.0 wrote initial_feature_level into every machine's file, and the
// chart set it. It has no effect, but refusing it would stop those nodes at their upgrade.
Status SetValue(const settings::SettingsTable& table, const std::string& key,
                const std::string& text) {
  std::string ignored;
  settings::SettingsTable retired;
  retired.Text("initial_feature_level", ignored, "");
  return retired.Find(key) != nullptr ? Status() : table.Set(key, text);
}

Status ApplyOverride(const settings::SettingsTable& table, const std::string& text) {
  const std::size_t equals = text.find('=');
  if (equals == std::string::npos) {
    return InvalidArgument(text, "KEY=VALUE", "\"" + text + "\" is not of the form KEY=VALUE");
  }
  return SetValue(table, text.substr(0, equals), text.substr(equals + 1));
}

Status ApplyDefaultsVariable(const settings::SettingsTable& table) {
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the server never changes its environment
  const char* defaults = std::getenv(kDefaultsVariable);
  for (const std::string& line : LinesOf(defaults == nullptr ? "" : defaults)) {
    if (const Status applied = line.empty() ? Status() : ApplyOverride(table, line);
        !applied.ok()) {
      return applied.error().WithContext(kDefaultsVariable);
    }
  }
  return {};
}

constexpr std::string_view kIdentityHelp = R"(
# Each [[identity]] table describes one client that may connect. If there is none, and tls.client_ca
# is not set, every client is `anonymous`, and only root and the server's account administer it.
#   name          The name of the identity, 1 to 255 printable ASCII characters without spaces. For
#                 a client certificate, it is the SAN URI or the common name.
#   role          "user" (the default), "reader" (read-only) or "admin" (can also change namespaces
#                 and break locks).
#   token_sha256  The SHA-256 of a bearer token (printf %s TOKEN | sha256sum), or a list of them.
#   token_file    A file with one bearer token of 16 to 4096 bytes per line, or a list of files. Any
#                 of the tokens is accepted, and SIGHUP reloads the files. An identity without a
#                 token needs a client certificate.
#   namespaces    The namespaces that the identity may use. If it is empty, all are allowed.
#   allow         The resources that the identity may use, by prefix. If it is absent, all are
#                 allowed. In [{ prefix = "orders/", verbs = "lock" }], verbs is "lock" for full
#                 access or "look" for read-only access.
#   scripts       Whether the identity may run Redis scripts. The default is true.
#   any_address   Whether the identity may release its Redis locks from another address than the one
#                 that took them. The default is false.
)";

}  // namespace

Result<Config> ReadConfig(const std::string& path, const std::vector<std::string>& overrides) {
  Config config;
  // NOLINTNEXTLINE(concurrency-mt-unsafe): the server never changes its environment
  if (const char* directory = std::getenv(kBackupDirVariable); directory != nullptr) {
    config.backup_dir = directory;
    config.first_token = "clock";  // A packaged service stays one if its backups are turned off.
  }
  const settings::SettingsTable table = SettingsOf(config);
  HF_RETURN_IF_ERROR(ApplyDefaultsVariable(table));
  if (!path.empty()) {
    const Status status = auth::ReadSettingsFile(
        path, config.identities, [&](const std::string& key, const std::string& text) {
          return SetValue(table, key, text);
        });
    if (!status.ok()) {
      return status.error();
    }
    ResolveMemberPaths(path, config);
  }
  for (const std::string& text : overrides) {
    HF_RETURN_IF_ERROR(ApplyOverride(table, text));
  }
  const Status status = DeriveMemberSettings(config);
  if (!status.ok()) {
    return status.error();
  }
  return config;
}

Result<Config> LoadConfig(const std::string& path, const std::vector<std::string>& overrides) {
  Result<Config> config = ReadConfig(path, overrides);
  const Status status = config.ok() ? CheckConfig(*config) : Status();
  return status.ok() ? config : status.error();
}

// Port 0 is another one each time.
Status CheckPortsApart(const Config& config) {
  const std::pair<const char*, const std::string&> listeners[] = {
      {"listen", config.listen},
      {"http_listen", config.http_listen},
      {"resp_listen", config.resp_listen},
      {"node.listen", config.node_listen}};
  std::map<std::string_view, const char*> seen;
  for (const auto& [option, address] : listeners) {
    const auto [at, fresh] = seen.emplace(address, option);
    if (!fresh && !address.empty() && !address.ends_with(":0")) {
      return InvalidArgument(
          option, "a port of its own",
          fmt::format("{} and {} are both {}, but each listener needs its own port", at->second,
                      option, address));
    }
  }
  return {};
}

Status CheckConfig(const Config& config) {
  if (!log::ParseLevel(config.log_level).has_value()) {
    return InvalidArgument(
        "log_level", "debug, info, warning or error",
        "log_level is \"" + config.log_level + "\", but must be debug, info, warning or error");
  }
  if (config.tls_cert.empty() != config.tls_key.empty()) {
    return InvalidArgument(config.tls_cert.empty() ? "tls.cert" : "tls.key",
                           "both or none of tls.cert, tls.key",
                           "tls.cert and tls.key must be set together");
  }
  if (!config.tls_client_ca.empty() && config.tls_cert.empty()) {
    return InvalidArgument("tls.client_ca", "only with tls.cert and tls.key",
                           "tls.client_ca requires tls.cert and tls.key");
  }
  if (config.resp_tls && config.tls_cert.empty()) {
    return InvalidArgument("resp_tls", "only with tls.cert and tls.key",
                           "resp_tls requires tls.cert and tls.key");
  }
  if (Status listener = CheckListener("listen", config.listen, config); !listener.ok()) {
    return listener;
  }
  if (Status apart = CheckPortsApart(config); !apart.ok()) {
    return apart;
  }
  if (!config.http_listen.empty()) {
    if (Status listener = CheckListener("http_listen", config.http_listen, config);
        !listener.ok()) {
      return listener;
    }
  }
  if (!config.resp_listen.empty()) {
    if (Status listener = CheckRespListener(config); !listener.ok()) {
      return listener;
    }
  }
  if (config.gossip_listen.empty() != config.gossip_key_file.empty() ||
      (config.gossip_listen.empty() && !(config.gossip_address + config.gossip_join).empty())) {
    return InvalidArgument(config.gossip_listen.empty() ? "gossip.listen" : "gossip.key_file",
                           "both gossip.listen and gossip.key_file, or nothing of gossip",
                           "gossip requires both gossip.listen and gossip.key_file");
  }
  return core::First({CheckMemberSettings(config), CheckNode(config), CheckRegion(config),
                      CheckAnonymousRights(config), CheckDiskSettings(config)});
}

std::string PrintConfig(const Config& config) {
  std::string text =
      "# Every setting of the Holdfast server, with its meaning and its current value.\n\n";
  Config copy = config;  // A table refers to variables that it could change.
  ClearDerivedEtcdSettings(copy);
  text += SettingsOf(copy).ToToml();
  text += kIdentityHelp;
  for (const api::Identity& identity : config.identities) {
    text += PrintIdentity(identity);
  }
  return text;
}

log::Level LogLevelOf(const Config& config) {
  return log::ParseLevel(config.log_level).value_or(log::Level::kInfo);
}

}  // namespace holdfast::server
