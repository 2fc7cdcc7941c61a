#include "service/cluster/setup/folder_texts.h"

#include <algorithm>
#include <system_error>

#include <absl/strings/ascii.h>
#include <absl/strings/str_replace.h>
#include <absl/strings/str_split.h>
#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/text_file.h"
#include "common/base/value_text.h"
#include "service/cluster/setup/sites.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kMachineConfig =
    R"(# The configuration of the machine {name}. `holdfast cluster` keeps your edits.
# Relative paths count from the folder.

data_dir = "data"
audit_log = "audit.jsonl"{audit_limits}
listen = "{listen}"
http_listen = "{http_listen}"{batch_limit}
{backups}
[tls]
cert = "credentials/api.pem"
key = "credentials/api.key"

[node]
name = "{name}"
zone = "{zone}"
ca = "credentials/node-ca.pem"
cert = "credentials/node.pem"
key = "credentials/node.key"

[cluster]
nodes = "{nodes}"{timeouts}

[etcd]
quota_bytes = "8GiB"

[ttl]
failover = "2s"
)";

constexpr const char* kRegionTable = R"(
[global]
region = "{}"
etcd = "{}"
follow_voters = true
validity = "{}"
ca = "credentials/global-ca.pem"
cert = "credentials/global.pem"
key = "credentials/global.key"
)";

// The regions' renewals share etcd with the log, in which only one batch is under way at a time.
constexpr const char* kGlobalBatchLimit = "\nbatch_bytes = \"256KiB\"";

constexpr const char* kAuditLimits = R"(
audit_file_bytes = "32MiB"
audit_keep_bytes = "2GiB"
audit_keep_for = "365d")";

constexpr const char* kBackups = R"(
[backup]
dir = "backups"
# command = 'rsync "$1" backup.example:holdfast/'
)";

constexpr const char* kPrometheusJob = R"(scrape_configs:
  - job_name: holdfast{1}
    scheme: https
    tls_config:
      ca_file: ca.pem
    authorization:
      credentials_file: token
    static_configs:
      - targets: ["{0}"]{2}
)";

}  // namespace

std::vector<std::pair<std::string, std::string>> ServicePaths::ListReplacements() const {
  const auto pair = [](const char* key, const char* own, const char* service) {
    return std::pair(fmt::format("{} = \"{}\"", key, own),
                     fmt::format("{} = \"{}\"", key, service));
  };
  return {pair("data_dir", "data", data_directory), pair("audit_log", "audit.jsonl", audit_log),
          pair("dir", "backups", backup_folder)};
}

std::string MachineConfigText(const Manifest& manifest, const Machine& machine) {
  const std::string timeouts = fmt::format("\nround_trip = \"{}\"\nelection_timeout = \"{}\"",
                                           FormatDuration(manifest.round_trip),
                                           FormatDuration(ElectionTimeoutFor(manifest.round_trip)));
  const std::string host = IsOnLoopback(machine) ? machine.host : "0.0.0.0";
  const auto zone = manifest.zones.find(machine.name);
  std::string text =
      fmt::format(kMachineConfig, fmt::arg("name", machine.name),
                  fmt::arg("batch_limit", manifest.is_global() ? kGlobalBatchLimit : ""),
                  fmt::arg("timeouts", manifest.is_global() ? timeouts : ""),
                  fmt::arg("audit_limits", manifest.is_unattended ? kAuditLimits : ""),
                  fmt::arg("backups", manifest.is_unattended ? kBackups : ""),
                  fmt::arg("listen", machine.Address(Port::kClients, host)),
                  fmt::arg("http_listen", machine.Address(Port::kHttp, host)),
                  fmt::arg("zone", zone == manifest.zones.end() ? machine.name : zone->second),
                  fmt::arg("nodes", FormatMachines(manifest.machines)));
  if (!manifest.voters.empty()) {
    text += fmt::format(kRegionTable, manifest.region,
                        JoinAddresses(manifest.voters, Port::kEtcdClients),
                        FormatDuration(ValidityFor(manifest.round_trip)));
  }
  for (const ClientIdentity& identity : manifest.identities) {
    text += fmt::format(
        "\n[[identity]]\nname = \"{0}\"\nrole = \"{1}\"\ntoken_file = \"credentials/{0}.token\"\n",
        identity.name, identity.role);
    if (!identity.namespaces.empty()) {
      text += fmt::format("namespaces = [\"{}\"]\n", fmt::join(identity.namespaces, "\", \""));
    }
  }
  return text;
}

std::string EnvironmentText(const std::string& endpoints, const Path& folder, bool has_ca) {
  std::error_code ignored;
  const Path whole = std::filesystem::weakly_canonical(std::filesystem::absolute(folder), ignored);
  return fmt::format(
      "export HOLDFAST_PROFILE={}\nexport HOLDFAST_ENDPOINTS={}\n{}export HOLDFAST_TOKEN_FILE={}\n",
      QuoteForShell(whole), QuoteForShell(endpoints),
      has_ca ? "export HOLDFAST_CA=" + QuoteForShell(whole / "ca.pem") + "\n" : "",
      QuoteForShell(whole / "token"));
}

// Jobs need different names, while the alert rules need one name and a label for each cluster.
std::string PrometheusText(const Manifest& manifest) {
  const std::string& region = manifest.region;
  return fmt::format(
      kPrometheusJob,
      absl::StrReplaceAll(JoinAddresses(manifest.machines, Port::kHttp), {{",", "\", \""}}),
      region.empty() ? "" : "-" + region,
      region.empty() ? "" : "\n        labels: {job: holdfast, cluster: \"" + region + "\"}");
}

std::string UpdateLines(const std::string& base, const std::string& edited,
                        const std::string& wanted) {
  const std::vector<std::string> before = LinesOf(base);
  const std::vector<std::string> after = LinesOf(wanted);
  std::vector<std::string> lines = absl::StrSplit(edited, '\n');
  for (std::string& line : lines) {
    for (std::size_t i = 0; i < std::min(before.size(), after.size()); ++i) {
      if (LinesOf(line) == std::vector{before[i]}) {
        line.replace(line.find(before[i]), before[i].size(), after[i]);
      }
    }
  }
  return fmt::format("{}", fmt::join(lines, "\n"));
}

std::string QuoteForShell(const std::string& text) {
  const bool is_plain = std::all_of(text.begin(), text.end(), [](char c) {
    return absl::ascii_isalnum(static_cast<unsigned char>(c)) ||
           std::string_view("/._-:,").find(c) != std::string_view::npos;
  });
  return is_plain && !text.empty() ? text : "'" + absl::StrReplaceAll(text, {{"'", "'\\''"}}) + "'";
}

}  // namespace holdfast::cluster
