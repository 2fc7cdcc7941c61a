// The operations on tables that have files of their own. FindTableOperation knows them all.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "dynamodb/items/requests.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

Reply CreateTable(const Context& context, const JsonObject& request);
Reply UpdateTable(const Context& context, const JsonObject& request);

Reply UpdateTimeToLive(const Context& context, const JsonObject& request);
Reply DescribeTimeToLive(const Context& context, const JsonObject& request);
Reply UpdateContinuousBackups(const Context& context, const JsonObject& request);
Reply DescribeContinuousBackups(const Context& context, const JsonObject& request);

Reply TagResource(const Context& context, const JsonObject& request);
Reply UntagResource(const Context& context, const JsonObject& request);
Reply ListTagsOfResource(const Context& context, const JsonObject& request);

// A table as the turn has it, with the changes that are not durable yet: to change it further.
items::Answer<items::Table> NewestTable(const Context& context, const std::string& name);
// As it was committed.
items::Answer<items::Table> FindTable(const Context& context, const std::string& name);

// For operations that only say something of the table that the request names: what `write` adds to
// the object of the reply.
Reply AboutTable(const Context& context, const JsonObject& request,
                 const std::function<void(const items::Table&, JsonWriter&)>& write);

// {"TableDescription": ...}
Reply DescriptionReply(const items::Table& table, const Context& context, std::string_view status);

}  // namespace holdfast::dynamodb
