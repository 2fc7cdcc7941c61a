// Encodes store requests as DynamoDB requests.
#include <set>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "common/base/id.h"
#include "dynamodb/protocol/value_json.h"
#include "orders/core/records.h"
#include "orders/store/dynamo_store.h"

namespace holdfast::orders {
namespace {

// Collects the placeholders of a request's expressions. Every name and value gets one, because many
// names are reserved words and user text must never become syntax.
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
      out("ExpressionAttributeValues", EncodeRecord(values_));
    }
  }

 private:
  std::set<std::string> names_;
  Record values_;
};

std::string ConditionExpression(const std::vector<Condition>& conditions,
                                Placeholders& placeholders) {
  std::vector<std::string> terms;
  for (const Condition& condition : conditions) {
    const std::string name = placeholders.Name(condition.name);
    const std::string absent = "attribute_not_exists(" + name + ")";
    if (condition.op == Condition::Op::kAbsent) {
      terms.push_back(absent);
      continue;
    }
    const std::string comparison =
        fmt::format("{} {} {}", name, condition.op == Condition::Op::kAtLeast ? ">=" : "=",
                    placeholders.Value(condition.value));
    terms.push_back(condition.op == Condition::Op::kZero
                        ? fmt::format("({} OR {})", absent, comparison)
                        : comparison);
  }
  return fmt::format("{}", fmt::join(terms, " AND "));
}

std::string UpdateExpression(const Write& write, Placeholders& placeholders) {
  std::string text;
  const char* separator = " SET ";
  for (const auto& [name, value] : write.set) {
    text += std::exchange(separator, ", ") + placeholders.Name(name) + " = " +
            placeholders.Value(value);
  }
  separator = " ADD ";
  for (const auto& [name, value] : write.add) {
    text +=
        std::exchange(separator, ", ") + placeholders.Name(name) + " " + placeholders.Value(value);
  }
  separator = " REMOVE ";
  for (const char* name : write.remove) {
    text += std::exchange(separator, ", ") + placeholders.Name(name);
  }
  return text.substr(1);
}

// Returns the name of the write as an action of a transaction, and as a request of its own.
std::pair<const char*, const char*> GetNames(const Write& write) {
  if (write.erase) {
    return {"Delete", "DeleteItem"};
  }
  if (write.replace) {
    return {"Put", "PutItem"};
  }
  return {"Update", "UpdateItem"};
}

// Each Encode() writes the request's body to `out` and returns the name of the DynamoDB operation.
const char* Encode(const Write& write, const std::string& prefix, JsonOut& out) {
  Placeholders placeholders;
  out("TableName", TableName(prefix, write.key.table));
  if (write.erase) {
    out("Key", EncodeRecord(WithKey(write.key)));
  } else if (write.replace) {
    out("Item", EncodeRecord(WithKey(write.key, write.set)));
  } else {
    out("Key", EncodeRecord(WithKey(write.key)))("UpdateExpression",
                                                 UpdateExpression(write, placeholders));
  }
  out.Maybe("ConditionExpression", ConditionExpression(write.conditions, placeholders));
  placeholders.WriteTo(out);
  return GetNames(write).second;
}

const char* Encode(const Transaction& transaction, const std::string& prefix, JsonOut& out) {
  std::vector<std::string> actions;
  for (const Write& write : transaction) {
    JsonOut action;
    Encode(write, prefix, action);
    if (actions.empty()) {
      action("ReturnValuesOnConditionCheckFailure", "ALL_OLD");
    }
    actions.push_back(JsonOut()(GetNames(write).first, action.Nested()).Take());
  }
  const Verbatim all{fmt::format("[{}]", fmt::join(actions, ","))};
  out("TransactItems", all)("ClientRequestToken", ToHex(Hash128(all.text)));
  return "TransactWriteItems";
}

const char* Encode(const Key& key, const std::string& prefix, JsonOut& out) {
  out("TableName", TableName(prefix, key.table))("Key", EncodeRecord(WithKey(key)));
  out("ConsistentRead", true);
  return "GetItem";
}

const char* Encode(const BatchRead& batch, const std::string& prefix, JsonOut& out) {
  std::vector<Verbatim> keys;
  for (const std::string& id : batch.ids) {
    keys.push_back(EncodeRecord(WithKey({batch.table, id})));
  }
  const Verbatim reads = JsonOut()("Keys", keys)("ConsistentRead", true).Nested();
  out("RequestItems", JsonOut()(TableName(prefix, batch.table), reads).Nested());
  return "BatchGetItem";
}

const char* Encode(const PageQuery& query, const std::string& prefix, JsonOut& out) {
  out("TableName", TableName(prefix, query.table))("Limit", query.limit);
  query.index == Index::kNone ? out("ConsistentRead", true) : out("IndexName", query.index);
  if (!query.after.empty()) {
    out("ExclusiveStartKey", EncodeRecord(query.after));
  }
  if (query.partition.empty()) {
    return "Scan";
  }
  Placeholders placeholders;
  std::string range = placeholders.Name(PartitionKeyName(query.index)) + " = " +
                      placeholders.Value(values::String(query.partition));
  if (query.until.has_value()) {
    range += " AND " + placeholders.Name(SortKeyName(query.index));
    range +=
        query.from.has_value() ? " BETWEEN " + placeholders.Value(*query.from) + " AND " : " <= ";
    range += placeholders.Value(*query.until);
  }
  out("KeyConditionExpression", range)("ScanIndexForward", !query.backward);
  placeholders.WriteTo(out);
  return "Query";
}

}  // namespace

Verbatim EncodeRecord(const Record& record) {
  json::JsonWriter out;
  dynamodb::WriteItem(record, out);
  return {out.Take()};
}

DynamoRequest EncodeRequest(const StoreRequest& request, const std::string& prefix) {
  JsonOut out;
  const char* operation =
      std::visit([&](const auto& any) { return Encode(any, prefix, out); }, request);
  return {operation, out("ReturnConsumedCapacity", "INDEXES").Take()};
}

Task<StoreResponse> DynamoStore::Send(const StoreRequest& request) {
  const bool writes =
      std::holds_alternative<Write>(request) || std::holds_alternative<Transaction>(request);
  const DynamoResponse reply = co_await transport_.Call(EncodeRequest(request, prefix_));
  co_return DecodeResponse(reply, writes);
}

}  // namespace holdfast::orders
