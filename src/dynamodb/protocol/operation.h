// The common interface of all operations. Each is a function from a JSON request to a response.
#pragma once

#include <string>
#include <string_view>

#include "dynamodb/items/requests.h"
#include "dynamodb/items/store.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/service.h"

namespace holdfast::dynamodb {

// What an operation needs besides the JSON of its request.
struct Context {
  items::Store& store;
  const Service::Options& options;
  const ApiRequest& api_request;
  WallTime now;
  // If true, TransactWriteItems holds its transaction instead of running it.
  bool hold = false;
};

using Operation = ApiResponse (*)(const Context& context, const JsonObject& request);

// These return null for an unknown name. The lists are in item_operations.cc, table_operations.cc
// and stream_operations.cc.
Operation FindItemOperation(std::string_view name);
Operation FindTableOperation(std::string_view name);
Operation FindStreamOperation(std::string_view name);

// Returns a ValidationException.
ApiResponse ValidationResponse(std::string_view message);
// Converts a store failure to DynamoDB's error type, HTTP status and additional members.
ApiResponse FailureResponse(const items::Failure& failure);
ApiResponse OkResponse(JsonWriter&& writer);
// These write a member of the current object.
void WriteText(std::string_view name, std::string_view text, JsonWriter& out);
void WriteInteger(std::string_view name, std::int64_t number, JsonWriter& out);

// Returns arn:aws:dynamodb:REGION:ACCOUNT:table/NAME.
std::string TableArn(const Context& context, std::string_view table);

}  // namespace holdfast::dynamodb
