// The HTTP API of the order service (docs/reference/orders.openapi.yaml). It translates between
// HTTP and the core, and does no I/O.
#pragma once

#include "common/auth/authenticator.h"
#include "common/http/http_server.h"
#include "orders/core/order_service.h"

namespace holdfast::orders {

// The largest request body. It is enough for the event of the largest order.
constexpr std::size_t kBodyBytesMax = std::size_t{256} << 10U;

// Routes the request, checks that the authenticated `caller` may make it, and returns the response.
Task<http::HttpResponse> Respond(OrderService& service, const http::HttpRequest& request,
                                 const auth::Caller& caller);

// Returns an RFC 9457 problem document, like those of `holdfast server`. If `status` is 0, it is
// derived from the error.
http::HttpResponse ProblemOf(const Error& error, int status = 0);
// Returns a response with the content type `type` and the headers that all responses share.
http::HttpResponse Document(int status, const char* type, std::string body);

}  // namespace holdfast::orders
