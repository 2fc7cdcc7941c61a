#include <set>

#include <fmt/format.h>

#include "common/base/id.h"
#include "dynamodb/protocol/value_json.h"
#include "orders/core/records.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {
namespace {

// Every name and value of an expression is one: many names are reserved words, and users' text
// never becomes syntax.
class Placeholders {
 public:
  std::string Name(const std::string& name) { return '#' + *names_.insert(name).first; }
  std::string Value(const values::Value& value) {
    std::string placeholder = ":v" + std::to_string(values_.size());
    values_.Set(placeholder, value);
    return placeholder;
  }
  void WriteTo(JsonOut& out) const {
    if (!names_.empty()) {
      JsonOut names;
      for (const std::string& name : names_) {
        names('#' + name, name);
      }
      out("ExpressionAttributeNames", names.Nested());
    }
    if (!values_.empty()) {
      out("ExpressionAttributeValues", RecordJson(values_));
    }
  }

 private:
  std::set<std::string> names_;
  Record values_;
};

std::string ConditionExpression(const std::vector<Need>& needs, Placeholders& with) {
  std::vector<std::string> terms;
  for (const Need& need : needs) {
    const std::string name = with.Name(need.name);
    terms.push_back(need.is == Need::Is::kAbsent
                        ? "attribute_not_exists(" + name + ")"
                        : name + (need.is == Need::Is::kEqual ? " = " : " >= ") +
                              with.Value(need.value));
  }
  return fmt::format("{}", fmt::join(terms, " AND "));
}

std::string UpdateExpression(const Write& write, Placeholders& with) {
  std::string text;
  const char* lead = " SET ";
  for (const auto& [name, value] : write.set) {
    text += std::exchange(lead, ", ") + with.Name(name) + " = " + with.Value(value);
  }
  lead = " ADD ";
  for (const auto& [name, value] : write.add) {
    text += std::exchange(lead, ", ") + with.Name(name) + " " + with.Value(value);
  }
  lead = " REMOVE ";
  for (const char* name : write.remove) {
    text += std::exchange(lead, ", ") + with.Name(name);
  }
  return text.substr(1);
}

// Each of these returns the operation.
const char* Describe(const Write& write, const std::string& prefix, JsonOut& out) {
  Placeholders with;
  out("TableName", TableName(prefix, write.key.table));
  if (write.whole) {
    out("Item", RecordJson(WithKey(write.key, write.set)));
  } else {
    out("Key", RecordJson(WithKey(write.key)))("UpdateExpression", UpdateExpression(write, with));
  }
  out.Maybe("ConditionExpression", ConditionExpression(write.needs, with));
  with.WriteTo(out);
  return write.whole ? "PutItem" : "UpdateItem";
}

const char* Describe(const Transaction& transaction, const std::string& prefix, JsonOut& out) {
  std::vector<std::string> actions;
  for (const Write& write : transaction) {
    JsonOut action;
    Describe(write, prefix, action);
    if (actions.empty()) {
      action("ReturnValuesOnConditionCheckFailure", "ALL_OLD");
    }
    actions.push_back(JsonOut()(write.whole ? "Put" : "Update", action.Nested()).Take());
  }
  const Verbatim all{fmt::format("[{}]", fmt::join(actions, ","))};
  out("TransactItems", all)("ClientRequestToken", ToHex(Hash128(all.text)));
  return "TransactWriteItems";
}

const char* Describe(const Key& key, const std::string& prefix, JsonOut& out) {
  out("TableName", TableName(prefix, key.table))("Key", RecordJson(WithKey(key)));
  out("ConsistentRead", true);
  return "GetItem";
}

const char* Describe(const Select& select, const std::string& prefix, JsonOut& out) {
  out("TableName", TableName(prefix, select.table))("Limit", select.limit);
  select.index == Index::kNone ? out("ConsistentRead", true) : out("IndexName", select.index);
  if (!select.after.empty()) {
    out("ExclusiveStartKey", RecordJson(select.after));
  }
  if (select.partition.empty()) {
    return "Scan";
  }
  Placeholders with;
  std::string range =
      with.Name(PartitionOf(select.index)) + " = " + with.Value(values::String(select.partition));
  if (select.until.has_value()) {
    range += " AND " + with.Name(kDue) + " <= " + with.Value(values::Number(*select.until));
  }
  out("KeyConditionExpression", range)("ScanIndexForward", !select.backward);
  with.WriteTo(out);
  return "Query";
}

}  // namespace

Verbatim RecordJson(const Record& record) {
  json::JsonWriter out;
  dynamodb::WriteItem(record, out);
  return {out.Take()};
}

WireRequest RequestOf(const Question& question, const std::string& prefix) {
  JsonOut out;
  const char* operation =
      std::visit([&](const auto& any) { return Describe(any, prefix, out); }, question);
  return {operation, out("ReturnConsumedCapacity", "INDEXES").Take()};
}

Task<Answer> DynamoStore::Ask(const Question& question) {
  const bool writes =
      std::holds_alternative<Write>(question) || std::holds_alternative<Transaction>(question);
  const WireReply reply = co_await wire_.Call(RequestOf(question, prefix_));
  co_return AnswerOf(reply, writes);
}

}  // namespace holdfast::orders
