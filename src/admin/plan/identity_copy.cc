#include "admin/plan/identity_copy.h"

#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/check.h"
#include "common/base/id.h"

namespace holdfast::admin {
namespace {

using client::IdentityInfo;
using Hashes = std::set<std::string>;

constexpr const char* kCopyReason = "copied from another cluster";

// A service without client certificates refuses a new identity that has no token, so such a copy
// has a hash for a moment. Nobody can find a token whose hash ends in this text, and by it a
// repeated command knows that the copy is unfinished.
constexpr std::string_view kPlaceholderEnd = "00000000000000000000000000000000";

const IdentityInfo* FindInLog(const IdentityList& list, const std::string& name) {
  const auto found = list.find(name);
  return found == list.end() || found->second.in_file ? nullptr : &found->second;
}

bool HasToken(const IdentityInfo* identity, const std::string& hash) {
  return identity != nullptr &&
         std::ranges::contains(identity->tokens, hash, &IdentityInfo::Token::sha256);
}

bool IsUnfinishedCopy(const IdentityInfo& identity) {
  return std::ranges::any_of(identity.tokens, IsPlaceholder, &IdentityInfo::Token::sha256);
}

// Two identities have the same rights if these texts are equal. A removed one has none.
std::string DescribeRightsOf(const IdentityInfo& identity) {
  if (identity.removed) {
    return {};
  }
  std::set<std::string> parts;
  for (const std::string& name_space : identity.caller.namespaces) {
    parts.insert("namespace " + name_space);
  }
  for (const client::CallerInfo::Right& right : identity.caller.allow) {
    parts.insert((right.may_lock ? "lock " : "look ") + right.prefix);
  }
  return fmt::format("{} {} {}\n{}", identity.caller.role, identity.scripts, identity.any_address,
                     fmt::join(parts, "\n"));
}

// Adds the tokens to that text.
std::string DescribeAccess(const IdentityList& list, const std::string& name) {
  const auto found = list.find(name);
  if (found == list.end() || found->second.removed) {
    return {};
  }
  std::set<std::string> ids;
  for (const IdentityInfo::Token& token : found->second.tokens) {
    ids.insert(token.id);
  }
  return fmt::format("{}\ntokens {}", DescribeRightsOf(found->second), fmt::join(ids, " "));
}

Hashes RevokedIn(const Identities& identities) {
  return identities.revoked.has_value() ? Hashes(std::from_range, *identities.revoked) : Hashes();
}

// Tokens show the order of two states without a clock, because a revocation is final. Only rights
// are ordered by the times of their changes.
bool IsNewer(const IdentityInfo& target, const Hashes& revoked_in_target,
             const IdentityInfo* source, const Hashes* revoked_in_source) {
  if (source == nullptr || IsUnfinishedCopy(*source)) {
    return true;
  }
  const auto is_revoked = [&](const auto& token) {
    return revoked_in_target.contains(token.sha256);
  };
  if (std::ranges::any_of(source->tokens, is_revoked)) {
    return true;
  }
  const auto is_unknown = [&](const IdentityInfo::Token& token) {
    return !HasToken(source, token.sha256) &&
           (revoked_in_source != nullptr ? !revoked_in_source->contains(token.sha256)
                                         : token.added_at > source->changed_at);
  };
  if (std::ranges::any_of(target.tokens, is_unknown)) {
    return true;
  }
  if (revoked_in_source != nullptr && DescribeRightsOf(target) == DescribeRightsOf(*source)) {
    return false;
  }
  return target.changed_at > source->changed_at;
}

class Copier {
 public:
  Copier(const ClusterFacts& target, const std::string& seed, Plan& plan)
      : target_(target), seed_(seed), plan_(plan) {}

  void Send(IdentityCall call, client::IdentityRequest request) {
    request.reason = kCopyReason;
    plan_.AddOnce({target_.name, ChangeIdentity{call, std::move(request)}});
  }

  // Only a name that has existed can be denied to client certificates. Until then it has no rights
  // in any real namespace.
  void AddRemoved(const std::string& name) {
    Send(IdentityCall::kAdd, {.name = name,
                              .role = "reader",
                              .namespaces = std::vector<std::string>{"none"},
                              .token_sha256 = CreatePlaceholder(name)});
    Send(IdentityCall::kRemove, {.name = name});
  }

  void Add(const IdentityInfo& wanted, const IdentityInfo* present, const Hashes& revoked) {
    client::IdentityRequest request{wanted.caller.principal,  wanted.caller.role,
                                    wanted.caller.namespaces, wanted.caller.allow,
                                    wanted.scripts,           wanted.any_address};
    bool has_rights = present != nullptr && DescribeRightsOf(*present) == DescribeRightsOf(wanted);
    if (!has_rights && present != nullptr && !present->removed) {
      Send(IdentityCall::kSet, request);
      has_rights = true;
    }
    request.update = true;
    for (const IdentityInfo::Token& token : wanted.tokens) {
      if (!HasToken(present, token.sha256) && !revoked.contains(token.sha256)) {
        request.token_sha256 = token.sha256;
        Send(IdentityCall::kAdd, request);
        has_rights = true;
      }
    }
    if (!has_rights) {
      request.token_sha256 = CreatePlaceholder(request.name);
      Send(IdentityCall::kAdd, request);
      Send(IdentityCall::kRevokeToken,
           {.name = request.name, .token_sha256 = request.token_sha256});
    }
  }

 private:
  std::string CreatePlaceholder(const std::string& name) const {
    return ToHex(Hash128(fmt::format("{} {} {}", seed_, target_.name, name))) +
           std::string(kPlaceholderEnd);
  }

  const ClusterFacts& target_;
  const std::string& seed_;
  Plan& plan_;
};

}  // namespace

bool IsPlaceholder(const std::string& hash) {
  return hash.ends_with(kPlaceholderEnd);
}

std::vector<std::string> DescribeDifferences(const std::map<std::string, IdentityList>& lists) {
  std::set<std::string> names;
  for (const auto& [cluster, list] : lists) {
    for (const auto& [name, identity] : list) {
      names.insert(name);
    }
  }
  std::vector<std::string> differences;
  for (const std::string& name : names) {
    std::map<std::string, std::vector<std::string>> clusters_by_access;
    bool is_in_files = true;
    for (const auto& [cluster, list] : lists) {
      is_in_files = is_in_files && FindInLog(list, name) == nullptr;
      clusters_by_access[DescribeAccess(list, name)].push_back(cluster);
    }
    std::vector<std::string> groups;
    groups.reserve(clusters_by_access.size());
    for (const auto& [access, clusters] : clusters_by_access) {
      groups.push_back(fmt::format("({})", fmt::join(clusters, ", ")));
    }
    if (groups.size() > 1) {
      differences.push_back(fmt::format(
          "the identity {} differs between {}; {}", name, fmt::join(groups, " and "),
          is_in_files ? "make the machines' files agree"
                      : "repeat the command that changed it, or run `holdfast identity sync`"));
    }
  }
  return differences;
}

std::vector<std::string> ListNewer(const Identities& source, const Identities& target) {
  const Hashes revoked_in_source = RevokedIn(source);
  const Hashes revoked_in_target = RevokedIn(target);
  std::vector<std::string> names;
  for (const auto& [name, identity] : target.list) {
    if (!identity.in_file && !IsUnfinishedCopy(identity) &&
        DescribeAccess(target.list, name) != DescribeAccess(source.list, name) &&
        IsNewer(identity, revoked_in_target, FindInLog(source.list, name),
                source.revoked.has_value() ? &revoked_in_source : nullptr)) {
      names.push_back(name);
    }
  }
  return names;
}

std::vector<std::string> ListAllRevoked(const Facts& facts) {
  std::vector<std::string> all;
  Hashes known;
  for (const ClusterFacts& each : facts.clusters) {
    if (!each.identities.ok()) {
      continue;
    }
    for (const std::string& hash : each.identities->revoked.value_or(std::vector<std::string>())) {
      if (!IsPlaceholder(hash) && known.insert(hash).second) {
        all.push_back(hash);
      }
    }
  }
  return all;
}

void PlanRevocations(const std::vector<std::string>& revoked, const ClusterFacts& target,
                     Plan& plan) {
  if (!target.identities.ok() || !target.identities->revoked.has_value()) {
    return;
  }
  Hashes known = RevokedIn(*target.identities);
  RevokeTokens step;
  for (const std::string& hash : revoked) {
    if (known.insert(hash).second) {
      step.hashes.push_back(hash);
    }
  }
  // A full log forgets its oldest tokens for the new ones, so the step may never seem done.
  if (!step.hashes.empty()) {
    plan.AddOnce({target.name, std::move(step)});
  }
}

void PlanCopy(const IdentityList& wanted, const std::vector<std::string>& revoked,
              const ClusterFacts& target, const std::string& seed, Plan& plan) {
  HF_CHECK(target.identities.ok(), "a copy starts from what the target has");
  const IdentityList& present = target.identities->list;
  Copier copier(target, seed, plan);
  const Hashes refused(std::from_range, revoked);
  PlanRevocations(revoked, target, plan);
  for (const auto& [name, identity] : present) {
    const bool is_in_file = identity.in_file || (wanted.contains(name) && wanted.at(name).in_file);
    if (is_in_file || identity.removed) {
      continue;
    }
    if (DescribeAccess(wanted, name).empty()) {
      copier.Send(IdentityCall::kRemove, {.name = name});
      continue;
    }
    for (const IdentityInfo::Token& token : identity.tokens) {
      const bool is_recorded =
          refused.contains(token.sha256) && target.identities->revoked.has_value();
      if (!is_recorded &&
          (refused.contains(token.sha256) || !HasToken(&wanted.at(name), token.sha256))) {
        copier.Send(IdentityCall::kRevokeToken, {.name = name, .token_sha256 = token.sha256});
      }
    }
  }
  for (const auto& [name, identity] : wanted) {
    if (identity.removed && FindInLog(present, name) == nullptr) {
      copier.AddRemoved(name);
    } else if (!identity.in_file && !identity.removed) {
      copier.Add(identity, FindInLog(present, name), refused);
    }
  }
}

}  // namespace holdfast::admin
