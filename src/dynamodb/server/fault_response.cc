#include "dynamodb/server/fault_response.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/json/reader/reader.h"

namespace holdfast::dynamodb_server {
namespace {

using dynamodb::ErrorReply;

using json::Json;
using json::JsonArray;
using json::JsonObject;

// Null: there is none, or it is of another type.
template <typename T>
const T* Member(const Json& json, std::string_view name) {
  const auto* object = json.As<JsonObject>();
  const Json* member = object == nullptr ? nullptr : object->Find(name);
  return member == nullptr ? nullptr : member->As<T>();
}

std::string TextOf(const Json& json, std::string_view name) {
  const auto* text = Member<std::string>(json, name);
  return text == nullptr ? std::string() : *text;
}

// The table of each key, in the order of the request; of one without keys, its table.
std::vector<std::string> TablesOf(const Json& request) {
  std::vector<std::string> tables;
  if (const auto* actions = Member<JsonArray>(request, "TransactItems")) {
    for (const Json& action : *actions) {
      const auto* kinds = action.As<JsonObject>();  // one member, such as Put
      tables.push_back(kinds == nullptr || kinds->members.empty()
                           ? std::string()
                           : TextOf(kinds->members.front().value, "TableName"));
    }
  } else if (const auto* batch = Member<JsonObject>(request, "RequestItems")) {
    for (const json::JsonMember& table : batch->members) {
      const auto* reads = Member<JsonArray>(table.value, "Keys");
      const auto* keys = reads != nullptr ? reads : table.value.As<JsonArray>();
      tables.insert(tables.end(), keys == nullptr ? 1 : keys->size(), table.name);
    }
  } else {
    tables.push_back(TextOf(request, "TableName"));
  }
  return tables;
}

dynamodb::Reply Canceled(std::size_t action, std::size_t actions) {
  std::string codes;
  std::string reasons;
  for (std::size_t i = 0; i < std::max(actions, action + 1); ++i) {
    const bool meant = i == action;
    const char* comma = i == 0 ? "" : ",";
    codes +=
        fmt::format("{}{}{}", comma, i == 0 ? "" : " ", meant ? "TransactionConflict" : "None");
    reasons += comma;
    reasons += meant ? R"({"Code":"TransactionConflict",)"
                       R"("Message":"Transaction is ongoing for the item."})"
                     : R"({"Code":"None"})";
  }
  return ErrorReply(400, "TransactionCanceledException",
                    fmt::format("Transaction cancelled, please refer cancellation reasons for "
                                "specific reasons [{}]",
                                codes),
                    fmt::format(",\"CancellationReasons\":[{}]", reasons));
}

dynamodb::Reply ReplyOf(const Fault& fault, const Subject& subject) {
  if (fault.kind == FaultKind::kConflict) {
    return subject.operation.starts_with("Transact")
               ? Canceled(fault.target, subject.targets.size())
               : ErrorReply(400, "TransactionConflictException",
                            "Transaction is ongoing for the item");
  }
  if (fault.kind == FaultKind::kInProgress) {
    return ErrorReply(400, "TransactionInProgressException",
                      "Transaction from previous request is still in progress");
  }
  if (fault.kind == FaultKind::kThrottle) {
    return ErrorReply(400, "ProvisionedThroughputExceededException",
                      "The level of configured provisioned throughput for the table was exceeded. "
                      "Consider increasing your provisioning level with the UpdateTable API.");
  }
  return ErrorReply(500, "InternalServerError", "Internal server error");
}

}  // namespace

Subject SubjectOf(const dynamodb::Call& call, const dynamodb::About& about) {
  const Result<Json> request = json::ParseJson(call.body);
  if (!request.ok()) {
    return {.operation = call.operation, .targets = {}, .token = {}};
  }
  Subject subject{
      .operation = call.operation, .targets = {}, .token = TextOf(*request, "ClientRequestToken")};
  for (std::string& table : TablesOf(*request)) {
    const std::size_t place = subject.targets.size();
    subject.targets.push_back(
        {std::move(table), place < about.keys.size() ? about.keys[place] : std::string()});
  }
  return subject;
}

dynamodb::Reply FaultReply(const Fault& fault, const Subject& subject) {
  dynamodb::Reply reply = ReplyOf(fault, subject);
  if (fault.target < subject.targets.size()) {
    reply.table = subject.targets[fault.target].table;
    reply.key = subject.targets[fault.target].key;
  }
  return reply;
}

}  // namespace holdfast::dynamodb_server
