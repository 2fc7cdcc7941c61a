#include "common/auth/authenticator.h"

#include <algorithm>
#include <optional>
#include <utility>

#include <openssl/crypto.h>

#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/names.h"
#include "common/base/text_file.h"

namespace holdfast::auth {
namespace {

constexpr std::string_view kAnonymous = "anonymous";
constexpr std::string_view kBearer = "bearer ";
constexpr std::size_t kTokenBytesMin = 16;
constexpr std::size_t kTokenBytesMax = 4096;

using Digest = std::array<std::uint8_t, 32>;

// Names appear in logs, views and audit lines.
bool IsPrincipal(std::string_view name) {
  return !name.empty() && name.size() <= names::kPrincipalBytesMax &&
         std::all_of(name.begin(), name.end(), [](char c) { return c > ' ' && c <= '~'; });
}

Error BadIdentity(const Identity& identity, const std::string& limit, const std::string& message) {
  return InvalidArgument("identity", limit, "identity \"" + identity.name + "\": " + message);
}

// Reads one token per line, without the blanks that editors and shells leave around it.
Result<std::vector<std::string>> ReadTokens(const Identity& identity, const std::string& path) {
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) {
    return BadIdentity(identity, "a token_file that can be read", text.error().message);
  }
  std::vector<std::string> tokens = TokensOf(*text);
  if (tokens.empty()) {
    return BadIdentity(identity, "a token in token_file", path + " contains no token");
  }
  for (const std::string& token : tokens) {
    if (token.size() < kTokenBytesMin || token.size() > kTokenBytesMax) {
      return BadIdentity(identity, "16 .. 4096 bytes in token_file",
                         path + " has a line that is too short or too long to be a token");
    }
    // An HTTP header cannot carry other characters.
    if (!std::all_of(token.begin(), token.end(), [](char c) { return c >= ' ' && c <= '~'; })) {
      return BadIdentity(identity, "ASCII in token_file",
                         path + " has a token with non-ASCII characters");
    }
  }
  return tokens;
}

Status CheckIdentity(const Identity& identity) {
  if (!IsPrincipal(identity.name) || identity.name == kAnonymous) {
    return BadIdentity(identity, "1 .. 255 characters [!-~], not \"anonymous\"",
                       "the name is not valid");
  }
  for (const std::string& name : identity.namespaces) {
    const Status status = names::ValidateNamespace(name);
    if (!status.ok()) {
      return BadIdentity(identity, status.error().limit,
                         "namespaces contains the invalid name \"" + name + "\"");
    }
  }
  if (identity.role == Role::kAdmin && !identity.allow.empty()) {
    return BadIdentity(
        identity, "allow only for users and readers",
        "allow has no effect, because an administrator may do everything in its namespaces");
  }
  return {};
}

// Rights are compared with escaped names. A prefix that is not valid stays, and matches no name.
std::vector<Right> WithEscapedPrefixes(std::vector<Right> rights) {
  for (Right& right : rights) {
    right.prefix = EscapedLockPrefix(right.prefix);
  }
  return rights;
}

Result<std::vector<Digest>> DigestsOf(const Identity& identity) {
  std::vector<Digest> digests;
  for (const std::string& path : identity.token_file) {
    const auto tokens = ReadTokens(identity, path);
    if (!tokens.ok()) {
      return tokens.error();
    }
    for (const std::string& token : *tokens) {
      digests.push_back(HashOfLine(token));
    }
  }
  for (const std::string& text : identity.token_sha256) {
    const auto digest = ParseTokenHash(text);
    if (!digest.has_value()) {
      return BadIdentity(identity, "64 hexadecimal digits", "token_sha256 is not a SHA-256 hash");
    }
    digests.push_back(*digest);
  }
  return digests;
}

}  // namespace

Result<Authenticator> Authenticator::Create(const AuthenticatorOptions& options) {
  Status problem;
  auto table = MakeTable(options, nullptr, problem);
  if (!table.ok()) {
    return table.error();
  }
  Authenticator made;
  made.options_ = options;
  made.open_ = (*table)->anonymous != nullptr && !options.passes_on;
  made.table_ = std::make_unique<std::atomic<std::shared_ptr<const Table>>>(std::move(*table));
  return made;
}

Status Authenticator::Reload() {
  Status problem;
  const std::shared_ptr<const Table> old = table_->load();
  auto table = MakeTable(options_, old.get(), problem);
  if (!table.ok()) {
    return table.error();
  }
  table_->store(std::move(*table));
  return problem;
}

Result<std::shared_ptr<const Authenticator::Table>> Authenticator::MakeTable(
    const AuthenticatorOptions& options, const Table* old, Status& problem) {
  auto made = std::make_shared<Table>();
  for (const Identity& identity : options.identities) {
    const Status status = CheckIdentity(identity);
    if (!status.ok()) {
      return status.error();
    }
    const auto caller = std::make_shared<const Caller>(
        Caller{identity.name, identity.role, identity.namespaces,
               WithEscapedPrefixes(identity.allow), identity.scripts, identity.any_address});
    if (!made->by_name.emplace(identity.name, caller).second) {
      return BadIdentity(identity, "unique names; one identity can have several tokens",
                         "the name is used twice");
    }
    auto digests = DigestsOf(identity);
    if (!digests.ok() && old != nullptr) {
      problem = digests.error();
      digests = std::vector<Digest>();
      for (const Bearer& bearer : old->bearers) {
        if (bearer.caller->principal == identity.name) {
          digests->push_back(bearer.token_sha256);
        }
      }
    }
    if (!digests.ok()) {
      return digests.error();
    }
    for (const Digest& digest : *digests) {
      const auto taken =
          std::find_if(made->bearers.begin(), made->bearers.end(),
                       [&](const Bearer& other) { return other.token_sha256 == digest; });
      if (taken == made->bearers.end()) {
        made->bearers.push_back({digest, caller});
      } else if (taken->caller != caller) {
        return BadIdentity(identity, "a unique token",
                           "its token is also used by another identity");
      }
    }
    if (digests->empty() && !options.client_certificates) {
      return BadIdentity(identity, "token_sha256 or token_file, or tls.client_ca",
                         "no client can authenticate as it, because it has no token and client "
                         "certificates are not enabled");
    }
  }
  if (options.identities.empty() && !options.client_certificates) {
    const Role role = options.loopback ? Role::kAdmin : Role::kUser;
    Caller anonymous{std::string(kAnonymous), role, {}, {}};
    anonymous.any_address = options.anonymous_any_address;
    made->anonymous = std::make_shared<const Caller>(anonymous);
    anonymous.role = options.local_admin ? Role::kAdmin : role;
    made->local = std::make_shared<const Caller>(std::move(anonymous));
  }
  if (old != nullptr) {
    const auto is_kept = [&made](const Bearer& before) {
      return std::ranges::any_of(made->bearers, [&before](const Bearer& now) {
        return now.token_sha256 == before.token_sha256 &&
               now.caller->principal == before.caller->principal;
      });
    };
    made->revocations = old->revocations + (std::ranges::all_of(old->bearers, is_kept) ? 0 : 1);
  }
  return std::shared_ptr<const Table>(std::move(made));
}

Result<std::shared_ptr<const Caller>> Authenticator::Authenticate(
    const Credentials& credentials) const {
  if (options_.passes_on) {
    Caller caller{std::string(kBehindAgent), Role::kAdmin, {}, {}};
    caller.authorization = credentials.authorization;
    return std::make_shared<const Caller>(std::move(caller));
  }
  const std::shared_ptr<const Table> table = table_->load();
  if (table->anonymous != nullptr) {
    return credentials.is_local ? table->local : table->anonymous;
  }
  if (!credentials.authorization.empty()) {
    return FromBearer(*table, credentials.authorization);
  }
  if (!credentials.certificate_uris.empty() || !credentials.certificate_name.empty()) {
    return FromCertificate(*table, credentials);
  }
  return UnauthenticatedError(
      "this server requires a token: send the header authorization: Bearer TOKEN");
}

Result<std::shared_ptr<const Caller>> Authenticator::FromBearer(const Table& table,
                                                                std::string_view authorization) {
  const auto same = [](char a, char b) {
    return a == b || (a >= 'A' && a <= 'Z' && a - 'A' + 'a' == b);
  };
  if (authorization.size() <= kBearer.size() ||
      !std::equal(kBearer.begin(), kBearer.end(), authorization.begin(),
                  [&](char expected, char given) { return same(given, expected); })) {
    return UnauthenticatedError("the authorization header is not of the form: Bearer TOKEN");
  }
  const Digest digest = HashOfToken(authorization.substr(kBearer.size()));
  // Every token is compared in constant time, so that the timing does not reveal a near match.
  const Bearer* found = nullptr;
  for (const Bearer& bearer : table.bearers) {
    if (CRYPTO_memcmp(bearer.token_sha256.data(), digest.data(), digest.size()) == 0) {
      found = &bearer;
    }
  }
  if (found == nullptr) {
    return UnauthenticatedError("unknown token");
  }
  return found->caller;
}

Result<std::shared_ptr<const Caller>> Authenticator::FromCertificate(
    const Table& table, const Credentials& credentials) {
  const bool one_uri = credentials.certificate_uris.size() == 1;
  const std::string& name =
      one_uri ? credentials.certificate_uris.front() : credentials.certificate_name;
  if (!IsPrincipal(name) || name == kAnonymous) {
    return UnauthenticatedError(
        "the client certificate has no usable name: it needs one SAN URI or a common name");
  }
  const auto found = table.by_name.find(name);
  if (found != table.by_name.end()) {
    return found->second;
  }
  return std::make_shared<const Caller>(Caller{name, Role::kUser, {}, {}});
}

}  // namespace holdfast::auth
