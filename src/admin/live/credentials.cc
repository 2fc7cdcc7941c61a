#include "admin/live/credentials.h"

#include <algorithm>
#include <set>
#include <vector>

#include "common/base/id.h"
#include "common/base/status_macros.h"

namespace holdfast::admin {
namespace {

using cluster::CaReplacement;
using cluster::CredentialTexts;

std::set<std::string> IdsOf(const std::string& bundle) {
  std::set<std::string> ids;
  for (const std::string& certificate : tls::SplitCertificates(bundle)) {
    ids.insert(Fingerprint(certificate));
  }
  return ids;
}

std::string FirstIdOf(const std::string& bundle) {
  const std::vector<std::string> certificates = tls::SplitCertificates(bundle);
  return certificates.empty() ? "" : Fingerprint(certificates.front());
}

Trust TrustOf(const std::string& certificate, const std::string& bundle) {
  Trust trust{IdsOf(bundle), {}};
  for (const std::string& authority : tls::SplitCertificates(bundle)) {
    if (tls::IsSignedBy(certificate, authority)) {
      trust.issuer = Fingerprint(authority);
    }
  }
  return trust;
}

// What a machine has for the global tier. The texts are empty if it has none.
struct TierFiles {
  bool is_region = false;
  std::string certificate;
  std::string authorities;
};

Result<TierFiles> RequestTierFiles(cluster::ControlClient& client, const Machine& machine) {
  HF_ASSIGN_OR_RETURN(const cluster::MachineSettings settings, client.GetSettings(machine));
  HF_ASSIGN_OR_RETURN(const cluster::TextMap values, cluster::ParseSettings(settings.config));
  const auto read = [&](const char* key) {
    const cluster::Path path = cluster::Path(settings.folder) / FindSetting(values, key);
    return cluster::FindText(settings.other_files, path.lexically_normal()).value_or("");
  };
  return TierFiles{values.contains("global.etcd"), read("global.cert"), read("global.ca")};
}

bool IsRegion(const std::string& cluster) {
  return !cluster.empty() && cluster != cluster::kGlobalName;
}

Status CheckBegun(const CaReplacement& replacement) {
  if (replacement.has_begun()) {
    return {};
  }
  return UnavailableError("the folder has just finished replacing this CA");
}

}  // namespace

std::string FindSetting(const cluster::TextMap& values, const std::string& key) {
  const std::string value = cluster::FindText(values, key).value_or("");
  return value.starts_with('"') ? value.substr(1, value.size() - 2) : value;
}

FolderReplacement::FolderReplacement(const Connections& connections, const std::string& name)
    : folder_(connections.FolderOf(name == cluster::kGlobalAuthority ? cluster::kGlobalName : "")),
      replacement_(folder_, name) {}

std::map<std::string, FolderAuthority> ReadAuthorities(const Connections& connections) {
  std::map<std::string, FolderAuthority> authorities;
  for (const char* name :
       {cluster::kNodeAuthority, cluster::kApiAuthority, cluster::kGlobalAuthority}) {
    const FolderReplacement replacement(connections, name);
    FolderAuthority& authority = authorities[name];
    authority.current = FirstIdOf(replacement->ReadTrusted());
    authority.trusted = IdsOf(replacement->ReadTrusted());
    // A new CA that the folder does not trust yet was copied here, or its creation was interrupted.
    if (const std::string next = FirstIdOf(replacement->ReadNew());
        authority.trusted.contains(next)) {
      authority.next = next;
      authority.has_issued = replacement->has_issued();
    }
  }
  return authorities;
}

Result<Credentials> RequestCredentials(Connections& connections, const std::string& cluster,
                                       const Machine& machine) {
  HF_ASSIGN_OR_RETURN(cluster::ControlClient * client, connections.ReachSupervisors(cluster));
  HF_ASSIGN_OR_RETURN(const cluster::MachineCertificates current, client->GetCertificates(machine));
  HF_ASSIGN_OR_RETURN(const TierFiles tier, RequestTierFiles(*client, machine));
  const cluster::AdminFolder folder = connections.FolderOf(cluster);
  const CaReplacement api(folder, cluster::kApiAuthority);
  Credentials credentials{.node = TrustOf(current.node, current.node_ca),
                          .tier = {},
                          .has_own_node_ca = !cluster::IsIssuedByHoldfast(current.node),
                          .has_external_tier = tier.is_region && cluster.empty(),
                          .has_old_api_certificate = api.HasOldApiCertificate(current.api),
                          .needs_api_keys = api.NeedsApiKeys(machine, current)};
  if (IsRegion(cluster)) {
    credentials.tier = TrustOf(tier.certificate, tier.authorities);
  }
  return credentials;
}

Result<CredentialTexts> PrepareCredentials(Connections& connections, const std::string& cluster,
                                           const InstallCredentials& step) {
  if (step.stage == CaStage::kNone) {
    return CredentialTexts();
  }
  const cluster::AdminFolder folder = connections.FolderOf(cluster);
  HF_ASSIGN_OR_RETURN(const cluster::Manifest manifest, folder.ReadManifest());
  HF_ASSIGN_OR_RETURN(cluster::ControlClient * client, connections.ReachSupervisors(cluster));
  HF_ASSIGN_OR_RETURN(const auto current, client->GetCertificates(step.machine));
  const bool is_for_api = step.stage == CaStage::kHasNewApiKeys;
  const CaReplacement own(
      folder, is_for_api ? cluster::kApiAuthority : folder.authorities().node_authority());
  HF_RETURN_IF_ERROR(CheckBegun(own));
  const bool keeps_old = step.stage < CaStage::kRefusesOld;
  Result<CredentialTexts> files = is_for_api || step.stage == CaStage::kHasNewKeys
                                      ? own.PlanKeys(manifest, step.machine, current)
                                      : own.PlanTrust(step.machine, current, keeps_old);
  const FolderReplacement global(connections, cluster::kGlobalAuthority);
  if (!files.ok() || is_for_api || !IsRegion(cluster) || !global->has_begun()) {
    return files;
  }
  HF_ASSIGN_OR_RETURN(const TierFiles tier, RequestTierFiles(*client, step.machine));
  HF_ASSIGN_OR_RETURN(CredentialTexts more,
                      global->PlanTierFiles(folder, step.machine, tier.authorities,
                                            step.stage >= CaStage::kHasNewKeys, keeps_old));
  files->merge(more);
  return files;
}

}  // namespace holdfast::admin
