// The operations on items that have files of their own. FindItemOperation knows them all.
#pragma once

#include <cstdint>

#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

Reply Query(const Context& context, const JsonObject& request);
Reply Scan(const Context& context, const JsonObject& request);

Reply BatchGetItem(const Context& context, const JsonObject& request);
Reply BatchWriteItem(const Context& context, const JsonObject& request);

Reply TransactWriteItems(const Context& context, const JsonObject& request);
Reply TransactGetItems(const Context& context, const JsonObject& request);
// The reply to a TransactWriteItems that was held; `request` is the same again.
Reply FinishTransactWriteItems(const Context& context, const JsonObject& request,
                               std::uint64_t held);

}  // namespace holdfast::dynamodb
