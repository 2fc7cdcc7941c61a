#include "service/server/api_certificate.h"

#include <algorithm>
#include <filesystem>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/storage/posix_file_system.h"
#include "common/storage/replace_file.h"
#include "common/tls/certificates.h"

namespace holdfast::server {

std::string ApiIssuerPath(const Config& config, const std::string& extension) {
  return std::filesystem::path(config.tls_cert).replace_filename("api-issuer" + extension);
}

bool RenewsItself(const Config& config) {
  const Result<std::string> issuer = ReadTextFile(ApiIssuerPath(config));
  const Result<std::string> chain = issuer.ok() ? ReadTextFile(config.tls_cert) : issuer;
  return chain.ok() && config.tls_cert != config.tls_key && tls::NamesAsIssuer(*chain, *issuer);
}

Status RenewApiCertificate(const Config& config, std::optional<Duration> life) {
  if (!RenewsItself(config)) {
    return {};
  }
  // The renewal and the reload can each be 10 s late.
  constexpr Duration kShortestLife = Seconds(60);
  HF_ASSIGN_OR_RETURN(const std::string chain, ReadTextFile(config.tls_cert));
  HF_ASSIGN_OR_RETURN(const std::string issuer, ReadTextFile(ApiIssuerPath(config)));
  HF_ASSIGN_OR_RETURN(const tls::Validity own, tls::ValidityOf(chain));
  const Duration length = std::max(own.until - own.from - tls::kBackdating, kShortestLife);
  const WallTime now = WallNow();
  if (!life.has_value() && own.from <= now && now < own.until - length / 2 &&
      tls::SplitCertificates(chain).back() == tls::SplitCertificates(issuer).back()) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::string key, ReadTextFile(ApiIssuerPath(config, ".key")));
  HF_ASSIGN_OR_RETURN(const std::string renewed,
                      tls::IssueChain(chain, life.value_or(length), {issuer, key}));
  storage::PosixFileSystem files;
  HF_RETURN_IF_ERROR(storage::ReplaceFile(
      files, std::filesystem::path(config.tls_cert).replace_filename("."), config.tls_cert,
      config.tls_cert + ".new", [&] { return Result<std::string>(renewed); }));
  log::Info("renewed the certificate file={}", config.tls_cert);
  return {};
}

}  // namespace holdfast::server
