#include "api/auth.h"

#include <algorithm>

#include "core/validate.h"

namespace holdfast::api {

std::optional<std::string_view> NamespaceOf(const engine::Request& request) {
  const std::string* scope =
      std::visit([](const auto& any) { return core::ScopeOf(any); }, request);
  return scope == nullptr ? std::nullopt : std::optional<std::string_view>(*scope);
}

bool MayUse(const Caller& caller, std::string_view name_space) {
  return caller.namespaces.empty() || std::find(caller.namespaces.begin(), caller.namespaces.end(),
                                                name_space) != caller.namespaces.end();
}

namespace {

// Nothing if it is not about several keys.
std::optional<Status> CheckKeys(const Caller& caller, const engine::Request& request) {
  Status status;
  const auto* command = std::get_if<core::Command>(&request);
  if (const auto* change =
          command == nullptr ? nullptr : std::get_if<core::ChangeKeys>(&command->body)) {
    for (const core::KeyStep& step : change->steps) {
      status = status.ok() ? CheckResource(caller, step.resource, step.verb != core::KeyVerb::kKeep)
                           : status;
    }
    return status;
  }
  if (const auto* read = std::get_if<core::ReadKeys>(std::get_if<core::Query>(&request))) {
    for (const std::string& resource : read->resources) {
      status = status.ok() ? CheckResource(caller, resource, false) : status;
    }
    return status;
  }
  return std::nullopt;
}

Status CheckRights(const Caller& caller, const engine::Request& request) {
  const bool changes = std::holds_alternative<core::Command>(request);
  if (changes && caller.role == Role::kReader) {
    return Error{ErrorCode::kPermissionDenied, caller.principal + " may look, and change nothing",
                 "", ""};
  }
  if (std::optional<Status> of_keys = CheckKeys(caller, request)) {
    return *of_keys;
  }
  const std::string* resource =
      std::visit([](const auto& any) { return core::SubjectOf(any); }, request);
  return resource != nullptr ? CheckResource(caller, *resource, changes) : Status();
}

}  // namespace

Status CheckResource(const Caller& caller, std::string_view resource, bool changes) {
  const bool allowed =
      caller.allow.empty() ||
      std::any_of(caller.allow.begin(), caller.allow.end(), [&](const Right& right) {
        return resource.starts_with(right.prefix) && (right.locks || !changes);
      });
  if (allowed) {
    return {};
  }
  return Error{ErrorCode::kPermissionDenied,
               caller.principal + " may not " + (changes ? "lock" : "look at") + " " +
                   (resource.empty() ? "all resources" : std::string(resource)),
               "resource", ""};
}

Status Authorize(const Caller& caller, Access access, const engine::Request& request) {
  if (access == Access::kAdmin && caller.role != Role::kAdmin) {
    return Error{ErrorCode::kPermissionDenied, caller.principal + " is not an administrator", "",
                 ""};
  }
  const auto name_space = NamespaceOf(request);
  if (access == Access::kAdmin && !name_space.has_value() && !caller.namespaces.empty()) {
    return Error{ErrorCode::kPermissionDenied,
                 caller.principal + " is an administrator of some namespaces only", "", ""};
  }
  if (name_space.has_value() && !MayUse(caller, *name_space)) {
    return Error{ErrorCode::kPermissionDenied,
                 caller.principal + " may not use the namespace " + std::string(*name_space),
                 "namespace", ""};
  }
  return CheckRights(caller, request);
}

}  // namespace holdfast::api
