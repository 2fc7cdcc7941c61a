// The admin API below /admin/: plain JSON for test suites and operators, documented in
// docs/DYNAMODB.md. Pages in a browser cannot use it, whatever their origin.
#pragma once

#include <memory>

#include "common/http/http_server.h"

namespace holdfast::dynamodb_server {

class Front;

bool IsForAdmin(const http::HttpRequest& request);
// On the thread of the loop.
void ServeAdmin(Front& front, std::shared_ptr<http::Exchange> exchange);

}  // namespace holdfast::dynamodb_server
