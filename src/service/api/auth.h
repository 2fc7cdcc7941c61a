// The names of module `auth` that the API uses, and how the audit log names a denied request.
// common/auth/authenticator.h finds out who calls, and service/rights/rights.h decides what the
// caller may do.
#pragma once

#include <string>
#include <string_view>

#include "common/auth/authenticator.h"
#include "holdfast/result.h"
#include "service/engine/front.h"
#include "service/rights/rights.h"

namespace holdfast::api {

using auth::Access;
using auth::AccessOf;
using auth::Authenticator;
using auth::AuthenticatorOptions;
using auth::Authorize;
using auth::Caller;
using auth::CheckResource;
using auth::Credentials;
using auth::Identity;
using auth::MayUse;
using auth::NamespaceOf;
using auth::Right;
using auth::Role;

// Returns the method of the API under which the audit log records a denial of this request. The
// name follows from the request, so it is the same on every front and through an agent.
//
// Some methods, such as RemoveNode, send only a general query to the engine. For those it returns
// `called`, the method that the client called, unless that is empty.
std::string AuditedMethodOf(const engine::Request& request, std::string_view called);

}  // namespace holdfast::api
