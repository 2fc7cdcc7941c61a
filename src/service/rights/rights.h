// Decides what a caller may do. Every front of a server calls Authorize, and so do both ends of an
// agent's link, so the decision does not depend on the path of a request. Pure; any thread.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <variant>

#include "common/auth/authenticator.h"
#include "holdfast/result.h"
#include "service/core/command.h"
#include "service/core/event.h"
#include "service/core/view.h"

namespace holdfast::auth {

// The same type as engine::Request.
using Request = std::variant<core::Command, core::Query>;

// The role that a request or a method of the API needs.
enum class Access : std::uint8_t { kUser, kAdmin };

// Returns the role that the request needs. A command needs an administrator unless its facts say
// that it is for users, so a new command is safe by default.
Access AccessOf(const Request& request);

// Returns the namespace that a request is about, or nothing if it is about the whole service.
std::optional<std::string_view> NamespaceOf(const Request& request);

// Returns kPermissionDenied unless `caller` may make the request. `access` can only add to what
// the request itself needs: a method such as RemoveNode is for administrators although its request
// is a harmless query.
Status Authorize(const Caller& caller, Access access, const Request& request);

// Lets a search of core/inspection see what the caller may read. Without this it finds nothing.
void LimitSearch(const Caller& caller, Request& request);

// Narrows a scan of Redis keys for one prefix to the names that the caller may read. Without this
// it is denied. Any other request stays as it is.
void NarrowScan(const Caller& caller, Request& request);

// Returns whether the caller may read every lock that the event is about. It does not check the
// namespace.
bool MaySee(const Caller& caller, const core::Event& event);

// These two filter answers and events that cover several namespaces or resources.
bool MayUse(const Caller& caller, std::string_view name_space);
// Returns kPermissionDenied unless the caller's rights cover the lock or pool `resource`, or all
// names that begin with it.
Status CheckResource(const Caller& caller, std::string_view resource, bool changes);

}  // namespace holdfast::auth
