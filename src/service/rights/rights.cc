#include "service/rights/rights.h"

#include <algorithm>
#include <string>
#include <utility>

#include "common/base/lock_name.h"

namespace holdfast::auth {
namespace {

using UserCommands =
    core::Types<core::Acquire, core::Renew, core::Release, core::Cancel, core::Proclaim,
                core::OpenSession, core::KeepAlive, core::CloseSession, core::ChangeKeys,
                core::KeepScript, core::AllotToken, core::RenewQuota, core::LeaveQuota,
                core::TakeTokens>;

template <typename... Body>
bool HasBodyOf(const core::Command& command, core::Types<Body...> /*bodies*/) {
  return (std::holds_alternative<Body>(command.body) || ...);
}

Error DenialFor(const Caller& caller, const std::string& what, std::string field = {}) {
  return {ErrorCode::kPermissionDenied, caller.principal + " " + what, std::move(field), {}};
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
  if (std::holds_alternative<core::KeepScript>(command.body)) {
    return CheckScripts(caller);
  }
  if (HasBodyOf(command, core::Types<core::RenewQuota, core::LeaveQuota>{})) {
    return CheckQuotaAgent(caller);
  }
  return CheckSubject(caller, core::SubjectOf(command), /*changes=*/true);
}

Status CheckRights(const Caller& caller, const core::Query& query) {
  if (const auto* read = std::get_if<core::ReadKeys>(&query)) {
    for (const std::string& resource : read->resources) {
      if (Status allowed = CheckResource(caller, resource, /*changes=*/false); !allowed.ok()) {
        return allowed;
      }
    }
    return {};
  }
  if (std::holds_alternative<core::FindScript>(query)) {
    return CheckScripts(caller);
  }
  return CheckSubject(caller, core::SubjectOf(query), /*changes=*/false);
}

}  // namespace

Access AccessOf(const Request& request) {
  const auto* command = std::get_if<core::Command>(&request);
  return command == nullptr || HasBodyOf(*command, UserCommands{}) ? Access::kUser : Access::kAdmin;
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
    return DenialFor(caller, "is not an administrator");
  }
  const auto name_space = NamespaceOf(request);
  if (needs_admin && !name_space.has_value() && !caller.namespaces.empty()) {
    return DenialFor(caller, "is an administrator of only some namespaces");
  }
  if (name_space.has_value() && !MayUse(caller, *name_space)) {
    return DenialFor(caller, "may not use the namespace " + std::string(*name_space), "namespace");
  }
  return std::visit([&](const auto& any) { return CheckRights(caller, any); }, request);
}

}  // namespace holdfast::auth
