// The type of a request handler that may respond later, and from another thread.
#pragma once

#include <functional>

#include "common/http/http_request.h"
#include "common/http/http_response.h"

namespace holdfast::http {

using Responder = std::function<void(HttpResponse)>;

// Handles one request without blocking. The request is valid only until the function returns. It
// must call `respond` exactly once, from any thread, even if the client or the listener has gone.
using AsyncHandler = std::function<void(const HttpRequest& request, Responder respond)>;

}  // namespace holdfast::http
