// The command and the queries about the identities in the log. proto/holdfast/v1/identities.proto
// says what each change does.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "common/base/access.h"
#include "common/base/id.h"
#include "common/base/time.h"
#include "holdfast/result.h"
#include "service/core/facts.h"
#include "service/core/terms.h"

namespace holdfast::core {

inline constexpr std::size_t kIdentitiesMax = 10'000;
// A removed name is never forgotten, because a client certificate could then use it again.
inline constexpr std::size_t kIdentityNamesMax = 100'000;
inline constexpr std::size_t kTokensPerIdentityMax = 16;
// An older revoked token is still refused, but an administrator can add it again.
inline constexpr std::size_t kRevokedTokensKept = 100'000;
inline constexpr std::size_t kRevokedFileTokensKept = 10'000;
inline constexpr std::uint32_t kRevokedFileTokensLevel = 8;
inline constexpr std::uint32_t kIdentityPageMax = 200;
// From this level on, revocations can be copied from one log to another.
inline constexpr std::uint32_t kCopiedRevocationsLevel = 8;
inline constexpr std::size_t kTokensPerRevocationMax = 512;
inline constexpr std::size_t kRevokedTokensPageMax = 2048;

constexpr bool StoresFileRevocations(std::uint32_t level) {
  return level >= kRevokedFileTokensLevel;
}

constexpr bool StoresCopiedRevocations(std::uint32_t level) {
  return level >= kCopiedRevocationsLevel;
}

// auth::Caller explains the fields.
struct IdentityRights {
  auth::Role role = auth::Role::kUser;
  std::vector<std::string> namespaces = {};
  std::vector<auth::Right> allow = {};
  bool scripts = true;
  bool any_address = false;

  bool operator==(const IdentityRights&) const = default;
};

// An absent field keeps its value, or has its default in a new identity.
struct RightsPatch {
  std::optional<auth::Role> role = {};
  std::optional<std::vector<std::string>> namespaces = {};
  std::optional<std::vector<auth::Right>> allow = {};
  std::optional<bool> scripts = {};
  std::optional<bool> any_address = {};
};

struct IdentityToken {
  auth::TokenHash hash{};
  WallTime added_at{};

  bool operator==(const IdentityToken&) const = default;
};

struct IdentityRecord {
  std::string name;
  bool removed = false;
  IdentityRights rights = {};
  std::vector<IdentityToken> tokens = {};
  // The digest of the table in a configuration file from which it was imported, or zero.
  Id128 imported_from{};
  WallTime changed_at{};

  bool operator==(const IdentityRecord&) const = default;
};

enum class IdentityAction : std::uint8_t {
  kAdd,
  kAddOrUpdate,
  kImport,
  kSet,
  kRemove,
  kAddToken,
  kRevokeToken,
  // A node reports tokens that were deleted from its token files, so that backups know them. The
  // command has no name, and changes no identity.
  kRecordFileRevocation,
  // Revokes tokens by their hashes, whichever identities have them. The command has no name.
  kRevokeTokens
};

// A nearly full etcd still takes this command, so that a token can always be revoked.
struct ChangeIdentity {
  static constexpr CommandFacts kFacts{.name = "change_identity",
                                       .at_agent = AtAgent::kRefuse,
                                       .caller_holds = Held::kNothing,
                                       .in_namespace = false};
  IdentityAction action = IdentityAction::kAdd;
  std::string name;
  RightsPatch rights = {};
  std::vector<auth::TokenHash> tokens = {};  // The tokens to add, or to revoke by their hashes.
  std::string token_id = {};                 // The first digits of the hash of the token to revoke.
  Id128 imported_from{};
  std::string reason = {};

  bool MayCreate() const { return action <= IdentityAction::kImport; }
  bool NamesIdentity() const { return action <= IdentityAction::kRevokeToken; }
  const char* Name() const;
  std::uint32_t AddedFieldsLevel() const {
    if (action == IdentityAction::kRevokeTokens) {
      return kCopiedRevocationsLevel;
    }
    return action == IdentityAction::kRecordFileRevocation ? kRevokedFileTokensLevel : 0;
  }
  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

enum class IdentityResult : std::uint8_t {
  kChanged,
  kUnchanged,
  kNoIdentity,
  kNoToken,
  kNameInUse,
  kTokenInUse,
  kTokenRevoked,
  kAdminWithAllow,
  kTooManyTokens,
  kTooManyIdentities
};

struct IdentityChanged {
  IdentityResult result = IdentityResult::kUnchanged;
  IdentityRecord identity = {};  // It is set only after a success.

  bool Succeeded() const { return result <= IdentityResult::kUnchanged; }
};

struct ListIdentities {
  static constexpr QueryFacts kFacts{.name = "list_identities",
                                     .at_agent = AtAgent::kRefuse,
                                     .for_admins = true,
                                     .in_namespace = false};
  std::string prefix = {};
  std::string first = {};  // The page begins with this name or a later one.
  bool with_removed = false;
  std::uint32_t page_size = kIdentityPageMax;

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

struct IdentitiesView {
  std::vector<IdentityRecord> identities;
  std::string next;  // The name with which the next page begins, or empty.
};

struct ListRevokedTokens {
  static constexpr QueryFacts kFacts{.name = "list_revoked_tokens",
                                     .at_agent = AtAgent::kRefuse,
                                     .for_admins = true,
                                     .in_namespace = false,
                                     .first_level = kCopiedRevocationsLevel};
  std::string prefix = {};  // The first hexadecimal digits of the hashes, in lower case.
  // The page begins with this token. If the log has forgotten it, the page begins with the oldest.
  std::optional<auth::TokenHash> first = {};

  static const std::string* Subject() { return nullptr; }
  static const std::string* Scope() { return nullptr; }
};

struct RevokedTokensView {
  bool supported = true;  // It is false, and the view is empty, below kCopiedRevocationsLevel.
  std::vector<auth::TokenHash> tokens = {};  // The oldest revocation is first.
  std::optional<auth::TokenHash> next = {};  // The token with which the next page begins.
};

// Returns as many commands with the action kRecordFileRevocation as these tokens need.
std::vector<ChangeIdentity> RecordFileRevocations(const std::vector<auth::TokenHash>& tokens);
// Returns as many commands with the action kRevokeTokens as these tokens need.
std::vector<ChangeIdentity> RevokeTokens(const std::vector<auth::TokenHash>& tokens,
                                         const std::string& reason);

const char* IdentityResultName(IdentityResult result);
Error AdminWithAllowError();
// Returns what the command sets, such as "role=user namespaces=a,b token=0123456789ab".
std::string DescribeChange(const ChangeIdentity& command);

Status Check(const ChangeIdentity& command);
Status Check(const ListIdentities& query);
Status Check(const ListRevokedTokens& query);

struct IdentityMessages {
  static constexpr std::uint32_t kPart = 9;
  static constexpr std::uint32_t kFirstLevel = 7;
  using Commands = Tagged<Tag<2305, ChangeIdentity>>;
  using Outcomes = Tagged<Tag<2305, IdentityChanged>>;
  using Queries = Tagged<Tag<2305, ListIdentities>, Tag<2306, ListRevokedTokens>>;
  using Views = Tagged<Tag<2305, IdentitiesView>, Tag<2306, RevokedTokensView>>;
  static const char* EventName(EventKind /*kind*/) { return nullptr; }
};

}  // namespace holdfast::core
