// Who calls. Three ways to be somebody: a static bearer identity of the
// configuration, a TLS client certificate (its one SAN URI, else its common name), or, if neither
// is configured, `anonymous`. A credential that is presented must be right: a wrong token is
// refused, never ignored.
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

// A reader looks and changes nothing.
enum class Role : std::uint8_t { kReader, kUser, kAdmin };

// What an identity may do with the resources whose names begin with `prefix`.
struct Right {
  std::string prefix;
  bool locks = true;  // else it may only look at them
  bool operator==(const Right&) const = default;
};

struct Caller {
  std::string principal;
  Role role = Role::kUser;
  std::vector<std::string> namespaces;  // the only ones that it may use; empty: all
  std::vector<Right> allow;             // the only resources; empty: all
  bool scripts = true;                  // it may send the Lua scripts of Redis locks
  bool any_address = false;  // it may delete its Redis locks from another address than took them
  std::string authorization = {};  // only at an agent, which passes it on
};

// The principal of every caller of an agent, until the service has said who it is.
inline constexpr std::string_view kBehindAgent = "(behind this agent)";

// One [[identity]] of the configuration. Without a token it gives a certificate's principal its
// role and namespaces.
struct Identity {
  std::string name;
  Role role = Role::kUser;
  // Any of them will do, so that one can be replaced while the other is in use.
  std::vector<std::string> token_sha256;  // 64 hexadecimal digits each
  std::vector<std::string> token_file;    // files with one token in each line
  std::vector<std::string> namespaces;
  std::vector<Right> allow;
  bool scripts = true;
  bool any_address = false;
  bool operator==(const Identity&) const = default;
};

// What a connection and a call present.
struct Credentials {
  std::string_view authorization;             // the header; empty without one
  std::vector<std::string> certificate_uris;  // SAN URIs of a verified client certificate
  std::string certificate_name;               // its common name
};

struct AuthenticatorOptions {
  std::vector<Identity> identities;
  bool client_certificates = false;  // the listener verifies them
  bool loopback = true;              // of the listener: there, anonymous callers are administrators
  bool passes_on = false;            // of an agent: everybody gets in, and the service decides
};

// Any thread.
class Authenticator {
 public:
  // Reads the token files. kInvalidArgument names the identity.
  static Result<Authenticator> Create(const AuthenticatorOptions& options);
  // Reads them again. After an error that identity has the tokens that it had. Who is connected
  // keeps the rights that it came with.
  Status Reload();

  // Everybody is anonymous: credentials need not be looked at. Never changes.
  bool IsOpen() const { return open_; }

  // kUnauthenticated for a missing or wrong credential.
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
    std::shared_ptr<const Caller> anonymous;  // null: everybody must present something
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
