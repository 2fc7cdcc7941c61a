// Writes consumed capacity and item collection metrics, and formats keys for the log.
#include "dynamodb/protocol/item_responses.h"

#include <algorithm>
#include <utility>

#include <absl/strings/escaping.h>

#include "common/base/overloaded.h"
#include "dynamodb/items/keys.h"
#include "dynamodb/items/write.h"
#include "dynamodb/protocol/value_json.h"
#include "dynamodb/values/value.h"

namespace holdfast::dynamodb {
namespace {

void WriteCapacityUnits(std::string_view name, items::HalfUnits units, JsonWriter& out) {
  out.Name(name);
  out.Raw(std::to_string(units / 2) + (units % 2 == 0 ? ".0" : ".5"));
}

void WriteIndexes(std::string_view name, const std::map<std::string, items::HalfUnits>& indexes,
                  JsonWriter& out) {
  if (indexes.empty()) {
    return;
  }
  out.Name(name);
  out.BeginObject();
  for (const auto& [index, units] : indexes) {
    out.Name(index);
    out.BeginObject();
    WriteCapacityUnits("CapacityUnits", units, out);
    out.EndObject();
  }
  out.EndObject();
}

void WriteTableCapacity(const items::ConsumedCapacity& consumed, CapacityDetail capacity,
                        bool transaction, JsonWriter& out) {
  out.BeginObject();
  out.Name("TableName");
  out.String(consumed.table);
  WriteCapacityUnits("CapacityUnits", consumed.total(), out);
  if (transaction) {
    WriteCapacityUnits(consumed.writes ? "WriteCapacityUnits" : "ReadCapacityUnits",
                       consumed.total(), out);
  }
  if (capacity == CapacityDetail::kIndexes) {
    out.Name("Table");
    out.BeginObject();
    WriteCapacityUnits("CapacityUnits", consumed.table_units, out);
    out.EndObject();
    WriteIndexes("LocalSecondaryIndexes", consumed.local_index_units, out);
    WriteIndexes("GlobalSecondaryIndexes", consumed.global_index_units, out);
  }
  out.EndObject();
}

void AppendKeyValue(const values::Value& value, std::string& out) {
  JsonWriter json;
  if (const auto* text = value.As<std::string>()) {
    json.String(*text);
  } else if (const auto* number = value.As<values::Decimal>()) {
    json.Raw(number->ToString());
  } else if (const auto* binary = value.As<values::Binary>()) {
    json.String(absl::Base64Escape(binary->bytes));
  }
  out += json.Take();
}

void WritePartition(const values::Map& partition, JsonWriter& out) {
  out.BeginObject();
  out.Name("ItemCollectionKey");
  WriteItem(partition, out);
  out.Name("SizeEstimateRangeGB");
  out.Raw("[0.0,1.0]");
  out.EndObject();
}

}  // namespace

void AddConsumed(ConsumedByTable& sums, const items::ConsumedCapacity& consumed) {
  const auto same = std::find_if(sums.begin(), sums.end(), [&](const items::ConsumedCapacity& sum) {
    return sum.table == consumed.table;
  });
  if (same == sums.end()) {
    sums.push_back(consumed);
  } else {
    same->Add(consumed);
  }
}

items::HalfUnits TotalUnits(const ConsumedByTable& sums) {
  items::HalfUnits total = 0;
  for (const items::ConsumedCapacity& consumed : sums) {
    total += consumed.total();
  }
  return total;
}

void WriteConsumed(const items::ConsumedCapacity& consumed, CapacityDetail capacity,
                   JsonWriter& out) {
  if (capacity != CapacityDetail::kNone) {
    out.Name("ConsumedCapacity");
    WriteTableCapacity(consumed, capacity, false, out);
  }
}

void WriteConsumed(const ConsumedByTable& consumed, CapacityDetail capacity, bool transaction,
                   JsonWriter& out) {
  if (capacity == CapacityDetail::kNone) {
    return;
  }
  out.Name("ConsumedCapacity");
  out.BeginArray();
  for (const items::ConsumedCapacity& table_units : consumed) {
    WriteTableCapacity(table_units, capacity, transaction, out);
  }
  out.EndArray();
}

values::Map KeyOf(const items::Action& action, const items::Table* table) {
  if (table == nullptr) {
    return {};
  }
  return std::visit(Overloaded{
                        [table](const items::Put& put) {
                          return items::KeyAttributes(*table, nullptr, put.item);
                        },
                        [](const auto& other) { return other.key; },
                    },
                    action);
}

void ItemCollectionMetrics::Add(const items::Action& action) {
  const items::Table* table = store_.FindTable(items::TableNameOf(action));
  const bool has_local_index =
      table != nullptr && std::any_of(table->indexes.begin(), table->indexes.end(),
                                      [](const items::Index& index) { return index.local; });
  if (!has_local_index) {
    return;
  }
  const std::string& name = table->key.partition.front().name;
  const values::Map key = KeyOf(action, table);
  const values::Value* value = key.Find(name);
  if (value == nullptr) {
    return;  // This is a replayed transaction, and the table has been recreated with another key.
  }
  const values::Map partition = {{name, *value}};
  std::vector<values::Map>& partitions = partitions_[table->name];
  if (std::find(partitions.begin(), partitions.end(), partition) == partitions.end()) {
    partitions.push_back(partition);
  }
}

void ItemCollectionMetrics::WriteOne(JsonWriter& out) const {
  if (!partitions_.empty()) {
    out.Name("ItemCollectionMetrics");
    WritePartition(partitions_.begin()->second.front(), out);
  }
}

void ItemCollectionMetrics::WriteAll(JsonWriter& out) const {
  if (partitions_.empty()) {
    return;
  }
  out.Name("ItemCollectionMetrics");
  out.BeginObject();
  for (const auto& [table, partitions] : partitions_) {
    out.Name(table);
    out.BeginArray();
    for (const values::Map& partition : partitions) {
      WritePartition(partition, out);
    }
    out.EndArray();
  }
  out.EndObject();
}

std::string FormatKey(const values::Map& key) {
  std::string text;
  for (const values::Attribute& attribute : key) {
    text += text.empty() ? "" : ",";
    text += attribute.name;
    text += '=';
    AppendKeyValue(attribute.value, text);
  }
  return text;
}

ApiResponse WithTarget(ApiResponse&& response, const std::string& table, const values::Map& key) {
  response.table = table;
  response.key = FormatKey(key);
  return std::move(response);
}

}  // namespace holdfast::dynamodb
