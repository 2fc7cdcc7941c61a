#include "service/server/check_start.h"

#include <filesystem>
#include <system_error>

#include <fmt/format.h>
#include <unistd.h>

#include "common/base/errors.h"
#include "common/net/listen.h"
#include "common/tls/tls_context.h"
#include "service/server/access_control.h"
#include "service/server/node.h"

namespace holdfast::server {
namespace {

constexpr Duration kSoon = std::chrono::hours(24 * 14);

// Checks the folder in which a file or folder is, or would be created.
Status CheckFolder(const char* option, std::filesystem::path at) {
  std::error_code error;
  at = std::filesystem::absolute(at, error);
  while (!std::filesystem::exists(at, error) && at.has_parent_path() && at != at.parent_path()) {
    at = at.parent_path();
  }
  if (!std::filesystem::is_directory(at, error)) {
    return InvalidArgument(option, "a directory",
                           fmt::format("{}: {} is not a directory", option, at.string()));
  }
  if (access(at.c_str(), W_OK) != 0) {
    return PermissionDeniedError(
        fmt::format("{}: {} is not writable by this user", option, at.string()));
  }
  return {};
}

Status CheckAuditLog(const std::string& path) {
  if (path.empty()) {
    return {};
  }
  std::error_code error;
  const std::filesystem::path folder = std::filesystem::absolute(path, error).parent_path();
  if (std::filesystem::is_directory(path, error) || !std::filesystem::exists(folder, error)) {
    return InvalidArgument("audit_log", "a file in an existing directory",
                           fmt::format("audit_log: {} {}", path,
                                       std::filesystem::is_directory(path, error)
                                           ? "is a directory"
                                           : "is in a directory that does not exist"));
  }
  return std::filesystem::exists(path, error) ? Status() : CheckFolder("audit_log", folder);
}

Status CheckIdentities(const Config& config) {
  const auto access = AccessControl::Open(config);
  if (access.ok()) {
    return {};
  }
  // The supervisor must run to repair a damaged token memory. Its node does not start until then.
  const bool is_repairable =
      access.error().code == ErrorCode::kCorrupt && !config.cluster_nodes.empty();
  return is_repairable ? Status() : access.error();
}

void NoteExpiry(const char* option, const std::string& path, std::vector<std::string>& notes) {
  const std::optional<Duration> left = path.empty() ? std::nullopt : tls::LifeLeft(path);
  if (left.has_value() && *left < kSoon) {
    notes.push_back(*left <= Duration::zero()
                        ? fmt::format("{}: the certificate {} has expired", option, path)
                        : fmt::format("{}: the certificate {} expires in {} days", option, path,
                                      *left / std::chrono::hours(24)));
  }
}

}  // namespace

Result<std::vector<std::string>> CheckStart(const Config& config) {
  if (config.data_dir.empty()) {
    return InvalidArgument("data_dir", "a directory", "data_dir is required");
  }
  for (const Status& checked :
       {CheckConfig(config), CheckIdentities(config),
        tls::CheckTlsFiles({config.tls_cert, config.tls_key, config.tls_client_ca}, "tls",
                           "client_ca"),
        config.etcd_endpoints.empty() ? Status() : CheckNodeFiles(config),
        CheckFolder("data_dir", config.data_dir), CheckAuditLog(config.audit_log)}) {
    if (!checked.ok()) {
      return checked.error();
    }
  }
  std::vector<std::string> notes;
  // A volume that is missing must not keep the server from starting.
  if (const Status usable = CheckFolder("backup.dir", config.backup_dir);
      !config.backup_dir.empty() && !usable.ok()) {
    notes.push_back(usable.error().message);
  }
  NoteExpiry("tls.cert", config.tls_cert, notes);
  NoteExpiry("node.cert", config.node_cert, notes);
  NoteExpiry("etcd.cert", config.etcd_cert, notes);
  NoteExpiry("global.cert", config.global_cert, notes);
  if (!config.tls_cert.empty() && !config.resp_listen.empty() && !config.resp_tls &&
      !net::IsLoopback(config.resp_listen)) {
    notes.emplace_back(
        "tls.cert does not apply to resp_listen, which other machines can reach: set resp_tls = "
        "true to encrypt the tokens and commands of Redis clients");
  }
  if (!config.node_cert.empty() && config.node_peers.empty()) {
    notes.emplace_back(
        "node.peers is empty, so any certificate signed by node.ca can act as a node and read all "
        "leases");
  }
  return notes;
}

}  // namespace holdfast::server
