#include "service/rights/log_identities.h"

#include <algorithm>
#include <utility>

#include "common/base/errors.h"
#include "service/core/identities/identities.h"
#include "service/core/machine.h"

namespace holdfast::auth {
namespace {

const KnownIdentity* FindTable(const FileIdentities& files, const std::string& name) {
  const auto found = std::ranges::find_if(
      files.in_use, [&](const KnownIdentity& one) { return one.caller.principal == name; });
  return found == files.in_use.end() ? nullptr : &*found;
}

bool IsUnlimitedAdmin(const KnownIdentity& identity) {
  return identity.caller.role == Role::kAdmin && identity.caller.namespaces.empty();
}

Status CheckImport(const Directory& directory, const FileIdentities& files,
                   const std::string& name) {
  const KnownIdentity* table = FindTable(files, name);
  if (table == nullptr) {
    // The log responds to a repetition. If it has no such name, the import would have no limits.
    return directory.IsInLog(name)
               ? Status()
               : NotFoundError("the configuration file of this node has no identity " + name);
  }
  if (IsUnlimitedAdmin(*table) && std::ranges::count_if(files.in_use, IsUnlimitedAdmin) == 1) {
    return UnsupportedError(name +
                            " is the last administrator in the configuration file, which is the "
                            "only way in without a quorum");
  }
  return {};
}

}  // namespace

void FollowLog(const core::Machine& machine, bool follows, Directory& directory) {
  const core::Identities& identities = machine.identities();
  if (identities.revision() > directory.revision()) {
    std::vector<LoggedIdentity> changes;
    for (const core::IdentityRecord& record : identities.ChangedSince(directory.revision())) {
      const core::IdentityRights& rights = record.rights;
      KnownIdentity identity{{record.name, rights.role, rights.namespaces, rights.allow,
                              rights.scripts, rights.any_address},
                             {}};
      for (const core::IdentityToken& token : record.tokens) {
        identity.tokens.push_back(token.hash);
      }
      changes.push_back({std::move(identity), record.removed, record.imported_from});
    }
    directory.ApplyLog(std::move(changes), identities.revision());
  }
  directory.SetFollowsLog(follows);
}

Status CheckAgainstFile(const Authenticator& authenticator, const core::ChangeIdentity& change) {
  const std::shared_ptr<const FileIdentities> files = authenticator.directory().file_identities();
  if (std::ranges::none_of(files->in_use, IsUnlimitedAdmin)) {
    return UnsupportedError(
        "only the configuration file turns authentication on: add an [[identity]] table with "
        "role = \"admin\" and without namespaces, and restart the server");
  }
  if (change.action == core::IdentityAction::kImport) {
    return CheckImport(authenticator.directory(), *files, change.name);
  }
  // A revocation from another cluster must not fail as a whole over one token. A token in a file
  // stays valid until it is deleted there.
  if (change.action == core::IdentityAction::kRevokeTokens) {
    return {};
  }
  if (FindTable(*files, change.name) != nullptr) {
    return AlreadyExistsError("the identity " + change.name +
                              " is in the configuration file: change it there, or move it into the "
                              "log with `holdfast identity import`");
  }
  for (const KnownIdentity& table : files->in_use) {
    if (std::ranges::find_first_of(table.tokens, change.tokens) != table.tokens.end()) {
      return AlreadyExistsError("that token belongs to an identity in the configuration file");
    }
  }
  if (change.MayCreate() && change.tokens.empty() && !authenticator.accepts_certificates()) {
    return InvalidArgument(
        "token", "token or token_sha256, or tls.client_ca",
        "the identity needs a token, because client certificates are not enabled");
  }
  return {};
}

void CompleteImport(const Directory& directory, core::ChangeIdentity& change) {
  const std::shared_ptr<const FileIdentities> files = directory.file_identities();
  if (const KnownIdentity* table = FindTable(*files, change.name)) {
    const Caller& caller = table->caller;
    change.rights = {caller.role, caller.namespaces, caller.allow, caller.scripts,
                     caller.any_address};
    change.tokens = table->tokens;
    change.imported_from = table->Digest();
  }
}

}  // namespace holdfast::auth
