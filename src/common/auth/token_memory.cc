#include "common/auth/token_memory.h"

#include <optional>
#include <utility>

#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/text.h"
#include "common/base/text_file.h"

namespace holdfast::auth {

Result<TokenMemory> TokenMemory::Parse(std::string_view text) {
  TokenMemory memory;
  for (const std::string& line : TokensOf(text)) {
    std::string_view rest = line;
    const std::string_view kind = CutAt(rest, ' ');
    const std::string_view subject = CutAt(rest, ' ');
    const TokenHash token = HashOfLine(subject);
    const bool is_hash = LineOfHash(token) == subject;
    if (kind == "valid" && is_hash && IsIdentityName(rest)) {
      memory.valid_.emplace(token, rest);
    } else if (kind == "revoked" && is_hash) {
      memory.revoked_.push_back(token);
    } else if (kind == "replaced" && IsIdentityName(subject)) {
      memory.replaced_.emplace(subject);
    } else {
      return CorruptError("this line is damaged: " + names::Quoted(line));
    }
  }
  return memory;
}

std::string TokenMemory::Format() const {
  std::string text;
  for (const auto& [token, name] : valid_) {
    text += "valid " + LineOfHash(token) + " " + name + "\n";
  }
  for (const TokenHash& token : revoked_) {
    text += "revoked " + LineOfHash(token) + "\n";
  }
  for (const std::string& name : replaced_) {
    text += "replaced " + name + "\n";
  }
  return text;
}

std::vector<std::string> TokenMemory::Apply(std::vector<KnownIdentity>& identities) {
  const std::set<TokenHash> revoked(revoked_.begin(), revoked_.end());
  const auto is_revoked = [&](const TokenHash& token) { return revoked.contains(token); };
  const std::map<TokenHash, std::string> before = std::exchange(valid_, {});
  std::vector<std::string> with_revoked_token;
  for (KnownIdentity& identity : identities) {
    const std::string& name = identity.caller.principal;
    if (std::erase_if(identity.tokens, is_revoked) > 0) {
      with_revoked_token.push_back(name);
      const bool is_old_copy = identity.tokens.empty();
      for (const auto& [token, owner] : before) {
        if (is_old_copy && owner == name) {
          identity.tokens.push_back(token);
        }
      }
    }
    for (const TokenHash& token : identity.tokens) {
      valid_.emplace(token, name);
    }
  }
  for (const auto& [token, owner] : before) {
    if (!valid_.contains(token)) {
      revoked_.push_back(token);
    }
  }
  if (revoked_.size() > kRevokedMax) {
    revoked_.erase(revoked_.begin(), revoked_.end() - kRevokedMax);
  }
  return with_revoked_token;
}

}  // namespace holdfast::auth
