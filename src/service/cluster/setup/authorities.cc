#include "service/cluster/setup/authorities.h"

#include "common/base/clock.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

constexpr std::size_t kCommonNameMax = 64;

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

tls::CertificateRequest IssuerRequest(const Manifest& manifest, const Machine& machine) {
  tls::CertificateRequest request = ApiRequest(manifest, machine);
  request.common_name = ("Holdfast api CA of " + machine.name).substr(0, kCommonNameMax);
  request.is_intermediate = true;
  return request;
}

}  // namespace

Status Authorities::WriteNodeCertificate(const Manifest& manifest, const Machine& machine) const {
  const Path folder = FolderOf(machine) / kCredentialsName;
  HF_RETURN_IF_ERROR(
      WriteCertificate(node_authority(), NodeRequest(manifest, machine), folder / "node"));
  // The operator may have added CAs, here or in the administrator's file.
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(node_authority()));
  const std::string trusted = ReadOrEmpty(folder / "node-ca.pem");
  if (authority.find(trusted) != std::string::npos) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "node-ca.pem", authority));
  } else if (!tls::IsSignedBy(ReadOrEmpty(folder / "node.pem"), trusted)) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "node-ca.pem", authority + trusted));
  }
  return {};
}

Status Authorities::WriteApiCertificate(const Manifest& manifest, const Machine& machine) const {
  const Path folder = FolderOf(machine) / kCredentialsName;
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kApiAuthority));
  // With this file, root on the machine can connect after the administrator's folder is lost.
  HF_RETURN_IF_ERROR(StoreFileOnce(folder / "api-ca.pem", authority));
  if (const std::string current = ReadOrEmpty(folder / "api.pem");
      tls::ValidityOf(current).ok() && !tls::IsSignedBy(current, authority)) {
    return {};
  }
  if (!tls::AllowsIntermediates(authority)) {
    return WriteCertificate(kApiAuthority, ApiRequest(manifest, machine), folder / "api");
  }
  HF_RETURN_IF_ERROR(
      WriteCertificate(kApiAuthority, IssuerRequest(manifest, machine), folder / "api-issuer"));
  HF_ASSIGN_OR_RETURN(const std::string key, ReadOrCreateKey(folder / "api.key"));
  return StoreFile(folder / "api.pem", tls::IssueChain(key, Days(manifest.days),
                                                       {ReadOrEmpty(folder / "api-issuer.pem"),
                                                        ReadOrEmpty(folder / "api-issuer.key")}));
}

Result<MachineCertificates> Authorities::Renew(const Manifest& manifest, const Machine& machine,
                                               const MachineCertificates& current) const {
  HF_ASSIGN_OR_RETURN(const std::string node,
                      Issue(node_authority(), NodeRequest(manifest, machine), current.node));
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kApiAuthority));
  if (tls::IsSignedBy(current.issuer, authority)) {
    HF_ASSIGN_OR_RETURN(const std::string issuer,
                        Issue(kApiAuthority, IssuerRequest(manifest, machine), current.issuer));
    return MachineCertificates{node, {}, issuer, manifest.days};
  }
  if (!tls::IsSignedBy(current.api, authority)) {
    return MachineCertificates{node, {}};
  }
  HF_ASSIGN_OR_RETURN(const std::string api,
                      Issue(kApiAuthority, ApiRequest(manifest, machine), current.api));
  return MachineCertificates{node, api};
}

Status Authorities::StoreRenewal(const Manifest& manifest, const Machine& machine,
                                 const MachineCertificates& renewed) const {
  const Path folder = FolderOf(machine) / kCredentialsName;
  if (!Exists(folder / "node.key")) {
    return {};
  }
  if (!tls::HaveSameKey(ReadOrEmpty(folder / "node.key"), renewed.node)) {
    HF_RETURN_IF_ERROR(WriteNodeCertificate(manifest, machine));
    return WriteApiCertificate(manifest, machine);
  }
  const std::string api = ReadOrEmpty(folder / "api.pem");
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kApiAuthority));
  if (tls::HaveSameKey(ReadOrEmpty(folder / "api-issuer.pem"), renewed.issuer)) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "api-issuer.pem", renewed.issuer));
  }
  if (tls::HaveSameKey(api, renewed.api) && tls::IsSignedBy(api, authority)) {
    HF_RETURN_IF_ERROR(StoreFile(folder / "api.pem", renewed.api));
  }
  return StoreFile(folder / "node.pem", renewed.node);
}

Status Authorities::WriteOwnCertificate(const Manifest& manifest, const Path& folder) const {
  return WriteCertificate(node_authority(),
                          {.public_key = {},
                           .common_name = kAdminCertificateName,
                           .hosts = {},
                           .for_client = true,
                           .life = Days(manifest.days)},
                          folder / "control");
}

Result<CredentialTexts> Authorities::PrepareTierCredentials(const std::string& region,
                                                            const Path& folder) const {
  HF_ASSIGN_OR_RETURN(const std::string authority, ReadAuthorityCertificate(kGlobalAuthority));
  if (!tls::IsSignedBy(ReadOrEmpty(folder / "global.pem"), authority)) {
    HF_RETURN_IF_ERROR(RemoveFile(folder / "global.pem"));
    HF_RETURN_IF_ERROR(RemoveFile(folder / "global.key"));
    HF_RETURN_IF_ERROR(WriteCertificate(kGlobalAuthority,
                                        {.public_key = {},
                                         .common_name = region,
                                         .hosts = {kNodeCertificateName},
                                         .for_client = true,
                                         .life = Days(kAuthorityDays)},
                                        folder / "global"));
  }
  CredentialTexts files;
  for (const char* name : {"global.key", "global.pem"}) {
    HF_ASSIGN_OR_RETURN(files[name], ReadSmallFile(folder / name));
  }
  return files;
}

Status Authorities::CreateIfMissing(const std::string& name) const {
  const Path certificate = path_ / (name + "-ca.pem");
  if (Exists(certificate)) {
    return {};
  }
  HF_ASSIGN_OR_RETURN(const std::string key, ReadOrCreateKey(path_ / (name + "-ca.key")));
  // While a CA is being replaced, a client must be able to tell the two apart by their names.
  const std::string title = "Holdfast " + name + " CA " + Fingerprint(RandomId());
  return StoreFile(certificate, tls::CreateAuthorityCertificate(title, key, Days(kAuthorityDays)));
}

Result<std::string> Authorities::ReadAuthorityCertificate(const std::string& name) const {
  return ReadSmallFile(path_ / (name + "-ca.pem"));
}

Result<std::string> Authorities::Issue(const std::string& authority,
                                       tls::CertificateRequest request,
                                       const std::string& key_or_certificate) const {
  // Some machines may already refuse this CA.
  if (Exists(path_ / "next-node") || Exists(path_ / "next-global")) {
    return BusyError(
        "no certificate is issued until you repeat and finish `holdfast cluster replace-ca`");
  }
  if (Exists(path_ / ("next-" + authority)) && !Exists(path_ / (authority + "-ca.key"))) {
    return BusyError(
        "this folder lacks the key of the old CA, so it issues no certificate until you run "
        "`holdfast cluster replace-ca` with --clients-ready");
  }
  const Result<std::string> certificate = ReadAuthorityCertificate(authority);
  const Result<std::string> key = ReadSmallFile(path_ / (authority + "-ca.key"));
  const Result<std::string> public_key = tls::PublicKeyOf(key_or_certificate);
  for (const Result<std::string>* each : {&certificate, &key, &public_key}) {
    if (!each->ok()) {
      return each->error().WithContext("cannot issue a certificate for " + request.common_name);
    }
  }
  request.public_key = *public_key;
  // What no client sees lasts as long as its CA, unless that is one of release 0.3.0.
  if ((authority != kApiAuthority || request.is_intermediate) &&
      tls::AllowsIntermediates(*certificate)) {
    request.life = tls::ValidityOf(*certificate)->until - WallNow();
  }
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
    return AlreadyExistsError(
        path.string() +
        " belongs to another cluster or to a CA that was replaced; move the folder away");
  }
  HF_ASSIGN_OR_RETURN(const std::string key, ReadOrCreateKey(stem.string() + ".key"));
  return StoreFile(path, Issue(authority, request, key));
}

}  // namespace holdfast::cluster
