// The folder to which `holdfast identity` writes the profile of an identity. A new token is saved
// before the service hears of it, so a command that was interrupted can be repeated.
#pragma once

#include <string>
#include <utility>

#include "common/cmdline/command_line.h"
#include "service/cluster/supervisor/files.h"

namespace holdfast::cli {

class IdentityProfile {
 public:
  // Without `folder`, the profile is among the clients in an administrator's folder, or else in the
  // current directory. Fails if the folder has anything but a profile of this identity.
  static Result<IdentityProfile> Open(const Connection& connection, const std::string& name,
                                      const std::string& folder);
  // After an import, this takes over the identity's folder from `holdfast cluster init`, if any.
  static Status Adopt(const Connection& connection, const std::string& name);

  const cluster::Path& folder() const { return folder_; }
  cluster::Path token_file() const { return folder_ / "token"; }

  // Returns the token that an interrupted command has saved, or else saves a new one.
  Result<std::string> PrepareToken() const;
  // Call this when the service has accepted the token, which may be empty. Apart from the token,
  // files that exist stay as they are.
  Status Commit(const Connection& connection, const std::string& token) const;
  // Call this when the service has refused the token.
  void Abort() const;

 private:
  IdentityProfile(cluster::Path folder, std::string name)
      : folder_(std::move(folder)), name_(std::move(name)) {}

  cluster::Path folder_;
  std::string name_;
};

}  // namespace holdfast::cli
