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

// What a write of one item wants to be told.
struct Wishes {
  std::string values;  // ReturnValues
  bool item_of_failure = false;
  Capacity capacity = Capacity::kNone;
  bool collection = false;
};

std::string ReturnValuesOf(const Members& members) {
  return members
      .Choice("ReturnValues", {"ALL_NEW", "UPDATED_OLD", "ALL_OLD", "NONE", "UPDATED_NEW"})
      .value_or("NONE");
}

void CheckOnlyOld(const Wishes& wishes, Parts& parts) {
  if (wishes.values != "NONE" && wishes.values != "ALL_OLD") {
    parts.Fail("ReturnValues can only be ALL_OLD or NONE");
  }
}

void WriteAttributes(const items::Action& action, const items::Written& written,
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
      expression::Project(*item, expression::TargetsOf(std::get<items::Update>(action).update));
  if (!updated.empty()) {
    out.Name("Attributes");
    WriteItem(updated, out);
  }
}

Reply AnswerWrite(const Context& context, const items::Action& action, const Wishes& wishes) {
  const std::string& table = items::TableOf(action);
  const values::Map key = KeyOf(action, context.store.FindTable(table));
  items::Answer<items::Written> answer = context.store.Write(action);
  if (auto* refused = std::get_if<items::Refused>(&answer)) {
    if (!wishes.item_of_failure) {
      refused->item.reset();
    }
    return Concerning(RefusalReply(*refused), table, key);
  }
  const auto& written = std::get<items::Written>(answer);
  JsonWriter out;
  out.BeginObject();
  WriteAttributes(action, written, wishes.values, out);
  WriteConsumed(written.consumed, wishes.capacity, out);
  if (wishes.collection) {
    Collections collections(context.store);
    collections.Add(action);
    collections.WriteOne(out);
  }
  out.EndObject();
  Reply reply = OkReply(std::move(out));
  reply.half_units = written.consumed.total();
  return Concerning(std::move(reply), table, key);
}

Reply PutItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  items::Put put;
  put.table = TableOf(members);
  Wishes wishes;
  wishes.values = ReturnValuesOf(members);
  CheckConditionalOperator(members);
  members.Need({"Item"});
  wishes.item_of_failure = WantsItemOfFailure(members);
  wishes.capacity = CapacityOf(members);
  wishes.collection = WantsCollection(members);
  NotePartTypes(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kWrite);
  put.condition = parts.Condition("ConditionExpression");
  parts.EndExpressions();
  put.item = parts.NewItem();
  CheckOnlyOld(wishes, parts);
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  return AnswerWrite(context, std::move(put), wishes);
}

Reply UpdateItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  items::Update update;
  Wishes wishes;
  wishes.capacity = CapacityOf(members);
  update.table = TableOf(members);
  wishes.values = ReturnValuesOf(members);
  CheckConditionalOperator(members);
  wishes.item_of_failure = WantsItemOfFailure(members);
  wishes.collection = WantsCollection(members);
  members.Need({"Key"});
  NotePartTypes(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kWrite);
  update.update = parts.Update();
  update.condition = parts.Condition("ConditionExpression");
  parts.EndExpressions();
  update.key = parts.Key();
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  return AnswerWrite(context, std::move(update), wishes);
}

Reply DeleteItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  items::Delete erase;
  erase.table = TableOf(members);
  Wishes wishes;
  wishes.values = ReturnValuesOf(members);
  CheckConditionalOperator(members);
  wishes.item_of_failure = WantsItemOfFailure(members);
  wishes.capacity = CapacityOf(members);
  wishes.collection = WantsCollection(members);
  members.Need({"Key"});
  NotePartTypes(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kWrite);
  erase.condition = parts.Condition("ConditionExpression");
  parts.EndExpressions();
  erase.key = parts.Key();
  CheckOnlyOld(wishes, parts);
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  return AnswerWrite(context, std::move(erase), wishes);
}

Reply GetItem(const Context& context, const JsonObject& request) {
  RequestFaults faults;
  const Members members(request, {}, faults);
  items::Get get;
  const Capacity capacity = CapacityOf(members);
  get.table = TableOf(members);
  get.consistent = members.Flag("ConsistentRead").value_or(false);
  members.Need({"Key"});
  NotePartTypes(members);
  if (std::optional<Reply> refusal = faults.Refusal()) {
    return *std::move(refusal);
  }
  Parts parts(request, Layer::kRead);
  const std::optional<std::vector<expression::Path>> projection = parts.Projection();
  parts.EndExpressions();
  get.key = parts.Key();
  if (std::optional<Reply> refusal = parts.Refusal()) {
    return *std::move(refusal);
  }
  const items::Answer<items::Found> answer = context.store.Read().Find(get);
  if (const auto* refused = std::get_if<items::Refused>(&answer)) {
    return Concerning(RefusalReply(*refused), get.table, get.key);
  }
  const auto& found = std::get<items::Found>(answer);
  JsonWriter out;
  out.BeginObject();
  if (found.item.has_value()) {
    out.Name("Item");
    WriteItem(projection.has_value() ? expression::Project(*found.item, *projection) : *found.item,
              out);
  }
  WriteConsumed(found.consumed, capacity, out);
  out.EndObject();
  Reply reply = OkReply(std::move(out));
  reply.half_units = found.consumed.total();
  return Concerning(std::move(reply), get.table, get.key);
}

struct Named {
  std::string_view name;
  Operation operation;
};
constexpr std::array kOperations = {
    Named{"PutItem", PutItem},
    Named{"GetItem", GetItem},
    Named{"UpdateItem", UpdateItem},
    Named{"DeleteItem", DeleteItem},
    Named{"Query", Query},
    Named{"Scan", Scan},
    Named{"BatchGetItem", BatchGetItem},
    Named{"BatchWriteItem", BatchWriteItem},
    Named{"TransactWriteItems", TransactWriteItems},
    Named{"TransactGetItems", TransactGetItems},
};

}  // namespace

Operation FindItemOperation(std::string_view name) {
  const auto* const found = std::find_if(kOperations.begin(), kOperations.end(),
                                         [name](const Named& one) { return one.name == name; });
  return found == kOperations.end() ? nullptr : found->operation;
}

}  // namespace holdfast::dynamodb
