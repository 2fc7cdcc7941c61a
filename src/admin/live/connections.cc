#include "admin/live/connections.h"

#include <algorithm>

#include "common/base/check.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "common/tls/tls_context.h"
#include "service/cluster/supervisor/preflight.h"

namespace holdfast::admin {

Result<client::ClientOptions> ReadApiOptions(const cluster::AdminFolder& root) {
  client::ClientOptions options;
  options.tls = true;
  options.tls_ca_file = root.path() / "ca.pem";
  HF_ASSIGN_OR_RETURN(options.token, ReadTokenFile(root.path() / "token"));
  return options;
}

cluster::AdminFolder Connections::FolderOf(const std::string& cluster) const {
  HF_CHECK(root_.has_value(), "the administrator's folder was opened");
  return root_->ForRegion(cluster);  // NOLINT(bugprone-unchecked-optional-access): see above
}

Result<tls::TlsFiles> Connections::PrepareFiles(const std::string& cluster) const {
  if (!root_.has_value() && !node_files_.has_value()) {
    return UnavailableError("only the administrator's folder has a certificate for supervisors");
  }
  const tls::TlsFiles files =
      node_files_.has_value() ? *node_files_ : FolderOf(cluster).control_files();
  if (root_.has_value() && tls::LifeLeft(files.certificate).value_or(Seconds(1)) <= Duration()) {
    const cluster::AdminFolder folder = FolderOf(cluster);
    if (const Result<cluster::Manifest> manifest = folder.ReadManifest(); manifest.ok()) {
      // If this fails, the check below says that the certificate has expired.
      static_cast<void>(folder.authorities().WriteOwnCertificate(*manifest, folder.control_path()));
    }
  }
  HF_RETURN_IF_ERROR(tls::CheckTlsFiles(files, "node"));
  HF_ASSIGN_OR_RETURN(const std::string text, cluster::ReadSmallFile(files.certificate));
  HF_RETURN_IF_ERROR(cluster::CheckValidity(files.certificate, text));
  return files;
}

Result<cluster::ControlClient*> Connections::ReachSupervisors(const std::string& cluster) {
  const std::scoped_lock lock(mutex_);
  if (!supervisors_.contains(cluster)) {
    HF_ASSIGN_OR_RETURN(const tls::TlsFiles files, PrepareFiles(cluster));
    supervisors_[cluster] = std::make_unique<Supervisors>(files, /*wide_area=*/!cluster.empty());
  }
  return &supervisors_.at(cluster)->client;
}

Result<client::Client*> Connections::ReachApi(const std::vector<std::string>& endpoints,
                                              Duration timeout) {
  const std::scoped_lock lock(mutex_);
  const std::pair key(endpoints, timeout);
  if (!clients_.contains(key)) {
    HF_ASSIGN_OR_RETURN(client::ClientOptions options, api_);
    options.endpoints = endpoints;
    options.endpoint_order = client::EndpointOrder::kListed;
    options.timeout = std::min(options.timeout, timeout);
    options.attempt_timeout = std::min(options.attempt_timeout, timeout);
    HF_ASSIGN_OR_RETURN(auto created, client::Client::Create(options));
    clients_[key] = std::move(created);
  }
  return clients_.at(key).get();
}

void Connections::Reset() {
  supervisors_.clear();
  clients_.clear();
}

}  // namespace holdfast::admin
