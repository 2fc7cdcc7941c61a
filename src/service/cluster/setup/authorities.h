// The two CAs of a cluster, which issue the certificates of its machines and its administrator.
#pragma once

#include <string>
#include <utility>

#include "common/tls/certificates.h"
#include "service/cluster/setup/manifest.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

class Authorities {
 public:
  // `path` is the administrator's folder, and `parent` has the folders of the machines.
  Authorities(Path path, Path parent) : path_(std::move(path)), parent_(std::move(parent)) {}

  // Creates the CAs that are missing.
  Status Create() const;
  // Writes new certificates into the machine's folder, and the keys and CA files that it lacks.
  Status WriteCertificates(const Manifest& manifest, const Machine& machine) const;
  // Returns new certificates for the keys of `current`. One that another CA has issued is left out.
  Result<MachineCertificates> Renew(const Manifest& manifest, const Machine& machine,
                                    const MachineCertificates& current) const;
  // Puts the result of Renew into the machine's folder, if that exists.
  Status StoreRenewal(const Manifest& manifest, const Machine& machine,
                      const MachineCertificates& renewed) const;
  Status RenewOwnCertificate(const Manifest& manifest) const;

 private:
  Status CreateAuthority(const std::string& name) const;
  Result<std::string> ReadAuthorityCertificate(const std::string& name) const;
  Result<std::string> Issue(const std::string& authority, tls::CertificateRequest request,
                            const std::string& key_or_certificate) const;
  // Writes `stem`.pem, and `stem`.key if it is missing.
  Status WriteCertificate(const std::string& authority, const tls::CertificateRequest& request,
                          const Path& stem) const;

  Path path_;
  Path parent_;
};

}  // namespace holdfast::cluster
