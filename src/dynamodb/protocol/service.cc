// Dispatches a request to its operation, and keeps the requests of held transactions.
#include "dynamodb/protocol/service.h"

#include <map>
#include <utility>

#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"
#include "dynamodb/protocol/request_json.h"

namespace holdfast::dynamodb {
namespace {

Operation FindOperation(const ApiRequest& api_request) {
  if (api_request.is_streams_api) {
    return FindStreamOperation(api_request.operation);
  }
  const Operation item_operation = FindItemOperation(api_request.operation);
  return item_operation != nullptr ? item_operation : FindTableOperation(api_request.operation);
}

}  // namespace

class Service::Operations {
 public:
  Operations(items::Store& store, const Options& options) : store_(store), options_(options) {}

  ApiResponse Handle(const ApiRequest& api_request, WallTime now, bool hold) {
    const Operation operation = FindOperation(api_request);
    if (operation == nullptr) {
      return ErrorResponse(400, "UnknownOperationException",
                           "holdfast-dynamodb has no operation " + api_request.operation);
    }
    const Result<Json> body = ParseRequest(api_request.body);
    if (!body.ok()) {
      return ErrorResponse(400, "SerializationException", body.error().message);
    }
    const auto* request = body->As<JsonObject>();
    if (request == nullptr) {
      return ErrorResponse(400, "SerializationException", "Unexpected value type in payload");
    }
    ApiResponse response = operation({store_, options_, api_request, now, hold}, *request);
    if (response.held.has_value()) {
      held_.emplace(*response.held, api_request);
      return response;
    }
    if (const Json* table = request->Find("TableName");
        response.table.empty() && table != nullptr) {
      const auto* name = table->As<std::string>();
      response.table = name == nullptr ? std::string() : *name;
    }
    return response;
  }

  ApiResponse FinishHeld(std::uint64_t held, WallTime now) {
    const auto found = held_.find(held);
    if (found == held_.end()) {
      return ErrorResponse(500, "InternalServerError", "no such transaction is held");
    }
    const ApiRequest finished = std::move(found->second);
    held_.erase(found);
    const Result<Json> body = ParseRequest(finished.body);  // Handle has accepted it.
    return FinishTransactWriteItems({store_, options_, finished, now}, *body->As<JsonObject>(),
                                    held);
  }

 private:
  items::Store& store_;
  const Options options_;
  std::map<std::uint64_t, ApiRequest> held_;
};

Service::Service(items::Store& store, const Options& options)
    : operations_(std::make_unique<Operations>(store, options)) {}
Service::~Service() = default;

bool Service::IsBulkRead(const std::string& operation) {
  return operation == "Query" || operation == "Scan" || operation == "BatchGetItem" ||
         operation == "GetRecords";
}

ApiResponse Service::Handle(const ApiRequest& api_request, WallTime now, bool hold) {
  return operations_->Handle(api_request, now, hold);
}

ApiResponse Service::FinishHeld(std::uint64_t held, WallTime now) {
  return operations_->FinishHeld(held, now);
}

}  // namespace holdfast::dynamodb
