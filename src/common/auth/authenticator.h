// Finds out who a caller is. A caller is either an identity of the configuration with a bearer
// token, or the subject of a TLS client certificate (its one SAN URI, or else its common name). If
// neither is configured, every caller is `anonymous`. A wrong token is always refused, never
// ignored.
#pragma once

#include <array>
#include <atomic>
#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "holdfast/result.h"

namespace holdfast::auth {

// A reader may read but not change anything.
enum class Role : std::uint8_t { kReader, kUser, kAdmin };

// What an identity may do with the resources whose names begin with `prefix`.
struct Right {
  std::string prefix;
  bool locks = true;  // If false, the identity may only read them.
  bool operator==(const Right&) const = default;
};

struct Caller {
  std::string principal;
  Role role = Role::kUser;
  std::vector<std::string> namespaces;  // The namespaces that it may use. Empty means all.
  std::vector<Right> allow;             // The resources that it may use. Empty means all.
  bool scripts = true;                  // Whether it may send the Lua scripts of Redis locks.
  // Whether it may delete its Redis locks from another address than the one that took them.
  bool any_address = false;
  std::string authorization = {};  // Only an agent keeps this header, to pass it on.
};

// The principal of a caller at an agent, until the service has identified the caller.
inline constexpr std::string_view kBehindAgent = "(behind this agent)";

// One [[identity]] table of the configuration. An identity without a token assigns its role and
// namespaces to the client certificate of that name.
struct Identity {
  std::string name;
  Role role = Role::kUser;
  // Any of the tokens is accepted, so that one can be replaced while another is in use.
  std::vector<std::string> token_sha256;  // Each has 64 hexadecimal digits.
  std::vector<std::string> token_file;    // Each file has one token per line.
  std::vector<std::string> namespaces;
  std::vector<Right> allow;
  bool scripts = true;
  bool any_address = false;
  bool operator==(const Identity&) const = default;
};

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
};

// Thread-safe.
class Authenticator {
 public:
  // Reads the token files. A kInvalidArgument error names the identity.
  static Result<Authenticator> Create(const AuthenticatorOptions& options);
  // Reads the token files again. An identity whose files cannot be read keeps its tokens.
  Status Reload();
  // The number of reloads that have taken a token away from an identity. When it rises, whatever
  // was authenticated earlier and is still open must be authenticated again.
  std::uint64_t revocations() const { return table_->load()->revocations; }

  // Whether every caller is anonymous, so that credentials need not be checked. This never changes.
  bool IsOpen() const { return open_; }

  // Whether Credentials::is_local has an effect. This never changes.
  bool admits_local_admin() const { return options_.local_admin; }

  // Fails with kUnauthenticated if a credential is missing or wrong.
  Result<std::shared_ptr<const Caller>> Authenticate(const Credentials& credentials) const;

 private:
  using Digest = std::array<std::uint8_t, 32>;
  struct Bearer {
    Digest token_sha256{};
    std::shared_ptr<const Caller> caller;
  };

  struct Table {
    std::vector<Bearer> bearers;
    std::map<std::string, std::shared_ptr<const Caller>, std::less<>> by_name;
    std::shared_ptr<const Caller> anonymous;  // It is null if callers must authenticate.
    std::shared_ptr<const Caller> local;      // It is set whenever `anonymous` is.
    std::uint64_t revocations = 0;
  };

  Authenticator() = default;
  // An identity whose files cannot be read keeps the tokens that it has in `old`, if there is one;
  // `problem` says why.
  static Result<std::shared_ptr<const Table>> MakeTable(const AuthenticatorOptions& options,
                                                        const Table* old, Status& problem);
  static Result<std::shared_ptr<const Caller>> FromBearer(const Table& table,
                                                          std::string_view authorization);
  static Result<std::shared_ptr<const Caller>> FromCertificate(const Table& table,
                                                               const Credentials& credentials);

  AuthenticatorOptions options_;
  bool open_ = false;
  std::unique_ptr<std::atomic<std::shared_ptr<const Table>>> table_;
};

}  // namespace holdfast::auth
