#include "service/cluster/supervisor/renewals.h"

#include <tuple>

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"
#include "common/tls/certificates.h"
#include "service/cluster/supervisor/files.h"
#include "service/core/checks.h"

namespace holdfast::cluster {
namespace {

constexpr const char* kNewestNodeName = "newest-node.pem";
constexpr const char* kNewestApiName = "newest-api.pem";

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

bool IsRenewalOf(const std::string& newer, const std::string& older, WallTime now) {
  const Result<tls::Validity> later = tls::ValidityOf(newer);
  const Result<tls::Validity> earlier = tls::ValidityOf(older);
  const std::string issuer = tls::IssuerOf(newer);
  return later.ok() && earlier.ok() && issuer.starts_with("Holdfast ") &&
         issuer == tls::IssuerOf(older) && tls::HaveSameKey(newer, older) && later->from <= now &&
         now <= later->until &&
         (earlier->until < now ||
          std::tie(later->from, later->until) > std::tie(earlier->from, earlier->until));
}

Result<std::string> ReadNewestNodeCertificate(const server::Config& config) {
  HF_ASSIGN_OR_RETURN(const std::string current, ReadSmallFile(config.node_cert));
  const std::string newest = ReadOrEmpty(Path(config.data_dir) / kNewestNodeName);
  return IsRenewalOf(newest, current, WallNow()) ? newest : current;
}

Status KeepRenewals(const server::Config& config) {
  const Path directory = config.data_dir;
  return core::First({KeepRenewal(config.node_cert, directory / kNewestNodeName),
                      KeepRenewal(config.tls_cert, directory / kNewestApiName)});
}

}  // namespace holdfast::cluster
