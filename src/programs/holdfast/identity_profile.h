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

  // Returns the path of the profile, or a pattern for those of all regions.
  std::string Describe(const Connection& connection) const;
  cluster::Path token_file() const { return folder_ / "token"; }

  // Returns the token that an interrupted command has saved, or else saves a new one.
  Result<std::string> PrepareToken() const;
  // Call this when the service has accepted the token, which may be empty. Apart from the token,
  // files that exist stay as they are. Unless the change `is_complete` in all regions, a repeated
  // command gets the same token.
  Status Commit(const Connection& connection, const std::string& token, bool is_complete) const;
  // Call this when the service has refused the token.
  void Abort() const;

 private:
  IdentityProfile(cluster::Path folder, std::string name)
      : folder_(std::move(folder)), name_(std::move(name)) {}

  Status WriteConnection(const Connection& connection, bool has_token) const;

  cluster::Path folder_;
  std::string name_;
};

}  // namespace holdfast::cli
