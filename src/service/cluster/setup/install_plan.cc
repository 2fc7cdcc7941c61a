#include "service/cluster/setup/install_plan.h"

#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "common/tls/certificates.h"
#include "service/cluster/setup/folder_texts.h"
#include "service/cluster/setup/token_lists.h"
#include "service/cluster/supervisor/renewals.h"

namespace holdfast::cluster {
namespace {

std::string CredentialOf(const TextMap& files, const std::string& name) {
  return FindText(files, Path(kCredentialsName) / name).value_or("");
}

TokenHashes HashesOnlyIn(const std::string& list, const std::string& other) {
  return HashesOf(AddTokens("", list, HashesOf(other)));
}

// Regions share their CAs, and a machine that is renamed gets new keys.
bool IsOfAnotherCluster(const InstallSources& sources) {
  const std::string certificate = CredentialOf(sources.folder, "node.pem");
  const std::string authority = CredentialOf(sources.machine, "node-ca.pem");
  const std::string admins = CredentialOf(sources.folder, "admin.token");
  if (certificate.empty() || authority.empty() ||
      tls::HaveSameKey(certificate, CredentialOf(sources.machine, "node.pem"))) {
    return false;
  }
  return !tls::IsSignedBy(certificate, authority) ||
         (!admins.empty() &&
          HashesOnlyIn(admins, CredentialOf(sources.machine, "admin.token")) == HashesOf(admins));
}

Error UnclearChange(const std::string& what) {
  return AlreadyExistsError(what +
                            " differs from the folder's, and may have been changed on this "
                            "machine; make them agree, and repeat the command");
}

Result<std::string> MergeCredential(const std::string& name, const InstallSources& sources,
                                    WallTime now) {
  const std::string& wanted = sources.folder.at(name);
  const std::string own = FindText(sources.machine, name).value_or(wanted);
  const std::string last = FindText(sources.last, name).value_or("");
  const bool has_tokens = name.ends_with(kTokenSuffix);
  if (IsRenewalOf(own, wanted, now)) {
    return own;
  }
  if (own == wanted || own == last || IsRenewalOf(wanted, own, now)) {
    return wanted;
  }
  if (has_tokens && (!last.empty() || HashesOnlyIn(wanted, own).empty())) {
    return RemoveTokens(AddTokens(own, wanted, HashesOf(last)), HashesOnlyIn(last, wanted));
  }
  // The folder's certificate may be renewed after the machine has got one of the user's own.
  if (wanted == last || IsRenewalOf(wanted, last, now)) {
    return own;
  }
  return UnclearChange(name);
}

// Without the last folder, nothing says on which side a right was taken away. So only identities
// that the machine has never had may differ.
Status CheckSameRights(const TextMap& own, const TextMap& wanted, const TextMap& machine) {
  for (const std::string& key : DifferingKeys(own, wanted)) {
    const std::string table = key.substr(0, key.rfind('.'));
    const std::string tokens = table.substr(table.find('.') + 1) + kTokenSuffix;
    if (key.starts_with("identity.") &&
        (own.contains(table + ".name") || !CredentialOf(machine, tokens).empty())) {
      return UnclearChange(key);
    }
  }
  return {};
}

// Each command that writes a folder issues its certificates again, so they tell its age.
Status CheckNotOutdated(const InstallSources& sources, WallTime now) {
  if (!IsRenewalOf(CredentialOf(sources.last, "node.pem"), CredentialOf(sources.folder, "node.pem"),
                   now)) {
    return {};
  }
  for (const auto& [name, text] : sources.folder) {
    if ((name == kConfigName || name.ends_with(kTokenSuffix)) &&
        FindText(sources.last, name) != text) {
      return AlreadyExistsError(
          "it was installed from a newer folder, and this one would undo changes of " + name);
    }
  }
  return {};
}

}  // namespace

Result<FolderPlan> PlanInstall(const InstallSources& sources, WallTime now) {
  FolderPlan plan{sources.folder, {}};
  const std::string config = FindText(sources.machine, kConfigName).value_or("");
  HF_ASSIGN_OR_RETURN(const TextMap own, ParseSettings(config));
  HF_ASSIGN_OR_RETURN(const TextMap wanted, ParseSettings(sources.folder.at(kConfigName)));
  // The regions of one global cluster share their tokens too.
  const bool is_of_another_region = own.contains("global.follow_voters") &&
                                    wanted.contains("global.region") &&
                                    FindText(own, "global.region") != wanted.at("global.region");
  if (is_of_another_region || IsOfAnotherCluster(sources)) {
    return AlreadyExistsError(
        "it belongs to another cluster than the folder; to reuse this machine, stop the service, "
        "and move this directory and its data away");
  }
  HF_RETURN_IF_ERROR(CheckNotOutdated(sources, now));
  // The configuration of a single server is replaced.
  if (own.contains("cluster.nodes")) {
    const std::string last = FindText(sources.last, kConfigName).value_or("");
    HF_RETURN_IF_ERROR(last.empty() ? CheckSameRights(own, wanted, sources.machine) : Status());
    HF_RETURN_IF_ERROR(plan.MergeEdits(last, config));
  }
  for (auto& [name, text] : plan.files) {
    if (name == kConfigName) {
      continue;
    }
    HF_ASSIGN_OR_RETURN(text, MergeCredential(name, sources, now));
    if (text != sources.folder.at(name)) {
      plan.notes.push_back("kept the changes of " + name);
    }
  }
  return plan;
}

}  // namespace holdfast::cluster
