#include "service/cluster/setup/authorities.h"

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

// Clients trust only the API's CA, so the other one can stay private to the machines.
constexpr const char* kNodeAuthority = "node";
constexpr const char* kApiAuthority = "api";

Duration Days(std::uint64_t days) {
  return std::chrono::hours(24 * days);
}

Result<std::string> ReadOrCreateKey(const Path& path) {
  if (!Exists(path)) {
    HF_RETURN_IF_ERROR(StoreFile(path, tls::CreatePrivateKey()));
  }
  return ReadSmallFile(path);
}

tls::CertificateRequest NodeRequest(const Manifest& manifest, const Machine& machine) {
  return {.public_key = {},
          .common_name = machine.name,
          .hosts = {kNodeCertificateName, machine.BareHost()},
          .for_server = true,
          .for_client = true,
          .life = Days(manifest.days)};
}

tls::CertificateRequest ApiRequest(const Manifest& manifest, const Machine& machine) {
  std::vector<std::string> hosts = manifest.aliases;
  hosts.insert(hosts.begin(), machine.BareHost());
  return {.public_key = {},
          .common_name = machine.name,
          .hosts = std::move(hosts),
          .for_server = true,
          .life = Days(manifest.days)};
}

}  // namespace

Status Authorities::Create() const {
  HF_RETURN_IF_ERROR(CreateAuthority(kNodeAuthority));
  return CreateAuthority(kApiAuthority);
}

Status Authorities::WriteCertificates(const Manifest& manifest, const Machine& machine) const {
  const Path folder = parent_ / machine.name / kCredentialsName;
  HF_RETURN_IF_ERROR(
      WriteCertificate(kNodeAuthority, NodeRequest(manifest, machine), folder / "node"));
  HF_RETURN_IF_ERROR(
      WriteCertificate(kApiAuthority, ApiRequest(manifest, machine), folder / "api"));
  // The operator may have added CAs, here or in the administrator's file.
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kNodeAuthority));
  const std::string trusted = ReadOrEmpty(folder / "node-ca.pem");
  if (authority.find(trusted) != std::string::npos) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "node-ca.pem", authority));
  } else if (!tls::IsSignedBy(ReadOrEmpty(folder / "node.pem"), trusted)) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "node-ca.pem", authority + trusted));
  }
  // With this file, root on the machine can connect after the administrator's folder is lost.
  return StoreFileOnce(folder / "api-ca.pem", ReadAuthorityCertificate(kApiAuthority));
}

Result<MachineCertificates> Authorities::Renew(const Manifest& manifest, const Machine& machine,
                                               const MachineCertificates& current) const {
  HF_ASSIGN_OR_RETURN(const std::string node,
                      Issue(kNodeAuthority, NodeRequest(manifest, machine), current.node));
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kApiAuthority));
  if (!tls::IsSignedBy(current.api, authority)) {
    return MachineCertificates{node, {}};
  }
  HF_ASSIGN_OR_RETURN(const std::string api,
                      Issue(kApiAuthority, ApiRequest(manifest, machine), current.api));
  return MachineCertificates{node, api};
}

Status Authorities::StoreRenewal(const Manifest& manifest, const Machine& machine,
                                 const MachineCertificates& renewed) const {
  const Path folder = parent_ / machine.name / kCredentialsName;
  if (!Exists(folder / "node.key")) {
    return {};
  }
  if (!tls::HaveSameKey(ReadOrEmpty(folder / "node.key"), renewed.node)) {
    return WriteCertificates(manifest, machine);
  }
  const std::string api = ReadOrEmpty(folder / "api.pem");
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kApiAuthority));
  if (tls::HaveSameKey(api, renewed.api) && tls::IsSignedBy(api, authority)) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "api.pem", renewed.api));
  }
  return StoreFile(folder / "node.pem", renewed.node);
}

Status Authorities::RenewOwnCertificate(const Manifest& manifest) const {
  return WriteCertificate(kNodeAuthority,
                          {.public_key = {},
                           .common_name = kAdminCertificateName,
                           .hosts = {},
                           .for_client = true,
                           .life = Days(manifest.days)},
                          path_ / "control");
}

Status Authorities::CreateAuthority(const std::string& name) const {
  const Path certificate = path_ / "ca" / (name + "-ca.pem");
  if (Exists(certificate)) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::string key, ReadOrCreateKey(path_ / "ca" / (name + "-ca.key")));
  return StoreFile(certificate, tls::CreateAuthorityCertificate("Holdfast " + name + " CA", key,
                                                                Days(kAuthorityDays)));
}

Result<std::string> Authorities::ReadAuthorityCertificate(const std::string& name) const {
  return ReadSmallFile(path_ / "ca" / (name + "-ca.pem"));
}

Result<std::string> Authorities::Issue(const std::string& authority,
                                       tls::CertificateRequest request,
                                       const std::string& key_or_certificate) const {
  const Result<std::string> certificate = ReadAuthorityCertificate(authority);
  const Result<std::string> key = ReadSmallFile(path_ / "ca" / (authority + "-ca.key"));
  const Result<std::string> public_key = tls::PublicKeyOf(key_or_certificate);
  for (const Result<std::string>* each : {&certificate, &key, &public_key}) {
    if (!each->ok()) {
      return each->error().WithContext("cannot issue a certificate for " + request.common_name);
    }
  }
  request.public_key = *public_key;
  return tls::IssueCertificate(request, {*certificate, *key});
}

Status Authorities::WriteCertificate(const std::string& authority,
                                     const tls::CertificateRequest& request,
                                     const Path& stem) const {
  const Path path = stem.string() + ".pem";
  const Result<std::string> current = Exists(path) ? ReadSmallFile(path) : std::string();
  const Result<std::string> issuer = ReadAuthorityCertificate(authority);
  if (current.ok() && issuer.ok() && tls::ValidityOf(*current).ok() &&
      !tls::IsSignedBy(*current, *issuer)) {
    // Users may replace the API's certificate by one from their own CA.
    return authority == kApiAuthority
               ? Status()
               : AlreadyExistsError(path.string() + " belongs to another cluster");
  }
  HF_ASSIGN_OR_RETURN(const std::string key, ReadOrCreateKey(stem.string() + ".key"));
  return StoreFile(path, Issue(authority, request, key));
}

}  // namespace holdfast::cluster
