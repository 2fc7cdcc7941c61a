// The JSON admin API under /admin/, for test suites and operators (docs/reference/dynamodb.md). It
// rejects requests from browser pages of any origin.
#pragma once

#include <memory>

#include "common/http/http_server.h"

namespace holdfast::dynamodb_server {

class Front;

bool IsAdminRequest(const http::HttpRequest& request);
// Must be called on the event loop's thread.
void ServeAdmin(Front& front, std::shared_ptr<http::Exchange> exchange);

}  // namespace holdfast::dynamodb_server
