// The documents from which kubectl and other clients learn that this server has Leases.
#pragma once

#include <optional>
#include <string_view>

#include "common/http/http_response.h"

namespace holdfast::kubernetes {

// Returns nothing if the path is not that of such a document.
std::optional<http::HttpResponse> Discover(std::string_view path);

}  // namespace holdfast::kubernetes
