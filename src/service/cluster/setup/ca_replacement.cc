#include "service/cluster/setup/ca_replacement.h"

#include <algorithm>
#include <set>

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "service/cluster/setup/folder_texts.h"

namespace holdfast::cluster {
namespace {

// Returns the certificates of `bundle` that are not in `unwanted`.
std::string WithoutCertificates(const std::string& bundle, const std::string& unwanted) {
  const std::vector<std::string> dropped = tls::SplitCertificates(unwanted);
  std::string text;
  for (const std::string& certificate : tls::SplitCertificates(bundle)) {
    text += std::ranges::count(dropped, certificate) == 0 ? certificate : "";
  }
  return text;
}

}  // namespace

std::string MergeCertificates(const std::string& bundle, const std::string& more) {
  const char* separator = bundle.empty() || bundle.ends_with('\n') ? "" : "\n";
  return bundle + separator + WithoutCertificates(more, bundle);
}

Result<std::vector<Path>> CaReplacement::ListClientFiles() const {
  HF_ASSIGN_OR_RETURN(const std::vector<Path> homes, folder_.ListHomes());
  HF_ASSIGN_OR_RETURN(const std::vector<AdminFolder> clusters, folder_.ListClusters());
  std::set<Path> profiles(homes.begin(), homes.end());
  for (const AdminFolder& cluster : clusters) {
    for (const Path& home : homes) {
      profiles.insert(cluster.ProfileIn(home));
    }
  }
  std::vector<Path> paths;
  for (const Path& profile : profiles) {
    if (name_ == kApiAuthority && Exists(profile / "ca.pem")) {
      paths.push_back(profile / "ca.pem");
    }
  }
  return paths;
}

std::string CaReplacement::ReadOld() const {
  std::string old;
  for (const std::string& certificate : tls::SplitCertificates(ReadOrEmpty(current_path()))) {
    old += IsIssuedByHoldfast(certificate) && certificate != ReadNew() ? certificate : "";
  }
  return old;
}

// The workstation's own file comes last, so the others are done once it has the new CA.
Status CaReplacement::Trust(const std::string& authorities) const {
  HF_ASSIGN_OR_RETURN(std::vector<Path> paths, ListClientFiles());
  paths.push_back(current_path());
  for (const Path& path : paths) {
    HF_ASSIGN_OR_RETURN(const std::string text, ReadSmallFile(path));
    HF_RETURN_IF_ERROR(StoreFile(path, MergeCertificates(text, authorities)));
  }
  return {};
}

Status CaReplacement::Begin() const {
  HF_RETURN_IF_ERROR(folder_.NextAuthority(name_).CreateIfMissing(name_));
  return Trust(ReadNew());
}

Status CaReplacement::SwitchOwnCertificate(const Manifest& manifest) const {
  return folder_.NextAuthority(name_).WriteOwnCertificate(manifest, next_);
}

Result<CredentialTexts> CaReplacement::PlanTrust(const Machine& machine,
                                                 const MachineCertificates& current,
                                                 bool keeps_old) const {
  const std::string wanted = MergeCertificates(ReadNew(), keeps_old ? current.node_ca : "");
  HF_RETURN_IF_ERROR(
      StoreFile(folder_.FolderOf(machine) / kCredentialsName / "node-ca.pem", wanted));
  return wanted == current.node_ca ? CredentialTexts() : CredentialTexts{{"node-ca.pem", wanted}};
}

Result<CredentialTexts> CaReplacement::PlanTierFiles(const AdminFolder& region,
                                                     const Machine& machine,
                                                     const std::string& current, bool has_new_keys,
                                                     bool keeps_old) const {
  CredentialTexts files;
  if (has_new_keys) {
    HF_ASSIGN_OR_RETURN(files, folder_.NextAuthority(name_).PrepareTierCredentials(
                                   region.region(), region.tier_key_path()));
  }
  files["global-ca.pem"] = MergeCertificates(ReadNew(), keeps_old ? current : "");
  for (const auto& [name, text] : files) {
    HF_RETURN_IF_ERROR(StoreFile(region.FolderOf(machine) / kCredentialsName / name, text));
  }
  return files;
}

bool CaReplacement::HasOldApiCertificate(const std::string& chain) const {
  return tls::IsSignedBy(chain, ReadOld());
}

// `init` may have issued the folder's certificate again since the machine got its new one.
bool CaReplacement::NeedsApiKeys(const Machine& machine, const MachineCertificates& current) const {
  return HasOldApiCertificate(
      tls::IsSignedBy(current.api, ReadNew())
          ? ReadOrEmpty(folder_.FolderOf(machine) / kCredentialsName / "api.pem")
          : current.api);
}

Result<CredentialTexts> CaReplacement::PlanKeys(const Manifest& manifest, const Machine& machine,
                                                const MachineCertificates& current) const {
  const bool is_node = name_ != kApiAuthority;
  const Path folder = folder_.FolderOf(machine) / kCredentialsName;
  if (is_node ? tls::IsSignedBy(current.node, ReadNew()) : !NeedsApiKeys(machine, current)) {
    return CredentialTexts();
  }
  const std::vector<std::string> names =
      is_node ? std::vector<std::string>{"node.key", "node.pem"}
              : std::vector<std::string>{"api-ca.pem", "api-issuer.key", "api-issuer.pem",
                                         "api.key", "api.pem"};
  if (const std::string stored = ReadOrEmpty(folder / names.back());
      !tls::IsSignedBy(stored, ReadNew())) {
    if (!is_node && !stored.empty() && !HasOldApiCertificate(stored)) {
      return AlreadyExistsError(
          (folder / names.back()).string() +
          " is from another CA, unlike the machine's; install it or move it away");
    }
    for (const std::string& name : names) {
      HF_RETURN_IF_ERROR(RemoveFile(folder / name));
    }
    const Authorities next = folder_.NextAuthority(name_);
    HF_RETURN_IF_ERROR(is_node ? next.WriteNodeCertificate(manifest, machine)
                               : next.WriteApiCertificate(manifest, machine));
  }
  CredentialTexts files;
  for (const std::string& name : names) {
    HF_ASSIGN_OR_RETURN(files[name], ReadSmallFile(folder / name));
  }
  return files;
}

Status CaReplacement::Finish() const {
  const std::string old = ReadOld();
  HF_ASSIGN_OR_RETURN(const std::vector<Path> paths, ListClientFiles());
  for (const Path& path : paths) {
    HF_RETURN_IF_ERROR(StoreFile(path, WithoutCertificates(ReadOrEmpty(path), old)));
  }
  for (const char* name : {"control.key", "control.pem"}) {
    if (Exists(next_ / name)) {
      HF_RETURN_IF_ERROR(StoreFile(folder_.control_path() / name, ReadSmallFile(next_ / name)));
    }
  }
  HF_ASSIGN_OR_RETURN(const std::vector<AdminFolder> clusters, folder_.ListClusters());
  for (const AdminFolder& cluster : clusters) {
    if (cluster.authorities().node_authority() == name_) {
      HF_RETURN_IF_ERROR(RemoveAll(cluster.invited_path()));
    }
  }
  for (const std::string& name : {name_ + "-ca.key", name_ + "-ca.pem"}) {
    HF_RETURN_IF_ERROR(StoreFile(folder_.root() / "ca" / name, ReadSmallFile(next_ / name)));
  }
  // Half of the folder must never look like a replacement that has just begun.
  const Path finished = folder_.root() / "ca/finished";
  HF_RETURN_IF_ERROR(RemoveAll(finished));
  HF_RETURN_IF_ERROR(Move(next_, finished));
  return RemoveAll(finished);
}

}  // namespace holdfast::cluster
