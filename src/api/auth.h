// What a caller may do. Who it is, auth/authenticator.h finds out.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>

#include "auth/authenticator.h"
#include "engine/front.h"
#include "holdfast/result.h"

namespace holdfast::api {

using auth::Authenticator;
using auth::AuthenticatorOptions;
using auth::Caller;
using auth::Credentials;
using auth::Identity;
using auth::Right;
using auth::Role;

// What a verb needs.
enum class Access : std::uint8_t { kUser, kAdmin };

// The namespace that a request is about; nothing for those about the whole service.
std::optional<std::string_view> NamespaceOf(const engine::Request& request);

// kPermissionDenied unless `caller` may do this.
Status Authorize(const Caller& caller, Access access, const engine::Request& request);
bool MayUse(const Caller& caller, std::string_view name_space);
// kPermissionDenied unless its rights cover the resource, or all that begin with it.
Status CheckResource(const Caller& caller, std::string_view resource, bool changes);

}  // namespace holdfast::api
