#include "common/auth/token_memory.h"

#include <algorithm>
#include <map>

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
      memory.entries_.push_back({token, std::string(rest)});
    } else if (kind == "revoked" && is_hash) {
      memory.entries_.push_back({token, {}});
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
  for (const auto& [token, owner] : entries_) {
    text +=
        owner.empty() ? "revoked " + LineOfHash(token) : "valid " + LineOfHash(token) + " " + owner;
    text += '\n';
  }
  for (const std::string& name : replaced_) {
    text += "replaced " + name + "\n";
  }
  return text;
}

std::vector<TokenHash> TokenMemory::ListRevoked() const {
  std::vector<TokenHash> tokens;
  for (const Entry& entry : entries_) {
    if (entry.owner.empty()) {
      tokens.push_back(entry.token);
    }
  }
  return tokens;
}

void TokenMemory::Revoke(const std::vector<TokenHash>& tokens) {
  std::set<TokenHash> unknown(tokens.begin(), tokens.end());
  for (Entry& entry : entries_) {
    if (unknown.erase(entry.token) > 0) {
      entry.owner.clear();
    }
  }
  // They go first, so that the tokens that this node has count as the newer ones.
  std::vector<Entry> added;
  for (const TokenHash& token : tokens) {
    if (unknown.erase(token) > 0) {
      added.push_back({token, {}});
    }
  }
  entries_.insert(entries_.begin(), added.begin(), added.end());
}

bool TokenMemory::RemoveRevoked(KnownIdentity& identity) const {
  bool has_revoked = false;
  std::vector<TokenHash> newer;
  for (const Entry& entry : entries_) {
    if (entry.owner == identity.caller.principal) {
      newer.push_back(entry.token);
    } else if (entry.owner.empty() && std::erase(identity.tokens, entry.token) > 0) {
      has_revoked = true;
      newer.clear();
    }
  }
  if (has_revoked && identity.tokens.empty()) {
    identity.tokens = newer;
  }
  return has_revoked;
}

std::vector<std::string> TokenMemory::Apply(std::vector<KnownIdentity>& identities) {
  std::vector<std::string> with_revoked_token;
  std::map<TokenHash, std::string> owners;
  for (KnownIdentity& identity : identities) {
    if (RemoveRevoked(identity)) {
      with_revoked_token.push_back(identity.caller.principal);
    }
    for (const TokenHash& token : identity.tokens) {
      owners.emplace(token, identity.caller.principal);
    }
  }
  std::size_t revoked = 0;
  for (Entry& entry : entries_) {
    const auto listed = owners.extract(entry.token);
    entry.owner = listed.empty() ? "" : listed.mapped();
    revoked += listed.empty() ? 1U : 0U;
  }
  for (const KnownIdentity& identity : identities) {
    for (const TokenHash& token : identity.tokens) {
      if (owners.erase(token) > 0) {
        entries_.push_back({token, identity.caller.principal});
      }
    }
  }
  for (; revoked > kRevokedMax; --revoked) {
    entries_.erase(std::ranges::find(entries_, std::string(), &Entry::owner));
  }
  return with_revoked_token;
}

}  // namespace holdfast::auth
