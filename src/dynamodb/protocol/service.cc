#include "dynamodb/protocol/service.h"

#include <map>
#include <utility>

#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/json.h"
#include "dynamodb/protocol/operation.h"

namespace holdfast::dynamodb {

class Service::Operations {
 public:
  Operations(items::Store& store, const Options& options) : store_(store), options_(options) {}

  Reply Answer(const Call& call, WallTime now, bool hold) {
    const Operation of_items = FindItemOperation(call.operation);
    const Operation operation = of_items != nullptr ? of_items : FindTableOperation(call.operation);
    if (operation == nullptr) {
      return ErrorReply(400, "UnknownOperationException",
                        "holdfast-dynamodb has no operation " + call.operation);
    }
    Result<Json> body = ParseJson(call.body);
    if (!body.ok()) {
      return ErrorReply(400, "SerializationException", body.error().message);
    }
    const auto* request = body->As<JsonObject>();
    if (request == nullptr) {
      return ErrorReply(400, "SerializationException", "Unexpected value type in payload");
    }
    Reply reply = operation({store_, options_, call, now, hold}, *request);
    if (reply.held.has_value()) {
      held_.emplace(*reply.held, Held{call, std::move(*body)});
      return reply;
    }
    if (const Json* table = request->Find("TableName"); reply.table.empty() && table != nullptr) {
      const auto* name = table->As<std::string>();
      reply.table = name == nullptr ? std::string() : *name;
    }
    return reply;
  }

  Reply Finish(std::uint64_t held, WallTime now) {
    const auto found = held_.find(held);
    if (found == held_.end()) {
      return ErrorReply(500, "InternalServerError", "no such transaction is held");
    }
    const Held finished = std::move(found->second);
    held_.erase(found);
    return FinishTransactWriteItems({store_, options_, finished.call, now},
                                    *finished.request.As<JsonObject>(), held);
  }

 private:
  struct Held {
    Call call;
    Json request;
  };

  items::Store& store_;
  const Options options_;
  std::map<std::uint64_t, Held> held_;
};

Service::Service(items::Store& store, const Options& options)
    : operations_(std::make_unique<Operations>(store, options)) {}
Service::~Service() = default;

bool Service::ReadsMuch(const std::string& operation) {
  return operation == "Query" || operation == "Scan" || operation == "BatchGetItem";
}

Reply Service::Answer(const Call& call, WallTime now, bool hold) {
  return operations_->Answer(call, now, hold);
}

Reply Service::Finish(std::uint64_t held, WallTime now) {
  return operations_->Finish(held, now);
}

}  // namespace holdfast::dynamodb
