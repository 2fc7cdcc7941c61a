#include "programs/holdfast/identity_profile.h"

#include <system_error>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/auth/token_hash.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "service/cluster/setup/admin_folder.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cli {
namespace {

using cluster::kProfileOwnerFile;
using cluster::StoreFileOnce;

constexpr const char* kPendingTokenFile = "token.pending";

bool HasRegions(const Connection& connection) {
  return !connection.profile.empty() && cluster::AdminFolder(connection.profile).HasRegions();
}

bool UsesAdminFolder(const Connection& connection) {
  return HasRegions(connection) ||
         (!connection.profile.empty() && cluster::AdminFolder(connection.profile).HasManifest());
}

// Returns an empty path if the name is not that of a folder.
cluster::Path DefaultProfileFolder(const Connection& connection, const std::string& name) {
  if (name.find('/') != std::string::npos || name.starts_with('.')) {
    return {};
  }
  return UsesAdminFolder(connection)
             ? cluster::AdminFolder(connection.profile).root() / "clients" / name
             : cluster::Path(name);
}

}  // namespace

Result<IdentityProfile> IdentityProfile::Open(const Connection& connection, const std::string& name,
                                              const std::string& folder) {
  if (!auth::IsIdentityName(name)) {
    return InvalidArgument("NAME", auth::kIdentityNameRule, "the identity's name is not valid");
  }
  const cluster::Path path =
      folder.empty() ? DefaultProfileFolder(connection, name) : cluster::Path(folder);
  if (path.empty()) {
    return InvalidArgument("--out", "a folder",
                           name + " cannot be the name of a folder: pass --out");
  }
  std::error_code ignored;
  if (cluster::Exists(path) && !std::filesystem::is_empty(path, ignored) &&
      LinesOf(cluster::ReadOrEmpty(path / kProfileOwnerFile)) != std::vector{name}) {
    return InvalidArgument(
        "--out", "a new folder, or this identity's profile",
        fmt::format("{} exists, and `holdfast identity` has not written it for {}: pass --out, or "
                    "run `holdfast identity import` if that identity is in the configuration file",
                    path.string(), name));
  }
  return IdentityProfile(path, name);
}

Status IdentityProfile::Adopt(const Connection& connection, const std::string& name) {
  const cluster::Path path = DefaultProfileFolder(connection, name);
  return UsesAdminFolder(connection) && cluster::Exists(path)
             ? StoreFileOnce(path / kProfileOwnerFile, name + "\n")
             : Status();
}

Result<std::string> IdentityProfile::PrepareToken() const {
  HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / kProfileOwnerFile, name_ + "\n"));
  HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / kPendingTokenFile, auth::CreateToken() + "\n"));
  return ReadTokenFile(folder_ / kPendingTokenFile);
}

std::string IdentityProfile::Describe(const Connection& connection) const {
  return HasRegions(connection) ? folder_ / "regions/REGION" : folder_;
}

Status IdentityProfile::WriteConnection(const Connection& connection, bool has_token) const {
  if (HasRegions(connection)) {
    HF_ASSIGN_OR_RETURN(const auto clusters,
                        cluster::AdminFolder(connection.profile).ListClusters());
    for (const cluster::AdminFolder& cluster : clusters) {
      HF_ASSIGN_OR_RETURN(const cluster::Manifest manifest, cluster.ReadManifest());
      HF_RETURN_IF_ERROR(cluster.WriteProfile(manifest, folder_));
    }
    return {};
  }
  const std::string endpoints = fmt::format("{}", fmt::join(connection.endpoints, ","));
  HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / "endpoints", endpoints + "\n"));
  if (!connection.global_endpoints.empty()) {
    HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / "region", connection.region + "\n"));
    HF_RETURN_IF_ERROR(
        StoreFileOnce(folder_ / "global-endpoints",
                      fmt::format("{}\n", fmt::join(connection.global_endpoints, ","))));
  }
  // A library ignores the profile beside HOLDFAST_ENDPOINTS, so that must say whether to use TLS.
  std::string scheme = connection.allow_cleartext_token ? "http://" : "";
  if (connection.ca.empty()) {
    const bool has_tls = connection.tls || !connection.cert.empty();
    scheme = has_tls ? "https://" : scheme;
    HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / "tls", std::string(has_tls ? "system\n" : "off\n")));
  } else {
    HF_ASSIGN_OR_RETURN(const std::string authority, ReadTextFile(connection.ca));
    HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / "ca.pem", authority));
  }
  return has_token
             ? StoreFileOnce(folder_ / "env", cluster::EnvironmentText(scheme + endpoints, folder_,
                                                                       !connection.ca.empty()))
             : Status();
}

Status IdentityProfile::Commit(const Connection& connection, const std::string& token,
                               bool is_complete) const {
  HF_RETURN_IF_ERROR(StoreFileOnce(folder_ / kProfileOwnerFile, name_ + "\n"));
  // An unchanged token keeps its file, whose owner or mode may have been set for the application.
  if (const Result<std::string> current = ReadTokenFile(token_file());
      !token.empty() && (!current.ok() || *current != token)) {
    HF_RETURN_IF_ERROR(cluster::WritePrivateFile(token_file(), token + "\n"));
  }
  HF_RETURN_IF_ERROR(WriteConnection(connection, !token.empty()));
  const Result<std::string> pending = ReadTokenFile(folder_ / kPendingTokenFile);
  return is_complete && pending.ok() && *pending == token
             ? cluster::RemoveFile(folder_ / kPendingTokenFile)
             : Status();
}

void IdentityProfile::Abort() const {
  std::error_code ignored;
  std::filesystem::remove(folder_ / kPendingTokenFile, ignored);
  if (!cluster::Exists(folder_ / "endpoints") && !cluster::Exists(folder_ / "regions") &&
      std::filesystem::remove(folder_ / kProfileOwnerFile, ignored)) {
    std::filesystem::remove(folder_, ignored);  // This leaves a folder that is not empty.
  }
}

}  // namespace holdfast::cli
