// Declares the item operations that are implemented in separate files. FindItemOperation finds all
// item operations by name.
#pragma once

#include <cstdint>

#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

ApiResponse Query(const Context& context, const JsonObject& request);
ApiResponse Scan(const Context& context, const JsonObject& request);

ApiResponse BatchGetItem(const Context& context, const JsonObject& request);
ApiResponse BatchWriteItem(const Context& context, const JsonObject& request);

ApiResponse TransactWriteItems(const Context& context, const JsonObject& request);
ApiResponse TransactGetItems(const Context& context, const JsonObject& request);
// Runs a held TransactWriteItems and returns its response. `request` is the original request.
ApiResponse FinishTransactWriteItems(const Context& context, const JsonObject& request,
                                     std::uint64_t held);

}  // namespace holdfast::dynamodb
