// How the messages about identities are stored (Archive) and shown (Show, see
// service/core/fields.h).
#pragma once

#include "service/core/identities/messages.h"

namespace holdfast::core {

constexpr bool EnumInRange(IdentityAction action) {
  return action <= IdentityAction::kRevokeTokens;
}
constexpr bool EnumInRange(IdentityResult result) {
  return result <= IdentityResult::kTooManyIdentities;
}

template <typename A>
void Archive(A& a, IdentityRights& r) {
  a(r.role, r.namespaces, r.allow, r.scripts, r.any_address);
}

template <typename A>
void Archive(A& a, RightsPatch& r) {
  a(r.role, r.namespaces, r.allow, r.scripts, r.any_address);
}

template <typename A>
void Archive(A& a, IdentityToken& t) {
  a(t.hash, t.added_at);
}

template <typename A>
void Archive(A& a, IdentityRecord& r) {
  a(r.name, r.removed, r.rights, r.tokens, r.imported_from, r.changed_at);
}
template <typename S>
void Show(S& s, const IdentityRecord& r) {
  s("identity", r.name);
  s.IfAny("removed", r.removed);
}

template <typename A>
void Archive(A& a, ChangeIdentity& c) {
  a(c.action, c.name, c.rights, c.tokens, c.token_id, c.imported_from, c.reason);
}
// The level has added actions, but no field.
template <typename A>
void ArchiveAdded(A& /*a*/, ChangeIdentity& /*c*/, std::uint32_t /*level*/) {}
template <typename S>
void Show(S& s, const ChangeIdentity& c) {
  s("identity", c.name);
  s.IfAny("change", DescribeChange(c));
  s.IfAny("reason", c.reason);
}

template <typename A>
void Archive(A& a, IdentityChanged& o) {
  a(o.result, o.identity);
}
template <typename S>
void Show(S& s, const IdentityChanged& o) {
  s.Word("outcome", IdentityResultName(o.result));
}

template <typename A>
void Archive(A& a, ListIdentities& q) {
  a(q.prefix, q.first, q.with_removed, q.page_size);
}

template <typename A>
void Archive(A& a, IdentitiesView& v) {
  a(v.identities, v.next);
}
template <typename S>
void Show(S& s, const IdentitiesView& v) {
  s.List("identities", v.identities);
}

template <typename A>
void Archive(A& a, ListRevokedTokens& q) {
  a(q.prefix, q.first);
}

template <typename A>
void Archive(A& a, RevokedTokensView& v) {
  a(v.supported, v.tokens, v.next);
}
template <typename S>
void Show(S& s, const RevokedTokensView& v) {
  s("tokens", static_cast<std::uint64_t>(v.tokens.size()));
}

}  // namespace holdfast::core
