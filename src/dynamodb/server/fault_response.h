// Builds the response for an injected fault, which is the one that DynamoDB sends for the real
// fault.
#pragma once

#include "dynamodb/protocol/service.h"
#include "dynamodb/server/faults.h"

namespace holdfast::dynamodb_server {

// Pairs each key in `targets` with its table, and adds the operation and the transaction token.
RequestSummary SummarizeRequest(const dynamodb::ApiRequest& api_request,
                                const dynamodb::RequestTargets& targets);

// This does not apply to faults that only delay or drop the response.
dynamodb::ApiResponse FaultResponse(const Fault& fault, const RequestSummary& summary);

}  // namespace holdfast::dynamodb_server
