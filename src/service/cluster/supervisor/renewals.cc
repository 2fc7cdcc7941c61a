#include "service/cluster/supervisor/renewals.h"

#include <tuple>

#include <absl/strings/str_replace.h>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/files.h"
#include "service/core/checks.h"
#include "service/server/api_certificate.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kRetiredName = "retired-keys.pem";

Path NewestPath(const server::Config& config, const std::string& name) {
  return Path(config.data_dir) / ("newest-" + name);
}

std::map<std::string, Path> ConfiguredPaths(const server::Config& config) {
  return {{"node.pem", config.node_cert},
          {"node.key", config.node_key},
          {"node-ca.pem", config.node_ca},
          {"global.pem", config.global_cert},
          {"global.key", config.global_key},
          {"global-ca.pem", config.global_ca},
          {"api.pem", config.tls_cert},
          {"api.key", config.tls_key},
          {"api-ca.pem", Path(config.tls_cert).replace_filename("api-ca.pem")},
          {"api-issuer.pem", server::ApiIssuerPath(config)},
          {"api-issuer.key", server::ApiIssuerPath(config, ".key")}};
}

Status KeepRenewal(const Path& configured, const Path& remembered) {
  const std::string current = ReadOrEmpty(configured);
  const std::string newest = ReadOrEmpty(remembered);
  // The file may be half copied, or contain its key too.
  if (current == newest || current.find("PRIVATE KEY") != std::string::npos ||
      !tls::ValidityOf(current).ok()) {
    return {};
  }
  if (!IsRenewalOf(newest, current, WallNow())) {
    return WritePrivateFile(remembered, current);
  }
  HF_RETURN_IF_ERROR(WritePrivateFile(configured, newest));
  log::Warning("restored a renewed certificate that an older one had replaced file={}",
               configured.string());
  return {};
}

}  // namespace

bool IsIssuedByHoldfast(const std::string& certificate) {
  return tls::IssuerOf(certificate).starts_with("Holdfast ");
}

bool IsRenewalOf(const std::string& newer, const std::string& older, WallTime now) {
  const Result<tls::Validity> later = tls::ValidityOf(newer);
  const Result<tls::Validity> earlier = tls::ValidityOf(older);
  return later.ok() && earlier.ok() && IsIssuedByHoldfast(newer) &&
         tls::IssuerOf(newer) == tls::IssuerOf(older) && tls::HaveSameKey(newer, older) &&
         later->from <= now && now <= later->until &&
         (earlier->until < now ||
          std::tie(later->from, later->until) > std::tie(earlier->from, earlier->until));
}

Result<std::string> ReadNewestNodeCertificate(const server::Config& config) {
  HF_ASSIGN_OR_RETURN(const std::string current, ReadSmallFile(config.node_cert));
  const std::string newest = ReadOrEmpty(NewestPath(config, "node.pem"));
  return IsRenewalOf(newest, current, WallNow()) ? newest : current;
}

Status KeepRenewals(const server::Config& config) {
  HF_RETURN_IF_ERROR(RestoreRetired(config));
  const auto keep = [&](const char* name) {
    return KeepRenewal(ConfiguredPaths(config).at(name), NewestPath(config, name));
  };
  return core::First({keep("node.pem"), keep("api.pem"), keep("api-issuer.pem")});
}

Status StoreCredentials(const server::Config& config, const CredentialTexts& files) {
  const std::map<std::string, Path> paths = ConfiguredPaths(config);
  const Path list = Path(config.data_dir) / kRetiredName;
  std::string retired = ReadOrEmpty(list);
  for (const auto& [name, text] : files) {
    if (!paths.contains(name)) {
      return InvalidArgument("", "", name + " is not among a machine's credentials");
    }
    HF_ASSIGN_OR_RETURN(const std::string key, tls::PublicKeyOf(text));
    const Result<std::string> old_key = tls::PublicKeyOf(ReadOrEmpty(paths.at(name)));
    retired += old_key.ok() && retired.find(*old_key) == std::string::npos ? *old_key : "";
    absl::StrReplaceAll({{key, ""}}, &retired);
    HF_RETURN_IF_ERROR(WritePrivateFile(NewestPath(config, name), text));
    HF_RETURN_IF_ERROR(StoreFileOnce(paths.at(name), text));
  }
  HF_RETURN_IF_ERROR(StoreFile(list, retired));  // This commits the change.
  for (const auto& [name, text] : files) {
    HF_RETURN_IF_ERROR(StoreFile(paths.at(name), text));
  }
  return {};
}

Status RestoreRetired(const server::Config& config) {
  const std::string retired = ReadOrEmpty(Path(config.data_dir) / kRetiredName);
  for (const auto& [name, path] : ConfiguredPaths(config)) {
    const std::string newest = retired.empty() ? "" : ReadOrEmpty(NewestPath(config, name));
    if (newest.empty() || newest == ReadOrEmpty(path)) {
      continue;
    }
    if (const Result<std::string> key = tls::PublicKeyOf(ReadOrEmpty(path));
        key.ok() && retired.find(*key) != std::string::npos) {
      HF_RETURN_IF_ERROR(WritePrivateFile(path, newest));
      log::Warning("replaced a file from before the CAs were replaced file={}", path.string());
    }
  }
  return {};
}

}  // namespace holdfast::cluster
