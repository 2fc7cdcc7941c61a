// The HTTP layer of DynamoDB's protocol. It checks the headers and signature of a request,
// decompresses its body, and adds DynamoDB's headers to a response.
#pragma once

#include <variant>

#include "common/base/time.h"
#include "common/http/http_request.h"
#include "common/http/http_server.h"
#include "dynamodb/protocol/service.h"
#include "dynamodb/server/signature.h"

namespace holdfast::dynamodb_server {

// DecodeRequest returns an API request, into which it moves the body; or an API error; or a plain
// HTTP response for a request that is not an API call.
using DecodedRequest =
    std::variant<dynamodb::ApiRequest, dynamodb::ApiResponse, http::HttpResponse>;
DecodedRequest DecodeRequest(http::HttpRequest& request, SignatureVerifier& signatures,
                             WallTime now);

// Moves the body out of `response`. Any thread may call it.
http::HttpResponse ToHttpResponse(const http::HttpRequest& request,
                                  dynamodb::ApiResponse& response);

}  // namespace holdfast::dynamodb_server
