// The methods of Client that manage identities, or connect with the profile of one.
#include <algorithm>
#include <array>

#include "client/library/client_impl.h"
#include "client/library/decode_parts.h"
#include "common/base/profile.h"
#include "common/base/status_macros.h"
#include "common/base/token_file.h"
#include "holdfast/v1/identities.pb.h"

namespace holdfast::client {
namespace {

// The API numbers the roles from 1.
constexpr std::array<std::string_view, 3> kRoleNames{"reader", "user", "admin"};

template <typename Message>
Message IdentityMessage(const IdentityRequest& request) {
  Message message;
  message.set_name(request.name);
  message.set_reason(request.reason);
  return message;
}

template <typename Message>
Message MessageWithRights(const IdentityRequest& request) {
  auto message = IdentityMessage<Message>(request);
  if (request.role.has_value()) {
    // An unknown name gets a number that the service refuses.
    const auto index = std::ranges::find(kRoleNames, *request.role) - kRoleNames.begin();
    message.set_role(static_cast<v1::WhoAmIResponse::Role>(index + 1));
  }
  if (request.namespaces.has_value()) {
    message.mutable_namespaces()->Assign(request.namespaces->begin(), request.namespaces->end());
  }
  for (const CallerInfo::Right& right : request.allow.value_or(std::vector<CallerInfo::Right>())) {
    v1::WhoAmIResponse::Right& row = *message.add_allow();
    row.set_prefix(right.prefix);
    row.set_may_lock(right.may_lock);
  }
  if (request.scripts.has_value()) {
    message.set_scripts(*request.scripts);
  }
  if (request.any_address.has_value()) {
    message.set_any_address(*request.any_address);
  }
  return message;
}

IdentityInfo IdentityOf(const v1::Identity& from, bool in_file) {
  IdentityInfo info{{}, from.scripts(), from.any_address(), {}, from.removed(), in_file};
  info.caller.principal = from.name();
  if (from.has_changed_at()) {
    info.changed_at = TimeOf(from.changed_at());
  }
  if (const auto index = static_cast<std::size_t>(from.role()) - 1; index < kRoleNames.size()) {
    info.caller.role = kRoleNames[index];
  }
  info.caller.namespaces.assign(from.namespaces().begin(), from.namespaces().end());
  for (const v1::WhoAmIResponse::Right& right : from.allow()) {
    info.caller.allow.push_back({right.prefix(), right.may_lock()});
  }
  for (const v1::Identity::Token& token : from.tokens()) {
    info.tokens.push_back({token.id(),
                           in_file ? std::nullopt : std::optional(TimeOf(token.added_at())),
                           token.sha256()});
  }
  return info;
}

Result<IdentityResult> DecodeIdentityResult(std::string_view body) {
  v1::IdentityResponse from;
  if (!Parse(body, from)) {
    return Unreadable("a change of an identity");
  }
  return IdentityResult{from.changed(), IdentityOf(from.identity(), /*in_file=*/false)};
}

Result<SearchPage<IdentityInfo>> DecodeIdentities(std::string_view body) {
  v1::ListIdentitiesResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListIdentities");
  }
  SearchPage<IdentityInfo> page{{}, from.next_page_token()};
  for (const v1::Identity& identity : from.file_identities()) {
    page.rows.push_back(IdentityOf(identity, /*in_file=*/true));
  }
  for (const v1::Identity& identity : from.identities()) {
    page.rows.push_back(IdentityOf(identity, /*in_file=*/false));
  }
  return page;
}

Result<bool> DecodeTokensRevoked(std::string_view body) {
  v1::RevokeTokensResponse from;
  if (!Parse(body, from)) {
    return Unreadable("RevokeTokens");
  }
  return from.changed();
}

Result<SearchPage<std::string>> DecodeRevokedTokens(std::string_view body) {
  v1::ListRevokedTokensResponse from;
  if (!Parse(body, from)) {
    return Unreadable("ListRevokedTokens");
  }
  return SearchPage<std::string>{{from.sha256().begin(), from.sha256().end()},
                                 from.next_page_token()};
}

}  // namespace

Result<std::unique_ptr<Client>> Client::CreateFromProfile(const std::string& folder,
                                                          ClientOptions options) {
  HF_ASSIGN_OR_RETURN(const Profile profile,
                      ReadProfileFolder(folder, !options.tls_cert_file.empty()));
  options.endpoints = profile.endpoints;
  options.tls = options.tls || profile.tls;
  options.tls_ca_file = profile.ca_file;
  options.allow_cleartext_token = !profile.tls;
  if (profile.token_file.empty()) {
    return Create(options);
  }
  HF_ASSIGN_OR_RETURN(options.token, ReadTokenFile(profile.token_file));
  HF_ASSIGN_OR_RETURN(std::unique_ptr<Client> client, Create(options));
  client->SetTokenSource(TokenFileSource(profile.token_file));
  return client;
}

Result<IdentityResult> Client::AddIdentity(const IdentityRequest& request) {
  auto message = MessageWithRights<v1::AddIdentityRequest>(request);
  message.set_token_sha256(request.token_sha256);
  message.set_update(request.update);
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/AddIdentity", message),
                    DecodeIdentityResult);
}

Result<IdentityResult> Client::SetIdentity(const IdentityRequest& request) {
  auto message = MessageWithRights<v1::SetIdentityRequest>(request);
  message.set_all_namespaces(request.namespaces.has_value() && request.namespaces->empty());
  message.set_allow_all(request.allow.has_value() && request.allow->empty());
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/SetIdentity", message),
                    DecodeIdentityResult);
}

Result<IdentityResult> Client::RemoveIdentity(const IdentityRequest& request) {
  const auto message = IdentityMessage<v1::IdentityRequest>(request);
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/RemoveIdentity", message),
                    DecodeIdentityResult);
}

Result<IdentityResult> Client::ImportIdentity(const IdentityRequest& request) {
  const auto message = IdentityMessage<v1::IdentityRequest>(request);
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/ImportIdentity", message),
                    DecodeIdentityResult);
}

Result<IdentityResult> Client::AddToken(const IdentityRequest& request) {
  auto message = IdentityMessage<v1::AddTokenRequest>(request);
  message.set_token_sha256(request.token_sha256);
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/AddToken", message),
                    DecodeIdentityResult);
}

Result<IdentityResult> Client::RevokeToken(const IdentityRequest& request) {
  auto message = IdentityMessage<v1::RevokeTokenRequest>(request);
  message.set_token_id(request.token_sha256);
  return impl_->Ask(Repeat::kIdempotent, Raw("/holdfast.v1.Identities/RevokeToken", message),
                    DecodeIdentityResult);
}

Result<SearchPage<IdentityInfo>> Client::ListIdentities(const std::string& prefix,
                                                        bool with_removed,
                                                        const std::string& page_token) {
  v1::ListIdentitiesRequest message;
  message.set_prefix(prefix);
  message.set_removed(with_removed);
  message.set_page_token(page_token);
  return impl_->Ask(Repeat::kRead, Raw("/holdfast.v1.Identities/ListIdentities", message),
                    DecodeIdentities);
}

Result<std::vector<std::string>> Client::ListRevokedTokens(const std::string& prefix) {
  v1::ListRevokedTokensRequest message;
  message.set_prefix(prefix);
  std::vector<std::string> hashes;
  do {
    const RawRequest request = Raw("/holdfast.v1.Identities/ListRevokedTokens", message);
    HF_ASSIGN_OR_RETURN(const SearchPage<std::string> page,
                        impl_->Ask(Repeat::kRead, request, DecodeRevokedTokens));
    hashes.insert(hashes.end(), page.rows.begin(), page.rows.end());
    message.set_page_token(page.next_page_token);
  } while (!message.page_token().empty());
  return hashes;
}

// Even an empty list makes one request, so the result always tells whether the service has the
// call.
Status Client::RevokeTokens(const std::vector<std::string>& sha256, const std::string& reason) {
  constexpr std::ptrdiff_t kHashesPerRequest = 512;
  v1::RevokeTokensRequest message;
  message.set_reason(reason);
  auto next = sha256.begin();
  do {
    const auto end = next + std::min(kHashesPerRequest, sha256.end() - next);
    message.mutable_sha256()->Assign(next, end);
    const RawRequest request = Raw("/holdfast.v1.Identities/RevokeTokens", message);
    HF_RETURN_IF_ERROR(impl_->Ask(Repeat::kIdempotent, request, DecodeTokensRevoked));
    next = end;
  } while (next != sha256.end());
  return {};
}

}  // namespace holdfast::client
