// Turns the body of a write or a deletion, in JSON or protobuf, into a command of the core.
#pragma once

#include <string>
#include <string_view>
#include <variant>

#include "common/http/http_request.h"
#include "common/http/http_response.h"
#include "service/core/command.h"
#include "service/kubernetes/selector.h"

namespace holdfast::kubernetes {

// The annotation in which each response has the fencing token.
inline constexpr const char* kTokenAnnotation = "holdfast/fencing-token";

// The response is the Status for a body that cannot be accepted. A command has passed core::Check.
using CommandOrFailure = std::variant<core::CommandBody, http::HttpResponse>;

// `name` is the name in the URL. It is empty for a creation.
CommandOrFailure ReadWrite(const http::HttpRequest& request, std::string_view name_space,
                           std::string_view name);
// Reads the JSON of a whole Lease as the body of an update.
CommandOrFailure ReadUpdate(const std::string& json, std::string_view name_space,
                            std::string_view name);
CommandOrFailure ReadDeletion(const http::HttpRequest& request, std::string_view name);

// Returns the request's content type in lower case, without its parameters.
std::string MediaTypeOf(const http::HttpRequest& request);
// Decodes core::LeaseContent::labels.
Labels DecodeLabels(std::string_view text);
// Returns an id in the form of a UUID.
std::string UidText(const Id128& uid);

}  // namespace holdfast::kubernetes
