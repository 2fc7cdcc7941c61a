// What the functions of the operations share: one function for each, from the JSON of a request to
// a reply.
#pragma once

#include <string>
#include <string_view>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/store.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {

struct Context {
  items::Store& store;
  const Service::Options& options;
  const Call& call;
  WallTime now;
  bool hold = false;
};

using Operation = Reply (*)(const Context& context, const JsonObject& request);

// Null: this service does not know it. Of the operations on items (item_operations.cc) and on
// tables (table_operations.cc).
Operation FindItemOperation(std::string_view name);
Operation FindTableOperation(std::string_view name);

Reply ValidationReply(std::string_view message);
// With the type, the status and the members that belong to it.
Reply RefusalReply(const items::Refused& refused);
Reply OkReply(JsonWriter&& writer);

// arn:aws:dynamodb:REGION:ACCOUNT:table/NAME
std::string TableArn(const Context& context, std::string_view table);

}  // namespace holdfast::dynamodb
