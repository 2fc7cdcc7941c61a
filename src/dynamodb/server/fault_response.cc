// Summarizes requests for fault rules, and builds the responses of injected faults.
#include "dynamodb/server/fault_response.h"

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include <fmt/format.h>

#include "common/json/reader/reader.h"
#include "dynamodb/protocol/member_reader.h"
#include "dynamodb/protocol/request_json.h"

namespace holdfast::dynamodb_server {
namespace {

using dynamodb::ErrorResponse;

using json::Json;
using json::JsonArray;
using json::JsonObject;

// Returns null if the member is absent or has another type.
template <typename T>
const T* Member(const Json& json, std::string_view name) {
  const auto* object = json.As<JsonObject>();
  const Json* member = object == nullptr ? nullptr : object->Find(name);
  return member == nullptr ? nullptr : member->As<T>();
}

std::string StringMember(const Json& json, std::string_view name) {
  const auto* text = Member<std::string>(json, name);
  return text == nullptr ? std::string() : *text;
}

// Returns the table of each key, in request order. For a request without keys, it returns its
// table.
std::vector<std::string> ListKeyTables(const Json& request) {
  std::vector<std::string> tables;
  if (const auto* actions = Member<JsonArray>(request, "TransactItems")) {
    for (const Json& action : *actions) {
      const auto* kinds = action.As<JsonObject>();  // has one member, such as Put
      tables.push_back(kinds == nullptr || kinds->members.empty()
                           ? std::string()
                           : StringMember(kinds->members.front().value, "TableName"));
    }
  } else if (const auto* batch = Member<JsonObject>(request, "RequestItems")) {
    for (const json::JsonMember& table : batch->members) {
      const auto* reads = Member<JsonArray>(table.value, "Keys");
      const auto* keys = reads != nullptr ? reads : table.value.As<JsonArray>();
      // No valid batch has more keys or a longer name, so the limits only bound the memory.
      constexpr std::size_t kKeysMax = 100;
      constexpr std::size_t kNameBytesMax = 1024;
      tables.insert(tables.end(),
                    std::min(keys == nullptr ? 1 : keys->size(), kKeysMax - tables.size()),
                    table.name.substr(0, kNameBytesMax));
    }
  } else {
    // A request has at most one of these, and an iterator begins with the ARN of its stream.
    tables.push_back(StringMember(request, "TableName") + StringMember(request, "StreamArn") +
                     StringMember(request, "ShardIterator"));
  }
  for (std::string& table : tables) {
    table = dynamodb::TableNameFromArn(table).value_or(table);
  }
  return tables;
}

dynamodb::ApiResponse CanceledResponse(std::size_t action, std::size_t actions) {
  std::string codes;
  std::string reasons;
  for (std::size_t i = 0; i < std::max(actions, action + 1); ++i) {
    const bool is_target = i == action;
    const char* comma = i == 0 ? "" : ",";
    codes +=
        fmt::format("{}{}{}", comma, i == 0 ? "" : " ", is_target ? "TransactionConflict" : "None");
    reasons += comma;
    reasons += is_target ? R"({"Code":"TransactionConflict",)"
                           R"("Message":"Transaction is ongoing for the item."})"
                         : R"({"Code":"None"})";
  }
  return ErrorResponse(400, "TransactionCanceledException",
                       fmt::format("Transaction cancelled, please refer cancellation reasons for "
                                   "specific reasons [{}]",
                                   codes),
                       fmt::format(",\"CancellationReasons\":[{}]", reasons));
}

dynamodb::ApiResponse MakeResponse(const Fault& fault, const RequestSummary& summary) {
  if (fault.kind == FaultKind::kConflict) {
    return summary.operation.starts_with("Transact")
               ? CanceledResponse(fault.target, summary.targets.size())
               : ErrorResponse(400, "TransactionConflictException",
                               "Transaction is ongoing for the item");
  }
  if (fault.kind == FaultKind::kInProgress) {
    return ErrorResponse(400, "TransactionInProgressException",
                         "Transaction from previous request is still in progress");
  }
  if (fault.kind == FaultKind::kThrottle && summary.is_streams_api) {
    return ErrorResponse(400, "LimitExceededException", "Rate exceeded");
  }
  if (fault.kind == FaultKind::kThrottle) {
    return ErrorResponse(
        400, "ProvisionedThroughputExceededException",
        "The level of configured provisioned throughput for the table was exceeded. "
        "Consider increasing your provisioning level with the UpdateTable API.");
  }
  return ErrorResponse(500, "InternalServerError", "Internal server error");
}

}  // namespace

RequestSummary SummarizeRequest(const dynamodb::ApiRequest& api_request,
                                const dynamodb::RequestTargets& targets) {
  const Result<Json> request = dynamodb::ParseRequest(api_request.body);
  if (!request.ok()) {
    return {.operation = api_request.operation, .targets = {}, .token = {}};
  }
  RequestSummary summary{.operation = api_request.operation,
                         .targets = {},
                         .token = StringMember(*request, "ClientRequestToken"),
                         .is_streams_api = api_request.is_streams_api};
  for (std::string& table : ListKeyTables(*request)) {
    const std::size_t index = summary.targets.size();
    summary.targets.push_back(
        {std::move(table), index < targets.keys.size() ? targets.keys[index] : std::string()});
  }
  return summary;
}

dynamodb::ApiResponse FaultResponse(const Fault& fault, const RequestSummary& summary) {
  dynamodb::ApiResponse response = MakeResponse(fault, summary);
  if (fault.target < summary.targets.size()) {
    response.table = summary.targets[fault.target].table;
    response.key = summary.targets[fault.target].key;
  }
  return response;
}

}  // namespace holdfast::dynamodb_server
