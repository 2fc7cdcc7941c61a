// DynamoDB's protocol around its operations: which requests reach one at all, what the others are
// told, and the form of answers.
#pragma once

#include <variant>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/http/http_server.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/server/signature.h"

namespace holdfast::dynamodb_server {

// A call for the service, which takes the body away; or what is wrong with the request; or an
// answer that has nothing to do with an operation.
using Received = std::variant<dynamodb::Call, dynamodb::Reply, http::HttpResponse>;
Received Receive(http::HttpRequest& request, Signatures& signatures, WallTime now);

// Takes the body away. From any thread.
http::HttpResponse AnswerOf(const http::HttpRequest& request, dynamodb::Reply& reply);

}  // namespace holdfast::dynamodb_server
