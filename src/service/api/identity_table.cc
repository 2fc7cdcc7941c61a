// The API methods of proto/holdfast/v1/identities.proto.
#include <utility>

#include <absl/strings/ascii.h>
#include <fmt/format.h>

#include "common/auth/token_hash.h"
#include "common/base/errors.h"
#include "common/base/status_macros.h"
#include "holdfast/v1/identities.pb.h"
#include "service/api/any_verb.h"
#include "service/api/fields.h"
#include "service/rights/log_identities.h"

namespace holdfast::api {
namespace {

using core::IdentityAction;
using core::IdentityResult;

// The API numbers the roles from 1.
static_assert(v1::WhoAmIResponse::READER - 1 == static_cast<int>(Role::kReader) &&
              v1::WhoAmIResponse::ADMIN - 1 == static_cast<int>(Role::kAdmin));

// Reads the fields that are set, and leaves the others as they are in `rights`.
template <typename Request>
void ReadRights(const Request& request, FieldReader& reader, core::RightsPatch& rights) {
  reader.Require(v1::WhoAmIResponse::Role_IsValid(request.role()), "role", "READER, USER or ADMIN",
                 "is not a role");
  if (request.role() != v1::WhoAmIResponse::ROLE_UNSPECIFIED) {
    rights.role = static_cast<Role>(request.role() - 1);
  }
  if (!request.namespaces().empty()) {
    rights.namespaces.emplace(request.namespaces().begin(), request.namespaces().end());
  }
  if (!request.allow().empty()) {
    rights.allow.emplace();
  }
  for (const v1::WhoAmIResponse::Right& right : request.allow()) {
    rights.allow->push_back({EscapedLockPrefix(right.prefix()), right.may_lock()});
  }
  if (request.has_scripts()) {
    rights.scripts = request.scripts();
  }
  if (request.has_any_address()) {
    rights.any_address = request.any_address();
  }
}

auth::TokenHash ReadTokenHash(const std::string& text, const char* field, FieldReader& reader) {
  const std::optional<auth::TokenHash> hash = auth::ParseTokenHash(text);
  reader.Require(hash.has_value(), field, "64 hexadecimal digits", "is not a SHA-256 hash");
  return hash.value_or(auth::TokenHash{});
}

template <typename Request>
void ReadToken(const Request& request, FieldReader& reader, core::ChangeIdentity& change) {
  if (!request.token().empty()) {
    reader.Require(request.token_sha256().empty(), "token", "token or token_sha256",
                   "cannot be used together with token_sha256");
    reader.Require(auth::IsToken(request.token()), "token", auth::kTokenRule, "is not valid");
    change.tokens = {auth::HashOfToken(request.token())};
  } else if (!request.token_sha256().empty()) {
    change.tokens = {ReadTokenHash(request.token_sha256(), "token_sha256", reader)};
  }
}

void ReadDetails(const v1::AddIdentityRequest& request, FieldReader& reader,
                 core::ChangeIdentity& change) {
  change.action = request.update() ? IdentityAction::kAddOrUpdate : IdentityAction::kAdd;
  // The defaults are spelled out for the audit log.
  const core::IdentityRights defaults;
  change.rights = {defaults.role, defaults.namespaces, defaults.allow, defaults.scripts,
                   defaults.any_address};
  ReadRights(request, reader, change.rights);
  ReadToken(request, reader, change);
}

void ReadDetails(const v1::SetIdentityRequest& request, FieldReader& reader,
                 core::ChangeIdentity& change) {
  ReadRights(request, reader, change.rights);
  if (request.all_namespaces()) {
    reader.Require(request.namespaces().empty(), "namespaces", "a list or all_namespaces",
                   "cannot be used together with all_namespaces");
    change.rights.namespaces.emplace();
  }
  if (request.allow_all()) {
    reader.Require(request.allow().empty(), "allow", "a list or allow_all",
                   "cannot be used together with allow_all");
    change.rights.allow.emplace();
  }
}

void ReadDetails(const v1::AddTokenRequest& request, FieldReader& reader,
                 core::ChangeIdentity& change) {
  ReadToken(request, reader, change);
}

void ReadDetails(const v1::RevokeTokenRequest& request, FieldReader& /*reader*/,
                 core::ChangeIdentity& change) {
  change.token_id = absl::AsciiStrToLower(request.token_id().substr(0, auth::kTokenIdDigits));
}

void ReadDetails(const v1::IdentityRequest& /*request*/, FieldReader& /*reader*/,
                 core::ChangeIdentity& /*change*/) {}

template <IdentityAction kAction, typename Request>
Result<EngineRequest> ReadIdentityChange(Request& request, const std::string& principal) {
  FieldReader reader;
  core::ChangeIdentity change{
      .action = kAction, .name = request.name(), .reason = request.reason()};
  ReadDetails(request, reader, change);
  return reader.Finish(core::Command{principal, "", std::move(change)});
}

Status StatusOfChange(IdentityResult result, const std::string& name) {
  switch (result) {
    case IdentityResult::kChanged:
    case IdentityResult::kUnchanged:
      break;
    case IdentityResult::kNoIdentity:
      return NotFoundError("there is no identity " + name);
    case IdentityResult::kNoToken:
      return NotFoundError("the identity " + name + " has no token with that ID");
    case IdentityResult::kNameInUse:
      return AlreadyExistsError("the identity " + name +
                                " exists with other rights or tokens; `holdfast identity set` and "
                                "`holdfast identity rotate` change those");
    case IdentityResult::kTokenInUse:
      return AlreadyExistsError("that token belongs to another identity");
    case IdentityResult::kTokenRevoked:
      return Error{ErrorCode::kAlreadyExists, "that token was revoked: use a new one", "token", {}};
    case IdentityResult::kAdminWithAllow:
      return core::AdminWithAllowError();
    case IdentityResult::kTooManyTokens:
      return InvalidArgument("token",
                             fmt::format("{} for each identity", core::kTokensPerIdentityMax),
                             "the identity " + name + " has too many tokens: revoke one first");
    case IdentityResult::kTooManyIdentities:
      return InvalidArgument("name",
                             fmt::format("{} identities, and {} names including removed ones",
                                         core::kIdentitiesMax, core::kIdentityNamesMax),
                             "there are too many identities: remove one, or reuse a removed name");
  }
  return {};
}

// `rights` is a core::IdentityRights or a Caller.
template <typename Rights>
void WriteRights(const Rights& rights, v1::Identity& out) {
  out.set_role(static_cast<v1::WhoAmIResponse::Role>(static_cast<int>(rights.role) + 1));
  out.mutable_namespaces()->Assign(rights.namespaces.begin(), rights.namespaces.end());
  for (const Right& right : rights.allow) {
    v1::WhoAmIResponse::Right& row = *out.add_allow();
    row.set_prefix(right.prefix);
    row.set_may_lock(right.locks);
  }
  out.set_scripts(rights.scripts);
  out.set_any_address(rights.any_address);
}

void WriteIdentity(const core::IdentityRecord& record, v1::Identity& out) {
  out.set_name(record.name);
  out.set_removed(record.removed);
  WriteTime(record.changed_at, *out.mutable_changed_at());
  if (!record.removed) {
    WriteRights(record.rights, out);
  }
  for (const core::IdentityToken& token : record.tokens) {
    v1::Identity::Token& row = *out.add_tokens();
    row.set_id(auth::TokenIdOf(token.hash));
    row.set_sha256(auth::FormatTokenHash(token.hash));
    WriteTime(token.added_at, *row.mutable_added_at());
  }
}

template <typename Request>
Status WriteIdentityChange(const Request& request, engine::Reply& reply,
                           v1::IdentityResponse& response) {
  HF_ASSIGN_OR_RETURN(const core::IdentityChanged* changed,
                      OutcomeOf<core::IdentityChanged>(reply, "", "a change of an identity"));
  HF_RETURN_IF_ERROR(StatusOfChange(changed->result, request.name()));
  response.set_changed(changed->result == IdentityResult::kChanged);
  WriteIdentity(changed->identity, *response.mutable_identity());
  return {};
}

void PrepareImport(const Surroundings& server, const Caller& /*caller*/,
                   const google::protobuf::Message& /*request*/, EngineRequest& request) {
  auth::CompleteImport(server.identities,
                       std::get<core::ChangeIdentity>(std::get<core::Command>(request).body));
}

Result<EngineRequest> ReadListIdentities(v1::ListIdentitiesRequest& request,
                                         const std::string& /*principal*/) {
  return FieldReader().Finish(core::Query(core::ListIdentities{
      request.prefix(), request.page_token(), request.removed(),
      request.page_size() == 0 ? core::kIdentityPageMax : request.page_size()}));
}

Status WriteListIdentities(const v1::ListIdentitiesRequest& /*request*/, engine::Reply& reply,
                           v1::ListIdentitiesResponse& response) {
  HF_ASSIGN_OR_RETURN(const core::IdentitiesView* view,
                      ViewOf<core::IdentitiesView>(reply, "", "ListIdentities"));
  for (const core::IdentityRecord& record : view->identities) {
    WriteIdentity(record, *response.add_identities());
  }
  response.set_next_page_token(view->next);
  return {};
}

Result<EngineRequest> ReadRevokeTokens(v1::RevokeTokensRequest& request,
                                       const std::string& principal) {
  FieldReader reader;
  core::ChangeIdentity change{
      .action = IdentityAction::kRevokeTokens, .name = {}, .reason = request.reason()};
  static_assert(core::kTokensPerRevocationMax == 512, "the error and the API name the limit");
  reader.Require(std::cmp_less_equal(request.sha256_size(), core::kTokensPerRevocationMax),
                 "sha256", "at most 512 hashes", "has too many hashes");
  for (const std::string& text : request.sha256()) {
    change.tokens.push_back(ReadTokenHash(text, "sha256", reader));
  }
  return reader.Finish(core::Command{principal, "", std::move(change)});
}

Status WriteRevokeTokens(const v1::RevokeTokensRequest& /*request*/, engine::Reply& reply,
                         v1::RevokeTokensResponse& response) {
  HF_ASSIGN_OR_RETURN(const core::IdentityChanged* changed,
                      OutcomeOf<core::IdentityChanged>(reply, "", "RevokeTokens"));
  response.set_changed(changed->result == IdentityResult::kChanged);
  return {};
}

Result<EngineRequest> ReadListRevokedTokens(v1::ListRevokedTokensRequest& request,
                                            const std::string& /*principal*/) {
  FieldReader reader;
  core::ListRevokedTokens query{.prefix = absl::AsciiStrToLower(request.prefix())};
  if (!request.page_token().empty()) {
    query.first = ReadTokenHash(request.page_token(), "page_token", reader);
  }
  return reader.Finish(core::Query(std::move(query)));
}

Status WriteListRevokedTokens(const v1::ListRevokedTokensRequest& /*request*/, engine::Reply& reply,
                              v1::ListRevokedTokensResponse& response) {
  HF_ASSIGN_OR_RETURN(const core::RevokedTokensView* view,
                      ViewOf<core::RevokedTokensView>(reply, "", "ListRevokedTokens"));
  if (!view->supported) {
    return Error{ErrorCode::kUnsupported,
                 fmt::format("list_revoked_tokens needs feature level {}, which the service "
                             "reaches when its upgrade is complete",
                             core::kCopiedRevocationsLevel),
                 "level",
                 {}};
  }
  for (const auth::TokenHash& token : view->tokens) {
    response.add_sha256(auth::FormatTokenHash(token));
  }
  if (view->next.has_value()) {
    response.set_next_page_token(auth::FormatTokenHash(*view->next));
  }
  return {};
}

void AddFileIdentities(const Surroundings& server, const Caller& /*caller*/,
                       const google::protobuf::Message& request,
                       google::protobuf::Message& response) {
  const auto& list = dynamic_cast<const v1::ListIdentitiesRequest&>(request);
  const std::shared_ptr<const auth::FileIdentities> files = server.identities.file_identities();
  for (const auth::KnownIdentity& identity : files->in_use) {
    if (list.page_token().empty() && identity.caller.principal.starts_with(list.prefix())) {
      v1::Identity& out =
          *dynamic_cast<v1::ListIdentitiesResponse&>(response).add_file_identities();
      out.set_name(identity.caller.principal);
      WriteRights(identity.caller, out);
      for (const auth::TokenHash& token : identity.tokens) {
        out.add_tokens()->set_id(auth::TokenIdOf(token));
      }
    }
  }
}

template <IdentityAction kAction, typename Request>
constexpr Verb<Request, v1::IdentityResponse> IdentityVerb(const char* name) {
  return {name, Access::kAdmin, ReadIdentityChange<kAction, Request>, WriteIdentityChange<Request>};
}

constexpr auto kAddIdentity =
    IdentityVerb<IdentityAction::kAdd, v1::AddIdentityRequest>("AddIdentity");
constexpr auto kSetIdentity =
    IdentityVerb<IdentityAction::kSet, v1::SetIdentityRequest>("SetIdentity");
constexpr auto kRemoveIdentity =
    IdentityVerb<IdentityAction::kRemove, v1::IdentityRequest>("RemoveIdentity");
constexpr auto kImportIdentity =
    IdentityVerb<IdentityAction::kImport, v1::IdentityRequest>("ImportIdentity");
constexpr auto kAddToken = IdentityVerb<IdentityAction::kAddToken, v1::AddTokenRequest>("AddToken");
constexpr auto kRevokeToken =
    IdentityVerb<IdentityAction::kRevokeToken, v1::RevokeTokenRequest>("RevokeToken");
constexpr Verb<v1::ListIdentitiesRequest, v1::ListIdentitiesResponse> kListIdentities{
    "ListIdentities", Access::kAdmin, ReadListIdentities, WriteListIdentities};
constexpr Verb<v1::RevokeTokensRequest, v1::RevokeTokensResponse> kRevokeTokens{
    "RevokeTokens", Access::kAdmin, ReadRevokeTokens, WriteRevokeTokens};
constexpr Verb<v1::ListRevokedTokensRequest, v1::ListRevokedTokensResponse> kListRevokedTokens{
    "ListRevokedTokens", Access::kAdmin, ReadListRevokedTokens, WriteListRevokedTokens};

Row IdentityRow(const AnyVerb& verb, const char* rpc, const char* path,
                Http methods = Http::kPost) {
  return {verb, rpc, path, methods, nullptr, "administration is available only over gRPC and HTTP"};
}

}  // namespace

std::vector<Row> IdentityTable() {
  AnyVerb from_file = AnyVerbOf<kImportIdentity>();
  from_file.prepare = PrepareImport;
  AnyVerb list = AnyVerbOf<kListIdentities>();
  list.complete = AddFileIdentities;
  return {
      IdentityRow(AnyVerbOf<kAddIdentity>(), "holdfast.v1.Identities.AddIdentity",
                  "/v1/identities/add"),
      IdentityRow(AnyVerbOf<kSetIdentity>(), "holdfast.v1.Identities.SetIdentity",
                  "/v1/identities/set"),
      IdentityRow(AnyVerbOf<kRemoveIdentity>(), "holdfast.v1.Identities.RemoveIdentity",
                  "/v1/identities/remove"),
      IdentityRow(from_file, "holdfast.v1.Identities.ImportIdentity", "/v1/identities/import"),
      IdentityRow(AnyVerbOf<kAddToken>(), "holdfast.v1.Identities.AddToken",
                  "/v1/identities/add-token"),
      IdentityRow(AnyVerbOf<kRevokeToken>(), "holdfast.v1.Identities.RevokeToken",
                  "/v1/identities/revoke-token"),
      IdentityRow(list, "holdfast.v1.Identities.ListIdentities", "/v1/identities",
                  Http::kGetOrPost),
      IdentityRow(AnyVerbOf<kRevokeTokens>(), "holdfast.v1.Identities.RevokeTokens",
                  "/v1/identities/revoke-tokens"),
      IdentityRow(AnyVerbOf<kListRevokedTokens>(), "holdfast.v1.Identities.ListRevokedTokens",
                  "/v1/identities/revoked-tokens", Http::kGetOrPost),
  };
}

}  // namespace holdfast::api
