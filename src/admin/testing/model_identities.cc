#include "admin/testing/model_identities.h"

#include <algorithm>

#include "common/base/access.h"
#include "common/base/status_macros.h"

namespace holdfast::admin {
namespace {

using client::IdentityInfo;

bool Has(const IdentityInfo& identity, const std::string& hash) {
  return std::ranges::contains(identity.tokens, hash, &IdentityInfo::Token::sha256);
}

// The model has no rights besides the role.
bool AreEqual(const IdentityInfo& one, const IdentityInfo& other) {
  return one.removed == other.removed && one.caller.role == other.caller.role &&
         std::ranges::equal(one.tokens, other.tokens, {}, &IdentityInfo::Token::sha256,
                            &IdentityInfo::Token::sha256);
}

}  // namespace

bool ModelIdentities::Accepts(const std::string& hash) const {
  return std::ranges::any_of(list_, [&](const auto& entry) { return Has(entry.second, hash); });
}

bool ModelIdentities::HasRevoked(const std::string& hash) const {
  return std::ranges::contains(revoked_, hash);
}

Status ModelIdentities::Edit(const ChangeIdentity& change, IdentityInfo& identity) const {
  const std::string& hash = change.request.token_sha256;
  if (change.call == IdentityCall::kRemove) {
    identity.removed = true;
    identity.tokens.clear();
    return {};
  }
  if (change.call == IdentityCall::kRevokeToken) {
    const bool had =
        std::erase_if(identity.tokens, [&](auto& each) { return each.sha256 == hash; }) > 0;
    return had || HasRevoked(hash) ? Status() : NotFoundError("there is no such token");
  }
  if (change.call == IdentityCall::kAdd) {
    identity.removed = false;
    identity.caller.role = "user";
  } else if (identity.removed) {
    return NotFoundError("there is no such identity");
  }
  identity.caller.role = change.request.role.value_or(identity.caller.role);
  if (HasRevoked(hash)) {
    return Error{ErrorCode::kAlreadyExists, "that token was revoked", "token", {}};
  }
  if (!hash.empty() && !Has(identity, hash)) {
    identity.tokens.push_back({hash.substr(0, auth::kTokenIdDigits), std::nullopt, hash});
  }
  return {};
}

Result<client::IdentityResult> ModelIdentities::Change(const ChangeIdentity& change, WallTime now) {
  const std::string& name = change.request.name;
  if (!list_.contains(name) && change.call != IdentityCall::kAdd) {
    return NotFoundError("there is no such identity");
  }
  IdentityInfo before;
  before.caller.principal = name;
  before.removed = true;
  before = list_.contains(name) ? list_.at(name) : before;
  IdentityInfo after = before;
  HF_RETURN_IF_ERROR(Edit(change, after));
  if (AreEqual(before, after)) {
    return client::IdentityResult{false, before};
  }
  if (change.call == IdentityCall::kAdd && !before.removed && !change.request.update) {
    return AlreadyExistsError("the identity exists with other rights or tokens");
  }
  for (const IdentityInfo::Token& token : before.tokens) {
    if (!Has(after, token.sha256)) {
      revoked_.push_back(token.sha256);
    }
  }
  if (change.call != IdentityCall::kAddToken && change.call != IdentityCall::kRevokeToken) {
    after.changed_at = now;
  }
  list_[name] = after;
  return client::IdentityResult{true, after};
}

void ModelIdentities::Revoke(const std::vector<std::string>& hashes) {
  for (const std::string& hash : hashes) {
    if (!HasRevoked(hash)) {
      revoked_.push_back(hash);
    }
    for (auto& [name, identity] : list_) {
      std::erase_if(identity.tokens, [&](const auto& each) { return each.sha256 == hash; });
    }
  }
}

Identities ModelIdentities::List(const Needs& needs) const {
  Identities identities;
  if (needs.identities) {
    identities.list = list_;
  }
  if (needs.revoked.has_value()) {
    std::vector<std::string> hashes = revoked_;
    std::erase_if(hashes, [&](const auto& hash) { return !hash.starts_with(*needs.revoked); });
    identities.revoked = std::move(hashes);
  }
  return identities;
}

}  // namespace holdfast::admin
