// The administrator's folder, which has a cluster's CAs, tokens and manifest. The folders of the
// machines are written beside it. No method replaces a key or a token, so each can be repeated.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "common/tls/certificates.h"
#include "common/tls/tls_files.h"
#include "holdfast/result.h"
#include "service/cluster/setup/manifest.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

class AdminFolder {
 public:
  explicit AdminFolder(const Path& path);

  const Path& path() const { return path_; }
  Path FolderOf(const Machine& machine) const { return parent_ / machine.name; }
  Path FolderOf(const ClientIdentity& identity) const;
  // The files with which the administrator connects to supervisors.
  tls::TlsFiles control_files() const;

  bool HasManifest() const;
  Result<Manifest> ReadManifest() const;

  // Creates the CAs if this is a new cluster, and writes all folders. A new cluster gets a permit
  // if `wants_permit` is set. One that was not used yet moves to the first machine.
  Status Initialize(const Manifest& manifest, bool wants_permit) const;
  // Writes the manifest, the folders of the clients, and the configuration in those folders of
  // machines that exist. It needs no CA key.
  Status Update(const Manifest& manifest) const;
  // Writes a machine's whole folder, with new certificates.
  Status WriteMachine(const Manifest& manifest, const Machine& machine) const;
  // Deletes the copies of the permit. Call it whenever the cluster is seen to exist.
  Status DeletePermits(const Machines& machines) const;

  // Returns new certificates for the keys of `current`. One that another CA has issued is left out.
  Result<MachineCertificates> Renew(const Manifest& manifest, const Machine& machine,
                                    const MachineCertificates& current) const;
  Status RenewOwnCertificate(const Manifest& manifest) const;

 private:
  Status CreateAuthority(const std::string& name) const;
  Result<std::string> ReadAuthorityCertificate(const std::string& name) const;
  Result<std::string> Issue(const std::string& authority, tls::CertificateRequest request,
                            const std::string& key_or_certificate) const;
  // Writes `stem`.pem, and `stem`.key if it is missing.
  Status WriteCertificate(const std::string& authority, const tls::CertificateRequest& request,
                          const Path& stem) const;
  Status WriteClient(const Manifest& manifest, const ClientIdentity& identity) const;
  Status AddToken(const ClientIdentity& identity, const Path& list) const;
  Status WriteMachineConfig(const Manifest& manifest, const Machine& machine) const;

  Path path_;
  Path parent_;
};

}  // namespace holdfast::cluster
