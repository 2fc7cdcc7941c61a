// Implements BatchGetItem.
#include <algorithm>
#include <set>
#include <utility>

#include <fmt/format.h>

#include "dynamodb/protocol/batch_common.h"
#include "dynamodb/protocol/item_operations.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

constexpr std::size_t kReadsMax = 100;
constexpr std::size_t kResponseBytesMax = std::size_t{16} << 20U;

std::string ShowJson(const Json& json) {
  JsonWriter out;
  WriteJson(json, out);
  return out.Take();
}

struct TableReads {
  std::string table;
  const JsonObject* json = nullptr;  // the table's entry in RequestItems
  std::vector<values::Map> keys = {};
  std::optional<std::vector<expression::Path>> projection = {};
  bool consistent = false;
  std::size_t processed = 0;  // The keys from this index on are returned as unprocessed.
};

void CheckReads(const std::vector<TableReads>& tables, const JsonObject& request,
                RequestErrors& errors) {
  if (std::any_of(tables.begin(), tables.end(),
                  [](const TableReads& reads) { return !IsTableName(reads.table); })) {
    errors.constraints.MapKeys(ShowJson(*request.Find("RequestItems")), "requestItems");
    return;
  }
  for (const TableReads& reads : tables) {
    const std::string path = fmt::format("RequestItems.{}.member.Keys", reads.table);
    const Json* keys = reads.json->Find("Keys");
    if (const auto* list = keys == nullptr ? nullptr : keys->As<JsonArray>()) {
      errors.constraints.Length(path, list->size(), 1, kReadsMax);
    } else {
      errors.constraints.NotNull(path);
    }
  }
}

// The two styles of projection must not be mixed, even across tables.
std::optional<ApiResponse> CheckProjectionStyles(const std::vector<TableReads>& tables) {
  const auto is_used = [&tables](std::string_view member) {
    return std::any_of(tables.begin(), tables.end(), [member](const TableReads& reads) {
      RequestErrors unused;
      return MemberReader(*reads.json, {}, unused).Has(member);
    });
  };
  if (is_used("AttributesToGet") && is_used("ProjectionExpression")) {
    return ValidationResponse(
        "Can not use both expression and non-expression parameters in the same request: "
        "Non-expression parameters: {AttributesToGet} Expression parameters: "
        "{ProjectionExpression}");
  }
  return std::nullopt;
}

std::optional<ApiResponse> ConvertReads(TableReads& reads) {
  ItemRequestParser parser(*reads.json, OperationKind::kRead);
  reads.projection = parser.ParseProjection();
  parser.CheckAllPlaceholdersUsed();
  reads.keys = parser.ParseKeys();
  return parser.Rejection();
}

std::optional<ApiResponse> CheckKeys(const std::vector<TableReads>& tables,
                                     const items::Reader& reader) {
  std::set<std::string> seen;
  for (const TableReads& reads : tables) {
    const items::Table* table = reader.FindTable(reads.table);
    for (const values::Map& key : reads.keys) {
      if (std::optional<ApiResponse> rejection = CheckBatchKey(table, key, seen)) {
        return rejection;
      }
    }
  }
  return std::nullopt;
}

// Writes the items that exist to `out`, until the response reaches its size limit.
std::optional<items::Failure> ReadItems(const items::Reader& reader, TableReads& reads,
                                        std::size_t& bytes, ConsumedByTable& consumed,
                                        JsonWriter& out) {
  items::Get get{
      .table = reads.table, .consistent = reads.consistent, .projection = reads.projection};
  for (; reads.processed < reads.keys.size() && bytes < kResponseBytesMax; ++reads.processed) {
    get.key = reads.keys[reads.processed];
    items::Outcome<items::GetResult> outcome = reader.Find(get);
    if (auto* failure = std::get_if<items::Failure>(&outcome)) {
      return std::move(*failure);
    }
    const auto& found = std::get<items::GetResult>(outcome);
    if (found.item.has_value()) {
      if (bytes + found.bytes > kResponseBytesMax) {
        bytes = kResponseBytesMax;
        break;
      }
      bytes += found.bytes;
      WriteItem(*found.item, out);
    }
    AddConsumed(consumed, found.consumed);
  }
  return std::nullopt;
}

// Repeats the table's other request members, so that the client can resend the entry unchanged.
void WriteUnprocessedKeys(const TableReads& reads, JsonWriter& out) {
  out.BeginObject();
  for (const JsonMember& member : reads.json->members) {
    if (member.name != "Keys") {
      out.Name(member.name);
      WriteJson(member.value, out);
    }
  }
  out.Name("Keys");
  out.BeginArray();
  for (std::size_t i = reads.processed; i < reads.keys.size(); ++i) {
    WriteItem(reads.keys[i], out);
  }
  out.EndArray();
  out.EndObject();
}

ApiResponse ExecuteReads(const items::Reader& reader, std::vector<TableReads>& tables,
                         CapacityDetail capacity) {
  std::size_t bytes = 0;
  ConsumedByTable consumed;
  JsonWriter out;
  out.BeginObject();
  out.Name("Responses");
  out.BeginObject();
  for (TableReads& reads : tables) {
    out.Name(reads.table);
    out.BeginArray();
    if (const std::optional<items::Failure> failure =
            ReadItems(reader, reads, bytes, consumed, out)) {
      return FailureResponse(*failure);
    }
    out.EndArray();
  }
  out.EndObject();
  out.Name("UnprocessedKeys");
  out.BeginObject();
  for (const TableReads& reads : tables) {
    if (reads.processed < reads.keys.size()) {
      out.Name(reads.table);
      WriteUnprocessedKeys(reads, out);
    }
  }
  out.EndObject();
  WriteConsumed(consumed, capacity, false, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = TotalUnits(consumed);
  return WithTarget(std::move(response), tables.front().table, tables.front().keys.front());
}

}  // namespace

ApiResponse BatchGetItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  std::vector<TableReads> tables;
  for (const JsonMember* table : ReadRequestItems(members)) {
    if (const auto* json = table->value.As<JsonObject>()) {
      const MemberReader table_members(*json, {}, errors);
      CheckItemParameterTypes(table_members);
      tables.push_back({.table = table->name,
                        .json = json,
                        .consistent = table_members.Bool("ConsistentRead").value_or(false)});
    } else {
      members.ReportWrongType("Unexpected value type in payload");
    }
  }
  CheckReads(tables, request, errors);
  const CapacityDetail capacity = ReadCapacityDetail(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  std::size_t keys = 0;
  for (TableReads& reads : tables) {
    if (std::optional<ApiResponse> rejection = ConvertReads(reads)) {
      return *std::move(rejection);
    }
    keys += reads.keys.size();
    if (keys > kReadsMax) {
      return ValidationResponse("Too many items requested for the BatchGetItem call");
    }
  }
  if (std::optional<ApiResponse> rejection = CheckProjectionStyles(tables)) {
    return *std::move(rejection);
  }
  const items::Reader reader = context.store.Read();
  if (std::optional<ApiResponse> rejection = CheckKeys(tables, reader)) {
    return *std::move(rejection);
  }
  return ExecuteReads(reader, tables, capacity);
}

}  // namespace holdfast::dynamodb
