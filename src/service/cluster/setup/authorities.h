// The CAs of a cluster, which issue the certificates of its machines and its administrator.
#pragma once

#include <string>
#include <utility>

#include "common/tls/certificates.h"
#include "service/cluster/setup/manifest.h"
#include "service/cluster/supervisor/control_client.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cluster {

// Clients trust only the API's CA, so the other one can stay private to the machines.
inline constexpr const char* kNodeAuthority = "node";
inline constexpr const char* kApiAuthority = "api";
// The global cluster has this CA instead of the nodes', so a witness cannot enter a region's etcd.
inline constexpr const char* kGlobalAuthority = kGlobalName;

class Authorities {
 public:
  // `path` has the files of the CAs, and `parent` the folders of the machines.
  Authorities(Path path, Path parent, bool is_global)
      : path_(std::move(path)), parent_(std::move(parent)), is_global_(is_global) {}

  const char* node_authority() const { return is_global_ ? kGlobalAuthority : kNodeAuthority; }
  // A voter's folder is inside its machine's.
  Path FolderOf(const Machine& machine) const {
    return is_global_ ? parent_ / machine.name / kGlobalName : parent_ / machine.name;
  }

  Status CreateIfMissing(const std::string& name) const;
  // The CA that issues comes first. The operator may have added others.
  Result<std::string> ReadAuthorityCertificate(const std::string& name) const;
  // These write new certificates into the machine's folder, and the keys and CA files that it
  // lacks. A certificate for the API that another CA has issued stays.
  Status WriteNodeCertificate(const Manifest& manifest, const Machine& machine) const;
  Status WriteApiCertificate(const Manifest& manifest, const Machine& machine) const;
  // Returns new certificates for the keys of `current`. One that another CA has issued is left out.
  Result<MachineCertificates> Renew(const Manifest& manifest, const Machine& machine,
                                    const MachineCertificates& current) const;
  // Puts what a machine has after a renewal into its folder, if that exists.
  Status StoreRenewal(const Manifest& manifest, const Machine& machine,
                      const MachineCertificates& renewed) const;
  // Writes control.pem into `folder`, and control.key if it is missing.
  Status WriteOwnCertificate(const Manifest& manifest, const Path& folder) const;
  // Returns the key and the certificate with which all machines of a region enter the global tier.
  // They are kept in `folder`, and replaced only if they are not from the global cluster's CA.
  Result<CredentialTexts> PrepareTierCredentials(const std::string& region,
                                                 const Path& folder) const;

 private:
  Result<std::string> Issue(const std::string& authority, tls::CertificateRequest request,
                            const std::string& key_or_certificate) const;
  // Writes `stem`.pem, and `stem`.key if it is missing.
  Status WriteCertificate(const std::string& authority, const tls::CertificateRequest& request,
                          const Path& stem) const;

  Path path_;
  Path parent_;
  bool is_global_;
};

}  // namespace holdfast::cluster
