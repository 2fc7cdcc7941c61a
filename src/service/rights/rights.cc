#include "service/rights/rights.h"

#include <algorithm>
#include <string>
#include <type_traits>
#include <utility>

#include "common/base/check.h"
#include "common/base/lock_name.h"
#include "service/core/inspection/search_scope.h"

namespace holdfast::auth {
namespace {

template <typename... Body>
bool HasBodyOf(const core::Command& command, core::Types<Body...> /*bodies*/) {
  return (std::holds_alternative<Body>(command.body) || ...);
}

Error DenialFor(const Caller& caller, const std::string& what, std::string field = {}) {
  return {ErrorCode::kPermissionDenied, caller.principal + " " + what, std::move(field), {}};
}

Status CheckNamespace(const Caller& caller, std::string_view name_space) {
  return MayUse(caller, name_space)
             ? Status()
             : DenialFor(caller, "may not use the namespace " + std::string(name_space),
                         "namespace");
}

// Returns null unless the query is a search across namespaces. The result is const if the query is.
template <typename Query>
auto* SearchIn(Query& query) {
  using Search = std::conditional_t<std::is_const_v<Query>, const core::Search, core::Search>;
  Search* search = std::get_if<core::SearchLocks>(&query);
  search = search != nullptr ? search : std::get_if<core::ListWaits>(&query);
  return search != nullptr ? search : std::get_if<core::ListSessions>(&query);
}

Status CheckScripts(const Caller& caller) {
  return caller.scripts ? Status() : DenialFor(caller, "may not use scripts (scripts = false)");
}

Status CheckSubject(const Caller& caller, const std::string* resource, bool changes) {
  return resource != nullptr ? CheckResource(caller, *resource, changes) : Status();
}

// A quota agent renews all its leases with one command, and cannot choose which pools its clients
// name. Single pools are therefore checked where demand is reported (service/api/convert_quota.cc).
Status CheckQuotaAgent(const Caller& caller) {
  const bool may_lease =
      caller.allow.empty() || std::any_of(caller.allow.begin(), caller.allow.end(),
                                          [](const Right& right) { return right.locks; });
  return may_lease ? Status() : DenialFor(caller, "may not lease any pool", "resource");
}

Status CheckRights(const Caller& caller, const core::Command& command) {
  if (caller.role == Role::kReader) {
    return DenialFor(caller, "has the reader role and may not change anything");
  }
  if (const auto* change = std::get_if<core::ChangeKeys>(&command.body)) {
    for (const core::KeyStep& step : change->steps) {
      if (Status allowed =
              CheckResource(caller, step.resource, step.action != core::KeyAction::kKeep);
          !allowed.ok()) {
        return allowed;
      }
    }
    return {};
  }
  if (const auto* take = std::get_if<core::TakeTokens>(&command.body)) {
    for (const core::TakeLine& line : take->lines) {
      if (!CheckResource(caller, line.pool, /*changes=*/true).ok()) {
        return DenialFor(caller, "may not use the pool " + line.pool, "resource");
      }
    }
    return {};
  }
  // The share protects the other namespaces, so the namespace's own administrator cannot lift it.
  if (const auto* change = std::get_if<core::ChangeNamespace>(&command.body);
      change != nullptr && change->patch.quota_share_percent.has_value() &&
      !caller.namespaces.empty()) {
    return DenialFor(caller, "is an administrator of only some namespaces, and may not set a share",
                     "quota_share_percent");
  }
  if (std::holds_alternative<core::KeepScript>(command.body)) {
    return CheckScripts(caller);
  }
  if (std::holds_alternative<core::FlushKeys>(command.body)) {
    return CheckResource(caller, "", /*changes=*/true);
  }
  if (HasBodyOf(command, core::Types<core::RenewQuota, core::LeaveQuota>{})) {
    return CheckQuotaAgent(caller);
  }
  return CheckSubject(caller, core::SubjectOf(command), /*changes=*/true);
}

Status CheckReadable(const Caller& caller, const std::vector<std::string>& resources) {
  for (const std::string& resource : resources) {
    if (Status allowed = CheckResource(caller, resource, /*changes=*/false); !allowed.ok()) {
      return allowed;
    }
  }
  return {};
}

Status CheckRights(const Caller& caller, const core::Query& query) {
  if (const auto* read = std::get_if<core::ReadKeys>(&query)) {
    return CheckReadable(caller, read->resources);
  }
  if (const auto* scan = std::get_if<core::ScanKeys>(&query)) {
    return CheckReadable(caller, scan->prefixes);
  }
  if (const core::Search* search = SearchIn(query);
      search != nullptr && !search->only_namespace.empty()) {
    return CheckNamespace(caller, search->only_namespace);
  }
  if ((std::holds_alternative<core::ReadLeases>(query) ||
       std::holds_alternative<core::ReadLeaseChanges>(query)) &&
      core::ScopeOf(query) == nullptr && !caller.namespaces.empty()) {
    return DenialFor(caller, "may not read the leases of all namespaces", "namespace");
  }
  if (std::holds_alternative<core::FindScript>(query)) {
    return CheckScripts(caller);
  }
  return CheckSubject(caller, core::SubjectOf(query), /*changes=*/false);
}

}  // namespace

Access AccessOf(const Request& request) {
  if (const auto* command = std::get_if<core::Command>(&request)) {
    const auto* deletion = std::get_if<core::DeleteLease>(&command->body);
    return core::FactsOf(*command).for_users && (deletion == nullptr || !deletion->as_admin)
               ? Access::kUser
               : Access::kAdmin;
  }
  return core::FactsOf(std::get<core::Query>(request)).for_admins ? Access::kAdmin : Access::kUser;
}

void LimitSearch(const Caller& caller, Request& request) {
  core::Search* search = SearchIn(std::get<core::Query>(request));
  HF_CHECK(search != nullptr, "only a search can be limited");
  core::Visibility& visibility =
      search->visibility.emplace(core::Visibility{caller.principal, caller.namespaces});
  for (const Right& right : caller.allow) {
    visibility.prefixes.push_back(right.prefix);
  }
}

void NarrowScan(const Caller& caller, Request& request) {
  auto* scan = std::get_if<core::ScanKeys>(std::get_if<core::Query>(&request));
  if (scan == nullptr || scan->prefixes.size() != 1) {
    return;
  }
  std::vector<std::string> allowed;
  for (const Right& right : caller.allow) {
    allowed.push_back(right.prefix);
  }
  scan->prefixes = core::IntersectPrefixes(std::move(allowed), scan->prefixes.front());
}

bool MaySee(const Caller& caller, const core::Event& event) {
  return CheckResource(caller, event.resource, /*changes=*/false).ok() &&
         CheckReadable(caller, event.keys).ok();
}

std::optional<std::string_view> NamespaceOf(const Request& request) {
  const std::string* scope =
      std::visit([](const auto& any) { return core::ScopeOf(any); }, request);
  return scope == nullptr ? std::nullopt : std::optional<std::string_view>(*scope);
}

bool MayUse(const Caller& caller, std::string_view name_space) {
  return caller.namespaces.empty() || std::find(caller.namespaces.begin(), caller.namespaces.end(),
                                                name_space) != caller.namespaces.end();
}

Status CheckResource(const Caller& caller, std::string_view resource, bool changes) {
  const bool allowed =
      caller.allow.empty() ||
      std::any_of(caller.allow.begin(), caller.allow.end(), [&](const Right& right) {
        return resource.starts_with(right.prefix) && (right.locks || !changes);
      });
  if (allowed) {
    return {};
  }
  return DenialFor(caller,
                   (changes ? "may not lock " : "may not read ") +
                       (resource.empty() ? "all resources" : AbbreviatedLockName(resource)),
                   "resource");
}

Status Authorize(const Caller& caller, Access access, const Request& request) {
  const bool needs_admin = access == Access::kAdmin || AccessOf(request) == Access::kAdmin;
  if (needs_admin && caller.role != Role::kAdmin) {
    const auto* command = std::get_if<core::Command>(&request);
    const bool deletes_lease =
        command != nullptr && std::holds_alternative<core::DeleteLease>(command->body);
    return deletes_lease
               ? DenialFor(caller, "is not an administrator, and another identity holds the Lease")
               : NotAdministratorError(caller);
  }
  const auto name_space = NamespaceOf(request);
  if (needs_admin && !name_space.has_value() && !caller.namespaces.empty()) {
    return DenialFor(caller, "is an administrator of only some namespaces");
  }
  if (Status allowed = name_space.has_value() ? CheckNamespace(caller, *name_space) : Status();
      !allowed.ok()) {
    return allowed;
  }
  return std::visit([&](const auto& any) { return CheckRights(caller, any); }, request);
}

}  // namespace holdfast::auth
