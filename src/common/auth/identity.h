// Identities as the configuration describes them, and as a server knows them.
#pragma once

#include <string>
#include <vector>

#include "common/base/access.h"
#include "common/base/id.h"
#include "holdfast/result.h"

namespace holdfast::auth {

struct Caller {
  std::string principal;
  Role role = Role::kUser;
  std::vector<std::string> namespaces;  // The namespaces that it may use. Empty means all.
  std::vector<Right> allow;             // The resources that it may use. Empty means all.
  bool scripts = true;                  // Whether it may send the Lua scripts of Redis locks.
  // Whether it may delete its Redis locks from another address than the one that took them.
  bool any_address = false;
  std::string authorization = {};  // Only an agent keeps this header, to pass it on.
  // Whether its rights come from the log, or from the absence of its name there.
  bool depends_on_log = false;
  // Whether it is anonymous on a loopback listener, and not known to be root or the program's own
  // account. It has the role `user`, and no more than a shop's checkout needs at the order service.
  bool is_other_account = false;

  // Whether both have the same name and the same rights, wherever they come from.
  bool IsEquivalentTo(const Caller& other) const;
};

// Returns the refusal of something that only an administrator may do. For an anonymous caller, it
// says how to become one.
Error NotAdministratorError(const Caller& caller);

template <typename A>
void Archive(A& a, Caller& caller) {
  a(caller.principal, caller.role, caller.namespaces, caller.allow, caller.scripts,
    caller.any_address);
}

// One [[identity]] table of the configuration. An identity without a token assigns its role and
// namespaces to the client certificate of that name.
struct Identity {
  std::string name;
  Role role = Role::kUser;
  // Any of the tokens is accepted, so that one can be replaced while another is in use.
  std::vector<std::string> token_sha256;  // Each has 64 hexadecimal digits.
  std::vector<std::string> token_file;    // Each file has one token or hash per line.
  std::vector<std::string> namespaces;
  std::vector<Right> allow;
  bool scripts = true;
  bool any_address = false;
  bool operator==(const Identity&) const = default;
};

// An identity with the hashes of its tokens.
struct KnownIdentity {
  Caller caller;
  std::vector<TokenHash> tokens;

  // The digest covers the name, the rights and the tokens, but not the order of their lists.
  Id128 Digest() const;
};

// Checks the tables, and reads their token files. A kInvalidArgument error names the identity. One
// whose files cannot be read keeps the tokens that it has in `previous`, and `problem` says why.
Result<std::vector<KnownIdentity>> LoadIdentities(const std::vector<Identity>& tables,
                                                  bool client_certificates,
                                                  const std::vector<KnownIdentity>& previous,
                                                  Status& problem);

}  // namespace holdfast::auth
