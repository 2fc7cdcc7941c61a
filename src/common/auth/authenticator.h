// Finds out who a caller is. A caller is either an identity with a bearer token, or the subject of
// a TLS client certificate (its one SAN URI, or else its common name). If neither is configured,
// every caller is `anonymous`. A wrong token is always refused, never ignored.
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
  bool is_local = false;  // The client has this machine's loopback address. See `local_admin`.
};

struct AuthenticatorOptions {
  std::vector<Identity> identities;
  bool client_certificates = false;  // Whether the listener verifies client certificates.
  bool loopback = true;              // Anonymous callers of a loopback listener are administrators.
  bool passes_on = false;            // An agent admits everybody and lets the service decide.
  bool anonymous_any_address = false;  // The value of `any_address` for anonymous callers.
  bool local_admin = false;  // Anonymous callers whose credentials are local are administrators.
  bool requires_identity = false;  // Whether a certificate is refused if no identity has its name.
  bool awaits_tokens = false;      // Whether Create accepts token files that cannot be read.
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

  // Whether Credentials::is_local has an effect. This never changes.
  bool admits_local_admin() const { return options_.local_admin; }

  // Fails with kUnauthenticated if a credential is missing or wrong, and with kUnavailable if this
  // node cannot tell.
  Result<std::shared_ptr<const Caller>> Authenticate(const Credentials& credentials) const;

 private:
  Authenticator(AuthenticatorOptions options, std::shared_ptr<Directory> directory);
  // It fails only if nothing has changed. `problem` names a token file that cannot be read.
  Status Load(std::vector<Identity> tables, Status& problem);

  AuthenticatorOptions options_;
  std::shared_ptr<Directory> directory_;
  std::vector<KnownIdentity> loaded_;        // What the files had when they were last readable.
  std::shared_ptr<const Caller> anonymous_;  // It is null if callers must authenticate.
  std::shared_ptr<const Caller> local_;      // It is set whenever `anonymous_` is.
};

}  // namespace holdfast::auth
