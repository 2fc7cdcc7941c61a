#include "service/cluster/bootstrap/secrets.h"

#include <algorithm>

#include <absl/strings/str_join.h>

#include "common/auth/token_hash.h"
#include "common/base/check.h"
#include "common/base/status_macros.h"
#include "common/tls/certificates.h"

namespace holdfast::cluster {
namespace {

constexpr Duration kAuthorityLife = std::chrono::hours(24 * 3650);
constexpr const char* kNamesAnnotation = "holdfast/names";
constexpr const char* kFoundedAnnotation = "holdfast/founded";

void MarkIfNew(KubernetesObject& secret) {
  if (secret.version.empty()) {
    secret.annotations[kFoundedAnnotation] = "no";
  }
}

bool IsDue(const KubernetesObject& secret, const WantedCertificate& wanted, WallTime now) {
  const auto names = secret.annotations.find(kNamesAnnotation);
  const Result<tls::Validity> validity = tls::ValidityOf(secret.data.at("tls.crt"));
  if (names == secret.annotations.end() || names->second != absl::StrJoin(wanted.names, ",") ||
      !validity.ok()) {
    return true;
  }
  // The ten years of the old chart are no reason to fail on a secret that cannot be changed.
  const bool is_too_long = wanted.replaces_old &&
                           validity->until - validity->from > 2 * kApiCertificateLife &&
                           !secret.is_immutable;
  return !wanted.is_for_nodes && (is_too_long || validity->until - now < kApiCertificateLife / 2);
}

}  // namespace

Result<KubernetesObject> PlanCertificate(KubernetesObject secret, const WantedCertificate& wanted,
                                         WallTime now) {
  HF_CHECK(!wanted.names.empty(), "a certificate has a name");
  MarkIfNew(secret);
  Entries& files = secret.data;
  if (files.empty()) {
    HF_ASSIGN_OR_RETURN(files["ca.key"], tls::CreatePrivateKey());
    HF_ASSIGN_OR_RETURN(
        files["ca.crt"],
        tls::CreateAuthorityCertificate(wanted.secret + " CA", files["ca.key"], kAuthorityLife));
    HF_ASSIGN_OR_RETURN(files["tls.key"], tls::CreatePrivateKey());
    files["tls.crt"] = "";
  }
  const auto has = [&](const char* key) { return files.contains(key); };
  if (!has("ca.key") || !has("ca.crt") || !has("tls.key") || !has("tls.crt") ||
      !IsDue(secret, wanted, now)) {
    return secret;
  }
  HF_ASSIGN_OR_RETURN(const std::string key, tls::PublicKeyOf(files["tls.key"]));
  HF_ASSIGN_OR_RETURN(const tls::Validity authority, tls::ValidityOf(files["ca.crt"]));
  tls::CertificateRequest request{
      .public_key = key,
      .common_name = wanted.names.front(),
      .hosts = wanted.names,
      .for_server = true,
      .for_client = wanted.is_for_nodes,
      .life = wanted.is_for_nodes ? authority.until - now : kApiCertificateLife};
  if (!wanted.is_for_nodes) {
    request.hosts.emplace_back("127.0.0.1");  // This is for `kubectl port-forward`.
  }
  HF_ASSIGN_OR_RETURN(files["tls.crt"],
                      tls::IssueCertificate(request, {files["ca.crt"], files["ca.key"]}));
  secret.annotations[kNamesAnnotation] = absl::StrJoin(wanted.names, ",");
  return secret;
}

KubernetesObject PlanTokens(KubernetesObject secret, const std::vector<std::string>& identities) {
  MarkIfNew(secret);
  if (!secret.is_immutable) {
    std::erase_if(secret.data, [&](const auto& entry) {
      return std::ranges::count(identities, entry.first) == 0;
    });
  }
  for (const std::string& name : identities) {
    secret.data.try_emplace(name, auth::CreateToken());
  }
  return secret;
}

bool MayHaveServed(const KubernetesObject& secret) {
  const auto founded = secret.annotations.find(kFoundedAnnotation);
  return founded == secret.annotations.end() || founded->second != "no";
}

void MarkAsServed(KubernetesObject& secret) {
  if (!MayHaveServed(secret)) {
    secret.annotations[kFoundedAnnotation] = "yes";
  }
}

}  // namespace holdfast::cluster
