// A model of the identities in one cluster's log, as its API shows them.
#pragma once

#include <string>
#include <vector>

#include "admin/plan/step.h"

namespace holdfast::admin {

class ModelIdentities {
 public:
  Result<client::IdentityResult> Change(const ChangeIdentity& change, WallTime now);
  void Revoke(const std::vector<std::string>& hashes);
  Identities List(const Needs& needs) const;

  bool Accepts(const std::string& hash) const;
  bool HasRevoked(const std::string& hash) const;

 private:
  Status Edit(const ChangeIdentity& change, client::IdentityInfo& identity) const;

  IdentityList list_;
  std::vector<std::string> revoked_;
};

}  // namespace holdfast::admin
