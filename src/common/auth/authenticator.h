// Finds out who a caller is. A caller is either an identity with a bearer token, or the subject of
// a TLS client certificate (its one SAN URI, or else its common name). If neither is configured,
// every caller is `anonymous`, and only root and the program's own account are administrators. A
// wrong token is always refused, never ignored.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "common/auth/directory.h"
#include "holdfast/result.h"

namespace holdfast::auth {

// The principal of a caller at an agent, until the service has identified the caller.
inline constexpr std::string_view kBehindAgent = "(behind this agent)";

// The credentials that a connection and its request present.
struct Credentials {
  std::string_view authorization;             // The Authorization header, or empty.
  std::vector<std::string> certificate_uris;  // The SAN URIs of a verified client certificate.
  std::string certificate_name;               // The common name of that certificate.
  // Whether root or this program's own account has sent the request, without a proxy.
  bool is_own_account = false;
  // Whether the request qualifies for AuthenticatorOptions::local_admin.
  bool is_local = false;
};

struct AuthenticatorOptions {
  std::vector<Identity> identities;
  bool client_certificates = false;    // Whether the listener verifies client certificates.
  bool loopback = true;                // Elsewhere, every anonymous caller is a user.
  bool passes_on = false;              // An agent admits everybody and lets the service decide.
  bool anonymous_any_address = false;  // The value of `any_address` for anonymous callers.
  bool local_admin = false;  // Anonymous callers whose credentials are local are administrators.
  // Whether a certificate is refused if there are identities, and none of them has its name.
  bool requires_identity = true;
  bool awaits_tokens = false;  // Whether Create accepts token files that cannot be read.
  // It runs whenever the token files have been read. See TokenMemory::Apply.
  std::function<std::vector<std::string>(std::vector<KnownIdentity>&)> remove_revoked = {};
};

// Thread-safe, except that only one thread at a time may reload it.
class Authenticator {
 public:
  // Reads the token files. A kInvalidArgument error names the identity.
  static Result<Authenticator> Create(const AuthenticatorOptions& options);
  // Reads the token files again. An identity whose files cannot be read keeps its tokens.
  Status Reload();
  // Does the same for other tables. If those are invalid, nothing changes. Neither they nor the
  // current ones may be empty, because the listeners were checked with those.
  Status ReplaceIdentities(std::vector<Identity> tables);
  // Returns an authenticator for another listener, with the same directory.
  Authenticator ForListener(bool loopback) const;

  Directory& directory() const { return *directory_; }
  bool accepts_certificates() const { return options_.client_certificates; }

  // Whether every caller is anonymous, so that credentials need not be checked. This never changes.
  bool IsOpen() const { return anonymous_ != nullptr; }

  // Fails with kUnauthenticated if a credential is missing or wrong, and with kUnavailable if this
  // node cannot tell.
  Result<std::shared_ptr<const Caller>> Authenticate(const Credentials& credentials) const;

 private:
  // The names of the certificates whose refusal has been logged.
  struct RefusedNames;

  Authenticator(AuthenticatorOptions options, std::shared_ptr<Directory> directory,
                std::shared_ptr<RefusedNames> refused_names);
  // It fails only if nothing has changed. `problem` names a token file that cannot be read.
  Status Load(std::vector<Identity> tables, Status& problem);
  Result<std::shared_ptr<const Caller>> AuthenticateCertificate(const std::string& name) const;

  AuthenticatorOptions options_;
  std::shared_ptr<Directory> directory_;
  std::shared_ptr<RefusedNames> refused_names_;
  std::vector<KnownIdentity> loaded_;            // What the files had when they were last readable.
  std::shared_ptr<const Caller> anonymous_;      // It is null if callers must authenticate.
  std::shared_ptr<const Caller> administrator_;  // It is set whenever `anonymous_` is.
};

}  // namespace holdfast::auth
