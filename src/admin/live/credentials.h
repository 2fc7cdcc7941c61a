// Translates between the certificates of folders and machines, and what the planners know of them.
#pragma once

#include <map>
#include <string>

#include "admin/live/connections.h"
#include "admin/plan/step.h"
#include "service/cluster/setup/ca_replacement.h"

namespace holdfast::admin {

// The folder's part in replacing the CA of this name.
class FolderReplacement {
 public:
  FolderReplacement(const Connections& connections, const std::string& name);
  FolderReplacement(const FolderReplacement&) = delete;
  FolderReplacement& operator=(const FolderReplacement&) = delete;

  const cluster::CaReplacement* operator->() const { return &replacement_; }

 private:
  const cluster::AdminFolder folder_;
  const cluster::CaReplacement replacement_;
};

std::map<std::string, FolderAuthority> ReadAuthorities(const Connections& connections);

Result<Credentials> RequestCredentials(Connections& connections, const std::string& cluster,
                                       const Machine& machine);
// Returns the files that bring the machine to the stage, and puts them into its folder too.
Result<cluster::CredentialTexts> PrepareCredentials(Connections& connections,
                                                    const std::string& cluster,
                                                    const InstallCredentials& step);

// Returns the text of a setting, without its quotes, or an empty string.
std::string FindSetting(const cluster::TextMap& values, const std::string& key);

}  // namespace holdfast::admin
