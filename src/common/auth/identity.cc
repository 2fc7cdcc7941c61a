#include "common/auth/identity.h"

#include <algorithm>
#include <cctype>
#include <chrono>
#include <filesystem>
#include <map>
#include <set>
#include <tuple>
#include <utility>

#include "common/auth/token_hash.h"
#include "common/base/archive.h"
#include "common/base/errors.h"
#include "common/base/lock_name.h"
#include "common/base/names.h"
#include "common/base/status_macros.h"
#include "common/base/text_file.h"
#include "common/base/token_file.h"

namespace holdfast::auth {
namespace {

Error BadIdentity(const Identity& identity, const std::string& limit, const std::string& message) {
  return InvalidArgument("identity", limit, "identity \"" + identity.name + "\": " + message);
}

// A shell empties a file before its command writes to it, and that must not revoke a token.
bool HasJustChanged(const std::string& path) {
  std::error_code error;
  const auto changed = std::filesystem::last_write_time(path, error);
  return error ||
         std::chrono::abs(std::chrono::file_clock::now() - changed) < std::chrono::seconds(2);
}

// Reads one token per line, without the blanks that editors and shells leave around it. A file
// whose last token was removed is a `problem`, but not an error, which would keep that token valid.
Result<std::vector<std::string>> ReadTokens(const Identity& identity, const std::string& path,
                                            Status& problem) {
  const Result<std::string> text = ReadTextFile(path);
  if (!text.ok()) {
    return BadIdentity(identity, "a token_file that can be read", text.error().message);
  }
  std::vector<std::string> tokens = TokensOf(*text);
  if (tokens.empty()) {
    Error error =
        BadIdentity(identity, "a token in token_file", path + " contains no token" + kCommentRule);
    if (text->empty() && HasJustChanged(path)) {
      return error;
    }
    problem = problem.ok() ? error : problem;
  }
  if (!std::ranges::all_of(tokens, IsToken) && std::ranges::none_of(tokens, IsCommentOrRuler)) {
    return BadIdentity(
        identity, "16 .. 4096 bytes in token_file",
        path +
            " has a line that is too short or too long to be a token, or has non-ASCII characters");
  }
  // Words are a passphrase if they are all that the file has. Beside a token, they may be a
  // heading.
  const bool is_passphrase =
      tokens.size() == 1 && std::isalnum(static_cast<unsigned char>(tokens.front().front())) != 0;
  if (!is_passphrase && std::ranges::any_of(tokens, LooksLikeComment)) {
    return BadIdentity(
        identity, "one token on each line of token_file",
        path +
            " has a line with a space, or without a letter or digit; begin a comment "
            "with #, and give a token with a space as sha256:HEX");
  }
  return tokens;
}

Status CheckIdentity(const Identity& identity) {
  if (!IsIdentityName(identity.name)) {
    return BadIdentity(identity, kIdentityNameRule, "the name is not valid");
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

Result<std::vector<TokenHash>> HashesOf(const Identity& identity, Status& problem) {
  std::vector<TokenHash> hashes;
  for (const std::string& path : identity.token_file) {
    const auto tokens = ReadTokens(identity, path, problem);
    if (!tokens.ok()) {
      return tokens.error();
    }
    for (const std::string& token : *tokens) {
      hashes.push_back(HashOfLine(token));
    }
  }
  for (const std::string& text : identity.token_sha256) {
    const auto hash = ParseTokenHash(text);
    if (!hash.has_value()) {
      return BadIdentity(identity, "64 hexadecimal digits", "token_sha256 is not a SHA-256 hash");
    }
    hashes.push_back(*hash);
  }
  return hashes;
}

}  // namespace

Error NotAdministratorError(const Caller& caller) {
  std::string message = caller.principal + " is not an administrator";
  if (caller.is_other_account) {
    message +=
        ": without identities, only root and the server's own account are, and not through a "
        "proxy or another account's agent; use sudo at the server's own address, or add an "
        "[[identity]] to the server's configuration and send its token";
  } else if (caller.principal == kAnonymous) {
    message += ": add an [[identity]] to the server's configuration, and send its token";
  }
  return PermissionDeniedError(std::move(message));
}

bool Caller::IsEquivalentTo(const Caller& other) const {
  return principal == other.principal && role == other.role && namespaces == other.namespaces &&
         allow == other.allow && scripts == other.scripts && any_address == other.any_address;
}

Id128 KnownIdentity::Digest() const {
  KnownIdentity sorted = *this;
  std::ranges::sort(sorted.caller.namespaces);
  std::ranges::sort(sorted.caller.allow, {},
                    [](const Right& right) { return std::tie(right.prefix, right.locks); });
  std::ranges::sort(sorted.tokens);
  ByteWriter bytes;
  ArchiveWriter{bytes}(sorted.caller, sorted.tokens);
  return Hash128(bytes.bytes());
}

Result<std::vector<KnownIdentity>> LoadIdentities(const std::vector<Identity>& tables,
                                                  bool client_certificates,
                                                  const std::vector<KnownIdentity>& previous,
                                                  Status& problem) {
  std::vector<KnownIdentity> loaded;
  std::set<std::string> names;
  std::map<TokenHash, std::string> owners;
  for (const Identity& table : tables) {
    HF_RETURN_IF_ERROR(CheckIdentity(table));
    if (!names.insert(table.name).second) {
      return BadIdentity(table, "unique names; one identity can have several tokens",
                         "the name is used twice");
    }
    Result<std::vector<TokenHash>> hashes = HashesOf(table, problem);
    if (!hashes.ok()) {
      problem = problem.ok() ? hashes.error() : problem;
      const auto known = std::ranges::find_if(
          previous, [&](const KnownIdentity& each) { return each.caller.principal == table.name; });
      hashes = known == previous.end() ? std::vector<TokenHash>() : known->tokens;
    } else if (hashes->empty() && table.token_file.empty() && !client_certificates) {
      return BadIdentity(table, "token_sha256 or token_file, or tls.client_ca",
                         "no client can authenticate as it, because it has no token and client "
                         "certificates are not enabled");
    }
    KnownIdentity& identity = loaded.emplace_back();
    identity.caller = {table.name,       table.role,
                       table.namespaces, WithEscapedPrefixes(table.allow),
                       table.scripts,    table.any_address};
    for (const TokenHash& hash : *hashes) {
      if (const auto [owner, is_new] = owners.emplace(hash, table.name); is_new) {
        identity.tokens.push_back(hash);
      } else if (owner->second != table.name) {
        return BadIdentity(table, "a unique token", "its token is also used by another identity");
      }
    }
  }
  return loaded;
}

}  // namespace holdfast::auth
