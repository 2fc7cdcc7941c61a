// Names and validates the messages about identities without the state.
#include "service/core/identities/messages.h"

#include <array>

#include "common/base/status_macros.h"
#include "service/core/checks.h"
#include "service/core/limits.h"

namespace holdfast::core {
namespace {

// This bounds each list of an identity, so that a page of identities fits into one gRPC message.
constexpr std::size_t kRightsListBytesMax = 4096;

std::string JoinNamespaces(const std::vector<std::string>& namespaces) {
  std::string text;
  for (const std::string& name : namespaces) {
    text += (text.empty() ? "" : ",") + name;
  }
  return text;
}

std::string JoinRights(const std::vector<auth::Right>& allow) {
  std::string text;
  for (const auth::Right& right : allow) {
    text += text.empty() ? "" : ",";
    text += (right.locks ? "lock:" : "look:") + right.prefix;
  }
  return text;
}

Status CheckRightsPatch(const RightsPatch& rights) {
  if (rights.role == auth::Role::kAdmin && rights.allow.has_value() && !rights.allow->empty()) {
    return AdminWithAllowError();
  }
  if (rights.namespaces.has_value()) {
    for (const std::string& name : *rights.namespaces) {
      HF_RETURN_IF_ERROR(ValidateNamespace(name));
    }
    HF_RETURN_IF_ERROR(
        CheckLength(JoinNamespaces(*rights.namespaces), kRightsListBytesMax, "namespaces"));
  }
  return rights.allow.has_value()
             ? CheckText(JoinRights(*rights.allow), kRightsListBytesMax, "allow")
             : Status();
}

std::size_t TokensMaxOf(const ChangeIdentity& command) {
  return command.action == IdentityAction::kRevokeTokens ? kTokensPerRevocationMax
                                                         : kTokensPerIdentityMax;
}

// Returns copies of `empty` that together have all of these tokens, in this order.
std::vector<ChangeIdentity> SplitTokens(const ChangeIdentity& empty,
                                        const std::vector<auth::TokenHash>& tokens) {
  std::vector<ChangeIdentity> commands;
  for (const auth::TokenHash& token : tokens) {
    if (commands.empty() || commands.back().tokens.size() == TokensMaxOf(empty)) {
      commands.push_back(empty);
    }
    commands.back().tokens.push_back(token);
  }
  return commands;
}

}  // namespace

const char* ChangeIdentity::Name() const {
  static constexpr std::array kNames{"add_identity", "add_identity",      "import_identity",
                                     "set_identity", "remove_identity",   "add_token",
                                     "revoke_token", "revoke_file_token", "revoke_tokens"};
  return kNames[static_cast<std::size_t>(action)];
}

std::vector<ChangeIdentity> RecordFileRevocations(const std::vector<auth::TokenHash>& tokens) {
  return SplitTokens({.action = IdentityAction::kRecordFileRevocation, .name = {}}, tokens);
}

std::vector<ChangeIdentity> RevokeTokens(const std::vector<auth::TokenHash>& tokens,
                                         const std::string& reason) {
  return SplitTokens({.action = IdentityAction::kRevokeTokens, .name = {}, .reason = reason},
                     tokens);
}

const char* IdentityResultName(IdentityResult result) {
  static constexpr std::array kNames{
      "CHANGED",         "UNCHANGED",          "NO_IDENTITY",   "NO_TOKEN",
      "NAME_IN_USE",     "TOKEN_IN_USE",       "TOKEN_REVOKED", "ADMIN_WITH_ALLOW",
      "TOO_MANY_TOKENS", "TOO_MANY_IDENTITIES"};
  return kNames[static_cast<std::size_t>(result)];
}

Error AdminWithAllowError() {
  return InvalidArgument(
      "allow", "only for users and readers",
      "allow has no effect, because an administrator may do everything in its namespaces");
}

std::string DescribeChange(const ChangeIdentity& command) {
  std::string text;
  const auto add = [&text](const char* key, std::string_view value) {
    text.append(text.empty() ? "" : " ")
        .append(key)
        .append("=")
        .append(value.empty() ? "*" : value);
  };
  const RightsPatch& rights = command.rights;
  if (rights.role.has_value()) {
    add("role", auth::NameOf(*rights.role));
  }
  if (rights.namespaces.has_value()) {
    add("namespaces", JoinNamespaces(*rights.namespaces));
  }
  if (rights.allow.has_value()) {
    add("allow", JoinRights(*rights.allow));
  }
  if (rights.scripts.has_value()) {
    add("scripts", *rights.scripts ? "true" : "false");
  }
  if (rights.any_address.has_value()) {
    add("any_address", *rights.any_address ? "true" : "false");
  }
  for (const auth::TokenHash& token : command.tokens) {
    add("token", auth::TokenIdOf(token));
  }
  if (!command.token_id.empty()) {
    add("token", command.token_id);
  }
  return text;
}

Status Check(const ChangeIdentity& command) {
  if (command.NamesIdentity() ? !auth::IsIdentityName(command.name) : !command.name.empty()) {
    return InvalidArgument("name", auth::kIdentityNameRule, "the identity's name is not valid");
  }
  const bool revokes = command.action == IdentityAction::kRevokeToken;
  if (command.token_id.size() != (revokes ? auth::kTokenIdDigits : 0) ||
      command.token_id.find_first_not_of(kHexAlphabet) != std::string::npos) {
    return InvalidArgument("token_id", "12 hexadecimal digits",
                           "token_id is not the ID of a token, which the list of identities shows");
  }
  if (command.action == IdentityAction::kAddToken && command.tokens.empty()) {
    return InvalidArgument("token", "token or token_sha256", "the token to add is missing");
  }
  return First({CheckRightsPatch(command.rights),
                CheckRange(command.tokens.size(), 0, TokensMaxOf(command), "tokens"),
                CheckText(command.reason, kReasonBytesMax, "reason")});
}

Status Check(const ListIdentities& query) {
  return First({CheckLength(query.prefix, kPrincipalBytesMax, "prefix"),
                CheckLength(query.first, kPrincipalBytesMax, "page_token"),
                CheckRange(query.page_size, 1, kIdentityPageMax, "page_size")});
}

Status Check(const ListRevokedTokens& query) {
  if (query.prefix.size() > 2 * sizeof(auth::TokenHash) ||
      query.prefix.find_first_not_of(kHexAlphabet) != std::string::npos) {
    return InvalidArgument("prefix", "up to 64 hexadecimal digits",
                           "prefix is not the beginning of a SHA-256 hash");
  }
  return {};
}

}  // namespace holdfast::core
