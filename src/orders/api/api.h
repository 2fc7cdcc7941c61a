// The HTTP API of the order service, without sockets: docs/orders.openapi.yaml. It only translates.
#pragma once

#include "common/auth/authenticator.h"
#include "common/http/http_server.h"
#include "orders/core/shop.h"

namespace holdfast::orders {

// Enough for the event of the largest order.
constexpr std::size_t kBodyBytesMax = std::size_t{256} << 10U;

Task<http::HttpResponse> Respond(Shop& shop, const http::HttpRequest& request,
                                 const auth::Caller& caller);

// RFC 9457, as `holdfast server` writes it. `status` 0: the one that belongs to the error.
http::HttpResponse ProblemOf(const Error& error, int status = 0);
http::HttpResponse Document(int status, const char* type, std::string body);

}  // namespace holdfast::orders
