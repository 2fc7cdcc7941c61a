#include "common/auth/authenticator.h"

#include <algorithm>
#include <mutex>
#include <set>
#include <utility>

#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/log.h"
#include "common/base/status_macros.h"

namespace holdfast::auth {
namespace {

constexpr std::string_view kBearer = "bearer ";
// Further names are refused without a line in the log, so that memory stays bounded.
constexpr std::size_t kRefusedNamesMax = 10'000;

bool HasBearerToken(std::string_view authorization) {
  const auto same = [](char expected, char given) {
    return given == expected || (given >= 'A' && given <= 'Z' && given - 'A' + 'a' == expected);
  };
  return authorization.size() > kBearer.size() &&
         std::equal(kBearer.begin(), kBearer.end(), authorization.begin(), same);
}

}  // namespace

struct Authenticator::RefusedNames {
  std::mutex mutex;
  std::set<std::string> names;
};

Authenticator::Authenticator(AuthenticatorOptions options, std::shared_ptr<Directory> directory,
                             std::shared_ptr<RefusedNames> refused_names)
    : options_(std::move(options)),
      directory_(std::move(directory)),
      refused_names_(std::move(refused_names)) {
  if (options_.identities.empty() && !options_.client_certificates && !options_.passes_on) {
    // Both have the same principal, because it is part of the keys under which requests are stored.
    Caller caller{std::string(kAnonymous), Role::kAdmin, {}, {}};
    caller.any_address = options_.anonymous_any_address;
    administrator_ = std::make_shared<const Caller>(caller);
    caller.role = Role::kUser;
    caller.is_other_account = options_.loopback;
    anonymous_ = std::make_shared<const Caller>(std::move(caller));
  }
}

Result<Authenticator> Authenticator::Create(const AuthenticatorOptions& options) {
  Authenticator authenticator(options, std::make_shared<Directory>(),
                              std::make_shared<RefusedNames>());
  Status problem;
  HF_RETURN_IF_ERROR(authenticator.Load(options.identities, problem));
  HF_RETURN_IF_ERROR(options.awaits_tokens ? Status() : problem);
  return authenticator;
}

Authenticator Authenticator::ForListener(bool loopback) const {
  AuthenticatorOptions options = options_;
  options.loopback = loopback;
  return {std::move(options), directory_, refused_names_};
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
    // A sidecar or a tunnel can make remote clients of a reachable listener look like local ones.
    const bool is_administrator = (options_.loopback && credentials.is_own_account) ||
                                  (options_.local_admin && credentials.is_local);
    return is_administrator ? administrator_ : anonymous_;
  }
  if (HasBearerToken(credentials.authorization)) {
    const std::string_view token = credentials.authorization.substr(kBearer.size());
    if (IsCommentOrRuler(token)) {
      return UnauthenticatedError("a token needs a letter or digit, and cannot begin with #");
    }
    return directory_->FindByToken(HashOfToken(token));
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
  return AuthenticateCertificate(name);
}

Result<std::shared_ptr<const Caller>> Authenticator::AuthenticateCertificate(
    const std::string& name) const {
  Directory::Found found = directory_->FindByName(name, !options_.requires_identity);
  if (!found.ok() && found.error().code == ErrorCode::kUnauthenticated) {
    const std::lock_guard lock(refused_names_->mutex);
    std::set<std::string>& names = refused_names_->names;
    if (names.size() < kRefusedNamesMax && names.insert(name).second) {
      log::Warning("refused a client certificate name={} error=\"{}\"", name,
                   found.error().message);
    }
  }
  return found;
}

}  // namespace holdfast::auth
