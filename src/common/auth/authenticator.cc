#include "common/auth/authenticator.h"

#include <algorithm>
#include <utility>

#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"

namespace holdfast::auth {
namespace {

constexpr std::string_view kBearer = "bearer ";

bool HasBearerToken(std::string_view authorization) {
  const auto same = [](char expected, char given) {
    return given == expected || (given >= 'A' && given <= 'Z' && given - 'A' + 'a' == expected);
  };
  return authorization.size() > kBearer.size() &&
         std::equal(kBearer.begin(), kBearer.end(), authorization.begin(), same);
}

}  // namespace

Authenticator::Authenticator(AuthenticatorOptions options, std::shared_ptr<Directory> directory)
    : options_(std::move(options)), directory_(std::move(directory)) {
  if (options_.identities.empty() && !options_.client_certificates && !options_.passes_on) {
    const Role role = options_.loopback ? Role::kAdmin : Role::kUser;
    Caller anonymous{std::string(kAnonymous), role, {}, {}};
    anonymous.any_address = options_.anonymous_any_address;
    anonymous_ = std::make_shared<const Caller>(anonymous);
    anonymous.role = options_.local_admin ? Role::kAdmin : role;
    local_ = std::make_shared<const Caller>(std::move(anonymous));
  }
}

Result<Authenticator> Authenticator::Create(const AuthenticatorOptions& options) {
  Authenticator authenticator(options, std::make_shared<Directory>());
  Status problem;
  HF_RETURN_IF_ERROR(authenticator.Load(options.identities, problem));
  HF_RETURN_IF_ERROR(options.awaits_tokens ? Status() : problem);
  return authenticator;
}

Authenticator Authenticator::ForListener(bool loopback) const {
  AuthenticatorOptions options = options_;
  options.loopback = loopback;
  return {std::move(options), directory_};
}

Status Authenticator::Reload() {
  return ReplaceIdentities(options_.identities);
}

Status Authenticator::ReplaceIdentities(std::vector<Identity> tables) {
  if (tables.empty() != options_.identities.empty()) {
    return InvalidArgument("", "",
                           "adding the first identity or removing the last needs a restart");
  }
  Status problem;
  HF_RETURN_IF_ERROR(Load(std::move(tables), problem));
  return problem;
}

Status Authenticator::Load(std::vector<Identity> tables, Status& problem) {
  HF_ASSIGN_OR_RETURN(loaded_,
                      LoadIdentities(tables, options_.client_certificates, loaded_, problem));
  options_.identities = std::move(tables);
  std::vector<KnownIdentity> identities = loaded_;
  std::vector<std::string> with_revoked_token;
  if (options_.remove_revoked) {
    with_revoked_token = options_.remove_revoked(identities);
  }
  directory_->SetFileIdentities(std::move(identities), std::move(with_revoked_token));
  return {};
}

Result<std::shared_ptr<const Caller>> Authenticator::Authenticate(
    const Credentials& credentials) const {
  if (options_.passes_on) {
    Caller caller{std::string(kBehindAgent), Role::kAdmin, {}, {}};
    caller.authorization = credentials.authorization;
    return std::make_shared<const Caller>(std::move(caller));
  }
  if (IsOpen()) {
    return credentials.is_local ? local_ : anonymous_;
  }
  if (HasBearerToken(credentials.authorization)) {
    return directory_->FindByToken(HashOfToken(credentials.authorization.substr(kBearer.size())));
  }
  if (!credentials.authorization.empty()) {
    return UnauthenticatedError("the authorization header is not of the form: Bearer TOKEN");
  }
  if (credentials.certificate_uris.empty() && credentials.certificate_name.empty()) {
    return UnauthenticatedError(
        "this server requires a token: send the header authorization: Bearer TOKEN");
  }
  const bool one_uri = credentials.certificate_uris.size() == 1;
  const std::string& name =
      one_uri ? credentials.certificate_uris.front() : credentials.certificate_name;
  if (!IsIdentityName(name)) {
    return UnauthenticatedError(
        "the client certificate has no usable name: it needs one SAN URI or a common name");
  }
  return directory_->FindByName(name, !options_.requires_identity);
}

}  // namespace holdfast::auth
