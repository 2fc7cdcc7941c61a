// Implements PutItem, GetItem, UpdateItem and DeleteItem, and lists all item operations.
#include "dynamodb/protocol/item_operations.h"

#include <algorithm>
#include <array>
#include <utility>

#include "dynamodb/items/write.h"
#include "dynamodb/protocol/item_request_parser.h"
#include "dynamodb/protocol/item_responses.h"
#include "dynamodb/protocol/value_json.h"

namespace holdfast::dynamodb {
namespace {

// The options that select what the response to a single write contains.
struct ReturnOptions {
  std::string values;  // ReturnValues
  bool item_on_failure = false;
  CapacityDetail capacity = CapacityDetail::kNone;
  bool collection = false;
};

std::string ReadReturnValues(const MemberReader& members) {
  return members.Enum("ReturnValues", {"ALL_NEW", "UPDATED_OLD", "ALL_OLD", "NONE", "UPDATED_NEW"})
      .value_or("NONE");
}

void CheckOnlyOld(const ReturnOptions& returns, ItemRequestParser& parser) {
  if (returns.values != "NONE" && returns.values != "ALL_OLD") {
    parser.Fail("ReturnValues can only be ALL_OLD or NONE");
  }
}

void WriteAttributes(const items::Action& action, const items::WriteResult& written,
                     const std::string& wanted, JsonWriter& out) {
  const std::optional<values::Map>& item = wanted.ends_with("OLD") ? written.before : written.after;
  if (wanted == "NONE" || !item.has_value()) {
    return;
  }
  if (wanted.starts_with("ALL")) {
    out.Name("Attributes");
    return WriteItem(*item, out);
  }
  const values::Map updated =
      expression::Project(*item, expression::UpdatedPaths(std::get<items::Update>(action).update));
  if (!updated.empty()) {
    out.Name("Attributes");
    WriteItem(updated, out);
  }
}

ApiResponse ExecuteWrite(const Context& context, const items::Action& action,
                         const ReturnOptions& returns) {
  const std::string& table = items::TableNameOf(action);
  const values::Map key = KeyOf(action, context.store.FindTable(table));
  items::Outcome<items::WriteResult> outcome = context.store.Write(action, context.now);
  if (auto* failure = std::get_if<items::Failure>(&outcome)) {
    if (!returns.item_on_failure) {
      failure->item.reset();
    }
    return WithTarget(FailureResponse(*failure), table, key);
  }
  const auto& written = std::get<items::WriteResult>(outcome);
  JsonWriter out;
  out.BeginObject();
  WriteAttributes(action, written, returns.values, out);
  WriteConsumed(written.consumed, returns.capacity, out);
  if (returns.collection) {
    ItemCollectionMetrics collections(context.store);
    collections.Add(action);
    collections.WriteOne(out);
  }
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = written.consumed.total();
  return WithTarget(std::move(response), table, key);
}

ApiResponse PutItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  items::Put put;
  put.table = ReadTableName(members);
  ReturnOptions returns;
  returns.values = ReadReturnValues(members);
  CheckConditionalOperator(members);
  members.Require({"Item"});
  returns.item_on_failure = WantsItemOnFailure(members);
  returns.capacity = ReadCapacityDetail(members);
  returns.collection = WantsCollectionMetrics(members);
  CheckItemParameterTypes(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kWrite);
  put.condition = parser.ParseCondition("ConditionExpression");
  parser.CheckAllPlaceholdersUsed();
  put.item = parser.ParseItem();
  CheckOnlyOld(returns, parser);
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  return ExecuteWrite(context, std::move(put), returns);
}

ApiResponse UpdateItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  items::Update update;
  ReturnOptions returns;
  returns.capacity = ReadCapacityDetail(members);
  update.table = ReadTableName(members);
  returns.values = ReadReturnValues(members);
  CheckConditionalOperator(members);
  returns.item_on_failure = WantsItemOnFailure(members);
  returns.collection = WantsCollectionMetrics(members);
  members.Require({"Key"});
  CheckItemParameterTypes(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kWrite);
  update.update = parser.ParseUpdate();
  update.condition = parser.ParseCondition("ConditionExpression");
  parser.CheckAllPlaceholdersUsed();
  update.key = parser.ParseKey();
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  return ExecuteWrite(context, std::move(update), returns);
}

ApiResponse DeleteItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  items::Delete erase;
  erase.table = ReadTableName(members);
  ReturnOptions returns;
  returns.values = ReadReturnValues(members);
  CheckConditionalOperator(members);
  returns.item_on_failure = WantsItemOnFailure(members);
  returns.capacity = ReadCapacityDetail(members);
  returns.collection = WantsCollectionMetrics(members);
  members.Require({"Key"});
  CheckItemParameterTypes(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kWrite);
  erase.condition = parser.ParseCondition("ConditionExpression");
  parser.CheckAllPlaceholdersUsed();
  erase.key = parser.ParseKey();
  CheckOnlyOld(returns, parser);
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  return ExecuteWrite(context, std::move(erase), returns);
}

ApiResponse GetItem(const Context& context, const JsonObject& request) {
  RequestErrors errors;
  const MemberReader members(request, {}, errors);
  items::Get get;
  const CapacityDetail capacity = ReadCapacityDetail(members);
  get.table = ReadTableName(members);
  get.consistent = members.Bool("ConsistentRead").value_or(false);
  members.Require({"Key"});
  CheckItemParameterTypes(members);
  if (std::optional<ApiResponse> rejection = errors.Rejection()) {
    return *std::move(rejection);
  }
  ItemRequestParser parser(request, OperationKind::kRead);
  get.projection = parser.ParseProjection();
  parser.CheckAllPlaceholdersUsed();
  get.key = parser.ParseKey();
  if (std::optional<ApiResponse> rejection = parser.Rejection()) {
    return *std::move(rejection);
  }
  const items::Outcome<items::GetResult> outcome = context.store.Read().Find(get);
  if (const auto* failure = std::get_if<items::Failure>(&outcome)) {
    return WithTarget(FailureResponse(*failure), get.table, get.key);
  }
  const auto& found = std::get<items::GetResult>(outcome);
  JsonWriter out;
  out.BeginObject();
  if (found.item.has_value()) {
    out.Name("Item");
    WriteItem(*found.item, out);
  }
  WriteConsumed(found.consumed, capacity, out);
  out.EndObject();
  ApiResponse response = OkResponse(std::move(out));
  response.half_units = found.consumed.total();
  return WithTarget(std::move(response), get.table, get.key);
}

struct NamedOperation {
  std::string_view name;
  Operation operation;
};
constexpr std::array kOperations = {
    NamedOperation{"PutItem", PutItem},
    NamedOperation{"GetItem", GetItem},
    NamedOperation{"UpdateItem", UpdateItem},
    NamedOperation{"DeleteItem", DeleteItem},
    NamedOperation{"Query", Query},
    NamedOperation{"Scan", Scan},
    NamedOperation{"BatchGetItem", BatchGetItem},
    NamedOperation{"BatchWriteItem", BatchWriteItem},
    NamedOperation{"TransactWriteItems", TransactWriteItems},
    NamedOperation{"TransactGetItems", TransactGetItems},
};

}  // namespace

Operation FindItemOperation(std::string_view name) {
  const auto* const found =
      std::find_if(kOperations.begin(), kOperations.end(),
                   [name](const NamedOperation& one) { return one.name == name; });
  return found == kOperations.end() ? nullptr : found->operation;
}

}  // namespace holdfast::dynamodb
