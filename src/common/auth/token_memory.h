// What a node remembers about the identities in its configuration, so that an old copy of its files
// undoes no revocation. It does no I/O. docs/internals/formats/etcd.md has the format.
#pragma once

#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/identity.h"
#include "holdfast/result.h"

namespace holdfast::auth {

class TokenMemory {
 public:
  static constexpr std::size_t kRevokedMax = 10'000;
  static constexpr const char* kFileName = "tokens";  // The file is in the data directory.

  // A kCorrupt error names the line.
  static Result<TokenMemory> Parse(std::string_view text);
  std::string Format() const;

  // Takes the revoked tokens out of `identities`, and returns the names that had one. An identity
  // that has only such tokens keeps its newer ones, because its file is an old copy. Every other
  // token that has disappeared is revoked from now on.
  std::vector<std::string> Apply(std::vector<KnownIdentity>& identities);

  // Returns the oldest first.
  std::vector<TokenHash> ListRevoked() const;
  // Adds revocations that a backup knows.
  void Revoke(const std::vector<TokenHash>& tokens);

  // The names of the configuration that the log has too.
  const std::set<std::string>& replaced() const { return replaced_; }
  void set_replaced(const std::set<std::string>& names) { replaced_ = names; }

 private:
  struct Entry {
    TokenHash token{};
    std::string owner;  // The name of its identity. It is empty once the token is revoked.
  };

  // Returns whether the identity had such a token.
  bool RemoveRevoked(KnownIdentity& identity) const;

  std::vector<Entry> entries_;  // They are in the order in which the tokens first appeared.
  std::set<std::string> replaced_;
};

}  // namespace holdfast::auth
