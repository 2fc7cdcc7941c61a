// Implements BatchWriteItem.
#include <set>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/items/keys.h"
#include "dynamodb/protocol/batch_common.h"
#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kWritesMax = 25;

struct BatchedWrite {
  const std::string* table = nullptr;
  const Json* json = nullptr;  // {"PutRequest": ...}
  items::Action action = {};
};

const JsonObject* RequestIn(const Json& json, std::string_view name) {
  const Json* request = json.As<JsonObject>()->Find(name);
  return request == nullptr ? nullptr : request->As<JsonObject>();
}

void CheckRequest(const MemberReader& members) {
  if (const std::optional<MemberReader> put = members.Object("PutRequest")) {
    put->Require({"Item"});
    CheckItemParameterTypes(*put);
  }
  if (const std::optional<MemberReader> erase = members.Object("DeleteRequest")) {
    erase->Require({"Key"});
    CheckItemParameterTypes(*erase);
  }
}

void ReadTable(const JsonMember& table, const MemberReader& members, RequestErrors& errors,
               std::vector<BatchedWrite>& writes) {
  const auto* list = table.value.As<JsonArray>();
  if (list == nullptr) {
    return members.ReportWrongType(table.value, "List");
  }
  if (list->empty() || list->size() > kWritesMax) {
    const std::string requests =
        list->empty() ? std::string() : fmt::format("{} requests", list->size());
    return errors.constraints.MapValues(fmt::format("{{{}=[{}]}}", table.name, requests),
                                        "requestItems", 1, kWritesMax);
  }
  for (std::size_t i = 0; i < list->size(); ++i) {
    writes.push_back({&table.name, &(*list)[i]});
    if (const auto* request = (*list)[i].As<JsonObject>()) {
      CheckRequest(MemberReader(
          *request, fmt::format("requestItems.{}.member.{}.member", table.name, i + 1), errors));
    } else {
      members.ReportWrongType("Unexpected value type in payload");
    }
  }
}

std::optional<ApiResponse> ConvertWrite(BatchedWrite& write) {
  const JsonObject* put = RequestIn(*write.json, "PutRequest");
  const JsonObject* erase = RequestIn(*write.json, "DeleteRequest");
  if ((put == nullptr) == (erase == nullptr)) {
    return ValidationResponse(put == nullptr
                                  ? "Supplied AttributeValue is empty, must contain "
                                    "exactly one of the supported datatypes"
                                  : "Supplied AttributeValue has more than one datatypes "
                                    "set, must contain exactly one of "
                                    "the supported datatypes");
  }
  ItemRequestParser parser(put == nullptr ? *erase : *put, OperationKind::kBulk);
  if (put == nullptr) {
    write.action = items::Delete{*write.table, parser.ParseKey(), {}};
  } else {
    write.action = items::Put{*write.table, parser.ParseItem(), {}};
  }
  return parser.Rejection();
}

// Validates all writes first, so that nothing is written if one of them is invalid.
std::optional<ApiResponse> CheckAll(const Context& context,
                                    const std::vector<BatchedWrite>& writes) {
  std::set<std::string> seen;
  for (const BatchedWrite& write : writes) {
    const items::Table* table = context.store.FindTable(*write.table);
    const values::Map key = KeyOf(write.action, table);
    if (std::optional<ApiResponse> rejection = CheckBatchKey(table, key, seen)) {
      return rejection;
    }
    if (const auto* put = std::get_if<items::Put>(&write.action)) {
      if (const std::optional<items::ActionError> error =
              items::CheckIndexKeys(*table, put->item)) {
        return ValidationResponse(error->message);
      }
    }
  }
  return std::nullopt;
}

void WriteUnprocessed(const std::vector<const BatchedWrite*>& unprocessed, JsonWriter& out) {
  out.BeginObject();
  for (std::size_t i = 0; i < unprocessed.size(); ++i) {
    if (i == 0 || unprocessed[i]->table != unprocessed[i - 1]->table) {
      out.Name(*unprocessed[i]->table);
      out.BeginArray();
    }
    WriteJson(*unprocessed[i]->json, out);
    if (i + 1 == unprocessed.size() || unprocessed[i]->table != unprocessed[i + 1]->table) {
      out.EndArray();
    }
  }
  out.EndObject();
}

ApiResponse WriteAll(const Context& context, const std::vector<BatchedWrite>& writes,
                     CapacityDetail capacity, bool collection) {
  ConsumedByTable consumed;
  std::vector<const BatchedWrite*> unprocessed;  // Held transactions have locked these items.
  ItemCollectionMetrics collections(context.store);
  for (const BatchedWrite& write : writes) {
    const items::Outcome<items::WriteResult> outcome =
        context.store.Write(write.action, context.now);
    if (const auto* written = std::get_if<items::WriteResult>(&outcome)) {
      AddConsumed(consumed, written->consumed);
      collections.Add(write.action);
    } else if (const auto& failure = std::get<items::Failure>(outcome);
               failure.code == items::FailureCode::kConflict) {
      unprocessed.push_back(&write);
    } else {
      return FailureResponse(failure);
    }
  }
  JsonWriter out;
  out.BeginObject();
  out.Name("UnprocessedItems");
  WriteUnprocessed(unprocessed, out);
  if (collection) {
    collections.WriteAll(out);
  }
  WriteConsumed(consumed, capacity, false, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = TotalUnits(consumed);
  const std::string& table = *writes.front().table;
  return WithTarget(std::move(response), table,
                    KeyOf(writes.front().action, context.store.FindTable(table)));
}

}  // namespace

ApiResponse BatchWriteItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  const CapacityDetail capacity = ReadCapacityDetail(members);
  const bool collection = WantsCollectionMetrics(members);
  std::vector<BatchedWrite> writes;
  const std::vector<const JsonMember*> tables = ReadRequestItems(members);
  for (const JsonMember* table : tables) {
    ReadTable(*table, members, errors, writes);
  }
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  for (const JsonMember* table : tables) {
    if (!IsTableName(table->name)) {  // DynamoDB reports this only if there is no other error.
      errors.constraints.MapKeys(fmt::format("{{{}=[...]}}", table->name), "requestItems");
      return *errors.Rejection();
    }
  }
  if (writes.size() > kWritesMax) {
    return ValidationResponse("Too many items requested for the BatchWriteItem call");
  }
  for (BatchedWrite& write : writes) {
    if (std::optional<ApiResponse> rejection = ConvertWrite(write)) {
      return *std::move(rejection);
    }
  }
  if (std::optional<ApiResponse> rejection = CheckAll(context, writes)) {
    return *std::move(rejection);
  }
  return WriteAll(context, writes, capacity, collection);
}

}  // namespace holdfast::dynamodb
